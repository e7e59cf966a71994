/* How long a stopping proxy waits for its requests. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "proxy/program/stopping.h"

enum { CHECKS = 3, TIME_MS = CHECKS * QUO_STOPPING_CHECK_MS };

static int asked;

static bool never(void)
{
    asked++;
    return false;
}
/* The machine stands still for longer than there is time, and the requests end a moment later. */
static bool after_a_standstill(void)
{
    if (asked++ == 0)
        (void)poll(NULL, 0, 2 * TIME_MS);
    return asked > 2;
}

static int prepare(void **state)
{
    static sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    *state = &signals;
    asked = 0;
    return 0;
}

static void test_a_standstill_takes_no_time_from_requests(void **state)
{
    assert_true(quo_stopping_await(*state, TIME_MS, after_a_standstill));
}

static void test_it_ends_when_the_time_has_passed(void **state)
{
    assert_false(quo_stopping_await(*state, TIME_MS, never));
    assert_int_equal(asked, CHECKS + 1);
}

static void test_only_a_further_signal_to_end_ends_it_at_once(void **state)
{
    raise(SIGHUP);
    assert_false(quo_stopping_await(*state, TIME_MS, never));
    assert_int_equal(asked, CHECKS + 1);
    raise(SIGTERM);
    assert_false(quo_stopping_await(*state, TIME_MS, never));
    assert_int_equal(asked, CHECKS + 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_a_standstill_takes_no_time_from_requests, prepare),
        cmocka_unit_test_setup(test_it_ends_when_the_time_has_passed, prepare),
        cmocka_unit_test_setup(test_only_a_further_signal_to_end_ends_it_at_once, prepare),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
