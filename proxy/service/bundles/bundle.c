#include "proxy/service/bundles/bundle.h"

#include "proxy/service/apply.h"
#include "proxy/service/deliver.h"
#include "proxy/service/drive.h"
#include "proxy/service/forward/forward.h"
#include "quorate/testpoints.h"

/*
 * Each write keeps the record that it made, for its answer. Beyond this total, the remaining writes
 * must wait.
 */
#define RECORD_BYTES_MAX (1024u * 1024)

static uint64_t deadline_us_of(const struct quo_op *op)
{
    return op->started_us + op->want.timeout_ms * UINT64_C(1000);
}

static bool has_idempotency_key(const struct quo_op *op)
{
    return quo_opid_is_keyed(&op->write.opid);
}

/*
 * Another proxy may be running this write too, if it has an Idempotency-Key. Returns the earliest
 * ballot that proxy can have used, or none.
 */
static struct quo_version lowest_ballot_of_other_proxy(const struct quo_op *write)
{
    return has_idempotency_key(write) ? write->consensus.origin.first : QUO_VERSION_NONE;
}

struct quo_version quo_bundle_first_ballot_of(const struct quo_op *write)
{
    return write->consensus.bundled.sent && quo_version_is_none(lowest_ballot_of_other_proxy(write))
               ? write->consensus.bundled.first
               : write->consensus.origin.first;
}

/* Gathering */

static bool may_join_bundle(const struct quo_service *service, const struct quo_op *write,
                            const struct quo_op *first, uint64_t now_us)
{
    if (quo_op_is_read(write) && !quo_handed_may_bundle_read(service, write))
        return false;
    return !write->is_started && !quo_op_is_of_batch(write) && write->type != QUO_REQUEST_RESOLVE &&
           write->type != QUO_REQUEST_FILE && !write->consensus.bundled.is_left_alone &&
           !quo_op_was_sent(write) && write->want.fallback == 0 && !quo_op_has_period(write) &&
           write->want.r == first->want.r && write->want.w == first->want.w &&
           (write->mark == first->mark || quo_op_is_read(write)) && now_us < deadline_us_of(write);
}

static uint8_t count_joinable_writes(const struct quo_service *service, const struct quo_op *first,
                                     uint64_t now_us)
{
    const struct quo_op *next = first->consensus.turn.first;
    uint8_t count = 1;

    if (!may_join_bundle(service, first, first, now_us))
        return 0;
    for (; next != NULL && count < QUO_BUNDLE_MAX && may_join_bundle(service, next, first, now_us);
         count++)
        next = next->consensus.turn.next;
    return count;
}

/* Returns NULL if there is no room. */
static struct quo_op *make_bundle(struct quo_service *service, const struct quo_op *first)
{
    struct quo_op *bundle =
        service->ops.in_use < service->ops.max ? quo_ops_acquire(&service->ops) : NULL;
    uint8_t *key;

    if (bundle == NULL)
        return NULL;
    if (quo_op_make(&service->ops, bundle, QUO_OP_KEY, first->consensus.name.key.len, &key) !=
        QUO_OK) {
        quo_ops_release(&service->ops, bundle);
        return NULL;
    }
    bundle->consensus.name = first->consensus.name;
    bundle->consensus.name.key = quo_slice_copy(key, first->consensus.name.key);
    bundle->type = QUO_REQUEST_CHECK;
    bundle->is_consensus = true;
    bundle->ns = first->ns;
    bundle->partition = first->partition;
    bundle->started_us = first->started_us;
    bundle->want = first->want;
    bundle->mark = first->mark;
    bundle->consensus.settled_ms = service->settled.ms;
    bundle->consensus.clock_node = service->clock.node;
    const uint64_t now = quo_tick(service, QUO_VERSION_NONE).hlc;
    bundle->write = (struct quo_write){
        .type = QUO_CHANGE_CHECK,
        .since = now,
        .opid = quo_opid_make(now, quo_random(service->env)),
    };
    return bundle;
}

/* Raises the bundle's ballot above whatever the write's own must be above, and shortens its
 * deadline to the write's [Z2]. */
static void fit_bundle_to_write(struct quo_op *bundle, const struct quo_op *write, bool is_first)
{
    if (!QUO_MUTANT(BUNDLE_BELOW_SESSION))
        bundle->above = QUO_MAX(bundle->above, write->above);
    if (write->consensus.origin.is_set)
        bundle->above =
            QUO_MAX(bundle->above, QUO_MAX(write->consensus.origin.first.hlc, write->write.since));
    if (is_first ||
        (deadline_us_of(write) < deadline_us_of(bundle) && !QUO_MUTANT(BUNDLE_OUTLIVES_WRITE))) {
        bundle->started_us = write->started_us;
        bundle->want.timeout_ms = write->want.timeout_ms;
    }
    bundle->consensus.bundle.keyed += has_idempotency_key(write);
}

/* A read that is answered late does no harm, but its short time could cost the writes their outcome
 * [P19]. */
static void add_writes_to_bundle(struct quo_service *service, struct quo_op *bundle, uint8_t count)
{
    struct quo_op *write = bundle->consensus.turn.first;
    bool has_write = false;

    for (; bundle->consensus.bundle.count < count; write = write->consensus.turn.next) {
        if (!quo_op_is_read(write) || QUO_MUTANT(READ_ENDS_BUNDLE)) {
            fit_bundle_to_write(bundle, write, !has_write);
            has_write = true;
        }
        bundle->consensus.bundle.count++;
        quo_deadlines_set(&service->deadlines, write, UINT64_MAX);
    }
    bundle->consensus.bundle.has_only_reads = !has_write;
}

struct quo_op *quo_bundle_gather_writes(struct quo_service *service, struct quo_op *first)
{
    struct quo_plan plan = {.far_us = 0};

    if (first->consensus.turn.first == NULL)
        return first;
    /* A write that is about to time out would end the bundle for all others [P13]. */
    if (quo_liveness_has_zone(&service->liveness))
        quo_drive_plan_of(service, first, &plan);
    const uint8_t count = count_joinable_writes(
        service, first, quo_mono_us(service->env) + 2 * (uint64_t)plan.far_us);
    struct quo_op *bundle = count > 1 ? make_bundle(service, first) : NULL;
    if (bundle == NULL)
        return first;
    quo_queue_lead(&service->queue, bundle, first);
    add_writes_to_bundle(service, bundle, count);
    return bundle;
}

/* Deciding */

/* The state of one call of quo_bundle_apply_writes. */
struct deciding {
    struct quo_service *service;
    struct quo_op *bundle;
    struct quo_change_context context; /* The bundle's own context. */
    const struct quo_record *found;    /* The record found, or NULL. */
    struct quo_record last;            /* The last record that a write has made. */
    const struct quo_record *base;     /* The base of the next write: `found` or `last`. */
    bool has_changed;
    size_t bytes;
};

/* Returns whether the write can be answered with this result. With any other, it leaves the bundle
 * and runs by itself. */
static bool is_result_final(enum quo_decision decision, const struct quo_change_result *result)
{
    return (decision == QUO_DECISION_WRITE || decision == QUO_DECISION_KEEP ||
            decision == QUO_DECISION_FOUND) &&
           result->code < QUO_CHANGE_STORED_COUNT;
}

/* Returns the context in which one write of the bundle is applied. No earlier ballot of the bundle
 * has taken effect, so the write counts as never sent. No operation leaves the key's ring yet,
 * because a later write of the bundle may be a retry of it [Z5]. */
static struct quo_change_context make_write_context(const struct deciding *d,
                                                    const struct quo_op *write)
{
    const struct quo_op *bundle = d->bundle;
    struct quo_change_context context = d->context;

    context.ballot =
        quo_version_in_bundle(d->context.ballot, (uint32_t)bundle->consensus.bundle.count -
                                                     bundle->consensus.bundle.decided);
    context.first = lowest_ballot_of_other_proxy(write);
    if (quo_version_is_none(context.first))
        context.first = context.ballot;
    context.sent = false;
    context.shared = write->consensus.is_shared;
    if (!QUO_MUTANT(BUNDLE_NOTES_FIRST) || context.notes.noting != QUO_NOTING_DONE) {
        context.keyed_max = 0;
        context.notes.noting = QUO_NOTING_NOT_TRIED;
    }
    return context;
}

/* A read is shown the record as the writes before it have left it, with any intent. */
static enum quo_decision apply_one(const struct deciding *d, struct quo_op *write,
                                   const struct quo_change_context *context,
                                   struct quo_record *ret_made)
{
    if (quo_op_is_read(write)) {
        quo_change_identity(d->base, context->ballot, ret_made);
        write->result = (struct quo_change_result){.code = QUO_CHANGE_DONE};
        return QUO_DECISION_KEEP;
    }
    write->write.since = QUO_MIN(write->write.since, context->ballot.hlc);
    return quo_change_apply(d->service->changer, &write->write,
                            QUO_MUTANT(BUNDLE_SEES_BASE) ? d->found : d->base, context, ret_made,
                            &write->result);
}

/* Returns WRITE once decided, RECALL if it needs notes first, UNPROVABLE if it must run alone. */
static enum quo_decision evaluate_one_write(struct deciding *d, struct quo_op *write)
{
    const struct quo_change_context context = make_write_context(d, write);
    struct quo_record made;

    const enum quo_decision decision = apply_one(d, write, &context, &made);
    if (decision == QUO_DECISION_RECALL)
        return decision;
    if (!is_result_final(decision, &write->result) || !quo_apply_keep(d->service, write, &made))
        return QUO_DECISION_UNPROVABLE;
    d->bytes += write->part[QUO_OP_RECORD].len;
    d->bundle->consensus.bundle.decided++;
    if (decision != QUO_DECISION_WRITE)
        return QUO_DECISION_WRITE;
    QUO_INVARIANT(quo_record_decode(write->part[QUO_OP_RECORD], &d->last) == QUO_OK);
    d->base = &d->last;
    d->has_changed = true;
    quo_own_clocks_add(&write->consensus.own, context.ballot);
    if (quo_version_is_none(write->consensus.bundled.first) ||
        quo_version_compare(context.ballot, write->consensus.bundled.first) < 0)
        write->consensus.bundled.first = context.ballot;
    return QUO_DECISION_WRITE;
}

/* Decides the writes in order of arrival [Z3], up to the first that cannot be decided here [Z6].
 * Returns false if notes must be looked up first. */
static bool evaluate_writes_in_order(struct deciding *d)
{
    const uint32_t noted = QUO_MUTANT(BUNDLE_IGNORES_NOTE) ? 0 : d->context.notes.found;
    struct quo_op *bundle = d->bundle, *write = bundle->consensus.turn.first;
    uint32_t keyed = 0;

    for (; bundle->consensus.bundle.decided < bundle->consensus.bundle.count &&
           d->bytes < RECORD_BYTES_MAX;
         write = write->consensus.turn.next) {
        const bool is_noted = has_idempotency_key(write) && (noted >> keyed++ & 1) != 0;
        const enum quo_decision decision =
            is_noted ? QUO_DECISION_UNPROVABLE : evaluate_one_write(d, write);
        if (decision == QUO_DECISION_RECALL)
            return false;
        if (decision == QUO_DECISION_UNPROVABLE) {
            QUO_PROBE(BUNDLE_CUT_SHORT);
            write->consensus.bundled.is_left_alone = true;
            break;
        }
    }
    return true;
}

/* Makes the final record, by adding the bundle's own operation to the key's ring after its writes
 * [Z4]. Only now are old operations dropped from the ring, if they were stored as notes. */
static bool make_final_record(struct deciding *d, struct quo_record *ret)
{
    struct quo_change_context context = d->context;
    struct quo_op *bundle = d->bundle;

    if (context.notes.noting == QUO_NOTING_DONE)
        context.noted = quo_ring_to_note(d->found->ring, context.keyed_max);
    context.notes.noting = QUO_NOTING_NOT_TRIED;
    context.sent = false;
    return quo_change_apply(d->service->changer, &bundle->write, d->base, &context, ret,
                            &bundle->result) == QUO_DECISION_WRITE;
}

/* Finds out what became of the bundle's earlier ballots. Returns FOUND if the results that we still
 * have took effect, and WRITE if no ballot did. Returns UNPROVABLE if that cannot be told, or if
 * the results of the successful ballot are gone. */
static enum quo_decision find_outcome_of_earlier_ballots(struct deciding *d)
{
    struct quo_op *bundle = d->bundle;
    struct quo_record unused;

    if (!d->context.sent)
        return QUO_DECISION_WRITE;
    const enum quo_decision decision = quo_change_apply(
        d->service->changer, &bundle->write, d->found, &d->context, &unused, &bundle->result);
    if (decision == QUO_DECISION_FOUND &&
        (quo_version_equal(bundle->result.changed, bundle->consensus.bundle.tried) ||
         QUO_MUTANT(BUNDLE_OF_OTHER_BALLOT))) {
        QUO_PROBE(BUNDLE_FOUND_ITSELF);
        return decision;
    }
    return decision == QUO_DECISION_WRITE ? decision : QUO_DECISION_UNPROVABLE;
}

/*
 * The writes need versions just below the ballot and above the record found. A version's `node` is
 * random, so there is almost always room.
 */
static bool has_room_for_versions(const struct deciding *d)
{
    const struct quo_version ballot = d->context.ballot;

    return ballot.node > QUO_BUNDLE_MAX &&
           (d->found == NULL || quo_version_compare(quo_version_in_bundle(ballot, QUO_BUNDLE_MAX),
                                                    d->found->version) > 0);
}

/* Decides all writes of the bundle on the record found. *ret is set only if it returns WRITE. */
static enum quo_decision evaluate_bundle_on_record(struct deciding *d, struct quo_record *ret)
{
    struct quo_op *bundle = d->bundle;
    enum quo_decision decision = find_outcome_of_earlier_ballots(d);

    if (decision == QUO_DECISION_WRITE && bundle->consensus.bundle.keyed > 0 && d->found != NULL)
        decision = quo_change_make_room(d->found->ring, &d->context.notes, d->context.keyed_max);
    if (decision != QUO_DECISION_WRITE)
        return decision;
    bundle->consensus.bundle.decided = 0;
    bundle->consensus.bundle.tried = QUO_VERSION_NONE;
    if (!has_room_for_versions(d))
        return QUO_DECISION_UNPROVABLE;
    if (!evaluate_writes_in_order(d))
        return QUO_DECISION_RECALL;
    if (!d->has_changed)
        return bundle->consensus.bundle.decided > 0 ? QUO_DECISION_KEEP : QUO_DECISION_UNPROVABLE;
    if (!make_final_record(d, ret))
        return QUO_DECISION_UNPROVABLE;
    bundle->consensus.bundle.tried = d->context.ballot;
    return QUO_DECISION_WRITE;
}

enum quo_decision quo_bundle_apply_writes(struct quo_service *service, struct quo_op *bundle,
                                          const struct quo_effect *effect, struct quo_slice base)
{
    struct deciding d = {
        .service = service,
        .bundle = bundle,
        .context = quo_apply_context(service, bundle, effect),
    };
    struct quo_record found, made;

    quo_op_drop(&service->ops, bundle, QUO_OP_RECORD);
    if (!effect->nothing) {
        if (base.len == 0)
            return QUO_DECISION_UNPROVABLE;
        found = quo_apply_decode_base(base, effect);
        d.base = d.found = &found;
    }
    const enum quo_decision decision = evaluate_bundle_on_record(&d, &made);
    if (decision != QUO_DECISION_WRITE)
        quo_change_identity(d.found, effect->version, &made);
    return quo_apply_keep(service, bundle, &made) ? decision : QUO_DECISION_UNPROVABLE;
}

/* Ending */

/*
 * Returns an undecided write to the queue. If it may have taken effect, it continues like a write
 * that was taken over from another proxy.
 */
static void requeue_undecided_write(struct quo_service *service, const struct quo_op *bundle,
                                    struct quo_op *write)
{
    const struct quo_rmw *rmw = &bundle->coordinator.rmw;

    if (!quo_rmw_may_have_effect(rmw) || QUO_MUTANT(BUNDLE_FORGETS_ACC))
        write->consensus.bundled.first = QUO_VERSION_NONE;
    write->consensus.bundled.sent = !quo_version_is_none(write->consensus.bundled.first);
    if (write->consensus.bundled.sent)
        QUO_PROBE(BUNDLE_BROKEN_UP);
    /* If the bundle failed, each write goes alone and finds the cause for itself. */
    write->consensus.bundled.is_left_alone |= rmw->outcome.verdict != QUO_VERDICT_WRITTEN;
    write->result = (struct quo_change_result){.code = QUO_CHANGE_DONE};
    quo_op_drop(&service->ops, write, QUO_OP_RECORD);
    quo_deadlines_set(&service->deadlines, write, deadline_us_of(write));
}

static void answer_first_write(struct quo_service *service, struct quo_op *bundle)
{
    struct quo_outcome outcome = bundle->coordinator.rmw.outcome;
    struct quo_op *write = bundle->consensus.turn.first;
    struct quo_version own;
    uint8_t flags;

    /* The receipt gets the write's own version, not the bundle's. A write that is refused at a key
     * without any value shows that version, which must be older than those of later writes. */
    QUO_INVARIANT(quo_record_peek(write->part[QUO_OP_RECORD], &own, &flags) == QUO_OK);
    if (quo_version_compare(own, outcome.receipt.version) < 0)
        outcome.receipt.version = own;
    if (quo_op_is_read(write)) {
        QUO_PROBE(READ_BUNDLED);
        outcome.verdict =
            (flags & QUO_RECORD_TOMBSTONE) != 0 ? QUO_VERDICT_ABSENT : QUO_VERDICT_FOUND;
        outcome.effect = QUO_NOT_APPLIED;
    }
    outcome.restarts = 0;
    outcome.receipt.level = write->want.level;
    outcome.receipt.waited = bundle->stopwatch.longest;
    write->consensus.is_warm = bundle->consensus.is_warm;
    write->consensus.has_prepared = bundle->consensus.has_prepared;
    quo_deliver(service, write, &outcome, write->part[QUO_OP_RECORD]);
    quo_queue_leave(&service->queue, write);
    quo_drive_end(service, write);
}

/* A bundle is never forwarded to another proxy. If it met a competing proposer, the key is marked
 * as contended, so that the writes behind it can be. */
static void note_contention(struct quo_service *service, const struct quo_op *bundle)
{
    const struct quo_rmw *rmw = &bundle->coordinator.rmw;

    quo_count(&service->stats.preemptions, rmw->preempted);
    quo_count(&service->stats.restarts, rmw->outcome.restarts);
    if (quo_rmw_is_contended(rmw) && !bundle->consensus.bundle.has_only_reads)
        quo_contended_mark(&service->contended, bundle->consensus.name.hash,
                           quo_mono_us(service->env));
}

void quo_bundle_answer_or_requeue(struct quo_service *service, struct quo_op *bundle)
{
    const struct quo_outcome *outcome = &bundle->coordinator.rmw.outcome;
    const uint8_t decided =
        outcome->verdict == QUO_VERDICT_WRITTEN ? bundle->consensus.bundle.decided : 0;
    /* The audit is not told whether the key ends up with a value. */
    const struct quo_response unseen = {.verdict = QUO_VERDICT_DECLINED};
    struct quo_op *write = bundle->consensus.turn.first;

    bundle->is_answered = true;
    note_contention(service, bundle);
    quo_audit_check_answer(service, bundle, outcome, &unseen);
    for (uint8_t i = 0; i < bundle->consensus.bundle.count;
         i++, write = write->consensus.turn.next) {
        if (i >= decided)
            requeue_undecided_write(service, bundle, write);
    }
    if (decided > 0)
        QUO_PROBE(BUNDLE_DECIDED);
    quo_count(&service->stats.bundled, decided);
    for (uint8_t i = 0; i < decided; i++)
        answer_first_write(service, bundle);
}
