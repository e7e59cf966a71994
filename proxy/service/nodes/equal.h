/* Learns when all replicas were last found equal, so that sessions can stop asking all of them for
 * what was once on a single one (api/protocol/tokens.md). See quo_service_equal_ms. */
#ifndef QUORATE_SERVICE_NODES_EQUAL_H
#define QUORATE_SERVICE_NODES_EQUAL_H

#include "quorate/base.h"

struct quo_plan;
struct quo_service;

struct quo_equal_moment {
    uint64_t ms;      /* The wall clock, as the nodes have reported it; 0: it is not known. */
    uint64_t ask_us;  /* No request begins a survey before this monotonic time. */
    uint64_t poll_us; /* The next survey without a request is due then. */
};

/* Begins that survey if the distance of a replica is unknown, since its replies measure that too.
 * The acks of a write cannot, because they wait for disks. */
void quo_equal_measure_distances(struct quo_service *service, const struct quo_plan *plan);

#endif
