/* Writes of the RocksDB engine: the loop fills batches, and the writer commits one at a time. */
#ifndef QUORATE_ENGINE_WRITE_ROCKSDB_H
#define QUORATE_ENGINE_WRITE_ROCKSDB_H

#include "storage-node/engine/rocksdb/state_rocksdb.h"

/* These functions implement the members of struct quo_store_ops with the same names. */
struct quo_batch *quo_rocks_batch_new(struct quo_store *store);
void quo_rocks_batch_free(struct quo_store *store, struct quo_batch *batch);
void quo_rocks_batch_clear(struct quo_store *store, struct quo_batch *batch);
void quo_rocks_batch_note_replaced(struct quo_store *store, struct quo_batch *batch,
                                   struct quo_replaced replaced);
void quo_rocks_batch_put(struct quo_store *store, struct quo_batch *batch, enum quo_family family,
                         struct quo_slice key, struct quo_slice value);
void quo_rocks_batch_delete(struct quo_store *store, struct quo_batch *batch,
                            enum quo_family family, struct quo_slice key);
void quo_rocks_commit(struct quo_store *store, struct quo_commit *commit);

/* Writes a batch that the engine has made itself, and returns whether it is on disk. The caller
 * holds `write_mutex`. */
bool quo_rocks_write_own_batch(struct rocks_store *s, rocksdb_writebatch_t *batch);
/* Returns whether RocksDB may soon delay writes. Requires an open database. */
bool quo_rocks_is_behind(const struct rocks_store *s);

/* The writer's thread function, and the task that the loop runs after each commit. */
void *quo_rocks_run_writer(void *store);
void quo_rocks_finish_commit(struct quo_task *task);

#endif
