/* This file identifies the nodes that a plan adds or gives new addresses, one after the other. */
#include "api/shared/runtime/address_hints.h"
#include "proxy/http/cluster/plan_work.h"
#include "quorate/greeting.h"

static void on_new_node_greeted(void *context, const struct quo_greeted *greeted)
{
    struct quo_plan_work *work = context;
    struct quo_node_info *node = &work->spec.changes[work->greeted].node;
    struct quo_problem problem;

    if (greeted->replica == 0) {
        quo_problem_set(&problem, QUO_PROBLEM_NODE_UNREACHABLE, "%s at %s port %u: %s.", node->name,
                        node->host, (unsigned)node->port, greeted->why);
        if (quo_access_is_joined(work->http->access))
            problem.advice = "Start it with quorate join on its machine. If it runs, check its "
                             "address, and open ports 7101, 7201 and 7443 in its firewall.";
        quo_plan_work_refuse(work, &problem);
        return;
    }
    if (node->replica != 0 && node->replica != greeted->replica) {
        quo_problem_set(&problem, QUO_PROBLEM_NODE_UNREACHABLE,
                        "%s at %s port %u: it is another replica than the plan names.", node->name,
                        node->host, (unsigned)node->port);
        quo_plan_work_refuse(work, &problem);
        return;
    }
    node->replica = greeted->replica;
    /* The new map may need this very node's vote. */
    if (work->spec.changes[work->greeted].type == QUO_PLAN_ADDRESS &&
        work->route == QUO_ROUTE_PLAN_APPLY)
        quo_address_hints_add(node);
    work->guests[work->greeted++] = quo_facts_from_gauges(node->replica, greeted->gauges);
    quo_plan_work_greet_new_nodes(work);
}

/* Repeating a command joins its running plan, even if the new node has died since. */
static bool is_node_already_joining(const struct quo_plan_work *work, struct quo_node_info *node)
{
    const struct quo_map *map = quo_plan_work_map(work);

    for (uint32_t i = 0; i < map->node_count && map->plan.id != 0; i++) {
        const struct quo_node_info *known = &map->nodes[i];
        if (strcmp(known->name, node->name) == 0 && strcmp(known->host, node->host) == 0 &&
            known->port == node->port && (node->replica == 0 || node->replica == known->replica)) {
            node->replica = known->replica;
            return true;
        }
    }
    return false;
}

/* A node with a new address has to prove that it is the replica that the map knows by its name. */
static bool prepare_greeting(const struct quo_plan_work *work, struct quo_plan_change *change)
{
    const struct quo_map *map = quo_plan_work_map(work);

    for (uint32_t i = 0; i < map->node_count && change->type == QUO_PLAN_ADDRESS; i++) {
        if (strcmp(map->nodes[i].name, change->name) == 0) {
            change->node.replica = map->nodes[i].replica;
            return true;
        }
    }
    return quo_plan_change_adds_node(change) && !is_node_already_joining(work, &change->node);
}

void quo_plan_work_greet_new_nodes(struct quo_plan_work *work)
{
    const struct quo_http_options *options = &work->http->options;
    struct quo_problem problem;

    while (work->greeted < work->spec.count &&
           !prepare_greeting(work, &work->spec.changes[work->greeted]))
        work->greeted++;
    if (work->greeted == work->spec.count) {
        quo_plan_work_ask_nodes(work);
        return;
    }
    const struct quo_node_info *node = &work->spec.changes[work->greeted].node;
    const struct quo_greeting greeting = {
        .loop = options->loop,
        .tls = options->links,
        .cluster = options->map->cluster,
        .epoch = options->map->epoch,
        .host = node->host,
        .port = node->port,
    };
    if (quo_greet_node_for_id_and_gauges(&greeting, on_new_node_greeted, work))
        return;
    (void)QUO_FAIL_FOR_MEMORY(&problem);
    quo_plan_work_refuse(work, &problem);
}
