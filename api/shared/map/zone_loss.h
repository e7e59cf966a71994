/* Calculates the effect of losing all nodes of one zone. Pure. */
#ifndef QUORATE_API_CLUSTER_ZONE_LOSS_H
#define QUORATE_API_CLUSTER_ZONE_LOSS_H

#include "quorate/cluster.h"

struct quo_zone_loss {
    const char *zone; /* The name, which points into the map; "" if the map has no zones. */
    /* Partitions in which strong requests of some namespace would fail. */
    uint32_t without_quorum;
    /* Partitions in which a completed strong write may be on none of the remaining nodes. */
    uint32_t losing_writes;
};

/* Returns the effect for the zone whose loss is worst. If `planned` is set, it uses the running
 * plan's target instead of the current entries. `away` marks nodes that are already missing, by
 * index in the map, and may be NULL. */
struct quo_zone_loss quo_map_find_worst_zone_loss(const struct quo_map *map, bool planned,
                                                  const bool *away);

#endif
