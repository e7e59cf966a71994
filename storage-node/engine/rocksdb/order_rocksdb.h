/* The key index, in the family ORDER, has the plain keys of all partitions in one sorted run:
 *
 *   be32 namespace | key  ->  be16 partition | the record's first bytes, if it is a tombstone or
 *                             expires, and has no intent
 *
 * Those bytes let a listing pass dead keys without looking them up. Everything that a listing shows
 * comes from DATA, so the index may list too many keys. It must never list too few, and is not used
 * while it might (reindex_rocksdb.h).
 *
 * The functions take storage keys, and ignore those of collections. Threads: any that may use the
 * database.
 */
#ifndef QUORATE_NODE_ENGINE_ORDER_ROCKSDB_H
#define QUORATE_NODE_ENGINE_ORDER_ROCKSDB_H

#include "storage-node/engine/rocksdb/large_rocksdb.h"
#include "storage-node/engine/rocksdb/merge_rocksdb.h"

/* Returns whether keys with this storage key's namespace are indexed. */
bool quo_order_covers_key(struct quo_slice key);
/* Returns whether the entry of a record with these flags includes its first bytes. */
bool quo_order_entry_shows_record(uint8_t flags);

/* The first QUO_RECORD_EXPIRY_HEAD bytes of the record are enough. */
void quo_order_put(struct rocks_store *s, rocksdb_writebatch_t *batch, struct quo_slice key,
                   struct quo_slice record);
void quo_order_delete(struct rocks_store *s, rocksdb_writebatch_t *batch, struct quo_slice key);

/* Returns QUO_OK if the index has the right entry for this record of the view, QUO_NOT_FOUND if it
 * has not, or QUO_CORRUPT or QUO_IO_ERROR. */
enum quo_status quo_order_check_entry(const struct quo_rocks_view *view, struct quo_slice key,
                                      struct quo_slice record);

/* Fills the merge, as quo_merge_rocksdb_runs does. Returns false if the range has to be read
 * without the index, because that is damaged or would cost more. */
bool quo_order_read_range(const struct quo_rocks_view *view, struct quo_rocksdb_merge *reading);

#endif
