/* What becomes of one partition in the next map. */
#ifndef QUORATE_CLUSTER_RULES_PARTITION_H
#define QUORATE_CLUSTER_RULES_PARTITION_H

#include "proxy/cluster/rules/move.h"

/* Strong quorums of the map's namespaces, by their number of replicas. Namespaces are many, these
 * are few. */
struct quo_move_quorums {
    uint8_t most[QUO_REPLICAS_MAX + 1];  /* the largest; 0: there is no such namespace */
    uint8_t least[QUO_REPLICAS_MAX + 1]; /* the smallest */
};

struct quo_move_quorums quo_move_quorums_of(const struct quo_map *map);

/* Whether the partition is at rest, with the replicas that it should have. */
bool quo_move_is_settled(const struct quo_map *map, struct quo_move_reports *reports,
                         uint32_t partition);

/* Likewise, as far as it was found out before. */
bool quo_move_was_settled(const struct quo_map *map, const struct quo_move_reports *reports,
                          uint32_t partition);

/* Returns true if the entry of the partition, which is not settled, changes to *ret (but for its
 * epoch); else *ret_wait says why it does not. */
bool quo_move_decide(const struct quo_map *map, const struct quo_move_reports *reports,
                     const struct quo_move_quorums *quorums, uint32_t partition,
                     struct quo_entry *ret, struct quo_move_wait *ret_wait);

/* Whether a leaving node, which holds no partition any more, can leave the map. */
bool quo_move_may_leave(const struct quo_map *map, const struct quo_move_reports *reports,
                        uint32_t node);

/* Whether somebody comes to this place of the next list; requires that it has so many. */
static inline bool quo_move_comes(const struct quo_entry *entry, uint8_t place)
{
    return place >= entry->n || entry->next[place] != entry->replicas[place];
}

/* What was heard of the partition; NULL: nothing. */
const struct quo_move_heard *quo_move_heard_of(const struct quo_move_reports *reports,
                                               uint32_t partition);

#endif
