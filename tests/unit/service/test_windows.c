/* These tests check how much work of each namespace a proxy's loop may have in progress. */
#include "proxy/service/nodes/windows.h"
#include "tests/unit/service/world.h"

enum { FEED = 0, BANK = 1 };

static struct world w;
static struct quo_windows *windows;

static int start(void **state)
{
    (void)state;
    world_init(&w, 1, 1);
    windows = quo_service_get_congestion_windows(w.services[0].service);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(start, stop);

/* Begins requests of this cost until there is no room, and returns how many. */
static uint32_t fill_with(uint16_t flow, uint16_t weight, uint32_t cost)
{
    const struct quo_fair_item item = {
        .flow = flow, .weight = weight, .cost = cost, .is_large = cost > QUO_COST_SMALL_MAX};
    uint32_t count = 0;

    for (; quo_windows_have_room(windows, &item, w.mono_us); count++) {
        quo_windows_reserve_room(windows, &item);
        quo_windows_charge_rate(windows, &item, w.mono_us);
    }
    return count;
}

static uint32_t fill_window(uint16_t flow)
{
    return fill_with(flow, 1, QUO_COST_REQUEST);
}

static void release_requests(uint16_t flow, uint32_t count)
{
    while (count-- > 0)
        quo_windows_release_room(windows,
                                 &(struct quo_fair_item){.flow = flow, .cost = QUO_COST_REQUEST});
}

static void send_warning(uint64_t node, bool is_write)
{
    const struct quo_msg_congested warning = {w.map.namespaces[FEED].id, is_write};
    uint8_t body[16];
    struct quo_transport *transport = &w.services[0].transport;
    const struct quo_frame frame = {QUO_MESSAGE_CONGESTED, 0,
                                    quo_slice(body, quo_msg_congested_size(&warning))};

    quo_msg_congested_encode(&warning, body);
    transport->events->on_frame(transport->receiver, node, &frame);
}

TEST(a_full_window_leaves_room_for_other_namespaces)
{
    assert_int_equal(fill_window(FEED), 2048);
    assert_int_equal(fill_window(BANK), 1024);
    release_requests(FEED, 2048);
    release_requests(BANK, 1024);
    assert_int_equal(fill_with(FEED, 3, QUO_COST_REQUEST), 3072);
}

TEST(large_requests_leave_room_for_small_ones_and_one_always_runs)
{
    assert_int_equal(fill_with(FEED, 1, QUO_VALUE_MAX), 1);
    assert_int_equal(fill_window(FEED), 64);
    assert_int_equal(fill_with(BANK, 1, QUO_VALUE_MAX), 1);
}

TEST(two_congested_nodes_shrink_a_window_and_one_does_not)
{
    fill_window(FEED);
    send_warning(0, true);
    send_warning(0, true);
    assert_int_equal(WORLD_COUNTED(&w, 0, windows_shrunk), 0);
    send_warning(1, true);
    send_warning(2, true);
    assert_int_equal(WORLD_COUNTED(&w, 0, windows_shrunk), 1);
    release_requests(FEED, 400);
    assert_int_equal(fill_window(FEED), 0);
    world_skip(&w, 1000);
    assert_int_equal(fill_window(FEED), 400);
}

TEST(one_node_is_enough_for_reads_which_may_go_only_there)
{
    fill_window(FEED);
    send_warning(0, false);
    assert_int_equal(WORLD_COUNTED(&w, 0, windows_shrunk), 1);
}

static void make_both_active(uint16_t bank_weight)
{
    quo_windows_mark_flow_active(
        windows, &(struct quo_fair_item){.flow = BANK, .weight = bank_weight}, w.mono_us);
    quo_windows_mark_flow_active(windows, &(struct quo_fair_item){.flow = FEED, .weight = 1},
                                 w.mono_us);
}

TEST(the_smallest_windows_follow_the_weights_too)
{
    make_both_active(4);
    assert_int_equal(fill_with(BANK, 4, QUO_COST_REQUEST), 103);
    assert_int_equal(fill_window(FEED), 16);
}

/* Lets the feed fill its window, round after round, beside a bank. Returns how much it then has. */
static uint32_t play_rounds(uint32_t held, int rounds, bool is_delayed, uint32_t distance_us)
{
    while (rounds-- > 0) {
        make_both_active(1);
        release_requests(FEED, held);
        held = fill_window(FEED);
        assert_true(quo_windows_is_probe_due(windows, w.mono_us));
        quo_windows_resize_after_probe(windows, is_delayed, distance_us, w.mono_us);
        assert_false(quo_windows_is_probe_due(windows, w.mono_us));
        world_skip(&w, 11 + distance_us / 1000);
    }
    return held;
}

TEST(beside_another_namespace_a_window_follows_the_round_trips)
{
    uint32_t held = play_rounds(0, 1, false, 100);

    assert_int_equal(held, 64);
    assert_int_equal(held = play_rounds(held, 30, false, 100), 2048);
    assert_int_equal(held = play_rounds(held, 15, true, 100), 64);
    assert_int_equal(held = play_rounds(held, 2, true, 60000), 64 * 31);
    world_skip(&w, 1000);
    assert_false(quo_windows_is_probe_due(windows, w.mono_us));
    assert_int_equal(held + fill_window(FEED), 2048);
}

TEST(the_delay_of_a_flood_is_not_taken_for_distance)
{
    const struct quo_fair_item waiting = {.flow = FEED, .cost = QUO_COST_REQUEST};
    uint32_t held = play_rounds(0, 1, false, 100);

    quo_windows_count_waiting(windows, &waiting, 1);
    assert_int_equal(held = play_rounds(held, 1100, true, 20000), 64);
    quo_windows_count_waiting(windows, &waiting, -1);
    assert_int_equal(play_rounds(held, 2, true, 20000), 64 * 11);
}

TEST(a_loop_that_is_never_quiet_learns_the_distance_in_the_end)
{
    uint32_t held = play_rounds(0, 1, true, 0);

    quo_windows_count_waiting(windows, &(struct quo_fair_item){.cost = QUO_COST_REQUEST}, 1);
    assert_int_equal(held = play_rounds(held, 990, true, 20000), 64);
    assert_int_equal(play_rounds(held, 20, true, 20000), 64 * 11);
}

static void write_eventually(struct kept_answer *answer)
{
    struct quo_request request = world_request(&w, 0, QUO_REQUEST_PUT, "key", "value");
    const struct quo_ask ask = {
        .has_level = true, .level = QUO_LEVEL_EVENTUAL, .r = -1, .w = -1, .dw = -1};

    w.map.namespaces[0].kind = QUO_KIND_LWW;
    assert_int_equal(quo_consistency_resolve(request.ns, &ask, true, &request.consistency, NULL, 0),
                     QUO_OK);
    world_submit(&w, 0, &request, answer);
    world_deliver(&w, 0);
    world_deliver(&w, world_find(&w, QUO_MESSAGE_REPLY));
    assert_int_equal(answer->response.verdict, QUO_VERDICT_WRITTEN);
}

TEST(an_eventual_write_stays_in_its_window_until_a_quorum_has_it)
{
    static struct kept_answer answer;

    write_eventually(&answer);
    assert_true(windows->used > QUO_COST_REQUEST);
    world_deliver(&w, 0);
    world_deliver(&w, world_find(&w, QUO_MESSAGE_REPLY));
    assert_int_equal(windows->used, 0);
    world_run(&w);
    assert_int_equal(windows->used, 0);
}

TEST(an_eventual_write_that_reaches_no_quorum_leaves_at_its_deadline)
{
    static struct kept_answer answer;

    write_eventually(&answer);
    world_lose(&w, QUO_MESSAGE_STORE);
    world_wait(&w, QUO_TIMEOUT_DEFAULT_MS);
    assert_int_equal(windows->used, 0);
}

TEST(warnings_count_only_close_together_and_a_shrunk_window_grows_again)
{
    fill_window(FEED);
    send_warning(1, true);
    send_warning(1, true);
    world_skip(&w, 200);
    send_warning(2, true);
    assert_int_equal(WORLD_COUNTED(&w, 0, windows_shrunk), 0);
    send_warning(0, true);
    world_skip(&w, 100);
    w.map.namespaces[FEED].ws = 3; /* Now every node is needed. */
    send_warning(0, true);
    assert_int_equal(WORLD_COUNTED(&w, 0, windows_shrunk), 2);
    release_requests(FEED, 2048);
    assert_true(windows->has_news);
    assert_int_equal(fill_window(FEED), 2048 / 4 * 3 + 2048 / 16);
}

TEST(a_namespace_that_is_alone_keeps_its_whole_window)
{
    for (int i = 0; i < 2; i++)
        quo_windows_mark_flow_active(windows, &(struct quo_fair_item){.weight = 1}, w.mono_us);
    assert_int_equal(fill_window(FEED), 2048);
}
