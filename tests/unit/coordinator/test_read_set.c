/* Which replicas a snapshot is read from. */
#include "proxy/coordinator/read_set.h"
#include "proxy/coordinator/tally.h"
#include "tests/support/test.h"

static const struct quo_entry settled = {
    .epoch = 2, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {1, 2, 3}};
static const struct quo_entry moving = {.epoch = 3,
                                        .state = QUO_ENTRY_JOINT,
                                        .n = 3,
                                        .n_next = 3,
                                        .replicas = {1, 2, 3},
                                        .next = {1, 2, 4}};
static struct quo_read_set_row row;
static uint64_t leaving;

/* Returns whether the replicas that have reported are enough. */
static bool report_replica(struct quo_entry entry, uint32_t epoch, uint64_t replica)
{
    const quo_quorums quorums = quo_quorums_of_namespace(&(struct quo_namespace){.n = 3, .rs = 2});

    entry.epoch = epoch;
    quo_read_set_merge_partition_row(
        &row, &(struct quo_read_set_row){entry, quo_read_set_replica_bit(&entry, replica)}, quorums,
        replica == leaving);
    return quo_read_set_has_quorums(&row, quorums);
}

TEST(outside_a_move_all_count_whatever_their_epochs_but_one_that_leaves)
{
    row = (struct quo_read_set_row){.counted = 0};
    assert_false(report_replica(settled, 1, 1));
    assert_true(report_replica(settled, 2, 3));
    leaving = 2;
    assert_true(report_replica(settled, 1, 2));
    leaving = 0;
    assert_int_equal(row.counted,
                     quo_read_set_replica_bit(&settled, 1) | quo_read_set_replica_bit(&settled, 3));
    assert_true(report_replica(settled, 1, 2));
    assert_int_equal(quo_members_count(row.counted), 3);
    assert_int_equal(row.entry.epoch, 2);
}

TEST(only_the_newest_entry_counts_and_a_move_needs_both_quorums)
{
    struct quo_entry other = settled;

    other.replicas[2] = 5;
    row = (struct quo_read_set_row){.counted = 0};
    assert_false(report_replica(other, 1, 2));
    assert_false(report_replica(settled, 2, 1));
    assert_false(report_replica(moving, 3, 3));
    assert_false(report_replica(settled, 2, 1));
    assert_false(report_replica(moving, 3, 4));
    assert_true(report_replica(moving, 3, 2));
    assert_false(report_replica(moving, 4, 1));
    assert_false(report_replica(moving, 4, 3));
}

TEST(a_move_is_read_from_the_old_list_although_a_staying_replica_is_down)
{
    const quo_quorums quorums = quo_quorums_of_namespace(&(struct quo_namespace){.n = 3, .rs = 2});

    row = (struct quo_read_set_row){.counted = 0};
    assert_false(report_replica(moving, 3, 4));
    assert_false(report_replica(moving, 3, 2));
    assert_true(report_replica(moving, 3, 3));
    quo_read_set_keep_old_replicas(&row, quorums);
    assert_true(quo_read_set_has_quorums(&row, quorums));
    assert_int_equal(row.entry.state, QUO_ENTRY_NORMAL);
    assert_int_equal(row.counted, QUO_READ_SET_MOVING | quo_read_set_replica_bit(&moving, 2) |
                                      quo_read_set_replica_bit(&moving, 3));
}

TEST(the_old_list_is_not_enough_if_the_move_may_have_ended)
{
    const quo_quorums quorums = quo_quorums_of_namespace(&(struct quo_namespace){.n = 3, .rs = 2});

    row = (struct quo_read_set_row){.counted = 0};
    assert_false(report_replica(moving, 3, 2));
    assert_false(report_replica(moving, 3, 3));
    quo_read_set_keep_old_replicas(&row, quorums);
    assert_false(quo_read_set_has_quorums(&row, quorums));
}

TEST(a_new_replica_of_a_growth_counts_only_beside_all_old_ones)
{
    const struct quo_entry growing = {.state = QUO_ENTRY_JOINT,
                                      .n = 5,
                                      .n_next = 5,
                                      .replicas = {1, 2, 3, 4, 5},
                                      .next = {1, 2, 3, 4, 5},
                                      .growth = {.ns = 1, .from = 3, .to = 5}};

    row = (struct quo_read_set_row){.counted = 0};
    report_replica(growing, 3, 1);
    report_replica(growing, 3, 2);
    report_replica(growing, 3, 4);
    assert_false(quo_read_set_has_quorums(&row, quo_quorums_of_growth(&growing.growth)));
    report_replica(growing, 3, 3);
    assert_true(quo_read_set_has_quorums(&row, quo_quorums_of_growth(&growing.growth)));
    quo_read_set_keep_old_replicas(&row, 0);
    assert_int_equal(row.entry.n_next, 5);
}

TEST(replicas_that_differ_about_a_growth_do_not_count_together)
{
    static const struct quo_growth others[] = {{.ns = 2, .from = 1, .to = 3},
                                               {.ns = 1, .from = 2, .to = 3},
                                               {.ns = 1, .from = 1, .to = 2}};
    struct quo_entry grown = settled, other = settled;

    grown.growth = (struct quo_growth){.ns = 1, .from = 1, .to = 3};
    row = (struct quo_read_set_row){.counted = 0};
    report_replica(grown, 2, 2);
    for (size_t i = 0; i < QUO_COUNT(others); i++) {
        other.growth = others[i];
        assert_false(report_replica(other, 2, 1));
    }
    assert_false(report_replica(other, 3, 9)); /* It is no replica, and has no say. */
    assert_true(report_replica(grown, 2, 3));
}
