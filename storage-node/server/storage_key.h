/* Storage keys: be16 partition | be32 namespace | the user's key. */
#ifndef QUORATE_NODE_SERVER_STORAGE_KEY_H
#define QUORATE_NODE_SERVER_STORAGE_KEY_H

#include "quorate/base.h"
#include "quorate/limits.h"

static inline struct quo_slice quo_user_key(struct quo_slice key)
{
    return quo_slice(key.data + QUO_STORAGE_KEY_PREFIX, key.len - QUO_STORAGE_KEY_PREFIX);
}

/* Returns a number below, at or above 0 as `a` sorts before, with or after `b`. */
int quo_storage_key_compare(struct quo_slice a, struct quo_slice b);
/* Writes the first key past a partition, at most QUO_STORAGE_KEY_MAX + 1 bytes; returns its length.
 */
size_t quo_partition_end_key(uint32_t partition, uint8_t *out);
/* Returns whether `after` is a valid cursor in the partition: one of its storage keys, or empty. */
bool quo_key_is_valid_cursor(uint32_t partition, struct quo_slice after);
/* Writes the smallest possible key after such a cursor, and returns its length. */
size_t quo_key_after_cursor(uint32_t partition, struct quo_slice after,
                            uint8_t out[QUO_STORAGE_KEY_MAX + 1]);

#endif
