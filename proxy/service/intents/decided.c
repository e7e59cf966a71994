#include "proxy/service/intents/decided.h"

#include "proxy/change/intent.h"

static struct quo_atomic_event event_of_undecided_response(const struct quo_response *response)
{
    return (struct quo_atomic_event){.result = response->outcome == QUO_UNKNOWN ? QUO_ATOMIC_MAYBE
                                                                                : QUO_ATOMIC_OPEN};
}

/* Returns whether this refusal ends the batch for good. That includes an Idempotency-Key that
 * belongs to another request, since this one can then never take effect. */
static bool is_refusal_final(enum quo_change_code code)
{
    return code < QUO_CHANGE_STORED_COUNT || code == QUO_CHANGE_KEY_REUSED;
}

struct quo_atomic_event quo_atomic_event_of_decide_reply(const struct quo_response *response)
{
    const struct quo_change_result *change = &response->change;

    if (response->verdict == QUO_VERDICT_WRITTEN)
        return (struct quo_atomic_event){.result = QUO_ATOMIC_DONE, .at = change->changed};
    if (response->verdict == QUO_VERDICT_DECLINED && change->code == QUO_CHANGE_CUT_OFF)
        return (struct quo_atomic_event){.result = QUO_ATOMIC_CUT_OFF, .at = change->changed};
    if (response->verdict == QUO_VERDICT_DECLINED && is_refusal_final(change->code))
        return (struct quo_atomic_event){
            .result = QUO_ATOMIC_FAILED, .code = (uint8_t)change->code, .line = change->line};
    return event_of_undecided_response(response);
}

struct quo_atomic_event quo_atomic_event_of_hold_reply(const struct quo_response *response)
{
    const struct quo_change_result *change = &response->change;
    struct quo_intent intent;

    if (response->verdict == QUO_VERDICT_WRITTEN) {
        if (quo_intent_decode_if_opid(&response->record, &response->opid, &intent))
            return (struct quo_atomic_event){.result = QUO_ATOMIC_HELD, .at = intent.next.version};
        return (struct quo_atomic_event){.result = QUO_ATOMIC_DONE};
    }
    if (response->verdict == QUO_VERDICT_DECLINED && change->code < QUO_CHANGE_STORED_COUNT)
        return (struct quo_atomic_event){.result = QUO_ATOMIC_FAILED,
                                         .code = (uint8_t)change->code};
    if (response->verdict == QUO_VERDICT_DECLINED && change->code == QUO_CHANGE_HELD)
        return (struct quo_atomic_event){.result = QUO_ATOMIC_TAKEN};
    return event_of_undecided_response(response);
}

bool quo_convoy_is_decided(const struct quo_response *response)
{
    return response->verdict == QUO_VERDICT_WRITTEN || (response->verdict == QUO_VERDICT_DECLINED &&
                                                        response->change.code == QUO_CHANGE_FENCED);
}

struct quo_request quo_convoy_make_step_request(const struct quo_namespace *ns,
                                                struct quo_slice key, const struct quo_opid *id,
                                                const struct quo_part *part)
{
    return (struct quo_request){
        .type = QUO_REQUEST_RESOLVE,
        .ns = ns,
        .key = key,
        .consistency = quo_strong_consistency(ns, QUO_MAX(ns->timeout_ms, QUO_TIMEOUT_DEFAULT_MS)),
        .write = {.has_opid = true, .opid = *id, .since = QUO_SINCE_EVER, .part = part},
        .settles_batch = part->type != QUO_PART_CONVOY_HOLD,
        /* A decision is above the convoy's beginning, whatever the clocks say [X5]. */
        .above = QUO_MUTANT(DECISION_BELOW_CONVOY) ? 0 : part->from,
    };
}
