/* Checks a proposed plan against what the nodes have reported: who answers, how much room they
 * have, and which releases they run. */
#include "proxy/cluster/rules/growth.h"
#include "proxy/cluster/rules/releases.h"
#include "proxy/http/cluster/plan_work.h"

/* A node whose data was wiped still answers, but lacks records that the others have. */
static bool is_node_catching_up(const struct quo_http *http, uint32_t node)
{
    const uint64_t not_voting =
        quo_node_gauges_get(&http->options.shared->gauges, node, QUO_GAUGE_NOT_VOTING);

    return not_voting != 0 && not_voting != QUO_GAUGE_UNKNOWN;
}

/* New nodes count as up, because they answered the greeting a moment ago. */
static void mark_usable_nodes(const struct quo_plan_work *work, bool up[QUO_NODES_MAX])
{
    for (uint32_t i = 0; i < work->next->node_count; i++) {
        const int own = quo_map_node(work->http->options.map, work->next->nodes[i].replica);
        up[i] = own < 0 || (work->inquiry.nodes[own].answers &&
                            !is_node_catching_up(work->http, (uint32_t)own));
    }
}

/* A new node has reported its gauges in the greeting. Those of the others are in the cache. */
static uint64_t get_planned_node_gauge(const struct quo_plan_work *work, uint32_t node,
                                       enum quo_gauge gauge)
{
    const uint64_t replica = work->next->nodes[node].replica;
    const int own = quo_map_node(work->http->options.map, replica);

    for (uint32_t i = 0; i < work->spec.count; i++) {
        if (quo_plan_change_adds_node(&work->spec.changes[i]) &&
            work->spec.changes[i].node.replica == replica)
            return work->guests[i][gauge];
    }
    if (own < 0)
        return QUO_GAUGE_UNKNOWN;
    return quo_node_gauges_get(&work->http->options.shared->gauges, (uint32_t)own, gauge);
}

static void check_releases_support_plan(struct quo_plan_work *work)
{
    uint64_t known[QUO_NODES_MAX];

    for (uint32_t i = 0; i < work->next->node_count; i++)
        known[i] = quo_release_oldest_peer_version(
            get_planned_node_gauge(work, i, QUO_GAUGE_OLDEST_PEER),
            get_planned_node_gauge(work, i, QUO_GAUGE_TAKES_WRITES));
    const enum quo_plan_fault fault = quo_releases_check_plan_support(
        &(*work->http->options.snapshot)->map, work->next, known, work->why, sizeof work->why);
    if (fault != QUO_PLAN_FINE)
        work->fault = fault;
}

static void check_disk_space(struct quo_plan_work *work)
{
    struct quo_plan_disk disks[QUO_NODES_MAX];

    for (uint32_t i = 0; i < work->next->node_count; i++)
        disks[i] = (struct quo_plan_disk){get_planned_node_gauge(work, i, QUO_GAUGE_DISK_ROOM),
                                          get_planned_node_gauge(work, i, QUO_GAUGE_DISK_HELD)};
    work->fault =
        quo_plan_check_disk_space(work->next, &work->size, disks, work->why, sizeof work->why);
}

/* [K4] Returns whether the request is only about nodes that this loop cannot reach. A mover of an
 * earlier release would not notice an amendment, so no node may be connected with one. */
static bool may_amend_running_plan(const struct quo_plan_work *work)
{
    const struct quo_http_options *options = &work->http->options;
    const struct quo_service_stats *stats = quo_service_stats(options->service);

    for (uint32_t node = 0; node < options->map->node_count; node++) {
        if (options->map->nodes[node].port == 0 || quo_counted(&stats->node_up[node]) == 0)
            continue;
        if (quo_node_gauges_get(&options->shared->gauges, node, QUO_GAUGE_OLDEST_PEER) <
            QUO_PROTOCOL_AMENDMENTS)
            return false;
        for (uint32_t i = 0; i < work->spec.count; i++) {
            if (strcmp(work->spec.changes[i].name, options->map->nodes[node].name) == 0)
                return false;
        }
    }
    return true;
}

void quo_plan_check_proposal(struct quo_plan_work *work)
{
    const struct quo_map *map = &(*work->http->options.snapshot)->map;
    bool up[QUO_NODES_MAX];

    work->spec.may_amend = may_amend_running_plan(work);
    work->grows = quo_ns_growth_is_requested(map, &work->spec.ns);
    work->fault = quo_plan_start(map, &work->spec, work->next, work->why, sizeof work->why);
    if (work->fault != QUO_PLAN_FINE)
        return;
    if (quo_plan_is_namespace_only(work)) { /* Such a plan moves nothing. */
        work->size = (struct quo_plan_size){.fewest = map->replicas, .is_sampled = true};
        check_releases_support_plan(work);
        return;
    }
    mark_usable_nodes(work, up);
    work->fault =
        quo_plan_count_and_check_moves(work->next, up, &work->size, work->why, sizeof work->why);
    if (work->fault == QUO_PLAN_FINE)
        check_disk_space(work);
    if (work->fault == QUO_PLAN_FINE)
        check_releases_support_plan(work);
    /* A running plan was checked before it began, unless this request makes more nodes leave. */
    if (map->plan.id != 0 && quo_map_count_leaving(work->next) == quo_map_count_leaving(map))
        work->fault = QUO_PLAN_FINE;
}

bool quo_plan_fails_local_checks(struct quo_plan_work *work)
{
    const struct quo_map *map = &(*work->http->options.snapshot)->map;

    work->spec.may_amend = may_amend_running_plan(work);
    work->grows = quo_ns_growth_is_requested(map, &work->spec.ns);
    work->fault = quo_plan_start(map, &work->spec, work->next, work->why, sizeof work->why);
    return work->fault != QUO_PLAN_FINE &&
           (work->fault != QUO_PLAN_INVALID || work->spec.ns.verb != QUO_NAMESPACE_KEEP);
}
