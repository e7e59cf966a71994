/* Writes and reads of sessions through services: versions above what was met, by every path. */
#include "proxy/service/state.h"
#include "tests/unit/service/world.h"

static struct world w; /* the map alone is 8 MB */
static struct kept_answer a, b;

static int setup(void **state)
{
    (void)state;
    world_init(&w, 1, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    assert_int_equal(quo_service_in_flight(w.services[0].service), 0);
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* Ahead of every clock, but not so far that replicas refuse it. */
static uint64_t ahead_of(struct quo_version version)
{
    return version.hlc + (UINT64_C(1000) << 16);
}

TEST(a_cold_write_is_above)
{
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "k", "one");

    world_do(&w, 0, &put, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    put = world_request(&w, 0, QUO_REQUEST_PUT, "other", "one");
    put.above = ahead_of(a.response.change.changed);
    world_do(&w, 0, &put, &b);
    assert_int_equal(b.response.verdict, QUO_VERDICT_WRITTEN);
    assert_true(b.response.change.changed.hlc > put.above);
}

/* The promise that the last write left behind is older than what the session has met since. */
TEST(a_warm_promise_below_is_not_used)
{
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "k", "one");

    world_do(&w, 0, &put, &a);
    put.write.value = quo_slice_of("two");
    put.above = ahead_of(a.response.change.changed);
    world_do(&w, 0, &put, &b);
    assert_int_equal(b.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(b.response.receipt.round_trips, 2);
    assert_true(b.response.change.changed.hlc > put.above);
    assert_int_equal(WORLD_COUNTED(&w, 0, warm_starts), 0);
    /* What it has met itself does no harm to the next one. */
    put.write.value = quo_slice_of("three");
    put.above = b.response.change.changed.hlc;
    world_do(&w, 0, &put, &a);
    assert_int_equal(a.response.receipt.round_trips, 1);
    assert_true(a.response.change.changed.hlc > put.above);
}

TEST(a_blind_write_is_above)
{
    struct quo_request put = world_request(&w, 1, QUO_REQUEST_PUT, "k", "one");

    world_do(&w, 0, &put, &a);
    put.consistency = (struct quo_consistency){
        .level = QUO_LEVEL_SESSION, .n = 3, .w = 1, .dw = 1, .timeout_ms = 1000};
    put.above = ahead_of(a.response.change.changed);
    world_do(&w, 0, &put, &b);
    assert_int_equal(b.response.verdict, QUO_VERDICT_WRITTEN);
    assert_false(b.response.is_consensus);
    assert_int_equal(b.response.receipt.level, QUO_LEVEL_SESSION);
    assert_true(b.response.receipt.version.hlc > put.above);

    struct quo_request get = world_request(&w, 1, QUO_REQUEST_GET, "k", NULL);
    get.consistency =
        (struct quo_consistency){.level = QUO_LEVEL_SESSION, .n = 3, .r = 1, .timeout_ms = 1000};
    get.fresh.least = b.response.receipt.version;
    world_do(&w, 0, &get, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_FOUND);
    world_expect_value(&a, "one");
    get.fresh.least.hlc++;
    world_do(&w, 0, &get, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_UNSATISFIED);
    assert_int_equal(a.response.receipt.replies, 3);
    assert_int_equal(
        quo_counted(&world_stats(&w, 0)->verdicts[0][QUO_LEVEL_SESSION][QUO_VERDICT_UNSATISFIED]),
        1);
}

TEST(a_version_below_a_gate_is_gone_once_enough_replicas_lack_the_key)
{
    struct quo_request get = world_request(&w, 1, QUO_REQUEST_GET, "k", NULL);

    get.consistency =
        (struct quo_consistency){.level = QUO_LEVEL_SESSION, .n = 3, .r = 1, .timeout_ms = 1000};
    get.fresh.least = (struct quo_version){100, 0};
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].floor = (struct quo_version){99, 0};
    world_do(&w, 0, &get, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_UNSATISFIED);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].floor = get.fresh.least;
    for (int is_firm = 0; is_firm < 2; is_firm++) {
        get.fresh.is_firm = is_firm;
        world_do(&w, 0, &get, &a);
        assert_int_equal(a.response.verdict, QUO_VERDICT_ABSENT);
        assert_in_range(a.response.receipt.replies, is_firm ? 2 : 3, 3);
    }
}

/* Whoever is handed a write holds a promise from before. */
TEST(a_write_that_is_handed_on_is_above)
{
    world_free(&w);
    world_init(&w, 1, 2);
    const char *key = world_key_of_loop(&w, 0, 1, 0);
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, key, "one");

    world_do(&w, 1, &put, &a);
    put.write.value = quo_slice_of("two");
    put.above = ahead_of(a.response.change.changed);
    world_do(&w, 0, &put, &b);
    assert_int_equal(b.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(WORLD_COUNTED(&w, 1, forwarded_in), 1);
    assert_true(b.response.change.changed.hlc > put.above);
    put.write.value = quo_slice_of("three");
    put.above = b.response.change.changed.hlc;
    world_do(&w, 0, &put, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_true(a.response.change.changed.hlc > put.above);
}

TEST(a_retry_succeeds_after_following_a_slow_clock)
{
    struct quo_service *service = w.services[0].service;
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "k", "one");

    world_pass(&w, 4 * QUO_SKEW_MAX_MS);
    quo_hlc_correct(&service->clock, w.wall_ms - 2 * QUO_SKEW_MAX_MS, w.mono_us, 7);
    put.above = put.consistency.awaited_hlc = w.wall_ms << 16;
    for (int i = 0; i < 10; i++)
        assert_int_equal(quo_service_submit(service, &put, NULL, NULL, NULL), QUO_SKEW);
    world_pass(&w, 100);
    assert_in_range(w.sent[QUO_MESSAGE_QUERY], 2, WORLD_REPLICAS);
    world_do(&w, 0, &put, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_true(a.response.change.changed.hlc > put.above);
}

TEST(waiting_for_a_moment_does_not_make_a_write_fall_back)
{
    struct quo_request put = world_request(&w, 1, QUO_REQUEST_PUT, "k", "one");

    put.consistency.fallback = QUO_LEVEL_EVENTUAL;
    put.consistency.within_ms = 5;
    put.consistency.period.not_before_ms = w.wall_ms + 8;
    world_submit(&w, 0, &put, &a);
    world_wait(&w, 9);
    world_end_turn(&w);
    world_pass(&w, 2);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(a.response.receipt.level, QUO_LEVEL_STRONG);
}

TEST(a_write_does_not_wait_for_the_time_of_the_fastest_node)
{
    static struct quo_node_clocks clocks;
    struct quo_service *service = w.services[0].service;
    struct quo_transport *transport = &w.services[0].transport;
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "k", "one");

    service->node_clocks = &clocks;
    put.consistency.timeout_ms = 100;
    put.consistency.awaited_hlc = (w.wall_ms + 3000) << 16;
    /* Other loops have heard these nodes. One is too far ahead to count, and the other is down. */
    quo_node_clocks_record_time(&clocks, 0, w.wall_ms + QUO_SKEW_MAX_MS + 1, w.mono_us);
    quo_node_clocks_record_time(&clocks, 1, w.wall_ms + 3000, w.mono_us);
    quo_node_clocks_record_time(&clocks, 2, w.wall_ms, w.mono_us);
    transport->events->on_down(transport->receiver, 1);
    assert_int_equal(quo_service_submit(service, &put, NULL, NULL, NULL), QUO_SKEW);
    transport->events->on_up(transport->receiver, 1);
    world_do(&w, 0, &put, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_true(a.response.change.changed.hlc > put.consistency.awaited_hlc);
}

TEST(what_is_too_far_ahead_is_refused)
{
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "k", "one");
    quo_ticket ticket;

    world_do(&w, 0, &put, &a);
    const uint64_t first = a.response.change.changed.hlc;
    put.above = first + ((uint64_t)(2 * QUO_SKEW_MAX_MS) << 16);
    assert_int_equal(quo_service_submit(w.services[0].service, &put, NULL, NULL, &ticket),
                     QUO_SKEW);
    put.above = UINT64_MAX;
    assert_int_equal(quo_service_submit(w.services[0].service, &put, NULL, NULL, &ticket),
                     QUO_SKEW);
    /* No clock has followed it. */
    put.above = 0;
    world_do(&w, 0, &put, &b);
    assert_true(b.response.change.changed.hlc < first + ((uint64_t)QUO_SKEW_MAX_MS << 16));
}

/* The session has seen a change on one replica that came to nothing: a newer record says that the
 * key is what it was before. */
TEST(a_session_reads_on_once_a_quorum_has_undone_what_it_saw)
{
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "k", "one");
    struct quo_request settle = world_request(&w, 0, QUO_REQUEST_SETTLE, "k", NULL);
    struct quo_request get = world_request(&w, 0, QUO_REQUEST_GET, "k", NULL);
    struct replica_key *key = world_key(&w, 0, 0, "k");

    world_do(&w, 0, &put, &a);
    struct quo_version changed = a.response.change.changed;
    replica_promise_above(key, changed);
    settle.consistency.r = WORLD_REPLICAS;
    world_do(&w, 0, &settle, &b);
    assert_true(quo_version_compare(key->held.version, changed) > 0);

    get.consistency = (struct quo_consistency){.level = QUO_LEVEL_SESSION,
                                               .n = WORLD_REPLICAS,
                                               .r = 1,
                                               .timeout_ms = get.consistency.timeout_ms};
    get.fresh.least = changed;
    world_do(&w, 0, &get, &b);
    assert_int_equal(b.response.verdict, QUO_VERDICT_FOUND);
    get.fresh.least.hlc++;
    world_do(&w, 0, &get, &b);
    assert_int_equal(b.response.verdict, QUO_VERDICT_FOUND);
    assert_true(b.response.receipt.stable);
    assert_int_equal(b.response.receipt.replies, WORLD_REPLICAS);
    get.fresh.least.hlc = key->held.version.hlc + 1;
    world_do(&w, 0, &get, &b);
    assert_int_equal(b.response.verdict, QUO_VERDICT_UNSATISFIED);
}
