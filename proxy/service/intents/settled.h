/* Learns up to when all atomic batches of the cluster are settled [X12]. Rings forget nothing
 * newer, because an intent on any node may still need it. */
#ifndef QUORATE_SERVICE_INTENTS_SETTLED_H
#define QUORATE_SERVICE_INTENTS_SETTLED_H

#include "proxy/service/timers/sleep.h"
#include "quorate/cluster.h"
#include "quorate/record.h"

struct quo_service;

struct quo_settled {
    struct quo_sleeper sleeper;
    uint64_t ms;     /* The earliest answer of the last survey that all nodes answered. */
    uint64_t ask_us; /* No survey begins before this monotonic time. */
};

/* Returns the time by which the rings of this namespace age, in ms, for a record of this ballot. */
uint64_t quo_settled_ring_time_ms(uint64_t settled_ms, const struct quo_namespace *ns,
                                  struct quo_version ballot);
/* Has the nodes asked again soon, if this record has entries that its ring might forget. */
void quo_settled_refresh_for(struct quo_service *service, const struct quo_namespace *ns,
                             const struct quo_record *record);

#endif
