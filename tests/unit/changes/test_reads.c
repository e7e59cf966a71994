/* What a page of changes says of the records that lines name, and how far its cursors move. */
#include "proxy/collections/rules/set.h"
#include "tests/unit/changes/lists.h"

static void write_many(uint32_t count, const char *value)
{
    static char names[LINES_MAX][2];

    for (uint32_t i = 0; i < count; i++) {
        names[i][0] = (char)('!' + i);
        add_line(ALL_NODES, write_key(names[i], value));
    }
    memset(w.sent, 0, sizeof w.sent);
}

TEST(each_key_is_read_once_and_told_as_it_is_now)
{
    add_line(ALL_NODES, write_key("a", "1"));
    add_line(1, write_key("b", "1"));
    add_line(6, write_key("b", NULL));
    const struct quo_line newest = write_key("a", "four");
    w.sent[QUO_MESSAGE_QUERY] = 0;
    expect_page("ab", true);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 4);
    assert_false(items[0].is_deleted);
    assert_true(quo_version_equal(items[0].version, newest.version));
    assert_true(quo_version_equal(items[0].changed, newest.version));
    assert_int_equal(items[0].value_len, 4);
    assert_int_equal(items[0].expires_ms, quo_record_expires_ms(&(struct quo_record){0}));
    assert_int_equal(items[0].record.len, 0);
    assert_true(items[1].is_deleted);
    expect_page("", true);
}

static void check_values(void *context, const struct quo_changes_answer *answer)
{
    struct quo_record record;

    assert_int_equal(quo_record_decode(answer->items[0].record, &record), QUO_OK);
    assert_true(quo_slice_equal(record.value, quo_slice_of("short")));
    assert_true(quo_slice_equal(record.content_type, quo_slice_of("text/plain")));
    keep_page(context, answer);
}

TEST(only_short_values_come_with_their_keys)
{
    static char long_value[QUO_PAGE_VALUE_MAX + 2];

    memset(long_value, 'v', QUO_PAGE_VALUE_MAX + 1);
    add_line(ALL_NODES, write_key("a", "short"));
    add_line(ALL_NODES, write_key("b", long_value));
    add_line(ALL_NODES, write_key("c", NULL));
    request.wants_values = true;
    pages = 0;
    (void)quo_service_list_changes(w.services[0].service, &request, check_values, &page, &job);
    expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
    assert_string_equal(keys, "abc");
    assert_int_equal(items[1].record.len + items[2].record.len, 0);
}

TEST(a_page_ends_when_its_values_are_large)
{
    static char value[QUO_PAGE_VALUE_MAX + 1];

    memset(value, 'v', QUO_PAGE_VALUE_MAX);
    write_many(120, value);
    request.limit = 120;
    request.wants_values = true;
    begin_page();
    expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
    assert_in_range(page.count, QUO_SCAN_PAGE_MAX / QUO_PAGE_VALUE_MAX, 119);
    assert_false(page.is_complete);
    assert_int_equal(cursor_of(0), page.count);
}

static void answer_all_questions(void)
{
    begin_page();
    while (w.frames[0].type == QUO_MESSAGE_CHANGES)
        take_step();
}

TEST(a_page_that_is_late_starts_no_more_reads)
{
    write_many(40, "1");
    answer_all_questions();
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 2 * 32);
    world_skip(&w, TIMEOUT_MS * 4 / 5);
    expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
    assert_int_equal(page.count, 32);
    assert_false(page.is_complete);
}

TEST(a_page_always_reads_one_key)
{
    write_many(2, "1");
    begin_page();
    world_skip(&w, TIMEOUT_MS * 4 / 5);
    expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
    assert_int_equal(page.count, 1);
}

TEST(nothing_more_is_read_for_a_client_that_has_left)
{
    write_many(40, "1");
    answer_all_questions();
    quo_job_abandon(job);
    run_for(10);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 2 * 32);
}

TEST(a_small_limit_leaves_out_no_node_for_good)
{
    unsigned seen = 0;

    add_line(1, write_key("a", "1"));
    add_line(2, write_key("b", "1"));
    add_line(4, write_key("c", "1"));
    request.limit = 1;
    for (int i = 0; i < 20; i++) {
        position.count = 0;
        begin_page();
        expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
        seen |= 1u << (keys[0] - 'a');
        w.services[0].service->rotation = (uint32_t)i;
    }
    assert_int_equal(seen, ALL_NODES);
}

TEST(no_cursor_passes_a_key_that_cannot_be_read)
{
    add_line(ALL_NODES, write_key("a", "1"));
    w.replicas[0].refusal = w.replicas[1].refusal = QUO_CORRUPT;
    begin_page();
    expect_verdict(QUO_VERDICT_REFUSED, QUO_CORRUPT);
    assert_int_equal(page.receipt.replies, 1);
}

TEST(no_cursor_passes_an_intent)
{
    struct quo_line held = write_key("b", "1");

    held.flags = QUO_LINE_INTENT;
    add_line(ALL_NODES, write_key("a", "1"));
    add_line(ALL_NODES, held);
    add_line(ALL_NODES, write_key("c", "1"));
    expect_page("a", false);
    begin_page();
    expect_verdict(QUO_VERDICT_TIMEOUT, QUO_NACK);
    assert_in_range(page.receipt.round_trips, 2, 10);
    write_key("b", "2");
    expect_page("bc", true);
}

/* Its cursor says how far a node has looked, which is worth keeping. */
TEST(a_page_that_has_only_moved_a_cursor_is_given_out)
{
    struct quo_line held = write_key("b", "1");

    held.flags = QUO_LINE_INTENT;
    add_line(3, held);
    expect_page("", false);
    assert_int_equal(position.count, 1);
}

/* The node lists a record that no read shows, so only a read that includes it can pass the line. */
static void list_unseen(int node)
{
    struct quo_line line = write_key("a", "1");

    line.version.hlc++;
    add_line(1u << node, line);
    w.sent[QUO_MESSAGE_QUERY] = 0;
}

TEST(a_record_that_a_read_has_missed_is_read_from_all_that_answer)
{
    int queries = 0;

    for (int node = 0; node < WORLD_REPLICAS; node++) {
        list_unseen(node);
        expect_page("a", true);
        assert_int_equal(page.receipt.round_trips, 1);
        assert_int_equal(cursor_of(node), 1);
        queries += w.sent[QUO_MESSAGE_QUERY];
    }
    assert_true(queries > WORLD_REPLICAS * 2); /* Some first read has left out the node. */
}

TEST(a_silent_node_is_not_needed_for_that)
{
    list_unseen(2);
    lists[0].is_silent = true;
    w.services[0].service->liveness.peers[2].behind = true;
    begin_page();
    while (w.sent[QUO_MESSAGE_QUERY] <= 2 && pages == 0)
        take_step();
    w.replicas[0].is_down = true;
    expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
    assert_string_equal(keys, "a");
}

TEST(a_node_that_is_no_replica_holds_nothing_up)
{
    w.map.namespaces[NS].n = w.map.namespaces[NS].rs = w.map.namespaces[NS].ws = 2;
    list_unseen(2);
    expect_page("a", true);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 2);
}

TEST(the_dots_of_an_element_are_one_item)
{
    static uint8_t bytes[4][QUO_ELEMENT_KEY_MAX];

    w.map.namespaces[NS].kind = QUO_KIND_CRDT;
    for (uint64_t i = 0; i < 4; i++) {
        const size_t len = quo_dot_key(quo_slice_of("s"), quo_slice_of(i == 2 ? "y" : "x"),
                                       (struct quo_version){i + 1, 1}, bytes[i]);
        /* The last key is cut short, and names nothing. */
        add_line(ALL_NODES,
                 (struct quo_line){.ns = quo_collection_ns(request.ns->id, QUO_COLLECTION_SET),
                                   .key = quo_slice(bytes[i], i == 3 ? 4 : len)});
    }
    expect_page("ss", true);
    assert_int_equal(cursor_of(0), 4);
}
