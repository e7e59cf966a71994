#include "api/shared/map/machines.h"

#include "quorate/testpoints.h"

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

/* A node that has left the map has no address, and so no machine. */
static bool shares_vote(const struct quo_node_info *a, const struct quo_node_info *b)
{
    return a == b || (a->port != 0 && b->port != 0 && quo_same_machine(a, b));
}

struct quo_votes quo_map_divide_votes(const struct quo_map *map)
{
    struct quo_votes votes = {};

    for (uint32_t i = 0; i < map->node_count; i++) {
        if (votes.of[i] != 0 || !is_further(&map->nodes[i]) || QUO_MUTANT(VOTE_FOR_EACH_NODE))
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

static uint32_t sum_staying_votes(const struct quo_map *map, const struct quo_votes *votes)
{
    uint32_t sum = 0;

    for (uint32_t i = 0; i < map->node_count; i++)
        sum += map->nodes[i].port != 0 && !map->nodes[i].leaving ? votes->of[i] : 0;
    return sum;
}

/* It rounds up, because more than eight nodes may not divide a vote evenly. */
uint32_t quo_map_count_machines(const struct quo_map *map)
{
    const struct quo_votes votes = quo_map_divide_votes(map);

    return (sum_staying_votes(map, &votes) + QUO_MACHINE_VOTE - 1) / QUO_MACHINE_VOTE;
}

bool quo_map_has_divided_vote(const struct quo_map *map)
{
    return quo_map_divide_votes(map).total < QUO_MACHINE_VOTE * map->node_count;
}

bool quo_map_is_majority(const struct quo_map *map, const bool agrees[static QUO_NODES_MAX])
{
    const struct quo_votes votes = quo_map_divide_votes(map);
    uint32_t agreeing = 0;

    for (uint32_t i = 0; i < map->node_count; i++)
        agreeing += agrees[i] ? votes.of[i] : 0;
    return 2 * agreeing > sum_staying_votes(map, &votes);
}
