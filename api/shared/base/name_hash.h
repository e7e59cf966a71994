/* The hash of a name that a user chooses, for tables in memory (api/protocol/hashes.md).
 */
#ifndef QUORATE_API_NAME_HASH_H
#define QUORATE_API_NAME_HASH_H

#include <xxhash.h>

#include "quorate/base.h"

/* Beyond 240 bytes XXH3 mixes in halves of words, and some pairs of names then collide under one
 * seed in 60. So a long name is hashed in pieces, each with the hash so far as its seed. */
#define QUO_HASH_PIECE 128u

static inline uint64_t quo_hash_with_secret(uint64_t seed, struct quo_slice name)
{
    for (; name.len > QUO_HASH_PIECE; name.data += QUO_HASH_PIECE, name.len -= QUO_HASH_PIECE)
        seed = XXH3_64bits_withSeed(name.data, QUO_HASH_PIECE, seed);
    return XXH3_64bits_withSeed(name.data, name.len, seed);
}

#endif
