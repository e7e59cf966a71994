/* Plans for whole clusters: how many partitions move, to whom, how many at once, and how long the
 * mover thinks about it. */
#include <time.h>

#include "cluster.h"

enum { REPLICAS = 3 };

struct figures {
    uint32_t moved;   /* replicas that have another node */
    uint32_t steps;   /* of the mover */
    double longest_s; /* of them */
};

static double now_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec + 1e-9 * (double)now.tv_nsec;
}

/* All nodes have done at once what the map says. */
static void everybody_is_ready(struct quo_move_reports *reports, const struct quo_map *map)
{
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];
    for (uint32_t n = 0; n < map->node_count; n++)
        reports->nodes[n] = (struct quo_move_node){.answers = true, .epoch = map->epoch};
    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i];
        if (entry->state == QUO_ENTRY_NORMAL)
            continue;
        const uint8_t count = quo_entry_list_all_replicas(entry, members);
        for (uint8_t m = 0; m < count; m++)
            hear(reports, map, members[m], i, entry->epoch, QUO_MOVING_READY, 0);
    }
}

static void judge_windows(const struct quo_map *map)
{
    uint32_t moving = 0, coming[QUO_NODES_MAX] = {0};
    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i];
        moving += entry->state != QUO_ENTRY_NORMAL;
        for (uint8_t k = 0; k < entry->n_next; k++)
            coming[quo_map_node(map, entry->next[k])] += entry->next[k] != entry->replicas[k];
    }
    assert_in_range(moving, 0, QUO_MOVES_MAX);
    for (uint32_t n = 0; n < map->node_count; n++)
        assert_in_range(coming[n], 0, QUO_MOVES_NODE_MAX);
}

/* Carries the map's plan out, with so many steps at most. */
static struct figures move_some(struct quo_map *map, uint32_t steps)
{
    struct quo_map *next = new_map(), *before = new_map();
    struct quo_move_reports *reports = calloc(1, sizeof *reports);
    struct figures figures = {0};
    assert_non_null(reports);
    quo_map_copy(before, map);
    while (figures.steps < steps) {
        everybody_is_ready(reports, map);
        const double start_s = now_s();
        const enum quo_move_step step = quo_move_compute_next_map(map, reports, next);
        const double took_s = now_s() - start_s;
        figures.longest_s = took_s > figures.longest_s ? took_s : figures.longest_s;
        figures.steps++;
        if (step == QUO_MOVE_DONE)
            break;
        if (step == QUO_MOVE_WAIT)
            continue; /* it has not looked at all partitions yet */
        judge_windows(next);
        quo_map_copy(map, next);
    }
    for (uint32_t i = 0; i < map->partition_count; i++)
        for (uint8_t k = 0; k < map->replicas; k++)
            figures.moved += map->entries[i].replicas[k] != before->entries[i].replicas[k];
    free(reports);
    free(before);
    free(next);
    return figures;
}

static struct figures move_all(struct quo_map *map)
{
    return move_some(map, UINT32_MAX);
}

/* Adds a node: it takes partitions from others, and next to nobody else gets any. */
static void add_one(struct quo_map *map)
{
    const uint64_t comes = map->node_count + 1;
    const uint32_t share = map->partition_count * map->replicas / (map->node_count + 1);
    uint32_t held = 0;
    plan(map, 0, comes);
    const struct figures figures = move_all(map);
    for (uint32_t i = 0; i < map->partition_count; i++)
        held += quo_entry_has_replica(&map->entries[i], comes);
    assert_int_equal(held, share);
    print_message("%u partitions, now %u nodes: moved %u, it has %u; %u steps, longest %.1f ms\n",
                  map->partition_count, map->node_count, figures.moved, held, figures.steps,
                  1e3 * figures.longest_s);
    assert_in_range(figures.moved, share, share + share / 20);
}

TEST(test_nodes_are_added)
{
    static const uint32_t cases[][2] = {{3, 1024}, {49, 1024}, {255, 16384}};
    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        struct quo_map *map = make_map(cases[i][0], REPLICAS, cases[i][1]);
        plan(map, 0, 0); /* what hashing left uneven */
        move_all(map);
        add_one(map);
        if (cases[i][0] == 3)
            add_one(map);
        free(map);
    }
}

/* Who takes a node's place takes its partitions too, and nothing else moves. */
TEST(test_a_replacement_moves_nothing_else)
{
    struct quo_map *map = make_map(5, REPLICAS, 1024), *before = new_map();
    for (uint64_t leaves = 2, comes = 6; comes <= 7; leaves = comes++) {
        quo_map_copy(before, map);
        plan(map, leaves, comes);
        move_all(map);
        assert_true(quo_map_node(map, leaves) < 0);
        for (uint32_t i = 0; i < map->partition_count; i++)
            for (uint32_t k = 0; k < REPLICAS; k++) {
                const uint64_t had = before->entries[i].replicas[k];
                assert_int_equal(map->entries[i].replicas[k], had == leaves ? comes : had);
            }
    }
    free(map);
    free(before);
}

/* The mover remembers which partitions are at their target, which an amendment changes. */
TEST(test_an_amended_plan_ends_only_when_the_dead_node_holds_nothing)
{
    struct quo_map *map = make_map(5, REPLICAS, 64), *next = new_map();
    struct quo_move_reports *reports = calloc(1, sizeof *reports);
    plan(map, 1, 6);
    everybody_is_ready(reports, map);
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    quo_map_copy(map, next);
    const uint32_t id = map->plan.id;
    plan(map, 2, 7);
    for (map->plan.id = id; map->plan.id != 0; quo_map_copy(map, next)) {
        everybody_is_ready(reports, map);
        assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    }
    for (uint32_t i = 0; i < map->partition_count; i++)
        assert_false(quo_entry_has_replica(&map->entries[i], 1) ||
                     quo_entry_has_replica(&map->entries[i], 2));
    free(reports);
    free(map);
    free(next);
}

/* What has moved before a cancel is not moved again: both plans together move what one would. */
TEST(test_a_cancelled_plan_is_taken_up)
{
    struct quo_map *map = make_map(10, REPLICAS, 1024);
    const uint32_t share = 1024 * REPLICAS / 11;
    plan(map, 0, 0);
    move_all(map);
    plan(map, 0, 11);
    const uint32_t first = move_some(map, 3).moved;
    assert_in_range(first, 1, share - 1);
    map->epoch++;
    map->plan.id = 0;
    assert_int_equal(move_all(map).moved, 0);
    plan(map, 0, 0);
    assert_in_range(first + move_all(map).moved, share - share / 20, share);
    free(map);
}
