/* The early accept: phase two begins at one replica in another zone while its promise is still on
 * the way (api/protocol/distance.md).
 *
 * Until the other replicas get their ACC, the phase stays PREP, and `asked`, `acks` and `maybe`
 * describe that one replica. */
#include "proxy/coordinator/rmw/rmw_internal.h"

void quo_rmw_plan_early_accept(struct quo_rmw *rmw)
{
    /* A write that may have been accepted cannot fall back any more [D6]. */
    const bool is_possible = rmw->plan.early != 0 && rmw->options.purpose == QUO_RMW_WRITE &&
                             !rmw->sent && rmw->options.want.fallback == 0 &&
                             quo_rmw_promise_quorum_size(rmw) == quo_rmw_ack_quorum_size(rmw);

    rmw->early.state = is_possible ? QUO_EARLY_POSSIBLE : QUO_EARLY_NONE;
    if (!is_possible)
        return;
    /* The answer to an early ACC must not be confused with a promise, or with the answer to any
     * later request. */
    rmw->early.round = QUO_MUTANT(EARLY_SHARES_ROUND) ? (uint16_t)(rmw->round + 1) : ++rmw->round;
    rmw->early.ack_round = 0;
}

bool quo_rmw_is_early_accept_due(const struct quo_rmw *rmw)
{
    const struct quo_tally *replies = &rmw->promises.replies;

    return rmw->early.state == QUO_EARLY_POSSIBLE && quo_tally_vote(replies) == QUO_VOTE_OPEN &&
           rmw->contending == 0 && (quo_query_waiting(&rmw->promises) & rmw->plan.early) != 0 &&
           replies->yes != 0 &&
           quo_tally_would_win(replies->sets, replies->yes | rmw->plan.early, replies->need) ==
               QUO_VOTE_WON &&
           quo_fetch_is_done(&rmw->fetch, &rmw->promises);
}

void quo_rmw_send_early_accept(struct quo_rmw *rmw, enum quo_decision decision,
                               struct quo_effects *effects)
{
    rmw->phase = QUO_RMW_PREP;
    rmw->early.state = decision == QUO_DECISION_WRITE ? QUO_EARLY_SENT : QUO_EARLY_NONE;
    if (decision != QUO_DECISION_WRITE)
        return;
    quo_rmw_open_accept(rmw);
    QUO_INVARIANT(rmw->plan.early != 0);
    rmw->asked = rmw->plan.early;
    struct quo_effect *effect = quo_effects_add(effects, QUO_EFFECT_ACC);
    effect->is_early = true;
    effect->round = rmw->early.round;
    effect->member = quo_members_at(rmw->asked, 0);
    effect->version = rmw->next;
    effect->first = rmw->early.base = rmw->promises.newest;
    effect->floor = rmw->early.floor = rmw->promises.floor;
}

/* No replica has the record or will get it, so the ballot is free for another one [P10]. */
static void forget_early_accept(struct quo_rmw *rmw)
{
    QUO_PROBE(EARLY_REFUSED);
    rmw->early.state = QUO_EARLY_NONE;
    rmw->split_until_us = 0;
    quo_rmw_forget_earlier_accepts(rmw);
}

static bool promises_match_early_accept_base(const struct quo_rmw *rmw)
{
    return (quo_version_equal(rmw->promises.newest, rmw->early.base) ||
            QUO_MUTANT(EARLY_BASE_UNCONFIRMED)) &&
           (quo_version_equal(rmw->promises.floor, rmw->early.floor) ||
            QUO_MUTANT(EARLY_FLOOR_UNCONFIRMED));
}

void quo_rmw_judge_early_accept_promises(struct quo_rmw *rmw, uint64_t now_us,
                                         struct quo_effects *effects)
{
    const struct quo_tally *replies = &rmw->promises.replies;
    const bool has_quorum = quo_tally_vote(replies) == QUO_VOTE_WON;

    if (rmw->acks.yes != 0 || (has_quorum && promises_match_early_accept_base(rmw))) {
        rmw->split_until_us = 0;
        quo_rmw_begin_accept(rmw, now_us, effects);
    } else if (!has_quorum && (replies->refused & rmw->asked) == 0) {
        (void)quo_rmw_judge_vote(rmw, replies, now_us, effects);
    } else if (QUO_MUTANT(EARLY_REFUSAL_ASSUMED)) {
        forget_early_accept(rmw);
        rmw->split_until_us = now_us;
    } else if (rmw->maybe != 0 || (rmw->split_until_us != 0 && now_us >= rmw->split_until_us)) {
        quo_rmw_on_preempted(rmw, now_us, effects);
    } else if (rmw->split_until_us == 0) {
        /* The refusal is probably close behind, and would save a new ballot. */
        rmw->split_until_us = now_us + quo_rmw_split_vote_wait_us(rmw);
    }
}

bool quo_rmw_handle_early_accept_reply(struct quo_rmw *rmw, const struct quo_event *event,
                                       struct quo_effects *effects)
{
    if (rmw->early.state != QUO_EARLY_SENT || (quo_event_members(event) & rmw->asked) == 0)
        return false;
    if (event->type == QUO_EVENT_FAILED && quo_tally_voted(&rmw->acks) == 0)
        rmw->acks.unreachable = rmw->maybe = rmw->asked;
    if (event->round != rmw->early.round)
        return false;
    if (event->type == QUO_EVENT_REPLY)
        quo_rmw_raise_seen_version(rmw, event->reply);
    if (event->type == QUO_EVENT_UNSENT ||
        (event->type == QUO_EVENT_REPLY &&
         quo_tally_is_proof((enum quo_status)event->reply->status)))
        forget_early_accept(rmw);
    else if (event->type == QUO_EVENT_REPLY)
        quo_rmw_take_ack(rmw, event->member, event->reply);
    quo_rmw_judge_promises(rmw, event->now_us, effects);
    return true;
}
