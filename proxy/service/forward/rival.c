/* Finds the proposer that has made a ballot [P18], and calls a key's writes away from it [P21]. */
#include "proxy/service/forward/forward.h"

#include "quorate/testpoints.h"

/* Session tokens keep the top bits of a node, and bundles change the lowest ones. */
#define LOOP_SHIFT 32u
#define PROXY_SHIFT 40u
#define FIELD_MASK UINT64_C(0xff)

static_assert(QUO_LOOPS_MAX <= FIELD_MASK && QUO_PROXIES_MAX < FIELD_MASK, "a node has room");

/* A proxy that is not in the map has the number 0. */
static uint32_t own_number(const struct quo_service *service)
{
    return service->seats.proxy == UINT32_MAX ? 0 : service->seats.proxy + 1;
}

static uint32_t proxy_number_of(struct quo_version ballot)
{
    return (uint32_t)(ballot.node >> PROXY_SHIFT & FIELD_MASK);
}

uint64_t quo_rival_sign_node(const struct quo_service *service, uint64_t node)
{
    if (service->seats.transport == NULL || QUO_MUTANT(BALLOT_UNSIGNED))
        return node;
    return (node & ~(FIELD_MASK << PROXY_SHIFT | FIELD_MASK << LOOP_SHIFT)) |
           (uint64_t)own_number(service) << PROXY_SHIFT |
           (uint64_t)service->seats.loop << LOOP_SHIFT;
}

uint32_t quo_rival_seat(const struct quo_service *service, struct quo_version ballot)
{
    const struct quo_seats *seats = &service->seats;
    const uint32_t number = proxy_number_of(ballot);
    const uint32_t loop = (uint32_t)(ballot.node >> LOOP_SHIFT & FIELD_MASK);

    if (ballot.node == service->clock.node)
        return seats->loop;
    if (seats->transport == NULL || quo_version_is_none(ballot))
        return UINT32_MAX;
    if (number == own_number(service))
        return loop < seats->loops ? loop : UINT32_MAX;
    return number >= 1 && number <= service->map->proxy_count &&
                   quo_proposer_can_forward_to_proxy(service, number - 1)
               ? seats->loops + number - 1
               : UINT32_MAX;
}

/* Returns how many ballots are lost before a call. Equal rivals find each other sooner than a write
 * calls, and should: what they learn lasts for as long as the key is busy. */
static uint32_t count_losses_before_call(const struct quo_op *op)
{
    const bool is_far = op->coordinator.rmw.plan.far_us != 0;

    if (quo_op_is_of_convoy(op))
        return is_far ? 2 : QUO_FORWARD_AFTER;
    /* During a pause, a NACK belongs to the ballot that has just been counted. */
    if (op->consensus.called_after > 0 && !is_far)
        return op->coordinator.rmw.phase == QUO_RMW_BACKOFF ? 2 : 1;
    return is_far ? QUO_FORWARD_AFTER : QUO_FORWARD_AFTER + 1;
}

/* A call is worth no second try, since the next lost ballots bring another. */
static void send_call(struct quo_service *service, const struct quo_msg_forward *call,
                      uint32_t first_seat, uint32_t end_seat)
{
    for (uint32_t seat = first_seat; seat < end_seat; seat++)
        if (service->seat_up[seat] && seat != service->seats.loop)
            (void)quo_send_forward(service->seats.transport, seat, 0, call);
}

/* The last call was in vain, so the rival is a convoy, or is the key's own proxy. All of them can
 * meet where convoys begin. A bundle gives up, so that its writes can go there. */
static void follow_convoys(struct quo_service *service, struct quo_op *op)
{
    struct quo_rmw *rmw = &op->coordinator.rmw;

    op->consensus.has_seen_batch = true;
    quo_convoys_mark_key_contended(service, op->consensus.name.hash, QUO_RIVAL_PROXY);
    if (op->consensus.has_left || !quo_proposer_should_go_to_convoy_seat(service, op))
        return;
    if (op->consensus.bundle.count > 0)
        rmw->options.may_forward = quo_proposer_may_forward(service, op->consensus.turn.first);
    else if (op->consensus.forward.route == QUO_PROPOSER_HERE)
        rmw->forwarded = false;
}

void quo_rival_on_nack(struct quo_service *service, struct quo_op *op,
                       const struct quo_msg_reply *reply)
{
    const struct quo_seats *seats = &service->seats;

    if (!op->is_consensus || op->consensus.bundle.has_only_reads || op->is_answered ||
        op->coordinator.type != QUO_COORDINATOR_RMW || seats->transport == NULL ||
        seats->proxy == UINT32_MAX || QUO_MUTANT(WINNER_NOT_CALLED))
        return;
    const uint32_t lost = op->coordinator.rmw.preempted;
    if (lost < op->consensus.called_after + count_losses_before_call(op) ||
        proxy_number_of(quo_query_highest(reply)) == own_number(service))
        return;
    if (op->consensus.called_after > 0 && !quo_op_is_of_batch(op))
        follow_convoys(service, op);
    const struct quo_msg_forward call = {
        .type = quo_op_is_of_convoy(op) || op->consensus.has_seen_batch
                    ? QUO_FORWARD_CALL_TO_CONVOYS
                    : QUO_FORWARD_CALL_TO_OWN,
        .ns = op->ns,
        .key = op->part[QUO_OP_KEY],
    };
    QUO_PROBE(WINNER_CALLED);
    op->consensus.called_after = (uint8_t)lost;
    send_call(service, &call, seats->loops, seats->loops + service->map->proxy_count);
}

void quo_rival_on_call(struct quo_service *service, uint64_t peer,
                       const struct quo_msg_forward *call)
{
    const uint64_t hash = quo_name_of(service->name_seed, call->ns, call->key).hash;

    if (call->type == QUO_FORWARD_CALL_TO_CONVOYS)
        quo_convoys_mark_key_contended(service, hash, QUO_RIVAL_PROXY);
    else
        quo_contended_mark_called(&service->contended, hash, quo_mono_us(service->env));
    if (peer >= service->seats.loops)
        send_call(service, call, 0, service->seats.loops);
}
