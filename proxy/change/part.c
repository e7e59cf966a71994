#include <stdlib.h>

#include "proxy/change/change_internal.h"
#include "proxy/change/intent.h"
#include "proxy/change/lineage.h"
#include "quorate/testpoints.h"

bool quo_part_has_own_intent(const struct quo_changing *a)
{
    struct quo_intent intent;

    return quo_changing_is_batch_step_type(a, QUO_PART_HOLD) &&
           quo_intent_decode_if_opid(a->identity, &a->change->opid, &intent);
}

/* An intent blocks writes, but other operations may still be resolved in the key's ring [X22]. */
bool quo_part_is_blocked_by_intent(const struct quo_changing *a)
{
    struct quo_intent intent;

    if ((a->identity->flags & QUO_RECORD_FLAGS_HELD) != QUO_RECORD_INTENT ||
        QUO_MUTANT(INTENT_IGNORED))
        return false;
    if (a->change->type == QUO_CHANGE_RESOLVE)
        return a->change->part == NULL &&
               quo_intent_decode_if_opid(a->identity, &a->change->opid, &intent);
    return !quo_part_has_own_intent(a);
}

/* When a client resolves the operation, its id gives the time of its last attempt. An earlier one
 * may have been decided before that, which no watermark tells after a day. */
bool quo_part_would_see_batch_decision(const struct quo_changing *a)
{
    const struct quo_change_context *context = a->context;
    const uint64_t from = a->change->part != NULL ? a->change->part->from : a->change->since;

    if (a->change->part == NULL &&
        quo_version_ms(context->ballot) > (from >> 16) + QUO_DECISION_KEPT_MS)
        return false;
    return context->floor.hlc < from && (a->identity->keyed_from.hlc < from ||
                                         (context->notes.recall == QUO_RECALL_NOTHING &&
                                          quo_intent_are_decisions_kept(a->identity, from)));
}

static bool find_cutoff_in_ring(const struct quo_changing *a, struct quo_ring_entry *ret)
{
    return quo_ring_find(a->identity->ring, &QUO_OPID_CUTOFF, ret) &&
           ret->at.hlc > a->change->part->from;
}

/* A cutoff leaves the ring after QUO_RING_FENCE_MS. An attempt older than that could have missed
 * one, so it counts as cut off. */
bool quo_part_is_batch_attempt_cut_off(const struct quo_changing *a)
{
    const uint64_t from_ms = quo_version_ms((struct quo_version){.hlc = a->change->part->from});
    struct quo_ring_entry cutoff;

    return (find_cutoff_in_ring(a, &cutoff) && !QUO_MUTANT(CUTOFF_IGNORED)) ||
           quo_version_ms(a->context->ballot) > from_ms + QUO_RING_FENCE_MS;
}

enum quo_decision quo_part_ensure_attempt_cutoff(const struct quo_changing *a,
                                                 struct quo_record *made)
{
    struct quo_ring_entry cutoff = {.opid = QUO_OPID_CUTOFF, .code = QUO_CHANGE_FENCED};
    const bool is_there = find_cutoff_in_ring(a, &cutoff);

    if (!is_there)
        cutoff.at = a->context->ballot;
    a->result->changed = cutoff.at;
    if (is_there || QUO_MUTANT(INTENT_UNFENCED))
        return quo_changing_decline(a, QUO_CHANGE_CUT_OFF);
    if (!quo_changing_append(a, &cutoff, made))
        return quo_changing_decline(a, QUO_CHANGE_RING_FULL);
    a->result->code = QUO_CHANGE_CUT_OFF;
    return QUO_DECISION_WRITE;
}

enum quo_change_code quo_part_set_intent(const struct quo_changing *a,
                                         const struct quo_intent *intent, struct quo_record *made)
{
    const size_t size = quo_intent_size(intent);
    uint8_t *bytes = malloc(size);

    if (bytes == NULL)
        return QUO_CHANGE_NO_MEMORY;
    quo_intent_encode(intent, bytes);
    free(a->changer->intent);
    a->changer->intent = bytes;
    *made = *a->identity;
    made->flags |= intent->is_convoy ? QUO_RECORD_FLAGS_HELD : QUO_RECORD_INTENT;
    made->intent = quo_slice(bytes, size);
    return quo_record_size(made) <= QUO_RECORD_MAX ? QUO_CHANGE_DONE : QUO_CHANGE_TOO_LARGE;
}

/* Another attempt, perhaps through another proxy, has already set this intent. From now on both may
 * rely on it, and neither may remove it [X25]. If that attempt has lost its first intent, the value
 * gets the same expiry as the other values of this attempt. */
enum quo_decision quo_part_share_intent_among_attempts(const struct quo_changing *a,
                                                       struct quo_record *made)
{
    const struct quo_part *part = a->change->part;
    struct quo_intent intent;

    QUO_INVARIANT(quo_intent_decode_if_opid(a->identity, &a->change->opid, &intent));
    if (intent.digest != a->change->digest)
        return quo_changing_decline(a, QUO_CHANGE_KEY_REUSED);
    a->result->code = QUO_CHANGE_DONE;
    const struct quo_opid nobody = {{intent.attempt.bytes[0] & QUO_ATTEMPT_HEEDS_CUTOFF}};
    const uint64_t ttl_ms = intent.next.ttl_ms;
    if (ttl_ms != 0 && a->change->ttl_ms != 0)
        intent.next.ttl_ms = quo_changing_ttl_ms(a, intent.next.version);
    if (intent.next.ttl_ms == ttl_ms && (quo_opid_equal(&intent.attempt, &part->attempt) ||
                                         quo_opid_equal(&intent.attempt, &nobody)))
        return QUO_DECISION_FOUND;
    intent.attempt = QUO_MUTANT(INTENT_UNSHARED) ? part->attempt : nobody;
    const enum quo_change_code code = quo_part_set_intent(a, &intent, made);
    return code == QUO_CHANGE_DONE ? QUO_DECISION_WRITE : quo_changing_decline(a, code);
}

enum quo_decision quo_part_turn_change_into_intent(const struct quo_changing *a,
                                                   struct quo_record *made)
{
    const struct quo_part *part = a->change->part;
    const struct quo_record next = *made;
    struct quo_record trial = *a->identity;

    /* Carrying out the intent adds an entry to the ring, so check now that there is room. */
    if (!quo_changing_remember(a, QUO_CHANGE_DONE, &trial))
        return quo_changing_decline(a, QUO_CHANGE_RING_FULL);
    struct quo_intent intent = {
        .opid = a->change->opid,
        .attempt = part->attempt,
        .digest = a->change->digest,
        .ns = part->ns,
        .key = part->key,
        .result = a->result->counter,
        .next = {.flags = (uint8_t)((next.flags & ~QUO_RECORD_INTENT) | QUO_RECORD_BLIND),
                 .version = a->context->ballot,
                 .ttl_ms = next.ttl_ms,
                 .content_type = next.content_type,
                 .value = next.value},
    };
    if (a->change->type == QUO_CHANGE_CHECK)
        intent.next =
            (struct quo_record){.flags = QUO_RECORD_TOMBSTONE, .version = a->context->ballot};
    const enum quo_change_code code = quo_part_set_intent(a, &intent, made);
    if (code != QUO_CHANGE_DONE)
        return quo_changing_decline(a, code);
    QUO_PROBE(INTENT_SET);
    a->result->code = QUO_CHANGE_DONE;
    return QUO_DECISION_WRITE;
}

/* The value keeps the expiry time that was fixed when the intent was set. */
static void apply_intent_value(const struct quo_changing *a, const struct quo_record *next,
                               struct quo_record *made)
{
    const uint64_t ballot_ms = quo_version_ms(a->context->ballot);
    const uint64_t until_ms = quo_version_ms(next->version) + next->ttl_ms;

    made->flags = next->flags & (uint8_t)~QUO_RECORD_BLIND;
    made->ttl_ms = next->ttl_ms == 0 ? 0 : until_ms > ballot_ms ? until_ms - ballot_ms : 1;
    made->content_type = next->content_type;
    made->value = next->value;
    made->changed = a->context->ballot;
}

static enum quo_decision carry_out_intent(const struct quo_changing *a,
                                          const struct quo_intent *intent, struct quo_record *made)
{
    const enum quo_decision first = quo_changing_make_room(a);

    if (first != QUO_DECISION_WRITE)
        return first;
    if (quo_intent_is_condition_only(intent))
        quo_record_release(made);
    else
        apply_intent_value(a, &intent->next, made);
    a->result->has_counter = true;
    a->result->counter = intent->result;
    if (!QUO_MUTANT(HELD_ANEW) && !quo_changing_remember(a, QUO_CHANGE_DONE, made)) {
        *made = *a->identity;
        return quo_changing_decline(a, QUO_CHANGE_RING_FULL);
    }
    QUO_PROBE(INTENT_CARRIED);
    a->result->changed = made->changed;
    return QUO_DECISION_WRITE;
}

static enum quo_decision drop_intent(struct quo_record *made)
{
    QUO_PROBE(INTENT_DROPPED);
    quo_record_release(made);
    return QUO_DECISION_WRITE;
}

/* Returns whether this DROP may remove the intent: it names the intent's version, or its own
 * attempt has set it, or a cutoff has made the intent useless. */
static bool may_drop_intent(const struct quo_write *change, const struct quo_intent *intent)
{
    const struct quo_part *part = change->part;

    if (!quo_version_is_none(part->set))
        return quo_version_equal(intent->next.version, part->set);
    /* A proxy that settles has an attempt of all zeros, which must not match a shared intent. */
    if (quo_opid_equal(&intent->attempt, &part->attempt))
        return !quo_opid_equal(&part->attempt, &(struct quo_opid){{0}});
    return intent->next.version.hlc < part->decided.hlc &&
           quo_intent_supports_attempt_cutoff(intent) && intent->digest == change->digest;
}

/* The intent has already been carried out. Its result is in the ring or in a note, or else is
 * forgotten; the current value proves nothing, because any later write may have made it. */
static enum quo_decision replay_applied_intent(const struct quo_changing *a)
{
    const struct quo_notes *notes = &a->context->notes;
    struct quo_ring_entry entry;

    if (quo_ring_find(a->identity->ring, &a->change->opid, &entry))
        return quo_changing_replay(a, &entry);
    if (QUO_MUTANT(CARRIED_UNRECALLED))
        return QUO_DECISION_KEEP;
    if (notes->recall == QUO_RECALL_FOUND)
        return quo_changing_replay(a, &notes->entry);
    if (notes->recall == QUO_RECALL_NOT_ASKED &&
        quo_lineage_may_have_note(a->identity, &a->change->opid))
        return QUO_DECISION_RECALL;
    a->result->changed = QUO_VERSION_NONE;
    return QUO_DECISION_KEEP;
}

enum quo_decision quo_part_apply_or_drop_intent(const struct quo_changing *a,
                                                struct quo_record *made)
{
    const struct quo_part *part = a->change->part;
    struct quo_intent intent;
    const bool has_intent = quo_intent_decode_if_opid(a->identity, &a->change->opid, &intent);

    a->result->code = QUO_CHANGE_DONE;
    if (part->type == QUO_PART_DROP)
        return has_intent && may_drop_intent(a->change, &intent) ? drop_intent(made)
                                                                 : QUO_DECISION_KEEP;
    if (has_intent && quo_part_is_intent_before_commit(intent.next.version, part->decided))
        return carry_out_intent(a, &intent, made);
    const enum quo_decision found = replay_applied_intent(a);
    return has_intent && found != QUO_DECISION_RECALL ? drop_intent(made) : found;
}
