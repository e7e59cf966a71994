/* Judges the mover's steps of a growth: a partition counts as filled only when its new replicas
 * have every write that was on an old write quorum when the filling began. */
#include "tests/sim/sim.h"

static struct quo_version completed[SIM_KEYS_MAX];

static const struct sim_disk *disk_at(const struct sim *sim, const struct quo_entry *entry,
                                      uint8_t place)
{
    return &sim->disks[sim_node_of(sim, entry->replicas[place])];
}

static struct quo_version find_completed(const struct sim *sim, const struct quo_entry *entry,
                                         uint32_t key)
{
    struct quo_version newest = QUO_VERSION_NONE;
    for (uint8_t i = 0; i < entry->growth.from; i++) {
        const struct quo_version version = sim_disk_version(disk_at(sim, entry, i), key);
        uint32_t holders = 0;
        for (uint8_t at = 0; at < entry->growth.from; at++)
            holders +=
                quo_version_compare(sim_disk_version(disk_at(sim, entry, at), key), version) >= 0;
        if (2 * holders > entry->growth.from)
            newest = quo_version_max(newest, version);
    }
    return newest;
}

/* Nobody can copy what a disk has lost, or a delete that was collected. */
static bool is_excused(const struct sim *sim, const struct quo_entry *entry, uint32_t key)
{
    for (uint8_t i = 0; i < entry->growth.to; i++) {
        const struct sim_disk *disk = disk_at(sim, entry, i);
        if (disk->wiped || disk->forgot ||
            quo_version_compare(disk->dropped[key], completed[key]) >= 0)
            return true;
    }
    return false;
}

void sim_growth_judge_step(struct sim *sim, const struct quo_map *map, const struct quo_map *next)
{
    for (uint32_t key = 0; key < SIM_KEYS_MAX; key++) {
        const uint32_t partition = sim_key_partition(sim, key);
        const struct quo_entry *entry = &next->entries[partition];
        if (entry->epoch == map->entries[partition].epoch || entry->growth.from == 0 ||
            entry->growth.ns != sim_key_namespace(key))
            continue;
        if (entry->state == QUO_ENTRY_JOINT) {
            completed[key] = find_completed(sim, entry, key);
            continue;
        }
        for (uint8_t i = entry->growth.from; i < entry->growth.to; i++)
            if (quo_version_compare(sim_disk_version(disk_at(sim, entry, i), key), completed[key]) <
                    0 &&
                !is_excused(sim, entry, key))
                sim_accuse(sim, key,
                           "partition %u counts as filled, but node%d lacks version %llx of key %u",
                           partition, sim_node_of(sim, entry->replicas[i]),
                           (unsigned long long)completed[key].hlc, key);
    }
}
