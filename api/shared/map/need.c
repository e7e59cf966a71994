/* Says which release can read a map. A release refuses maps with a member that it does not know. */
#include "quorate/cluster.h"

struct quo_map_need quo_map_find_need(const struct quo_map *map)
{
    return map->has_ledgers ? (struct quo_map_need){QUO_PROTOCOL_LEDGERS, "ledgers"}
                            : (struct quo_map_need){0, NULL};
}
