/* The windows of a proxy are at their smallest, because the nodes are slow. A namespace that does
 * not cause that still gets the room that its rate needs. */
#include "proxy/service/nodes/windows.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

#define TRANSFER (4 * QUO_COST_REQUEST)

enum { FEED, BANK };

static struct quo_windows windows;
static uint64_t now_us;

static struct quo_fair_item item_of(uint16_t flow, uint32_t cost)
{
    return (struct quo_fair_item){.flow = flow, .weight = 1, .cost = cost};
}

/* A request arrives, and begins or waits. Returns whether it has begun. */
static bool admit_request(struct quo_fair_item item)
{
    quo_windows_mark_flow_active(&windows, &item, now_us);
    if (!quo_windows_have_room(&windows, &item, now_us)) {
        quo_windows_count_waiting(&windows, &item, 1);
        return false;
    }
    quo_windows_reserve_room(&windows, &item);
    quo_windows_charge_rate(&windows, &item, now_us);
    return true;
}

/* No request ends. Returns how many of these have begun. */
static uint32_t send_requests(struct quo_fair_item item, uint32_t count, uint64_t every_us)
{
    uint32_t begun = 0;

    for (; count > 0; count--, now_us += every_us)
        begun += admit_request(item);
    return begun;
}

/* Both namespaces are active, and the feed sends so many requests at once. */
static uint32_t begin_feed(uint32_t count)
{
    const struct quo_fair_item bank = item_of(BANK, TRANSFER);

    memset(&windows, 0, sizeof windows);
    now_us = 10000000;
    quo_windows_mark_flow_active(&windows, &bank, now_us);
    return send_requests(item_of(FEED, QUO_COST_REQUEST), count, 0);
}

TEST(a_quiet_bank_keeps_its_rate_beside_any_feed)
{
    for (uint32_t feed = 1; feed <= 10000; feed *= 10) {
        begin_feed(feed);
        assert_int_equal(send_requests(item_of(BANK, TRANSFER), 120, 5000), 120);
    }
}

TEST(otherwise_it_would_get_only_the_smallest_window)
{
    begin_feed(1000);
    quo_mutant_planted = QUO_MUTANT_LIGHT_HELD_BACK;
    assert_int_equal(send_requests(item_of(BANK, TRANSFER), 120, 5000), 16);
    quo_mutant_planted = QUO_MUTANT_NONE;
}

TEST(beside_a_far_larger_demand_a_busy_bank_gets_room_too_but_not_without_end)
{
    begin_feed(10000);
    assert_int_equal(send_requests(item_of(BANK, TRANSFER), 1000, 0), 128);
}

TEST(a_flood_is_not_light_however_little_it_gets_done)
{
    assert_int_equal(begin_feed(300), 64);
    assert_int_equal(send_requests(item_of(FEED, QUO_COST_REQUEST), 50, 10000), 0);
}

TEST(requests_that_have_left_count_no_longer)
{
    const struct quo_fair_item item = item_of(FEED, QUO_COST_REQUEST);

    for (uint32_t waiting = 300 - begin_feed(300); waiting > 0; waiting--)
        quo_windows_count_waiting(&windows, &item, -1);
    for (int i = 0; i < 64; i++)
        quo_windows_release_room(&windows, &item);
    now_us += 200000;
    assert_int_equal(send_requests(item, 100, 2000), 100);
}
