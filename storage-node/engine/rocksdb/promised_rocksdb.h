/* A filter that says which partitions, and roughly which keys, may have promises in the store.
 *
 * Few promises are written (storage-node/server/horizon.h), but without the filter every read of a
 * key would look for one. And to scan promises in key order, RocksDB first sorts all that are in
 * memory, which takes tens of milliseconds on a busy node. A node that receives partitions would do
 * that for each of them, mostly in vain.
 */
#ifndef QUORATE_NODE_ENGINE_PROMISED_ROCKSDB_H
#define QUORATE_NODE_ENGINE_PROMISED_ROCKSDB_H

#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdint.h>

#include "quorate/base.h"

#define QUO_PROMISED_MAX (UINT16_MAX + 1u) /* keys begin with a 16-bit partition number */
#define QUO_PROMISED_KEYS (1u << 23)       /* bits for hashes of keys: a mebibyte */

/* Zero-initialise. Any thread may use it. */
struct quo_promise_filter {
    _Atomic uint64_t partitions[QUO_PROMISED_MAX / 64]; /* one bit per partition */
    _Atomic uint64_t keys[QUO_PROMISED_KEYS / 64];      /* a bit for all keys of one hash */
    atomic_bool complete; /* the promises stored before opening have been added */
    atomic_bool too_many; /* they were too many, so `keys` is incomplete */
};

/* Must be called before a promise is written. */
void quo_promise_filter_add(struct quo_promise_filter *promised, struct quo_slice key);

/* Adds the promises that were stored before opening. Until this succeeds, any key may have one. */
void quo_promise_filter_load(struct quo_promise_filter *promised, rocksdb_t *db,
                             rocksdb_column_family_handle_t *promises);

/* Returns whether there is certainly no promise of this key. */
bool quo_promise_filter_lacks_key(const struct quo_promise_filter *promised, struct quo_slice key);

/* Returns whether there may be promises in [lo, hi). Calls quo_promise_filter_load if that has not
 * succeeded yet, and returns true if it fails. */
bool quo_promise_filter_may_have_in_range(struct quo_promise_filter *promised, rocksdb_t *db,
                                          rocksdb_column_family_handle_t *promises,
                                          struct quo_slice lo, struct quo_slice hi);

#endif
