/* Decides whether the mover publishes its next map now, or waits for more partitions. */
#include "proxy/cluster/rules/move.h"

bool quo_move_is_step_due(const struct quo_map *map, const struct quo_map *next, uint64_t rested_us)
{
    if (rested_us >= QUO_MOVE_STEP_US)
        return true;
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (map->entries[i].state != QUO_ENTRY_NORMAL &&
            next->entries[i].epoch == map->entries[i].epoch)
            return false;
    }
    return true;
}
