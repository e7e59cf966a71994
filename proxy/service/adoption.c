#include "proxy/service/adoption.h"

#include "proxy/service/drive.h"
#include "proxy/service/submit.h"

bool quo_adoption_begin(struct quo_service *service, const struct quo_op *write,
                        const struct quo_effect *effect)
{
    const struct quo_put *put = &write->coordinator.put;
    const uint64_t left_us =
        put->deadline_us - QUO_MIN(quo_mono_us(service->env), put->deadline_us);
    const struct quo_request request = {
        .type = QUO_REQUEST_GET,
        .ns = quo_map_namespace_by_id(service->map, write->ns),
        .key = write->part[QUO_OP_KEY],
        .consistency = {.level = QUO_LEVEL_STRONG,
                        .strong = true,
                        .n = put->plan.n,
                        .r = put->plan.rs,
                        .w = effect->flags,
                        .dw = effect->flags,
                        .timeout_ms = (uint32_t)(left_us / 1000)},
        .known = write->part[QUO_OP_RECORD],
    };
    quo_ticket ticket;
    uint16_t round;

    if (request.consistency.timeout_ms < QUO_TIMEOUT_MIN_MS ||
        quo_submit(service, &request, NULL, NULL, NULL, &ticket) != QUO_OK)
        return false;
    /* The read starts only after this event. */
    struct quo_op *read = quo_ops_find(&service->ops, ticket, &round);
    read->adopts_for = quo_op_id(write, effect->round);
    read->above = effect->version.hlc;
    read->uses_reserve = write->uses_reserve;
    read->mark = write->mark; /* [C13] It proposes the client's write. */
    return true;
}

static quo_members find_holders(const struct quo_receipt *receipt, const struct quo_plan *plan)
{
    quo_members found = 0;

    for (uint8_t i = 0; i < receipt->replies; i++) {
        for (uint8_t j = 0; j < plan->count; j++)
            found |= plan->replica[j] == receipt->answered[i] ? QUO_MEMBER(j) : 0;
    }
    return found;
}

void quo_adoption_end(struct quo_service *service, const struct quo_op *read)
{
    const struct quo_rmw *rmw = &read->coordinator.rmw;
    struct quo_event event = {
        .type = QUO_EVENT_ADOPTED, .now_us = quo_mono_us(service->env), .outcome = &rmw->outcome};
    struct quo_op *write = quo_ops_find(&service->ops, read->adopts_for, &event.round);
    struct quo_plan newer;

    if (write == NULL || write->is_answered)
        return;
    const struct quo_plan *plan = &write->coordinator.put.plan;
    const int order = quo_version_compare(rmw->fetch.kept_changed, rmw->options.overtaken);
    if (rmw->plan.entry.epoch != plan->entry.epoch) {
        /* Acks of different epochs do not add up. */
        quo_drive_plan_of(service, write, &newer);
        event.newer = &newer;
    } else if (rmw->outcome.verdict <= QUO_VERDICT_ABSENT && order >= 0 && !read->no_memory) {
        event.members = find_holders(&rmw->outcome.receipt, plan);
        event.status = order > 0 ? QUO_SUPERSEDED : QUO_OK;
    }
    quo_drive(service, write, &event);
}
