/* [S14] A weak write that some replicas have refused for a promise may be on others, so it cannot
 * take a higher version [T5]. A read adopts it under the one that it has. */
#include "proxy/coordinator/put_hints.h"
#include "proxy/coordinator/put_internal.h"
#include "quorate/testpoints.h"

/* The remaining replicas may accept the write, or all refuse it, and either is quicker than a read.
 */
void quo_put_note_overtaken(struct quo_put *put, uint64_t now_us)
{
    const uint64_t left_us = put->deadline_us - QUO_MIN(now_us, put->deadline_us);

    if (put->plan.kind == QUO_KIND_MIXED && put->overtaken.patience_us == 0 &&
        !QUO_MUTANT(OVERTAKEN_WRITE_FAILS))
        put->overtaken.patience_us = now_us + QUO_MAX(left_us / 4, 2 * (uint64_t)put->plan.far_us);
}

uint64_t quo_put_patience_us(const struct quo_put *put)
{
    return put->overtaken.patience_us == 0 || put->overtaken.is_read ? UINT64_MAX
                                                                     : put->overtaken.patience_us;
}

bool quo_put_is_out_of_patience(const struct quo_put *put, uint64_t now_us)
{
    const quo_members awaited = quo_put_waiting(put) & (quo_members)~put->plan.late;

    return put->overtaken.patience_us != 0 &&
           (now_us >= put->overtaken.patience_us || (awaited == 0 && quo_put_hinting(put) == 0));
}

/* Stand-ins make up for the replicas that have not answered a sloppy write. */
static uint8_t count_needed_holders(const struct quo_put *put)
{
    const quo_members answered =
        put->acks.yes | (put->acks.refused & (quo_members)~put->hints.asked);

    return put->options.want.sloppy ? QUO_MIN(put->acks.need, quo_members_count(answered))
                                    : put->acks.need;
}

bool quo_put_seek_adoption(struct quo_put *put, uint64_t now_us, struct quo_effects *effects)
{
    const struct quo_plan *plan = &put->plan;
    const uint8_t need = QUO_MAX(count_needed_holders(put), plan->ws);

    if (put->overtaken.is_read || put->overtaken.patience_us == 0)
        return put->overtaken.is_read;
    /* A sloppy write must know first which replicas need a stand-in. */
    if (put->options.want.sloppy && !quo_put_is_out_of_patience(put, now_us))
        return true;
    put->overtaken.patience_us = 0;
    put->overtaken.need = need;
    if (quo_tally_would_win(plan->sets, plan->up, QUO_MAX(need, plan->rs)) != QUO_VOTE_WON)
        return false;
    put->overtaken.is_read = put->touched = true;
    struct quo_effect *effect = quo_effects_add(effects, QUO_EFFECT_ASK_ADOPTION);
    effect->flags = need;
    effect->version = put->obstacle;
    return true;
}

static void count_as_acks(struct quo_tally *tally, quo_members holders)
{
    tally->yes |= holders;
    tally->refused &= (quo_members)~holders;
    tally->unreachable &= (quo_members)~holders;
}

void quo_put_take_adoption(struct quo_put *put, const struct quo_event *event)
{
    put->overtaken.is_read = false;
    put->superseded |= event->status == QUO_SUPERSEDED;
    count_as_acks(&put->acks, event->members);
    count_as_acks(&put->disk, event->members);
    if (event->outcome != NULL)
        quo_receipt_count(&quo_put_receipt(put)->round_trips, event->outcome->receipt.round_trips);
    /* A replica that was left to a stand-in has answered after all. */
    if (event->members != 0 && count_needed_holders(put) > put->overtaken.need)
        put->overtaken.patience_us = event->now_us;
}
