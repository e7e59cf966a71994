/* What plans move: as little as there is to move, and every node has its share afterwards. */
#include <time.h>

#include "api/shared/map/balance.h"
#include "quorate/cluster.h"
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/xorshift.h"

enum { SEEDS = 100, LARGE_NODES = 1000, LARGE_PARTITIONS = 16384 };

static struct quo_map map;
static uint64_t chance;

static uint32_t below(uint32_t n)
{
    return (uint32_t)(xorshift(&chance) >> 11) % n;
}

static void add_node(uint32_t weight)
{
    const uint32_t at = map.node_count++;
    map.nodes[at] = (struct quo_node_info){
        .replica = 0x9e3779b97f4a7c15u * (at + 1), .port = 1, .weight = weight};
}

/* A cluster that begins: hashing has placed it. */
static void make(uint32_t nodes, uint8_t replicas, uint32_t partitions, bool mixed)
{
    memset(&map, 0, offsetof(struct quo_map, entries));
    map.cluster = map.epoch = 1;
    map.replicas = replicas;
    map.partition_count = partitions;
    while (map.node_count < nodes)
        add_node(mixed ? 100 * (1 + map.node_count % 3) : 100);
    quo_map_place(&map);
}

static void count_held(uint32_t held[QUO_NODES_MAX])
{
    memset(held, 0, QUO_NODES_MAX * sizeof *held);
    for (uint32_t i = 0; i < map.partition_count; i++)
        for (uint8_t place = 0; place < map.replicas; place++)
            held[quo_map_node(&map, map.entries[i].replicas[place])]++;
}

/* Whole partitions, as long as a share is not off by more than arithmetic is. */
static uint32_t round_down(double share)
{
    return (uint32_t)(share + 1e-6);
}

static uint32_t round_up(double share)
{
    return round_down(share) + (share - round_down(share) > 1e-6);
}

/* The shares of nodes: by weight, but of no more than all partitions. */
static void share_out(double shares[QUO_NODES_MAX])
{
    double replicas = (double)map.partition_count * map.replicas, weight = 0;
    bool full[QUO_NODES_MAX] = {false};
    for (uint32_t i = 0; i < map.node_count; i++)
        weight += map.nodes[i].leaving ? 0 : map.nodes[i].weight;
    for (uint32_t i = 0; i < map.node_count; i++) {
        if (map.nodes[i].leaving || full[i] ||
            replicas * map.nodes[i].weight < weight * map.partition_count)
            continue;
        full[i] = true;
        replicas -= map.partition_count;
        weight -= map.nodes[i].weight;
        i = UINT32_MAX; /* the others have more now */
    }
    for (uint32_t i = 0; i < map.node_count; i++)
        shares[i] = map.nodes[i].leaving ? 0
                    : full[i]            ? map.partition_count
                                         : replicas * map.nodes[i].weight / weight;
}

struct result {
    uint32_t moved, least;
    double above, below; /* of the share, in percent */
};

/* Carries a plan out at once and holds it against the least that any plan has to move. */
static struct result carry_out(bool evenly)
{
    uint32_t held[QUO_NODES_MAX], now[QUO_NODES_MAX], lacking = 0, spare = 0;
    double shares[QUO_NODES_MAX] = {0};
    struct result result = {0};
    struct quo_entry target;
    count_held(held);
    share_out(shares);
    map.plan.id = ++map.epoch;
    quo_map_compute_target_replicas(&map, evenly);
    for (uint32_t i = 0; i < map.partition_count; i++) {
        quo_map_get_target_entry(&map, i, &target);
        for (uint8_t place = 0; place < map.replicas; place++) {
            result.moved += map.entries[i].replicas[place] != target.replicas[place];
            for (uint8_t other = 0; other < place; other++)
                assert_true(target.replicas[other] != target.replicas[place]);
        }
        map.entries[i] = target;
    }
    map.plan.id = 0;
    count_held(now);
    for (uint32_t i = 0; i < map.node_count; i++) {
        const double slack = QUO_MAX(1, shares[i] / 20) + 1e-6, off = now[i] - shares[i];
        const uint32_t least = QUO_MIN(round_down(shares[i]), round_up(0.95 * shares[i]));
        const uint32_t most = QUO_MAX(round_up(shares[i]), round_down(1.05 * shares[i]));
        lacking += held[i] == 0 ? round_down(shares[i]) : held[i] < least ? least - held[i] : 0;
        spare += held[i] > most ? held[i] - most : 0;
        if (map.nodes[i].leaving) {
            assert_int_equal(now[i], 0);
            continue;
        }
        result.above = QUO_MAX(result.above, 100 * off / shares[i]);
        result.below = QUO_MAX(result.below, 100 * (0 - off) / shares[i]);
        if (evenly && (off > slack || off < -slack))
            fail_msg("node %u of %u has %u partitions, its share are %.1f", i, map.node_count,
                     now[i], shares[i]);
    }
    result.least = QUO_MAX(lacking, spare);
    return result;
}

static void expect_least(struct result result)
{
    if (result.moved > result.least + QUO_MAX(result.least / 20, 1u))
        fail_msg("moved %u, %u would do", result.moved, result.least);
}

static void try_one_more(uint32_t nodes, uint32_t partitions, bool mixed)
{
    make(nodes, 3, partitions, mixed);
    const struct result first = carry_out(true);
    add_node(100);
    const struct result added = carry_out(true);
    print_message("%5u %10u %7s | %5u %5u | %5u %5u, +%.1f %% -%.1f %%\n", nodes, partitions,
                  mixed ? "mixed" : "equal", first.moved, first.least, added.moved, added.least,
                  added.above, added.below);
    expect_least(first);
    expect_least(added);
}

TEST(one_more_node_takes_its_share)
{
    static const uint32_t sizes[][2] = {{3, 256},   {3, 16384},  {5, 1024},   {10, 1024}, {50, 256},
                                        {50, 1024}, {50, 16384}, {200, 1024}, {255, 1024}};
    print_message("nodes partitions weights | evened out, least | one more, least, balance\n");
    for (size_t i = 0; i < QUO_COUNT(sizes); i++) {
        try_one_more(sizes[i][0], sizes[i][1], false);
        try_one_more(sizes[i][0], sizes[i][1], true);
    }
    try_one_more(QUO_NODES_MAX - 1, 16384, true);
}

/* Nodes of all weights come, go and weigh something else. Some of that takes more than the least,
 * such as when all that a light node has to give is on the heavy one that should get it. */
TEST(any_change_moves_little)
{
    struct result all = {0};
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(SEEDS); seeds_next(&seeds, &seed);) {
        chance = seed * 2 + 1;
        const uint8_t replicas = (uint8_t)(1 + below(QUO_REPLICAS_MAX));
        make(replicas + below(40), replicas, 1u << below(11), below(2) == 0);
        carry_out(true);
        for (int change = 0; change < 8; change++) {
            uint32_t stay = 0;
            const uint32_t at = below(map.node_count), what = below(4);
            for (uint32_t i = 0; i < map.node_count; i++)
                stay += !map.nodes[i].leaving;
            if (what == 0 && stay > replicas)
                map.nodes[at].leaving = true;
            else if (what == 1)
                map.nodes[at].weight = 1 + below(1000);
            else
                add_node(1 + below(300));
            const struct result result = carry_out(true);
            all.moved += result.moved;
            all.least += result.least;
            /* Who has its share keeps all that it has. */
            assert_int_equal(carry_out(true).moved, 0);
        }
    }
    expect_least(all);
}

static uint64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* More nodes than a map takes. */
TEST(a_thousand_nodes_are_planned_for)
{
    struct quo_node_load *nodes = calloc(LARGE_NODES + 1, sizeof *nodes);
    struct quo_zone *zones = calloc(LARGE_NODES + 1, sizeof *zones);
    uint16_t (*holders)[QUO_REPLICAS_MAX] = calloc(LARGE_PARTITIONS, sizeof *holders);
    struct quo_balance balance = {.nodes = nodes,
                                  .node_count = LARGE_NODES,
                                  .partition_count = LARGE_PARTITIONS,
                                  .spread = {.zones = zones, .replicas = 3, .sizes = 1u << 3},
                                  .holders = holders,
                                  .seed = 0x243f6a8885a308d3u};
    assert_true(nodes != NULL && zones != NULL && holders != NULL);
    chance = 1;
    for (uint32_t i = 0; i <= LARGE_NODES; i++) {
        nodes[i].weight = 100;
        nodes[i].zone = (uint16_t)(i + 1);
        zones[i].nodes = 1;
    }
    for (uint32_t i = 0; i < LARGE_PARTITIONS; i++) {
        const uint32_t first = below(LARGE_NODES);
        for (uint32_t place = 0; place < 3; place++)
            holders[i][place] = (uint16_t)(1 + (first + place * 331) % LARGE_NODES);
    }
    for (int added = 0; added < 2; added++) {
        const uint64_t start_us = now_us();
        balance.spread.zone_count = balance.node_count;
        quo_spread_set_zone_bounds(&balance.spread);
        quo_balance_replicas(&balance, true);
        print_message("%u nodes, %u partitions: %.1f ms, %zu KiB\n", balance.node_count,
                      LARGE_PARTITIONS, 1e-3 * (double)(now_us() - start_us),
                      (balance.node_count * (sizeof *nodes + sizeof *zones) +
                       LARGE_PARTITIONS * sizeof *holders) /
                          1024);
        balance.node_count = LARGE_NODES + 1;
    }
    for (uint32_t i = 0; i <= LARGE_NODES; i++)
        assert_in_range(nodes[i].held, 47, 51);
    free(nodes);
    free(zones);
    free(holders);
}
