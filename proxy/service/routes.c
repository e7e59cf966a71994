#include "proxy/service/routes.h"

#include <stdlib.h>

#include "quorate/testpoints.h"

enum quo_status quo_routes_init(struct quo_routes *routes, const struct quo_map *map)
{
    *routes = (struct quo_routes){.map = map, .revision = 1};
    routes->learned = calloc(map->partition_count, sizeof(struct quo_entry *));
    routes->refused = calloc(map->partition_count, sizeof *routes->refused);
    return routes->learned != NULL && routes->refused != NULL ? QUO_OK : QUO_NO_MEMORY;
}

void quo_routes_free(struct quo_routes *routes)
{
    for (uint32_t i = 0; routes->learned != NULL && i < routes->map->partition_count; i++)
        free(routes->learned[i]);
    free(routes->learned);
    free(routes->refused);
    *routes = (struct quo_routes){0};
}

const struct quo_entry *quo_routes_entry(const struct quo_routes *routes, uint16_t partition)
{
    const struct quo_entry *learned = routes->learned[partition];
    const struct quo_entry *mapped = &routes->map->entries[partition];

    return learned != NULL && learned->epoch >= mapped->epoch ? learned : mapped;
}

void quo_routes_follow_map(struct quo_routes *routes)
{
    memset(routes->refused, 0, routes->map->partition_count * sizeof *routes->refused);
    routes->refused_count = 0;
    routes->revision++;
}

static bool all_known(const struct quo_liveness *liveness, const uint64_t *replicas, uint8_t count)
{
    for (uint8_t i = 0; i < count; i++) {
        if (quo_liveness_find(liveness, replicas[i]) < 0)
            return false;
    }
    return true;
}

void quo_routes_learn(struct quo_routes *routes, const struct quo_liveness *liveness,
                      uint16_t partition, struct quo_slice bytes)
{
    struct quo_entry entry;

    if (quo_entry_decode(bytes, &entry) != QUO_OK ||
        entry.epoch <= quo_routes_entry(routes, partition)->epoch)
        return;
    if (entry.growth.needs_map > routes->map->epoch && !QUO_MUTANT(GROWTH_WITHOUT_MAP))
        return;
    if (!all_known(liveness, entry.replicas, entry.n) ||
        !all_known(liveness, entry.next, entry.n_next))
        return;
    if (routes->learned[partition] == NULL)
        routes->learned[partition] = malloc(sizeof entry);
    if (routes->learned[partition] == NULL)
        return;
    *routes->learned[partition] = entry;
    routes->revision += !QUO_MUTANT(STALE_COVER);
}

void quo_routes_note(struct quo_routes *routes, uint16_t partition, bool refused)
{
    if (routes->refused[partition] == refused)
        return;
    routes->refused[partition] = refused;
    routes->refused_count += refused ? 1 : UINT32_MAX;
}
