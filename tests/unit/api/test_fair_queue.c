/* The queue in which namespaces take turns. */
#include "api/shared/base/fair_queue.h"
#include "tests/support/test.h"

#define ITEMS 4000u
#define NOW_US UINT64_C(5000000)
#define LARGE (1024u * 1024)

static struct quo_fair_queue queue;
static struct quo_fair_item items[ITEMS];
static uint32_t made;

static int start(void **state)
{
    (void)state;
    queue = (struct quo_fair_queue){.bytes_max = 1000000, .guaranteed = QUO_COST_GUARANTEED};
    made = 0;
    return 0;
}

AROUND_EACH_TEST(start, NULL);

static struct quo_fair_item *make_item(uint16_t flow, uint16_t weight, uint32_t cost)
{
    assert_true(made < ITEMS);
    items[made] = (struct quo_fair_item){.flow = flow,
                                         .weight = weight,
                                         .cost = cost,
                                         .is_large = cost > QUO_COST_SMALL_MAX,
                                         .expires_us = UINT64_MAX};
    return &items[made++];
}

static void add_items(uint32_t count, uint16_t flow, uint16_t weight, uint32_t cost)
{
    while (count-- > 0)
        assert_true(quo_fair_add(&queue, make_item(flow, weight, cost)));
}

static struct quo_fair_item *take_item(void)
{
    return quo_fair_take_next(&queue, false, NOW_US, NULL, NULL);
}

/* Takes so many items, and returns the cost of those of this flow and size. */
static uint64_t cost_taken(uint32_t count, uint16_t flow, bool is_large)
{
    uint64_t cost = 0;

    while (count-- > 0) {
        const struct quo_fair_item *item = take_item();
        cost += item->flow == flow && item->is_large == is_large ? item->cost : 0;
    }
    return cost;
}

TEST(a_namespace_alone_gets_every_turn_in_order)
{
    add_items(100, 7, 1, 4096);
    for (uint32_t i = 0; i < 100; i++)
        assert_ptr_equal(take_item(), &items[i]);
    assert_null(take_item());
    assert_int_equal(quo_fair_next_expiry_check_us(&queue), UINT64_MAX);
}

TEST(a_quiet_namespace_goes_before_a_backlog)
{
    add_items(1000, 0, 1, 4096);
    cost_taken(500, 0, false);
    add_items(1, 1, 1, 4096);
    assert_int_equal(take_item()->flow, 1);
}

TEST(turns_are_shared_by_cost_and_weight)
{
    add_items(1000, 0, 3, 4096);
    add_items(1000, 1, 1, 4096);
    assert_in_range(cost_taken(400, 0, false) / 4096, 298, 302);
    start(NULL);
    add_items(1000, 0, 1, 4096);
    add_items(10, 1, 1, LARGE);
    assert_int_equal(cost_taken(3 * 257, 1, true), 3 * LARGE);
}

TEST(an_idle_namespace_saves_up_no_turns)
{
    add_items(2000, 0, 1, 4096);
    cost_taken(1000, 0, false);
    add_items(1000, 1, 1, 4096);
    assert_in_range(cost_taken(200, 1, false) / 4096, 99, 101);
}

TEST(small_and_large_requests_share_their_namespace)
{
    add_items(10, 0, 1, LARGE);
    add_items(1000, 0, 1, 4096);
    assert_int_equal(cost_taken(3 * 257, 0, true), 3 * LARGE);
}

TEST(a_namespace_keeps_its_turns_while_only_large_requests_wait)
{
    add_items(2, 0, 1, LARGE);
    assert_int_equal(queue.active_count, 1);
    assert_int_equal(cost_taken(2, 0, true), 2 * LARGE);
}

TEST(work_that_has_begun_goes_first_in_its_lane)
{
    add_items(3, 0, 1, 4096);
    make_item(0, 1, 4096)->continues = true;
    assert_true(quo_fair_add(&queue, &items[3]));
    assert_ptr_equal(take_item(), &items[3]);
}

TEST(during_congestion_each_namespace_has_only_its_guaranteed_rate)
{
    const struct quo_fair_item *feed = make_item(0, 1000, 4096), *bank = make_item(1, 1, 4096);
    uint32_t passed = 0;

    while (passed < 10000 && quo_fair_try_bypass_queue(&queue, feed, true, NOW_US))
        passed++;
    assert_in_range(passed, 256, 258); /* This is a quarter of a second's worth. */
    assert_true(quo_fair_try_bypass_queue(&queue, feed, false, NOW_US));
    assert_true(quo_fair_try_bypass_queue(&queue, bank, true, NOW_US));
    add_items(2, 0, 1, 4096);
    assert_null(quo_fair_take_next(&queue, true, NOW_US, NULL, NULL));
    assert_non_null(quo_fair_take_next(&queue, true, NOW_US + 1000, NULL, NULL));
    assert_null(quo_fair_take_next(&queue, true, NOW_US + 1000, NULL, NULL));
    /* A newcomer does not overtake the items of its own lane. */
    assert_false(quo_fair_try_bypass_queue(&queue, feed, false, 2 * NOW_US));
}

static bool has_room(void *context, const struct quo_fair_item *item)
{
    return item->flow != *(uint16_t *)context;
}

TEST(a_namespace_without_room_holds_up_no_other)
{
    uint16_t full = 0;

    add_items(2, 0, 1, 4096);
    add_items(1, 1, 1, 4096);
    assert_int_equal(quo_fair_take_next(&queue, false, NOW_US, has_room, &full)->flow, 1);
    assert_null(quo_fair_take_next(&queue, false, NOW_US, has_room, &full));
}

static uint32_t fill_memory(uint16_t flow)
{
    for (uint32_t count = 0;; count++) {
        struct quo_fair_item *item = make_item(flow, 1, 4096);

        item->bytes = 1000;
        if (!quo_fair_add(&queue, item))
            return count;
    }
}

TEST(each_namespace_leaves_memory_for_the_next)
{
    assert_int_equal(fill_memory(0), 500);
    assert_int_equal(fill_memory(1), 250);
    for (uint16_t flow = 2; flow < QUO_NAMESPACES_MAX; flow++)
        fill_memory(flow);
    assert_int_equal(queue.bytes, queue.bytes_max);
}

TEST(items_that_leave_give_their_memory_back)
{
    for (int round = 0; round < 2; round++) {
        assert_int_equal(fill_memory(0), 500);
        while (take_item() != NULL)
            continue;
        assert_int_equal(queue.bytes + queue.active_count, 0);
    }
}

TEST(a_first_item_may_be_of_any_size_and_one_without_bytes_always_fits)
{
    make_item(0, 1, 4096)->bytes = 2 * (uint32_t)queue.bytes_max;
    assert_true(quo_fair_add(&queue, &items[0]));
    add_items(1, 0, 1, 4096);
    assert_int_equal(fill_memory(1), 0);
}

TEST(an_idle_lane_saves_up_no_turns)
{
    add_items(2000, 0, 1, 4096);
    cost_taken(1000, 0, false);
    add_items(10, 0, 1, LARGE);
    assert_int_equal(cost_taken(257, 0, true), LARGE);
}

TEST(while_others_wait_only_the_guaranteed_rate_passes_them)
{
    const struct quo_fair_item *large = make_item(0, 1, 2 * LARGE);

    add_items(1, 1, 1, 4096);
    assert_true(quo_fair_try_bypass_queue(&queue, large, false, NOW_US));
    assert_false(quo_fair_try_bypass_queue(&queue, large, false, NOW_US));
}

TEST(the_guaranteed_rate_and_the_turns_are_separate_accounts)
{
    add_items(2, 0, 1, LARGE);
    assert_non_null(quo_fair_take_next(&queue, true, NOW_US, NULL, NULL));
    assert_int_equal(queue.flows[0].start, 0);
    assert_non_null(take_item());
    assert_int_equal(queue.flows[0].lanes[1].guarantee_us, NOW_US + 250000);
}

TEST(expired_items_leave_wherever_they_stand)
{
    add_items(3, 0, 1, 4096);
    add_items(1, 1, 1, 4096);
    add_items(1, 2, 1, LARGE);
    items[1].expires_us = items[3].expires_us = NOW_US;
    items[4].expires_us = NOW_US + 1;
    const struct quo_fair_item *expired = quo_fair_take_expired(&queue, NOW_US);
    assert_ptr_equal(expired, &items[1]);
    assert_ptr_equal(expired->next, &items[3]);
    assert_null(expired->next->next);
    assert_null(quo_fair_take_expired(&queue, NOW_US + 1));
    assert_ptr_equal(quo_fair_take_expired(&queue, quo_fair_next_expiry_check_us(&queue)),
                     &items[4]);
    assert_ptr_equal(take_item(), &items[0]);
    assert_ptr_equal(take_item(), &items[2]);
    assert_null(take_item());
}

TEST(a_long_queue_is_searched_less_often_than_its_fronts)
{
    add_items(1000, 0, 1, 4096);
    assert_null(quo_fair_take_expired(&queue, NOW_US));
    items[0].expires_us = items[500].expires_us = NOW_US + 1;
    const struct quo_fair_item *expired =
        quo_fair_take_expired(&queue, quo_fair_next_expiry_check_us(&queue));
    assert_ptr_equal(expired, &items[0]);
    assert_null(expired->next);
    assert_ptr_equal(quo_fair_take_expired(&queue, quo_fair_next_expiry_check_us(&queue)),
                     &items[500]);
}

TEST(all_expired_fronts_leave_at_once)
{
    add_items(1000, 0, 1, 4096);
    add_items(1, 1, 1, LARGE);
    assert_null(quo_fair_take_expired(&queue, NOW_US));
    items[0].expires_us = items[1].expires_us = items[1000].expires_us = NOW_US + 1;
    uint32_t count = 0;
    for (const struct quo_fair_item *at =
             quo_fair_take_expired(&queue, quo_fair_next_expiry_check_us(&queue));
         at != NULL; at = at->next)
        count++;
    assert_int_equal(count, 3);
    assert_int_equal(queue.count, 998);
}
