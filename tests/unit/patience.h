/* Tells a hang from a slow machine, for tests that turn an event loop until something happens. */
#ifndef QUORATE_TESTS_PATIENCE_H
#define QUORATE_TESTS_PATIENCE_H

#include <stdint.h>
#include <time.h>

/* Time alone proves nothing: under a sanitizer, on a busy machine, one turn can take seconds. */
#define PATIENCE_S 30
#define PATIENCE_TURNS 10000u

struct patience {
    time_t since_s;
    uint32_t turns;
};

static inline time_t now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

/* Counts one more turn of the loop, and returns whether waiting is hopeless by now. */
static inline bool is_hung(struct patience *patience)
{
    if (patience->turns++ == 0)
        patience->since_s = now_s();
    return patience->turns > PATIENCE_TURNS && now_s() - patience->since_s > PATIENCE_S;
}

#endif
