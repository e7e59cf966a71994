/* Chooses how the RocksDB engine reads many entries: by the key index, by merging runs, or by a
 * scan. */
#ifndef QUORATE_ENGINE_RANGE_ROCKSDB_H
#define QUORATE_ENGINE_RANGE_ROCKSDB_H

#include "storage-node/engine/rocksdb/state_rocksdb.h"

/* Implements `scan` of struct quo_store_ops. */
enum quo_status quo_rocks_scan(struct quo_store *store, enum quo_family family, struct quo_slice lo,
                               struct quo_slice hi,
                               bool (*visit)(void *, struct quo_slice, struct quo_slice),
                               void *context);

/* Fills the range and sets its status. Runs in a reader, which holds the lock `s->gate`. */
void quo_rocks_read_range(struct rocks_store *s, struct quo_range *range);

#endif
