/* Schedules that random seeds meet rarely, played message by message: once with the rules as they
 * are, once with the one that they are about switched off. Names as in api/protocol/. */
#include "script.h"
#include "tests/support/test.h"

#define QUERY QUO_MESSAGE_QUERY
#define STORE QUO_MESSAGE_STORE
#define PREP QUO_MESSAGE_PREP
#define ACC QUO_MESSAGE_ACC
#define AB (1u << SCRIPT_A | 1u << SCRIPT_B)
#define BC (1u << SCRIPT_B | 1u << SCRIPT_C)
#define BD (1u << SCRIPT_B | 1u << SCRIPT_D)
#define ABD (AB | 1u << SCRIPT_D)
#define ACD (1u << SCRIPT_A | 1u << SCRIPT_C | 1u << SCRIPT_D)
#define SECOND_MS 1000
#define HOUR_MS 3600000

static struct sim *world;

/* Runs every message of a kind that waits between a proxy and all nodes. */
static void exchange_all(struct script *s, uint32_t proxy, uint8_t type)
{
    for (uint32_t letter = 0; letter < s->nodes; letter++)
        while (script_exchange(s, proxy, letter, type))
            continue;
}

/* A write-back that met something newer. Proxy 0's clock is ahead, so proxy 1's later eventual put
 * lies below its earlier one. */
static enum sim_class superseded_write_back(bool *ret_saw_lost)
{
    struct script s = script_begin(world, QUO_KIND_LWW, 2, 2);
    sim_proxy(world, 0)->wall_offset_ms = 2 * SECOND_MS;

    struct sim_op *slow = script_call(&s, 1, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_name(&s, 1);
    assert_true(script_exchange(&s, 1, SCRIPT_A, QUERY));

    const struct sim_op *ahead = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_EVENTUAL);
    assert_true(script_exchange(&s, 0, SCRIPT_A, STORE));
    assert_int_equal(ahead->verdict, QUO_VERDICT_WRITTEN);

    script_disconnect(&s, 2, SCRIPT_B);
    const struct sim_op *first = script_call(&s, 2, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush(&s, 2);
    script_wait(&s, 100 * SIM_MS);
    script_flush(&s, 2);
    assert_int_equal(first->seen.value, ahead->seen.value);

    const struct sim_op *behind = script_call(&s, 1, QUO_HISTORY_PUT, QUO_LEVEL_EVENTUAL);
    assert_true(script_exchange(&s, 1, SCRIPT_B, STORE));
    assert_int_equal(behind->verdict, QUO_VERDICT_WRITTEN);
    assert_true(quo_version_compare(behind->seen.version, ahead->seen.version) < 0);

    assert_true(script_exchange(&s, 1, SCRIPT_B, QUERY));
    script_wait(&s, 500 * SIM_MS);
    assert_true(script_exchange(&s, 1, SCRIPT_A, STORE));
    assert_true(script_exchange(&s, 1, SCRIPT_A, STORE));
    script_flush(&s, 1);
    script_wait(&s, 500 * SIM_MS);
    script_flush(&s, 1);
    assert_int_equal(slow->verdict, QUO_VERDICT_FOUND);
    *ret_saw_lost = slow->seen.value == behind->seen.value;

    const struct sim_op *last = script_call(&s, 2, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush(&s, 2);
    assert_int_equal(last->seen.value, ahead->seen.value);
    return script_end(&s);
}

TEST(t2_superseded_write_back_starts_again)
{
    bool saw_lost;
    assert_int_equal(superseded_write_back(&saw_lost), SIM_HELD);
    assert_false(saw_lost);
    quo_mutant_planted = QUO_MUTANT_SUPERSEDED_NOT_RESTARTED;
    assert_int_equal(superseded_write_back(&saw_lost), SIM_CONSISTENCY);
    assert_true(saw_lost);
}

/* Rs = 1, Ws = 3: one reply says nothing of the other two. */
static enum sim_class one_reply_is_no_write_quorum(void)
{
    struct script s = script_begin(world, QUO_KIND_LWW, 1, 3);
    struct sim_op *put = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    exchange_all(&s, 0, QUERY);
    assert_true(script_exchange(&s, 0, SCRIPT_A, STORE));
    assert_false(put->answered);

    script_disconnect(&s, 1, SCRIPT_B);
    script_disconnect(&s, 1, SCRIPT_C);
    const struct sim_op *sees = script_call(&s, 1, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush(&s, 1);
    script_wait(&s, 100 * SIM_MS);

    script_disconnect(&s, 2, SCRIPT_A);
    const struct sim_op *misses = script_call(&s, 2, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush(&s, 2);
    assert_int_equal(misses->verdict, QUO_VERDICT_ABSENT);
    assert_true(sees->verdict != QUO_VERDICT_ABSENT);
    return script_end(&s);
}

TEST(t3_fast_read_needs_a_write_quorum)
{
    assert_int_equal(one_reply_is_no_write_quorum(), SIM_HELD);
    quo_mutant_planted = QUO_MUTANT_FAST_READ_RS_ONLY;
    assert_int_equal(one_reply_is_no_write_quorum(), SIM_CONSISTENCY);
}

/* One replica takes the version, two refuse it. Whoever tags it anew writes it twice: what the one
 * replica has may have been seen and overwritten by then. */
static enum sim_class refused_by_two(enum quo_history_outcome *ret)
{
    struct script s = script_begin(world, QUO_KIND_LWW, 2, 2);
    world->clients_only = false;
    const struct sim_op *put = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    exchange_all(&s, 0, QUERY);
    assert_true(script_exchange(&s, 0, SCRIPT_A, STORE));
    script_refuse(&s, 0, SCRIPT_B);
    script_refuse(&s, 0, SCRIPT_C);
    script_flush(&s, 0);
    *ret = put->seen.outcome;
    return script_end(&s);
}

TEST(t5_refused_put_is_unknown)
{
    enum quo_history_outcome outcome;
    assert_int_equal(refused_by_two(&outcome), SIM_HELD);
    assert_int_equal(outcome, QUO_HISTORY_UNKNOWN);
    quo_mutant_planted = QUO_MUTANT_RETAG_AFTER_NACK;
    assert_int_equal(refused_by_two(&outcome), SIM_CONSISTENCY);
}

/* Acknowledged by two, then both crash at once, before they can have synced anything more. */
static enum sim_class crash_after_ack(int chance)
{
    struct script s = script_begin(world, QUO_KIND_LWW, 2, 2);
    while (chance-- > 0)
        (void)sim_random(&world->rng);
    const struct sim_op *put = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    exchange_all(&s, 0, QUERY);
    world->swarm.sync_min_us = world->swarm.sync_max_us = 50 * SIM_MS;
    for (uint32_t letter = SCRIPT_A; letter <= SCRIPT_B; letter++)
        assert_true(script_request(&s, 0, letter, STORE));
    script_reply(&s, 0, SCRIPT_A);
    script_reply(&s, 0, SCRIPT_B);
    if (!put->answered) {
        script_wait(&s, 200 * SIM_MS);
        script_flush(&s, 0);
        assert_true(put->answered);
    }
    for (uint32_t node = 0; node < s.nodes; node++) {
        sim_process_stop(sim_node(world, node));
        sim_process_start(sim_node(world, node), 1);
    }
    script_wait(&s, SIM_S);
    const struct sim_op *get = script_call(&s, 1, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush(&s, 1);
    assert_true(get->answered);
    return script_end(&s);
}

/* A write that everybody hears of. */
static const struct sim_op *write_all(struct script *s, uint32_t proxy)
{
    const struct sim_op *put = script_call(s, proxy, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    script_flush(s, proxy);
    assert_int_equal(put->verdict, QUO_VERDICT_WRITTEN);
    return put;
}

/* Its first attempt has been accepted by one replica, above a base that nobody else knows. Its next
 * finds at the two others that the condition is false. What was accepted may still be chosen. */
static enum sim_class failed_after_an_accept(void)
{
    struct script s = script_begin(world, QUO_KIND_CAS, 2, 2);
    write_all(&s, 0);
    const struct sim_op *lone = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    exchange_all(&s, 0, PREP);
    assert_true(script_request(&s, 0, SCRIPT_A, ACC));
    const struct sim_sight base = script_sight(&s, lone, SCRIPT_A);

    const struct sim_op *cas = script_cas(&s, 1, &base);
    assert_true(script_exchange(&s, 1, SCRIPT_A, PREP));
    assert_true(script_exchange(&s, 1, SCRIPT_B, PREP));
    script_call(&s, 2, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    assert_true(script_request(&s, 2, SCRIPT_B, PREP));
    assert_true(script_request(&s, 2, SCRIPT_C, PREP));
    for (uint32_t letter = SCRIPT_A; letter <= SCRIPT_C; letter++)
        assert_true(script_exchange(&s, 1, letter, ACC));
    script_wait(&s, SIM_S);
    script_flush_with(&s, 1, BC);
    assert_int_equal(cas->verdict, QUO_VERDICT_DECLINED);

    script_disconnect(&s, 3, SCRIPT_C);
    const struct sim_op *get = script_call(&s, 3, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush_with(&s, 3, AB);
    script_wait(&s, SIM_S);
    script_flush_with(&s, 3, AB);
    assert_int_equal(get->verdict, QUO_VERDICT_FOUND);
    return script_end(&s);
}

TEST(t1_who_has_sent_an_accept_makes_sure)
{
    assert_int_equal(failed_after_an_accept(), SIM_HELD);
    quo_mutant_planted = QUO_MUTANT_ACCEPT_SKIPPED_AFTER_SENT;
    assert_int_equal(failed_after_an_accept(), SIM_CONSISTENCY);
}

/* A replica has the record from a reader who passed it on, and has promised a ballot between it and
 * the next. What it answers to the proposer's own message is no promise of the next. */
static enum sim_class next_promised_by_a_copy(void)
{
    struct script s = script_begin(world, QUO_KIND_CAS, 2, 2);
    sim_proxy(world, 1)->wall_offset_ms = -10 * SECOND_MS;
    write_all(&s, 0);
    const struct sim_op *put = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    assert_true(script_exchange(&s, 0, SCRIPT_A, ACC));
    script_disconnect(&s, 2, SCRIPT_C);
    const struct sim_op *get = script_call(&s, 2, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush_with(&s, 2, AB);
    script_wait(&s, SIM_S);
    script_flush_with(&s, 2, AB);
    assert_int_equal(get->seen.value, put->seen.value);

    /* Refused at first: the proxy's clock is late, and it has not heard of the put. */
    const struct sim_sight base = script_sight(&s, put, SCRIPT_A);
    const struct sim_op *first = script_cas(&s, 1, &base);
    for (int i = 0; i < 2; i++) {
        assert_true(script_exchange(&s, 1, SCRIPT_B, PREP));
        assert_true(script_exchange(&s, 1, SCRIPT_C, PREP));
        script_wait(&s, SIM_S);
    }
    assert_true(script_exchange(&s, 0, SCRIPT_B, ACC));
    assert_int_equal(put->verdict, QUO_VERDICT_WRITTEN);
    script_flush_with(&s, 1, BC);
    assert_int_equal(first->verdict, QUO_VERDICT_WRITTEN);

    const struct sim_op *second = script_cas(&s, 0, &base);
    script_flush_with(&s, 0, AB);
    script_wait(&s, SIM_S);
    script_flush(&s, 0);
    assert_true(second->answered);
    return script_end(&s);
}

TEST(t11_a_copy_promises_nothing)
{
    assert_int_equal(next_promised_by_a_copy(), SIM_HELD);
    quo_mutant_planted = QUO_MUTANT_NEXT_WITHOUT_STORE;
    assert_int_equal(next_promised_by_a_copy(), SIM_CONSISTENCY);
}

/* The promise of a warm start is older than a blind write that somebody has seen since. */
static enum sim_class warm_below_a_blind_write(void)
{
    struct script s = script_begin(world, QUO_KIND_MIXED, 2, 2);
    const struct sim_op *put = write_all(&s, 0);
    const struct sim_sight base = script_sight(&s, put, SCRIPT_A);
    const struct sim_op *blind = script_call(&s, 1, QUO_HISTORY_PUT, QUO_LEVEL_EVENTUAL);
    script_flush(&s, 1);
    const struct sim_op *get = script_call(&s, 2, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush(&s, 2);
    assert_int_equal(get->seen.value, blind->seen.value);
    const struct sim_op *cas = script_cas(&s, 0, &base);
    script_flush(&s, 0);
    script_wait(&s, SIM_S);
    script_flush(&s, 0);
    assert_true(cas->answered);
    return script_end(&s);
}

TEST(t12_no_warm_start_in_mixed)
{
    assert_int_equal(warm_below_a_blind_write(), SIM_HELD);
    quo_mutant_planted = QUO_MUTANT_WARM_IN_MIXED;
    assert_int_equal(warm_below_a_blind_write(), SIM_CONSISTENCY);
}

/* What a proposer remembers of a key that somebody else has written since. */
static enum sim_class warm_and_long_gone(void)
{
    struct script s = script_begin(world, QUO_KIND_CAS, 2, 2);
    write_all(&s, 0);
    const struct sim_op *put = write_all(&s, 1);
    const struct sim_sight base = script_sight(&s, put, SCRIPT_A);
    const struct sim_op *cas = script_cas(&s, 0, &base);
    script_flush(&s, 0);
    script_wait(&s, SIM_S);
    script_flush(&s, 0);
    assert_true(cas->answered);
    return script_end(&s);
}

TEST(t13_a_warm_start_answers_nothing_by_itself)
{
    assert_int_equal(warm_and_long_gone(), SIM_HELD);
    quo_mutant_planted = QUO_MUTANT_WARM_ANSWERS;
    assert_int_equal(warm_and_long_gone(), SIM_CONSISTENCY);
}

/* Everything between a proxy and these nodes, and what it does after a pause. */
static void go_on(struct script *s, uint32_t proxy, uint32_t letters)
{
    for (int i = 0; i < 3; i++) {
        script_flush_with(s, proxy, letters);
        script_wait(s, 500 * SIM_MS);
    }
}

/* D is to come in the place of C: it is decided, and nobody has heard of it. */
static void begin_to_replace_c(struct script *s)
{
    script_replace(s, SCRIPT_C, SCRIPT_D);
    for (uint32_t i = 0; i < 100 && sim_map_entry(world, 0)->state == QUO_ENTRY_NORMAL; i++)
        script_move(s, SCRIPT_ALL);
    assert_int_equal(sim_map_entry(world, 0)->state, QUO_ENTRY_JOINT);
}

/* Goes on with it as long as there is something to do, without the others. Returns whether it has
 * come to an end. */
static bool go_on_to_replace_c(struct script *s, uint32_t letters)
{
    /* After that, the mover would go on without a silent node. */
    const uint64_t until = sim_paced_us(world) + QUO_MOVE_SILENT_MS * SIM_MS / 2;
    while (sim_paced_us(world) < until && sim_map_entry(world, 0)->state != QUO_ENTRY_NORMAL) {
        script_move(s, letters);
        script_wait(s, 5 * SIM_MS);
    }
    return sim_map_entry(world, 0)->state == QUO_ENTRY_NORMAL;
}

/* Two creations. The first is promised by B and C, and accepted by B, in the old epoch. A move puts
 * D in the place of C, and B does not hear of it. The second is prepared and accepted without B,
 * maybe under a ballot below the first one's, of which A and D have not heard. */
static enum sim_class promised_before_the_move(bool *ret_moved)
{
    struct script s = script_begin_move(world, QUO_KIND_CAS);
    sim_proxy(world, 0)->wall_offset_ms = 4 * SECOND_MS;
    sim_proxy(world, 1)->wall_offset_ms = -4 * SECOND_MS;
    begin_to_replace_c(&s);
    const struct sim_op *first = script_cas(&s, 0, NULL);
    assert_true(script_exchange(&s, 0, SCRIPT_B, PREP));
    assert_true(script_exchange(&s, 0, SCRIPT_C, PREP));
    assert_true(script_request(&s, 0, SCRIPT_B, ACC));

    script_isolate(&s, SCRIPT_B);
    *ret_moved = go_on_to_replace_c(&s, ACD);
    script_tell(&s, 0);
    script_tell(&s, 1);

    script_disconnect(&s, 1, SCRIPT_B);
    const struct sim_op *second = script_cas(&s, 1, NULL);
    for (int i = 0; i < 4 && !second->answered; i++)
        go_on(&s, 1, ACD);
    assert_int_equal(second->verdict, QUO_VERDICT_WRITTEN);

    assert_true(script_exchange(&s, 0, SCRIPT_A, ACC));
    go_on(&s, 0, BD);
    go_on(&s, 0, ABD);
    assert_true(first->answered);
    return script_end(&s);
}

TEST(t14_a_move_waits_for_all_who_stay)
{
    bool moved;
    assert_int_equal(promised_before_the_move(&moved), SIM_HELD);
    assert_false(moved);
    quo_mutant_planted = QUO_MUTANT_STAYER_NOT_TOLD;
    assert_int_equal(promised_before_the_move(&moved), SIM_CONSISTENCY);
    assert_true(moved);
}

/* Two cas on one base. The promise that the second has takes effect against the first; a blind
 * write above both must not make anybody forget it. */
static enum sim_class blind_write_over_a_promise(void)
{
    struct script s = script_begin(world, QUO_KIND_MIXED, 2, 2);
    const struct sim_op *put = write_all(&s, 0);
    const struct sim_sight base = script_sight(&s, put, SCRIPT_A);
    const struct sim_op *first = script_cas(&s, 0, &base);
    exchange_all(&s, 0, PREP);
    const struct sim_op *second = script_cas(&s, 1, &base);
    exchange_all(&s, 1, PREP);
    script_call(&s, 2, QUO_HISTORY_PUT, QUO_LEVEL_EVENTUAL);
    script_flush(&s, 2);
    exchange_all(&s, 0, ACC);
    exchange_all(&s, 1, ACC);
    script_wait(&s, SIM_S);
    script_flush(&s, 0);
    assert_int_equal(second->verdict, QUO_VERDICT_WRITTEN);
    assert_true(first->answered);
    return script_end(&s);
}

/* Answers a write through this proxy, with these nodes alone. */
static void finish_with(struct script *s, uint32_t proxy, const struct sim_op *op, uint32_t letters)
{
    for (uint32_t i = 0; i < 100 && !op->answered; i++) {
        script_flush_with(s, proxy, letters);
        script_wait(s, 10 * SIM_MS);
    }
    assert_true(op->answered);
}

static struct sim_sight write_once(struct script *s, const struct sim_sight *expected)
{
    const struct sim_op *op = script_once(s, 0, expected);
    finish_with(s, 0, op, SCRIPT_ALL);
    assert_int_equal(op->verdict, QUO_VERDICT_WRITTEN);
    return script_sight(s, op, SCRIPT_A);
}

/* One replica accepts `first`. The next proposer hears it, and dies when it has noted what it
 * could; a third one hears the other two, and builds without it. */
static enum sim_class only_one_has_accepted(bool *ret_is_told_done)
{
    struct script s = script_begin(world, QUO_KIND_CAS, 2, 2);
    struct sim_sight last = write_once(&s, NULL);
    last = write_once(&s, &last);
    last = write_once(&s, &last);

    const struct sim_op *first = script_once(&s, 1, &last);
    exchange_all(&s, 1, PREP);
    exchange_all(&s, 1, QUERY);
    assert_true(script_request(&s, 1, SCRIPT_A, ACC));

    script_once(&s, 2, &last);
    for (uint32_t letter = SCRIPT_A; letter <= SCRIPT_B; letter++)
        assert_true(script_exchange(&s, 2, letter, PREP));
    exchange_all(&s, 2, QUERY);
    exchange_all(&s, 2, STORE);

    const struct sim_op *third = script_once(&s, 3, &last);
    finish_with(&s, 3, third, BC);
    assert_int_equal(third->verdict, QUO_VERDICT_WRITTEN);

    const struct sim_op *again = script_again(&s, 3, first);
    finish_with(&s, 3, again, BC);
    *ret_is_told_done = again->verdict == QUO_VERDICT_WRITTEN;
    return script_end(&s);
}

TEST(t16_only_what_is_chosen_is_noted)
{
    bool is_told_done;
    assert_int_equal(only_one_has_accepted(&is_told_done), SIM_HELD);
    assert_false(is_told_done);
    quo_mutant_planted = QUO_MUTANT_NOTED_UNCHOSEN;
    assert_int_equal(only_one_has_accepted(&is_told_done), SIM_CONSISTENCY);
    assert_true(is_told_done);
}

/* Only A has an eventual write, and B and C have promised a higher ballot. The key is settled, with
 * A either last to promise or cut off from that proxy. Returns whether the repair has left the
 * write unhidden, as it must while an older release keeps no displaced writes. */
static bool survives_repair(bool is_cut_off)
{
    struct script s = script_begin(world, QUO_KIND_MIXED, 2, 2);
    write_all(&s, 0);
    const struct sim_op *blind = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_EVENTUAL);
    assert_true(script_exchange(&s, 0, SCRIPT_A, STORE));
    assert_int_equal(blind->verdict, QUO_VERDICT_WRITTEN);
    script_call(&s, 1, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    assert_true(script_request(&s, 1, SCRIPT_B, PREP));
    assert_true(script_request(&s, 1, SCRIPT_C, PREP));

    if (is_cut_off)
        script_disconnect(&s, 2, SCRIPT_A);
    const struct sim_op *settle = script_settle(&s, 2);
    exchange_all(&s, 2, QUERY);
    script_flush_with(&s, 2, BC);
    script_flush(&s, 2);
    assert_true(settle->answered);
    const bool has_survived =
        settle->verdict != QUO_VERDICT_FOUND || settle->told.value == blind->seen.value;

    const struct sim_op *get = script_call(&s, 3, QUO_HISTORY_GET, QUO_LEVEL_ALL);
    go_on(&s, 3, SCRIPT_ALL);
    assert_int_equal(get->verdict, QUO_VERDICT_FOUND);
    assert_int_equal(get->seen.value, blind->seen.value);
    assert_int_equal(script_end(&s), SIM_HELD);
    return has_survived;
}

TEST(t17_repair_keeps_an_eventual_write)
{
    assert_true(survives_repair(false));
    assert_true(survives_repair(true));
    quo_mutant_planted = QUO_MUTANT_HOLDER_NOT_AWAITED;
    assert_false(survives_repair(false));
    quo_mutant_planted = QUO_MUTANT_HOLDER_NOT_REACHED;
    assert_false(survives_repair(true));
}

/* B has missed a keyed write, and an eventual one erases it everywhere. With C down, only A's
 * promise tells that there was any. Returns whether a keyed write is then applied. */
static bool takes_keyed_write_after_blind(bool had_keyed_write)
{
    struct script s = script_begin(world, QUO_KIND_MIXED, 2, 2);
    if (had_keyed_write)
        finish_with(&s, 0, script_once(&s, 0, NULL), 1u << SCRIPT_A | 1u << SCRIPT_C);
    const struct sim_op *blind = script_call(&s, 1, QUO_HISTORY_PUT, QUO_LEVEL_EVENTUAL);
    script_flush(&s, 1);
    const struct sim_sight base = script_sight(&s, blind, SCRIPT_A);
    const struct sim_op *keyed = script_once(&s, 2, &base);
    assert_true(script_exchange(&s, 2, SCRIPT_A, PREP));
    finish_with(&s, 2, keyed, 1u << SCRIPT_A | 1u << SCRIPT_B);
    const bool is_applied = keyed->verdict == QUO_VERDICT_WRITTEN;
    assert_int_equal(script_end(&s), SIM_HELD);
    return is_applied;
}

TEST(a_keyed_write_follows_a_blind_one_only_if_that_has_erased_nothing)
{
    assert_true(takes_keyed_write_after_blind(false));
    assert_false(takes_keyed_write_after_blind(true));
    quo_mutant_planted = QUO_MUTANT_HISTORY_BY_ONE_PROMISE;
    assert_true(takes_keyed_write_after_blind(true));
}

TEST(a_blind_write_takes_no_promise_back)
{
    assert_int_equal(blind_write_over_a_promise(), SIM_HELD);
    quo_mutant_planted = QUO_MUTANT_BLIND_CLEARS_PROMISE;
    assert_int_equal(blind_write_over_a_promise(), SIM_CONSISTENCY);
}

/* One replica's clock is as wrong as the proxy's: it takes the version that the others refuse. */
TEST(refused_by_clocks_but_for_one_is_unknown)
{
    struct script s = script_begin(world, QUO_KIND_LWW, 2, 2);
    world->clients_only = false;
    sim_proxy(world, 0)->wall_offset_ms = HOUR_MS;
    sim_node(world, s.node[SCRIPT_A])->wall_offset_ms = HOUR_MS;
    const struct sim_op *put = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    exchange_all(&s, 0, QUERY);
    exchange_all(&s, 0, STORE);
    script_flush(&s, 0);
    assert_int_equal(put->seen.outcome, QUO_HISTORY_UNKNOWN);
    assert_int_equal(script_end(&s), SIM_HELD);
}

/* All refused: another clock is followed, and the put succeeds. */
TEST(refused_by_all_clocks_is_tagged_anew)
{
    struct script s = script_begin(world, QUO_KIND_LWW, 2, 2);
    world->clients_only = false;
    sim_proxy(world, 0)->wall_offset_ms = HOUR_MS;
    const struct sim_op *put = script_call(&s, 0, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    script_flush(&s, 0);
    assert_int_equal(put->verdict, QUO_VERDICT_WRITTEN);
    const struct sim_op *get = script_call(&s, 1, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
    script_flush(&s, 1);
    assert_int_equal(get->seen.value, put->seen.value);
    assert_int_equal(script_end(&s), SIM_HELD);
}

TEST(acknowledged_survives_a_crash_of_all)
{
    int lost = 0;
    for (int chance = 0; chance < 10; chance++) {
        quo_mutant_planted = QUO_MUTANT_NONE;
        assert_int_equal(crash_after_ack(chance), SIM_HELD);
        quo_mutant_planted = QUO_MUTANT_ACK_BEFORE_SYNC;
        lost += crash_after_ack(chance) == SIM_CONSISTENCY;
    }
    /* What a crash leaves of a commit under way is up to chance. */
    assert_true(lost > 0);
}

/* A session writes and asks for no disk. One replica takes it, and crashes as soon as the session
 * was told. Returns whether nothing is left of the write. */
static bool loses_what_a_session_wrote(int chance)
{
    /* Its wait for a quorum ends before the disk is done. */
    const struct quo_ask ask = {.r = -1, .w = 1, .dw = 0, .timeout_ms = 80};
    struct script s = script_begin(world, QUO_KIND_LWW, 2, 2);
    while (chance-- > 0)
        (void)sim_random(&world->rng);
    world->swarm.sessions = 1;
    world->swarm.sync_min_us = world->swarm.sync_max_us = 50 * SIM_MS;
    struct sim_op *put = sim_op_new(world, 0, QUO_HISTORY_PUT, SCRIPT_KEY);
    sim_op_ask(world, put, &ask);
    sim_op_send(world, put, 0);
    script_wait(&s, SIM_MS);
    assert_true(script_request(&s, 0, SCRIPT_A, STORE));
    for (int i = 0; i < 100 && !put->answered; i++) {
        script_reply(&s, 0, SCRIPT_A);
        script_wait(&s, SIM_MS);
    }
    assert_int_equal(put->verdict, QUO_VERDICT_WRITTEN);
    sim_process_stop(sim_node(world, s.node[SCRIPT_A]));
    const struct quo_version left = sim_disk_version(&world->disks[s.node[SCRIPT_A]], SCRIPT_KEY);
    sim_process_start(sim_node(world, s.node[SCRIPT_A]), 1);
    script_wait(&s, SIM_S);
    (void)script_end(&s);
    return quo_version_compare(left, put->seen.version) < 0;
}

TEST(what_a_session_writes_is_on_a_disk)
{
    bool lost = false;
    for (int chance = 0; chance < 20; chance++)
        assert_false(loses_what_a_session_wrote(chance));
    quo_mutant_planted = QUO_MUTANT_SESSION_WRITE_UNSYNCED;
    for (int chance = 0; chance < 20; chance++)
        lost = lost || loses_what_a_session_wrote(chance);
    assert_true(lost);
}

static int no_mutant(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    return 0;
}

AROUND_EACH_TEST(no_mutant, NULL);

int main(void)
{
    world = sim_new();
    int failed = tests_run();
    sim_free(world);
    return failed;
}
