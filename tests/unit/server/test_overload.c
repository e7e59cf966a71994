/* These tests give a node more writes than it can take. Scans are in test_scan.c. */
#include <stdio.h>

#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"

#define FLOOD 8000u

static struct harness h;
static struct quo_overload_limits limits;

static int start(void **state)
{
    (void)state;
    harness_prepare(&h);
    limits = quo_overload_limits_for(4);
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
    expect_version(&h, query_of(&h, NS_CRDT, "last", 0), QUO_OK, 0, true);
}

static bool knows_nothing_new(struct quo_transport *transport, uint64_t peer, uint32_t version)
{
    (void)transport, (void)peer;
    return version < QUO_PROTOCOL_CONGESTED;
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
    h.server->knows = knows_nothing_new;
    h.mono_us += 50000;
    settle(&h);
    assert_int_equal(h.other_count, 1);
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

TEST(a_node_that_stops_answers_all_that_wait)
{
    const uint64_t last = send_flood(FLOOD, 10);

    quo_server_drain(h.server);
    settle(&h);
    expect(&h, last, QUO_READ_ONLY);
}
