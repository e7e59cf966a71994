/* Reclaims the space of deleted records, merges small tables, and rewrites those of earlier
 * releases.
 *
 * RocksDB compacts only when it is written to, so the last deletes would stay forever. This module
 * counts the deleted bytes of each partition, and compacts a span of partitions when a sixteenth of
 * it is deleted. A long wave of deletes would leave a remainder below that, so one more pass
 * follows when it ends. The counts are saved in a file beside the tables.
 *
 * Threads: quo_reclaim_compact_if_due() runs in one thread; the `count` and `request` functions in
 * any; the others in the thread that opens and closes the database.
 */
#ifndef QUORATE_NODE_ENGINE_RECLAIM_ROCKSDB_H
#define QUORATE_NODE_ENGINE_RECLAIM_ROCKSDB_H

#include <stdatomic.h>

#include "storage-node/engine/rocksdb/database_rocksdb.h"

/* Zero-initialise. */
struct quo_reclaim {
    int directory, bell; /* borrowed */
    uint32_t every_ms;   /* the interval between checks; 0 disables reclaiming */
    uint64_t span_bytes; /* the bytes of tables compacted in one step */
    uint64_t least;      /* the fewest deleted bytes that are worth a compaction */

    /* How much has been deleted. The first accounts count entries, one for each column family. The
     * records in DATA and LARGE are counted in bytes instead, in one account per partition. */
    _Atomic uint64_t *accounts;
    _Atomic uint32_t account_count; /* all later accounts are 0 */
    _Atomic uint64_t total;         /* the sum of the partitions' accounts */
    _Atomic uint64_t unseen;        /* bytes counted since the last step */
    _Atomic uint64_t old_tables;
    atomic_bool is_asleep, is_interrupted;

    /* Used only by the thread that calls quo_reclaim_compact_if_due(). */
    uint64_t seen_total, seen[QUO_DATABASE_FAMILIES]; /* the amounts at the last step */
    uint32_t next;  /* the account at which the current pass continues; 0 between passes */
    uint32_t share; /* this pass compacts spans of which 1/share is deleted */
    bool may_take_rest;
    uint64_t requested_upto; /* The last call of quo_reclaim_request_tables() had this `last`. */
};

/* Requires an open database. `bell` is an eventfd, which is signalled when a step is needed sooner
 * than the last one said. Returns false when out of memory. */
bool quo_reclaim_open(struct quo_reclaim *reclaim, const struct quo_engine_options *options,
                      const struct quo_database *database, int directory, int bell);
/* May be called even if it was never opened. */
void quo_reclaim_free(struct quo_reclaim *reclaim);

/* Counts `bytes` of this key, before compression, as deleted. */
void quo_reclaim_count_deleted_bytes(struct quo_reclaim *reclaim, enum quo_family family,
                                     struct quo_slice key, uint64_t bytes);
/* Counts deletion marks that a scan had to skip in this key's partition. */
void quo_reclaim_count_skipped_deletes(struct quo_reclaim *reclaim, struct quo_slice key,
                                       uint64_t marks);
/* Counts those that a listing had to skip in the key index. */
void quo_reclaim_count_skipped_index_deletes(struct quo_reclaim *reclaim, uint64_t marks);
/* Counts the bytes of a commit, after enough of which there may be new small tables. */
void quo_reclaim_count_written_bytes(struct quo_reclaim *reclaim, uint64_t bytes);
/* The partition of this key is to be compacted now, whatever it costs. */
void quo_reclaim_request_compaction(struct quo_reclaim *reclaim, enum quo_family family,
                                    struct quo_slice key);

/* The next three are for the thread of quo_reclaim_compact_if_due(), and need an open database. */

/* Returns the highest number that a table has, or 0. */
uint64_t quo_reclaim_find_newest_table(const struct quo_database *database);
/* Has the keys of all tables up to the number `last` compacted, except in the list of changes.
 * Returns false once that is done, and none of these tables is left. */
bool quo_reclaim_request_tables(struct quo_reclaim *reclaim, const struct quo_database *database,
                                uint64_t last);
/* Returns whether the disk has room for a flush and a compaction. */
bool quo_reclaim_has_room(const struct quo_reclaim *reclaim, const struct quo_database *database);

/* Does one compaction if one is due, which may take many seconds. `database` is NULL while it may
 * not be compacted. Returns the milliseconds until the next step; -1: until the bell rings. */
int quo_reclaim_compact_if_due(struct quo_reclaim *reclaim, const struct quo_database *database);
/* Makes a step return soon, and later ones at once, until quo_reclaim_resume(). */
void quo_reclaim_interrupt(struct quo_reclaim *reclaim, const struct quo_database *database);
void quo_reclaim_resume(struct quo_reclaim *reclaim, const struct quo_database *database);

#endif
