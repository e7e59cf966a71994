#include "proxy/coordinator/plan.h"
#include "tests/support/test.h"

static const struct quo_namespace three = {.kind = QUO_KIND_LWW, .n = 3, .rs = 2, .ws = 2};
static const struct quo_entry normal = {
    .epoch = 4, .state = QUO_ENTRY_NORMAL, .n = 5, .replicas = {11, 12, 13, 14, 15}};
static const struct quo_entry joint = {.epoch = 5,
                                       .state = QUO_ENTRY_JOINT,
                                       .n = 3,
                                       .n_next = 3,
                                       .replicas = {11, 12, 13},
                                       .next = {13, 21, 11}};

static void check_order(const struct quo_plan *plan, const uint8_t *expected)
{
    for (uint8_t i = 0; i < plan->count; i++)
        assert_int_equal(plan->order[i], expected[i]);
}

TEST(members_are_the_first_n)
{
    struct quo_plan plan;

    quo_plan_init(&plan, &normal, &three);
    assert_int_equal(plan.count, 3);
    assert_int_equal(plan.sets.of[0], 7);
    assert_int_equal(plan.sets.of[1], 0);
    assert_int_equal(plan.replica[2], 13);
    assert_int_equal(plan.entry.epoch, 4);
    check_order(&plan, (uint8_t[]){0, 1, 2});
}

TEST(a_joint_entry_has_two_sets_of_the_union)
{
    struct quo_plan plan;

    quo_plan_init(&plan, &joint, &three);
    assert_int_equal(plan.count, 4);
    assert_int_equal(plan.sets.of[0], 0x7);
    assert_int_equal(plan.sets.of[1], 0xd);
    assert_int_equal(plan.replica[3], 21);
    assert_int_equal(quo_plan_all(&plan), 0xf);
}

TEST(the_start_rotates)
{
    struct quo_plan plan;
    struct quo_health health[QUO_MEMBERS_MAX] = {{.up = true, .latency_us = 0},
                                                 {.up = true, .latency_us = 0},
                                                 {.up = true, .latency_us = 0}};

    quo_plan_init(&plan, &normal, &three);
    quo_plan_order(&plan, health, 1);
    check_order(&plan, (uint8_t[]){1, 2, 0});
    quo_plan_order(&plan, health, UINT32_MAX);
    check_order(&plan, (uint8_t[]){0, 1, 2});
    assert_int_equal(plan.up, 7);
}

TEST(unreachable_and_slow_members_come_last)
{
    struct quo_plan plan;
    /* 2 is slow, 0 is down, whatever it was. */
    struct quo_health health[QUO_MEMBERS_MAX] = {{.up = false, .latency_us = 10},
                                                 {.up = true, .latency_us = 500},
                                                 {.up = true, .latency_us = 1501}};

    quo_plan_init(&plan, &normal, &three);
    quo_plan_order(&plan, health, 2);
    check_order(&plan, (uint8_t[]){1, 2, 0});
    assert_int_equal(plan.up, 6);
    /* Three times the best is not more than three times. */
    health[2].latency_us = 1500;
    quo_plan_order(&plan, health, 2);
    check_order(&plan, (uint8_t[]){2, 1, 0});
    /* Nor is anything below a millisecond slow. */
    health[1].latency_us = 10;
    health[2].latency_us = 1000;
    quo_plan_order(&plan, health, 2);
    check_order(&plan, (uint8_t[]){2, 1, 0});
    /* Alone it cannot be slower than the others. */
    health[1].latency_us = 0;
    health[2].latency_us = 900000;
    quo_plan_order(&plan, health, 2);
    check_order(&plan, (uint8_t[]){2, 1, 0});
}

/* One that was late once must not send requests to the one that always is. */
TEST(the_slowest_is_the_last_to_be_asked)
{
    struct quo_plan plan;
    struct quo_health health[QUO_MEMBERS_MAX] = {{.up = true, .latency_us = 100000},
                                                 {.up = true, .latency_us = 300},
                                                 {.up = true, .latency_us = 1500}};

    quo_plan_init(&plan, &normal, &three);
    for (uint32_t rotation = 0; rotation < 3; rotation++) {
        quo_plan_order(&plan, health, rotation);
        check_order(&plan, (uint8_t[]){1, 2, 0});
    }
}

/* Even if it is the fastest, and makes the others look slow. */
TEST(who_may_lack_something_comes_behind_all_that_do_not)
{
    struct quo_plan plan;
    struct quo_health health[QUO_MEMBERS_MAX] = {{.up = true, .latency_us = 300, .behind = true},
                                                 {.up = true, .latency_us = 90000},
                                                 {.up = true, .latency_us = 80000}};

    quo_plan_init(&plan, &normal, &three);
    quo_plan_order(&plan, health, 0);
    check_order(&plan, (uint8_t[]){1, 2, 0});
    assert_int_equal(plan.behind, 1);
    assert_int_equal(plan.prompt, 7);
    health[2].latency_us = 900000;
    quo_plan_order(&plan, health, 2);
    check_order(&plan, (uint8_t[]){1, 2, 0});
    assert_int_equal(plan.prompt, 3);
    /* When all are, nobody is behind the others. */
    health[1] = health[2] = health[0];
    quo_plan_order(&plan, health, 2);
    check_order(&plan, (uint8_t[]){2, 0, 1});
    assert_int_equal(plan.behind, 0);
}

TEST(the_own_zone_comes_first)
{
    struct quo_plan plan;
    struct quo_health health[QUO_MEMBERS_MAX] = {{.up = true, .latency_us = 900},
                                                 {.up = true, .latency_us = 700},
                                                 {.up = true, .latency_us = 800, .near = true}};

    quo_plan_init(&plan, &normal, &three);
    for (uint32_t rotation = 0; rotation < 3; rotation++) {
        quo_plan_order(&plan, health, rotation);
        assert_int_equal(plan.order[0], 2);
        assert_int_equal(plan.near, 4);
    }
    check_order(&plan, (uint8_t[]){2, 0, 1});
    health[2].latency_us = 90000; /* it makes requests wait longer than the way to the others */
    quo_plan_order(&plan, health, 0);
    check_order(&plan, (uint8_t[]){0, 1, 2});
    assert_int_equal(plan.near, 0);
    health[2] = (struct quo_health){.up = true, .behind = true, .near = true};
    quo_plan_order(&plan, health, 0);
    check_order(&plan, (uint8_t[]){0, 1, 2});
}
