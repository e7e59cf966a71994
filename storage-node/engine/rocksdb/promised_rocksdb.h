/* Which promises a store may hold: of which partitions, and roughly of which keys.
 *
 * Few promises are written (storage-node/server/horizon.h), but each read of a key would look for
 * one. And to read some in the order of their keys, RocksDB first copies all that are in memory
 * into an ordered table. That takes tens of milliseconds on a busy node, and a node that partitions
 * move to asks for each of them, mostly in vain.
 */
#ifndef QUORATE_NODE_ENGINE_PROMISED_ROCKSDB_H
#define QUORATE_NODE_ENGINE_PROMISED_ROCKSDB_H

#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "quorate/base.h"

#define QUO_PROMISED_MAX (UINT16_MAX + 1u) /* keys begin with 16 bits of their partition */
#define QUO_PROMISED_KEYS (1u << 23)       /* bits for hashes of keys: a mebibyte */

/* All zeros at first. For any thread. */
struct quo_promised {
    _Atomic uint64_t partitions[QUO_PROMISED_MAX / 64]; /* a bit each */
    _Atomic uint64_t keys[QUO_PROMISED_KEYS / 64];      /* a bit for all keys of one hash */
    atomic_bool complete; /* those that were there when the store was opened are among them... */
    atomic_bool too_many; /* ...but not all of their keys */
};

/* Before a promise is written. */
void quo_promised_add(struct quo_promised *promised, struct quo_slice key);

/* Looks for those that were there when the store was opened. Unless this has succeeded, everything
 * may be promised. */
void quo_promised_find(struct quo_promised *promised, rocksdb_t *db,
                       rocksdb_column_family_handle_t *promises);

/* Whether there is certainly no promise of this key. */
bool quo_promised_lacks(const struct quo_promised *promised, struct quo_slice key);

/* Whether there may be promises from lo to below hi. The first call looks for those that were there
 * if nobody has done so; it returns true if they cannot be read. */
bool quo_promised_any(struct quo_promised *promised, rocksdb_t *db,
                      rocksdb_column_family_handle_t *promises, struct quo_slice lo,
                      struct quo_slice hi);

#endif
