/* Reads a map's file, and parses its text. */
#include "quorate/map_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/map/entry_text.h"
#include "api/shared/map/io/map_json.h"
#include "api/shared/runtime/read_file.h"

#define WEIGHT_DEFAULT 100u

/* Checks that the members are consistent. If the message from quo_map_check names an element of a
 * list, as in "nodes[1]: ...", its line number is added. */
static enum quo_status check_map_consistency(const struct quo_map *map,
                                             const struct quo_map_json *found,
                                             struct quo_slice json, char *why, size_t why_size)
{
    char reason[512], list[16];
    unsigned at = 0;

    if (quo_map_check(map, reason, sizeof reason) == QUO_OK)
        return QUO_OK;
    const size_t *offsets = NULL;
    if (sscanf(reason, "%15[a-z][%u]", list, &at) == 2)
        offsets = strcmp(list, "nodes") == 0     ? found->nodes
                  : strcmp(list, "proxies") == 0 ? found->proxies
                                                 : found->namespaces;
    if (offsets != NULL)
        snprintf(why, why_size, "line %u: %s", quo_map_json_line_at_offset(json, offsets[at]),
                 reason);
    else
        snprintf(why, why_size, "%s", reason);
    return QUO_INVALID;
}

/* A list that was edited by hand would give partitions to nodes that do not have their data. */
static enum quo_status resolve_and_check_map_entries(struct quo_map *map,
                                                     const struct quo_map_json *found, char *why,
                                                     size_t why_size)
{
    if (found->entries != map->partition_count) {
        snprintf(why, why_size, "entries: there must be one for each of the %" PRIu32 " partitions",
                 map->partition_count);
        return QUO_INVALID;
    }
    for (uint32_t i = 0; i < found->entries; i++) {
        const unsigned replicas = map->replicas, has = map->entries[i].n;
        if (quo_entry_resolve_replica_ids(&map->entries[i], map))
            continue;
        if (has < replicas)
            snprintf(why, why_size,
                     "replicas: must stay %u, since a map moves no data; put it back, and have the "
                     "cluster raise it: quorate replicas %u",
                     has, replicas);
        else
            snprintf(why, why_size,
                     "entries[%" PRIu32 "]: must name %u nodes of the list, each by its place in "
                     "it and once, and an epoch up to that of the map",
                     i, replicas);
        return QUO_INVALID;
    }
    if (quo_map_digest_entries(map) == map->entries_digest)
        return QUO_OK;
    snprintf(why, why_size,
             "entries: they were changed by hand, and a map moves no data; take the newest map, "
             "GET /v1/cluster/map, and have the cluster move partitions: quorate replace, add or "
             "remove");
    return QUO_INVALID;
}

/* If a plan overlooked a partition of a leaving node, the node would leave with that data. */
static enum quo_status compute_or_check_plan_targets(struct quo_map *map,
                                                     const struct quo_map_json *found, char *why,
                                                     size_t why_size)
{
    uint32_t wanted = 0;

    if (map->plan.id != 0 && !found->has_wanted)
        quo_map_compute_target_replicas(map, true);
    for (uint32_t i = 0; i < map->partition_count && map->plan.id != 0 && found->has_wanted; i++) {
        wanted += map->wanted[i][0] != 0;
        if (quo_map_are_target_replicas_valid(map, i))
            continue;
        snprintf(why, why_size,
                 "wanted: partition %" PRIu32 " must have %u nodes of the list that do not leave, "
                 "each once",
                 i, (unsigned)quo_map_planned_replicas(map));
        return QUO_INVALID;
    }
    if (wanted == found->wanted)
        return QUO_OK;
    snprintf(why, why_size, "wanted: is for partitions of the map, while it has a plan");
    return QUO_INVALID;
}

static enum quo_status place_partitions(struct quo_map *map, const struct quo_map_json *found,
                                        char *why, size_t why_size)
{
    if (found->entries > 0 || quo_map_has_entries(map))
        return resolve_and_check_map_entries(map, found, why, why_size);
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (!map->nodes[i].leaving)
            continue;
        snprintf(why, why_size, "nodes[%" PRIu32 "].leaving: is for maps with entries only", i);
        return QUO_INVALID;
    }
    quo_map_place(map);
    return QUO_OK;
}

static void fill_defaults(struct quo_map *map)
{
    if (map->partition_count == 0)
        map->partition_count = QUO_PARTITIONS_DEFAULT;
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].weight == 0)
            map->nodes[i].weight = WEIGHT_DEFAULT;
    }
    for (uint32_t i = 0; i < map->namespace_count; i++)
        quo_namespace_complete(&map->namespaces[i], map->replicas);
}

enum quo_status quo_map_parse(struct quo_slice json, struct quo_map *map, char *why,
                              size_t why_size)
{
    struct quo_map_json found = {.entries = 0};

    QUO_REQUIRE(map->node_count == 0 && map->proxy_count == 0 && map->namespace_count == 0);
    if (json.len > QUO_MAP_FILE_MAX) {
        snprintf(why, why_size, "larger than %u bytes", QUO_MAP_FILE_MAX);
        return QUO_TOO_LARGE;
    }
    const char *trouble;
    json = quo_text_of_file(json, &trouble);
    if (trouble != NULL) {
        snprintf(why, why_size, "%s", trouble);
        return QUO_INVALID;
    }
    enum quo_status status = quo_map_json_parse(json, map, &found, why, why_size);
    if (status != QUO_OK)
        return status;
    fill_defaults(map);
    status = check_map_consistency(map, &found, json, why, why_size);
    if (status == QUO_OK)
        status = place_partitions(map, &found, why, why_size);
    return status == QUO_OK ? compute_or_check_plan_targets(map, &found, why, why_size) : status;
}

enum quo_status quo_map_read_file_text(const char *path, char **ret_text, size_t *ret_len,
                                       char *why, size_t why_size)
{
    enum quo_status status = quo_read_file(path, QUO_MAP_FILE_MAX, ret_text, ret_len);
    if (status == QUO_OK)
        return QUO_OK;
    if (status == QUO_TOO_LARGE) {
        snprintf(why, why_size, "%s: larger than %u bytes", path, QUO_MAP_FILE_MAX);
        return status;
    }
    snprintf(why, why_size, "%s: %s", path, strerror(errno));
    return status == QUO_NOT_FOUND ? QUO_NOT_FOUND : QUO_IO_ERROR;
}
