/* Decides which slots of a counter need a mark, and which deferred additions a void. */
#include "proxy/collections/set.h"
#include "proxy/deletion/deletion_internal.h"
#include "quorate/testpoints.h"

struct quo_slice quo_deletion_add_deferred_targets(struct deletion *d,
                                                   const struct quo_scan_answer *page)
{
    const uint32_t id = quo_collection_ns(d->request.ns->id, QUO_COLLECTION_COUNTER);
    struct quo_slice last = {NULL, 0};
    struct quo_deferred_value deferred;
    struct quo_record record;

    for (const struct quo_scan_item *item = page->items; item < page->items + page->count; item++) {
        const enum quo_deferred_type type = quo_deferred_add_type_of_key(id, item->key);
        last = type != QUO_DEFERRED_NONE ? item->key : last;
        if (type != QUO_DEFERRED_ADDITION || quo_record_decode(item->record, &record) != QUO_OK ||
            quo_deferred_add_decode_value(record.value, &deferred) != QUO_OK ||
            QUO_MUTANT(DEFERRED_NOT_DELETED))
            continue;
        /* An empty mark for replica 0 tells readers of the deletion, even if there is no slot. */
        if (d->count == 0)
            quo_deletion_add_target(
                d, quo_slice(item->key.data, 2 + d->request.name.len + QUO_SLOT_KEY_SUFFIX))
                ->counts = false;
        struct doomed_record *target = quo_deletion_add_target(d, item->key);
        target->is_deferred = true;
        target->deferred = deferred;
    }
    return last;
}

void quo_deletion_add_slot_targets(struct deletion *d, const struct quo_scan_answer *page)
{
    const size_t len = 2 + d->request.name.len + QUO_SLOT_KEY_SUFFIX;
    const bool is_sure = (page->receipt.stable && page->receipt.acks >= d->request.consistency.w) ||
                         QUO_MUTANT(DELETION_LEFT_HALF);

    for (const struct quo_scan_item *item = page->items; item < page->items + page->count; item++) {
        struct quo_slot slot;
        if (item->key.len != len)
            continue;
        struct doomed_record *target = quo_deletion_add_target(d, item->key);
        for (const struct quo_scan_item *mark = page->items; mark->key.len > len; mark++) {
            if (mark->key.len != len + 8 ||
                quo_get_u64(mark->key.data + mark->key.len - QUO_SLOT_KEY_SUFFIX) !=
                    quo_get_u64(item->key.data + len - QUO_SLOT_KEY_SUFFIX))
                continue;
            target->has_mark = quo_slot_of_record(mark->record, &target->mark) == QUO_OK;
            target->mark.ring = quo_slice(NULL, 0);
            target->version = mark->version;
        }
        struct quo_slot mark = target->mark;
        if (is_sure && quo_slot_of_record(item->record, &slot) == QUO_OK &&
            (quo_slot_renew_mark(&slot, &mark) || target->has_mark) &&
            quo_slot_is_deleted(&slot, &mark))
            d->count--;
    }
}

void quo_deletion_on_slot_read(void *context, const struct quo_response *response)
{
    struct doomed_record *target = context;
    struct deletion *d = target->deletion;
    struct quo_slot slot;

    quo_receipt_count(&target->trips, response->receipt.round_trips);
    if (response->verdict != QUO_VERDICT_FOUND) {
        /* ABSENT means that the slot is only on a replica that this read did not ask. */
        if (response->verdict != QUO_VERDICT_ABSENT)
            quo_deletion_fail(d, response->verdict, response->refusal, &response->receipt);
    } else if (quo_slot_decode(response->record.value, &slot) != QUO_OK) {
        quo_deletion_fail(d, QUO_VERDICT_REFUSED, QUO_CORRUPT, NULL);
    } else if (!quo_slot_renew_mark(&slot, &target->mark) ||
               !quo_slot_is_deleted(&slot, &target->mark)) {
        /* A slot that was blanked, and not added to since, needs no mark and does not get here. */
        target->counts = !target->has_mark || !quo_slot_is_deleted(&slot, &target->mark);
        if (target->counts) {
            const struct quo_version seen =
                quo_version_max(target->version, response->record.version);
            target->mark = (struct quo_slot){.added = slot.added,
                                             .taken = slot.taken,
                                             .keyed_from = quo_slot_last(&slot),
                                             .generation = slot.generation};
            target->version = quo_dot_removal(seen, d->started_ms);
            /* Marks with the same version must have the same content, so the version depends on
             * it. */
            target->version.node = slot.added + slot.taken + target->mark.keyed_from.hlc;
            /* A slot that was made only to be raised is no sign that the counter existed. */
            target->counts =
                (slot.added | slot.taken) != 0 || d->request.consistency.period.not_before_ms == 0;
        }
        quo_deletion_write_tombstone(target);
        return;
    }
    quo_deletion_end_target(target);
}

/* [Q6] A tombstone alone would not do, because the silent replica may have the addition too. */
void quo_deletion_void_addition(struct doomed_record *target)
{
    const struct quo_opid opid = quo_deferred_add_opid_of_key(target->key);
    uint8_t key[QUO_DEFERRED_KEY_MAX], value[QUO_DEFERRED_VALUE_SIZE];
    struct quo_request request = {
        .type = QUO_REQUEST_PUT,
        .key = quo_deferred_add_encode_key(target->deletion->request.name, &opid, QUO_DEFERRED_VOID,
                                           key),
        .write.value = quo_deferred_add_encode_value(&target->deferred, value),
        .is_for_delete = true,
    };

    quo_deletion_submit_step(target, &request, quo_deletion_on_target_ready);
}
