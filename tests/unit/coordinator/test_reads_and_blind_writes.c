/* How reads and blind writes end when replies are late, refused, or prove too little. */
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
    show(0, hlc);
    THEN(show(1, 1), "query2 store12");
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

TEST(a_write_back_counts_only_first_replies_that_agree)
{
    GET();
    begin_write_back(5);
    THEN(REPLY(1, .status = QUO_DISK_FULL, .flags = QUO_REPLY_DURABLE), "");
    THEN(REPLY(1, .status = QUO_SUPERSEDED), "");
    THEN(ack(2), "found");
    assert_false(outcome()->receipt.is_bounded);
}

TEST(level_all_becomes_strong_in_its_write_back_and_stays_so)
{
    want = (struct quo_consistency){
        QUO_LEVEL_ALL, true, 3, 3, 3, 3, 1000, .fallback = QUO_LEVEL_STRONG, .within_ms = 1};
    GET();
    show(0, 5);
    show(1, 4);
    THEN(show(2, 4), "store12");
    THEN(ack(1), "");
    THEN(timer_at(END_US), "found");
    assert_int_equal(outcome()->receipt.level, QUO_LEVEL_STRONG);
    GET();
    timer_at(1000);
    REPLY(0, .status = QUO_WRONG_EPOCH);
    show(0, 5);
    THEN(show(1, 5), "found");
    GET(.restarts = QUO_ATTEMPTS_MAX);
    plan.entry.epoch = 2;
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH), "timeout");
    assert_int_equal(outcome()->receipt.epoch, 1);
}

TEST(a_strong_read_heeds_the_session_only_if_it_may_fall_back_to_it)
{
    want.within_ms = 500;
    for (int heeds = 0; heeds <= 1; heeds++) {
        want.fallback = heeds ? QUO_LEVEL_SESSION : QUO_LEVEL_EVENTUAL;
        GET(.fresh.low_weak = 5);
        show(0, 5);
        THEN(show(1, 5), heeds ? "query2" : "found");
    }
    GET(.hurried = true);
    lose(0);
    lose(1);
    THEN(lose(2), "unavailable");
}

TEST(a_bound_is_proven_only_by_a_prompt_replica_of_the_same_plan)
{
    want_one(QUO_LEVEL_BOUNDED);
    want.stale_ms = 100;
    THEN(GET(.now_us = 9, .proofs.member_us[2] = 10), "query2");
    THEN(lose(2), "query0");
    THEN(show(0, 5), "query1");
    THEN(lose(1), "unavailable");
    assert_false(outcome()->receipt.is_bounded);
    GET(.now_us = 9, .proofs.member_us[2] = 9);
    THEN(REPLY(2, .status = QUO_WRONG_EPOCH), "query01");
    plan.prompt = 3;
    THEN(GET(.now_us = 9, .proofs.member_us[2] = 9), "query01");
    want.fallback = QUO_LEVEL_EVENTUAL;
    GET(.now_us = 9, .hurried = true);
    THEN(show(0, 5), "found");
    assert_int_equal(outcome()->receipt.level, QUO_LEVEL_EVENTUAL);
}

TEST(a_reply_that_no_replica_can_send_is_replaced)
{
    GET();
    THEN(show_above(0, 5, UINT64_MAX), "query2");
    GET();
    struct quo_msg_reply reply = holding(5, 0);
    reply.version.hlc++;
    THEN(reply_in(quo_coordinator_round(&c), 0, reply), "query2");
}

TEST(a_write_is_sent_into_a_new_epoch_unless_a_promise_or_its_attempts_forbid_it)
{
    plan.kind = QUO_KIND_CRDT;
    PUT(.is_new = true, .version = {9, 1});
    REPLY(0, .status = QUO_SUPERSEDED, .flags = QUO_REPLY_DURABLE);
    THEN(REPLY(1, .status = QUO_WRONG_EPOCH), "store012");
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH, .promised = {7, 1}), "");
    THEN(tell((struct quo_event){.type = QUO_EVENT_UNSENT, .members = 6, .round = effects.round}),
         "unknown");
    assert_false(outcome()->receipt.superseded || outcome()->receipt.sloppy);
    PUT(.is_new = true, .version = {9, 1}, .restarts = QUO_ATTEMPTS_MAX);
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH), "unknown");
    PUT(.restarts = QUO_ATTEMPTS_MAX);
    THEN(REPLY(0, .status = QUO_WRONG_EPOCH), "timeout");
    PUT(.is_new = true, .adds = true, .restarts = QUO_ATTEMPTS_MAX);
    tag(9);
    REPLY(0, .status = QUO_WRONG_EPOCH);
    assert_int_equal(last_effect().type, QUO_EFFECT_ANSWER);
}

TEST(a_busy_slot_is_asked_again_after_pauses_that_double_three_times)
{
    static const uint64_t moments_ms[] = {20, 60, 140, 300, 460};

    want.timeout_ms = 620;
    PUT(.is_new = true, .adds = true, .slot_of = 3);
    THEN(tag(9 << 16), "slot2");
    for (size_t i = 0; i < QUO_COUNT(moments_ms); i++) {
        THEN(REPLY(2, .status = QUO_BUSY), "");
        assert_int_equal(due_us(), moments_ms[i] * 1000);
        THEN(timer_at(due_us()), "slot2");
    }
    THEN(REPLY(2, .status = QUO_BUSY), "refused");
    PUT(.is_new = true, .adds = true, .slot_of = 4);
    THEN(tag(9), "unavailable");
}

TEST(an_addition_goes_on_only_with_the_record_of_its_slot)
{
    for (int flaw = 0; flaw <= 4; flaw++) {
        PUT(.is_new = true, .adds = true, .is_impatient = true);
        tag(9);
        struct quo_msg_reply reply = holding(5, 0);
        reply.status = flaw == 0 ? QUO_IO_ERROR : QUO_OK;
        reply.flags = flaw == 1 ? 0 : reply.flags;
        reply.record.len = flaw == 2 ? 0 : reply.record.len;
        reply.version = flaw == 3 ? QUO_VERSION_NONE : reply.version;
        THEN(reply_in(effects.round, 0, reply), flaw < 4 ? "unknown" : "store12");
    }
    assert_int_equal(due_us(), END_US);
}
