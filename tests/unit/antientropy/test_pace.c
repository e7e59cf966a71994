/* The pace of mending, and the estimate of its end. */
#include "storage-node/antientropy/pace.h"
#include "storage-node/antientropy/progress.h"
#include "tests/support/test.h"

#define SECOND_US UINT64_C(1000000)
#define MIB (UINT64_C(1) << 20)
#define RATE (64 * MIB)
#define USUAL_US 1000u

/* A disk on which clients write every millisecond, and wait `slow_us` whenever more
 * than `bearable` bytes a second were mended in the last 10 ms. */
struct world {
    struct quo_pace pace;
    uint64_t now_us;
    uint64_t bearable; /* 0: there are no clients */
    uint64_t slow_us;
    bool is_urgent;
    uint64_t lately[10];
    uint64_t slow; /* writes of clients, in the last run */
};

/* Mends as fast as the pace allows. Returns the bytes a second. */
static uint64_t run_world(struct world *w, uint64_t seconds)
{
    uint64_t spent = 0;
    w->slow = 0;
    for (uint64_t ms = 0; ms < seconds * 1000; ms++, w->now_us += 1000) {
        uint64_t *now = &w->lately[ms % 10], lately = 0;
        for (*now = 0; quo_pace_compute_delay_us(&w->pace, w->now_us) == 0; *now += 500)
            quo_pace_spend_bytes(&w->pace, 500);
        if (w->is_urgent)
            quo_pace_urge(&w->pace, w->now_us);
        spent += *now;
        for (size_t i = 0; i < 10; i++)
            lately += w->lately[i];
        const bool is_slow = lately * 100 > w->bearable;
        w->slow += is_slow;
        if (w->bearable != 0)
            quo_pace_record_latency(&w->pace, is_slow ? w->slow_us : USUAL_US, w->now_us);
    }
    return spent / seconds;
}

static struct world make_world(uint64_t rate, uint64_t bearable)
{
    struct world w = {.now_us = SECOND_US, .bearable = bearable, .slow_us = 20 * USUAL_US};
    quo_pace_init(&w.pace, rate, w.now_us);
    return w;
}

TEST(without_clients_the_setting_is_the_rate)
{
    for (uint64_t rate = MIB; rate <= RATE; rate *= 8) {
        struct world w = make_world(rate, 0);
        assert_in_range(run_world(&w, 5), rate * 99 / 100, rate * 101 / 100);
    }
}

TEST(clients_that_notice_nothing_cost_little)
{
    struct world w = make_world(RATE, 4 * RATE);
    assert_in_range(run_world(&w, 20), RATE * 9 / 10, RATE);
}

TEST(the_rate_follows_what_clients_bear)
{
    struct world w = make_world(RATE, 12 * MIB);
    run_world(&w, 2);
    assert_in_range(run_world(&w, 20), 6 * MIB, 12 * MIB);
    assert_true(w.slow < 20000 / 3);
    w.bearable = 4 * RATE;
    run_world(&w, 2);
    assert_true(run_world(&w, 5) > RATE * 9 / 10);
}

TEST(mending_never_stops)
{
    struct world w = make_world(RATE, 1);
    run_world(&w, 2);
    assert_in_range(run_world(&w, 20), QUO_PACE_RATE_MIN * 9 / 10, QUO_PACE_RATE_MIN);
}

TEST(a_few_milliseconds_on_a_quick_disk_do_not_brake)
{
    struct world w = make_world(RATE, 1);
    w.slow_us = 10 * USUAL_US;
    assert_in_range(run_world(&w, 20), RATE * 9 / 10, RATE);
}

TEST(a_missing_copy_gets_a_quarter_of_the_rate_while_it_is_missing)
{
    struct world w = make_world(RATE, 1);
    w.is_urgent = true;
    run_world(&w, 2);
    assert_in_range(run_world(&w, 20), RATE / 4 * 9 / 10, RATE / 4);
    w.is_urgent = false;
    run_world(&w, 4);
    assert_true(run_world(&w, 5) <= QUO_PACE_RATE_MIN);
}

TEST(a_debt_is_waited_for)
{
    struct world w = make_world(MIB, 0);
    uint64_t wait_us;
    quo_pace_spend_bytes(&w.pace, 16 * MIB);
    while ((wait_us = quo_pace_compute_delay_us(&w.pace, w.now_us)) > 0)
        w.now_us += wait_us;
    assert_in_range(w.now_us - SECOND_US, 159 * SECOND_US / 10, 161 * SECOND_US / 10);
}

TEST(the_estimate_goes_by_the_speed_of_late)
{
    struct quo_progress progress = {.count = 0};
    uint64_t s = 0, left = 1000;
    assert_int_equal(quo_progress_estimate_ms_left(&progress, 0, 0), 0);
    /* While a node is away nothing gets on, and that time does not count afterwards. */
    for (; s < 100; s++) {
        quo_progress_record_work_left(&progress, left, s * SECOND_US);
        assert_int_equal(quo_progress_estimate_ms_left(&progress, left, s * SECOND_US), UINT64_MAX);
    }
    for (; left > 500; s++) {
        quo_progress_record_work_left(&progress, left -= 10, s * SECOND_US);
        assert_int_equal(quo_progress_estimate_ms_left(&progress, left, s * SECOND_US),
                         left * 100 + 1);
    }
    for (; left > 400; s++)
        quo_progress_record_work_left(&progress, left -= 2, s * SECOND_US);
    assert_int_equal(quo_progress_estimate_ms_left(&progress, left, (s - 1) * SECOND_US), 200001);
    /* It is stuck. */
    for (uint32_t i = 0; i < QUO_PROGRESS_SAMPLES; i++)
        quo_progress_record_work_left(&progress, left, s++ * SECOND_US);
    assert_int_equal(quo_progress_estimate_ms_left(&progress, left, s * SECOND_US), UINT64_MAX);
}
