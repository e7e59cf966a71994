/* Computes digests of entries, by which two processes tell whether theirs agree. */
#include "quorate/cluster.h"

/* Inlined so that this object needs no symbol of a library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t quo_map_digest_entries(const struct quo_map *map)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < map->partition_count; i++)
        digest = quo_entry_add_to_digest(digest, (uint16_t)i, &map->entries[i]);
    return digest != 0 ? digest : 1;
}

uint64_t quo_entry_add_to_digest(uint64_t digest, uint16_t partition, const struct quo_entry *entry)
{
    uint8_t bytes[2 + QUO_ENTRY_SIZE_MAX];

    quo_put_u16(bytes, partition);
    quo_entry_encode(entry, bytes + 2);
    return XXH3_64bits_withSeed(bytes, 2 + quo_entry_encoded_size(entry), digest);
}
