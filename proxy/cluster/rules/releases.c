#include "proxy/cluster/rules/releases.h"

#include <stdio.h>

#include "proxy/cluster/rules/removal.h"
#include "quorate/own_namespace.h"
#include "quorate/rpc.h"

uint64_t quo_release_oldest_peer_version(uint64_t oldest_peer, uint64_t takes_writes)
{
    return oldest_peer == QUO_GAUGE_UNKNOWN && takes_writes != QUO_GAUGE_UNKNOWN
               ? QUO_RELEASE_SAYS_NOTHING
               : oldest_peer;
}

static bool map_has_fallback_levels(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (map->namespaces[i].read_else != 0 || map->namespaces[i].write_else != 0)
            return true;
    }
    return false;
}

static bool map_has_quotas(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        if (ns->weight > 1 || ns->bytes_max != 0 || ns->ttl_s != 0)
            return true;
    }
    return false;
}

static bool has_removed_namespace(const struct quo_map *map)
{
    return quo_removal_count_removed_ns(map) > 0;
}

/* Whether partitions have different numbers of replicas, or are to get more. */
static bool is_replica_count_changing(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (map->entries[i].n != map->replicas)
            return true;
    }
    return map->plan.replicas != 0;
}

static bool has_namespace_growth(const struct quo_map *map)
{
    return map->plan.ns != 0 || (map->entries[0].growth.ns | map->entries[0].growth.needs_map) != 0;
}

/* Returns whether a plan has ever changed the number of replicas. Until a growth, the namespace for
 * the cluster's own state keeps the original number. */
static bool has_replica_count_changed(const struct quo_map *map)
{
    const struct quo_namespace *own = quo_map_cluster_namespace(map);

    return is_replica_count_changing(map) || (own != NULL && own->n < map->replicas);
}

/* The features for which older releases refuse a map. The newest comes first, so that a refusal
 * names the feature that asks most of the nodes. */
static const struct news {
    const char *name;
    uint32_t protocol;
    bool (*is_in)(const struct quo_map *map);
    bool (*is_known)(const struct quo_map *map); /* Every process with this map knows it. */
} news[] = {
    {"plans that give a namespace more replicas", QUO_PROTOCOL_GROWTH, has_namespace_growth,
     has_namespace_growth},
    {"weight, bytes_max and ttl of namespaces", QUO_PROTOCOL_QUOTAS, map_has_quotas,
     map_has_quotas},
    {"removed namespaces", QUO_PROTOCOL_DELETIONS, has_removed_namespace, has_removed_namespace},
    {"zones", QUO_PROTOCOL_ZONES, quo_map_has_zones, quo_map_has_zones},
    {"read_else and write_else", QUO_PROTOCOL_ZONES, map_has_fallback_levels,
     map_has_fallback_levels},
    {"plans for more or fewer replicas", QUO_PROTOCOL_ZONES, is_replica_count_changing,
     has_replica_count_changed},
};

/* Returns whether all nodes have confirmed earlier that they support the feature, so that an
 * unreachable one need not do so now. Growing or removing a namespace needed that confirmation,
 * which covers all older features too. Zones and fallbacks may come from a map file that no node
 * was asked about, so they prove it only once a plan has begun, or in the first map, without which
 * no node has run. */
static bool was_feature_support_confirmed(const struct news *one, const struct quo_map *map)
{
    if (has_namespace_growth(map) ||
        (has_removed_namespace(map) && one->protocol <= QUO_PROTOCOL_DELETIONS))
        return true;
    return one->is_known(map) && (quo_map_has_entries(map) || map->epoch == 1);
}

static enum quo_plan_fault check_feature_support(const struct news *one, const struct quo_map *map,
                                                 const struct quo_map *next, const uint64_t *known,
                                                 char *why, size_t why_size)
{
    const bool is_first = !was_feature_support_confirmed(one, map);
    const char *what = one->name;

    for (uint32_t i = 0; i < next->node_count; i++) {
        const char *name = next->nodes[i].name;
        /* Otherwise a dead node could never be replaced, once a map file has brought a feature. */
        const bool is_excused = quo_map_count_leaving(next) > 0 && one->is_known(map);
        if (known[i] == QUO_GAUGE_UNKNOWN && is_first && !is_excused)
            snprintf(why, why_size,
                     "%s does not answer. Before the cluster uses %s for the first time, each node "
                     "must confirm that its release supports them.",
                     name, what);
        else if (known[i] == QUO_RELEASE_SAYS_NOTHING)
            snprintf(why, why_size, "%s is of a release without %s.", name, what);
        else if (known[i] < one->protocol)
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

/* A feature that the map has already is no reason to refuse a change of a namespace, which must be
 * possible while a node is down. A removal always needs every process to know it. */
static bool must_check_feature(const struct news *one, const struct quo_map *map,
                               const struct quo_map *next)
{
    const bool is_plan = next->plan.id != map->plan.id ||
                         quo_removal_count_removed_ns(next) > quo_removal_count_removed_ns(map);

    return one->is_in(next) && (is_plan || !one->is_in(map));
}

enum quo_plan_fault quo_releases_check_plan_support(const struct quo_map *map,
                                                    const struct quo_map *next,
                                                    const uint64_t *known, char *why,
                                                    size_t why_size)
{
    enum quo_plan_fault fault = QUO_PLAN_FINE;

    for (size_t i = 0; i < QUO_COUNT(news) && fault == QUO_PLAN_FINE; i++) {
        if (must_check_feature(&news[i], map, next))
            fault = check_feature_support(&news[i], map, next, known, why, why_size);
    }
    return fault;
}

bool quo_releases_is_any_too_old(const struct quo_map *map, const uint64_t *known, char *why,
                                 size_t why_size)
{
    for (size_t i = 0; i < QUO_COUNT(news); i++) {
        if (news[i].is_in(map) &&
            check_feature_support(&news[i], map, map, known, why, why_size) == QUO_PLAN_OLD_RELEASE)
            return true;
    }
    return false;
}
