/* SHA-256 (FIPS 180-4). */
#ifndef QUORATE_SHA256_H
#define QUORATE_SHA256_H

#include "quorate/base.h"
#include "quorate/limits.h"

/* Returns false when out of memory. Threads: any. */
bool quo_sha256(struct quo_slice bytes, uint8_t out[QUO_SHA256_SIZE]);

/* Sets *ret to 64 bits of the hash, which are enough to notice that two processes differ. Returns
 * false when out of memory. */
static inline bool quo_sha256_short(struct quo_slice bytes, uint64_t *ret)
{
    uint8_t sha256[QUO_SHA256_SIZE];

    if (!quo_sha256(bytes, sha256))
        return false;
    *ret = quo_get_u64(sha256);
    return true;
}

#endif
