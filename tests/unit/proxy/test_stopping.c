/* How long a stopping proxy waits for its requests. */
#include <poll.h>

#include "proxy/program/stopping.h"
#include "tests/support/test.h"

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

AROUND_EACH_TEST(prepare, NULL);

TEST(test_a_standstill_takes_no_time_from_requests)
{
    assert_true(quo_stopping_poll_until(*state, TIME_MS, after_a_standstill));
}

TEST(test_it_ends_when_the_time_has_passed)
{
    assert_false(quo_stopping_poll_until(*state, TIME_MS, never));
    assert_int_equal(asked, CHECKS + 1);
}

TEST(test_only_a_further_signal_to_end_ends_it_at_once)
{
    raise(SIGHUP);
    assert_false(quo_stopping_poll_until(*state, TIME_MS, never));
    assert_int_equal(asked, CHECKS + 1);
    raise(SIGTERM);
    assert_false(quo_stopping_poll_until(*state, TIME_MS, never));
    assert_int_equal(asked, CHECKS + 2);
}
