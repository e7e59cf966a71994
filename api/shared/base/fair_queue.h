/* A queue in which namespaces take turns by cost, so that overload slows the one that causes it
 * (api/protocol/overload.md). Proxies use it for requests, and nodes for commits, reads and scans.
 *
 * This is start-time fair queueing (Goyal, Vin and Cheng 1996) on two levels: among namespaces by
 * their weights, and within each between its small and its large requests. Costs are in bytes.
 *
 * Pure. The queue only links items; its owner allocates them.
 */
#ifndef QUORATE_API_FAIR_QUEUE_H
#define QUORATE_API_FAIR_QUEUE_H

#include "quorate/base.h"
#include "quorate/limits.h"

/* A request costs this much besides its bytes, and a scan costs more, and more for each key. */
#define QUO_COST_REQUEST 4096u
#define QUO_COST_SCAN (64u * 1024)
#define QUO_COST_SCANNED_KEY 512u
/* A request that costs more than this is large. */
#define QUO_COST_SMALL_MAX (128u * 1024)
/* The cost per second that each namespace may begin even when there is congestion. */
#define QUO_COST_GUARANTEED (4u * 1024 * 1024)

struct quo_fair_item {
    struct quo_fair_item *next, *previous;
    uint64_t expires_us; /* It is no longer worth beginning after this time. */
    uint32_t cost;
    uint32_t bytes;  /* The memory that it takes while it waits. */
    uint16_t flow;   /* The index of its namespace, below QUO_NAMESPACES_MAX. */
    uint16_t weight; /* The weight of its namespace, at least 1. */
    bool is_large;
    bool continues; /* It is part of work that has begun, and goes to the front of its lane. */
};

struct quo_fair_lane {
    struct quo_fair_item *first, *last;
    uint64_t start;        /* The virtual time of its next turn within the namespace. */
    uint64_t guarantee_us; /* The time up to which its guaranteed rate is used up. */
};

struct quo_fair_flow {
    struct quo_fair_lane lanes[2]; /* Indexed by is_large. */
    uint64_t start;                /* The virtual time of its next turn. */
    uint64_t lane_time;            /* The virtual time between its two lanes. */
    uint64_t bytes;
};

/* The owner sets the first two members, and zeros the others. */
struct quo_fair_queue {
    uint64_t bytes_max;
    uint32_t guaranteed; /* The cost per second; at least 1. */

    uint32_t count;
    uint64_t bytes;
    uint64_t time;        /* The virtual time. */
    uint64_t sweep_us;    /* When quo_fair_take_expired() next looks at the items. */
    uint64_t searched_us; /* When it last looked at all of them. */
    uint32_t active_count;
    uint16_t active[QUO_NAMESPACES_MAX]; /* The flows that have items. */
    struct quo_fair_flow flows[QUO_NAMESPACES_MAX];
};

/* Returns whether the item may begin without waiting. If anything waits, or the resource behind the
 * queue `is_congested`, that is allowed only within the guaranteed rate, which is then charged. */
bool quo_fair_try_bypass_queue(struct quo_fair_queue *queue, const struct quo_fair_item *item,
                               bool is_congested, uint64_t now_us);

/* Appends the item. Returns false if its namespace would hold more memory than is left to all
 * others. Its first item is always taken while the queue is below its limit. */
bool quo_fair_add(struct quo_fair_queue *queue, struct quo_fair_item *item);
/* Requires that the item is in the queue. */
void quo_fair_remove(struct quo_fair_queue *queue, struct quo_fair_item *item);

typedef bool quo_fair_test_fn(void *context, const struct quo_fair_item *item);

/* Removes and returns the item whose turn it is, or NULL if none may begin. During congestion only
 * items within the guaranteed rate may. `has_room`, unless it is NULL, says whether the owner could
 * begin an item now. */
struct quo_fair_item *quo_fair_take_next(struct quo_fair_queue *queue, bool is_congested,
                                         uint64_t now_us, quo_fair_test_fn *has_room,
                                         void *context);
/* Charges a namespace for an item that begins in the turn of another, without having waited. */
void quo_fair_charge_namespace(struct quo_fair_queue *queue, const struct quo_fair_item *item);

/* Removes the items for which `matches` is true, and returns them linked through `next`. */
struct quo_fair_item *quo_fair_take_matching(struct quo_fair_queue *queue,
                                             quo_fair_test_fn *matches, void *context);
/* Does that with the items that have expired. To keep a long queue cheap, it looks only once per
 * QUO_FAIR_SWEEP_US, and less often behind an item that has not expired: every 200 ms among 10,000.
 * The owner calls it, and quo_fair_take_next(), at least once per QUO_FAIR_SWEEP_US while items
 * wait. */
#define QUO_FAIR_SWEEP_US 10000u
struct quo_fair_item *quo_fair_take_expired(struct quo_fair_queue *queue, uint64_t now_us);

static inline uint64_t quo_fair_next_expiry_check_us(const struct quo_fair_queue *queue)
{
    return queue->count > 0 ? queue->sweep_us : UINT64_MAX;
}

#endif
