/* Clusters to move partitions in, and what their nodes do: as little as the mover can see. */
#ifndef QUORATE_TESTS_MOVE_CLUSTER_H
#define QUORATE_TESTS_MOVE_CLUSTER_H

#include "proxy/cluster/rules/move.h"
#include "quorate/moving.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static inline struct quo_map *new_map(void)
{
    struct quo_map *map = calloc(1, sizeof *map);
    assert_non_null(map);
    return map;
}

static inline void add_node(struct quo_map *map, uint64_t replica, uint64_t seat)
{
    char name[16];
    snprintf(name, sizeof name, "node-%u", (unsigned)replica);
    small_map_add_node(map, replica, name)->seat = seat;
}

/* Nodes 1 to `nodes`, and one namespace with majorities of all replicas. */
static inline struct quo_map *make_map(uint32_t nodes, uint8_t replicas, uint32_t partitions)
{
    struct quo_map *map = new_map();
    map->cluster = map->epoch = 1;
    map->replicas = replicas;
    map->partition_count = partitions;
    for (uint32_t i = 1; i <= nodes; i++)
        add_node(map, i, 0);
    small_map_add_namespace(map, 1, "default", replicas);
    quo_map_place(map);
    return map;
}

static inline struct quo_node_info *node_named(struct quo_map *map, uint64_t replica)
{
    const int node = quo_map_node(map, replica);
    assert_true(node >= 0);
    return &map->nodes[node];
}

/* A plan that puts `comes` in the place of `leaves`; 0: nobody. Others move if somebody comes or
 * goes without that. */
static inline void plan(struct quo_map *map, uint64_t leaves, uint64_t comes)
{
    uint64_t seat = 0;
    map->epoch++;
    map->plan.id = map->epoch;
    if (leaves != 0) {
        struct quo_node_info *node = node_named(map, leaves);
        node->leaving = true;
        seat = comes == 0 ? 0 : node->seat != 0 ? node->seat : node->replica;
    }
    if (comes != 0)
        add_node(map, comes, seat);
    quo_map_compute_target_replicas(map, seat == 0);
}

/* A plan for more replicas, or fewer. */
static inline void plan_replicas(struct quo_map *map, uint8_t replicas)
{
    map->plan.id = ++map->epoch;
    if (replicas > map->replicas)
        map->plan.replicas = replicas;
    else
        map->replicas = replicas;
    quo_map_compute_target_replicas(map, false);
}

/* Says the same as a node on the wire. */
static inline void hear(struct quo_move_reports *reports, const struct quo_map *map,
                        uint64_t replica, uint32_t partition, uint32_t epoch,
                        enum quo_moving_stage stage, uint16_t waits)
{
    const struct quo_moving moving = {.partition = (uint16_t)partition,
                                      .epoch = epoch,
                                      .stage = (uint8_t)stage,
                                      .waits = waits,
                                      .records = 1000};
    uint8_t bytes[QUO_MOVING_SIZE];
    quo_moving_encode_progress(&moving, bytes);
    assert_int_equal(
        quo_move_store_node_reports(reports, map, replica, epoch, quo_slice(bytes, sizeof bytes)),
        QUO_OK);
}

#endif
