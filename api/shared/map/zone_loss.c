#include "api/shared/map/zone_loss.h"

#include "api/shared/map/spread.h"

struct weighing {
    const struct quo_map *map;
    uint16_t zones[QUO_NODES_MAX]; /* The zone number of each node. */
    /* By number of replicas, the largest strong quorum and the smallest write quorum of any
     * namespace; 0 if there is no such namespace. */
    uint8_t quorums[QUO_REPLICAS_MAX + 1], writes[QUO_REPLICAS_MAX + 1];
    const bool *away; /* By node, whether it is already missing; NULL if none is. */
    uint32_t lacking; /* Partitions that lack a quorum even if no zone is lost. */
    uint32_t without_quorum[QUO_NODES_MAX + 1], losing_writes[QUO_NODES_MAX + 1]; /* by zone */
};

/* The replicas of a partition. */
struct weighed {
    uint16_t zones[QUO_REPLICAS_MAX];
    bool away[QUO_REPLICAS_MAX];
};

static void collect_quorum_sizes(struct weighing *w)
{
    for (uint32_t i = 0; i < w->map->namespace_count; i++) {
        const struct quo_namespace *ns = &w->map->namespaces[i];
        uint8_t *quorum = &w->quorums[ns->n], *write = &w->writes[ns->n];
        *quorum = QUO_MAX(*quorum, QUO_MAX(ns->rs, ns->ws));
        *write = *write == 0 ? ns->ws : QUO_MIN(*write, ns->ws);
    }
}

/* Returns whether strong requests fail without the zone, and in *ret_loses whether writes may be
 * lost with it. Zone 0 means that no zone is lost. */
static bool lacks_quorum_without_zone(const struct weighing *w, const struct weighed *replicas,
                                      uint16_t zone, bool *ret_loses)
{
    bool lacks = false;
    uint8_t lost = 0;

    *ret_loses = false;
    for (uint8_t n = 1; n <= w->map->replicas; n++) {
        lost += replicas->away[n - 1] || (zone != 0 && replicas->zones[n - 1] == zone);
        lacks |= n - lost < w->quorums[n];
        *ret_loses |= w->writes[n] != 0 && lost >= w->writes[n];
    }
    return lacks;
}

static void tally_partition_losses(struct weighing *w, const struct quo_entry *entry)
{
    struct weighed replicas = {.away = {false}};
    bool loses;

    for (uint8_t i = 0; i < entry->n; i++) {
        const int node = quo_map_node(w->map, entry->replicas[i]);
        replicas.zones[i] = node >= 0 ? w->zones[node] : 0;
        replicas.away[i] = node >= 0 && w->away != NULL && w->away[node];
    }
    const bool is_lacking = lacks_quorum_without_zone(w, &replicas, 0, &loses);
    w->lacking += is_lacking;
    for (uint8_t i = 0; i < entry->n; i++) {
        uint8_t first = 0;
        while (replicas.zones[first] != replicas.zones[i])
            first++;
        if (first != i)
            continue;
        w->without_quorum[replicas.zones[i]] +=
            lacks_quorum_without_zone(w, &replicas, replicas.zones[i], &loses) && !is_lacking;
        w->losing_writes[replicas.zones[i]] += loses;
    }
}

struct quo_zone_loss quo_map_find_worst_zone_loss(const struct quo_map *map, bool planned,
                                                  const bool *away)
{
    struct weighing w = {.map = map, .away = away};
    struct quo_zone_loss worst = {.zone = ""};

    if (!quo_map_has_zones(map))
        return worst;
    quo_map_assign_zone_numbers(map, w.zones);
    collect_quorum_sizes(&w);
    for (uint32_t i = 0; i < map->partition_count; i++) {
        struct quo_entry target;
        if (planned)
            quo_map_get_target_entry(map, i, &target);
        tally_partition_losses(&w, planned ? &target : &map->entries[i]);
    }
    for (uint32_t i = 0; i < map->node_count; i++) {
        const uint32_t lacking = w.lacking + w.without_quorum[w.zones[i]],
                       losing = w.losing_writes[w.zones[i]];
        if (map->nodes[i].zone[0] == '\0' || map->nodes[i].port == 0 ||
            (worst.zone[0] != '\0' &&
             (lacking < worst.without_quorum ||
              (lacking == worst.without_quorum && losing <= worst.losing_writes))))
            continue;
        worst = (struct quo_zone_loss){map->nodes[i].zone, lacking, losing};
    }
    return worst;
}
