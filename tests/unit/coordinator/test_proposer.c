/* The side paths of a consensus write: early accepts, notes, late refusals, and waiting. */
#include "tests/unit/coordinator/dialogue.h"

/* The ballot is of millisecond 9. */
enum { BALLOT = 9 << 16, TRIP_US = 100, SPLIT_US = QUO_SLOW_MIN_US };
#define PROPOSE(...) start_proposal((struct quo_rmw_options){.round_trip_us = TRIP_US, __VA_ARGS__})

static const struct quo_msg_reply outbid = {.status = QUO_NACK, .promised = {BALLOT + 50, 1}};

static void start_proposal(struct quo_rmw_options options)
{
    options.purpose = options.purpose != 0 ? options.purpose : QUO_RMW_WRITE;
    options.want = want;
    quo_coordinator_rmw(&c, &plan, &options);
    THEN(start_operation(), "tag");
    assert_int_equal(last_effect().clock_ms, 0);
    THEN(give_tag(BALLOT), "prep012");
}

static const char *promise_and_decide(uint64_t hlc, enum quo_decision decision)
{
    THEN(show_record(0, hlc), "");
    THEN(show_record(1, hlc), "apply");
    return decide_change(decision);
}

/* Two replicas refuse, and the next ballot begins. Returns the round that was lost. */
static uint16_t lose_ballot(uint64_t next)
{
    const uint16_t round = quo_coordinator_round(&c);

    REPLY(0, .status = QUO_NACK);
    REPLY(1, .status = QUO_NACK);
    THEN(timer_at(due_us() - 1), "");
    THEN(timer_at(due_us()), "tag");
    THEN(give_tag(next), "prep012");
    return round;
}

/* Returns the round of the early accept. */
static uint16_t accept_early(void)
{
    plan.early = QUO_MEMBER(2);
    PROPOSE();
    THEN(show_with_floor(0, 5, 3), "apply");
    THEN(decide_change(QUO_DECISION_WRITE), "acc2");
    assert_int_equal(last_effect().floor.hlc, 3);
    return last_effect().round;
}

TEST(no_early_accept_leaves_unless_it_can_complete_a_first_write)
{
    plan.early = QUO_MEMBER(2);
    PROPOSE(.purpose = QUO_RMW_READ);
    THEN(show_record(0, 5), "");
    PROPOSE(.sent = true);
    THEN(show_record(0, 5), "");
    PROPOSE();
    REPLY(1, .status = QUO_NACK);
    THEN(show_record(0, 5), "");
    PROPOSE();
    lose_member(2);
    THEN(show_record(0, 5), "");
    PROPOSE();
    THEN(REPLY(0, .version = {5, 1}, .promised = {BALLOT, 1}), ""); /* The value is missing. */
    THEN(show_record(1, 5), "apply");
    assert_false(last_effect().is_early);
    PROPOSE();
    now_us = END_US;
    THEN(show_record(0, 5), "");
    PROPOSE(.dated = true);
    THEN(REPLY(0, .promised = {BALLOT, 1}, .now_ms = 10 + QUO_SKEW_MAX_MS), "");
    THEN(REPLY(1, .promised = {BALLOT, 1}, .now_ms = 9 + QUO_SKEW_MAX_MS), "apply");
    plan.rs = plan.ws = 3;
    PROPOSE();
    THEN(show_record(0, 5), "");
}

TEST(promises_of_another_base_wait_briefly_for_the_early_accept)
{
    uint16_t round = accept_early();
    THEN(show_record(1, 6), "");
    THEN(reply_in_round(round, 2, make_reply(BALLOT, 0)), "acc01");
    assert_int_equal(due_us(), END_US);

    round = accept_early();
    show_record(1, 6);
    THEN(reply_in_round(round, 2, outbid), "apply");
    decide_change(QUO_DECISION_WRITE);
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH), "tag");
    assert_int_equal(last_effect().version.hlc, outbid.promised.hlc);

    accept_early();
    lose_member(1);
    show_record(2, 6);
    THEN(timer_at(SPLIT_US - 1), "");
    assert_int_equal(due_us(), SPLIT_US);
    timer_at(SPLIT_US);
    THEN(timer_at(due_us()), "tag");
}

TEST(the_accepts_after_an_early_one_name_a_blind_base_that_a_quorum_has)
{
    for (uint64_t hlc = 4; hlc <= 5; hlc++) {
        accept_early();
        c.rmw.fetch.kept_flags = QUO_RECORD_BLIND;
        THEN(show_record(2, hlc), "acc01");
        assert_int_equal(last_effect().of_blind.hlc, hlc == 5 ? 5 : 0);
    }
}

TEST(an_early_accept_may_have_arrived_unless_it_never_left)
{
    accept_early();
    lose_member(2);
    show_record(1, 6);
    THEN(timer_at(TRIP_US), "tag");
    accept_early();
    lose_member(1);
    THEN(lose_member(2), "unknown");
    send_event((struct quo_event){.type = QUO_EVENT_FAILED, .member = 2, .round = accept_early()});
    THEN(timer_at(END_US), "unknown");
    send_event((struct quo_event){
        .type = QUO_EVENT_UNSENT, .members = QUO_MEMBER(2), .round = accept_early()});
    THEN(timer_at(END_US), "timeout");
    const uint16_t round = accept_early();
    timer_at(END_US);
    THEN(reply_in_round(round, 2, make_reply(BALLOT, 0)), "");
}

TEST(notes_need_a_quorum_of_disks_in_time)
{
    static const enum quo_decision steps[] = {QUO_DECISION_RECALL, QUO_DECISION_NOTE};

    for (size_t i = 0; i < QUO_COUNT(steps); i++) {
        PROPOSE();
        promise_and_decide(5, steps[i]);
        lose_member(0);
        THEN(lose_member(1), "unavailable");
        send_ack(2);
        assert_true(quo_coordinator_finished(&c));
        for (int is_busy = 0; is_busy <= 1; is_busy++) {
            PROPOSE();
            promise_and_decide(5, steps[i]);
            REPLY(0, .status = is_busy ? QUO_BUSY : QUO_OK);
            THEN(lose_member(1), "refused");
            assert_int_equal(last_outcome()->refusal, is_busy ? QUO_BUSY : QUO_IO_ERROR);
        }
        PROPOSE();
        now_us = END_US;
        THEN(promise_and_decide(5, steps[i]), "timeout");
    }
}

TEST(what_is_learnt_of_notes_counts_once_and_for_one_ballot)
{
    PROPOSE();
    const uint16_t round = quo_coordinator_round(&c);
    THEN(promise_and_decide(5, QUO_DECISION_RECALL), "recall012");
    THEN(reply_in_round(round, 2, (struct quo_msg_reply){.flags = QUO_REPLY_DURABLE}), "");
    THEN(REPLY(0, .flags = QUO_REPLY_DURABLE, .floor = {4, 1}), "");
    THEN(show_record(2, 5), ""); /* This record is no note. */
    THEN(send_ack(1), "apply");
    assert_int_equal(last_effect().floor.hlc, 4);
    THEN(decide_change(QUO_DECISION_NOTE), "note012");
    for (uint8_t i = 0; i < 4; i++)
        THEN(send_ack(i % 2), "");
    note = 1;
    send_ack(0);
    THEN(send_ack(1), "apply");
    decide_change(QUO_DECISION_CHOOSE);
    send_ack(0);
    THEN(send_ack(1), "tag");
    give_tag(BALLOT + 1);
    show_record(0, BALLOT);
    THEN(show_record(2, 5), "apply");
    const struct quo_notes *notes = last_effect().notes;
    assert_true(notes->is_chosen && notes->recall == QUO_RECALL_NOT_ASKED);
    assert_int_equal(notes->noting, QUO_NOTING_NOT_TRIED);
    /* Entries that are too old leave without notes, and so without any reply. */
    send_event((struct quo_event){.type = QUO_EVENT_APPLIED, .decision = QUO_DECISION_NOTE});
    assert_int_equal(notes->noting, QUO_NOTING_DONE);
    decide_change(QUO_DECISION_NOTE);
    note = QUO_RING_MAX; /* Nodes of release 0.3.0 name no note that they refuse. */
    send_ack(0);
    THEN(send_ack(1), "apply");
    assert_int_equal(notes->noting, QUO_NOTING_REFUSED);
}

TEST(an_accept_is_forgotten_only_when_all_have_refused_it)
{
    for (int accepts = 1; accepts <= 2; accepts++) {
        uint16_t round = 0;
        PROPOSE();
        for (int i = 1; i <= accepts; i++) {
            promise_and_decide(5, QUO_DECISION_WRITE);
            round = lose_ballot((uint64_t)BALLOT + (uint64_t)i);
        }
        reply_in_round(round, 2, outbid);
        THEN(timer_at(END_US), accepts == 1 ? "timeout" : "unknown");
    }
    PROPOSE();
    promise_and_decide(5, QUO_DECISION_WRITE);
    const uint16_t round = lose_ballot(BALLOT + 1);
    THEN(promise_and_decide(5, QUO_DECISION_UNPROVABLE), "");
    THEN(show_record(2, 5), "");
    THEN(reply_in_round(round, 2, outbid), "tag");
    assert_int_equal(last_effect().version.hlc, outbid.promised.hlc);
}

TEST(history_is_needed_from_the_first_accept_that_no_newer_record_has_passed_over)
{
    static const struct {
        bool is_dated, is_bundle;
        uint64_t found, first;
    } rows[] = {{false, false, BALLOT + 1, BALLOT + 2},
                {true, true, BALLOT + 1, BALLOT + 2},
                {true, false, BALLOT + 1, BALLOT},
                {false, false, BALLOT, BALLOT}};

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        PROPOSE(.dated = rows[i].is_dated, .is_bundle = rows[i].is_bundle);
        promise_and_decide(5, QUO_DECISION_WRITE);
        lose_ballot(BALLOT + 2);
        promise_and_decide(rows[i].found, QUO_DECISION_WRITE);
        const uint16_t round = lose_ballot(BALLOT + 3);
        show_record(0, 5);
        show_record(1, 5);
        assert_int_equal(last_effect().first.hlc, rows[i].first);
        decide_change(QUO_DECISION_HELD);
        reply_in_round(round, 2, outbid);
        THEN(timer_at(END_US), "unknown"); /* A weak read may still find the first accept. */
    }
}

TEST(after_its_period_a_write_gets_only_an_earlier_answer)
{
    want.period.not_after_ms = 8;
    PROPOSE();
    THEN(promise_and_decide(5, QUO_DECISION_KEEP), "refused");
    assert_int_equal(last_outcome()->refusal, QUO_TOO_LATE);
    PROPOSE();
    THEN(promise_and_decide(5, QUO_DECISION_FOUND), "written");
    PROPOSE(.purpose = QUO_RMW_READ);
    THEN(promise_and_decide(5, QUO_DECISION_KEEP), "found");
}

TEST(a_write_behind_a_batch_is_forwarded_once_and_then_polls_a_limited_number_of_times)
{
    want.timeout_ms = UINT32_MAX;
    PROPOSE(.patience_us = UINT64_MAX);
    THEN(promise_and_decide(5, QUO_DECISION_ELSEWHERE), "forward");
    THEN(send_event((struct quo_event){.type = QUO_EVENT_FORWARDED}), "tag");
    give_tag(BALLOT + 1);
    THEN(promise_and_decide(5, QUO_DECISION_ELSEWHERE), "");
    THEN(timer_at(due_us() - 1), "");
    for (unsigned i = 1; i < QUO_HELD_TIMES_MAX; i++)
        THEN(timer_at(due_us()), "query01");
    THEN(timer_at(due_us()), "timeout");
}

TEST(a_distant_bundle_that_may_be_accepted_stays_and_pauses_briefly)
{
    plan.far_us = 5000;
    PROPOSE(.is_bundle = true, .may_forward = true);
    promise_and_decide(5, QUO_DECISION_WRITE);
    for (uint64_t i = 1; i < 20; i++) {
        const uint64_t before_us = now_us;
        lose_ballot(BALLOT + i);
        assert_in_range(now_us - before_us, plan.far_us, 3 * plan.far_us);
    }
}

TEST(a_read_waits_half_its_time_for_the_holder_of_an_eventual_write)
{
    PROPOSE(.purpose = QUO_RMW_READ, .found = {6, 1});
    show_record(0, 5);
    show_record(1, 5);
    THEN(timer_at(END_US / 2 - 1), "");
    now_us++;
    THEN(REPLY(2, .status = QUO_NACK), "apply");
    PROPOSE(.purpose = QUO_RMW_READ, .found = {6, 1});
    timer_at(END_US / 2);
    assert_int_equal(due_us(), END_US);
}

TEST(a_read_that_settles_on_less_than_its_session_has_seen_asks_everybody)
{
    /* The record of version 5 satisfies only the first two. */
    static const struct quo_freshness sessions[] = {
        {.least = {5, 1}}, {.low_weak = 4}, {.least = {6, 1}}, {.low_weak = 5}};

    want.within_ms = 500;
    want.fallback = QUO_LEVEL_SESSION;
    for (size_t i = 0; i < QUO_COUNT(sessions); i++) {
        PROPOSE(.purpose = QUO_RMW_READ, .fresh = sessions[i], .hedges = 1, .restarts = 2);
        THEN(promise_and_decide(5, QUO_DECISION_KEEP), i < 2 ? "found" : "query012");
        assert_int_equal(due_us(), END_US);
        THEN(show_record(2, 6), i < 2 ? "" : "found");
        assert_true(last_outcome()->receipt.hedges == 1 && last_outcome()->restarts == 2);
    }
    PROPOSE(.purpose = QUO_RMW_READ, .fresh = sessions[2]);
    THEN(timer_at(END_US), "timeout");
    PROPOSE(.purpose = QUO_RMW_SETTLE);
    THEN(timer_at(END_US / 2), "");
    want.fallback = QUO_LEVEL_EVENTUAL;
    PROPOSE(.purpose = QUO_RMW_READ, .fresh = sessions[2]);
    now_us = END_US / 2;
    THEN(promise_and_decide(5, QUO_DECISION_KEEP), "found");
}
