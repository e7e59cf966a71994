/* No namespace is added while nodes that have missed a removal form a quorum. */
#include "proxy/cluster/rules/removal.h"
#include "quorate/own_namespace.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map;
static struct quo_namespace *shop;
static char why[256];

/* There are five nodes. The first three hold partition 0, and the last three partition 1. */
static int setup(void **state)
{
    (void)state;
    small_map_begin(&map, 7, 2, 1);
    small_map_add_node(&map, 4, "node-4");
    small_map_add_node(&map, 5, "node-5");
    map.entries[0] = (struct quo_entry){1, QUO_ENTRY_NORMAL, 3, 0, {1, 2, 3}, {0}, {0}};
    map.entries[1] = (struct quo_entry){1, QUO_ENTRY_NORMAL, 3, 0, {3, 4, 5}, {0}, {0}};
    small_map_add_namespace(&map, 1, "default", 1);
    shop = small_map_add_namespace(&map, 2, "shop", 3);
    quo_namespace_remove(shop);
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

/* `unreached`: the numbers of nodes, as digits. */
static bool may_add(const char *unreached)
{
    bool informed[5];

    for (size_t i = 0; i < QUO_COUNT(informed); i++)
        informed[i] = strchr(unreached, '1' + (int)i) == NULL;
    return quo_removal_check_new_namespace(&map, informed, why, sizeof why) == QUO_PLAN_FINE;
}

TEST(nodes_that_form_no_quorum_hold_nothing_up)
{
    assert_true(may_add(""));
    assert_true(may_add("3"));
    assert_true(may_add("15"));
}

TEST(a_quorum_of_one_partition_is_enough_and_is_named)
{
    assert_false(may_add("45"));
    assert_non_null(strstr(why, "perhaps under the same name: node-4, node-5."));
    assert_false(may_add("12345"));
    assert_non_null(strstr(why, ": node-1, node-2, node-3, node-4 and others."));
}

TEST(the_smaller_of_the_two_quorums_counts)
{
    shop->rs = 1;
    shop->ws = 3;
    assert_false(may_add("5"));
    shop->rs = 3;
    shop->ws = 2;
    assert_true(may_add("5"));
    assert_false(may_add("45"));
}

TEST(only_the_replicas_of_the_removed_namespace_count)
{
    shop->n = shop->rs = shop->ws = 1;
    assert_true(may_add("245"));
    assert_false(may_add("3"));
}

TEST(both_sides_of_a_move_count)
{
    map.entries[0] = (struct quo_entry){2, QUO_ENTRY_JOINT, 3, 3, {1, 2, 3}, {1, 2, 5}, {0}};
    assert_false(may_add("15"));
}

TEST(without_a_removal_nobody_need_answer)
{
    map.namespace_count = 1;
    assert_true(may_add("12345"));
}
