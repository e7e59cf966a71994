#include "api/shared/map/spread.h"

#include "api/shared/map/machines.h"

uint32_t quo_map_assign_zone_numbers(const struct quo_map *map, uint16_t ret[QUO_NODES_MAX])
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < map->node_count; i++) {
        uint32_t first = 0;
        while (first < i && !quo_same_zone(&map->nodes[first], &map->nodes[i]))
            first++;
        ret[i] = first < i ? ret[first] : (uint16_t)++count;
    }
    return count;
}

struct quo_spread quo_spread_make_zone_rules(const struct quo_map *map, uint8_t replicas,
                                             const uint16_t *numbers, struct quo_zone *zones)
{
    struct quo_spread spread = {
        .zones = zones, .replicas = replicas, .sizes = (uint8_t)(1u << replicas)};

    memset(zones, 0, map->node_count * sizeof *zones);
    for (uint32_t i = 0; i < map->node_count; i++) {
        spread.zone_count = QUO_MAX(spread.zone_count, numbers[i]);
        zones[numbers[i] - 1].nodes += !map->nodes[i].leaving && map->nodes[i].port != 0;
    }
    for (uint32_t i = 0; i < map->namespace_count; i++)
        spread.sizes |= (uint8_t)(1u << map->namespaces[i].n);
    quo_spread_set_zone_bounds(&spread);
    return spread;
}

static void set_zone_replica_bounds(struct quo_spread *spread, uint8_t n)
{
    uint32_t left = n;

    for (uint32_t round = 0; left > 0; round++) {
        uint32_t size = 0;
        for (uint32_t i = 0; i < spread->zone_count; i++)
            size += spread->zones[i].nodes > round;
        if (size == 0) /* there are fewer nodes than replicas */
            break;
        /* In the last round there may be more zones than replicas: any of them may get one. */
        for (uint32_t i = 0; i < spread->zone_count; i++) {
            spread->zones[i].most[n] += spread->zones[i].nodes > round;
            spread->zones[i].least[n] += spread->zones[i].nodes > round && size <= left;
        }
        left -= QUO_MIN(size, left);
    }
    for (uint32_t i = 0; i < spread->zone_count; i++)
        spread->least[n] += spread->zones[i].least[n];
}

void quo_spread_set_zone_bounds(struct quo_spread *spread)
{
    memset(spread->least, 0, sizeof spread->least);
    for (uint32_t i = 0; i < spread->zone_count; i++) {
        memset(spread->zones[i].least, 0, sizeof spread->zones[i].least);
        memset(spread->zones[i].most, 0, sizeof spread->zones[i].most);
    }
    for (uint8_t n = 1; n <= spread->replicas; n++)
        set_zone_replica_bounds(spread, n);
}

uint32_t quo_spread_count_zone_violations(const struct quo_spread *spread, const uint16_t *zones)
{
    uint32_t faults = 0;

    for (uint8_t n = 1; n <= spread->replicas; n++) {
        if ((spread->sizes >> n & 1) == 0)
            continue;
        faults += spread->least[n];
        for (uint8_t i = 0; i < n; i++) {
            const struct quo_zone *zone = &spread->zones[zones[i] - 1];
            uint8_t count = 1; /* Replicas in this zone, up to and including this one. */
            for (uint8_t other = 0; other < i; other++)
                count += zones[other] == zones[i];
            faults += count > zone->most[n];
            faults -= count <= zone->least[n];
        }
    }
    return faults;
}

/* A node that is no longer in the map has no known zone, so its partitions count as not spread. */
static bool is_spread_over_zones(const struct quo_map *map, const struct quo_spread *spread,
                                 const uint16_t *numbers, const struct quo_entry *entry)
{
    uint16_t zones[QUO_REPLICAS_MAX] = {0};

    for (uint8_t i = 0; i < spread->replicas; i++) {
        const int node = quo_map_node(map, entry->replicas[i]);
        if (node < 0)
            return false;
        zones[i] = numbers[node];
    }
    return quo_spread_count_zone_violations(spread, zones) == 0;
}

uint32_t quo_map_count_ill_spread_partitions(const struct quo_map *map)
{
    uint16_t numbers[QUO_NODES_MAX];
    struct quo_zone zones[QUO_NODES_MAX];
    uint32_t count = 0;

    quo_map_assign_zone_numbers(map, numbers);
    struct quo_spread spread = quo_spread_make_zone_rules(map, map->replicas, numbers, zones);
    /* Replicas keep their list positions, so with few zones no plan can spread the first ones. */
    spread.sizes = (uint8_t)(1u << map->replicas);
    for (uint32_t i = 0; i < map->partition_count; i++)
        count += !is_spread_over_zones(map, &spread, numbers, &map->entries[i]);
    return count;
}

typedef bool are_together_fn(const struct quo_node_info *a, const struct quo_node_info *b);

static bool have_same_host(const struct quo_node_info *a, const struct quo_node_info *b)
{
    return strcmp(a->host, b->host) == 0;
}

static struct quo_shared_machine find_shared_machine_in_entry(const struct quo_map *map,
                                                              const struct quo_entry *entry,
                                                              are_together_fn *are_together)
{
    int nodes[QUO_REPLICAS_MAX];

    for (uint8_t i = 0; i < entry->n; i++) {
        nodes[i] = quo_map_node(map, entry->replicas[i]);
        for (uint8_t at = 0; at < i && nodes[i] >= 0 && map->nodes[nodes[i]].port != 0; at++) {
            if (nodes[at] >= 0 && are_together(&map->nodes[nodes[at]], &map->nodes[nodes[i]]))
                return (struct quo_shared_machine){&map->nodes[QUO_MIN(nodes[at], nodes[i])],
                                                   &map->nodes[QUO_MAX(nodes[at], nodes[i])]};
        }
    }
    return (struct quo_shared_machine){};
}

static struct quo_shared_machine find_shared_machine(const struct quo_map *map, bool planned,
                                                     are_together_fn *are_together)
{
    struct quo_shared_machine shared = {};

    for (uint32_t i = 0; i < map->partition_count && shared.one == NULL; i++) {
        struct quo_entry target;
        if (planned)
            quo_map_get_target_entry(map, i, &target);
        shared =
            find_shared_machine_in_entry(map, planned ? &target : &map->entries[i], are_together);
    }
    return shared;
}

struct quo_shared_machine quo_map_find_shared_machine(const struct quo_map *map, bool planned)
{
    return find_shared_machine(map, planned, have_same_host);
}

struct quo_shared_machine quo_map_find_shared_joined_machine(const struct quo_map *map,
                                                             bool planned)
{
    return find_shared_machine(map, planned, quo_same_machine);
}

bool quo_map_has_machines_without_zones(const struct quo_map *map)
{
    const char *first = NULL;
    bool has_several = false;

    for (uint32_t i = 0; i < map->node_count; i++) {
        const char *host = map->nodes[i].host;
        if (map->nodes[i].leaving || map->nodes[i].port == 0)
            continue;
        if (memcmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0 ||
            strcmp(host, "localhost") == 0)
            return false;
        first = first != NULL ? first : host;
        has_several |= strcmp(first, host) != 0;
    }
    return has_several && !quo_map_has_zones(map);
}
