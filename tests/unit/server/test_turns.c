/* Every partition gets its turn, even if more pairs differ than can be compared at once. Those that
 * are known to be equal need none. */
#define PARTITIONS 64u

#include "tests/unit/server/cluster.h"

/* The first node is ahead of the others in most partitions, however often they are mended. */
static void expect_all_mended_within(uint32_t steps, bool fetches_first)
{
    static struct cluster c;
    cluster_prepare(&c, 1);
    c.options.exchange_every_ms = 500;
    c.options.always_fetches_first = fetches_first;
    cluster_open(&c);
    links_set(&c, true);
    cluster_run(&c, 1000000);
    for (uint32_t step = 1; step <= steps; step++) {
        for (uint16_t partition = 0; partition < PARTITIONS - 1; partition++)
            client_put(&c, 0, partition, NS_LWW, "busy", step, quo_slice_of("v"));
        if (step == 2000)
            client_put(&c, 0, PARTITIONS - 1, NS_LWW, "quiet", 1, quo_slice_of("v"));
        cluster_run(&c, 1000);
        if (step % 500 == 0 &&
            contents_of(&c.nodes[1]).records + contents_of(&c.nodes[2]).records ==
                2 * (uint64_t)PARTITIONS)
            break;
    }
    for (uint32_t node = 1; node < NODES; node++)
        assert_int_equal(contents_of(&c.nodes[node]).records, PARTITIONS);
    cluster_stop(&c);
}

TEST(partitions_that_always_differ_leave_the_others_their_turn)
{
    expect_all_mended_within(12000, false);
}

/* These versions are too old to be fetched, so a pair needs three turns: each side gives up once.
 */
TEST(fetching_in_vain_only_delays_their_turns)
{
    expect_all_mended_within(3 * 12000, true);
}

TEST(a_node_that_has_missed_nothing_goes_through_only_a_few_partitions)
{
    static struct cluster c;
    cluster_prepare(&c, 1);
    cluster_open(&c);
    links_set(&c, true);
    for (uint32_t node = 0; node < NODES; node++) {
        cluster_run(&c, 1000000);
        node_close(&c.nodes[node]);
        node_open(&c.nodes[node]);
        cluster_run(&c, 10000);
        c.frames = 0;
        /* The others connect to it later, because they pause between their attempts. */
        for (uint32_t other = 0; other < NODES; other++)
            if (other != node)
                link_set(&c, node, other, true);
        cluster_run(&c, 500000);
        links_set(&c, true);
        cluster_run(&c, 1000000);
        assert_in_range(c.frames, 1, 4 * PARTITIONS);
        for (uint32_t other = 0; other < NODES; other++)
            assert_int_equal(quo_server_differing(c.nodes[other].server), 0);
        assert_int_equal(quo_server_count_partitions_behind(c.nodes[node].server), 0);
    }
    cluster_stop(&c);
}
