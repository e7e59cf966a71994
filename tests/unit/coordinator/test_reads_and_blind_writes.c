/* These tests check how reads and blind writes end when replies are late, refused, or prove too
 * little. */
#include "tests/unit/coordinator/dialogue.h"

#define GET(...) start_get((struct quo_get_options){.hedge_us = UINT64_MAX, __VA_ARGS__})
#define PUT(...) start_put((struct quo_put_options){.hedge_us = UINT64_MAX, __VA_ARGS__})

static const char *start_get(struct quo_get_options options)
{
    options.want = want;
    quo_coordinator_get(&c, &plan, &options);
    return start_operation();
}

static const char *start_put(struct quo_put_options options)
{
    options.want = want;
    quo_coordinator_put(&c, &plan, &options);
    return start_operation();
}

static void want_one(enum quo_level level)
{
    want.level = level;
    want.strong = false;
    want.r = want.w = want.dw = 1;
}

static void begin_write_back(uint64_t hlc)
{
    show_record(0, hlc);
    THEN(show_record(1, 1), "query2 store12");
}

TEST(a_distant_read_starts_again_three_times_in_the_first_half_of_its_time)
{
    plan.far_us = 5000;
    GET();
    for (uint64_t i = 0; i <= 3; i++) {
        begin_write_back(5 + i);
        assert_int_equal(due_us(), END_US);
        THEN(REPLY(1, .status = QUO_NACK), "");
        THEN(REPLY(2, .status = QUO_NACK), i < 3 ? "query01" : "tag");
        if (i < 3)
            THEN(timer_at(now_us + 20000), "");
    }
    GET();
    begin_write_back(5);
    REPLY(1, .status = QUO_NACK);
    THEN(timer_at(END_US / 2), "tag");
}

TEST(a_listing_reads_a_key_again_for_as_long_as_it_changes)
{
    want.proves_keys = true;
    GET();
    now_us = 1;
    for (uint64_t i = 0; i < 20; i++) {
        begin_write_back(5 + i);
        THEN(REPLY(1, .status = QUO_NACK), "query01");
    }
    begin_write_back(5 + 19);
    THEN(REPLY(1, .status = QUO_NACK), "tag");
}

TEST(a_write_back_counts_only_first_replies_that_agree)
{
    GET();
    begin_write_back(5);
    THEN(REPLY(1, .status = QUO_DISK_FULL, .flags = QUO_REPLY_DURABLE), "");
    THEN(REPLY(1, .status = QUO_SUPERSEDED), "");
    THEN(send_ack(2), "found");
    assert_false(last_outcome()->receipt.is_bounded);
}

TEST(level_all_becomes_strong_in_its_write_back_and_stays_so)
{
    want = (struct quo_consistency){.level = QUO_LEVEL_ALL,
                                    .strong = true,
                                    .n = 3,
                                    .r = 3,
                                    .w = 3,
                                    .dw = 3,
                                    .timeout_ms = 1000,
                                    .fallback = QUO_LEVEL_STRONG,
                                    .within_ms = 1};
    GET();
    show_record(0, 5);
    show_record(1, 4);
    THEN(show_record(2, 4), "store12");
    THEN(send_ack(1), "");
    THEN(timer_at(END_US), "found");
    assert_int_equal(last_outcome()->receipt.level, QUO_LEVEL_STRONG);
    GET();
    timer_at(1000);
    REPLY(0, .status = QUO_WRONG_EPOCH);
    show_record(0, 5);
    THEN(show_record(1, 5), "found");
    GET(.restarts = QUO_ATTEMPTS_MAX);
    plan.entry.epoch = 2;
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH), "timeout");
    assert_int_equal(last_outcome()->receipt.epoch, 1);
}

TEST(a_strong_read_heeds_the_session_only_if_it_may_fall_back_to_it)
{
    want.within_ms = 500;
    for (int heeds = 0; heeds <= 1; heeds++) {
        want.fallback = heeds ? QUO_LEVEL_SESSION : QUO_LEVEL_EVENTUAL;
        GET(.fresh.low_weak = 5);
        show_record(0, 5);
        THEN(show_record(1, 5), heeds ? "query2" : "found");
    }
    GET(.hurried = true);
    lose_member(0);
    lose_member(1);
    THEN(lose_member(2), "unavailable");
}

TEST(a_bound_is_proven_only_by_a_prompt_replica_of_the_same_plan)
{
    want_one(QUO_LEVEL_BOUNDED);
    want.stale_ms = 100;
    THEN(GET(.now_us = 9, .proofs.member_us[2] = 10), "query2");
    THEN(lose_member(2), "query0");
    THEN(show_record(0, 5), "query1");
    THEN(lose_member(1), "unavailable");
    assert_false(last_outcome()->receipt.is_bounded);
    GET(.now_us = 9, .proofs.member_us[2] = 9);
    THEN(REPLY(2, .status = QUO_WRONG_EPOCH), "query01");
    plan.prompt = QUO_MEMBER(0) | QUO_MEMBER(1);
    THEN(GET(.now_us = 9, .proofs.member_us[2] = 9), "query01");
    want.fallback = QUO_LEVEL_EVENTUAL;
    GET(.now_us = 9, .hurried = true);
    THEN(show_record(0, 5), "found");
    assert_int_equal(last_outcome()->receipt.level, QUO_LEVEL_EVENTUAL);
}

TEST(settling_needs_a_ballot_if_a_floor_keeps_the_record_from_a_replica)
{
    static const struct {
        uint64_t held, floor;
        const char *then;
    } rows[] = {{4, 5, "tag"}, {4, 4, "found"}, {5, 5, "found"}};

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        GET(.settle = true);
        show_record(0, 5);
        show_record(1, 5);
        THEN(show_with_floor(2, rows[i].held, rows[i].floor), rows[i].then);
    }
}

TEST(a_reply_that_no_replica_can_send_is_replaced)
{
    GET();
    THEN(show_with_floor(0, 5, UINT64_MAX), "query2");
    GET();
    struct quo_msg_reply reply = make_reply(5, 0);
    reply.version.hlc++;
    THEN(reply_in_round(quo_coordinator_round(&c), 0, reply), "query2");
}

TEST(a_replica_that_is_behind_is_no_hedge_for_a_single_reply)
{
    const struct quo_event hedge = {.type = QUO_EVENT_HEDGE};

    plan.behind = QUO_MEMBER(2);
    GET();
    THEN(send_event(hedge), "query2");
    want_one(QUO_LEVEL_EVENTUAL);
    start_get((struct quo_get_options){.hedge_us = 100});
    THEN(timer_at(100), "hedge");
    THEN(send_event(hedge), "query1");
    assert_int_equal(due_us(), 200);
    THEN(send_event(hedge), "");
    assert_false(quo_coordinator_listens(&c));
    show_record(0, 5);
    assert_true(quo_coordinator_listens(&c));
    show_record(1, 5);
    assert_false(quo_coordinator_listens(&c));
}

TEST(a_write_waits_for_its_home_only_until_the_given_moment)
{
    want_one(QUO_LEVEL_SESSION);
    plan.home = QUO_MEMBER(2);
    plan.placement = 77;
    for (int is_heard = 0; is_heard <= 1; is_heard++) {
        PUT(.home_until_us = 100);
        give_tag(9);
        send_ack(0);
        THEN(timer_at(99), "");
        THEN(is_heard ? send_ack(2) : timer_at(END_US), "written");
        assert_int_equal(last_outcome()->receipt.placement, is_heard ? 77 : 0);
    }
    for (int is_hurried = 0; is_hurried <= 1; is_hurried++) {
        PUT(.home_until_us = is_hurried ? 100 : 0, .hurried = is_hurried);
        give_tag(9);
        THEN(send_ack(0), "written");
    }
}

TEST(a_write_that_is_refused_or_late_sends_nothing)
{
    THEN(PUT(.refusal = QUO_DISK_FULL), "refused");
    want.fallback = QUO_LEVEL_EVENTUAL;
    want.within_ms = 1;
    PUT();
    THEN(timer_at(END_US), "timeout");
    want.period.not_after_ms = 8;
    PUT(.is_new = true);
    THEN(give_tag(9 << 16), "refused");
    PUT(.is_new = true, .adds = true);
    THEN(give_tag(9 << 16), "slot0"); /* The slot may have counted it in time [W5]. */
}

TEST(a_write_is_sent_into_a_new_epoch_unless_a_promise_or_its_attempts_forbid_it)
{
    plan.kind = QUO_KIND_CRDT;
    PUT(.is_new = true, .version = {9, 1});
    REPLY(0, .status = QUO_SUPERSEDED, .flags = QUO_REPLY_DURABLE);
    THEN(REPLY(1, .status = QUO_WRONG_EPOCH), "store012");
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH, .promised = {7, 1}), "");
    THEN(send_event((struct quo_event){.type = QUO_EVENT_UNSENT,
                                       .members = QUO_MEMBER(1) | QUO_MEMBER(2),
                                       .round = effects.round}),
         "unknown");
    assert_false(last_outcome()->receipt.superseded || last_outcome()->receipt.sloppy);
    PUT(.is_new = true, .version = {9, 1}, .restarts = QUO_ATTEMPTS_MAX);
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH), "unknown");
    PUT(.restarts = QUO_ATTEMPTS_MAX);
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH), "timeout");
    PUT(.is_new = true, .adds = true, .restarts = QUO_ATTEMPTS_MAX);
    give_tag(9);
    REPLY(0, .status = QUO_WRONG_EPOCH);
    assert_int_equal(last_effect().type, QUO_EFFECT_ANSWER);
}

TEST(only_skew_corrects_the_clock_and_only_if_another_version_may_follow)
{
    enum { NO_SKEW, FIXED_VERSION, LAST_ATTEMPT, REASONS };

    for (int reason = 0; reason < REASONS; reason++) {
        const uint8_t status = reason == NO_SKEW ? QUO_BUSY : QUO_SKEW;
        PUT(.is_new = true, .version.hlc = reason == FIXED_VERSION ? 9 << 16 : 0,
            .restarts = reason == LAST_ATTEMPT ? QUO_ATTEMPTS_MAX : 0);
        if (reason != FIXED_VERSION)
            give_tag(9 << 16);
        REPLY(0, .status = status);
        REPLY(1, .status = status);
        THEN(REPLY(2, .status = status), reason == LAST_ATTEMPT ? "timeout" : "refused");
    }
}

TEST(a_busy_slot_is_asked_again_after_pauses_that_double_three_times)
{
    static const uint64_t moments_ms[] = {20, 60, 140, 300, 460};

    want.timeout_ms = 620;
    PUT(.is_new = true, .adds = true, .slot_of = 3);
    THEN(give_tag(9 << 16), "slot2");
    for (size_t i = 0; i < QUO_COUNT(moments_ms); i++) {
        THEN(REPLY(2, .status = QUO_BUSY), "");
        assert_int_equal(due_us(), moments_ms[i] * 1000);
        THEN(timer_at(due_us()), "slot2");
    }
    THEN(REPLY(2, .status = QUO_BUSY), "refused");
    PUT(.is_new = true, .adds = true, .slot_of = 4);
    THEN(give_tag(9), "unavailable");
}

TEST(an_addition_goes_on_only_with_the_record_of_its_slot)
{
    enum { ERROR, NO_FLAGS, NO_RECORD, NO_VERSION, SOUND, FLAWS };

    for (int flaw = 0; flaw < FLAWS; flaw++) {
        PUT(.is_new = true, .adds = true, .is_impatient = true);
        give_tag(9);
        struct quo_msg_reply reply = make_reply(5, 0);
        reply.status = flaw == ERROR ? QUO_IO_ERROR : QUO_OK;
        reply.flags = flaw == NO_FLAGS ? 0 : reply.flags;
        reply.record.len = flaw == NO_RECORD ? 0 : reply.record.len;
        reply.version = flaw == NO_VERSION ? QUO_VERSION_NONE : reply.version;
        THEN(reply_in_round(effects.round, 0, reply), flaw != SOUND ? "unknown" : "store12");
    }
    assert_int_equal(due_us(), END_US);
}
