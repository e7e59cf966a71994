/* Keeps the extra write buffer (engine.h) from doing harm. It is flushed early if it holds too many
 * records, and given up until the next start when the disk fills.
 *
 * Threads: each function names its own.
 */
#ifndef QUORATE_NODE_ENGINE_BUFFER_ROCKSDB_H
#define QUORATE_NODE_ENGINE_BUFFER_ROCKSDB_H

#include <stdatomic.h>

#include "storage-node/engine/rocksdb/database_rocksdb.h"

struct quo_write_buffer {
    uint64_t base_bytes; /* as write_buffer_bytes in the options */
    atomic_bool has_extra, must_shrink, is_flush_due;
};

/* The loop calls this with the disk's free bytes beyond the reserve, and beyond the last third of
 * it. Returns whether a flush is due. */
bool quo_write_buffer_check(struct quo_write_buffer *buffer, const struct quo_database *database,
                            uint64_t beyond_reserve, uint64_t beyond_floor);

/* The keeper calls this with an open database. It waits for the flush. */
void quo_write_buffer_flush_if_due(struct quo_write_buffer *buffer, struct quo_database *database);

#endif
