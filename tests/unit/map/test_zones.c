/* Replicas of a key are spread over zones, whatever comes and goes, and no more moves for that than
 * has to. */
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/map/fewest_moves.h"
#include "tests/unit/map/zoned_map.h"

enum { SEEDS = 60, CHANGES = 6 };

/* ---- plans ---- */

static struct quo_entry before[QUO_PARTITIONS_MAX];

/* Point 0 is connected with partitions, each of these with its own points for zones, these with
 * nodes, and nodes with point 1. Requires find_limits. */
static uint32_t find_fewest_moves(const double shares[QUO_NODES_MAX])
{
    const int partitions = 2, zones = partitions + (int)map.partition_count;
    const int nodes = zones + (int)(map.partition_count * map.node_count);
    int cost = 0, needed = 0;

    flow_begin(nodes + (int)map.node_count);
    for (int i = 0; i < (int)map.partition_count; i++) {
        flow_connect(0, partitions + i, map.replicas, 0);
        for (int at = 0; at < (int)map.node_count; at++) {
            const int zone = zones + i * (int)map.node_count + (int)find_first((uint32_t)at);
            if (map.nodes[at].leaving)
                continue;
            if (is_first((uint32_t)at))
                flow_connect(partitions + i, zone, (int)most_of[at], 0);
            flow_connect(zone, nodes + at, 1,
                         !quo_entry_has_replica(&before[i], map.nodes[at].replica));
        }
    }
    for (int at = 0; at < (int)map.node_count; at++) {
        const double share = shares[at] + 1e-6;
        const int least = (int)QUO_MIN(share, 0.95 * shares[at] + 0.999999);
        const int most = (int)QUO_MAX(shares[at] + 0.999999, 1.05 * share);
        if (map.nodes[at].leaving)
            continue;
        flow_connect(nodes + at, 1, least, -FLOW_BONUS);
        flow_connect(nodes + at, 1, QUO_MIN(most, (int)map.partition_count) - least, 0);
        needed += least;
    }
    while (flow_send_one(&cost))
        continue;
    return (uint32_t)(cost + needed * FLOW_BONUS);
}

/* Returns how many replicas have moved. */
static uint32_t carry_out_plan(bool evenly)
{
    uint32_t moved = 0;

    map.plan.id = ++map.epoch;
    quo_map_compute_target_replicas(&map, evenly);
    for (uint32_t i = 0; i < map.partition_count; i++) {
        before[i] = map.entries[i];
        quo_map_get_target_entry(&map, i, &map.entries[i]);
        for (uint8_t place = 0; place < map.replicas; place++) {
            const uint64_t replica = map.entries[i].replicas[place];
            assert_false(map.nodes[quo_map_node(&map, replica)].leaving);
            moved += !quo_entry_has_replica(&before[i], replica);
            for (uint8_t other = 0; other < place; other++)
                assert_true(map.entries[i].replicas[other] != replica);
        }
    }
    map.plan.id = 0;
    return moved;
}

/* By more than 5 % and one partition. */
static uint32_t count_uneven(const double shares[QUO_NODES_MAX])
{
    uint32_t held[QUO_NODES_MAX] = {0}, count = 0;

    for (uint32_t i = 0; i < map.partition_count; i++) {
        for (uint8_t place = 0; place < map.replicas; place++)
            held[quo_map_node(&map, map.entries[i].replicas[place])]++;
    }
    for (uint32_t i = 0; i < map.node_count; i++) {
        const double slack = QUO_MAX(1, shares[i] / 20) + 0.05;
        count +=
            !map.nodes[i].leaving && (held[i] > shares[i] + slack || held[i] < shares[i] - slack);
    }
    return count;
}

/* ---- by chance ---- */

static void leave_zone(uint32_t at)
{
    const struct quo_node_info zone = map.nodes[at];

    if (zone.leaving || count_staying(NULL) - count_staying(&zone) < map.replicas)
        return;
    for (uint32_t i = 0; i < map.node_count; i++)
        map.nodes[i].leaving |= quo_same_zone(&zone, &map.nodes[i]);
}

/* Somebody takes the place of a node in the same zone: nothing else is to move. */
static void replace_node(uint32_t at)
{
    const struct quo_node_info old = map.nodes[at];
    const uint32_t heir = add_node(old.weight, 0);

    memcpy(map.nodes[heir].zone, old.zone, sizeof old.zone);
    map.nodes[heir].seat = old.seat != 0 ? old.seat : old.replica;
    map.nodes[at].leaving = true;
}

/* Returns false if only the place of one node was taken. */
static bool change_something(uint32_t *zones)
{
    const uint32_t at = draw_below(map.node_count), what = draw_below(7);
    struct quo_node_info *node = &map.nodes[at];

    if (what == 0) {
        add_node(100, draw_below(*zones));
    } else if (what == 1) {
        for (uint32_t i = 0; i <= draw_below(3); i++)
            add_node(100, *zones);
        ++*zones;
    } else if (what == 2 && !node->leaving && count_staying(NULL) > map.replicas) {
        node->leaving = true;
    } else if (what == 3) {
        leave_zone(at);
    } else if (what == 4) {
        node->weight = 50 * (1 + draw_below(6));
    } else if (what == 5) {
        name_zone(at, draw_below(*zones));
    } else if (what == 6 && !node->leaving) {
        replace_node(at);
        return false;
    }
    return true;
}

struct sums {
    uint32_t changes, moved, fewest, uneven, again;
};

static void try_change(uint32_t *zones, struct sums *many, struct sums *few)
{
    double shares[QUO_NODES_MAX] = {0};
    const bool evenly = change_something(zones);
    struct sums *sums = count_zones() >= map.replicas ? many : few;
    const uint32_t moved = carry_out_plan(evenly);

    assert_int_equal(count_crowded(map.replicas), 0);
    sums->changes++;
    if (!evenly)
        return;
    expect_shares(shares);
    sums->moved += moved;
    sums->fewest += find_fewest_moves(shares);
    sums->uneven += count_uneven(shares);
    sums->again += carry_out_plan(true);
}

/* A cluster of four that begins was made before there were zones. */
TEST(no_change_crowds_a_zone)
{
    struct sums many = {0}, few = {0};
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(SEEDS); seeds_next(&seeds, &seed);) {
        chance = seed * 2 + 1;
        begin_map(16u << draw_below(2), (uint8_t)(1 + draw_below(5)), 0);
        const bool was_zoneless = draw_below(4) == 0;
        uint32_t zones = 1 + draw_below(6);
        for (uint32_t i = map.replicas + draw_below(6); i > 0; i--)
            add_node(draw_below(3) != 0 ? 100 : 50 * (1 + draw_below(6)), draw_below(zones));
        for (uint32_t i = 0; i < map.node_count && was_zoneless; i++)
            name_zone(i, 100 + i);
        quo_map_place(&map);
        assert_int_equal(count_crowded(map.replicas), 0);
        for (uint32_t i = 0; i < map.node_count && was_zoneless; i++)
            name_zone(i, draw_below(zones));
        if (was_zoneless)
            carry_out_plan(true);
        for (int change = 0; change < CHANGES && map.node_count < 20; change++)
            try_change(&zones, &many, &few);
        assert_int_equal(many.uneven, 0);
        assert_int_equal(many.again, 0);
    }
    print_message("as many zones as replicas: %u changes moved %u, %u would do\n", many.changes,
                  many.moved, many.fewest);
    print_message("fewer: %u changes moved %u, %u would do; %u nodes have not their share\n",
                  few.changes, few.moved, few.fewest, few.uneven);
    assert_true(many.moved <= many.fewest + many.fewest / 50 + 1);
    assert_true(few.moved <= few.fewest + few.fewest / 20 + 1);
    assert_true(few.uneven <= few.changes / 100 + 1);
}

/* ---- what operators do ---- */

static void expect_moves(const char *what, uint32_t least, uint32_t most)
{
    const uint32_t moved = carry_out_plan(true);

    print_message("%-45s %4u of %u replicas\n", what, moved, map.partition_count * map.replicas);
    assert_in_range(moved, least, most);
    assert_int_equal(count_crowded(map.replicas), 0);
}

TEST(a_cluster_is_told_its_zones)
{
    double shares[QUO_NODES_MAX] = {0};
    uint32_t crowded = 0;
    make_map(3, 3, 1);
    expect_moves("three nodes, each in its zone", 0, 0);
    make_map(3, 9, 1);
    for (uint32_t i = 0; i < 9; i++)
        name_zone(i, i % 3);
    for (uint32_t i = 0; i < map.partition_count; i++) {
        for (uint32_t zone = 0; zone < 3; zone++) {
            const uint32_t has = count_in_zone(&map.entries[i], 3, &map.nodes[zone]);
            crowded += has > 1 ? has - 1 : 0;
        }
    }
    expect_moves("nine nodes are told their three zones", crowded, crowded + crowded / 50);
    expect_shares(shares);
    assert_int_equal(count_uneven(shares), 0);
}

/* Nothing leaves its zone when a node comes to another one. */
TEST(zones_grow_by_themselves)
{
    make_map(3, 3, 3);
    carry_out_plan(true);
    add_node(100, 1);
    expect_moves("one node more in one of three zones", 256, 256);
    for (uint32_t i = 0; i < map.partition_count; i++) {
        for (uint8_t place = 0; place < 3; place++)
            assert_true(
                quo_same_zone(&map.nodes[quo_map_node(&map, before[i].replicas[place])],
                              &map.nodes[quo_map_node(&map, map.entries[i].replicas[place])]));
    }
    make_map(3, 3, 3);
    carry_out_plan(true);
    for (int i = 0; i < 3; i++)
        add_node(100, 3);
    expect_moves("a fourth zone of three nodes", 730, 790);
}

TEST(a_zone_goes_and_another_comes)
{
    make_map(3, 3, 3);
    carry_out_plan(true);
    leave_zone(1);
    expect_moves("one of three zones is removed", 1024, 1024);
    for (int i = 0; i < 3; i++)
        add_node(100, 7);
    expect_moves("a new one comes in its place", 1024, 1024);
}

/* A node that is alone in one of as many zones as there are replicas has everything. */
TEST(the_smallest_zone_has_all)
{
    uint32_t held = 0;
    begin_map(1024, 3, 0);
    for (uint32_t i = 0; i < 6; i++)
        add_node(100, i < 3 ? 0 : i < 5 ? 1 : 2);
    quo_map_place(&map);
    carry_out_plan(true);
    for (uint32_t i = 0; i < map.partition_count; i++)
        held += quo_entry_has_replica(&map.entries[i], map.nodes[5].replica);
    assert_int_equal(held, 1024);
}

/* A namespace of 3 uses the first 3 of 5 replicas. */
TEST(the_first_replicas_are_spread_as_well)
{
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(10); seeds_next(&seeds, &seed);) {
        chance = seed * 2 + 1;
        begin_map(256, 5, 3);
        for (uint32_t i = 0; i < 3 * (2 + seed % 4); i++)
            add_node(100, i % 3);
        quo_map_place(&map);
        for (int change = 0; change < 8; change++) {
            const uint32_t what = draw_below(3), at = draw_below(map.node_count);
            if (what == 0)
                add_node(100, draw_below(3));
            else if (what == 1 && !map.nodes[at].leaving && count_staying(&map.nodes[at]) > 2)
                map.nodes[at].leaving = true;
            else
                map.nodes[at].weight = 50 * (1 + draw_below(6));
            carry_out_plan(true);
            assert_int_equal(count_crowded(5), 0);
            assert_int_equal(count_crowded(3), 0);
        }
    }
}
