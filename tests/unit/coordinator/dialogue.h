/* Drives one coordinator, for the options and loops that a transcript has no words for. Each event
 * returns its effects as text: "acc01" is an ACC to members 0 and 1, and "found" is an answer. */
#ifndef QUORATE_TESTS_COORDINATOR_DIALOGUE_H
#define QUORATE_TESTS_COORDINATOR_DIALOGUE_H

#include "proxy/coordinator/coordinator.h"
#include "quorate/record.h"
#include "tests/support/test.h"

#define THEN(event, expected) assert_string_equal(event, expected)
#define REPLY(member, ...)                                                                         \
    reply_in_round(quo_coordinator_round(&c), member, (struct quo_msg_reply){__VA_ARGS__})
enum { END_US = 1000000 };

static struct quo_coordinator c;
static struct quo_plan plan;
static struct quo_consistency want;
static struct quo_effects effects;
static uint64_t now_us;
static uint16_t note; /* The entry that replies to a NOTE are about. */

static int reset_dialogue(void **state)
{
    static const struct quo_namespace ns = {.kind = QUO_KIND_MIXED, .n = 3, .rs = 2, .ws = 2};
    static const struct quo_entry entry = {
        .epoch = 1, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {1, 2, 3}};

    (void)state;
    quo_plan_init(&plan, &entry, &ns);
    want = quo_strong_consistency(&ns, END_US / 1000);
    note = 0;
    return 0;
}

AROUND_EACH_TEST(reset_dialogue, NULL);

static inline const struct quo_outcome *last_outcome(void)
{
    return quo_coordinator_outcome(&c);
}

static inline const char *send_event(struct quo_event event)
{
    static const char *const verdicts[QUO_VERDICTS] = {
        [QUO_VERDICT_FOUND] = "found",       [QUO_VERDICT_ABSENT] = "absent",
        [QUO_VERDICT_WRITTEN] = "written",   [QUO_VERDICT_UNAVAILABLE] = "unavailable",
        [QUO_VERDICT_TIMEOUT] = "timeout",   [QUO_VERDICT_REFUSED] = "refused",
        [QUO_VERDICT_DECLINED] = "declined", [QUO_VERDICT_UNSATISFIED] = "unsatisfied",
    };
    /* Effects with an @ go to a member, and those without a name are left out. */
    static const char *const names[] = {
        [QUO_EFFECT_QUERY] = "@query",
        [QUO_EFFECT_STORE] = "@store",
        [QUO_EFFECT_SLOT] = "@slot",
        [QUO_EFFECT_KEEP] = "",
        [QUO_EFFECT_HEDGE] = "hedge",
        [QUO_EFFECT_CORRECT_CLOCK] = "correct",
        [QUO_EFFECT_TRUST_CLOCK] = "trust",
        [QUO_EFFECT_TAG] = "tag",
        [QUO_EFFECT_PREP] = "@prep",
        [QUO_EFFECT_ACC] = "@acc",
        [QUO_EFFECT_APPLY] = "apply",
        [QUO_EFFECT_RECALL] = "@recall",
        [QUO_EFFECT_NOTE] = "@note",
        [QUO_EFFECT_REMEMBER] = "remember",
        [QUO_EFFECT_FORWARD] = "forward",
        [QUO_EFFECT_ANSWER] = "",
        [QUO_EFFECT_REPAIR] = "repair",
        [QUO_EFFECT_HINT] = "",
        [QUO_EFFECT_ASK_ADOPTION] = "adoption",
    };
    static char text[256];
    size_t len = 0;

    event.now_us = now_us;
    quo_coordinator_step(&c, &event, &effects);
    for (const struct quo_effect *e = effects.list; e < effects.list + effects.count; e++) {
        const char *name = names[e->type];
        if (e->type == QUO_EFFECT_ANSWER)
            name = last_outcome()->effect == QUO_UNKNOWN ? "unknown"
                                                         : verdicts[last_outcome()->verdict];
        if (*name != '\0' && (e == effects.list || e[-1].type != e->type))
            len += (size_t)snprintf(text + len, sizeof text - len, " %s", name + (*name == '@'));
        if (*name == '@')
            text[len++] = (char)('0' + e->member);
    }
    text[len] = '\0';
    return text + (len > 0);
}

static inline struct quo_effect last_effect(void)
{
    assert_true(effects.count > 0);
    return effects.list[effects.count - 1];
}

static inline const char *start_operation(void)
{
    now_us = 0;
    return send_event((struct quo_event){.type = QUO_EVENT_START});
}

/* With WRONG_EPOCH, the newer plan is `plan` as it is now. */
static inline const char *reply_in_round(uint16_t round, uint8_t member, struct quo_msg_reply reply)
{
    return send_event((struct quo_event){.type = QUO_EVENT_REPLY,
                                         .member = member,
                                         .round = round,
                                         .reply = &reply,
                                         .note = note,
                                         .newer = reply.status == QUO_WRONG_EPOCH ? &plan : NULL});
}

/* Returns a reply with a record that is on disk. */
static inline struct quo_msg_reply make_reply(uint64_t hlc, uint64_t floor)
{
    static uint8_t bytes[64];
    const struct quo_record record = {.flags = QUO_RECORD_BLIND, .version = {hlc, 1}};
    const uint64_t promised = c.type == QUO_COORDINATOR_RMW ? c.rmw.ballot.hlc : 0;

    quo_record_encode(&record, bytes);
    return (struct quo_msg_reply){.flags = QUO_REPLY_DURABLE | QUO_REPLY_VALUE,
                                  .version = record.version,
                                  .promised = {promised, promised != 0},
                                  .floor = {floor, floor != 0},
                                  .record = quo_slice(bytes, quo_record_size(&record))};
}

/* The member replies with a record of this version, and with this floor. */
static inline const char *show_with_floor(uint8_t member, uint64_t hlc, uint64_t floor)
{
    return reply_in_round(quo_coordinator_round(&c), member, make_reply(hlc, floor));
}

static inline const char *show_record(uint8_t member, uint64_t hlc)
{
    return show_with_floor(member, hlc, 0);
}

static inline const char *send_ack(uint8_t member)
{
    return REPLY(member, .flags = QUO_REPLY_DURABLE);
}

static inline const char *lose_member(uint8_t member)
{
    return send_event((struct quo_event){
        .type = QUO_EVENT_FAILED, .member = member, .round = quo_coordinator_round(&c)});
}

static inline const char *timer_at(uint64_t us)
{
    now_us = us;
    return send_event((struct quo_event){.type = QUO_EVENT_TIMER});
}

static inline uint64_t due_us(void)
{
    return quo_coordinator_deadline(&c);
}

static inline const char *give_tag(uint64_t hlc)
{
    return send_event((struct quo_event){.type = QUO_EVENT_TAGGED, .tag = {hlc, 1}});
}

/* The change comes to this decision. With NOTE, it has two entries to note. */
static inline const char *decide_change(enum quo_decision decision)
{
    return send_event(
        (struct quo_event){.type = QUO_EVENT_APPLIED, .decision = decision, .notes = 2});
}

#endif
