/* The rules by which a plan gives a namespace more replicas (api/protocol/growing.md). Pure. */
#ifndef QUORATE_CLUSTER_RULES_GROWTH_H
#define QUORATE_CLUSTER_RULES_GROWTH_H

#include "proxy/cluster/rules/namespace_spec.h"

/* Returns the namespace that the request names, or NULL. It finds the cluster's own only for a
 * request that sets nothing but n. */
const struct quo_namespace *quo_ns_growth_find_namespace(const struct quo_map *map,
                                                         const struct quo_namespace_spec *spec);

/* Returns whether the request asks for a growth, or repeats the request for the one under way. */
bool quo_ns_growth_is_requested(const struct quo_map *map, const struct quo_namespace_spec *spec);

/* Checks such a request. Returns QUO_OK and, in *ret_rest, the request without its n, rs and ws; or
 * QUO_INVALID with a message in `why`. */
enum quo_status quo_ns_growth_check_request(const struct quo_map *map,
                                            const struct quo_namespace_spec *spec,
                                            struct quo_namespace_spec *ret_rest, char *why,
                                            size_t why_size);

/* Returns the growth for the joint entry that follows `entry`. Requires a growing namespace. */
struct quo_growth quo_ns_growth_for_joint_entry(const struct quo_map *map,
                                                const struct quo_entry *entry);

/* Removes a growth that has not ended from the entry, and returns whether there was one. */
bool quo_ns_growth_remove_from_entry(struct quo_entry *entry);

/* These end or cancel the growth in all entries, which get the epoch of `next` [K8]. The first
 * requires that every partition is filled. */
void quo_ns_growth_commit_in_map(struct quo_map *next);
void quo_ns_growth_cancel_in_map(struct quo_map *next);

#endif
