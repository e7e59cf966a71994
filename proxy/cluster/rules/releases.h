/* Checks that all proxies and nodes understand the map that starts a plan. An older release would
 * refuse the map, and lose track of partitions. Pure. */
#ifndef QUORATE_CLUSTER_RULES_RELEASES_H
#define QUORATE_CLUSTER_RULES_RELEASES_H

#include "proxy/cluster/rules/plan.h"
#include "quorate/gauge.h"

/* Stands for a node that answers, but is too old to report the versions of its peers. */
#define QUO_RELEASE_SAYS_NOTHING 0u

/* Returns the node's QUO_GAUGE_OLDEST_PEER, or QUO_RELEASE_SAYS_NOTHING, or QUO_GAUGE_UNKNOWN if it
 * does not answer. `takes_writes` is a gauge that older releases report too. */
uint64_t quo_release_oldest_peer_version(uint64_t oldest_peer, uint64_t takes_writes);

/* `map` is the current map and `next` starts the plan. `known` has quo_release_oldest_peer_version
 * for each node of `next`. Returns FINE, or OLD_RELEASE or SILENT_NODE with a message that names
 * the node.
 */
enum quo_plan_fault quo_releases_check_plan_support(const struct quo_map *map,
                                                    const struct quo_map *next,
                                                    const uint64_t *known, char *why,
                                                    size_t why_size);

/* Returns whether some process is too old for the map that is in force, with such a message. */
bool quo_releases_is_any_too_old(const struct quo_map *map, const uint64_t *known, char *why,
                                 size_t why_size);

#endif
