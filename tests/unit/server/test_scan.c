/* SCAN on a node: what it shows, in which pages, and when it refuses. */
#include "api/shared/rpc/deferred.h"
#include "quorate/collection.h"
#include "quorate/scan.h"
#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"

static struct harness h;

static int setup(void **state)
{
    (void)state;
    harness_prepare(&h);
    h.other_type = QUO_MESSAGE_SCANNED;
    harness_open(&h);
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    harness_stop(&h);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static struct quo_msg_scan scan_of(uint32_t ns, const char *prefix)
{
    return (struct quo_msg_scan){
        .partition = h.partition,
        .ns = ns,
        .kind = kind_of(quo_collection_base(ns)),
        .value_max = 1000,
        .count_max = 100,
        .prefix = quo_slice_of(prefix),
    };
}

static uint64_t send(struct quo_msg_scan message)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    quo_entry_encode(&h.entry, entry);
    message.entry = quo_slice(entry, quo_entry_encoded_size(&h.entry));
    size_t len = quo_msg_scan_size(&message);
    uint8_t *body = malloc(len);
    quo_msg_scan_encode(&message, body);
    send_frame(&h, QUO_MESSAGE_SCAN, body, len);
    free(body);
    return h.last_id;
}

/* Its answer is a page that a proxy would take. */
static void scan(struct quo_msg_scan message)
{
    size_t before = h.other_count;
    uint64_t id = send(message);
    settle(&h);
    assert_int_equal(h.other_count, before + 1);
    assert_int_equal(last_other(&h)->id, id);
    assert_int_equal(last_other(&h)->scanned.now_ms, h.wall_ms);
    assert_true(
        quo_scan_items_check(last_other(&h)->scanned.items, message.prefix, message.after, false));
}

/* The keys of the page, each with what is shown of it. */
static const char *shown(void)
{
    static char text[1024];
    struct quo_scan_item item;
    size_t at = 0, len = 0;

    text[0] = 0;
    while (quo_scan_item_next(last_other(&h)->scanned.items, &at, &item))
        len += (size_t)snprintf(text + len, sizeof text - len, "%.*s%s:%u%s ", (int)item.key.len,
                                (const char *)item.key.data,
                                (item.flags & QUO_RECORD_TOMBSTONE) != 0 ? "x" : "",
                                (unsigned)item.value_len, item.record.len > 0 ? "!" : "");
    return text;
}

static void put_some(uint32_t ns, const char *keys)
{
    uint64_t n = 1;
    for (; *keys != 0; keys++, n++) {
        const char key[] = {*keys, 0};
        put_value(&h, ns, key, n, QUO_STORE_SYNC, quo_slice_of("value"));
    }
    settle(&h);
}

TEST(shows_keys_in_order)
{
    put_some(NS_LWW, "cab");
    put_some(NS_CRDT, "d");
    scan(scan_of(NS_LWW, ""));
    assert_string_equal(shown(), "a:5! b:5! c:5! ");
    assert_int_equal(last_other(&h)->scanned.more, 0);
    struct quo_scan_item item;
    size_t at = 0;
    quo_scan_item_next(last_other(&h)->scanned.items, &at, &item);
    assert_int_equal(item.version.hlc, HLC(2));
    assert_int_equal(STAT(&h, scans), 1);
    assert_int_equal(STAT(&h, scanned), 3);
}

TEST(other_partitions_and_namespaces_are_apart)
{
    put_some(NS_LWW, "a");
    h.partition++;
    put_some(NS_LWW, "b");
    scan(scan_of(NS_LWW, ""));
    assert_string_equal(shown(), "b:5! ");
    scan(scan_of(NS_MIXED, ""));
    assert_string_equal(shown(), "");
    h.partition -= 2;
    scan(scan_of(NS_LWW, ""));
    assert_string_equal(shown(), "");
}

TEST(collections_have_keys_of_their_own)
{
    const uint32_t set = quo_collection_ns(NS_CRDT, QUO_COLLECTION_SET);
    uint8_t record[QUO_RECORD_OVERHEAD_MAX];
    size_t len = make_record(record, (struct quo_version){HLC(1), 7}, quo_slice_of("x"));
    struct quo_msg_store message = {.ns = set,
                                    .kind = QUO_KIND_CRDT,
                                    .flags = QUO_STORE_SYNC,
                                    .key = quo_slice_of("in the set"),
                                    .record = quo_slice(record, len)};
    send_store(&h, &message);
    put_some(NS_CRDT, "p");
    scan(scan_of(set, ""));
    assert_string_equal(shown(), "in the set:1! ");
    scan(scan_of(NS_CRDT, ""));
    assert_string_equal(shown(), "p:5! ");
    /* A namespace of another kind has no sets. */
    struct quo_msg_scan none = scan_of(quo_collection_ns(NS_LWW, QUO_COLLECTION_SET), "");
    uint64_t id = send(none);
    settle(&h);
    expect(&h, id, QUO_BAD_KIND);
}

TEST(prefix_and_after_bound_it)
{
    const char *keys[] = {"a", "b", "ba", "bb", "b\xff", "b\xff\xff", "c", "\xff", "\xff\xff"};
    for (size_t i = 0; i < QUO_COUNT(keys); i++)
        put(&h, keys[i], 1, QUO_STORE_SYNC);
    settle(&h);
    scan(scan_of(NS_LWW, "b"));
    assert_string_equal(shown(), "b:8! ba:8! bb:8! b\xff:8! b\xff\xff:8! ");
    scan(scan_of(NS_LWW, "b\xff"));
    assert_string_equal(shown(), "b\xff:8! b\xff\xff:8! ");
    scan(scan_of(NS_LWW, "\xff"));
    assert_string_equal(shown(), "\xff:8! \xff\xff:8! ");
    struct quo_msg_scan message = scan_of(NS_LWW, "b");
    message.after = quo_slice_of("ba");
    scan(message);
    assert_string_equal(shown(), "bb:8! b\xff:8! b\xff\xff:8! ");
    message.after = quo_slice_of("b");
    message.count_max = 1;
    scan(message);
    assert_string_equal(shown(), "ba:8! ");
    assert_int_equal(last_other(&h)->scanned.more, 1);
}

TEST(pages_meet_without_a_gap)
{
    put_some(NS_LWW, "gfedcba");
    struct quo_msg_scan message = scan_of(NS_LWW, "");
    char all[64] = "", after[2] = "";
    size_t len = 0;
    message.count_max = 3;
    do {
        struct quo_scan_item item;
        size_t at = 0;
        scan(message);
        while (quo_scan_item_next(last_other(&h)->scanned.items, &at, &item)) {
            all[len++] = after[0] = (char)item.key.data[0];
        }
        message.after = quo_slice_of(after);
    } while (last_other(&h)->scanned.more);
    assert_string_equal(all, "abcdefg");
    assert_int_equal(h.other_count, 3);
}

TEST(long_records_show_all_but_themselves)
{
    static uint8_t value[90000];
    put_some(NS_CRDT, "a");
    put_value(&h, NS_CRDT, "b", 2, QUO_STORE_SYNC, quo_slice(value, sizeof value));
    settle(&h);
    scan(scan_of(NS_CRDT, ""));
    assert_string_equal(shown(), "a:5! b:90000 ");
    struct quo_msg_scan message = scan_of(NS_CRDT, "");
    message.value_max = 0;
    scan(message);
    assert_string_equal(shown(), "a:5 b:90000 ");
    message.value_max = UINT32_MAX;
    scan(message);
    assert_string_equal(shown(), "a:5! b:90000! ");
}

TEST(frames_have_an_end)
{
    static uint8_t value[90000];
    char key[16];
    for (int i = 0; i < 20; i++) {
        snprintf(key, sizeof key, "%02d", i);
        put_value(&h, NS_CRDT, key, 1, QUO_STORE_SYNC, quo_slice(value, sizeof value));
    }
    settle(&h);
    struct quo_msg_scan message = scan_of(NS_CRDT, "");
    message.value_max = UINT32_MAX;
    scan(message);
    assert_int_equal(last_other(&h)->scanned.more, 1);
    assert_true(last_other(&h)->scanned.items.len <= QUO_SCAN_BYTES_MAX);
    struct quo_scan_item item;
    size_t at = 0, count = 0;
    while (quo_scan_item_next(last_other(&h)->scanned.items, &at, &item)) {
        assert_true(item.record.len > 0);
        count++;
    }
    assert_int_equal(count, QUO_SCAN_BYTES_MAX / 90100);
}

TEST(a_record_longer_than_a_frame_is_not_shown)
{
    uint8_t *value = calloc(1, QUO_SCAN_BYTES_MAX);
    for (uint32_t i = 0; i < h.map->namespace_count; i++)
        h.map->namespaces[i].value_max = QUO_VALUE_MAX;
    quo_server_free(h.server);
    harness_open(&h);
    /* One that fits by itself, but not with its key and version. */
    put_value(&h, NS_CRDT, "a", 1, QUO_STORE_SYNC, quo_slice(value, QUO_SCAN_BYTES_MAX - 20));
    put_value(&h, NS_CRDT, "b", 1, QUO_STORE_SYNC, quo_slice(value, QUO_SCAN_BYTES_MAX));
    put_value(&h, NS_CRDT, "c", 1, QUO_STORE_SYNC, quo_slice(value, 1));
    settle(&h);
    struct quo_msg_scan message = scan_of(NS_CRDT, "");
    message.value_max = UINT32_MAX;
    scan(message);
    assert_string_equal(shown(), "a:1048556 ");
    message.after = quo_slice_of("a");
    scan(message);
    assert_string_equal(shown(), "b:1048576 ");
    message.after = quo_slice_of("b");
    scan(message);
    assert_string_equal(shown(), "c:1! ");
    assert_int_equal(last_other(&h)->scanned.more, 0);
    free(value);
}

TEST(consensus_records_tell_their_etag_and_size)
{
    struct quo_record record = {.version = version_of(9),
                                .changed = version_of(4),
                                .hist_from = version_of(2),
                                .content_type = quo_slice_of("text/plain"),
                                .value = quo_slice_of("money")};
    uint8_t bytes[256];
    quo_record_encode(&record, bytes);
    struct quo_msg_acc message = {.ns = NS_CAS,
                                  .kind = QUO_KIND_CAS,
                                  .key = quo_slice_of("k"),
                                  .record = quo_slice(bytes, quo_record_size(&record))};
    send_acc(&h, &message);
    settle(&h);
    struct quo_msg_scan asked = scan_of(NS_CAS, "");
    asked.value_max = 0;
    scan(asked);
    struct quo_scan_item item;
    size_t at = 0;
    assert_true(quo_scan_item_next(last_other(&h)->scanned.items, &at, &item));
    assert_true(quo_version_equal(item.version, record.version));
    assert_true(quo_version_equal(item.changed, record.changed));
    assert_int_equal(item.value_len, 5);
}

TEST(tombstones_are_shown)
{
    uint8_t bytes[64];
    struct quo_record record = {.flags = QUO_RECORD_BLIND | QUO_RECORD_TOMBSTONE,
                                .version = version_of(5)};
    quo_record_encode(&record, bytes);
    struct quo_msg_store message = {.ns = NS_LWW,
                                    .kind = QUO_KIND_LWW,
                                    .flags = QUO_STORE_SYNC,
                                    .key = quo_slice_of("gone"),
                                    .record = quo_slice(bytes, quo_record_size(&record))};
    send_store(&h, &message);
    settle(&h);
    scan(scan_of(NS_LWW, ""));
    assert_string_equal(shown(), "gonex:0! ");
}

TEST(what_was_acknowledged_from_memory_is_waited_for)
{
    put(&h, "b", 9, 0);
    const size_t before = h.other_count;
    send(scan_of(NS_LWW, ""));
    run_tasks(&h);
    assert_int_equal(h.other_count, before);
    settle(&h);
    assert_string_equal(shown(), "b:8! ");
}

TEST(what_is_not_on_disk_is_not_shown)
{
    put_some(NS_LWW, "a");
    put(&h, "b", 9, QUO_STORE_SYNC);
    size_t before = h.other_count;
    send(scan_of(NS_LWW, ""));
    run_tasks(&h); /* the range, but no turn's end: nothing is committed */
    assert_int_equal(h.other_count, before + 1);
    assert_string_equal(shown(), "a:5! ");
    settle(&h);
    scan(scan_of(NS_LWW, ""));
    assert_string_equal(shown(), "a:5! b:8! ");
}

/* What is sealed after the read was begun may have come after it, too. */
TEST(sealed_is_what_was_so_before_it_read)
{
    put_some(NS_LWW, "a");
    struct quo_version *sealed = &h.server->partitions[h.partition].floors[QUO_FLOORS_PLAIN].sealed;
    *sealed = version_of(5);
    send(scan_of(NS_LWW, ""));
    *sealed = version_of(9);
    settle(&h);
    assert_int_equal(h.other_count, 1);
    assert_int_equal(last_other(&h)->scanned.sealed.hlc, HLC(5));
    scan(scan_of(NS_LWW, ""));
    assert_int_equal(last_other(&h)->scanned.sealed.hlc, HLC(9));
}

TEST(bad_questions_are_refused)
{
    struct quo_msg_scan message = scan_of(NS_LWW, "b");
    message.count_max = 0;
    expect(&h, send(message), QUO_MALFORMED);
    message.count_max = QUO_SCAN_COUNT_MAX + 1;
    expect(&h, send(message), QUO_MALFORMED);
    message.count_max = 1;
    message.after = quo_slice_of("ab"); /* of another prefix */
    expect(&h, send(message), QUO_MALFORMED);
    message.after = quo_slice_of("");
    message.partition = PARTITIONS;
    expect(&h, send(message), QUO_MALFORMED);
    message.partition = h.partition;
    message.ns = 99;
    expect(&h, send(message), QUO_BAD_KIND);
    message.ns = NS_CAS;
    expect(&h, send(message), QUO_BAD_KIND);
    send_frame(&h, QUO_MESSAGE_SCAN, "junk", 4);
    expect(&h, h.last_id, QUO_MALFORMED);
    assert_int_equal(h.other_count, 0);
}

TEST(epochs_are_obeyed)
{
    put_some(NS_LWW, "a");
    /* A newer one is adopted, and on disk before anything is read. */
    h.entry = entry_of(3, SELF, SECOND, THIRD);
    uint64_t id = send(scan_of(NS_LWW, ""));
    run_tasks(&h);
    assert_int_equal(h.other_count, 0);
    settle(&h);
    assert_int_equal(last_other(&h)->id, id);
    assert_string_equal(shown(), "a:5! ");
    h.entry = entry_of(1, SELF, SECOND, THIRD);
    const struct quo_msg_reply *reply = expect(&h, send(scan_of(NS_LWW, "")), QUO_WRONG_EPOCH);
    struct quo_entry mine;
    assert_int_equal(quo_entry_decode(reply->entry, &mine), QUO_OK);
    assert_int_equal(mine.epoch, 3);
    h.entry = entry_of(9, SECOND, THIRD, STRANGER);
    id = send(scan_of(NS_LWW, ""));
    settle(&h);
    expect(&h, id, QUO_NOT_REPLICA);
}

TEST(an_epoch_that_comes_while_it_reads_is_obeyed)
{
    put_some(NS_LWW, "a");
    uint64_t id = send(scan_of(NS_LWW, ""));
    h.entry = entry_of(3, SELF, SECOND, THIRD);
    query(&h, "a");
    settle(&h);
    expect(&h, id, QUO_WRONG_EPOCH);
    assert_int_equal(h.other_count, 0);
}

TEST(failures_of_the_disk_are_told)
{
    put_some(NS_LWW, "a");
    quo_store_memory_faults(h.store)->load_in = 1;
    quo_store_memory_faults(h.store)->load_status = QUO_IO_ERROR;
    uint64_t id = send(scan_of(NS_LWW, ""));
    settle(&h);
    expect(&h, id, QUO_IO_ERROR);
    assert_int_equal(STAT(&h, io_errors), 1);
    quo_store_memory_faults(h.store)->load_in = 1;
    quo_store_memory_faults(h.store)->load_status = QUO_NO_MEMORY;
    id = send(scan_of(NS_LWW, ""));
    settle(&h);
    expect(&h, id, QUO_BUSY);
}

TEST(only_so_many_read_at_once)
{
    put_some(NS_LWW, "a");
    for (uint32_t i = 0; i < QUO_NODE_SCANS_MAX; i++)
        send(scan_of(NS_LWW, ""));
    assert_false(quo_server_idle(h.server));
    expect(&h, send(scan_of(NS_LWW, "")), QUO_BUSY);
    settle(&h);
    assert_int_equal(h.other_count, QUO_NODE_SCANS_MAX);
    assert_true(quo_server_idle(h.server));
    scan(scan_of(NS_LWW, ""));
}

#define CROWD 500u

/* Sends so many scans that the last ones wait for their turn. Returns the id of the last. */
static uint64_t send_crowd(void)
{
    static struct quo_overload_limits limits;
    uint64_t id = 0;

    limits = quo_overload_limits_for_threads(4);
    quo_overload_init(h.server, &(struct quo_server_options){.limits = &limits});
    put_some(NS_LWW, "a");
    for (uint32_t i = 0; i < CROWD; i++)
        id = send(scan_of(NS_LWW, ""));
    assert_true(h.server->overload.waiting > 0);
    return id;
}

TEST(a_scan_of_another_namespace_does_not_wait_behind_a_crowd)
{
    send_crowd();
    const uint32_t waiting = h.server->overload.waiting;
    const uint64_t id = send(scan_of(NS_CAS, ""));
    run_tasks(&h);
    assert_int_equal(last_other(&h)->id, id);
    assert_int_equal(h.other_count, CROWD - waiting + 1);
    settle(&h);
    assert_int_equal(h.other_count, CROWD + 1);
}

TEST(an_epoch_that_comes_while_it_waits_is_obeyed)
{
    const uint64_t id = send_crowd();

    h.entry = entry_of(3, SELF, SECOND, THIRD);
    query(&h, "a");
    settle(&h);
    expect(&h, id, QUO_WRONG_EPOCH);
    assert_int_equal(h.other_count, 0);
}

TEST(those_of_a_proxy_that_has_gone_are_not_begun)
{
    send_crowd();
    const uint32_t waiting = h.server->overload.waiting;
    h.transport.events->on_down(h.transport.receiver, 78);
    assert_int_equal(h.server->overload.waiting, waiting);
    h.transport.events->on_down(h.transport.receiver, 77);
    settle(&h);
    assert_int_equal(h.other_count, CROWD - waiting);
}

TEST(an_outbox_that_is_full_loses_the_answer)
{
    put_some(NS_LWW, "a");
    send(scan_of(NS_LWW, ""));
    h.refuse = QUO_BUSY;
    settle(&h);
    assert_int_equal(h.other_count, 0);
    assert_int_equal(STAT(&h, dropped), 1);
    h.refuse = QUO_OK;
}

TEST(draining_nodes_still_show)
{
    put_some(NS_LWW, "a");
    quo_server_drain(h.server);
    scan(scan_of(NS_LWW, ""));
    assert_string_equal(shown(), "a:5! ");
}
