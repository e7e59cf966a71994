/* Bounds how long deleted and replaced data stays in a store's files. At intervals it has all
 * tables rewritten, retires the write-ahead log, and drops old entries from the list of changes.
 *
 * RocksDB's options ttl and periodic_compaction_seconds cannot promise that: it looks at them only
 * after a flush or a compaction, and never flushes a write buffer for its age.
 *
 * Threads: the one that calls quo_reclaim_compact_if_due().
 */
#ifndef QUORATE_NODE_ENGINE_ERASE_ROCKSDB_H
#define QUORATE_NODE_ENGINE_ERASE_ROCKSDB_H

#include "storage-node/engine/rocksdb/reclaim_rocksdb.h"

/* The list of changes keeps its entries for this many intervals. */
#define QUO_ERASE_CHANGES_INTERVALS 4u

/* Set `every_ms`, and zero the rest. Times are in ms since 1970. */
struct quo_erase {
    uint64_t every_ms;       /* 0: nothing is erased. */
    uint64_t last_ms;        /* When the last complete pass began; 0 before the first step. */
    uint64_t begun_ms;       /* When the current pass began; 0 between passes. */
    uint64_t last_old_table; /* The pass ends when no table has this number or a lower one. */
    /* A pass has ended, but the MANIFEST still names the first and last keys of the old tables.
     * Whoever reopens the database clears this, from any thread. */
    _Atomic bool wants_reopening;
};

/* Begins or ends a pass if that is due, and leaves the compactions to `reclaim`. `database` is NULL
 * while it may not be compacted. Returns the milliseconds until the next step, or -1 for never. */
int quo_erase_step(struct quo_erase *erase, struct quo_reclaim *reclaim,
                   struct quo_database *database, uint64_t now_ms);

#endif
