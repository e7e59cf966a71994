/* Goes through the runs of a merge in a RocksDB database. */
#ifndef QUORATE_NODE_ENGINE_MERGE_ROCKSDB_H
#define QUORATE_NODE_ENGINE_MERGE_ROCKSDB_H

#include "storage-node/engine/merge.h"
#include "storage-node/engine/rocksdb/database_rocksdb.h"

struct quo_rocksdb_merge {
    struct quo_merge merge; /* begun and ended by the caller */
    rocksdb_t *db;
    rocksdb_column_family_handle_t *family;
    const rocksdb_snapshot_t *snapshot; /* or NULL */
    uint64_t marks_max; /* the read fails after this many deletion marks in a row; 0: no limit */
    /* Called periodically. If it returns false, the range ends with QUO_BUSY. */
    bool (*may_go_on)(const struct quo_rocksdb_merge *reading);
    /* Reports that `count` deletion marks were skipped in the run with this head. */
    void (*note_marks)(const struct quo_rocksdb_merge *reading, struct quo_slice head,
                       uint64_t count);
    void *context;
    /* Set, with QUO_BUSY, if no key could be invented for a stand-in. Retry with it set. */
    bool needs_all_marks;
    /* Outputs: */
    uint64_t steps;                       /* entries and deletion marks so far */
    uint8_t at[QUO_DATABASE_KEY_MAX + 1]; /* the key that comes next, or a lower one */
    size_t at_len;
};

/* Returns NULL, or RocksDB's message if it failed at `at`. Free the message with rocksdb_free. */
char *quo_merge_rocksdb_runs(struct quo_rocksdb_merge *reading);

/* A key without its head. */
struct quo_key_tail {
    size_t len;
    uint8_t bytes[QUO_STORAGE_KEY_MAX + 2];
};

/* A binary search among keys gives up after so many steps. */
#define QUO_HALVINGS_MAX 256u

/* Invents a key halfway between, with an ending that no real key has. Returns false if none
 * fits. */
bool quo_make_midpoint_key(const struct quo_key_tail *lo, const struct quo_key_tail *hi,
                           struct quo_key_tail *ret);

#endif
