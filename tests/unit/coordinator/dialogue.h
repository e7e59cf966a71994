/* Drives one coordinator, for the options and loops that a transcript has no words for. Each event
 * returns its effects as text: "acc01" is an ACC to members 0 and 1, and "found" is an answer. */
#ifndef QUORATE_TESTS_COORDINATOR_DIALOGUE_H
#define QUORATE_TESTS_COORDINATOR_DIALOGUE_H

#include "proxy/coordinator/coordinator.h"
#include "quorate/record.h"
#include "tests/support/test.h"

#define THEN(event, expected) assert_string_equal(event, expected)
#define REPLY(member, ...)                                                                         \
    reply_in(quo_coordinator_round(&c), member, (struct quo_msg_reply){__VA_ARGS__})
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

static inline const struct quo_outcome *outcome(void)
{
    return quo_coordinator_outcome(&c);
}

static inline const char *tell(struct quo_event event)
{
    static const char *const verdicts[] = {"",        "found",       "absent",
                                           "written", "unavailable", "timeout",
                                           "refused", "declined",    "unsatisfied"};
    /* In the order of their types; those with a mark go to a member. */
    static const char *const names[] = {"",        "@query",  "@store",  "@slot", "",
                                        "hedge",   "correct", "trust",   "tag",   "@prep",
                                        "@acc",    "apply",   "@recall", "@note", "remember",
                                        "forward", "",        "repair",  ""};
    static char text[256];
    size_t len = 0;

    event.now_us = now_us;
    quo_coordinator_step(&c, &event, &effects);
    for (const struct quo_effect *e = effects.list; e < effects.list + effects.count; e++) {
        const char *name = names[e->type];
        if (e->type == QUO_EFFECT_ANSWER)
            name = outcome()->effect == QUO_UNKNOWN ? "unknown" : verdicts[outcome()->verdict];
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
    return effects.list[effects.count - 1];
}

static inline const char *start_operation(void)
{
    now_us = 0;
    return tell((struct quo_event){.type = QUO_EVENT_START});
}

/* With WRONG_EPOCH, the newer plan is `plan` as it is now. */
static inline const char *reply_in(uint16_t round, uint8_t member, struct quo_msg_reply reply)
{
    return tell((struct quo_event){.type = QUO_EVENT_REPLY,
                                   .member = member,
                                   .round = round,
                                   .reply = &reply,
                                   .note = note,
                                   .newer = reply.status == QUO_WRONG_EPOCH ? &plan : NULL});
}

/* Returns a reply with a record that is on disk. */
static inline struct quo_msg_reply holding(uint64_t hlc, uint64_t floor)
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

static inline const char *show_above(uint8_t member, uint64_t hlc, uint64_t floor)
{
    return reply_in(quo_coordinator_round(&c), member, holding(hlc, floor));
}

static inline const char *show(uint8_t member, uint64_t hlc)
{
    return show_above(member, hlc, 0);
}

static inline const char *ack(uint8_t member)
{
    return REPLY(member, .flags = QUO_REPLY_DURABLE);
}

static inline const char *lose(uint8_t member)
{
    return tell((struct quo_event){
        .type = QUO_EVENT_FAILED, .member = member, .round = quo_coordinator_round(&c)});
}

static inline const char *timer_at(uint64_t us)
{
    now_us = us;
    return tell((struct quo_event){.type = QUO_EVENT_TIMER});
}

static inline uint64_t due_us(void)
{
    return quo_coordinator_deadline(&c);
}

static inline const char *tag(uint64_t hlc)
{
    return tell((struct quo_event){.type = QUO_EVENT_TAGGED, .tag = {hlc, 1}});
}

static inline const char *decide(enum quo_decision decision)
{
    return tell((struct quo_event){.type = QUO_EVENT_APPLIED, .decision = decision, .notes = 2});
}

#endif
