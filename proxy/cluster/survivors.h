/* The newest map as the nodes themselves keep it, for when the state of the cluster has lost its
 * quorum for good. One node decides which of two changes at once takes effect: the first in the map
 * that stays. The rules are in api/protocol/moves.md, "After the loss of a majority".
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_SURVIVORS_H
#define QUORATE_CLUSTER_SURVIVORS_H

#include "proxy/service/service.h"
#include "quorate/cluster_state.h"
#include "quorate/map_snapshot.h"

/* Keeps QUO_STATE_MAP alone; its versions are the epochs of maps. */
struct quo_survivors {
    struct quo_cluster_state state;
    struct quo_service *service;
    const struct quo_map *map;              /* the service's */
    struct quo_map_snapshot *const *newest; /* the newest that the loop has followed */
};

void quo_survivors_init(struct quo_survivors *survivors, struct quo_service *service,
                        const struct quo_map *map, struct quo_map_snapshot *const *newest);

#endif
