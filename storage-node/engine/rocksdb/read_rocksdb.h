/* Reads of the RocksDB engine: on the loop if memory has the answer, otherwise by a reader. */
#ifndef QUORATE_ENGINE_READ_ROCKSDB_H
#define QUORATE_ENGINE_READ_ROCKSDB_H

#include "storage-node/engine/rocksdb/state_rocksdb.h"

/* These functions implement the members of struct quo_store_ops that read. */
enum quo_status quo_rocks_get(struct quo_store *store, enum quo_family family, struct quo_slice key,
                              struct quo_pinned *ret);
void quo_rocks_release_pinned(struct quo_store *store, struct quo_pinned *pinned);
bool quo_rocks_surely_lacks_key(struct quo_store *store, enum quo_family family,
                                struct quo_slice key);
void quo_rocks_end_turn(struct quo_store *store);
void quo_rocks_start_key_load(struct quo_store *store, struct quo_load *load);
void quo_rocks_start_range_load(struct quo_store *store, struct quo_range *range);
void quo_rocks_range_release(struct quo_store *store, struct quo_range *range);
struct quo_store_snapshot *quo_rocks_snapshot_new(struct quo_store *store);
void quo_rocks_snapshot_free(struct quo_store *store, struct quo_store_snapshot *snapshot);

/* Reads a value as it is stored, which may be a stub, and returns the same as `get`. A thread other
 * than the loop must hold the lock `s->gate`, so that the database is not reopened meanwhile. */
enum quo_status quo_rocks_get_value(struct rocks_store *s, const rocksdb_readoptions_t *options,
                                    enum quo_family family, struct quo_slice key,
                                    struct quo_pinned *ret);
/* Returns the status of a read that failed at the key, records any damage, and frees the
 * message. */
enum quo_status quo_rocks_handle_read_error(struct rocks_store *s, enum quo_family family,
                                            struct quo_slice key, char *message);

/* The `serve` functions run in reader threads, and the `finish` functions then run on the loop. */
void quo_rocks_run_key_loads(struct quo_readers *readers, struct quo_load *first);
void quo_rocks_run_range_loads(struct quo_readers *readers, struct quo_load *load);
void quo_rocks_finish_key_loads(struct quo_task *task);
void quo_rocks_finish_range_loads(struct quo_task *task);

#endif
