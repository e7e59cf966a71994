#include "proxy/program/stopping.h"

#include <time.h>

uint64_t quo_stopping_now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

bool quo_stopping_wait_for_signal(const sigset_t *signals, uint64_t ms)
{
    uint64_t now_us = quo_stopping_now_us();
    const uint64_t until_us = now_us + ms * 1000;
    int received = 0;

    for (; received <= 0 && now_us < until_us; now_us = quo_stopping_now_us()) {
        const uint64_t left_us = until_us - now_us;
        const struct timespec wait = {.tv_sec = (time_t)(left_us / 1000000),
                                      .tv_nsec = (long)(left_us % 1000000) * 1000};

        received = sigtimedwait(signals, NULL, &wait);
        if (received == SIGHUP)
            received = 0;
    }
    return received > 0;
}

bool quo_stopping_poll_until(const sigset_t *signals, uint32_t ms, bool (*is_over)(void))
{
    uint32_t checks = ms / QUO_STOPPING_CHECK_MS;

    while (!is_over()) {
        if (checks-- == 0 || quo_stopping_wait_for_signal(signals, QUO_STOPPING_CHECK_MS))
            return false;
    }
    return true;
}
