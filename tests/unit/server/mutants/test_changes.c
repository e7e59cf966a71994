/* A node's list of changes: what gets a line, and when a position is too old. */
#include "api/shared/rpc/lines.h"
#include "quorate/testpoints.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/intent.h"

#define HOUR_MS UINT64_C(3600000)

static struct harness h;
static struct quo_msg_changes asked;
static struct quo_line_cursor cursor;
static char keys[256];          /* the last byte of each key in the last answer */
static struct quo_version last; /* the version of its last line with a key */
static uint8_t end_flags;       /* the flags of the line that ends it */

static void send_question(void)
{
    uint8_t nodes[QUO_CHANGES_NODE_SIZE], body[256];
    uint64_t digest = 0;

    for (uint16_t p = 0; p < PARTITIONS; p++)
        if (quo_entry_has_replica(&h.map->entries[p], SELF))
            digest = quo_entry_add_to_digest(digest, p, &h.map->entries[p]);
    quo_put_u64(nodes, SELF);
    quo_put_u64(nodes + 8, digest);
    quo_change_line_cursor_encode(nodes + 16, cursor);
    asked.nodes = quo_slice(nodes, sizeof nodes);
    asked.kind = kind_of(asked.ns);
    quo_msg_changes_encode(&asked, body);
    send_frame(&h, QUO_MESSAGE_CHANGES, body, quo_msg_changes_size(&asked));
    asked.nodes = quo_slice(NULL, 0);
}

/* Asks from `cursor` on, and moves it. */
static enum quo_status ask_changes(void)
{
    struct quo_line line = {0};
    size_t count = 0;

    settle(&h);
    send_question();
    settle(&h);
    assert_int_equal(last_other(&h)->id, h.last_id);
    const struct quo_slice lines = last_other(&h)->listed.items;
    for (size_t at = QUO_CURSOR_SIZE; at < lines.len; at += QUO_CURSOR_SIZE) {
        cursor = quo_change_line_cursor_decode(lines.data + at - QUO_CURSOR_SIZE);
        assert_true(quo_change_line_decode_next(lines, &at, &line));
        if (line.key.len == 0)
            break;
        keys[count++] = (char)line.key.data[line.key.len - 1];
        last = line.version;
    }
    keys[count] = '\0';
    end_flags = line.flags;
    return (enum quo_status)last_other(&h)->listed.status;
}

static void expect_keys(const char *expected, bool more)
{
    assert_int_equal(ask_changes(), QUO_OK);
    assert_string_equal(keys, expected);
    assert_int_equal(last_other(&h)->listed.more, more);
}

/* Writes each key in a group of its own. */
static void write_keys(const char *letters)
{
    static uint64_t version;

    for (; *letters != '\0'; letters++) {
        put_synced(&h, (char[]){*letters, '\0'}, ++version);
        settle(&h);
    }
}

static void restart_node(void)
{
    settle(&h);
    quo_server_free(h.server);
    h.server = NULL;
    harness_open(&h);
}

static void on_committed(struct quo_commit *commit)
{
    assert_int_equal(commit->status, QUO_OK);
}

static void delete_entry(enum quo_family family, struct quo_slice key)
{
    struct quo_commit commit = {.batch = h.store->ops->batch_new(h.store), .done = on_committed};

    h.store->ops->batch_delete(h.store, commit.batch, family, key);
    h.store->ops->commit(h.store, &commit);
    run_tasks(&h);
    h.store->ops->batch_free(h.store, commit.batch);
}

static void lose_line(uint64_t number)
{
    uint8_t key[8];

    quo_put_u64(key, number);
    delete_entry(QUO_FAMILY_CHANGES, quo_slice(key, sizeof key));
}

/* The list begins with the gap of a new store, which the cursor has passed. */
static int setup(void **state)
{
    (void)state;
    harness_prepare(&h);
    h.other_type = QUO_MESSAGE_LISTED;
    h.keeps_changes = true;
    harness_open(&h);
    cursor = (struct quo_line_cursor){0};
    asked = (struct quo_msg_changes){
        .ns = NS_LWW, .mode = QUO_CHANGES_FOLLOW, .count_max = 200, .complete_ms = START_MS};
    expect_keys("", false);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    harness_stop(&h);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

TEST(lines_come_in_order_of_arrival_and_cost_no_commit)
{
    const uint64_t commits = quo_store_memory_commits(h.store);

    write_keys("cab");
    assert_int_equal(quo_store_memory_commits(h.store), commits + 3);
    put_value(&h, NS_MIXED, "m", 1, 0, quo_slice_of("of another namespace"));
    put(&h, "a", 1, 0); /* superseded */
    asked.count_max = 2;
    expect_keys("ca", true);
    restart_node();
    write_keys("d");
    expect_keys("bd", false);
    write_keys("ef");
    asked.prefix = quo_slice_of("f");
    expect_keys("f", false);
}

/* Returns whether a write that has just been acknowledged from memory is in the answer. */
static bool lists_write_from_memory(const char *key, uint64_t n)
{
    (void)ask_changes();
    assert_true(answered(&h, put(&h, key, n, 0)));
    send_question();
    settle(&h);
    const struct quo_slice lines = last_other(&h)->listed.items;
    struct quo_line line = {0};
    size_t at = QUO_CURSOR_SIZE;
    assert_true(quo_change_line_decode_next(lines, &at, &line));
    return line.key.len > 0;
}

TEST(an_answer_waits_for_writes_that_were_acknowledged_from_memory)
{
    assert_true(lists_write_from_memory("a", 1));
    quo_mutant_planted = QUO_MUTANT_LIST_OVERTAKES_ACK;
    assert_false(lists_write_from_memory("b", 2));
}

TEST(a_large_group_takes_several_entries)
{
    char key[QUO_KEY_MAX + 1] = "";

    memset(key, 'k', QUO_KEY_MAX);
    for (uint64_t i = 1; i <= 100; i++)
        put(&h, key, i, 0);
    assert_int_equal(ask_changes(), QUO_OK);
    const size_t first = strlen(keys);
    assert_in_range(first, 20, 99);
    assert_int_equal(ask_changes(), QUO_OK);
    assert_int_equal(first + strlen(keys), 100);
    assert_false(last_other(&h)->listed.more);
}

TEST(a_group_that_found_the_disk_full_leaves_no_gap)
{
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    write_keys("a");
    expect_keys("", false);
    h.mono_us += QUO_PROBE_PAUSE_US;
    write_keys("b");
    expect_keys("b", false);
}

TEST(a_gap_makes_the_position_too_old)
{
    write_keys("abc");
    lose_line(cursor.number + 2);
    assert_int_equal(ask_changes(), QUO_TOO_OLD);
    quo_mutant_planted = QUO_MUTANT_TRIM_UNNOTICED;
    expect_keys("ac", false);
}

TEST(a_cursor_of_another_boot_starts_at_the_first_line)
{
    write_keys("a");
    expect_keys("a", false);
    write_keys("b");
    const struct quo_line_cursor foreign = {cursor.number, cursor.boot + 1};
    cursor = foreign;
    expect_keys("", true);
    expect_keys("ab", false);
    cursor = foreign;
    quo_mutant_planted = QUO_MUTANT_CURSOR_WITHOUT_BOOT;
    expect_keys("b", false);
}

TEST(only_a_recent_position_passes_a_gap)
{
    const struct quo_line_cursor before_the_gap = {0};

    h.wall_ms += 18 * HOUR_MS;
    cursor = before_the_gap;
    expect_keys("", false);
    h.wall_ms++;
    expect_keys("", false);
    cursor = before_the_gap;
    assert_int_equal(ask_changes(), QUO_TOO_OLD);
    quo_mutant_planted = QUO_MUTANT_GAP_ALWAYS_PASSED;
    expect_keys("", false);
}

TEST(a_list_is_not_settled_until_the_other_replicas_are_found_equal)
{
    write_keys("a");
    asked.mode = QUO_CHANGES_NOW_OF_ALL;
    expect_keys("", true);
    asked.mode = QUO_CHANGES_SETTLE;
    expect_keys("", true);
    quo_mutant_planted = QUO_MUTANT_CHAIN_UNSETTLED;
    expect_keys("", false);
}

static void expect_break(void)
{
    assert_int_equal(ask_changes(), QUO_TOO_OLD);
    asked.mode = QUO_CHANGES_NOW;
    expect_keys("", false);
    asked.mode = QUO_CHANGES_FOLLOW;
    write_keys("z");
    expect_keys("z", false);
}

TEST(a_plan_that_accepts_a_loss_makes_one_break)
{
    h.map->plan = (struct quo_map_plan){.id = 7, .accept_loss = true};
    quo_server_follow_map(h.server, h.map, QUO_DELETE_GRACE_MS);
    turn(&h);
    expect_break();
    quo_server_follow_map(h.server, h.map, QUO_DELETE_GRACE_MS);
    turn(&h);
    expect_keys("", false);
    h.map->plan.id++;
    restart_node();
    turn(&h);
    expect_break();
}

TEST(a_break_outlasts_a_failed_commit_and_nobody_is_answered_before_it)
{
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    quo_changes_queue_gap_or_break(h.server, QUO_LINE_BREAK);
    assert_int_equal(h.server->last_line, cursor.number + 1);
    quo_server_end_turn(h.server);
    send_question();
    assert_int_equal(last_other(&h)->listed.status, QUO_BUSY);
    assert_int_equal(ask_changes(), QUO_BUSY);
    assert_int_equal(h.server->last_line, cursor.number + 1);
    h.mono_us += QUO_PROBE_PAUSE_US;
    turn(&h);
    expect_break();
}

TEST(a_break_that_is_on_disk_does_not_come_back_with_a_failed_commit)
{
    quo_changes_queue_gap_or_break(h.server, QUO_LINE_BREAK);
    turn(&h);
    expect_break();
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    write_keys("a");
    expect_keys("", false);
}

/* Nothing is left to compare with. */
static void make_only_replica(void)
{
    h.entry = (struct quo_entry){.epoch = 3, .state = QUO_ENTRY_NORMAL, .n = 1, .replicas = {SELF}};
    h.map->epoch = 3;
    for (uint32_t i = 0; i < PARTITIONS; i++)
        h.map->entries[i] = h.entry;
    restart_node();
}

static void hold_later(const char *key, uint64_t version, bool has_intent)
{
    h.mono_us++;
    hold_key(&h, key, version, has_intent);
    settle(&h);
    h.mono_us++;
}

TEST(a_list_is_not_settled_while_an_older_intent_is_there)
{
    make_only_replica();
    hold_later("old", 1, true);
    asked.mode = QUO_CHANGES_NOW_OF_ALL;
    expect_keys("", true);
    const struct quo_line_cursor first = cursor;
    hold_later("new", 1, true);
    asked.mode = QUO_CHANGES_SETTLE;
    expect_keys("", true);
    hold_later("old", 2, false);
    expect_keys("", false);
    asked.mode = QUO_CHANGES_NOW_OF_ALL;
    expect_keys("", true);
    cursor = first;
    asked.mode = QUO_CHANGES_SETTLE;
    expect_keys("", false);
}

TEST(what_an_only_replica_has_forgotten_ends_a_position)
{
    h.map->namespaces[1].n = 1;
    restart_node();
    const struct quo_line_cursor before = cursor;
    quo_changes_queue_gap_or_break(h.server, QUO_LINE_FORGOT);
    turn(&h);
    assert_int_equal(ask_changes(), QUO_TOO_OLD);
    cursor = before;
    asked.ns = NS_CAS;
    expect_keys("", false);
}

static void adopt_entry(struct quo_entry entry)
{
    h.entry = h.map->entries[h.partition] = entry;
    query(&h, "k");
    settle(&h);
    turn(&h);
}

TEST(a_partition_that_arrives_makes_a_gap_and_one_that_leaves_does_not)
{
    asked.complete_ms = 0;
    adopt_entry(entry_of(3, SECOND, THIRD, STRANGER));
    expect_keys("", false);
    adopt_entry((struct quo_entry){.epoch = 4,
                                   .state = QUO_ENTRY_JOINT,
                                   .n = 3,
                                   .n_next = 3,
                                   .replicas = {SECOND, THIRD, STRANGER},
                                   .next = {SECOND, THIRD, SELF}});
    assert_int_equal(ask_changes(), QUO_TOO_OLD);
}

TEST(so_does_a_partition_that_arrives_while_the_node_is_down)
{
    asked.complete_ms = 0;
    adopt_entry(entry_of(3, SECOND, THIRD, STRANGER));
    h.map->entries[h.partition] = (struct quo_entry){.epoch = 4,
                                                     .state = QUO_ENTRY_JOINT,
                                                     .n = 3,
                                                     .n_next = 3,
                                                     .replicas = {SECOND, THIRD, STRANGER},
                                                     .next = {SECOND, THIRD, SELF}};
    restart_node();
    turn(&h);
    assert_int_equal(ask_changes(), QUO_TOO_OLD);
}

TEST(a_list_whose_newest_lines_are_missing_is_not_shown_as_complete)
{
    write_keys("ab");
    lose_line(cursor.number + 2);
    assert_int_equal(ask_changes(), QUO_TOO_OLD);
}

TEST(a_list_that_cannot_be_read_says_nothing)
{
    write_keys("a");
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.load_in = 1, .load_status = QUO_CORRUPT};
    assert_int_equal(ask_changes(), QUO_BUSY);
    /* From now on the note names the end, so that a start finds out if that is lost. */
    write_keys("b");
    lose_line(cursor.number + 2);
    restart_node();
    turn(&h);
    expect_break();
}

TEST(a_follower_at_the_end_costs_no_read)
{
    quo_store_memory_faults(h.store)->load_in = 1;
    quo_store_memory_faults(h.store)->load_status = QUO_IO_ERROR;
    expect_keys("", false);
    assert_int_equal(last_other(&h)->listed.now_ms, h.wall_ms);
    assert_int_equal(STAT(&h, changes), 2);
}

TEST(an_answer_ends_where_the_list_did_when_the_question_came)
{
    write_keys("a");
    put_synced(&h, "b", 1);
    quo_server_end_turn(h.server);
    send_question();
    h.wall_ms++;
    settle(&h);
    assert_int_equal(last_other(&h)->listed.now_ms, START_MS);
    assert_int_equal(last_other(&h)->listed.items.len, 2 * (QUO_CURSOR_SIZE + QUO_LINE_HEAD) + 1);
}

TEST(reads_of_the_list_are_limited)
{
    write_keys("a");
    for (int round = 0; round < 2; round++) {
        const size_t answers = h.other_count;
        for (int i = 0; i < 257; i++)
            send_question();
        assert_int_equal(h.other_count, answers + 1);
        assert_int_equal(last_other(&h)->listed.status, QUO_BUSY);
        assert_false(quo_server_idle(h.server));
        settle(&h);
        assert_int_equal(h.other_count, answers + 257);
    }
}

TEST(questions_that_make_no_sense_are_refused)
{
    send_frame(&h, QUO_MESSAGE_CHANGES, "xyz", 3);
    assert_int_equal(last_other(&h)->listed.status, QUO_MALFORMED);
    asked.mode = 0;
    assert_int_equal(ask_changes(), QUO_MALFORMED);
    asked.mode = QUO_CHANGES_SETTLE + 1;
    assert_int_equal(ask_changes(), QUO_MALFORMED);
    asked.mode = QUO_CHANGES_NOW;
    asked.snapshot = version_of(1);
    assert_int_equal(ask_changes(), QUO_GONE);
    asked.count_max = 0;
    assert_int_equal(ask_changes(), QUO_MALFORMED);
}

TEST(a_node_without_a_list_says_so)
{
    h.keeps_changes = false;
    restart_node();
    quo_changes_queue_gap_or_break(h.server, QUO_LINE_JOINED);
    const uint64_t commits = quo_store_memory_commits(h.store);
    turn(&h);
    assert_int_equal(ask_changes(), QUO_CHANGES_OFF);
    assert_int_equal(quo_store_memory_commits(h.store), commits);
}

TEST(metrics_say_how_far_the_list_reaches_back)
{
    h.wall_ms += 5000;
    write_keys("a");
    h.wall_ms += 2000;
    lose_line(1);
    write_keys("b");
    assert_int_equal(quo_server_oldest_change_age_ms(h.server), 7000);
    h.mono_us += 10000000;
    write_keys("c");
    assert_int_equal(quo_server_oldest_change_age_ms(h.server), 2000);
    assert_int_equal(STAT(&h, changes_trimmed), 1);
}

/* Otherwise a start would have to read all of a long list. */
TEST(the_end_of_the_list_is_noted_now_and_then)
{
    const struct quo_changes *changes = &h.server->background->changes;

    write_keys("a");
    assert_int_equal(changes->noted, 1);
    for (uint64_t version = 1; version <= 65536; version++) {
        put(&h, "k", version, 0);
        if (version % 4096 == 0)
            settle(&h);
    }
    assert_int_equal(changes->noted, changes->stored.number);
}

TEST(a_store_of_an_older_release_gets_a_break)
{
    lose_line(1);
    delete_entry(QUO_FAMILY_META, quo_slice_of("changes"));
    restart_node();
    turn(&h);
    cursor = (struct quo_line_cursor){0};
    expect_break();
}

TEST(a_list_whose_end_is_lost_gets_a_break)
{
    restart_node();
    write_keys("a");
    lose_line(cursor.number + 1);
    restart_node();
    turn(&h);
    expect_break();
}

TEST(a_list_counts_only_under_the_proxys_entries)
{
    h.map->entries[0].epoch++;
    assert_int_equal(ask_changes(), QUO_WRONG_EPOCH);
    quo_mutant_planted = QUO_MUTANT_LIST_OF_ANY_EPOCH;
    assert_int_equal(ask_changes(), QUO_OK);
}

static void drop_key(const char *key, uint64_t version)
{
    uint8_t bytes[QUO_STORAGE_KEY_PREFIX + 1] = {[QUO_STORAGE_KEY_PREFIX] = (uint8_t)key[0]};
    struct quo_floors *floors = &h.server->partitions[h.partition].floors[QUO_FLOORS_PLAIN];

    quo_put_u16(bytes, h.partition);
    quo_put_u32(bytes + 2, NS_LWW);
    struct quo_data_request request =
        quo_write_own(h.server, 0, QUO_OP_DROP, &h.entry, quo_slice(bytes, sizeof bytes));
    request.version = floors->sealed = floors->cleared = version_of(version);
    quo_write_start(h.server, &request, 0);
}

TEST(dropping_a_value_makes_a_line)
{
    put(&h, "a", 1, 0);
    put(&h, "b", 2, 0);
    assert_int_equal(ask_changes(), QUO_OK);
    drop_key("a", 1);
    expect_keys("a", false);
    assert_true(quo_version_equal(last, version_of(1)));
    quo_mutant_planted = QUO_MUTANT_DROP_UNLISTED;
    drop_key("b", 2);
    expect_keys("", false);
}

static void put_claim(uint64_t version)
{
    static const char key[] = "\0\1t\0020123456789abcdef";
    uint8_t record[128];

    send_store(&h, &(struct quo_msg_store){
                       .ns = quo_collection_ns(NS_CRDT, QUO_COLLECTION_TIMELINE),
                       .kind = QUO_KIND_CRDT,
                       .partition = h.partition,
                       .key = quo_slice(key, sizeof key - 1),
                       .record = quo_slice(record, make_record(record, version_of(version),
                                                               quo_slice_of("a digest")))});
    assert_int_equal(ask_changes(), QUO_OK);
}

TEST(a_replaced_claim_gets_a_line)
{
    asked.ns = NS_CRDT;
    put_claim(1);
    put_claim(2);
    assert_true(quo_version_equal(last, version_of(1)));
    quo_mutant_planted = QUO_MUTANT_REPLACED_CLAIM_UNLISTED;
    put_claim(3);
    assert_true(quo_version_equal(last, version_of(3)));
}

static void expect_void_cursor(uint8_t flags)
{
    cursor.number = 1000;
    expect_keys("", true);
    assert_int_equal(cursor.number, 0);
    assert_int_equal(end_flags, flags);
}

TEST(a_void_cursor_is_explained_only_by_a_vote_that_was_lost_since)
{
    cursor.boot++;
    expect_keys("", true);
    expect_void_cursor(QUO_LINE_FORGOT);
    h.wall_ms += 2;
    quo_changes_on_voting_changed(h.server);
    write_keys("a");
    restart_node();
    asked.complete_ms++;
    expect_void_cursor(QUO_LINE_NO_WITNESS);
    write_keys("b");
    h.wall_ms--; /* The clock was ahead. */
    write_keys("c");
    restart_node();
    h.wall_ms += 5;
    write_keys("d");
    expect_void_cursor(QUO_LINE_FORGOT);
}

TEST(a_cursor_whose_line_was_trimmed_is_not_void)
{
    write_keys("a");
    lose_line(cursor.number);
    expect_keys("", true);
    assert_true(cursor.number == 0 && end_flags == 0);
}

TEST(only_losses_of_a_write_quorum_at_the_same_time_end_a_position)
{
    h.map->namespaces[1].ws = 2;
    restart_node();
    quo_changes_record_losses(h.server, (uint8_t[QUO_REPLICAS_MAX + 1]){[3] = 2});
    quo_changes_record_losses(h.server, (uint8_t[QUO_REPLICAS_MAX + 1]){[3] = 1});
    quo_changes_on_voting_changed(h.server);
    turn(&h);
    expect_break();
    quo_changes_record_losses(h.server, (uint8_t[QUO_REPLICAS_MAX + 1]){[3] = 2});
    expect_keys("", false);
    quo_changes_on_voting_changed(h.server);
    quo_changes_record_losses(h.server, (uint8_t[QUO_REPLICAS_MAX + 1]){[QUO_REPLICAS_MAX] = 1});
    assert_int_equal(h.server->last_line, cursor.number + 1);
    turn(&h);
    expect_keys("", false);
}

TEST(the_end_of_the_list_is_remembered_for_each_recent_second)
{
    const uint64_t start_us = h.mono_us, seconds = QUO_CHANGES_MARKS + 2;

    assert_int_equal(quo_changes_find_line_at(h.server, 0), 0);
    for (uint64_t i = 0; i < seconds; i++) {
        h.mono_us += 1000000;
        write_keys("a");
    }
    for (uint64_t i = 0; i <= seconds + 1; i++)
        assert_int_equal(quo_changes_find_line_at(h.server, start_us + i * 1000000), i > 2 ? i : 0);
}

static void fetch_key(uint8_t letter, uint64_t version)
{
    const uint8_t key[] = {0, (uint8_t)h.partition, 0, 0, 0, NS_LWW, letter};
    uint8_t record[128];
    const size_t len = make_record(record, version_of(version), quo_slice_of("v"));

    assert_true(
        quo_write_copy(h.server, 0, &h.entry, quo_slice(key, sizeof key), quo_slice(record, len)));
    settle(&h);
}

/* The node joins the replicas X, Y and Z, and has fetched one record without a line. */
static void begin_fill(void)
{
    h.mesh = harness_empty_mesh();
    h.map->plan.id = h.map->node_count = h.map->nodes[0].port = 1;
    h.map->nodes[0].replica = 'X';
    adopt_entry(entry_of(3, 'X', 'Y', 'Z'));
    restart_node();
    adopt_entry(
        (struct quo_entry){4, QUO_ENTRY_JOINT, 3, 3, {'X', 'Y', 'Z'}, {'X', 'Y', SELF}, {0}});
    for (int i = 0; i < 10; i++, h.mono_us += 100000)
        turn(&h);
    fetch_key('a', 1);
    assert_false(quo_fills_is_stored_before(h.server, h.partition, h.mono_us));
    fetch_key('a', 2);
    write_keys("b");
    expect_keys("ab", false);
}

TEST(a_fill_that_equals_no_old_replica_names_each_despite_a_restart_and_a_full_disk)
{
    begin_fill();
    restart_node();
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    for (int attempt = 0; attempt < 2; attempt++, h.mono_us += QUO_PROBE_PAUSE_US) {
        assert_false(quo_fills_close(h.server, h.partition, 0));
        settle(&h);
    }
    restart_node();
    assert_true(quo_fills_close(h.server, h.partition, 0));
    adopt_entry(entry_of(5, 'X', 'Y', SELF));
    expect_keys("XYZ", false);
}

TEST(a_fill_that_ends_without_witnesses_makes_a_break)
{
    begin_fill();
    adopt_entry(entry_of(5, 'X', 'Y', SELF));
    expect_break();
}

TEST(a_fill_that_ends_while_the_node_is_down_makes_a_break)
{
    begin_fill();
    h.entry = h.map->entries[h.partition] = entry_of(5, 'X', 'Y', SELF);
    restart_node();
    expect_break();
}
