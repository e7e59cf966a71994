/* Tracks whether some replica may have accepted the ACC of a ballot that was lost. */
#include "proxy/coordinator/rmw/rmw_internal.h"

/* The ballots of an earlier proposer of this operation still count if it may have sent an ACC or,
 * with an Idempotency-Key, may be running the operation too. */
void quo_rmw_forget_earlier_accepts(struct quo_rmw *rmw)
{
    const bool counts = rmw->options.sent || rmw->options.dated;

    rmw->first = counts ? rmw->options.first : QUO_VERSION_NONE;
    rmw->sent = rmw->options.sent;
    rmw->doubt.silent = 0;
    /* The last refusal of an earlier ballot may come while ACCs of this one are under way. */
    if (rmw->phase == QUO_RMW_ACC)
        quo_rmw_record_first_ballot(rmw, rmw->ballot);
}

void quo_rmw_record_accept_in_doubt(struct quo_rmw *rmw)
{
    const quo_members silent = rmw->asked & (quo_members)~quo_tally_voted(&rmw->acks);

    if (!quo_rmw_may_be_accepted(rmw))
        return;
    rmw->doubt.round = rmw->phase == QUO_RMW_ACC ? rmw->round : rmw->early.round;
    rmw->last = rmw->ballot;
    rmw->doubt.silent = rmw->sent || (rmw->acks.yes | rmw->maybe) != 0 ? 0 : silent;
    rmw->sent = true;
}

/* Takes a late result of an ACC that had got no answer. Returns true if nothing more is awaited:
 * either all replicas have now refused that ACC, or this one may have accepted it. */
static bool record_late_accept_reply(struct quo_rmw *rmw, const struct quo_event *event)
{
    const bool is_refusal =
        event->type == QUO_EVENT_REPLY && quo_tally_is_proof((enum quo_status)event->reply->status);

    if (!is_refusal) {
        rmw->doubt.silent = 0;
        return true;
    }
    quo_rmw_raise_seen_version(rmw, event->reply);
    rmw->doubt.silent &= (quo_members)~QUO_MEMBER(event->member);
    if (rmw->doubt.silent != 0)
        return false;
    QUO_PROBE(RMW_REFUSED_BY_ALL);
    quo_rmw_forget_earlier_accepts(rmw);
    return true;
}

bool quo_rmw_handle_late_reply(struct quo_rmw *rmw, const struct quo_event *event,
                               struct quo_effects *effects)
{
    const bool is_lost = event->type == QUO_EVENT_FAILED && rmw->phase == QUO_RMW_DOUBT;

    if (event->type != QUO_EVENT_REPLY && event->type != QUO_EVENT_FAILED)
        return false;
    if (!quo_members_has(rmw->doubt.silent, event->member) ||
        (event->round != rmw->doubt.round && !is_lost))
        return false;
    if (!record_late_accept_reply(rmw, event) || rmw->phase != QUO_RMW_DOUBT)
        return true;
    if (rmw->sent)
        quo_rmw_answer_unknown(rmw, effects);
    else if (quo_rmw_prepare_retry(rmw, effects))
        quo_rmw_begin_two_phase_ballot(rmw, effects);
    return true;
}

void quo_rmw_on_op_absent_from_history(struct quo_rmw *rmw)
{
    const bool is_newer = quo_version_compare(rmw->promises.newest, rmw->last) > 0;
    const bool is_keyed = rmw->options.dated && !rmw->options.is_bundle;

    if (rmw->sent && !is_keyed && is_newer && quo_rmw_is_chosen(rmw)) {
        QUO_PROBE(RMW_PASSED_OVER);
        rmw->passed_over = true;
        quo_rmw_forget_earlier_accepts(rmw);
    }
}

void quo_rmw_on_outcome_unprovable(struct quo_rmw *rmw, struct quo_effects *effects)
{
    /* [S16] Its sender knows whether anybody can have fenced it. */
    if (rmw->options.is_handed && !quo_rmw_may_have_effect(rmw) &&
        !QUO_MUTANT(DOUBTED_WRITE_KEPT)) {
        QUO_PROBE(WRITE_GIVEN_BACK);
        quo_rmw_refuse(rmw, QUO_BUSY, effects);
    } else if (rmw->doubt.silent == 0) {
        quo_rmw_answer_unknown(rmw, effects);
    } else {
        rmw->phase = QUO_RMW_DOUBT;
    }
}
