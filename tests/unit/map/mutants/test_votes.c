/* The first two nodes share a machine, and the third has its own. So the two outvote nobody. */
#include "api/shared/map/machines.h"
#include "proxy/service/node_clocks.h"
#include "tests/unit/map/sharing_bed.h"
#include "tests/unit/service/mutants/needed.h"

static void name_nodes(const char *first, const char *second, const char *third)
{
    snprintf(bed.map->nodes[0].name, sizeof bed.map->nodes[0].name, "%s", first);
    snprintf(bed.map->nodes[1].name, sizeof bed.map->nodes[1].name, "%s", second);
    snprintf(bed.map->nodes[2].name, sizeof bed.map->nodes[2].name, "%s", third);
}

static int set_up(void **state)
{
    set_up_proxy(state);
    name_nodes("n1", "n1_n2", "n3");
    bed.map->nodes[2].host[0] = 'i';
    bed.mono_us = 10;
    return 0;
}

AROUND_EACH_TEST(set_up, tear_down);

/* The proxy starts again with epoch 5, and the nodes from `first` to `last` answer. */
static void hear(uint64_t first, uint64_t last, uint32_t epoch)
{
    tear_down(nullptr);
    set_up(nullptr);
    for (uint64_t node = first; node <= last; node++) {
        up(node);
        receive(&bed.nodes, node, QUO_MESSAGE_MAPPED, epoch, epoch > 5 && node == first);
    }
}

static bool follows(uint64_t first, uint64_t last)
{
    hear(first, last, 9);
    return bed.offered > 0;
}

static bool is_confirmed_by(uint64_t first, uint64_t last)
{
    hear(first, last, 5);
    return bed.current_us != 0;
}

TEST(a_proxy_follows_most_machines)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_VOTE_FOR_EACH_NODE, !follows(0, 1));
    assert_true(follows(1, 2));
}

TEST(half_of_the_machines_confirm_a_map)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_VOTE_FOR_EACH_NODE, is_confirmed_by(2, 2));
    assert_false(is_confirmed_by(0, 0));
}

TEST(only_most_machines_let_a_stored_map_be_overwritten)
{
    const bool one_machine[QUO_NODES_MAX] = {true, true}, both[QUO_NODES_MAX] = {true, false, true};

    EXPECT_ONLY_WITHOUT(QUO_MUTANT_VOTE_FOR_EACH_NODE, !quo_map_is_majority(bed.map, one_machine));
    assert_true(quo_map_is_majority(bed.map, both));
}

static bool follows_clocks(uint64_t first, uint64_t last)
{
    const uint64_t wall_ms = 1'000'000'000;
    const uint64_t hour_ms = 3'600'000;
    const struct quo_votes votes = quo_map_divide_votes(bed.map);
    struct quo_node_clocks clocks = {};

    for (uint64_t node = 0; node < 3; node++)
        quo_node_clocks_record_time(
            &clocks, node, wall_ms + (first <= node && node <= last ? hour_ms : 0), bed.mono_us);
    return quo_node_clocks_base_ms_if_we_lag(&clocks, 3, votes.of, wall_ms, bed.mono_us) != 0;
}

TEST(a_machine_has_one_clock)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_VOTE_FOR_EACH_NODE, !follows_clocks(0, 1));
    assert_true(follows_clocks(1, 2));
}

TEST(a_host_is_one_machine_wherever_the_map_lists_its_further_node)
{
    bed.map->nodes[2].host[0] = 'h';
    name_nodes("n1", "n1_n2", "n3");
    assert_int_equal(quo_map_count_machines(bed.map), 1);
    name_nodes("n1", "n3", "n1_n2");
    assert_int_equal(quo_map_count_machines(bed.map), 1);
}

TEST(nodes_with_other_names_or_hosts_keep_their_votes)
{
    name_nodes("n1", "n2", "db_n3");
    assert_false(quo_map_has_divided_vote(bed.map));
    assert_int_equal(quo_map_count_machines(bed.map), 3);
}
