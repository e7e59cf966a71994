/* Keeps the family CHANGES within its size by deleting its oldest tables. Its keys only ever grow,
 * so RocksDB moves these tables down without rewriting them, and deleting one leaves no marks. */
#ifndef QUORATE_NODE_ENGINE_TRIM_ROCKSDB_H
#define QUORATE_NODE_ENGINE_TRIM_ROCKSDB_H

#include "storage-node/engine/rocksdb/database_rocksdb.h"

/* Used by the writer's thread alone. */
struct quo_trim {
    uint64_t bytes_max;   /* as changes_bytes in the options */
    uint64_t every_bytes; /* the tables are checked whenever this many bytes have been written */
    uint64_t left_bytes;  /* the bytes left until the next check; 0 at first */
    uint32_t neighbours;  /* The lists of so many other nodes share the same part of the disk. */
};

/* Call before each write of `bytes`, with the database open. `directory` is that of the store. */
void quo_trim_change_list_if_due(struct quo_trim *trim, const struct quo_database *database,
                                 int directory, size_t bytes);

#endif
