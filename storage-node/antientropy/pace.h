/* How fast a node mends: a budget of bytes, and a brake that follows the latency of clients.
 *
 * Time passes in periods. The slowest write of a client in a period without mending tells what is
 * usual. If one takes more than twice as long in a period with mending, the rate is halved;
 * otherwise it grows back to the most that the operator allows. While clients write, mending rests
 * for a period now and then, so that what is usual stays known.
 *
 * Pure: no I/O, no allocation, no clock.
 */
#ifndef QUORATE_NODE_PACE_H
#define QUORATE_NODE_PACE_H

#include "quorate/base.h"

#define QUO_PACE_PERIOD_US UINT64_C(100000)
/* Bytes a second below which the brake does not go: replicas must become equal under any load. */
#define QUO_PACE_RATE_MIN (UINT64_C(2) << 20)

struct quo_pace {
    uint64_t rate_max, rate; /* bytes a second */
    int64_t budget;          /* bytes; below 0: in debt */
    uint64_t budget_us;
    uint64_t period_us; /* when this one began */
    uint64_t spent;     /* bytes, in this period */
    uint64_t worst_us;  /* of the writes of clients in this period; 0: there was none */
    uint64_t usual_us;  /* 0: not known yet */
    uint64_t learned_us;
    bool rests; /* for this period */
};

/* Requires a rate above 0. */
void quo_pace_init(struct quo_pace *pace, uint64_t rate_max, uint64_t now_us);
/* Returns how long to wait before more is mended; 0: not at all. */
uint64_t quo_pace_wait_us(struct quo_pace *pace, uint64_t now_us);
void quo_pace_spend(struct quo_pace *pace, size_t bytes);
/* A client has waited so long for the disk. */
void quo_pace_observe(struct quo_pace *pace, uint64_t latency_us, uint64_t now_us);

#endif
