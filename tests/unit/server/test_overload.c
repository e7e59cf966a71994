/* These tests give a node more writes than it can take. Scans are in test_scan.c. */
#include <stdio.h>

#include "quorate/collection.h"
#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"

#define FLOOD 8000u

static struct harness h;
static struct quo_overload_limits limits;

static int start(void **state)
{
    (void)state;
    harness_prepare(&h);
    limits = quo_overload_limits_for_threads(4);
    h.limits = &limits;
    h.other_type = QUO_MESSAGE_CONGESTED;
    harness_open(&h);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    harness_stop(&h);
    return 0;
}

AROUND_EACH_TEST(start, stop);

/* Returns the id of the last write, whose key is "last". */
static uint64_t send_flood(uint32_t count, size_t bytes)
{
    static const uint8_t value[50000];
    char key[16];

    for (uint32_t i = 1; i < count; i++) {
        snprintf(key, sizeof key, "%u", i);
        put_value(&h, NS_CRDT, key, 1, QUO_STORE_SYNC, quo_slice(value, bytes));
    }
    return put_value(&h, NS_CRDT, "last", 1, QUO_STORE_SYNC, quo_slice(value, bytes));
}

static void finish_commit(void)
{
    turn(&h);
    run_tasks(&h);
}

TEST(a_write_of_another_namespace_is_in_the_next_commit)
{
    const uint64_t last = send_flood(FLOOD, 10), transfer = acc(&h, "account", 1);

    finish_commit();
    expect(&h, transfer, QUO_OK);
    assert_false(answered(&h, last));
    assert_in_range(h.reply_count, limits.gathered_writes, FLOOD / 3);
    settle(&h);
    expect(&h, last, QUO_OK);
    assert_int_equal(h.reply_count, FLOOD + 1);
    assert_int_equal(STAT(&h, queue_refused), 0);
}

TEST(large_values_keep_commits_small_too)
{
    send_flood(400, 50000);
    const uint64_t transfer = acc(&h, "account", 1);
    finish_commit();
    expect(&h, transfer, QUO_OK);
    assert_true(STAT(&h, bytes) < 2200000);
}

TEST(writes_that_wait_are_bounded_by_memory)
{
    h.server->overload.queues[QUO_RESOURCE_COMMITS].bytes_max = 4000000;
    expect(&h, send_flood(400, 50000), QUO_BUSY);
    assert_int_equal(h.reply_count, STAT(&h, queue_refused));
    assert_true(h.server->overload.queues[QUO_RESOURCE_COMMITS].bytes <= 2100000);
    const uint64_t transfer = acc(&h, "account", 1);
    settle(&h);
    expect(&h, transfer, QUO_OK);
    expect_version(&h, query_of(&h, NS_CRDT, "last", 0), QUO_OK, 0, true);
}

TEST(a_write_that_has_waited_too_long_is_refused_and_has_no_effect)
{
    const uint64_t last = send_flood(FLOOD, 10);

    assert_true(quo_server_deadline(h.server) <= h.mono_us + QUO_FAIR_SWEEP_US);
    h.mono_us += QUO_NODE_WAIT_MS * UINT64_C(1000);
    settle(&h);
    expect(&h, last, QUO_BUSY);
    assert_int_equal(h.reply_count, FLOOD);
    assert_true(STAT(&h, queued) > FLOOD / 2);
    assert_int_equal(STAT(&h, queue_refused), STAT(&h, queued));
    expect_version(&h, query_of(&h, NS_CRDT, "last", 0), QUO_OK, 0, true);
}

TEST(a_proxy_is_told_which_namespace_waits_long)
{
    struct quo_msg_congested warning;

    send_flood(FLOOD, 10);
    finish_commit();
    assert_int_equal(h.other_count, 0);
    h.mono_us += 50000;
    finish_commit();
    assert_int_equal(h.other_count, 1);
    assert_int_equal(quo_msg_congested_decode(quo_slice(last_other(&h)->body, 5), &warning),
                     QUO_OK);
    assert_int_equal(warning.ns, NS_CRDT);
    assert_true(warning.is_write);
}

TEST(while_the_engine_is_behind_only_the_guaranteed_rate_is_written)
{
    put_synced(&h, "first", 1);
    turn(&h);
    h.server->groups->commit.is_behind = true;
    run_tasks(&h);
    const uint64_t last = send_flood(100, 50000), transfer = acc(&h, "account", 1);
    for (int i = 0; i < 10; i++) {
        turn(&h);
        if (h.server->committing)
            h.server->groups->commit.is_behind = true;
    }
    expect(&h, transfer, QUO_OK);
    assert_false(answered(&h, last));
    assert_true(STAT(&h, bytes) < 1200000);
    h.mono_us += 200000;
    settle(&h);
    expect(&h, last, QUO_OK);
}

TEST(an_engine_is_behind_only_for_a_while)
{
    h.server->overload.behind_until_us = h.mono_us;
    h.server->overload.queues[QUO_RESOURCE_COMMITS].guaranteed = 1;
    send_flood(10, 10);
    assert_int_equal(STAT(&h, queued), 0);
}

TEST(a_node_that_stops_answers_all_that_wait)
{
    const uint64_t last = send_flood(FLOOD, 10);

    quo_server_drain(h.server);
    settle(&h);
    expect(&h, last, QUO_READ_ONLY);
}

static const struct quo_fair_queue *queue_of(enum quo_resource resource)
{
    return &h.server->overload.queues[resource];
}

/* Uses up every guaranteed rate, and leaves no room for any work: whatever can wait does. */
static void congest_node(void)
{
    limits.loads = limits.scans = 0;
    for (int i = 0; i < QUO_RESOURCES; i++)
        for (uint32_t flow = 0; flow < h.map->namespace_count; flow++)
            for (int lane = 0; lane < 2; lane++)
                h.server->overload.queues[i].flows[flow].lanes[lane].guarantee_us = UINT64_MAX / 2;
}

static void relieve_node(void)
{
    limits = quo_overload_limits_for_threads(4);
}

TEST(namespaces_get_turns_by_their_weights)
{
    uint32_t heavy = 0;
    char key[16];

    h.map->namespaces[0].weight = 3; /* NS_MIXED */
    quo_server_follow_map(h.server, h.map, QUO_DELETE_GRACE_MS);
    congest_node();
    for (uint32_t i = 1; i <= 2000; i++) {
        snprintf(key, sizeof key, "%04u", i);
        put_value(&h, i % 2 == 0 ? NS_MIXED : NS_CRDT, key, 1, QUO_STORE_SYNC, quo_slice_of("v"));
    }
    relieve_node();
    settle(&h);
    for (size_t i = 0; i < 400; i++)
        heavy += h.replies[i].id % 2 == 0;
    assert_in_range(heavy, 298, 302);
}

static void send_list(uint32_t ns, uint16_t count_max, bool is_of_snapshot)
{
    const struct quo_msg_list list = {.ns = ns, .kind = kind_of(ns), .count_max = count_max};
    uint8_t inner[128], body[256];
    const struct quo_msg_as_of as_of = {version_of(1), QUO_MESSAGE_LIST,
                                        quo_slice(inner, quo_msg_list_size(&list))};

    quo_msg_list_encode(&list, inner);
    quo_msg_as_of_encode(&as_of, body);
    if (is_of_snapshot)
        send_frame(&h, QUO_MESSAGE_AS_OF, body, quo_msg_as_of_size(&as_of));
    else
        send_frame(&h, QUO_MESSAGE_LIST, inner, as_of.body.len);
}

/* Returns the only item that waits there, which must be of this namespace. */
static const struct quo_fair_item *find_waiting(enum quo_resource resource, uint32_t ns, int lane)
{
    const struct quo_fair_flow *flow =
        &queue_of(resource)
             ->flows[quo_request_namespace(h.server, ns) - h.server->namespaces_known];

    assert_non_null(flow->lanes[lane].first);
    assert_ptr_equal(flow->lanes[lane].first, flow->lanes[lane].last);
    return flow->lanes[lane].first;
}

TEST(each_request_waits_for_its_resource_and_is_refused_in_its_own_words)
{
    const struct quo_msg_scan scan = {.ns = NS_MIXED, .kind = QUO_KIND_MIXED, .count_max = 7};
    const struct quo_msg_names names = {.ns = quo_collection_ns(NS_CRDT, QUO_COLLECTION_SET),
                                        .kind = QUO_KIND_CRDT,
                                        .count_max = 1};
    uint8_t body[128];

    h.other_type = QUO_MESSAGE_LISTED;
    congest_node();
    prep(&h, "k", 1);
    query(&h, "k");
    quo_msg_scan_encode(&scan, body);
    send_frame(&h, QUO_MESSAGE_SCAN, body, quo_msg_scan_size(&scan));
    quo_msg_names_encode(&names, body);
    send_frame(&h, QUO_MESSAGE_NAMES, body, quo_msg_names_size(&names));
    send_list(NS_LWW, 10, false);
    send_list(NS_CAS, 1000, true);
    assert_in_range(find_waiting(QUO_RESOURCE_COMMITS, NS_CAS, 0)->cost, 512, 700);
    find_waiting(QUO_RESOURCE_LOADS, NS_LWW, 0);
    assert_int_equal(find_waiting(QUO_RESOURCE_SCANS, NS_MIXED, 0)->cost,
                     QUO_COST_REQUEST + 7 * QUO_COST_SCANNED_KEY);
    assert_int_equal(find_waiting(QUO_RESOURCE_SCANS, NS_LWW, 0)->cost,
                     QUO_COST_SCAN + 10 * QUO_COST_SCANNED_KEY);
    find_waiting(QUO_RESOURCE_SCANS, NS_CAS, 1);
    h.mono_us += QUO_NODE_WAIT_MS * UINT64_C(1000) - 1;
    turn(&h);
    assert_int_equal(h.reply_count + h.other_count, 0);
    h.mono_us += QUO_FAIR_SWEEP_US;
    turn(&h);
    assert_int_equal(h.reply_count, 3);
    assert_int_equal(h.other_count, 3);
    assert_int_equal(last_other(&h)->listed.status, QUO_BUSY);
    assert_int_equal(h.server->overload.waiting, 0);
}

TEST(what_is_malformed_or_of_no_namespace_does_not_wait)
{
    static const uint8_t types[] = {QUO_MESSAGE_STORE, QUO_MESSAGE_HINT, QUO_MESSAGE_SCAN,
                                    QUO_MESSAGE_LIST, QUO_MESSAGE_AS_OF};

    h.other_type = QUO_MESSAGE_LISTED;
    congest_node();
    for (size_t i = 0; i < QUO_COUNT(types); i++)
        send_frame(&h, types[i], "\0\0\0\0\0\1", types[i] == QUO_MESSAGE_STORE ? 5 : 6);
    query_of(&h, 9, "k", 0);
    assert_int_equal(h.server->overload.waiting, 0);
    assert_int_equal(h.reply_count + h.other_count, QUO_COUNT(types) + 1);
}

TEST(reads_that_need_the_disk_are_limited)
{
    put_synced(&h, "k", 1);
    settle(&h);
    quo_store_memory_faults(h.store)->get_would_block = true;
    limits.loads = 1;
    query(&h, "k");
    for (int i = 0; i < 3000; i++)
        query(&h, "none");
    assert_true(queue_of(QUO_RESOURCE_LOADS)->count > 0);
}

TEST(a_crowd_of_writes_does_not_hold_up_reads)
{
    send_flood(FLOOD, 10);
    for (int i = 0; i < 3000; i++)
        query(&h, "none");
    assert_int_equal(h.reply_count, 3000);
}

TEST(a_request_within_the_guaranteed_rate_is_served_at_once_and_once)
{
    limits.loads = 0;
    expect(&h, query(&h, "k"), QUO_OK);
    assert_int_equal(STAT(&h, queued), 0);
}

TEST(a_request_does_not_overtake_its_lane_when_the_congestion_is_over)
{
    congest_node();
    query(&h, "first");
    relieve_node();
    assert_false(answered(&h, query(&h, "second")));
}

TEST(reads_and_writes_alternate_in_going_first)
{
    uint32_t reads_first = 0;

    for (int round = 0; round < 2 * QUO_RESOURCES; round++) {
        congest_node();
        const uint64_t read = query(&h, "k");
        put_value(&h, NS_CAS, "k", 1, 0, quo_slice_of("refused at once"));
        relieve_node();
        turn(&h);
        reads_first += h.replies[h.reply_count - 2].id == read;
    }
    assert_in_range(reads_first, 1, 2 * QUO_RESOURCES - 1);
}

TEST(a_peer_that_leaves_takes_its_reads_along_and_not_its_writes)
{
    congest_node();
    query(&h, "k");
    send_list(NS_LWW, 10, false);
    const uint64_t write = put_synced(&h, "k", 1);
    h.transport.events->on_down(h.transport.receiver, 78);
    assert_int_equal(h.server->overload.waiting, 3);
    h.transport.events->on_down(h.transport.receiver, 77);
    assert_int_equal(h.server->overload.waiting, 1);
    relieve_node();
    settle(&h);
    expect(&h, write, QUO_OK);
    assert_int_equal(h.reply_count, 1);
}

TEST(a_node_that_stops_lets_requests_through_and_frees_those_that_wait)
{
    congest_node();
    const uint64_t id = query(&h, "k");
    quo_server_drain(h.server);
    turn(&h);
    expect(&h, id, QUO_OK);
    settle(&h);
    quo_server_free(h.server);
    relieve_node();
    harness_open(&h);
    congest_node();
    query(&h, "k");
    quo_server_free(h.server);
    h.server = NULL;
}

TEST(writes_may_wait_in_half_of_the_memory_and_other_requests_in_a_sixteenth)
{
    assert_int_equal(queue_of(QUO_RESOURCE_COMMITS)->bytes_max, h.server->memory_max / 2);
    assert_int_equal(queue_of(QUO_RESOURCE_LOADS)->bytes_max, h.server->memory_max / 16);
    assert_int_equal(queue_of(QUO_RESOURCE_SCANS)->bytes_max, h.server->memory_max / 16);
}
