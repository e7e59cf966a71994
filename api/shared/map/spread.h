/* Spreads the replicas of a key over zones. They are dealt out in rounds, one to each zone that has
 * nodes left. So no zone gets a second replica while another could get its first, nor a third while
 * another could get its second. Pure. */
#ifndef QUORATE_API_CLUSTER_SPREAD_H
#define QUORATE_API_CLUSTER_SPREAD_H

#include "quorate/cluster.h"

/* A zone. Its number is its index in the list plus 1. */
struct quo_zone {
    uint32_t nodes; /* The number of staying nodes. */
    /* For each n, these say how many of a key's first n replicas the zone must have, and may
     * have. */
    uint8_t least[QUO_REPLICAS_MAX + 1], most[QUO_REPLICAS_MAX + 1];
    /* The rest is for quo_balance_replicas, and counts the replicas of all partitions together. */
    uint32_t held, held_least, held_most;
    uint64_t share;
    bool is_settled; /* Its share is fixed at `held_least` or `held_most`. */
    uint8_t faults;  /* The faults of the current list if a node of this zone is put in. */
};

struct quo_spread {
    struct quo_zone *zones;
    uint32_t zone_count;
    uint8_t replicas;
    uint8_t sizes; /* A bit for each n of a namespace: the first n replicas are spread too. */
    uint16_t least[QUO_REPLICAS_MAX + 1]; /* By n, the sum of `least` over all zones. */
};

/* Writes the number of each node's zone; a node without one is alone in its own. Returns how many
 * zones there are. */
uint32_t quo_map_assign_zone_numbers(const struct quo_map *map, uint16_t ret[QUO_NODES_MAX]);

/* Returns the spread for this number of replicas, and fills in `zones`. The caller owns `zones`,
 * which needs one element per node. `numbers` comes from quo_map_assign_zone_numbers. */
struct quo_spread quo_spread_make_zone_rules(const struct quo_map *map, uint8_t replicas,
                                             const uint16_t *numbers, struct quo_zone *zones);

/* Counts the partitions whose replicas are not spread as well as the map's zones allow. */
uint32_t quo_map_count_ill_spread_partitions(const struct quo_map *map);

/* Two nodes that have the same host, and replicas of the same partition. They point into the map,
 * and are NULL if there are none. */
struct quo_shared_machine {
    const struct quo_node_info *one, *other;
};

/* Looks in the entries, or in the running plan's target if `planned` is set. */
struct quo_shared_machine quo_map_find_shared_machine(const struct quo_map *map, bool planned);
/* Likewise, but only among nodes that quorate join has started together (machines.h). */
struct quo_shared_machine quo_map_find_shared_joined_machine(const struct quo_map *map,
                                                             bool planned);

/* Returns whether the staying nodes are on several machines, but have no zones that would keep a
 * key's replicas apart. A map with a loopback address can work on only one machine. */
bool quo_map_has_machines_without_zones(const struct quo_map *map);

/* Sets `least` and `most` of all zones. Requires each zone's `nodes` and the rest of *spread. */
void quo_spread_set_zone_bounds(struct quo_spread *spread);

/* Returns how many replicas of a key are surplus in one zone or missing from another; 0 means the
 * best possible spread. `zones` has the number of each replica's zone. */
uint32_t quo_spread_count_zone_violations(const struct quo_spread *spread, const uint16_t *zones);

#endif
