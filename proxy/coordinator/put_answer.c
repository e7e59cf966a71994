/* Ends a blind write: determines whether it may have taken effect, and fills in the receipt. */
#include "proxy/coordinator/put_hints.h"
#include "proxy/coordinator/put_internal.h"
#include "quorate/testpoints.h"

bool quo_put_may_have_effect(const struct quo_put *put)
{
    if (put->phase == QUO_PUT_SLOT)
        return put->touched || put->maybe != 0 || quo_put_waiting(put) != 0;
    if (put->phase != QUO_PUT_STORE)
        return put->touched;
    if (quo_put_may_be_hinted(put))
        return true;
    if (QUO_MUTANT(SILENCE_IS_REFUSAL))
        return put->touched || put->acks.yes != 0;
    return put->touched || put->acks.yes != 0 || put->maybe != 0 || quo_put_waiting(put) != 0;
}

static void list_repliers_in_receipt(struct quo_put *put, quo_members replied)
{
    struct quo_receipt *receipt = quo_put_receipt(put);

    receipt->replies = 0;
    for (uint8_t i = 0; i < put->plan.count; i++) {
        if (quo_members_has(replied, i))
            quo_plan_answered(&put->plan, i, receipt);
    }
}

static void fill_receipt(struct quo_put *put)
{
    struct quo_receipt *receipt = quo_put_receipt(put);

    receipt->level = put->hurried && !QUO_MUTANT(FALLBACK_OVERCLAIMS) ? put->options.want.fallback
                                                                      : put->options.want.level;
    receipt->n = put->plan.n;
    receipt->epoch = put->plan.entry.epoch;
    receipt->version = put->phase == QUO_PUT_SLOT ? QUO_VERSION_NONE : put->tag;
    if (put->phase != QUO_PUT_STORE) {
        receipt->need = put->phase == QUO_PUT_QUERY ? put->options.want.r : put->options.want.w;
        list_repliers_in_receipt(put, put->phase == QUO_PUT_SLOT ? put->acks.refused
                                                                 : put->query.replies.yes);
        return;
    }
    receipt->need = put->options.want.w;
    list_repliers_in_receipt(put, put->acks.yes | put->acks.refused);
    receipt->acks = quo_members_count(put->acks.yes);
    receipt->disk = quo_members_count(put->disk.yes);
    receipt->hints = quo_members_count(put->hints.kept);
    receipt->sloppy = put->hints.kept != 0 && (quo_tally_vote(&put->acks) != QUO_VOTE_WON ||
                                               quo_tally_vote(&put->disk) != QUO_VOTE_WON);
    receipt->superseded = put->superseded;
    receipt->stable =
        quo_tally_would_win(put->plan.sets, put->disk.yes, put->plan.ws) == QUO_VOTE_WON;
    quo_plan_note_home(&put->plan, put->disk.yes, receipt);
    receipt->holders = quo_plan_choose_holder(&put->plan, put->disk.yes);
    if (QUO_MUTANT(RECEIPT_OVERCLAIMS))
        receipt->replies = receipt->acks = receipt->disk = put->plan.n;
}

void quo_put_send_answer(struct quo_put *put, enum quo_verdict verdict,
                         enum quo_effectuality effect, struct quo_effects *effects)
{
    QUO_INVARIANT(!put->answered);
    put->outcome.verdict = verdict;
    put->outcome.effect = effect;
    fill_receipt(put);
    put->answered = true;
    if (effect == QUO_UNKNOWN)
        QUO_PROBE(WRITE_UNKNOWN);
    else if (effect == QUO_NOT_APPLIED)
        QUO_PROBE(WRITE_NOT_APPLIED);
    quo_effects_add(effects, QUO_EFFECT_ANSWER);
}

void quo_put_fail_without_quorum(struct quo_put *put, const struct quo_tally *tally,
                                 struct quo_effects *effects)
{
    enum quo_verdict verdict = quo_tally_blame(tally);

    if (verdict == QUO_VERDICT_REFUSED)
        put->outcome.refusal = tally->refusal;
    if (quo_put_may_have_effect(put))
        quo_put_send_answer(put, QUO_VERDICT_TIMEOUT, QUO_UNKNOWN, effects);
    else
        quo_put_send_answer(put, verdict, QUO_NOT_APPLIED, effects);
}

void quo_put_refuse(struct quo_put *put, enum quo_status why, struct quo_effects *effects)
{
    put->outcome.refusal = why;
    quo_put_send_answer(put, QUO_VERDICT_REFUSED, QUO_NOT_APPLIED, effects);
}

void quo_put_time_out(struct quo_put *put, struct quo_effects *effects)
{
    quo_put_send_answer(put, QUO_VERDICT_TIMEOUT,
                        quo_put_may_have_effect(put) ? QUO_UNKNOWN : QUO_NOT_APPLIED, effects);
}
