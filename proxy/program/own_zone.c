#include "proxy/program/own_zone.h"

#include <stdio.h>

#include "proxy/program/settings.h"
#include "quorate/log.h"

#define NAMES_MAX 256u

static bool has_node_in(const struct quo_map *map, const char *zone, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (map->nodes[i].port != 0 && strcmp(map->nodes[i].zone, zone) == 0)
            return true;
    }
    return false;
}

/* Each once, with commas between them; as many as there is room for. */
static void list_zones(const struct quo_map *map, char out[NAMES_MAX])
{
    size_t len = 0;

    out[0] = '\0';
    for (uint32_t i = 0; i < map->node_count; i++) {
        const struct quo_node_info *node = &map->nodes[i];
        if (node->port == 0 || node->zone[0] == '\0' || has_node_in(map, node->zone, i) ||
            len + strlen(node->zone) + 3 > NAMES_MAX)
            continue;
        len +=
            (size_t)snprintf(out + len, NAMES_MAX - len, "%s%s", len > 0 ? ", " : "", node->zone);
    }
}

void quo_proxy_check_zone(const struct quo_map *map)
{
    static bool is_told;
    const char *zone = quo_proxy_settings.zone;
    char names[NAMES_MAX], quoted[QUO_CONFIG_TEXT_MAX];
    const bool is_known = zone[0] == '\0' || has_node_in(map, zone, map->node_count);

    if (!is_known && !is_told) {
        list_zones(map, names);
        quo_log(QUO_LOG_WARN, "zone.unknown",
                "zone=%s zones=\"%s\" why=\"no node of the cluster map is in this zone, so none is "
                "read from first\" do=\"correct the setting zone, or tell the cluster its zones: "
                "quorate zones\"",
                quo_log_quote(quo_slice_of(zone), quoted, sizeof quoted), names);
    }
    is_told = !is_known;
}
