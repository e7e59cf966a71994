#include "api/shared/base/fair_queue.h"

#include "api/shared/base/list.h"

/* A namespace that was quiet may use its guaranteed rate this far ahead, for a burst. */
#define BURST_US 250000u
/* The time between two searches of the whole queue grows by this much with each item. */
#define SEARCH_US_PER_ITEM 20u

static struct quo_fair_lane *lane_of(struct quo_fair_queue *queue, const struct quo_fair_item *item)
{
    return &queue->flows[item->flow].lanes[item->is_large];
}

static bool has_guaranteed_rate_left(const struct quo_fair_lane *lane, uint64_t now_us)
{
    return lane->guarantee_us <= now_us + BURST_US;
}

static void charge_guaranteed_rate(struct quo_fair_queue *queue, const struct quo_fair_item *item,
                                   uint64_t now_us)
{
    struct quo_fair_lane *lane = lane_of(queue, item);

    lane->guarantee_us =
        QUO_MAX(lane->guarantee_us, now_us) + item->cost * UINT64_C(1000000) / queue->guaranteed;
}

bool quo_fair_try_bypass_queue(struct quo_fair_queue *queue, const struct quo_fair_item *item,
                               bool is_congested, uint64_t now_us)
{
    if (!is_congested && queue->count == 0)
        return true;
    const struct quo_fair_lane *lane = lane_of(queue, item);
    if (lane->first != NULL || !has_guaranteed_rate_left(lane, now_us))
        return false;
    charge_guaranteed_rate(queue, item, now_us);
    return true;
}

static bool is_flow_empty(const struct quo_fair_flow *flow)
{
    return flow->lanes[0].first == NULL && flow->lanes[1].first == NULL;
}

/* The limit is the dynamic threshold of Choudhury and Hahne (1998). It always leaves room for a
 * namespace that comes later, so nothing has to be evicted. */
bool quo_fair_add(struct quo_fair_queue *queue, struct quo_fair_item *item)
{
    struct quo_fair_flow *flow = &queue->flows[item->flow];
    struct quo_fair_lane *lane = lane_of(queue, item);
    const uint64_t left = queue->bytes_max - QUO_MIN(queue->bytes, queue->bytes_max);

    if (item->bytes > 0 && (left == 0 || (flow->bytes > 0 && flow->bytes + item->bytes > left)))
        return false;
    if (is_flow_empty(flow))
        queue->active[queue->active_count++] = item->flow;
    if (item->continues)
        QUO_QUEUE_PUSH(lane->first, lane->last, item);
    else
        QUO_QUEUE_APPEND(lane->first, lane->last, item);
    flow->bytes += item->bytes;
    queue->bytes += item->bytes;
    queue->count++;
    return true;
}

void quo_fair_remove(struct quo_fair_queue *queue, struct quo_fair_item *item)
{
    struct quo_fair_flow *flow = &queue->flows[item->flow];
    struct quo_fair_lane *lane = lane_of(queue, item);
    uint32_t at = 0;

    QUO_QUEUE_REMOVE(lane->first, lane->last, item);
    flow->bytes -= item->bytes;
    queue->bytes -= item->bytes;
    queue->count--;
    if (!is_flow_empty(flow))
        return;
    while (queue->active[at] != item->flow)
        at++;
    queue->active[at] = queue->active[--queue->active_count];
}

/* A flow that was idle starts at the present virtual time: it cannot save up its turns. */
void quo_fair_charge_namespace(struct quo_fair_queue *queue, const struct quo_fair_item *item)
{
    struct quo_fair_flow *flow = &queue->flows[item->flow];
    struct quo_fair_lane *lane = lane_of(queue, item);

    flow->start =
        QUO_MAX(flow->start, queue->time) + (item->cost + item->weight - 1) / item->weight;
    lane->start = QUO_MAX(lane->start, flow->lane_time) + item->cost;
}

static bool is_item_served_before(struct quo_fair_queue *queue, const struct quo_fair_item *a,
                                  const struct quo_fair_item *b)
{
    return a->flow == b->flow ? lane_of(queue, a)->start < lane_of(queue, b)->start
                              : queue->flows[a->flow].start < queue->flows[b->flow].start;
}

struct quo_fair_item *quo_fair_take_next(struct quo_fair_queue *queue, bool is_congested,
                                         uint64_t now_us, quo_fair_test_fn *has_room, void *context)
{
    struct quo_fair_item *best = NULL;

    for (uint32_t i = 0; i < 2 * queue->active_count; i++) {
        const struct quo_fair_lane *lane = &queue->flows[queue->active[i / 2]].lanes[i % 2];

        if (lane->first != NULL && (!is_congested || has_guaranteed_rate_left(lane, now_us)) &&
            (best == NULL || is_item_served_before(queue, lane->first, best)) &&
            (has_room == NULL || has_room(context, lane->first)))
            best = lane->first;
    }
    if (best == NULL)
        return NULL;
    quo_fair_remove(queue, best);
    if (is_congested) {
        charge_guaranteed_rate(queue, best, now_us);
        return best;
    }
    struct quo_fair_flow *flow = &queue->flows[best->flow];
    queue->time = QUO_MAX(queue->time, flow->start);
    flow->lane_time = QUO_MAX(flow->lane_time, lane_of(queue, best)->start);
    quo_fair_charge_namespace(queue, best);
    return best;
}

struct quo_fair_item *quo_fair_take_matching(struct quo_fair_queue *queue,
                                             quo_fair_test_fn *matches, void *context)
{
    struct quo_fair_item *taken = NULL, *previous;

    /* The loop runs backwards, because a flow that becomes empty gives its place to the last. */
    for (uint32_t i = queue->active_count; i-- > 0;) {
        struct quo_fair_flow *flow = &queue->flows[queue->active[i]];

        for (int lane = 0; lane < 2; lane++) {
            for (struct quo_fair_item *at = flow->lanes[lane].last; at != NULL; at = previous) {
                previous = at->previous;
                if (!matches(context, at))
                    continue;
                quo_fair_remove(queue, at);
                at->next = taken;
                taken = at;
            }
        }
    }
    return taken;
}

static bool has_item_expired(void *now_us, const struct quo_fair_item *item)
{
    return item->expires_us <= *(const uint64_t *)now_us;
}

/* Requests mostly have the same timeout, and then those that have expired are at the front of their
 * lanes. Looking at all items each time would take a third of a flooded proxy's time. */
static struct quo_fair_item *take_expired_from_lane_heads(struct quo_fair_queue *queue,
                                                          uint64_t now_us)
{
    struct quo_fair_item *taken = NULL, *at;

    for (uint32_t i = queue->active_count; i-- > 0;) {
        const struct quo_fair_flow *flow = &queue->flows[queue->active[i]];

        for (int lane = 0; lane < 2; lane++) {
            while ((at = flow->lanes[lane].first) != NULL && at->expires_us <= now_us) {
                quo_fair_remove(queue, at);
                at->next = taken;
                taken = at;
            }
        }
    }
    return taken;
}

struct quo_fair_item *quo_fair_take_expired(struct quo_fair_queue *queue, uint64_t now_us)
{
    if (now_us < queue->sweep_us)
        return NULL;
    queue->sweep_us = now_us + QUO_FAIR_SWEEP_US;
    if (now_us - queue->searched_us < (uint64_t)queue->count * SEARCH_US_PER_ITEM)
        return take_expired_from_lane_heads(queue, now_us);
    queue->searched_us = now_us;
    return quo_fair_take_matching(queue, has_item_expired, &now_us);
}
