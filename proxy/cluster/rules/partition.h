/* Decides one partition's entry in the next map. */
#ifndef QUORATE_CLUSTER_RULES_PARTITION_H
#define QUORATE_CLUSTER_RULES_PARTITION_H

#include "proxy/cluster/rules/move.h"

/* The strong quorums of the map's namespaces, by number of replicas. This summary saves going
 * through all namespaces for each partition. */
struct quo_move_quorums {
    uint8_t most[QUO_REPLICAS_MAX + 1];  /* the largest; 0: there is no such namespace */
    uint8_t least[QUO_REPLICAS_MAX + 1]; /* the smallest */
};

struct quo_move_quorums quo_move_min_max_quorum_sizes(const struct quo_map *map);

/* Empties the cache of the next two functions if this map has another target than the last. */
void quo_move_drop_stale_at_target_cache(const struct quo_map *map,
                                         struct quo_move_reports *reports);

/* Returns whether the partition is at its target and not moving, and caches a true result. */
bool quo_move_is_at_target(const struct quo_map *map, struct quo_move_reports *reports,
                           uint32_t partition);

/* Works like quo_move_is_at_target, but answers only from the cache. */
bool quo_move_is_cached_as_at_target(const struct quo_move_reports *reports, uint32_t partition);

/* Requires a partition that is not settled. Returns true with its next entry in *ret, except for
 * the epoch, or false with the reason for waiting in *ret_wait. */
bool quo_move_decide_next_entry(const struct quo_map *map, const struct quo_move_reports *reports,
                                const struct quo_move_quorums *quorums, uint32_t partition,
                                struct quo_entry *ret, struct quo_move_wait *ret_wait);

/* Returns whether a leaving node, which holds no partition any more, can leave the map. */
bool quo_move_may_node_leave(const struct quo_map *map, const struct quo_move_reports *reports,
                             uint32_t node);

/* Returns whether this position of the next list has a new replica. Requires place < n_next. */
static inline bool quo_move_has_new_replica_at(const struct quo_entry *entry, uint8_t place)
{
    return place >= entry->n || entry->next[place] != entry->replicas[place] ||
           (entry->growth.from != 0 && place >= entry->growth.from && place < entry->growth.to);
}

/* Returns the reports about the partition, or NULL if there are none. */
const struct quo_move_heard *quo_move_find_partition_reports(const struct quo_move_reports *reports,
                                                             uint32_t partition);

#endif
