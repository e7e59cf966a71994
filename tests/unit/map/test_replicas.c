/* More replicas of each partition come behind those that are there, so that no namespace has to
 * copy anything. When they go again, everything is as it was. */
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/map/zoned_map.h"

enum { SEEDS = 200 };

static struct quo_entry first[QUO_PARTITIONS_MAX];

static void carry_out_plan(bool evenly)
{
    map.plan.id = ++map.epoch;
    quo_map_compute_target_replicas(&map, evenly);
    for (uint32_t i = 0; i < map.partition_count; i++) {
        struct quo_entry target;
        quo_map_get_target_entry(&map, i, &target);
        map.entries[i] = target;
    }
    map.replicas = quo_map_planned_replicas(&map);
    map.plan = (struct quo_map_plan){0};
}

static void expect_first_replicas(uint8_t n)
{
    for (uint32_t i = 0; i < map.partition_count; i++) {
        const struct quo_entry *entry = &map.entries[i];
        assert_int_equal(entry->n, map.replicas);
        assert_memory_equal(entry->replicas, first[i].replicas, n * sizeof *entry->replicas);
        for (uint8_t place = 0; place < entry->n; place++) {
            const int node = quo_map_node(&map, entry->replicas[place]);
            assert_true(node >= 0 && !map.nodes[node].leaving);
            for (uint8_t other = 0; other < place; other++)
                assert_true(entry->replicas[other] != entry->replicas[place]);
        }
    }
}

/* Whether one of the new replicas of a node could be on the other without crowding a zone. */
static bool could_hand_over(uint32_t from, uint32_t to, uint8_t few)
{
    for (uint32_t i = 0; i < map.partition_count; i++) {
        for (uint8_t place = few; place < map.replicas; place++) {
            struct quo_entry entry = map.entries[i];
            if (entry.replicas[place] != map.nodes[from].replica ||
                quo_entry_has_replica(&entry, map.nodes[to].replica))
                continue;
            entry.replicas[place] = map.nodes[to].replica;
            if (!is_crowded(&entry, map.replicas))
                return true;
        }
    }
    return false;
}

/* Within a tenth, since nothing that was there moves for it. Zones can force more: a partition that
 * is in all large zones already must get its next replica in a small one. */
static void expect_even_shares(uint8_t few)
{
    uint32_t held[QUO_NODES_MAX] = {0};
    double shares[QUO_NODES_MAX] = {0};

    for (uint32_t i = 0; i < map.partition_count; i++)
        for (uint8_t place = 0; place < map.replicas; place++)
            held[quo_map_node(&map, map.entries[i].replicas[place])]++;
    expect_shares(shares);
    for (uint32_t i = 0; i < map.node_count; i++) {
        const double slack = QUO_MAX(shares[i] / 10, 3) + 1e-6;
        const bool has_too_many = held[i] > shares[i] + slack;
        const bool has_too_few = held[i] < shares[i] - slack;
        for (uint32_t other = 0; other < map.node_count; other++) {
            if ((has_too_many && held[other] < shares[other] && could_hand_over(i, other, few)) ||
                (has_too_few && held[other] > shares[other] && could_hand_over(other, i, few)))
                fail_msg("node %u of %u has %u partitions, its share are %.1f; node %u has %u", i,
                         map.node_count, held[i], shares[i], other, held[other]);
        }
    }
}

static void draw_map(uint8_t replicas, uint8_t most)
{
    const uint32_t zones = 1 + draw_below(6), nodes = most + draw_below(10);
    const bool has_zones = draw_below(3) > 0;

    begin_map(16u << draw_below(5), replicas, replicas);
    for (uint32_t i = 0; i < nodes; i++) {
        add_node(100, i % zones);
        if (!has_zones)
            map.nodes[i].zone[0] = '\0';
    }
    quo_map_place(&map);
    carry_out_plan(true);
    memcpy(first, map.entries, map.partition_count * sizeof *first);
}

TEST(more_replicas_come_behind_the_others)
{
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(SEEDS); seeds_next(&seeds, &seed);) {
        chance = seed * 2 + 1;
        const uint8_t few = (uint8_t)(1 + draw_below(5));
        const uint8_t many = (uint8_t)(few + 1 + draw_below(QUO_REPLICAS_MAX - few));
        draw_map(few, many);
        map.plan.replicas = many;
        carry_out_plan(false);
        expect_first_replicas(few);
        assert_int_equal(count_crowded(many), 0);
        expect_even_shares(few);
        map.replicas = few;
        carry_out_plan(false);
        expect_first_replicas(few);
    }
}
