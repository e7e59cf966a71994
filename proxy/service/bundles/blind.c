#include "proxy/service/bundles/blind.h"

#include "proxy/service/deliver.h"
#include "proxy/service/drive.h"
#include "proxy/service/start.h"

/* A write needs no timer while it waits, because the one before it has a deadline. */
bool quo_blind_join_sequence(struct quo_service *service, struct quo_op *op, quo_ticket follows)
{
    uint16_t round;

    if (follows == 0 || !op->keeps_order || op->is_consensus)
        return false;
    struct quo_op *earlier = quo_ops_find(&service->ops, follows, &round);
    if (earlier == NULL || earlier->is_answered || earlier->is_consensus)
        return false;
    /* The earlier write may be skipped, which is right only if this one replaces it. */
    if (earlier->ns != op->ns || !quo_slice_equal(earlier->part[QUO_OP_KEY], op->part[QUO_OP_KEY]))
        return false;
    QUO_REQUIRE(earlier->keeps_order && earlier->sequence.later == NULL);
    earlier->sequence.later = op;
    op->sequence.earlier = earlier;
    return true;
}

/* Two writes can differ in their preferences, or a namespace's defaults can change between them. */
static bool have_same_quorums(const struct quo_consistency *a, const struct quo_consistency *b)
{
    return a->level == b->level && a->r == b->r && a->w == b->w && a->dw == b->dw &&
           a->sloppy == b->sloppy && a->session.is_passive == b->session.is_passive;
}

struct quo_op *quo_blind_choose_last(struct quo_op *first)
{
    struct quo_op *last = first;

    while (last->sequence.later != NULL &&
           have_same_quorums(&last->want, &last->sequence.later->want)) {
        last->sequence.later->above = QUO_MAX(last->sequence.later->above, last->above);
        last = last->sequence.later;
    }
    last->started_us = QUO_MAX(last->started_us, first->started_us);
    return last;
}

static struct quo_op *first_of(struct quo_op *op)
{
    while (op->sequence.earlier != NULL)
        op = op->sequence.earlier;
    return op;
}

void quo_blind_tag_skipped(struct quo_service *service, struct quo_op *op, struct quo_version above)
{
    for (struct quo_op *skipped = first_of(op); skipped != op; skipped = skipped->sequence.later)
        skipped->version = quo_tick(service, above);
}

/* The rest of the receipt stays, because it tells the client which nodes did not answer. */
static void clear_claims_of_copies(struct quo_receipt *receipt)
{
    receipt->version = QUO_VERSION_NONE;
    receipt->acks = receipt->disk = receipt->hints = 0;
    receipt->stable = receipt->superseded = receipt->sloppy = false;
    receipt->placement = 0;
    receipt->holders = (struct quo_holders){0};
}

static void answer_skipped(struct quo_service *service, struct quo_op *skipped,
                           const struct quo_outcome *of_last)
{
    struct quo_outcome outcome = *of_last;

    outcome.receipt.version = skipped->version;
    outcome.receipt.hedges = outcome.restarts = 0;
    /* No replica has ever seen this write, so its outcome is never unknown. */
    if (outcome.verdict != QUO_VERDICT_WRITTEN) {
        outcome.effect = QUO_NOT_APPLIED;
        clear_claims_of_copies(&outcome.receipt);
    }
    quo_deliver(service, skipped, &outcome, quo_slice(NULL, 0));
    quo_drive_end(service, skipped);
}

void quo_blind_end_turn(struct quo_service *service, struct quo_op *op)
{
    struct quo_op *next;

    for (struct quo_op *skipped = first_of(op); skipped != op; skipped = next) {
        next = skipped->sequence.later;
        skipped->stopwatch.longest = op->stopwatch.longest;
        answer_skipped(service, skipped, quo_coordinator_outcome(&op->coordinator));
    }
    next = op->sequence.later;
    op->sequence.earlier = op->sequence.later = NULL;
    if (next == NULL)
        return;
    next->sequence.earlier = NULL;
    /* With only the rest of its timeout, a write to distant replicas would end as unknown. */
    next->started_us = quo_mono_us(service->env);
    quo_start_after_event(service, next);
}
