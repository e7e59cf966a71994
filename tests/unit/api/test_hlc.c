#include "quorate/base.h"
#include "quorate/limits.h"
#include "quorate/version.h"
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/xorshift.h"

#define NOW UINT64_C(1767225600000) /* any instant */

TEST(follows_the_wall_clock)
{
    struct quo_hlc clock;
    quo_hlc_init(&clock, 9);
    struct quo_version v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW, 0);
    assert_int_equal(v.hlc, NOW << 16);
    assert_int_equal(v.node, 9);
    v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW, 0);
    assert_int_equal(v.hlc, (NOW << 16) + 1);
    v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW + 3, 0);
    assert_int_equal(v.hlc, (NOW + 3) << 16);
}

/* Whatever the wall clock does, each version is above all before and above what was seen. */
static void rise_under_clock_steps(uint64_t rng)
{
    struct quo_hlc clock;
    uint64_t wall = NOW;
    struct quo_version last = QUO_VERSION_NONE;
    quo_hlc_init(&clock, 9);
    for (int i = 0; i < 10000; i++) {
        uint64_t step = xorshift(&rng) % 7200000;
        wall = xorshift(&rng) % 4 == 0 ? wall - step : wall + step / 3;
        struct quo_version seen = QUO_VERSION_NONE;
        if (xorshift(&rng) % 2 == 0)
            seen = (struct quo_version){(wall << 16) + xorshift(&rng) % 1000000000, xorshift(&rng)};
        if (xorshift(&rng) % 4 == 0)
            quo_hlc_observe(&clock, (wall << 16) + xorshift(&rng) % 1000000000, wall);
        struct quo_version v = quo_hlc_tick(&clock, seen, wall, 0);
        assert_true(quo_version_compare(v, last) > 0);
        assert_true(quo_version_compare(v, seen) > 0);
        last = v;
    }
}

TEST(rises_under_clock_steps)
{
    uint64_t seed;

    for (struct seeds seeds = seeds_draw(10); seeds_next(&seeds, &seed);)
        rise_under_clock_steps(seed * UINT64_C(0x9e3779b97f4a7c15) | 1);
}

TEST(counter_overflows_into_the_time)
{
    struct quo_hlc clock;
    struct quo_version v = QUO_VERSION_NONE;
    quo_hlc_init(&clock, 9);
    for (int i = 0; i <= 65536; i++)
        v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW, 0);
    assert_int_equal(v.hlc, (NOW + 1) << 16);
}

TEST(observe_raises_within_the_skew_limit_only)
{
    struct quo_hlc clock;
    quo_hlc_init(&clock, 9);
    const uint64_t allowed = (NOW + QUO_SKEW_MAX_MS) << 16 | 0xffff;
    quo_hlc_observe(&clock, allowed + 1, NOW);
    assert_int_equal(clock.last, 0);
    quo_hlc_observe(&clock, UINT64_MAX, NOW);
    assert_int_equal(clock.last, 0);
    quo_hlc_observe(&clock, allowed, NOW);
    assert_int_equal(clock.last, allowed);
    quo_hlc_observe(&clock, 1, NOW);
    assert_int_equal(clock.last, allowed);
    assert_int_equal(quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW, 0).hlc, allowed + 1);
}

TEST(correction_follows_the_replica)
{
    struct quo_hlc clock;
    quo_hlc_init(&clock, 9);
    const uint64_t wrong = NOW + 3600000;
    quo_hlc_tick(&clock, QUO_VERSION_NONE, wrong, 500);
    quo_hlc_correct(&clock, NOW, 1000000, 10);
    struct quo_version v = quo_hlc_tick(&clock, QUO_VERSION_NONE, wrong, 1000000 + 2500);
    assert_int_equal(v.node, 10);
    assert_int_equal(v.hlc, (NOW + 2) << 16);
    /* A monotonic reading from before the correction is no time travel. */
    struct quo_version w = quo_hlc_tick(&clock, QUO_VERSION_NONE, wrong, 999999);
    assert_int_equal(w.hlc, v.hlc + 1);
}

/* Who followed clocks that were wrong themselves finds back. */
TEST(a_correction_can_end)
{
    struct quo_hlc clock;
    quo_hlc_init(&clock, 9);
    quo_hlc_correct(&clock, NOW - 3600000, 1000000, 10);
    struct quo_version v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW, 1000000);
    assert_int_equal(v.hlc, (NOW - 3600000) << 16);
    quo_hlc_trust(&clock);
    v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW, 2000000);
    assert_int_equal(v.hlc, NOW << 16);
    assert_int_equal(v.node, 10);
    /* Nothing falls with it. */
    v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW - 5, 3000000);
    assert_int_equal(v.hlc, (NOW << 16) + 1);
}

/* A correction never lifts a clock that was behind the replica. */
TEST(correction_only_lowers_what_was_handed_out)
{
    struct quo_hlc clock;
    quo_hlc_init(&clock, 9);
    struct quo_version v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW - 1000, 0);
    quo_hlc_correct(&clock, NOW, 0, 10);
    assert_int_equal(clock.last, v.hlc);
    assert_int_equal(quo_hlc_tick(&clock, QUO_VERSION_NONE, 0, 0).hlc, NOW << 16);
}

/* Bytes from outside reach the clock; the ends of the range must not wrap to small versions. */
TEST(ends_of_the_range_saturate)
{
    struct quo_hlc clock;
    quo_hlc_init(&clock, 9);
    struct quo_version v = quo_hlc_tick(&clock, QUO_VERSION_NONE, UINT64_MAX, 0);
    assert_int_equal(v.hlc, UINT64_C(0xffffffffffff0000));
    v = quo_hlc_tick(&clock, (struct quo_version){UINT64_MAX - 1, 0}, NOW, 0);
    assert_int_equal(v.hlc, UINT64_MAX);
    v = quo_hlc_tick(&clock, (struct quo_version){UINT64_MAX, 0}, NOW, 0);
    assert_int_equal(v.hlc, UINT64_MAX);
    quo_hlc_correct(&clock, UINT64_MAX, 0, 10);
    v = quo_hlc_tick(&clock, QUO_VERSION_NONE, NOW, UINT64_MAX);
    assert_true(v.hlc >= UINT64_C(0xffffffffffff0000));
}
