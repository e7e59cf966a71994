/* Limits the rate of repair by a budget of bytes, and lowers it when client latency suffers.
 *
 * Time is divided into periods. The slowest client write in a period without repair gives the
 * baseline. If a write in a period with repair takes more than twice that, and over 10 ms longer,
 * the rate is halved; otherwise it grows back to the configured maximum. While clients write,
 * repair rests for one period now and then, to keep the baseline current.
 *
 * Pure: no I/O, no allocation, no clock.
 */
#ifndef QUORATE_NODE_PACE_H
#define QUORATE_NODE_PACE_H

#include "quorate/base.h"

#define QUO_PACE_PERIOD_US UINT64_C(100000)
/* The lowest rate in bytes per second, because replicas must become equal under any load. */
#define QUO_PACE_RATE_MIN (UINT64_C(2) << 20)

struct quo_pace {
    uint64_t rate_max, rate; /* bytes a second */
    int64_t budget;          /* bytes that may be spent; negative when overdrawn */
    uint64_t budget_us;
    uint64_t period_us; /* when the current period began */
    uint64_t spent;     /* bytes, in this period */
    uint64_t worst_us;  /* the slowest client write in this period; 0 if there was none */
    uint64_t usual_us;  /* the baseline latency; 0 if not known yet */
    uint64_t learned_us;
    uint64_t urgent_us; /* Until then, some partition has too few copies. */
    bool rests;         /* repair is suspended for this period */
};

/* Requires a rate above 0. */
void quo_pace_init(struct quo_pace *pace, uint64_t rate_max, uint64_t now_us);
/* Returns how long to wait before repairing more, or 0 to continue now. */
uint64_t quo_pace_compute_delay_us(struct quo_pace *pace, uint64_t now_us);
void quo_pace_spend_bytes(struct quo_pace *pace, size_t bytes);
/* Keeps the rate at a quarter of its maximum or more, for the next two seconds. */
void quo_pace_urge(struct quo_pace *pace, uint64_t now_us);
/* Records how long a client's request waited for the disk. */
void quo_pace_record_latency(struct quo_pace *pace, uint64_t latency_us, uint64_t now_us);

#endif
