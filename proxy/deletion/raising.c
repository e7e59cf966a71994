/* Raises the versions of a counter's slots, before a deletion that begins a period. */
#include "proxy/deletion/deletion_internal.h"
#include "proxy/service/nodes/survey.h"

static void continue_once_slots_are_raised(struct deletion *d)
{
    if (d->pending > 0)
        return;
    quo_receipt_count(&d->trips, d->raise_trips);
    d->raise_trips = 0;
    if (quo_deletion_has_failed(d))
        quo_deletion_finish(d);
    else if (!d->has_raised_all)
        quo_deletion_raise_slots(d);
    else
        quo_deletion_find_targets(d);
}

static void on_counter_slot_version_raised(void *context, const struct quo_response *response)
{
    struct deletion *d = context;

    d->may_have_effect |= response->outcome != QUO_NOT_APPLIED;
    if (response->verdict != QUO_VERDICT_WRITTEN)
        quo_deletion_fail(d, response->verdict, response->refusal, &response->receipt);
    d->raise_trips = QUO_MAX(d->raise_trips, response->receipt.round_trips);
    d->pending--;
    continue_once_slots_are_raised(d);
}

static void raise_counter_slot_version(struct deletion *d, struct quo_slice prefix,
                                       uint64_t replica)
{
    struct quo_request request = {
        .type = QUO_REQUEST_ADD,
        .ns = d->request.ns,
        .collection = QUO_COLLECTION_COUNTER,
        .key = prefix,
        .consistency = d->request.consistency,
        .above = d->request.above,
        .raises_slot = replica,
    };

    request.consistency.strong = false;
    const enum quo_status status =
        quo_job_submit(&d->job, &request, on_counter_slot_version_raised, d);
    if (status == QUO_OK)
        d->pending++;
    else
        quo_deletion_fail(d, QUO_VERDICT_REFUSED, status, NULL);
}

void quo_deletion_raise_slots(struct deletion *d)
{
    const uint32_t id = quo_collection_ns(d->request.ns->id, QUO_COLLECTION_COUNTER);
    uint8_t bytes[2 + QUO_COLLECTION_NAME_MAX];
    const struct quo_slice prefix = quo_slice(bytes, quo_collection_prefix(d->request.name, bytes));
    const struct quo_entry entry =
        *quo_service_get_map_entry(d->job.service, quo_map_partition(d->job.map, id, prefix));

    d->has_raised_all = d->has_raised_down;
    d->has_raised_down = true;
    for (uint8_t i = 0;
         i < quo_entry_count_adders(&entry, d->request.ns) && !quo_deletion_has_failed(d); i++) {
        const int node = quo_liveness_find(d->job.liveness, entry.replicas[i]);
        if (d->has_raised_all || node < 0 || !d->job.liveness->peers[node].up)
            raise_counter_slot_version(d, prefix, entry.replicas[i]);
    }
    continue_once_slots_are_raised(d);
}
