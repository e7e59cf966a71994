/* Gets the space of deleted records back, and rewrites the tables of earlier releases.
 *
 * RocksDB compacts only when it is written to, so what was deleted last would stay for ever. This
 * counts what is deleted in each partition, and compacts a span of partitions when that has come to
 * a sixteenth of it. A long wave of deletions would leave a rest below that, so one more pass
 * follows when it has ended. The counts are kept in a file beside the tables.
 *
 * Threads: quo_reclaim_step() in one thread; the notes in any; the others in the one that opens and
 * closes the database.
 */
#ifndef QUORATE_NODE_ENGINE_RECLAIM_ROCKSDB_H
#define QUORATE_NODE_ENGINE_RECLAIM_ROCKSDB_H

#include <stdatomic.h>

#include "storage-node/engine/rocksdb/database_rocksdb.h"

/* Zero-initialise. */
struct quo_reclaim {
    int directory, bell; /* borrowed */
    uint32_t every_ms;   /* 0: it does nothing */
    uint64_t span_bytes; /* of tables, that are compacted in one step */
    uint64_t least;      /* deleted bytes that are worth a compaction */

    /* Bytes by partition of DATA. Before them come the other families, which count entries. */
    _Atomic uint64_t *accounts;
    _Atomic uint32_t account_count; /* the others are 0 */
    _Atomic uint64_t total;         /* of the partitions */
    _Atomic uint64_t unseen;        /* noted since the last look */
    _Atomic uint64_t old_tables;
    atomic_bool is_asleep, is_interrupted;

    /* The stepping thread's own. */
    uint64_t seen_total, seen[QUO_FAMILY_COUNT]; /* at the last look */
    uint32_t next;  /* the account at which a pass through all of them goes on; 0: there is none */
    uint32_t share; /* this pass compacts spans of which one part in so many is deleted */
    bool may_take_rest;
};

/* Requires the open database. `bell` is an eventfd, which is rung when a step is wanted sooner than
 * the last one said. Returns false when out of memory. */
bool quo_reclaim_open(struct quo_reclaim *reclaim, const struct quo_engine_options *options,
                      const struct quo_database *database, int directory, int bell);
/* Also if it was never opened. */
void quo_reclaim_free(struct quo_reclaim *reclaim);

/* So many bytes, before compression, of this key are of no use any more. */
void quo_reclaim_note_deleted(struct quo_reclaim *reclaim, enum quo_family family,
                              struct quo_slice key, uint64_t bytes);
/* A scan had to pass so many deletion marks in the partition of this key. */
void quo_reclaim_note_passed(struct quo_reclaim *reclaim, struct quo_slice key, uint64_t marks);
/* The partition of this key is to be compacted now, whatever it costs. */
void quo_reclaim_urge(struct quo_reclaim *reclaim, enum quo_family family, struct quo_slice key);

/* Does one compaction if one is due, which may take many seconds. `database` is NULL while it may
 * not be compacted. Returns the milliseconds until the next step; -1: until the bell rings. */
int quo_reclaim_step(struct quo_reclaim *reclaim, const struct quo_database *database);
/* Makes a step return soon, and later ones at once, until quo_reclaim_resume(). */
void quo_reclaim_interrupt(struct quo_reclaim *reclaim, const struct quo_database *database);
void quo_reclaim_resume(struct quo_reclaim *reclaim, const struct quo_database *database);

#endif
