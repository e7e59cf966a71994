/*
 * Tracks the nodes' clocks from their replies, to compare them with our own. Pure.
 *
 * Threads: any; all loops of a process share one instance.
 */
#ifndef QUORATE_SERVICE_NODE_CLOCKS_H
#define QUORATE_SERVICE_NODE_CLOCKS_H

#include <stdatomic.h>

#include "quorate/base.h"
#include "quorate/limits.h"

/* Zero-initialise. */
struct quo_node_clocks {
    /* By index in the map, the node's wall clock (ms) when our monotonic clock read 0; 0 if
     * unknown. This form stays valid when our own wall clock is corrected. */
    _Atomic uint64_t zero_ms[QUO_NODES_MAX];
};

/* The node's clock read `node_ms` at `mono_us`. */
void quo_node_clocks_record_time(struct quo_node_clocks *clocks, uint64_t node, uint64_t node_ms,
                                 uint64_t mono_us);
/* Sets *ret_ms to how far the node's clock is ahead of ours, which reads wall_ms at mono_us.
 * Returns false if the node's clock is unknown. */
bool quo_node_clocks_get_offset(const struct quo_node_clocks *clocks, uint32_t node,
                                uint64_t wall_ms, uint64_t mono_us, int64_t *ret_ms);
/* Finds a clock to use if ours, which reads wall_ms at mono_us, is behind. It is behind if more
 * than half of the known clocks of the first `count` nodes are over QUO_SKEW_MAX_MS ahead, each
 * counted with its node's vote. Returns what the earliest of those read when our monotonic clock
 * read 0, or 0 if ours is not behind. */
uint64_t quo_node_clocks_base_ms_if_we_lag(const struct quo_node_clocks *clocks, uint32_t count,
                                           const uint16_t *votes, uint64_t wall_ms,
                                           uint64_t mono_us);

#endif
