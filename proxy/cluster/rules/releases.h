/* Whether all proxies and nodes understand the map that a plan begins with: one of an older release
 * would refuse it, and not learn where partitions are. Pure.
 */
#ifndef QUORATE_CLUSTER_RULES_RELEASES_H
#define QUORATE_CLUSTER_RULES_RELEASES_H

#include "proxy/cluster/rules/plan.h"
#include "quorate/gauge.h"

/* Of a node that answers, and whose release does not say what its peers know. */
#define QUO_RELEASE_SAYS_NOTHING 0u

/* Returns what a node says as QUO_GAUGE_OLDEST_PEER, QUO_RELEASE_SAYS_NOTHING, or QUO_GAUGE_UNKNOWN
 * if it does not answer. `takes_writes`: another gauge, which earlier releases know as well. */
uint64_t quo_release_known(uint64_t oldest_peer, uint64_t takes_writes);

/* `map`: in force; `next`: with which the plan begins; `known`: of each node of `next`, as above.
 * Returns FINE; or OLD_RELEASE or SILENT_NODE, with a sentence in `why` that names the node. */
enum quo_plan_fault quo_releases_check(const struct quo_map *map, const struct quo_map *next,
                                       const uint64_t *known, char *why, size_t why_size);

#endif
