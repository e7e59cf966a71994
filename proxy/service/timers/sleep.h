/* One-shot timers for jobs, for example to limit the wait for a turn or to pause before a retry. */
#ifndef QUORATE_SERVICE_TIMERS_SLEEP_H
#define QUORATE_SERVICE_TIMERS_SLEEP_H

#include "quorate/base.h"

/* Embedded in its owner; all zero at first. */
struct quo_sleeper {
    struct quo_sleeper *next, *previous;
    bool sleeps;
    uint64_t until_us;
    void (*wake)(struct quo_sleeper *sleeper);
};

struct quo_sleepers {
    struct quo_sleeper *first;
    uint32_t count;
    uint64_t next_us; /* No sleeper is due before this. Valid only if `first` is set. */
};

/* Calls `wake` once, at this monotonic time. Requires a sleeper that is not already waiting. */
void quo_sleeper_add(struct quo_sleepers *sleepers, struct quo_sleeper *sleeper, uint64_t until_us,
                     void (*wake)(struct quo_sleeper *sleeper));
/* Cancels the timer. No-op if the sleeper is not waiting. */
void quo_sleeper_cancel(struct quo_sleepers *sleepers, struct quo_sleeper *sleeper);

/* Returns when quo_sleep_wake_due must next be called, or UINT64_MAX if no sleeper waits. */
uint64_t quo_sleep_deadline(const struct quo_sleepers *sleepers);
void quo_sleep_wake_due(struct quo_sleepers *sleepers, uint64_t mono_us);

#endif
