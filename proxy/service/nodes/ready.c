#include "proxy/service/nodes/ready.h"

#include "quorate/own_namespace.h"

/* By n, the largest quorum of the namespaces with n replicas; 0 if there is none. This summary
 * saves going through all namespaces. Hidden ones are left out, because they serve no clients. */
struct needs {
    uint8_t of_n[QUO_REPLICAS_MAX + 1];
};

static struct needs largest_quorums_of(const struct quo_map *map)
{
    struct needs needs = {0};

    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        uint8_t *need = &needs.of_n[ns->n];
        if (!quo_namespace_is_hidden(ns))
            *need = QUO_MAX(*need, QUO_MAX(ns->rs, ns->ws));
    }
    return needs;
}

/* Lowers `reachable`, by n, to how many of the first n replicas of the list can be reached. */
static void update_min_reachable_replicas(const struct quo_liveness *liveness,
                                          const struct quo_entry *entry, const uint64_t *replicas,
                                          uint8_t count, uint8_t reachable[QUO_REPLICAS_MAX + 1])
{
    uint8_t up = 0;

    for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++) {
        up += n <= count && quo_entry_is_voter(entry, replicas[n - 1]) &&
              quo_liveness_is_up(liveness, replicas[n - 1]);
        reachable[n] = QUO_MIN(reachable[n], up);
    }
}

/* On entry, `below` counts the partitions with exactly that many reachable replicas. */
static void make_counts_cumulative(struct quo_shortage *shortage)
{
    for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++) {
        uint32_t sum = 0;
        for (uint8_t need = 0; need <= QUO_REPLICAS_MAX; need++) {
            const uint32_t exactly = shortage->below[n][need];
            shortage->below[n][need] = sum;
            sum += exactly;
        }
    }
}

void quo_ready_count_quorum_shortage(const struct quo_routes *routes,
                                     const struct quo_liveness *liveness, struct quo_shortage *ret)
{
    const struct needs needs = largest_quorums_of(routes->map);

    *ret = (struct quo_shortage){0};
    for (uint32_t i = 0; i < routes->map->partition_count; i++) {
        const struct quo_entry *entry = quo_routes_entry(routes, (uint16_t)i);
        uint8_t reachable[QUO_REPLICAS_MAX + 1];
        bool lacks = false;

        memset(reachable, QUO_REPLICAS_MAX, sizeof reachable);
        update_min_reachable_replicas(liveness, entry, entry->replicas, entry->n, reachable);
        if (entry->state != QUO_ENTRY_NORMAL)
            update_min_reachable_replicas(liveness, entry, entry->next, entry->n_next, reachable);
        for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++) {
            lacks = lacks || reachable[n] < needs.of_n[n];
            ret->below[n][reachable[n]]++;
        }
        ret->partitions += lacks;
    }
    make_counts_cumulative(ret);
}
