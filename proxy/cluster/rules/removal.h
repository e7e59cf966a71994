/* Decides whether a removed namespace is out of service. Nodes that have not heard of the removal
 * still serve it to proxies that have not heard of it either (api/protocol/maps.md). Pure. */
#ifndef QUORATE_CLUSTER_RULES_REMOVAL_H
#define QUORATE_CLUSTER_RULES_REMOVAL_H

#include "proxy/cluster/rules/plan.h"

/* Returns how many namespaces of the map have been removed. */
uint32_t quo_removal_count_removed_ns(const struct quo_map *map);

/* Returns whether the nodes that may not know of its removal form a strong read or write quorum of
 * the namespace in some partition. `informed`: by index in the map, whether the node knows of
 * it. */
bool quo_removal_is_unknown_to_quorum(const struct quo_map *map, const struct quo_namespace *ns,
                                      const bool *informed);

/* [C9] Whether a namespace may be added to the map. `informed`: by index in the map, whether the
 * node knows of all its removals. Returns FINE, or SILENT_NODE with a sentence in `why` that names
 * the other nodes. */
enum quo_plan_fault quo_removal_check_new_namespace(const struct quo_map *map, const bool *informed,
                                                    char *why, size_t why_size);

#endif
