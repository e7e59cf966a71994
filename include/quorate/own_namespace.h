/* The namespace in which the cluster keeps its own state: its first change adds it to the map, and
 * no client reaches it (quo_map_namespace). Nor those that were removed, which stay in the map
 * under a name of their own, so that every node learns to drop their records.
 */
#ifndef QUORATE_OWN_NAMESPACE_H
#define QUORATE_OWN_NAMESPACE_H

#include "quorate/cluster.h"

#define QUO_CLUSTER_NAMESPACE "_cluster"
#define QUO_REMOVED_NAMESPACE "_removed-" /* followed by its id */

/* Whether it is the cluster's own, or removed. */
static inline bool quo_namespace_is_hidden(const struct quo_namespace *ns)
{
    return ns->name[0] == '_';
}
static inline bool quo_namespace_is_removed(const struct quo_namespace *ns)
{
    return quo_namespace_is_hidden(ns) &&
           memcmp(ns->name, QUO_REMOVED_NAMESPACE, sizeof QUO_REMOVED_NAMESPACE - 1) == 0;
}
/* Gives it the name of one that is removed. */
void quo_namespace_remove(struct quo_namespace *ns);

/* Returns NULL when there is none. Borrowed from the map. */
const struct quo_namespace *quo_map_cluster_namespace(const struct quo_map *map);

#endif
