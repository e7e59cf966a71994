#include "proxy/cluster/rules/releases.h"

#include <stdio.h>

#include "quorate/own_namespace.h"
#include "quorate/rpc.h"

uint64_t quo_release_known(uint64_t oldest_peer, uint64_t takes_writes)
{
    return oldest_peer == QUO_GAUGE_UNKNOWN && takes_writes != QUO_GAUGE_UNKNOWN
               ? QUO_RELEASE_SAYS_NOTHING
               : oldest_peer;
}

static bool has_fallbacks(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (map->namespaces[i].read_else != 0 || map->namespaces[i].write_else != 0)
            return true;
    }
    return false;
}

/* Whether partitions have different numbers of replicas, or are to get more. */
static bool changes_replicas(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (map->entries[i].n != map->replicas)
            return true;
    }
    return map->plan.replicas != 0;
}

/* Whether a plan has changed their number before: the cluster's own state has as many replicas as
 * there were at first. */
static bool has_changed_replicas(const struct quo_map *map)
{
    const struct quo_namespace *own = quo_map_cluster_namespace(map);

    return changes_replicas(map) || (own != NULL && own->n < map->replicas);
}

/* What earlier releases refuse a map for. */
static const struct {
    const char *name;
    bool (*is_in)(const struct quo_map *map);
    bool (*is_known)(const struct quo_map *map); /* to all whose map this is */
} news[] = {{"zones", quo_map_has_zones, quo_map_has_zones},
            {"read_else and write_else", has_fallbacks, has_fallbacks},
            {"plans for more or fewer replicas", changes_replicas, has_changed_replicas}};

/* What `next` has of these; NULL: nothing. Once the map in force has it too, nobody who does not
 * answer keeps the others from going on without it: *ret_is_first says whether it has not. */
static const char *find_news(const struct quo_map *map, const struct quo_map *next,
                             bool *ret_is_first)
{
    const char *found = NULL;

    *ret_is_first = false;
    for (size_t i = 0; i < QUO_COUNT(news) && !*ret_is_first; i++) {
        if (!news[i].is_in(next))
            continue;
        found = news[i].name;
        *ret_is_first = !quo_map_has_entries(map) || !news[i].is_known(map);
    }
    return found;
}

enum quo_plan_fault quo_releases_check(const struct quo_map *map, const struct quo_map *next,
                                       const uint64_t *known, char *why, size_t why_size)
{
    bool is_first;
    const char *what = find_news(map, next, &is_first);

    for (uint32_t i = 0; i < next->node_count && what != NULL; i++) {
        const char *name = next->nodes[i].name;
        if (known[i] == QUO_GAUGE_UNKNOWN && is_first)
            snprintf(why, why_size,
                     "%s does not answer. Before the cluster uses %s for the first time, each node "
                     "must confirm that its release supports them.",
                     name, what);
        else if (known[i] == QUO_RELEASE_SAYS_NOTHING)
            snprintf(why, why_size, "%s is of a release without %s.", name, what);
        else if (known[i] < QUO_PROTOCOL_ZONES)
            snprintf(why, why_size,
                     "%s is connected with a proxy or node of a release without %s. The log of "
                     "%s says with which: event=connection.older.",
                     name, what, name);
        else
            continue;
        return known[i] == QUO_GAUGE_UNKNOWN ? QUO_PLAN_SILENT_NODE : QUO_PLAN_OLD_RELEASE;
    }
    return QUO_PLAN_FINE;
}
