/* When the mover publishes a step. */
#include "cluster.h"

enum { PARTITIONS = 4 };

static struct quo_map *map, *next;

static int begin(void **state)
{
    (void)state;
    map = make_map(4, 3, PARTITIONS);
    next = new_map();
    quo_map_copy(next, map);
    next->epoch++;
    return 0;
}

static int end(void **state)
{
    (void)state;
    free(map);
    free(next);
    return 0;
}

AROUND_EACH_TEST(begin, end);

static void move(uint32_t partition)
{
    map->entries[partition].state = next->entries[partition].state = QUO_ENTRY_JOINT;
}

static void take_step(uint32_t partition)
{
    next->entries[partition].epoch = next->epoch;
}

TEST(test_the_first_ones_begin_at_once)
{
    take_step(0);
    assert_true(quo_move_is_step_due(map, next, 0));
}

TEST(test_who_is_ready_waits_for_the_others)
{
    move(0);
    move(1);
    take_step(0);
    take_step(2);
    assert_false(quo_move_is_step_due(map, next, 0));
    take_step(1);
    assert_true(quo_move_is_step_due(map, next, 0));
}

TEST(test_nobody_waits_for_long)
{
    move(0);
    move(1);
    take_step(0);
    assert_false(quo_move_is_step_due(map, next, QUO_MOVE_STEP_US - 1));
    assert_true(quo_move_is_step_due(map, next, QUO_MOVE_STEP_US));
}
