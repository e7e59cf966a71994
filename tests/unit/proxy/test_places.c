/* Checks how a proxy divides its file descriptors among connections. */
#include "proxy/program/ports.h"
#include "quorate/limits.h"
#include "tests/support/test.h"

TEST(enough_for_all)
{
    for (uint32_t loops = 1; loops <= QUO_LOOPS_MAX; loops++) {
        const struct quo_places places =
            quo_ports_budget_fds(quo_ports_count_needed_fds(20000, loops) + loops, 20000, loops);

        assert_int_equal(places.connections, 20000);
        assert_int_equal(places.extras, QUO_HTTP_EXTRA_MAX);
        assert_int_equal(places.lingering, QUO_HTTP_LINGERING_MAX);
    }
}

TEST(never_more_than_there_are)
{
    for (uint32_t loops = 1; loops <= QUO_LOOPS_MAX; loops++) {
        for (uint64_t descriptors = 3u * loops; descriptors < 100000; descriptors += 7) {
            const struct quo_places places = quo_ports_budget_fds(descriptors, 20000, loops);

            assert_true(places.connections + loops * (places.extras + places.lingering) <=
                        descriptors);
            assert_true(places.connections >= loops);
            assert_true(places.extras > 0 && places.lingering > 0);
        }
    }
}

TEST(hardly_any)
{
    const struct quo_places places = quo_ports_budget_fds(0, 20000, 2);

    assert_int_equal(places.connections, 2);
    assert_int_equal(places.extras, 1);
    assert_int_equal(places.lingering, 1);
}
