/* Finds the node for which an operation or a scan has waited longest. Pure. */
#ifndef QUORATE_SERVICE_TIMERS_STOPWATCH_H
#define QUORATE_SERVICE_TIMERS_STOPWATCH_H

#include "proxy/coordinator/plan.h"

/* Zero-initialise. */
struct quo_stopwatch {
    struct quo_waited longest; /* This covers all rounds, and the rest only the last. */
    uint16_t round;
    quo_members asked, silent;
    uint64_t begun_us;
    uint64_t quickest_us; /* The quickest reply took so long; UINT64_MAX if none has come. */
    uint64_t asked_us[QUO_MEMBERS_MAX]; /* Only those of `asked` are valid. */
};

/* Call this when a request has left for a member of the plan. */
static inline void quo_stopwatch_start(struct quo_stopwatch *watch, uint8_t member, uint16_t round,
                                       uint64_t now_us)
{
    if (watch->round != round || watch->asked == 0) {
        watch->asked = watch->silent = 0;
        watch->round = round;
        watch->begun_us = now_us;
        watch->quickest_us = UINT64_MAX;
    }
    watch->asked |= QUO_MEMBER(member);
    watch->silent |= QUO_MEMBER(member);
    watch->asked_us[member] = now_us;
}

/* Call this for each reply that comes before the answer. Those of earlier rounds are ignored. */
void quo_stopwatch_stop(struct quo_stopwatch *watch, const struct quo_plan *plan, uint8_t member,
                        uint16_t round, uint64_t now_us);
/* Call this when the time is up, so that the members that are still silent count. */
void quo_stopwatch_give_up(struct quo_stopwatch *watch, const struct quo_plan *plan,
                           uint64_t now_us);

#endif
