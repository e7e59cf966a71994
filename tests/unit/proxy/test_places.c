#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proxy/program/places.h"
#include "quorate/limits.h"

static void enough_for_all(void **state)
{
    (void)state;
    for (uint32_t loops = 1; loops <= QUO_LOOPS_MAX; loops++) {
        const struct quo_places places =
            quo_places_share(quo_places_wanted(20000, loops) + loops, 20000, loops);

        assert_int_equal(places.connections, 20000);
        assert_int_equal(places.extras, QUO_HTTP_EXTRA_MAX);
        assert_int_equal(places.lingering, QUO_HTTP_LINGERING_MAX);
    }
}

static void never_more_than_there_are(void **state)
{
    (void)state;
    for (uint32_t loops = 1; loops <= QUO_LOOPS_MAX; loops++) {
        for (uint64_t descriptors = 3u * loops; descriptors < 100000; descriptors += 7) {
            const struct quo_places places = quo_places_share(descriptors, 20000, loops);

            assert_true(places.connections + loops * (places.extras + places.lingering) <=
                        descriptors);
            assert_true(places.connections >= loops);
            assert_true(places.extras > 0 && places.lingering > 0);
        }
    }
}

static void hardly_any(void **state)
{
    const struct quo_places places = quo_places_share(0, 20000, 2);

    (void)state;
    assert_int_equal(places.connections, 2);
    assert_int_equal(places.extras, 1);
    assert_int_equal(places.lingering, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(enough_for_all),
        cmocka_unit_test(never_more_than_there_are),
        cmocka_unit_test(hardly_any),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
