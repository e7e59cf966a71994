/* Waits for a key that is held by the intent of an atomic batch [X2].
 *
 * Releasing the key takes consensus too, and each new ballot of ours would preempt that. So the
 * record is only read until it has changed, which disturbs nobody. */
#include "proxy/coordinator/backoff.h"
#include "proxy/coordinator/rmw/rmw_internal.h"

/* The key is released after a few round trips, or by a write that has waited too long. So it is
 * polled often at first, and then so rarely that QUO_HELD_TIMES_MAX polls outlast the longest
 * deadline. Returns false if the polls are used up and the operation has timed out. */
static bool schedule_next_poll(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    const uint64_t unit_us = QUO_MAX(rmw->options.round_trip_us, QUO_HELD_UNIT_US);

    if (++rmw->held > QUO_HELD_TIMES_MAX) {
        quo_rmw_time_out(rmw, effects);
        return false;
    }
    rmw->wake_us = now_us + quo_backoff_us(&rmw->chance, 2, unit_us) + rmw->held * unit_us / 8;
    return true;
}

void quo_rmw_wait_for_held_key(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    QUO_PROBE(INTENT_MET);
    if (!schedule_next_poll(rmw, now_us, effects))
        return;
    rmw->phase = QUO_RMW_HELD;
    rmw->held_since_us = now_us;
    /* All polls share one round, so a reply counts even if the next poll has been sent. */
    rmw->round++;
}

void quo_rmw_poll_held_key(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    /* After this long the write starts again. If it still meets the intent, the driver has the
     * intent settled. */
    if (now_us - rmw->held_since_us >= rmw->options.patience_us) {
        quo_rmw_begin_two_phase_ballot(rmw, effects);
        return;
    }
    if (!schedule_next_poll(rmw, now_us, effects))
        return;
    quo_receipt_count(&quo_rmw_receipt(rmw)->round_trips, 1);
    /* The replicas that promised are a read quorum, so one of them will see the next record. */
    for (uint8_t i = 0; i < rmw->plan.count; i++) {
        if (quo_members_has(rmw->promises.replies.yes, i))
            quo_effects_add(effects, QUO_EFFECT_QUERY)->member = i;
    }
}

void quo_rmw_on_poll_reply(struct quo_rmw *rmw, const struct quo_event *event,
                           struct quo_effects *effects)
{
    const struct quo_msg_reply *reply = event->reply;

    quo_rmw_raise_seen_version(rmw, reply);
    if (quo_query_judge(reply) != QUO_OK ||
        quo_version_compare(reply->version, rmw->promises.newest) > 0)
        quo_rmw_begin_two_phase_ballot(rmw, effects);
}
