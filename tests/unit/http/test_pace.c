/* Who is called slow: only a node that is late for long. */
#include "proxy/http/health/health.h"
#include "tests/support/test.h"

enum { FAST_US = 900, LATE_US = 30000 };

static struct quo_node_timings pace;
static uint64_t now_us;
static uint32_t way_us[2]; /* there and back, at the moment */

static int setup(void **state)
{
    (void)state;
    pace = (struct quo_node_timings){0};
    now_us = 5 * QUO_PACE_LOOK_US;
    way_us[0] = way_us[1] = FAST_US / 2;
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

/* Seconds in which the second of two nodes takes `latency_us`, and a little more each time. */
static void pass(uint32_t seconds, uint32_t first_us, uint32_t latency_us)
{
    for (uint32_t i = 0; i < seconds; i++) {
        const uint32_t latencies[] = {first_us, latency_us + i};
        quo_node_timings_detect_slow(&pace, latencies, way_us, 2, now_us);
        now_us += QUO_PACE_LOOK_US;
    }
}

TEST(who_is_late_for_long_is_slow)
{
    pass(QUO_PACE_LOOKS - 1, FAST_US, LATE_US);
    assert_false(quo_node_is_slow(&pace, 1));
    pass(1, FAST_US, LATE_US);
    assert_true(quo_node_is_slow(&pace, 1));
    assert_false(quo_node_is_slow(&pace, 0));
    pass(1, FAST_US, FAST_US);
    assert_false(quo_node_is_slow(&pace, 1));
}

TEST(a_busy_machine_makes_nobody_slow)
{
    for (uint32_t i = 0; i < 10; i++) {
        pass(QUO_PACE_LOOKS - 1, FAST_US, LATE_US);
        pass(1, FAST_US, 4 * FAST_US); /* four times as slow, and still fast */
    }
    assert_false(quo_node_is_slow(&pace, 1));
    pass(2 * QUO_PACE_LOOKS, LATE_US / 2, LATE_US); /* so are the others */
    assert_false(quo_node_is_slow(&pace, 1));
}

TEST(a_time_counts_once)
{
    const uint32_t latencies[] = {FAST_US, LATE_US};

    for (uint32_t i = 0; i < 2 * QUO_PACE_LOOKS; i++) {
        quo_node_timings_detect_slow(&pace, latencies, way_us, 2, now_us);
        now_us += QUO_PACE_LOOK_US;
    }
    assert_false(quo_node_is_slow(&pace, 1)); /* nobody has asked it anything since */
    for (uint32_t i = 0; i < 2 * QUO_PACE_LOOKS; i++) {
        const uint32_t others[] = {FAST_US, LATE_US + i};
        quo_node_timings_detect_slow(&pace, others, way_us, 2,
                                     now_us); /* many looks within one second */
    }
    assert_false(quo_node_is_slow(&pace, 1));
}

TEST(a_node_far_away_is_not_slow)
{
    way_us[1] = LATE_US - FAST_US;
    pass(2 * QUO_PACE_LOOKS, FAST_US, LATE_US);
    assert_false(quo_node_is_slow(&pace, 1));
    pass(QUO_PACE_LOOKS, FAST_US, QUO_PACE_FACTOR * LATE_US); /* longer than the way explains */
    assert_true(quo_node_is_slow(&pace, 1));
}

/* A message that waits somewhere says nothing of the way, until all have waited for long. */
TEST(the_way_is_the_shortest_of_some_minutes)
{
    const uint32_t window = QUO_PACE_WAY_US / QUO_PACE_LOOK_US;

    pass(1, FAST_US, FAST_US);
    way_us[1] = LATE_US;
    pass(window, FAST_US, LATE_US);
    assert_true(quo_node_is_slow(&pace, 1));
    pass(window + 2, FAST_US, LATE_US); /* it stands somewhere else by now */
    assert_false(quo_node_is_slow(&pace, 1));
}
