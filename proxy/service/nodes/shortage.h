/* Counts the partitions with too few reachable replicas for strong requests. Each namespace has its
 * own quorums, so one may lack them while all others work. Pure. */
#ifndef QUORATE_SERVICE_SHORTAGE_H
#define QUORATE_SERVICE_SHORTAGE_H

#include "quorate/cluster.h"

struct quo_shortage {
    uint32_t partitions; /* Partitions that lack a quorum for some namespace. */
    /* below[n][need] counts the partitions in which fewer than `need` of the first n replicas are
     * reachable. There are far fewer such pairs than namespaces. */
    uint32_t below[QUO_REPLICAS_MAX + 1][QUO_REPLICAS_MAX + 1];
};

/* Returns how many partitions lack a quorum of this namespace. */
static inline uint32_t quo_shortage_partitions_without_quorum(const struct quo_shortage *shortage,
                                                              const struct quo_namespace *ns)
{
    return shortage->below[ns->n][QUO_MAX(ns->rs, ns->ws)];
}

#endif
