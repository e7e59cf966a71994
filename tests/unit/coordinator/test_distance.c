/* Where an early accept goes, and when a quorum counts as far away. */
#include "proxy/coordinator/distance.h"
#include "tests/support/test.h"

/* Member 0 is in the proxy's zone. */
static struct quo_plan plan_for(const struct quo_distance distances[3], quo_members up)
{
    struct quo_plan plan = {.count = 3, .rs = 2, .ws = 2, .sets = {.of = {7}}, .up = up};

    quo_distance_set_plan_latency_hints(&plan, distances, up & 1);
    return plan;
}

TEST(the_nearest_other_replica_gets_the_early_accept)
{
    const struct quo_distance regions[] = {{200, 100}, {61000, 60000}, {31000, 30000}};

    assert_int_equal(plan_for(regions, 7).early, QUO_MEMBER(2));
    assert_int_equal(plan_for(regions, 3).early, QUO_MEMBER(1));
    assert_int_equal(plan_for(regions, 6).early, 0);
    assert_int_equal(plan_for(regions, 7).far_us, 60000);
    assert_int_equal(plan_for(regions, 5).far_us, 30000);
}

TEST(nobody_gets_it_where_it_saves_nothing)
{
    const struct quo_distance zones[] = {{200, 100}, {1300, 1200}, {1400, 1200}};
    const struct quo_distance loaded[] = {{3000, 100}, {4300, 1200}, {4400, 1200}};
    const struct quo_distance loopback[] = {{60, 40}, {900, 50}, {900, 50}};
    const struct quo_distance unknown[] = {{60, 40}, {0, 0}, {0, 0}};

    assert_int_equal(plan_for(zones, 7).early, QUO_MEMBER(1));
    assert_int_equal(plan_for(loaded, 7).early, 0);
    assert_int_equal(plan_for(loopback, 7).early, 0);
    assert_int_equal(plan_for(unknown, 7).early, 0);
}

TEST(one_distant_replica_does_not_make_the_quorum_far)
{
    const struct quo_distance distances[] = {{200, 100}, {1300, 1200}, {61000, 60000}};

    assert_int_equal(plan_for(distances, 7).far_us, 0);
    assert_int_equal(plan_for(distances, 5).far_us, 60000);
    assert_int_equal(plan_for(distances, 1).far_us, 0);
}

TEST(the_shortest_trip_ignores_a_stall_and_follows_a_longer_route)
{
    struct quo_distance distance = {0};

    quo_distance_record_round_trip(&distance, 100);
    quo_distance_record_round_trip(&distance, UINT64_MAX);
    assert_in_range(distance.least_us, 100, 110);
    assert_true(distance.usual_us > 10000);
    for (int i = 0; i < 10000; i++)
        quo_distance_record_round_trip(&distance, 30000);
    assert_int_equal(distance.least_us, 30000);
    quo_distance_record_round_trip(&distance, 200);
    assert_int_equal(distance.least_us, 200);
}

TEST(half_a_millisecond_is_a_gain_and_five_are_far)
{
    const struct quo_distance edge[] = {{4500, 100}, {5000, 5000}, {0, 0}};

    assert_int_equal(plan_for(edge, 7).early, QUO_MEMBER(1));
    assert_int_equal(plan_for(edge, 3).far_us, 5000);
}
