#include "proxy/service/timers/stopwatch.h"

/* A request that leaves this much later than another of its round was sent in that one's place. */
#define STAND_IN_US 900u

static inline void count_wait(struct quo_stopwatch *watch, const struct quo_plan *plan,
                              uint8_t member, uint64_t now_us)
{
    const uint64_t us = now_us - watch->asked_us[member];

    if (us >= watch->longest.us && member < plan->count && plan->peer[member] < QUO_NODES_MAX)
        watch->longest = quo_waited(plan->peer[member], us, watch->quickest_us);
}

static void count_silent(struct quo_stopwatch *watch, const struct quo_plan *plan,
                         uint64_t asked_by_us, uint64_t now_us)
{
    for (uint8_t i = 0; watch->silent >> i != 0; i++)
        if (quo_members_has(watch->silent, i) && watch->asked_us[i] <= asked_by_us)
            count_wait(watch, plan, i, now_us);
}

void quo_stopwatch_stop(struct quo_stopwatch *watch, const struct quo_plan *plan, uint8_t member,
                        uint16_t round, uint64_t now_us)
{
    if (round != watch->round || !quo_members_has(watch->asked, member))
        return;
    const uint64_t asked_us = watch->asked_us[member];
    watch->quickest_us = QUO_MIN(watch->quickest_us, now_us - asked_us);
    watch->silent &= (quo_members)~QUO_MEMBER(member);
    count_wait(watch, plan, member, now_us);
    /* A member whose stand-in has answered may never be heard, but it has caused the delay. */
    if (asked_us >= watch->begun_us + STAND_IN_US)
        count_silent(watch, plan, asked_us - STAND_IN_US, now_us);
}

void quo_stopwatch_give_up(struct quo_stopwatch *watch, const struct quo_plan *plan,
                           uint64_t now_us)
{
    count_silent(watch, plan, now_us, now_us);
}
