/* A proxy with a zone decides from its round trips to the replicas where to send an early
 * accept, and whether a quorum is far away (api/protocol/distance.md).
 *
 * Pure.
 */
#ifndef QUORATE_COORDINATOR_DISTANCE_H
#define QUORATE_COORDINATOR_DISTANCE_H

#include "proxy/coordinator/plan.h"

/* The round trips of QUERY and PREP to one node. Both are 0 until one has been measured. */
struct quo_distance {
    uint32_t usual_us; /* This average includes the time that requests wait in queues. */
    uint32_t least_us; /* This is about the shortest recent one, so load hardly affects it. */
};

void quo_distance_record_round_trip(struct quo_distance *distance, uint64_t us);

/* Sets `early` and `far_us` of a plan that has been ordered. `distances` is indexed by member,
 * and `local` has the reachable members in the proxy's zone. */
void quo_distance_set_plan_latency_hints(struct quo_plan *plan,
                                         const struct quo_distance *distances, quo_members local);

#endif
