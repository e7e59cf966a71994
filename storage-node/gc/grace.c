#include "storage-node/gc/grace.h"

#include "quorate/ring.h"
#include "quorate/testpoints.h"

#define UNDER_WAY_MS 60000u

uint64_t quo_grace_min_ms(const struct quo_map *map)
{
    uint64_t least = QUO_MAX(QUO_HINT_TTL_MS, UNDER_WAY_MS);

    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (map->namespaces[i].kind != QUO_KIND_LWW) /* kind lww has no Idempotency-Keys */
            least = QUO_MAX(least, quo_ring_kept_ms(false, map->namespaces[i].retention_s));
    }
    return least;
}

uint64_t quo_grace_default_ms(const struct quo_map *map)
{
    return QUO_MAX(QUO_DELETE_GRACE_MS, quo_grace_min_ms(map) + QUO_HINT_TTL_MS);
}

uint64_t quo_grace_for_batches_ms(uint64_t grace_ms)
{
    if (grace_ms <= QUO_HINT_TTL_MS || QUO_MUTANT(BATCH_COLLECTED_EARLY))
        return grace_ms;
    return QUO_MAX(grace_ms, quo_ring_kept_ms(true, 0));
}
