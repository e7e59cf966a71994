/* Deferred additions: those with an Idempotency-Key that a counter of kind crdt has taken while the
 * key's replica was silent (api/protocol/deferred.md).
 *
 *   key    the counter's prefix | 16 zeros | 16 operation id | u8 type
 *   value  be64 by | be64 digest | be32 epoch | 16 at
 *
 * The zeros sort these records before the marks and slots of all replicas (slot.h).
 *
 * Pure.
 */
#ifndef QUORATE_DEFERRED_H
#define QUORATE_DEFERRED_H

#include "quorate/collection.h"
#include "quorate/slot.h"

#define QUO_DEFERRED_AT_OPID 16u /* after the counter's prefix */
#define QUO_DEFERRED_KEY_SUFFIX (QUO_DEFERRED_AT_OPID + 17u)
#define QUO_DEFERRED_KEY_MAX (2u + QUO_COLLECTION_NAME_MAX + QUO_DEFERRED_KEY_SUFFIX)
#define QUO_DEFERRED_VALUE_SIZE 36u

/* These values are stored. */
enum quo_deferred_type {
    QUO_DEFERRED_NONE = 0,
    QUO_DEFERRED_ADDITION = 1,   /* It counts unless a slot has it. */
    QUO_DEFERRED_VOID = 2,       /* It is deleted, also from a slot that turns out to have it. */
    QUO_DEFERRED_CORRECTION = 3, /* It is deleted, and a slot took it at `at`. */
};

struct quo_deferred_value {
    int64_t by;
    uint64_t digest;
    /* Under the entry of `epoch`, the key belonged to replica at.node, and was not among its notes
     * up to at.hlc. An epoch of 0 claims nothing. */
    uint32_t epoch;
    struct quo_version at;
};

/* Returns the type of the record with this key, under any namespace id. */
static inline enum quo_deferred_type quo_deferred_add_type_of_key(uint32_t id, struct quo_slice key)
{
    if (quo_collection_of(id) != QUO_COLLECTION_COUNTER ||
        key.len != 2 + quo_collection_name(key).len + QUO_DEFERRED_KEY_SUFFIX ||
        key.data[key.len - 1] > QUO_DEFERRED_CORRECTION)
        return QUO_DEFERRED_NONE;
    return (enum quo_deferred_type)key.data[key.len - 1];
}

/* Returns whether the record, or its start, is an addition or a void that is not folded yet. */
bool quo_deferred_add_is_pending(uint32_t id, struct quo_slice key, struct quo_slice record);

/* Writes a key to `out`, which has room for QUO_DEFERRED_KEY_MAX bytes, and returns it. */
struct quo_slice quo_deferred_add_encode_key(struct quo_slice name, const struct quo_opid *opid,
                                             enum quo_deferred_type type, uint8_t *out);
/* Requires a key that has a type. */
struct quo_opid quo_deferred_add_opid_of_key(struct quo_slice key);

/* Writes a value to `out`, and returns it. */
struct quo_slice quo_deferred_add_encode_value(const struct quo_deferred_value *deferred,
                                               uint8_t out[QUO_DEFERRED_VALUE_SIZE]);
/* Returns QUO_OK, or QUO_MALFORMED with *ret untouched. */
enum quo_status quo_deferred_add_decode_value(struct quo_slice value,
                                              struct quo_deferred_value *ret);

#endif
