/*
 * Uses the maps that the nodes keep individually, when the cluster's state has lost its quorum for
 * good. One node decides between concurrent changes: the first in the map that is not leaving. The
 * rules are in api/protocol/loss.md.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_SURVIVORS_H
#define QUORATE_CLUSTER_SURVIVORS_H

#include "proxy/service/service.h"
#include "quorate/cluster_state.h"
#include "quorate/map_snapshot.h"

/* Supports only QUO_STATE_MAP, and uses the maps' epochs as versions. */
struct quo_survivors {
    struct quo_cluster_state state;
    struct quo_service *service;
    const struct quo_map *map;              /* the service's */
    struct quo_map_snapshot *const *newest; /* The newest map that the loop has adopted. */
};

void quo_survivors_init(struct quo_survivors *survivors, struct quo_service *service,
                        const struct quo_map *map, struct quo_map_snapshot *const *newest);

#endif
