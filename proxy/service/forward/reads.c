/* Forwards a read, or an adoption, to the proposer that has preempted it, and runs it there
 * [P19] [P20]. Either may run twice, so nothing here has to know whether the other one has. */
#include "proxy/service/forward/forward.h"

#include "proxy/service/drive.h"
#include "proxy/service/submit.h"
#include "quorate/testpoints.h"

/* These versions travel in the `tags` of a FORWARD. */
enum { TAG_RIVAL, TAG_FOUND, TAG_HIDDEN, TAG_COUNT };

/* Our reads */

bool quo_forward_may_read(const struct quo_op *op)
{
    return op->type == QUO_REQUEST_GET && !op->settles_removed &&
           quo_collection_of(op->ns) == QUO_COLLECTION_NONE &&
           !(op->adopts_for != 0 ? QUO_MUTANT(ADOPTION_STAYS) : QUO_MUTANT(READ_STAYS));
}

static struct quo_msg_forward message_of(const struct quo_op *op, uint32_t timeout_ms,
                                         uint8_t tags[TAG_COUNT * QUO_VERSION_SIZE])
{
    const struct quo_rmw *rmw = &op->coordinator.rmw;
    const struct quo_rmw_options *options = &rmw->options;

    quo_version_encode(rmw->rival, tags + TAG_RIVAL * QUO_VERSION_SIZE);
    quo_version_encode(options->found, tags + TAG_FOUND * QUO_VERSION_SIZE);
    quo_version_encode(options->hidden, tags + TAG_HIDDEN * QUO_VERSION_SIZE);
    return (struct quo_msg_forward){
        .type = QUO_REQUEST_GET,
        .flags = QUO_FORWARD_WANTS_WAITED,
        .level = QUO_LEVEL_STRONG,
        .w = options->want.w,
        .ns = op->ns,
        .timeout_ms = timeout_ms,
        .deadline_us = rmw->wake_us,
        .since = rmw->ballot.hlc,
        .first = rmw->seen,
        .by = options->want.r,
        .min = op->uses_reserve,
        .tags = quo_slice(tags, TAG_COUNT * QUO_VERSION_SIZE),
        .key = op->part[QUO_OP_KEY],
        .value =
            quo_version_is_none(options->overtaken) ? quo_slice(NULL, 0) : op->part[QUO_OP_REQUEST],
    };
}

/* A read that was handed here only moves on to the rival's loop, and never to another proxy. */
static uint32_t choose_seat(const struct quo_service *service, const struct quo_op *op)
{
    const bool stays =
        op->consensus.origin.is_set && op->consensus.forward.route == QUO_PROPOSER_HERE;

    return stays ? UINT32_MAX : quo_rival_seat(service, op->coordinator.rmw.rival);
}

enum quo_forwarding quo_forward_read(struct quo_service *service, struct quo_op *op,
                                     const struct quo_effect *effect)
{
    const uint64_t until_us = op->coordinator.rmw.wake_us;
    const uint64_t left_ms = (until_us - QUO_MIN(quo_mono_us(service->env), until_us)) / 1000;
    const uint32_t seat = choose_seat(service, op);
    const uint64_t id = quo_op_id(op, effect->round);
    uint8_t tags[TAG_COUNT * QUO_VERSION_SIZE];
    enum quo_status status = QUO_UNAVAILABLE;

    if (seat != UINT32_MAX && left_ms >= QUO_TIMEOUT_MIN_MS) {
        const struct quo_msg_forward message = message_of(op, (uint32_t)left_ms, tags);

        status = seat == service->seats.loop
                     ? quo_handed_take(service, seat, id, &message, NULL)
                     : quo_send_forward(service->seats.transport, seat, id, &message);
    }
    if (status != QUO_OK)
        return op->consensus.origin.is_set ? QUO_FORWARDING_REFUSED : QUO_FORWARDING_STUCK;
    QUO_PROBE(READ_FORWARDED);
    quo_count(&service->stats.forwards, 1);
    op->consensus.forward.under_way = true;
    op->consensus.forward.seat = seat;
    op->consensus.forward.round = effect->round;
    return QUO_FORWARDING_GOES_ON;
}

/* Under another entry, or after a growth, its replicas are not those that the read has to count. */
static bool is_usable(const struct quo_rmw *rmw, const struct quo_outcome *outcome)
{
    return outcome != NULL && outcome->verdict <= QUO_VERDICT_ABSENT &&
           ((outcome->receipt.epoch == rmw->plan.entry.epoch &&
             outcome->receipt.n == rmw->plan.n) ||
            QUO_MUTANT(READ_OF_OTHER_ENTRY));
}

void quo_forward_end_read(struct quo_service *service, struct quo_op *op,
                          const struct quo_outcome *outcome, struct quo_slice bytes)
{
    const struct quo_rmw *rmw = &op->coordinator.rmw;
    const struct quo_outcome refused = quo_forward_refused(op);
    struct quo_event event = {.type = QUO_EVENT_FORWARDED, .now_us = quo_mono_us(service->env)};
    struct quo_record record;

    op->consensus.forward.under_way = false;
    /* The read may have stopped waiting, or have fallen back. */
    if (op->coordinator.type != QUO_COORDINATOR_RMW || rmw->phase != QUO_RMW_FORWARD ||
        rmw->answered)
        return;
    if (!is_usable(rmw, outcome)) {
        event.outcome = op->consensus.origin.is_set ? &refused : NULL;
        quo_drive(service, op, &event);
        return;
    }
    event.outcome = outcome;
    if (bytes.len > 0 && quo_record_decode(bytes, &record) == QUO_OK)
        event.changed = record.changed;
    op->no_memory = false;
    quo_hlc_observe(&service->clock, outcome->receipt.version.hlc, quo_wall_ms(service->env));
    quo_drive_forwarded(service, op, &event, bytes);
}

/* The reads of others */

static bool is_overtaken_write(struct quo_slice bytes, const struct quo_msg_forward *m,
                               const struct quo_namespace *ns)
{
    struct quo_record write;

    return ns->kind == QUO_KIND_MIXED && quo_record_decode(bytes, &write) == QUO_OK &&
           (write.flags & QUO_RECORD_BLIND) != 0 &&
           quo_version_compare(write.version, m->first) <= 0;
}

bool quo_handed_make_read(const struct quo_msg_forward *m, struct quo_request *request,
                          struct quo_handed_read *ret)
{
    if (m->tags.len != TAG_COUNT * QUO_VERSION_SIZE || m->by > request->ns->n ||
        m->ns != request->ns->id ||
        (m->value.len > 0 && !is_overtaken_write(m->value, m, request->ns)))
        return false;
    *ret = (struct quo_handed_read){
        .rival = request->write.tags[TAG_RIVAL],
        .found = request->write.tags[TAG_FOUND],
        .hidden = request->write.tags[TAG_HIDDEN],
        .uses_reserve = m->min != 0,
    };
    request->consistency.r = QUO_MAX((uint8_t)m->by, request->ns->rs);
    request->write = (struct quo_write){.since = 0};
    request->known = m->value;
    /* The sender judges by its own clock whether the value has expired. */
    request->shows_expired = true;
    return true;
}

enum quo_proposer quo_handed_route_read(const struct quo_service *service, const struct quo_op *op)
{
    const uint32_t seat = quo_rival_seat(service, op->handed_read.rival);

    return op->consensus.origin.peer >= service->seats.loops && seat < service->seats.loops &&
                   seat != service->seats.loop
               ? QUO_PROPOSER_OWNER
               : QUO_PROPOSER_HERE;
}

/* A bundle adopts nothing, and its receipt counts only the replicas that have accepted. */
bool quo_handed_may_bundle_read(const struct quo_service *service, const struct quo_op *op)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(service->map, op->ns);
    const bool may_adopt = op->want.r > ns->rs || op->part[QUO_OP_REQUEST].len > 0 ||
                           !quo_version_is_none(op->handed_read.found) ||
                           !quo_version_is_none(op->handed_read.hidden);

    return op->want.r <= op->want.w &&
           (ns->kind == QUO_KIND_CAS || !may_adopt || QUO_MUTANT(ADOPTING_READ_BUNDLED));
}
