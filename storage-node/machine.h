/* Chooses a node's share of the machine's memory and cores for settings that say "auto".
 *
 * Threads: start-up only.
 */
#ifndef QUORATE_NODE_MACHINE_H
#define QUORATE_NODE_MACHINE_H

#include "api/shared/runtime/machine.h"
#include "storage-node/settings.h"

/* The settings of these names, with a number in place of each "auto". */
struct quo_node_sizes {
    uint64_t memory_bytes, record_cache_bytes, cache_bytes, write_buffer_bytes;
    uint32_t reader_threads, compaction_threads;
};

struct quo_node_sizes quo_machine_choose_sizes(struct quo_machine machine,
                                               const struct quo_node_settings *settings);

#endif
