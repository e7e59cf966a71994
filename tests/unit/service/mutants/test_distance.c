/* A proxy whose quorum is in other regions: the early accept, and keys that others write too. */
#include "proxy/service/forward/forward.h"
#include "quorate/testpoints.h"
#include "tests/unit/service/world.h"

enum { CAS = 0, MIXED = 1, LOCAL = 0, NEXT = 1, FAR = 2, FAR_MS = 60 };

static struct world w;
static struct kept_answer answer, others[8];

static int begin(void **state)
{
    (void)state;
    world_init(&w, 2, 1);
    return 0;
}

static int end(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(begin, end);

static void restart_with(enum quo_mutant mutant)
{
    end(NULL);
    begin(NULL);
    quo_mutant_planted = mutant;
}

/* Frames take no time here, so the first service is told its distances before each request. */
static void submit_far(const struct quo_request *request, struct kept_answer *ret)
{
    static const uint32_t trips_us[] = {100, 30000, FAR_MS * 1000};
    struct quo_liveness *liveness = &w.services[0].service->liveness;

    liveness->zone = "a";
    liveness->near[LOCAL] = true;
    for (int i = 0; i < WORLD_REPLICAS; i++)
        liveness->peers[i] = (struct quo_peer){
            .up = true, .latency_us = trips_us[i], .distance = {trips_us[i], trips_us[i]}};
    world_submit(&w, 0, request, ret);
}

static struct quo_request add_one(int ns, const char *key)
{
    struct quo_request add = world_request(&w, ns, QUO_REQUEST_ADD, key, NULL);

    add.write.by = 1;
    return add;
}

/* Delivers the first request of this type to the replica, and then the replica's answer. */
static void exchange_with(int replica, uint8_t type)
{
    int at = 0;

    while (at < w.count && (w.frames[at].to != -1 - replica || w.frames[at].type != type))
        at++;
    world_deliver(&w, at);
    world_deliver(&w, w.count - 1);
}

static void begin_early(void)
{
    const struct quo_request add = add_one(MIXED, "n");

    submit_far(&add, &answer);
    exchange_with(LOCAL, QUO_MESSAGE_PREP);
    assert_int_equal(w.frames[w.count - 1].type, QUO_MESSAGE_EARLY_ACC);
    assert_int_equal(w.frames[w.count - 1].to, -1 - NEXT);
}

/* The other proxy adds 1, and one replica misses that. */
static void add_without(int replica)
{
    const struct quo_request add = add_one(MIXED, "n");

    w.replicas[replica].is_down = true;
    world_do(&w, 1, &add, &others[0]);
    w.replicas[replica].is_down = false;
    world_skip(&w, 1);
}

static bool has_record(int replica)
{
    return !quo_version_is_none(world_key(&w, replica, MIXED, "n")->held.version);
}

TEST(a_write_waits_for_another_region_once)
{
    begin_early();
    exchange_with(NEXT, QUO_MESSAGE_PREP);
    exchange_with(NEXT, QUO_MESSAGE_EARLY_ACC);
    assert_int_equal(answer.calls, 0);
    exchange_with(LOCAL, QUO_MESSAGE_ACC);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(answer.response.receipt.round_trips, 1);
    world_run(&w);
    assert_int_equal(w.sent[QUO_MESSAGE_ACC], 2);
    assert_true(has_record(FAR));
    assert_int_equal(quo_service_in_flight(w.services[0].service), 0);
}

TEST(a_local_replica_that_reads_avoid_still_starts_it)
{
    const struct quo_request add = add_one(MIXED, "n"), other = add_one(MIXED, "m");

    submit_far(&other, &others[0]);
    w.services[0].service->liveness.peers[LOCAL].behind = true;
    world_submit(&w, 0, &add, &answer);
    exchange_with(LOCAL, QUO_MESSAGE_PREP);
    exchange_with(LOCAL, QUO_MESSAGE_PREP);
    assert_int_equal(w.sent[QUO_MESSAGE_EARLY_ACC], 2);
}

TEST(fallbacks_false_conditions_and_level_all_get_none)
{
    struct quo_request put[3];

    for (int i = 0; i < 3; i++)
        put[i] = world_request(&w, MIXED, QUO_REQUEST_PUT, "k", "v");
    put[0].consistency.fallback = QUO_LEVEL_EVENTUAL;
    put[0].consistency.within_ms = 50;
    put[1].write.condition = QUO_CONDITION_ABSENT;
    put[2].consistency.w = 3;
    for (int i = 0; i < 3; i++) {
        submit_far(&put[i], &answer);
        world_run(&w);
        assert_int_equal(answer.response.verdict,
                         i == 1 ? QUO_VERDICT_DECLINED : QUO_VERDICT_WRITTEN);
        assert_int_equal(w.sent[QUO_MESSAGE_EARLY_ACC], 0);
    }
}

TEST(after_a_pause_it_replaces_a_warm_start)
{
    const struct quo_request add = add_one(CAS, "n");

    for (int i = 0; i < 3; i++) {
        world_skip(&w, i == 2 ? FAR_MS : 0);
        submit_far(&add, &answer);
        world_run(&w);
        assert_int_equal(answer.response.receipt.round_trips, 1);
    }
    assert_int_equal(WORLD_COUNTED(&w, 0, warm_hits), 1);
    assert_int_equal(w.sent[QUO_MESSAGE_EARLY_ACC], 2);
}

/* Returns the sum that a write reports whose local replica has missed an addition. */
static int64_t add_on_stale_base(enum quo_mutant mutant)
{
    restart_with(mutant);
    add_without(LOCAL);
    begin_early();
    exchange_with(NEXT, QUO_MESSAGE_PREP);
    exchange_with(NEXT, QUO_MESSAGE_EARLY_ACC);
    world_run(&w);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
    return answer.response.change.counter;
}

TEST(a_stale_base_costs_the_second_round_trip_and_loses_nothing)
{
    assert_int_equal(add_on_stale_base(QUO_MUTANT_NONE), 2);
    assert_int_equal(answer.response.receipt.round_trips, 2);
    assert_int_equal(WORLD_COUNTED(&w, 0, prepares), 1);
    assert_int_equal(add_on_stale_base(QUO_MUTANT_EARLY_IGNORES_RECORD), 1);
    assert_int_equal(add_on_stale_base(QUO_MUTANT_EARLY_BASE_UNCONFIRMED), 1);
}

/* Returns whether the record knows of a floor that only the second replica has. */
static bool remembers_floor(enum quo_mutant mutant)
{
    restart_with(mutant);
    w.replicas[NEXT].floor = (struct quo_version){.hlc = (w.wall_ms - 60000) << 16};
    begin_early();
    world_run(&w);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
    return quo_version_equal(answer.response.record.keyed_from, w.replicas[NEXT].floor);
}

TEST(a_higher_floor_is_not_missed)
{
    assert_true(remembers_floor(QUO_MUTANT_NONE));
    assert_false(remembers_floor(QUO_MUTANT_EARLY_IGNORES_FLOOR));
    assert_false(remembers_floor(QUO_MUTANT_EARLY_FLOOR_UNCONFIRMED));
}

/* A replica that may have lost the key refuses promises, but takes a new ballot's ACC. */
static bool accepts_without_promise(enum quo_mutant mutant)
{
    restart_with(mutant);
    begin_early();
    w.replicas[NEXT].refusal = QUO_CORRUPT;
    exchange_with(NEXT, QUO_MESSAGE_PREP);
    w.replicas[NEXT].refusal = QUO_OK;
    exchange_with(NEXT, QUO_MESSAGE_EARLY_ACC);
    return has_record(NEXT);
}

TEST(a_replica_that_has_not_promised_refuses)
{
    assert_false(accepts_without_promise(QUO_MUTANT_NONE));
    assert_true(accepts_without_promise(QUO_MUTANT_EARLY_IGNORES_PROMISE));
}

/* The third replica shows a newer record before the second one, which would accept, has answered.
 * Returns whether another record is then sent under the same ballot. */
static bool reuses_ballot(enum quo_mutant mutant)
{
    const struct quo_request add = add_one(MIXED, "n");

    restart_with(mutant);
    world_submit(&w, 1, &add, &others[0]);
    world_run_but(&w, QUO_MESSAGE_ACC);
    exchange_with(FAR, QUO_MESSAGE_ACC);
    world_lose(&w, QUO_MESSAGE_ACC);
    world_skip(&w, 1);
    begin_early();
    exchange_with(FAR, QUO_MESSAGE_PREP);
    world_wait(&w, 0);
    return world_find(&w, QUO_MESSAGE_ACC) >= 0;
}

TEST(a_ballot_gets_no_second_record_before_the_first_is_refused)
{
    assert_true(reuses_ballot(QUO_MUTANT_EARLY_REFUSAL_ASSUMED));
    assert_false(reuses_ballot(QUO_MUTANT_NONE));
    world_run(&w);
    assert_int_equal(answer.response.change.counter, 1);
}

static bool is_done_by_promise(enum quo_mutant mutant)
{
    restart_with(mutant);
    begin_early();
    exchange_with(NEXT, QUO_MESSAGE_PREP);
    exchange_with(LOCAL, QUO_MESSAGE_ACC);
    return answer.calls > 0;
}

TEST(a_promise_is_not_taken_for_the_answer_to_an_early_accept)
{
    assert_false(is_done_by_promise(QUO_MUTANT_NONE));
    assert_true(is_done_by_promise(QUO_MUTANT_EARLY_SHARES_ROUND));
}

static enum quo_effectuality outcome_without_answers(enum quo_mutant mutant)
{
    restart_with(mutant);
    begin_early();
    world_wait(&w, 1000);
    world_run(&w);
    assert_true(has_record(NEXT));
    return answer.response.outcome;
}

TEST(an_early_accept_counts_as_sent)
{
    assert_int_equal(outcome_without_answers(QUO_MUTANT_NONE), QUO_UNKNOWN);
    assert_int_equal(outcome_without_answers(QUO_MUTANT_EARLY_NOT_SENT), QUO_NOT_APPLIED);
}

TEST(a_refused_one_does_not)
{
    begin_early();
    w.replicas[NEXT].refusal = w.replicas[FAR].refusal = QUO_BUSY;
    world_run(&w);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_REFUSED);
    assert_int_equal(answer.response.outcome, QUO_NOT_APPLIED);
}

/* The record may be on that disk all the same, and a later proposer would find it. */
TEST(one_whose_sync_failed_does)
{
    begin_early();
    w.replicas[NEXT].refusal = QUO_IO_ERROR;
    exchange_with(NEXT, QUO_MESSAGE_EARLY_ACC);
    w.replicas[NEXT].refusal = w.replicas[FAR].refusal = QUO_BUSY;
    world_pass(&w, 1000);
    assert_int_equal(answer.calls, 1);
    assert_int_equal(answer.response.outcome, QUO_UNKNOWN);
}

TEST(a_silent_replica_holds_nothing_up)
{
    begin_early();
    w.replicas[NEXT].is_down = true;
    world_run(&w);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(answer.response.receipt.round_trips, 2);
}

/* Hot keys */

static const char *key_of_proxy(uint32_t proxy)
{
    static const bool is_up[QUO_PROXIES_MAX] = {true, true};
    static char key[16];

    for (int i = 0;; i++) {
        snprintf(key, sizeof key, "key-%d", i);
        if (quo_affinity(&w.map, is_up, w.map.namespaces[MIXED].id, quo_slice_of(key)) == proxy)
            return key;
    }
}

TEST(a_write_is_forwarded_after_its_first_preemption_and_the_next_at_once)
{
    const struct quo_request add = add_one(MIXED, key_of_proxy(1));

    w.services[0].nack_preps = WORLD_REPLICAS;
    submit_far(&add, &answer);
    submit_far(&add, &others[0]);
    world_run_but(&w, QUO_MESSAGE_FORWARD);
    assert_int_equal(w.services[0].forwards, 2);
    world_run(&w);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
}

/* Holds the key's turn with one write, and queues the others behind it. The first write's last
 * needed answer is then delivered with the distances set, so that the others find them. */
static void queue_behind_one(const struct quo_request *add, uint32_t wait_ms)
{
    submit_far(add, &answer);
    for (size_t i = 0; i < QUO_COUNT(others); i++)
        submit_far(add, &others[i]);
    world_skip(&w, wait_ms);
    exchange_with(LOCAL, QUO_MESSAGE_PREP);
    exchange_with(NEXT, QUO_MESSAGE_PREP);
    exchange_with(NEXT, QUO_MESSAGE_EARLY_ACC);
    w.services[0].service->liveness.peers[NEXT].distance = (struct quo_distance){30000, 30000};
    exchange_with(LOCAL, QUO_MESSAGE_ACC);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
}

TEST(so_are_the_writes_of_a_bundle)
{
    const struct quo_request add = add_one(MIXED, key_of_proxy(1));

    queue_behind_one(&add, 0);
    exchange_with(FAR, QUO_MESSAGE_PREP);
    w.services[0].nack_preps = WORLD_REPLICAS;
    world_run(&w);
    assert_int_equal(w.services[0].forwards, QUO_COUNT(others));
    for (size_t i = 0; i < QUO_COUNT(others); i++)
        assert_int_equal(others[i].response.change.counter, 2 + i);
}

TEST(a_write_whose_turn_comes_too_late_is_not_begun)
{
    const struct quo_request add = add_one(MIXED, "n");

    queue_behind_one(&add, 1000 - FAR_MS);
    assert_int_equal(WORLD_COUNTED(&w, 0, prepares), 1);
    for (size_t i = 0; i < QUO_COUNT(others); i++) {
        assert_int_equal(others[i].response.verdict, QUO_VERDICT_TIMEOUT);
        assert_int_equal(others[i].response.outcome, QUO_NOT_APPLIED);
    }
}

TEST(a_write_with_little_time_joins_no_bundle)
{
    struct quo_request add = add_one(MIXED, "n");

    add.consistency.timeout_ms = FAR_MS;
    queue_behind_one(&add, 0);
    world_run(&w);
    assert_int_equal(others[1].response.change.counter, 3);
    assert_true(others[1].response.receipt.version.hlc > others[0].response.receipt.version.hlc);
}

/* Returns how far the ballot after a preemption is ahead of the clock. */
static uint64_t lead_ms(enum quo_mutant mutant)
{
    restart_with(mutant);
    const struct quo_request add = add_one(MIXED, key_of_proxy(0));

    w.services[0].nack_preps = WORLD_REPLICAS;
    submit_far(&add, &answer);
    while (answer.calls == 0)
        world_pass(&w, 1);
    return quo_version_ms(answer.response.receipt.version) - w.wall_ms;
}

TEST(a_proposer_that_stays_leads_the_clock_by_a_round_trip)
{
    assert_int_equal(lead_ms(QUO_MUTANT_NONE), FAR_MS);
    assert_int_equal(lead_ms(QUO_MUTANT_FAR_BALLOT_LAGS), 0);
}

/* The local replica lacks the newest record, and refuses it because of a promise. */
static void begin_refused_read(void)
{
    const struct quo_request get = world_request(&w, MIXED, QUO_REQUEST_GET, "n", NULL);

    add_without(LOCAL);
    replica_promise_above(world_key(&w, LOCAL, MIXED, "n"), others[0].response.receipt.version);
    submit_far(&get, &answer);
}

TEST(a_read_makes_no_ballot_while_another_replica_may_have_the_record)
{
    begin_refused_read();
    world_run(&w);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_FOUND);
    assert_int_equal(WORLD_COUNTED(&w, 0, restarts), 0);
    assert_int_equal(w.sent[QUO_MESSAGE_PREP], WORLD_REPLICAS);
}

TEST(it_reads_again_once_before_it_makes_one)
{
    begin_refused_read();
    w.replicas[FAR].is_down = true;
    while (answer.calls == 0)
        world_pass(&w, 1);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_FOUND);
    assert_int_equal(WORLD_COUNTED(&w, 0, restarts), 1);
    assert_int_equal(w.sent[QUO_MESSAGE_PREP], 2 * WORLD_REPLICAS);
}
