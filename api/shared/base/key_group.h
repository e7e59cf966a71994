/* Key groups. In a namespace with a `group_depth`, a key is placed by only so many of its segments,
 * which end at slashes. So with 2, "entry/ada" and all keys that begin with "entry/ada/" share a
 * partition. A key without further segments is placed by all its bytes, as in any other namespace.
 *
 * Pure.
 */
#ifndef QUORATE_BASE_KEY_GROUP_H
#define QUORATE_BASE_KEY_GROUP_H

#include "quorate/base.h"

/* Returns the bytes that place the key: those before its slash number `depth`, or else all. */
static inline struct quo_slice quo_key_group(uint8_t depth, struct quo_slice key)
{
    for (size_t i = 0; depth > 0 && i < key.len; i++) {
        if (key.data[i] == '/' && --depth == 0)
            return quo_slice(key.data, i);
    }
    return key;
}

#endif
