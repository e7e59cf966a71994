#include "proxy/service/nodes/summary.h"

#include <stdlib.h>

#include "proxy/service/nodes/ready.h"
#include "proxy/service/state.h"

static uint32_t find_filled_epoch(const struct quo_map *map)
{
    /* A plan's id is the epoch of its first map. */
    uint32_t epoch = map->plan.id != 0 ? map->plan.id - 1 : map->epoch;

    if (!quo_map_has_entries(map))
        return 0;
    /* Moves can outlast a cancelled plan. One that is GONE may continue an earlier entry's fill. */
    for (uint32_t p = 0; p < map->partition_count; p++) {
        const struct quo_entry *entry = &map->entries[p];
        if (entry->state == QUO_ENTRY_GONE && map->cancelled != 0)
            return 0;
        if (entry->state != QUO_ENTRY_NORMAL || entry->growth.from != 0)
            epoch = QUO_MIN(epoch, entry->epoch - 1);
    }
    return epoch;
}

const struct quo_map_summary *quo_summary_of_map(struct quo_service *service)
{
    struct quo_map_summary *summary = &service->summaries.map;
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];

    if (summary->revision == service->routes.revision)
        return summary;
    *summary = (struct quo_map_summary){.revision = service->routes.revision,
                                        .filled_epoch = find_filled_epoch(service->map)};
    for (uint32_t p = 0; p < service->map->partition_count; p++) {
        const struct quo_entry *entry = quo_routes_entry(&service->routes, (uint16_t)p);
        summary->epochs += entry->epoch;
        for (uint8_t i = quo_entry_list_all_replicas(entry, members); i-- > 0;) {
            const int node = quo_liveness_find(&service->liveness, members[i]);
            if (node >= 0)
                summary->partitions[node]++;
        }
    }
    return summary;
}

static void summarize_namespace(const struct quo_service *service, const struct quo_namespace *ns,
                                struct quo_namespace_summary *summary)
{
    uint32_t held[QUO_NODES_MAX] = {0};
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];

    *summary = (struct quo_namespace_summary){.revision = service->routes.revision, .ns = ns->id};
    for (uint32_t p = 0; p < service->map->partition_count; p++) {
        const struct quo_entry *entry = quo_routes_entry(&service->routes, (uint16_t)p);
        const uint8_t n = quo_entry_count_holders(entry, ns);
        for (uint8_t i = quo_entry_list_all_replicas(entry, members); i-- > 0;) {
            const int node = quo_liveness_find(&service->liveness, members[i]);
            if (node < 0 || !quo_entry_has_replica_in_first_n(entry, members[i], n))
                continue;
            summary->digests[node] =
                quo_entry_add_to_digest(summary->digests[node], (uint16_t)p, entry);
            held[node] += quo_entry_is_voter(entry, members[i]);
            summary->most_held = QUO_MAX(summary->most_held, held[node]);
        }
    }
}

struct quo_namespace_summary *quo_summary_of_namespace(struct quo_service *service,
                                                       const struct quo_namespace *ns)
{
    const ptrdiff_t index = ns - service->map->namespaces;

    QUO_REQUIRE(index >= 0 && index < (ptrdiff_t)QUO_NAMESPACES_MAX);
    struct quo_namespace_summary **kept = &service->summaries.namespaces[index];
    if (*kept == NULL)
        *kept = calloc(1, sizeof **kept);
    struct quo_namespace_summary *summary = *kept != NULL ? *kept : &service->summaries.spare;
    if (summary->revision != service->routes.revision || summary->ns != ns->id)
        summarize_namespace(service, ns, summary);
    return summary;
}

const struct quo_shortage *quo_summary_of_shortage(struct quo_service *service)
{
    struct quo_summaries *summaries = &service->summaries;
    bool is_up[QUO_NODES_MAX];

    for (uint32_t i = 0; i < service->map->node_count; i++)
        is_up[i] = service->liveness.peers[i].up;
    const struct quo_node_set up = quo_node_set_of(is_up, service->map->node_count);
    if (summaries->shortage.revision != service->routes.revision ||
        !quo_node_set_equal(&summaries->shortage.up, &up)) {
        summaries->shortage.revision = service->routes.revision;
        summaries->shortage.up = up;
        quo_ready_count_quorum_shortage(&service->routes, &service->liveness,
                                        &summaries->shortage.counts);
    }
    return &summaries->shortage.counts;
}

void quo_summaries_free(struct quo_summaries *summaries)
{
    for (uint32_t i = 0; i < QUO_NAMESPACES_MAX; i++)
        free(summaries->namespaces[i]);
}
