/* Tracks the partitions in which this node may have missed writes: after it starts, and after it
 * could reach fewer than half of a partition's replicas, counting itself. It has caught up once a
 * later comparison with each reachable replica has found them equal. Until then, proxies prefer
 * other nodes for reads that need only one replica. */
#ifndef QUORATE_NODE_BACKGROUND_BEHIND_H
#define QUORATE_NODE_BACKGROUND_BEHIND_H

#include "quorate/base.h"

struct quo_server;

/* Returns an array that marks each partition as behind since now, or NULL when out of memory. */
uint64_t *quo_behind_alloc_since_times(const struct quo_server *server);

/* Must be called after a replica has been marked as down. */
void quo_behind_on_replica_down(struct quo_server *server, uint64_t replica);
/* Returns whether the partition has been found equal with all replicas that can be reached, and
 * with this one they are at least half. Comparisons that began before `from_us` do not count. */
bool quo_behind_has_caught_up(const struct quo_server *server, uint32_t partition,
                              uint64_t from_us);

#endif
