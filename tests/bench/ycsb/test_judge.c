/* The judge of YCSB's answers notices what it is there for, and nothing else. */
#include <string.h>

#include "judge.h"
#include "tests/support/test.h"

#define KEYS 100000u

static struct judge *judge;

static int begin(void **state)
{
    (void)state;
    judge = judge_new(KEYS, 4711);
    return 0;
}

static int end(void **state)
{
    (void)state;
    judge_free(judge);
    return 0;
}

AROUND_EACH_TEST(begin, end);

TEST(every_byte_counts)
{
    uint8_t value[VALUE_SIZE];

    judge_make_value(judge, 7, 42, value);
    assert_int_equal(judge_read(judge, 7, 0, value, sizeof value), 42);
    assert_int_equal(judge_findings(judge).wrong, 0);
    judge_read(judge, 8, 0, value, sizeof value);
    judge_read(judge, 7, 0, value, sizeof value - 1);
    judge_read(judge, 7, 0, NULL, 0);
    value[VALUE_SIZE - 1] ^= 1;
    judge_read(judge, 7, 0, value, sizeof value);
    assert_int_equal(judge_findings(judge).wrong, 4);
}

TEST(a_read_is_stale_only_if_its_value_was_surely_replaced)
{
    struct judge *earlier = judge_new(KEYS, 1);
    uint8_t filled[VALUE_SIZE], first[VALUE_SIZE], other[VALUE_SIZE];

    judge_make_value(earlier, 7, 0, filled);
    judge_free(earlier);
    judge_read(judge, 7, judge_floor(judge, 7), filled, VALUE_SIZE);
    judge_written(judge, 7, judge_make_value(judge, 7, 0, first), 10, 20);
    /* These two overlap, so either may be the later one. */
    judge_written(judge, 7, judge_make_value(judge, 7, 0, other), 15, 30);
    judge_read(judge, 7, judge_floor(judge, 7), first, VALUE_SIZE);
    assert_int_equal(judge_findings(judge).stale, 0);
    judge_read(judge, 7, judge_floor(judge, 7), filled, VALUE_SIZE);
    judge_written(judge, 7, judge_make_value(judge, 7, 0, other), 25, 40);
    judge_read(judge, 7, judge_floor(judge, 7), first, VALUE_SIZE);
    assert_int_equal(judge_findings(judge).stale, 2);
    assert_int_equal(judge_findings(judge).wrong, 0);
}

TEST(two_increments_must_not_make_one_count)
{
    judge_incremented(judge, 7, 6);
    judge_incremented(judge, 7, 5);
    judge_incremented(judge, 8, 5);
    assert_int_equal(judge_findings(judge).lost, 0);
    judge_incremented(judge, 7, 6);
    assert_int_equal(judge_findings(judge).lost, 1);
}

TEST(the_hottest_key_gets_the_share_that_it_has_in_ycsb)
{
    static uint32_t drawn[KEYS];
    uint32_t most = 0;

    for (uint32_t i = 0; i < KEYS; i++) {
        const uint32_t count = ++drawn[judge_draw_zipfian(judge)];
        most = count > most ? count : most;
    }
    assert_in_range(most, 3600, 4000);
}
