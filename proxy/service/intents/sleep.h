/* Jobs that wait for a moment: for their turn, or before they look again. */
#ifndef QUORATE_SERVICE_INTENTS_SLEEP_H
#define QUORATE_SERVICE_INTENTS_SLEEP_H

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
    uint64_t next_us; /* nobody is to be woken before; only with `first` */
};

/* `wake` is called once, at that monotonic time. Requires one that does not sleep. */
void quo_sleeper_add(struct quo_sleepers *sleepers, struct quo_sleeper *sleeper, uint64_t until_us,
                     void (*wake)(struct quo_sleeper *sleeper));
/* No-op for one that does not sleep. */
void quo_sleep_end(struct quo_sleepers *sleepers, struct quo_sleeper *sleeper);

/* UINT64_MAX: nobody sleeps. */
uint64_t quo_sleep_deadline(const struct quo_sleepers *sleepers);
void quo_sleep_expire(struct quo_sleepers *sleepers, uint64_t mono_us);

#endif
