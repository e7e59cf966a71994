/* Limits the rate of an identity's requests. */
#include "proxy/access/access.h"

#define SECOND_NS 1000000000u

/* A token bucket in one word (the generic cell rate algorithm of ITU-T I.371): each request is due
 * a step after the one before, and may come a second early. */
bool quo_rate_try_consume(_Atomic uint64_t *due_ns, uint32_t rate, uint32_t count, uint64_t now_us)
{
    const uint64_t now_ns = now_us * 1000, step_ns = (uint64_t)count * SECOND_NS / rate;
    uint64_t due = atomic_load_explicit(due_ns, memory_order_relaxed), next;

    do {
        next = QUO_MAX(due, now_ns) + step_ns;
        if (next > now_ns + QUO_MAX(step_ns, SECOND_NS))
            return false;
    } while (!atomic_compare_exchange_weak_explicit(due_ns, &due, next, memory_order_relaxed,
                                                    memory_order_relaxed));
    return true;
}
