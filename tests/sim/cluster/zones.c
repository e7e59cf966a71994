/* Zones: nodes that fail together. No two replicas of a key are in one as long as another zone
 * could have one of them, and while they move no more are there than must be. */
#include "tests/sim/sim.h"

#define ZONES_MAX 4u

static uint32_t zone_of(const struct sim *sim, uint64_t replica)
{
    return (uint32_t)sim_node_of(sim, replica) % sim->swarm.zones;
}

void sim_zone_name(const struct sim *sim, uint32_t node, bool has_zones, struct quo_node_info *info)
{
    const uint32_t zones = QUO_MAX(sim->swarm.zones, sim->swarm.fixed_zones);

    memset(info->zone, 0, sizeof info->zone);
    if (zones > 0 && has_zones)
        info->zone[0] = (char)('a' + node % zones);
}

/* The loops of a proxy are in the same place. */
static uint32_t place_of(const struct sim *sim, uint32_t process)
{
    return (process < SIM_NODES_MAX ? process : (process - SIM_NODES_MAX) / sim->swarm.loops) %
           SIM_PLACES;
}

const char *sim_zone_of_proxy(const struct sim *sim, uint32_t proxy)
{
    static const char *const names[SIM_PLACES] = {"a", "b", "c"};

    if (sim->swarm.home_zones > 0)
        return names[proxy / sim->swarm.loops % sim->swarm.home_zones];
    return sim->swarm.trips_us[0] != 0 ? names[place_of(sim, sim_proxy_index(proxy))] : NULL;
}

uint64_t sim_zone_way_us(const struct sim *sim, uint32_t from, uint32_t to)
{
    if (sim->swarm.trips_us[0] == 0 || place_of(sim, from) == place_of(sim, to))
        return sim_distances_way_us(sim, from, to);
    return sim->swarm.trips_us[place_of(sim, from) + place_of(sim, to) - 1] / 2;
}

static uint32_t count_pairs(const struct sim *sim, const uint64_t *replicas, uint8_t n)
{
    uint32_t pairs = 0;
    for (uint8_t i = 0; i < n; i++)
        for (uint8_t other = 0; other < i; other++)
            pairs += zone_of(sim, replicas[i]) == zone_of(sim, replicas[other]);
    return pairs;
}

void sim_zone_judge_step(struct sim *sim, const struct quo_map *map, const struct quo_map *next)
{
    for (uint32_t p = 0; p < map->partition_count && quo_map_has_zones(map); p++) {
        const struct quo_entry *entry = &map->entries[p], *after = &next->entries[p];
        const uint32_t pairs = count_pairs(sim, entry->replicas, entry->n);
        struct quo_entry target;
        if (entry->state != QUO_ENTRY_NORMAL || after->state != QUO_ENTRY_JOINT ||
            after->n_next != after->n || count_pairs(sim, after->next, after->n) <= pairs)
            continue;
        quo_map_get_target_entry(map, p, &target);
        for (uint8_t i = 0; i < entry->n; i++) {
            struct quo_entry other = *entry;
            other.replicas[i] = target.replicas[i];
            if (target.replicas[i] != entry->replicas[i] &&
                count_pairs(sim, other.replicas, entry->n) <= pairs)
                sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                            "partition %u: a zone gets a replica too many while others wait", p);
        }
    }
}

static void judge_entry(struct sim *sim, const struct quo_entry *entry,
                        const uint32_t nodes[ZONES_MAX])
{
    uint32_t has[ZONES_MAX] = {0};
    for (uint8_t i = 0; i < entry->n; i++)
        has[zone_of(sim, entry->replicas[i])]++;
    for (uint32_t a = 0; a < sim->swarm.zones; a++)
        for (uint32_t b = 0; b < sim->swarm.zones; b++)
            if (has[a] > has[b] + 1 && has[b] < nodes[b])
                sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                            "zone %c has %u replicas of a key, and %c, which has room, %u",
                            (char)('a' + a), has[a], (char)('a' + b), has[b]);
}

/* Counts the nodes that zones have by the newest map. Returns how many zones have some. */
static uint32_t count_nodes(const struct sim *sim, uint32_t ret[ZONES_MAX])
{
    const struct quo_map *last = sim_map_newest(sim);
    uint32_t zones = 0;
    memset(ret, 0, ZONES_MAX * sizeof *ret);
    for (uint32_t i = 0; i < last->node_count; i++)
        zones += !last->nodes[i].leaving && ret[zone_of(sim, last->nodes[i].replica)]++ == 0;
    return zones;
}

void sim_zone_judge_end(struct sim *sim)
{
    uint32_t nodes[ZONES_MAX];
    if (sim->swarm.zones == 0)
        return;
    count_nodes(sim, nodes);
    for (uint32_t p = 0; p < sim->swarm.partitions; p++)
        judge_entry(sim, sim_map_entry(sim, p), nodes);
}

bool sim_zone_can_be_lost(const struct sim *sim)
{
    uint32_t nodes[ZONES_MAX];
    if (sim->swarm.zones == 0 || QUO_MAX(sim->swarm.rs, sim->swarm.ws) >= sim->swarm.n)
        return false;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->disks[n].wiped)
            return false;
    return count_nodes(sim, nodes) >= sim_map_newest(sim)->replicas;
}
