#include "proxy/cluster/rules/copies.h"

#include <stdio.h>
#include <string.h>

#include "quorate/own_namespace.h"

#define COPIES 3u /* Fewer cannot serve strong requests without one of them. */
#define COMMANDS_SHOWN_MAX 3u

#define APPEND(text, ...)                                                                          \
    snprintf((text) + strlen(text), QUO_COPIES_ADVICE_MAX - strlen(text), __VA_ARGS__)

static uint32_t count_staying_nodes(const struct quo_map *map)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < map->node_count; i++)
        count += map->nodes[i].port != 0 && !map->nodes[i].leaving;
    return count;
}

/* Only a namespace whose quorums are majorities can get more replicas. */
static bool should_grow(const struct quo_namespace *ns, uint32_t nodes)
{
    const unsigned majority = ns->n / 2u + 1;

    return !quo_namespace_is_hidden(ns) && ns->n < QUO_MIN(nodes, COPIES) && ns->rs == majority &&
           ns->ws == majority;
}

/* A plan that grows a namespace goes on to grow the cluster's own state. */
static bool should_state_grow(const struct quo_map *map, const struct quo_namespace *state,
                              uint32_t nodes)
{
    return state != NULL && QUO_MAX(state->n, map->plan.n) < QUO_MIN(nodes, COPIES);
}

static void append_commands(const struct quo_map *map, uint32_t nodes, char *text)
{
    uint32_t count = 0;

    APPEND(text, "run: %s", map->replicas < COPIES ? "quorate replicas 3 && " : "");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (should_grow(&map->namespaces[i], nodes) && ++count <= COMMANDS_SHOWN_MAX)
            APPEND(text, "%squorate namespace set %s --n 3", count > 1 ? " && " : "",
                   map->namespaces[i].name);
    }
    /* The state grows only along with a namespace. A user's own namespace of this name would have
     * more replicas, so the first command would fail, and nothing would be removed. */
    if (count == 0)
        APPEND(text, "quorate namespace add grow-state --kind cas --n 1 && quorate namespace set "
                     "grow-state --n 3 && quorate namespace remove grow-state");
    if (count > COMMANDS_SHOWN_MAX)
        APPEND(text, " (then ask again: %u more will be left)",
               (unsigned)(count - COMMANDS_SHOWN_MAX));
}

void quo_advise_on_copies(const struct quo_map *map, char ret[QUO_COPIES_ADVICE_MAX])
{
    const uint32_t nodes = count_staying_nodes(map);
    const struct quo_namespace *state = quo_map_cluster_namespace(map), *worst = NULL;

    ret[0] = '\0';
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        if (should_grow(ns, nodes) && (worst == NULL || ns->n < worst->n))
            worst = ns;
    }
    if (worst != NULL)
        APPEND(ret, "Namespace %s has %s.", worst->name,
               worst->n == 1
                   ? "one copy of each key, so a lost disk loses keys"
                   : "two copies of each key, so its strong requests fail when one node does");
    else if (should_state_grow(map, state, nodes))
        APPEND(ret, "The cluster's own state has %s, so one failed node can block changes to it.",
               state->n == 1 ? "one copy" : "two copies");
    else
        return;
    APPEND(ret, " For three copies, ");
    if (nodes < COPIES)
        APPEND(ret, "add a third node, and ask again.");
    else
        append_commands(map, nodes, ret);
}
