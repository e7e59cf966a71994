/* The period in which a client wants the versions of its write to be (api/protocol/periods.md).
 * Pure. */
#ifndef QUORATE_API_PERIOD_H
#define QUORATE_API_PERIOD_H

#include "quorate/base.h"

/* Both are milliseconds since 1970, or 0 if the period is open at that end. */
struct quo_period {
    uint64_t not_before_ms; /* Versions are of a later millisecond than this one. */
    uint64_t not_after_ms;  /* Versions are of this millisecond at the latest. */
};

static inline bool quo_period_has_any_bound(struct quo_period period)
{
    return (period.not_before_ms | period.not_after_ms) != 0;
}

static inline bool quo_period_is_over(struct quo_period period, uint64_t ms)
{
    return period.not_after_ms != 0 && ms > period.not_after_ms;
}

/* Returns the last hlc before the period, or 0 if it has no beginning. */
static inline uint64_t quo_period_last_hlc_before_start(struct quo_period period)
{
    return period.not_before_ms != 0 ? period.not_before_ms << 16 | UINT16_MAX : 0;
}

/* Returns the time that belongs to both periods. */
static inline struct quo_period quo_period_intersect(struct quo_period a, struct quo_period b)
{
    const bool b_ends_first = a.not_after_ms == 0 || quo_period_is_over(b, a.not_after_ms);

    return (struct quo_period){QUO_MAX(a.not_before_ms, b.not_before_ms),
                               b_ends_first ? b.not_after_ms : a.not_after_ms};
}

#endif
