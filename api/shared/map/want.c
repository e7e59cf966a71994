/* Calculates a plan's target: the replicas that each partition should end up with. */
#include "api/shared/map/balance.h"
#include "quorate/cluster.h"

static uint64_t placement_id_of(const struct quo_node_info *node)
{
    return node->seat != 0 ? node->seat : node->replica;
}

/* Returns the number of the node that replaces a leaving one, or 0 if there is none. */
static uint32_t find_successor_node(const struct quo_map *map, const struct quo_node_info *leaving)
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (!map->nodes[i].leaving && placement_id_of(&map->nodes[i]) == placement_id_of(leaving))
            return i + 1;
    }
    return 0;
}

static uint32_t find_node_number(const uint64_t *replicas, uint32_t count, uint64_t replica)
{
    uint32_t at = 0;

    while (at < count && replicas[at] != replica)
        at++;
    QUO_REQUIRE(at < count);
    return at + 1;
}

/* New positions in the lists get numbers above those of the real nodes (add_placeholder_nodes). */
static void init_targets_from_entries(struct quo_map *map)
{
    const uint8_t replicas = quo_map_planned_replicas(map);
    uint64_t ids[QUO_NODES_MAX];

    for (uint32_t i = 0; i < map->node_count; i++)
        ids[i] = map->nodes[i].replica;
    memset(map->wanted, 0, map->partition_count * sizeof *map->wanted);
    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i];
        for (uint8_t place = 0; place < replicas; place++)
            map->wanted[i][place] =
                (uint16_t)(place < entry->n
                               ? find_node_number(ids, map->node_count, entry->replicas[place])
                               : map->node_count + 1u + place - map->replicas);
    }
}

/* Each new position is presented to quo_balance_replicas as a leaving node in a zone of its own, so
 * that it finds real nodes to fill it. */
static void add_placeholder_nodes(struct quo_balance *balance, uint8_t count)
{
    for (; count > 0; count--) {
        balance->nodes[balance->node_count++] = (struct quo_node_load){
            .is_vacancy = true, .zone = (uint16_t)(balance->spread.zone_count + 1)};
        balance->spread.zones[balance->spread.zone_count++] = (struct quo_zone){0};
    }
}

void quo_map_compute_target_replicas(struct quo_map *map, bool evenly)
{
    const uint8_t replicas = quo_map_planned_replicas(map);
    struct quo_node_load nodes[QUO_NODES_MAX + QUO_REPLICAS_MAX] = {0};
    struct quo_zone zones[QUO_NODES_MAX + QUO_REPLICAS_MAX];
    uint16_t numbers[QUO_NODES_MAX];
    struct quo_balance balance = {
        .nodes = nodes,
        .node_count = map->node_count,
        .partition_count = map->partition_count,
        .holders = map->wanted,
        .entries = map->entries,
    };

    init_targets_from_entries(map);
    quo_map_assign_zone_numbers(map, numbers);
    balance.spread = quo_spread_make_zone_rules(map, replicas, numbers, zones);
    for (uint32_t i = 0; i < map->node_count; i++) {
        const struct quo_node_info *node = &map->nodes[i];
        nodes[i].replica = node->replica;
        nodes[i].zone = numbers[i];
        if (node->leaving)
            nodes[i].heir = find_successor_node(map, node);
        else
            nodes[i].weight = node->weight;
        balance.seed += placement_id_of(node);
    }
    add_placeholder_nodes(&balance, (uint8_t)(replicas - map->replicas));
    quo_balance_replicas(&balance, evenly);
}

void quo_map_get_target_entry(const struct quo_map *map, uint32_t partition, struct quo_entry *ret)
{
    const struct quo_entry *entry = &map->entries[partition];
    const uint16_t *numbers = map->wanted[partition];
    struct quo_entry wanted = {.state = QUO_ENTRY_NORMAL, .n = quo_map_planned_replicas(map)};
    uint8_t place = 0;

    QUO_REQUIRE(map->plan.id != 0 && (numbers[0] != 0 || entry->n == wanted.n));
    for (uint8_t i = 0; i < wanted.n; i++)
        wanted.replicas[i] =
            numbers[0] != 0 ? map->nodes[numbers[i] - 1].replica : entry->replicas[i];
    *ret = (struct quo_entry){.state = QUO_ENTRY_NORMAL, .n = wanted.n};
    for (uint8_t i = 0; i < entry->n && i < wanted.n; i++) {
        if (quo_entry_has_replica(&wanted, entry->replicas[i]))
            ret->replicas[i] = entry->replicas[i];
    }
    for (uint8_t i = 0; i < wanted.n; i++) {
        if (quo_entry_has_replica(ret, wanted.replicas[i]))
            continue;
        while (ret->replicas[place] != 0)
            place++;
        ret->replicas[place] = wanted.replicas[i];
    }
}
