/* Promises that are in memory alone: when they need the disk, and what a crash and a normal stop
 * leave of them. */
#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"

static bool count_entry(void *context, struct quo_slice key, struct quo_slice value)
{
    (void)key, (void)value;
    ++*(unsigned *)context;
    return true;
}
static unsigned count_between(struct harness *h, enum quo_family family, const char *lo,
                              const char *hi)
{
    unsigned count = 0;
    assert_int_equal(h->store->ops->scan(h->store, family, quo_slice_of(lo), quo_slice_of(hi),
                                         count_entry, &count),
                     QUO_OK);
    return count;
}
/* Promises on disk. */
static unsigned count_written(struct harness *h)
{
    return count_between(h, QUO_FAMILY_PROMISE, "", "\xff");
}
static bool has_horizon(struct harness *h)
{
    return count_between(h, QUO_FAMILY_META, QUO_HORIZON_KEY, QUO_HORIZON_KEY "\xff") == 1;
}

static void crash(struct harness *h)
{
    settle(h);
    quo_server_free(h->server);
    harness_open(h);
}
static void stop_and_start(struct harness *h)
{
    quo_server_drain(h->server);
    crash(h);
}

static uint64_t promised_of(struct harness *h, uint32_t ns, const char *key)
{
    return expect(h, query_of(h, ns, key, 0), QUO_OK)->promised.hlc;
}

SERVER_TEST(test_only_the_first_promise_waits_for_the_disk)
{
    struct harness *h = *state;
    const uint64_t commits = STAT(h, commits);
    const uint64_t first = prep(h, "a", 1);
    assert_false(answered(h, first));
    settle(h);
    expect_promised(h, first, QUO_OK, 0, 1);
    for (uint64_t n = 2; n < 100; n++)
        expect_promised(h, prep(h, n % 2 == 0 ? "a" : "b", n), QUO_OK, 0, n);
    assert_int_equal(STAT(h, commits), commits + 1);
    assert_int_equal(promised_of(h, NS_CAS, "b"), HLC(99));
    /* Behind the horizon it waits again. */
    const uint64_t later = prep(h, "a", BEYOND_HORIZON + 1);
    assert_false(answered(h, later));
    settle(h);
    expect_promised(h, later, QUO_OK, 0, BEYOND_HORIZON + 1);
}

/* Writes bring a horizon along, so that none of their promises has to wait. */
SERVER_TEST(test_groups_move_the_horizon)
{
    struct harness *h = *state;
    prep(h, "a", 1);
    settle(h);
    uint64_t last = 0;
    for (uint64_t n = BEYOND_HORIZON / 3; n < 10 * BEYOND_HORIZON; n += BEYOND_HORIZON / 3) {
        h->wall_ms = START_MS + (n >> 16);
        expect_promised(h, prep(h, "a", n), QUO_OK, last, n);
        acc(h, "a", n);
        settle(h);
        last = n;
    }
    assert_int_equal(STAT(h, promises), 0);
    assert_int_equal(h->server->horizon.promises.table.count, 0);
}

SERVER_TEST(test_crash_promises_all_up_to_the_horizon)
{
    struct harness *h = *state;
    prep(h, "a", 5);
    settle(h);
    crash(h);
    const uint64_t horizon = HLC(5) + ((uint64_t)QUO_HORIZON_LEAD_MS << 16);
    assert_int_equal(count_written(h), 0);
    assert_int_equal(promised_of(h, NS_CAS, "a"), horizon);
    assert_int_equal(promised_of(h, NS_MIXED, "never seen"), horizon);
    assert_int_equal(promised_of(h, NS_LWW, "a"), 0);
    expect(h, prep(h, "a", 5), QUO_NACK);
    expect(h, acc(h, "a", 5), QUO_NACK);
    expect(h, acc(h, "b", 1), QUO_NACK);
    expect(h, put_value(h, NS_MIXED, "b", 1, QUO_STORE_SYNC, quo_slice_of("x")), QUO_NACK);
    put_synced(h, "b", 1);
    const uint64_t above = acc(h, "a", BEYOND_HORIZON + 5);
    settle(h);
    expect(h, h->last_id - 1, QUO_OK);
    expect_version(h, above, QUO_OK, BEYOND_HORIZON + 5, true);
    /* It stays so for good: nobody knows what was promised then. */
    for (int again = 0; again < 2; again++) {
        if (again == 0)
            crash(h);
        else
            stop_and_start(h);
        assert_true(has_horizon(h));
        assert_int_equal(promised_of(h, NS_CAS, "b"), horizon);
    }
}

SERVER_TEST(test_normal_stop_leaves_what_was_promised)
{
    struct harness *h = *state;
    prep(h, "a", 5);
    settle(h);
    prep(h, "b", 6);
    acc_value(h, NS_CAS, "c", 7, 9, quo_slice_of("x"));
    acc(h, "b", 6);
    settle(h);
    assert_true(has_horizon(h));
    stop_and_start(h);
    assert_false(has_horizon(h));
    assert_int_equal(count_written(h), 2);
    assert_int_equal(promised_of(h, NS_CAS, "a"), HLC(5));
    assert_int_equal(promised_of(h, NS_CAS, "b"), HLC(6));
    assert_int_equal(promised_of(h, NS_CAS, "c"), HLC(9));
    assert_int_equal(promised_of(h, NS_CAS, "d"), 0);
}

/* Nobody followed them up. The next group takes them to the disk. */
SERVER_TEST(test_left_promises_are_written_later)
{
    struct harness *h = *state;
    prep(h, "a", 5);
    settle(h);
    prep(h, "b", 6);
    h->mono_us += QUO_PROMISE_KEPT_MS * 1000 - 1;
    put_synced(h, "x", 1);
    settle(h);
    assert_int_equal(count_written(h), 0);
    prep(h, "b", 7); /* somebody is at it */
    h->mono_us++;
    assert_int_equal(quo_server_deadline(h->server), UINT64_MAX); /* no disk is woken for that */
    put_synced(h, "x", 2);
    quo_server_end_turn(h->server);
    assert_int_equal(promised_of(h, NS_CAS, "a"), HLC(5));
    settle(h);
    assert_int_equal(count_written(h), 1);
    assert_int_equal(STAT(h, promises), 1);
    assert_int_equal(h->server->horizon.promises.table.count, 1);
    expect_promised(h, prep(h, "a", 5), QUO_NACK, 0, 5);
    expect_promised(h, prep(h, "b", 7), QUO_NACK, 0, 7);
}

/* It is read from the disk before it is there, and has left the memory when the reading ends. */
SERVER_TEST(test_promise_that_moves_while_it_is_read)
{
    struct harness *h = *state;
    prep(h, "a", 5);
    settle(h);
    h->mono_us += QUO_PROMISE_KEPT_MS * 1000;
    put_synced(h, "x", 1);
    quo_store_memory_faults(h->store)->get_would_block = true;
    const uint64_t shown = query_of(h, NS_CAS, "a", 0), refused = prep(h, "a", 4);
    settle(h);
    assert_int_equal(count_written(h), 1);
    expect_promised(h, shown, QUO_OK, 0, 5);
    expect_promised(h, refused, QUO_NACK, 0, 5);
}

SERVER_TEST(test_what_is_written_at_once)
{
    struct harness *h = *state;
    /* A ballot far ahead would take the horizon along. */
    const uint64_t far = (uint64_t)(QUO_HORIZON_AHEAD_MS + 1) << 16;
    const uint64_t ahead = prep(h, "ahead", far);
    settle(h);
    expect_promised(h, ahead, QUO_OK, 0, far);
    assert_int_equal(count_written(h), 1);
    assert_false(has_horizon(h));
    /* On a full disk a promise shows whether there is room again. */
    prep(h, "a", 1);
    settle(h);
    struct quo_store_faults *faults = quo_store_memory_faults(h->store);
    faults->commit_in = 1;
    faults->commit_status = QUO_DISK_FULL;
    put_synced(h, "x", 1);
    settle(h);
    expect(h, prep(h, "a", 2), QUO_DISK_FULL);
    h->mono_us += 1000000;
    const uint64_t tries = prep(h, "a", 3);
    assert_false(answered(h, tries));
    settle(h);
    expect_promised(h, tries, QUO_OK, 0, 3);
    assert_int_equal(count_written(h), 2);
    /* What is in memory says no more than the disk by now, and must not come behind it. */
    expect_promised(h, prep(h, "a", 4), QUO_OK, 0, 4);
    stop_and_start(h);
    assert_int_equal(promised_of(h, NS_CAS, "a"), HLC(4));
}

/* A horizon that did not come to the disk covers nothing. */
SERVER_TEST(test_horizon_that_is_lost)
{
    struct harness *h = *state;
    struct quo_store_faults *faults = quo_store_memory_faults(h->store);
    faults->commit_in = 1;
    faults->commit_status = QUO_BUSY;
    const uint64_t lost = prep(h, "a", 5);
    settle(h);
    expect(h, lost, QUO_BUSY);
    assert_false(has_horizon(h));
    h->mono_us += 1000000;
    const uint64_t tries = prep(h, "a", 6);
    assert_false(answered(h, tries));
    settle(h);
    expect_promised(h, tries, QUO_OK, 0, 6);
    expect_promised(h, prep(h, "a", 7), QUO_OK, 0, 7);
    assert_true(has_horizon(h));
}

/* Releases that know no horizon read everything that begins so, and refuse what is no entry. */
TEST(test_older_releases_refuse_it)
{
    assert_memory_equal(QUO_HORIZON_KEY, QUO_EPOCH_PREFIX, QUO_EPOCH_PREFIX_LEN);
    assert_int_not_equal(strlen(QUO_HORIZON_KEY), QUO_EPOCH_KEY_LEN);
}
