/* Namespaces that clients cannot reach (quo_map_namespace). One holds the cluster's own state, and
 * is added to the map by the cluster's first change. The others are removed namespaces, which stay
 * in the map under a reserved name so that every node learns to drop their records. */
#ifndef QUORATE_OWN_NAMESPACE_H
#define QUORATE_OWN_NAMESPACE_H

#include "quorate/cluster.h"

#define QUO_CLUSTER_NAMESPACE "_cluster"
#define QUO_REMOVED_NAMESPACE "_removed-" /* followed by its id */

/* A node answers QUO_REMOVED to a proxy's request for a removed namespace, unless this bit is added
 * to the request's kind. The bit says that the request serves no client of that namespace: it
 * settles a key there, or looks up what that key has decided for an atomic batch [C8]. */
#define QUO_KIND_SETTLES_REMOVED 0x80u

/* Returns whether this is the cluster's own namespace or a removed one. */
static inline bool quo_namespace_is_hidden(const struct quo_namespace *ns)
{
    return ns->name[0] == '_';
}
static inline bool quo_namespace_is_removed(const struct quo_namespace *ns)
{
    return quo_namespace_is_hidden(ns) &&
           memcmp(ns->name, QUO_REMOVED_NAMESPACE, sizeof QUO_REMOVED_NAMESPACE - 1) == 0;
}
/* Renames the namespace to mark it as removed. */
void quo_namespace_remove(struct quo_namespace *ns);

/* Returns the cluster's own namespace, borrowed from the map, or NULL if there is none. */
const struct quo_namespace *quo_map_cluster_namespace(const struct quo_map *map);

#endif
