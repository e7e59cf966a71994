/* Large records are stored in the family LARGE, so that reads of their neighbors do not pay for
 * them. DATA has a stub (stub.h) under the same key, which is written in the same batch.
 *
 * Only damage separates the two. A record without its stub is never read, and the reindexer deletes
 * it. A stub without its record cannot be read: it becomes a hole of one key, and is deleted once
 * the server knows of that hole.
 *
 * Threads: any that may use the database, unless stated otherwise.
 */
#ifndef QUORATE_NODE_ENGINE_LARGE_ROCKSDB_H
#define QUORATE_NODE_ENGINE_LARGE_ROCKSDB_H

#include "storage-node/engine/rocksdb/state_rocksdb.h"
#include "storage-node/engine/stub.h"

/* Adds the record and its stub to the batch. Returns false, and adds nothing, if it belongs in
 * DATA. */
bool quo_large_try_put(const struct quo_database *database, rocksdb_writebatch_t *batch,
                       struct quo_slice key, struct quo_slice record);

/* Reads a record from DATA, or from LARGE if it is there. `options` must have no snapshot. Returns
 * the same as the store's `get`. */
enum quo_status quo_large_get_whole_record(struct rocks_store *s,
                                           const rocksdb_readoptions_t *options,
                                           struct quo_slice key, struct quo_pinned *ret);

/* A view shows all families as they were at one moment. */
struct quo_rocks_view {
    struct rocks_store *store;
    const rocksdb_snapshot_t *snapshot;
    bool owns_snapshot;
    rocksdb_readoptions_t *options;
    struct quo_pinned large; /* the record that was read last */
};

/* Opens a view of the snapshot, or of the present if that is NULL. Requires an open database. */
struct quo_rocks_view quo_rocks_view_open(struct rocks_store *s,
                                          const rocksdb_snapshot_t *snapshot);
/* Also accepts a view that is all zeros. */
void quo_rocks_view_close(struct quo_rocks_view *view);
/* The context is the view in which the stub was found. */
quo_read_rest_fn quo_large_read_rest;

/* Deletes the stubs whose loss the watcher has been told of, so that their keys can be healed. Runs
 * on the loop between commits, and blocks it. */
void quo_large_delete_lost_stubs(struct rocks_store *s);

#endif
