#include "api/shared/map/machines.h"

const char *quo_further_node_ending(const char *name)
{
    const size_t len = strlen(name);
    const char *ending = name + len - QUO_MIN(len, strlen("_n2"));

    return ending[0] == '_' && ending[1] == 'n' && ending[2] >= '2' && ending[2] <= '8' ? ending
                                                                                        : "";
}

static bool is_further(const struct quo_node_info *node)
{
    return quo_further_node_ending(node->name)[0] != '\0';
}

bool quo_same_machine(const struct quo_node_info *a, const struct quo_node_info *b)
{
    return a == b || (a->leaving == b->leaving && strcmp(a->host, b->host) == 0 &&
                      (is_further(a) || is_further(b)));
}

static bool stays(const struct quo_node_info *node)
{
    return node->port != 0 && !node->leaving;
}

uint32_t quo_map_count_machines(const struct quo_map *map)
{
    uint32_t count = 0;

    for (const struct quo_node_info *node = map->nodes; node < map->nodes + map->node_count;
         node++) {
        const struct quo_node_info *first = map->nodes;
        while (first < node && !(stays(first) && quo_same_machine(first, node)))
            first++;
        count += first == node && stays(node);
    }
    return count;
}

/* A node that has left the map has no address, and so no machine. */
static bool shares_vote(const struct quo_node_info *a, const struct quo_node_info *b)
{
    return a == b || (a->port != 0 && b->port != 0 && quo_same_machine(a, b));
}

struct quo_votes quo_map_divide_votes(const struct quo_map *map)
{
    struct quo_votes votes = {};

    for (uint32_t i = 0; i < map->node_count; i++) {
        if (votes.of[i] != 0 || !is_further(&map->nodes[i]))
            continue;
        uint32_t sharers[QUO_NODES_MAX], count = 0;
        for (uint32_t at = 0; at < map->node_count; at++) {
            if (shares_vote(&map->nodes[i], &map->nodes[at]))
                sharers[count++] = at;
        }
        for (uint32_t at = 0; at < count; at++)
            votes.of[sharers[at]] = (uint16_t)(QUO_MACHINE_VOTE / count);
    }
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (votes.of[i] == 0)
            votes.of[i] = QUO_MACHINE_VOTE;
        votes.total += votes.of[i];
    }
    return votes;
}
