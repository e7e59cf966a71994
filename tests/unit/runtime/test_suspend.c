/* The time for which a machine was suspended counts: ages are told by the loop's clock. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "quorate/loop.h"
#include "tests/support/test.h"

#define HOUR_S 3600

static time_t slept_s;

/* Stands before the C library's. CLOCK_MONOTONIC does not count a suspend. */
int clock_gettime(clockid_t clock, struct timespec *ret_now)
{
    const int status = (int)syscall(SYS_clock_gettime, clock, ret_now);

    if (status == 0 && clock != CLOCK_MONOTONIC)
        ret_now->tv_sec += slept_s;
    return status;
}

TEST(an_hour_of_sleep_is_an_hour)
{
    struct quo_loop *loop = quo_loop_new();

    assert_non_null(loop);
    const uint64_t before_us = quo_mono_us(quo_loop_env(loop));
    slept_s = HOUR_S;
    quo_loop_turn(loop, 0);
    assert_true(quo_mono_us(quo_loop_env(loop)) - before_us >= HOUR_S * UINT64_C(1000000));
    quo_loop_free(loop);
}
