/* What a session asks of its operations, and what it learns from them. */
#include "proxy/http/common/session.h"
#include "quorate/testpoints.h"

/* What is on no disk is shown to no reader yet, and may be lost: its session could neither read it
 * nor, once the token does not list the key any more, notice that. */
static void require_durable_write(struct quo_consistency *want)
{
    if (want->dw == 0 && want->w > 0 && !QUO_MUTANT(SESSION_WRITE_UNSYNCED))
        want->dw = 1;
}

void quo_session_apply_to_request(const struct quo_token *token, struct quo_token_key key,
                                  struct quo_request *operation)
{
    bool is_session = operation->consistency.level == QUO_LEVEL_SESSION ||
                      operation->consistency.fallback == QUO_LEVEL_SESSION;
    const struct quo_token_entry *listed = is_session ? quo_token_find(token, key) : NULL;

    if (operation->type != QUO_REQUEST_GET) {
        operation->above = token->max_hlc;
        require_durable_write(&operation->consistency);
    } else if (listed != NULL) {
        operation->fresh.least = listed->seen;
        operation->fresh.is_firm = listed->is_firm;
    } else if (is_session) {
        operation->fresh.low_firm = token->low_firm;
        operation->fresh.low_weak = token->low_weak;
        operation->fresh.placement = token->placement;
        operation->fresh.low_away = token->low_away;
        operation->fresh.is_away_weak = token->is_away_weak;
    }
}

void quo_session_record_response(struct quo_token *token, struct quo_token_key key,
                                 const struct quo_response *response)
{
    const struct quo_receipt *receipt = &response->receipt;
    struct quo_version shown = receipt->version;

    switch (response->verdict) {
    case QUO_VERDICT_WRITTEN:
        if (response->is_consensus)
            shown = response->change.changed;
        quo_token_add(token, key, shown, receipt->stable, receipt->placement);
        break;
    case QUO_VERDICT_DECLINED:
        /* A write that its condition forbids has read the key. */
        quo_token_add(token, key, response->record.changed, receipt->stable, receipt->placement);
        break;
    case QUO_VERDICT_FOUND:
    case QUO_VERDICT_ABSENT:
        quo_token_add(token, key, shown, receipt->stable, receipt->placement);
        break;
    case QUO_VERDICT_TIMEOUT:
        /* It may be there, so what comes later must be above it. */
        if (response->outcome == QUO_UNKNOWN)
            quo_token_raise(token, shown.hlc);
        break;
    case QUO_VERDICT_UNAVAILABLE:
    case QUO_VERDICT_REFUSED:
    case QUO_VERDICT_UNSATISFIED:
        break;
    }
}
