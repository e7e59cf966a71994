/* The bounds and refusals of LIST, NAMES and SCAN, in the present and in snapshots. */
#include "quorate/scan.h"
#include "tests/unit/server/scripted.h"

#define OF_LWW .ns = NS_LWW, .kind = QUO_KIND_LWW
#define LIST(...) TELL(list, OF_LWW, .entries = digest_entries(), __VA_ARGS__)

AROUND_EACH_TEST(serving_setup, scripted_teardown);

static struct quo_slice digest_entries(void)
{
    static uint8_t bytes[16];
    uint64_t digest = 0;

    for (uint16_t i = 0; i < PARTITIONS; i++)
        if (quo_entry_has_replica(&h.map->entries[i], SELF))
            digest = quo_entry_add_to_digest(digest, i, &h.map->entries[i]);
    quo_put_u64(bytes, SELF);
    quo_put_u64(bytes + 8, digest);
    h.other_type = QUO_MESSAGE_LISTED;
    return quo_slice(bytes, sizeof bytes);
}

/* `keys` has each key and the length of its value. */
static void expect_listed(uint64_t id, enum quo_status status, const char *keys)
{
    struct quo_scan_item item;
    char text[64] = "";

    settle(&h);
    assert_int_equal(last_other(&h)->id, id);
    assert_int_equal(last_other(&h)->listed.status, status);
    for (size_t at = 0, len = 0; quo_scan_item_next(last_other(&h)->listed.items, &at, &item);)
        len += (size_t)snprintf(text + len, sizeof text - len, "%.*s:%u ", (int)item.key.len,
                                (const char *)item.key.data, item.value_len);
    assert_string_equal(text, keys);
}

TEST(a_list_keeps_to_its_prefix_and_cursor)
{
    const struct {
        uint16_t count;
        const char *prefix, *after, *keys; /* The request is malformed if `keys` is NULL. */
    } cases[] = {{9, "a", "", "a:8 a\xff:8 "},
                 {9, "a", "a", "a\xff:8 "},
                 {9, "a\xff", "", "a\xff:8 "},
                 {9, "\xff", "", ""},
                 {9, "a", "b", NULL},
                 {9, "ab", "a", NULL},
                 {0, "", "", NULL},
                 {QUO_SCAN_COUNT_MAX + 1, "", "", NULL}};

    put_synced(&h, "a", 1);
    put_synced(&h, "a\xff", 1);
    await_reply(put_synced(&h, "b", 1), QUO_OK);
    for (size_t i = 0; i < QUO_COUNT(cases); i++)
        expect_listed(LIST(.count_max = cases[i].count, .prefix = quo_slice_of(cases[i].prefix),
                           .after = quo_slice_of(cases[i].after)),
                      cases[i].keys != NULL ? QUO_OK : QUO_MALFORMED,
                      cases[i].keys != NULL ? cases[i].keys : "");
    assert_int_equal(STAT(&h, scans), QUO_COUNT(cases));
    assert_int_equal(STAT(&h, scanned), 4);
    FAULTS(.load_in = 1, .load_status = QUO_IO_ERROR);
    expect_listed(LIST(.count_max = 9), QUO_IO_ERROR, "");
    assert_int_equal(STAT(&h, io_errors), 1);
}

TEST(a_list_covers_only_partitions_that_the_node_holds_under_stored_entries)
{
    await_reply(put_synced(&h, "a", 1), QUO_OK);
    h.entry = h.map->entries[h.partition] = entry_of(3, SECOND, THIRD, STRANGER);
    await_reply(query(&h, "a"), QUO_NOT_REPLICA);
    expect_listed(LIST(.count_max = 9), QUO_OK, "");
    h.partition = 0;
    h.entry = h.map->entries[0] = entry_of(2, SELF, SECOND, THIRD);
    query(&h, "a");
    expect_listed(LIST(.count_max = 9), QUO_WRONG_EPOCH, "");
    assert_int_equal(last_other(&h)->listed.entries.len,
                     (PARTITIONS - 1) * (3 + quo_entry_encoded_size(&h.entry)));
    expect_listed(TELL(list, .ns = NS_LWW, .kind = QUO_KIND_CAS, .count_max = 9), QUO_BAD_KIND, "");
}

TEST(lists_under_way_are_limited)
{
    for (uint32_t i = 0; i <= QUO_NODE_LISTS_MAX; i++)
        LIST(.count_max = 1);
    assert_int_equal(h.other_count, 1);
    assert_int_equal(last_other(&h)->listed.status, QUO_BUSY);
    assert_false(quo_server_idle(h.server));
    h.refuse = QUO_BUSY;
    settle(&h);
    assert_int_equal(STAT(&h, dropped), QUO_NODE_LISTS_MAX);
}

TEST(names_are_those_of_collections_with_a_live_record)
{
    const uint32_t sets = quo_collection_ns(NS_CRDT, QUO_COLLECTION_SET);

    store_blind(sets, BYTES("\0\1axyz"), 0, (struct quo_record){.version = version_of(1)});
    store_blind(
        sets, BYTES("\0\1bxyz"), 0,
        (struct quo_record){.flags = QUO_RECORD_EXPIRES, .version = version_of(1), .ttl_ms = 5});
    run_for_ms(5);
    expect_listed(
        TELL(names, .ns = sets, .kind = QUO_KIND_CRDT, .entries = digest_entries(), .count_max = 9),
        QUO_OK, "a:3 ");
    expect_listed(TELL(names, OF_LWW, .count_max = 9), QUO_MALFORMED, "");
}

TEST(only_pages_that_touch_a_hole_are_refused)
{
    const struct {
        const char *prefix, *after;
        uint16_t count;
        bool is_refused;
    } cases[] = {{"", "", 1, false},  {"", "", 2, true},  {"", "c", 9, true}, {"", "d", 9, false},
                 {"b", "", 9, false}, {"c", "", 9, true}, {"d", "", 9, false}};

    lose_keys(key_of(NS_LWW, "c"), key_of(NS_LWW, "d"));
    put_synced(&h, "a", 1);
    put_synced(&h, "e", 1);
    await_reply(put_synced(&h, "f", 1), QUO_OK);
    expect_listed(LIST(.count_max = 1), QUO_CORRUPT, "");
    h.other_type = QUO_MESSAGE_SCANNED;
    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        const uint64_t id =
            TELL(scan, ROUTED, OF_LWW, .count_max = cases[i].count,
                 .prefix = quo_slice_of(cases[i].prefix), .after = quo_slice_of(cases[i].after));
        settle(&h);
        assert_int_equal(last_other(&h)->id != id, cases[i].is_refused);
        if (cases[i].is_refused)
            expect(&h, id, QUO_CORRUPT);
    }
    assert_int_equal(STAT(&h, io_errors), 0);
}

TEST(bytes_that_are_no_record_are_reported)
{
    write_raw(QUO_FAMILY_DATA, key_of(NS_LWW, "c"), quo_slice_of("?"));
    expect_listed(LIST(.count_max = 9), QUO_CORRUPT, "");
    await_reply(TELL(scan, ROUTED, OF_LWW, .count_max = 9), QUO_CORRUPT);
}

TEST(a_name_with_one_or_many_damaged_records_is_reported)
{
    const uint32_t sets = quo_collection_ns(NS_CRDT, QUO_COLLECTION_SET);
    uint8_t key[QUO_STORAGE_KEY_PREFIX + 4];

    quo_slice_copy(key, key_of(sets, ""));
    quo_collection_prefix(BYTES("a"), key + QUO_STORAGE_KEY_PREFIX);
    for (uint32_t i = 0; i < QUO_NAME_LOOKS_MAX; i++) {
        key[sizeof key - 1] = (uint8_t)i;
        write_raw(QUO_FAMILY_DATA, quo_slice(key, sizeof key), BYTES("?"));
        if (i == 0 || i == QUO_NAME_LOOKS_MAX - 1)
            expect_listed(TELL(names, .ns = sets, .kind = QUO_KIND_CRDT,
                               .entries = digest_entries(), .count_max = 9),
                          QUO_CORRUPT, "");
    }
}

static uint64_t query_snapshot(uint64_t name, const char *key)
{
    const struct quo_msg_query message = {ROUTED, .ns = NS_MIXED, .kind = QUO_KIND_MIXED,
                                          .key = quo_slice_of(key)};
    uint8_t body[256];

    quo_msg_query_encode(&message, body);
    return TELL(as_of, .snapshot = version_of(name), .type = QUO_MESSAGE_QUERY,
                .body = quo_slice(body, quo_msg_query_size(&message)));
}

TEST(a_kept_snapshot_shows_whole_old_records_of_the_partitions_that_had_no_hole)
{
    static const uint8_t value[2 * QUO_RECORD_OVERHEAD_MAX];
    const struct quo_hole hole = {QUO_FAMILY_DATA, BYTES("\0\4a"), BYTES("\0\4b")};
    struct quo_slice read_set = {NULL, 0};

    quo_store_memory_lose(h.store, &hole);
    put_value(&h, NS_MIXED, "ab", 2, QUO_STORE_SYNC, quo_slice(value, sizeof value));
    send_floor(QUO_FLOOR_GATE, 1);
    h.other_type = QUO_MESSAGE_SNAPSHOTS;
    for (int step = QUO_SNAPSHOT_PAUSE; step <= QUO_SNAPSHOT_KEEP; step++) {
        await_reply(query_snapshot(9, "ab"), QUO_GONE);
        TELL(snapshot, .step = (uint8_t)step, .snapshot = version_of(9), .read_set = read_set);
        turn(&h);
        read_set = last_other(&h)->snapshots.bytes;
    }
    put_value(&h, NS_MIXED, "ab", 3, QUO_STORE_SYNC, quo_slice_of("new"));
    run_for_ms(QUO_SNAPSHOT_IDLE_MS - 1);
    const struct quo_msg_reply *reply = await_reply(query_snapshot(9, "ab"), QUO_OK);
    assert_true(reply->record.len > sizeof value && reply->record.len == reply->record_size);
    assert_int_equal(reply->floor.hlc, HLC(1));
    run_for_ms(2); /* The read has renewed it. */
    assert_int_equal(await_reply(query_snapshot(9, "a"), QUO_OK)->record.len, 0);
    await_reply(query_snapshot(0, "a"), QUO_MALFORMED);
    h.partition = 4;
    await_reply(query_snapshot(9, "a"), QUO_NOT_REPLICA);
    quo_store_memory_lose(h.store, &hole);
    turn(&h);
    await_reply(query_snapshot(9, "a"), QUO_GONE);
}
