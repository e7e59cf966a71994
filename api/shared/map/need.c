/* Says which release can read a map. A release refuses maps with a member that it does not know. */
#include "quorate/cluster.h"

struct quo_map_need quo_map_find_need(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (map->namespaces[i].group_depth != 0)
            return (struct quo_map_need){QUO_PROTOCOL_0_10, "a group_depth"};
    }
    return map->closings.count != 0 ? QUO_CLOSING_NEED : (struct quo_map_need){0, NULL};
}
