/* The reindexer brings ORDER and LARGE in line with DATA while the store is in use: in all
 * partitions of a store that never had these families, and in those that a damaged block covered.
 *
 * It first goes through LARGE, and deletes records that have no stub. Then it goes through DATA,
 * writes each key's entry of the index, moves large records out, and checks that each stub has its
 * record. Every step is atomic and may be repeated, so the process may be killed at any time.
 *
 * Threads: the keeper takes the steps. The first three functions require that it is locked out.
 * The others may be called in any thread.
 */
#ifndef QUORATE_NODE_ENGINE_REINDEX_ROCKSDB_H
#define QUORATE_NODE_ENGINE_REINDEX_ROCKSDB_H

#include <stdatomic.h>

#include "storage-node/engine/rocksdb/database_rocksdb.h"
#include "storage-node/engine/unindexed.h"

struct rocks_store;

struct quo_reindex {
    _Atomic uint32_t first, end; /* as in struct quo_unindexed */
    atomic_bool must_restart;    /* a check has found the index wrong */
    /* The uncommitted batches that leave out entries which the index should have already. Damage
     * may have taken those since, so no step is taken before these batches are done. */
    _Atomic uint32_t trusting_batches;
    enum quo_family family; /* the one that is being read */
    size_t next_len;
    uint8_t next[QUO_DATABASE_KEY_MAX + 1]; /* the key at which the next step begins */
};

/* Reads what is left to do, before the database is opened. Returns false after an I/O error. */
bool quo_reindex_open(struct rocks_store *s);
/* A database that was never written to needs no steps. Call this once it is open. */
void quo_reindex_finish_if_empty(struct rocks_store *s);
/* Call this before entries of these partitions are lost. Returns whether it is durable. */
bool quo_reindex_add_partitions(struct rocks_store *s, struct quo_unindexed more);
/* Reports that the entry of this key is wrong, and has the whole index rebuilt. */
void quo_reindex_report_wrong_entry(struct rocks_store *s, struct quo_slice key);

/* Returns whether the index has all keys. */
static inline bool quo_reindex_is_done(struct quo_reindex *reindex)
{
    return !atomic_load(&reindex->must_restart) && atomic_load(&reindex->end) == 0;
}
/* Returns how many of the partitions are left, which is at least one until all is done. */
uint32_t quo_reindex_count_left(struct quo_reindex *reindex, uint32_t partition_count);

/* Takes a step if it can. Returns the milliseconds until the next one, or -1 if none is needed. */
int quo_reindex_step(struct rocks_store *s);

#endif
