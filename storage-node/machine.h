/* What a node takes of its machine where its settings say "auto".
 *
 * Threads: start-up only.
 */
#ifndef QUORATE_NODE_MACHINE_H
#define QUORATE_NODE_MACHINE_H

#include "storage-node/settings.h"

struct quo_machine {
    uint64_t memory_bytes;
    uint32_t cores;
};

/* The settings of these names, with a number in place of each "auto". */
struct quo_node_sizes {
    uint64_t memory_bytes, record_cache_bytes, cache_bytes;
    uint32_t reader_threads, compaction_threads;
};

/* What this process may use. `root` stands before the paths of /proc and /sys; "" but in tests. */
struct quo_machine quo_machine_measure(const char *root);

struct quo_node_sizes quo_machine_share(struct quo_machine machine,
                                        const struct quo_node_settings *settings);

#endif
