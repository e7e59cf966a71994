/* These tests check which node an operation is said to have waited for. */
#include "tests/support/test.h"

#include "proxy/service/timers/stopwatch.h"

static const struct quo_plan plan = {.count = 3, .peer = {4, 5, 6}};

static void ask(struct quo_stopwatch *watch, uint8_t count, uint16_t round, uint64_t now_us)
{
    for (uint8_t member = 0; member < count; member++)
        quo_stopwatch_start(watch, member, round, now_us + member);
}

static void expect(const struct quo_stopwatch *watch, uint16_t peer, uint32_t us, bool stands_out)
{
    assert_int_equal(watch->longest.node, peer + 1);
    assert_int_equal(watch->longest.us, us);
    assert_int_equal(watch->longest.stands_out, stands_out);
}

TEST(the_slowest_needed_reply_of_any_round_counts)
{
    struct quo_stopwatch watch = {0};

    ask(&watch, 3, 1, 1000);
    quo_stopwatch_stop(&watch, &plan, 0, 1, 1100);
    quo_stopwatch_stop(&watch, &plan, 1, 1, 501001);
    ask(&watch, 3, 2, 501100);
    quo_stopwatch_stop(&watch, &plan, 2, 1, 501200);
    quo_stopwatch_stop(&watch, &plan, 2, 2, 501300);
    quo_stopwatch_stop(&watch, &plan, 0, 2, 501400);
    expect(&watch, 5, 500000, true);
}

TEST(nobody_stands_out_if_all_replies_are_late)
{
    struct quo_stopwatch watch = {0};

    ask(&watch, 3, 1, 1000);
    quo_stopwatch_stop(&watch, &plan, 2, 1, 301002);
    quo_stopwatch_stop(&watch, &plan, 0, 1, 301010);
    expect(&watch, 4, 300010, false);
}

TEST(the_silent_member_is_named_and_not_its_stand_in)
{
    struct quo_stopwatch watch = {0};

    ask(&watch, 2, 1, 1000);
    quo_stopwatch_stop(&watch, &plan, 1, 1, 1100);
    quo_stopwatch_start(&watch, 2, 1, 6000);
    quo_stopwatch_stop(&watch, &plan, 2, 1, 6200);
    expect(&watch, 4, 5200, true);
}

TEST(a_timeout_names_a_silent_member)
{
    struct quo_stopwatch watch = {0};

    ask(&watch, 2, 1, 1000);
    quo_stopwatch_stop(&watch, &plan, 0, 1, 1100);
    quo_stopwatch_give_up(&watch, &plan, 901001);
    expect(&watch, 5, 900000, true);
}
