/* Which writes a node refuses once a prefix was closed [C13]. */
#include "tests/unit/server/harness.h"
#include "tests/unit/service/mutants/needed.h"

static uint8_t status_of_store(struct harness *h, const char *key, uint32_t mark)
{
    static uint64_t versions;
    uint8_t entry[QUO_MARKED_ENTRY_SIZE_MAX], record[128], body[512];
    const struct quo_msg_store store = {
        .ns = NS_LWW,
        .kind = QUO_KIND_LWW,
        .entry = quo_mark_append(quo_entry_encode_to_slice(&h->entry, entry), mark, entry),
        .key = quo_slice_of(key),
        .record =
            quo_slice(record, make_record(record, version_of(++versions), quo_slice_of("v")))};

    quo_msg_store_encode(&store, body);
    send_frame(h, QUO_MESSAGE_STORE, body, quo_msg_store_size(&store));
    settle(h);
    return reply_to(h, h->last_id)->status;
}

AROUND_EACH_TEST(harness_setup, harness_teardown);

TEST(only_writes_that_an_older_map_has_let_in_are_refused)
{
    struct harness *h = *state;

    h->map->epoch = 9;
    h->map->closings.count = 1;
    h->map->closings.list[0] = (struct quo_closing){.ns = NS_LWW, .prefix = "6162", .epoch = 9};
    quo_server_follow_map(h->server, h->map, QUO_DELETE_GRACE_MS);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_CLOSED_IS_WRITTEN, status_of_store(h, "ab", 0) == QUO_CLOSED);
    assert_int_equal(status_of_store(h, "abc", 8), QUO_CLOSED);
    assert_int_equal(status_of_store(h, "abc", 9), QUO_OK);
    assert_int_equal(status_of_store(h, "abc", QUO_MARK_UPKEEP), QUO_OK);
    assert_int_equal(status_of_store(h, "a", 0), QUO_OK);
    assert_int_equal(status_of_store(h, "ac", 8), QUO_OK);
}

static uint8_t status_of_query(struct harness *h, const char *key, uint32_t mark)
{
    uint8_t entry[QUO_MARKED_ENTRY_SIZE_MAX], body[512];
    const struct quo_msg_query message = {
        .ns = NS_LWW,
        .kind = QUO_KIND_LWW,
        .entry = quo_mark_append(quo_entry_encode_to_slice(&h->entry, entry), mark, entry),
        .key = quo_slice_of(key)};

    quo_msg_query_encode(&message, body);
    send_frame(h, QUO_MESSAGE_QUERY, body, quo_msg_query_size(&message));
    settle(h);
    return reply_to(h, h->last_id)->status;
}

TEST(a_read_is_refused_if_it_was_let_in_before_its_key_was_closed)
{
    struct harness *h = *state;

    h->map->epoch = 9;
    h->map->closings.count = 1;
    h->map->closings.list[0] = (struct quo_closing){
        .id = 7, .ns = NS_LWW, .prefix = "6162", .epoch = 9, .command = "restore"};
    quo_server_follow_map(h->server, h->map, QUO_DELETE_GRACE_MS);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_READ_OUTLIVES_CHECK, status_of_query(h, "ab", 1) == QUO_CLOSED);
    assert_int_equal(status_of_query(h, "ab", 9), QUO_OK);
    assert_int_equal(status_of_query(h, "ab", 0), QUO_OK);
    assert_int_equal(status_of_query(h, "ac", 1), QUO_OK);
}

TEST(a_mark_is_told_from_every_entry)
{
    uint8_t bytes[QUO_MARKED_ENTRY_SIZE_MAX];

    for (unsigned i = 0; i < 4 * QUO_REPLICAS_MAX; i++) {
        const uint8_t n = (uint8_t)(1 + i / 4);
        const struct quo_entry entry = {.epoch = 1, .n = n, .n_next = n, .growth.ns = i & 1};
        const struct quo_slice plain = quo_entry_encode_to_slice(&entry, bytes);
        struct quo_slice marked = quo_mark_append(plain, i & 2, bytes);

        assert_int_equal(quo_mark_take(&marked), i & 2);
        assert_int_equal(marked.len, plain.len);
    }
}
