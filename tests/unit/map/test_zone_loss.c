/* These tests check what the loss of a zone would cost, and which partitions are spread badly. */
#include "api/shared/map/spread.h"
#include "api/shared/map/zone_loss.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map;

/* Nodes 1 and 2 are in zone a, 3 and 4 in b, 5 and 6 in c. `lists` has each partition's nodes. */
static void place_replicas(const char *lists)
{
    small_map_begin(&map, 1, (uint32_t)(strlen(lists) + 1) / 4, 1);
    small_map_add_namespace(&map, 1, "default", 3);
    map.node_count = 0;
    for (uint32_t i = 0; i < 6; i++)
        small_map_add_node(&map, i + 1, "node")->zone[0] = "abc"[i / 2];
    for (uint32_t i = 0; i < map.partition_count; i++) {
        map.entries[i].n = 3;
        for (uint32_t at = 0; at < 3; at++)
            map.entries[i].replicas[at] = (uint64_t)(lists[4 * i + at] - '0');
    }
}

TEST(the_worst_zone_stops_most_partitions_and_then_loses_most_writes)
{
    static const struct {
        const char *lists;
        uint8_t rs;
        bool is_first_away;
        uint32_t ill_spread;
        struct quo_zone_loss loss;
    } cases[] = {
        {"135 246", 2, false, 0, {"a", 0, 0}},
        {"123 246", 2, false, 1, {"a", 1, 1}},
        {"125 341 534 156", 2, false, 4, {"b", 2, 2}},
        {"135 341 345 125", 3, false, 3, {"b", 3, 2}},
        {"135 246", 2, true, 0, {"b", 1, 1}},
        {"135 246", 3, true, 0, {"b", 2, 1}},
        {"189 246", 2, false, 1, {"a", 0, 0}},
    };

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        const bool away[6] = {cases[i].is_first_away};
        place_replicas(cases[i].lists);
        map.namespaces[0].rs = cases[i].rs;
        const struct quo_zone_loss loss = quo_map_find_worst_zone_loss(&map, false, away);
        assert_string_equal(loss.zone, cases[i].loss.zone);
        assert_int_equal(loss.without_quorum, cases[i].loss.without_quorum);
        assert_int_equal(loss.losing_writes, cases[i].loss.losing_writes);
        assert_int_equal(quo_map_count_ill_spread_partitions(&map), cases[i].ill_spread);
    }
}

TEST(a_zone_without_staying_nodes_needs_no_replica)
{
    place_replicas("123 341");
    small_map_add_namespace(&map, 2, "pair", 2);
    map.nodes[4].leaving = true;
    map.nodes[5].port = 0;
    assert_int_equal(quo_map_count_ill_spread_partitions(&map), 0);
}
