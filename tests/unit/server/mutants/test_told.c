/* A replica hears from the others of the epoch that made it one, though no client comes to it. */
#include "tests/unit/server/cluster.h"

#include "quorate/testpoints.h"

#define SECOND_US UINT64_C(1000000)
#define MINUTE_US (60 * SECOND_US)

/* The first node takes the place of one that is gone, and only the others are told. Returns whether
 * it has caught up some minutes later. */
static bool joins_in(void)
{
    const uint16_t partition = 3;
    struct cluster c;

    cluster_prepare(&c, 7);
    c.map->entries[partition] = entry_of(1, SECOND, THIRD, STRANGER);
    cluster_open(&c);
    /* Nodes that have just started ask all others anyway. */
    links_set(&c, true);
    cluster_run(&c, SECOND_US);
    c.map->entries[partition] = entry_of(3, SECOND, THIRD, SELF);
    client_put(&c, 1, partition, NS_LWW, "key", 5, quo_slice_of("v"));
    client_put(&c, 2, partition, NS_LWW, "key", 5, quo_slice_of("v"));
    cluster_run(&c, SECOND_US);
    assert_int_equal(c.refusals, 0);
    assert_int_equal(contents_of(&c.nodes[0]).records, 0);
    cluster_run(&c, 5 * MINUTE_US);
    const bool ret = contents_of(&c.nodes[0]).records == 1 && all_equal(&c);
    cluster_stop(&c);
    return ret;
}

TEST(a_replica_hears_that_it_is_one)
{
    assert_true(joins_in());
}

TEST(it_would_not_if_nobody_told_it)
{
    quo_mutant_planted = QUO_MUTANT_EPOCH_NOT_TOLD;
    assert_false(joins_in());
    quo_mutant_planted = QUO_MUTANT_NONE;
}
