/* A claim is closed by one more attempt of its append, whose entry is a tombstone from the start:
 *
 *   store a tombstone under a new id ──▶ claim that id, until the retention is over
 *
 * Older releases read this as an append whose entry was deleted, which is what it means. The closed
 * claim carries the id of the real entry as its content type, because they accept no longer value.
 */
#include "proxy/collections/claim.h"

#include "proxy/collections/rules/set.h"
#include "proxy/service/scan/scans.h"
#include "quorate/testpoints.h"

bool quo_claim_from_response(const struct quo_response *response, struct quo_claim *ret)
{
    const struct quo_record *record = &response->record;

    *ret = (struct quo_claim){.is_closed = false};
    if (response->verdict != QUO_VERDICT_FOUND)
        return true;
    ret->version = ret->entry = record->version;
    ret->is_closed = quo_version_parse((const char *)record->content_type.data,
                                       record->content_type.len, &ret->entry);
    return quo_claim_decode(record->value, &ret->digest);
}

/* Closing */

static void submit_claim_closing_write(struct quo_claim_closing *c, struct quo_request *request,
                                       quo_answer_fn *answer)
{
    struct quo_response refused = {0};

    request->ns = c->ns;
    request->is_for_delete = true;
    request->collection = QUO_COLLECTION_TIMELINE;
    request->consistency = *c->want;
    const enum quo_status status = quo_job_submit(c->job, request, answer, c);
    if (status == QUO_OK)
        return;
    quo_job_fail(&refused, QUO_VERDICT_REFUSED, QUO_NOT_APPLIED, status);
    c->answer(c->context, &refused);
}

static void on_claim_written(void *context, const struct quo_response *response)
{
    struct quo_claim_closing *c = context;

    /* Replicas refused the version as too old, which needs a very short grace period for deletes.
     * So the claim is closed again, with a version from the clock. */
    if (response->refusal == QUO_NACK && !c->is_by_clock) {
        c->is_by_clock = true;
        quo_receipt_count(&c->earlier_trips, response->receipt.round_trips);
        quo_claim_close(c);
        return;
    }
    c->answer(c->context, response);
}

static void on_tombstone_written(void *context, const struct quo_response *response)
{
    struct quo_claim_closing *c = context;
    uint8_t key[QUO_TIMELINE_KEY_MAX], value[QUO_CLAIM_SIZE];
    char entry[QUO_VERSION_TEXT + 1];

    if (response->verdict != QUO_VERDICT_WRITTEN) {
        on_claim_written(c, response);
        return;
    }
    quo_receipt_count(&c->earlier_trips, response->receipt.round_trips);
    quo_claim_encode(c->claim.digest, value);
    quo_version_format(c->claim.entry, entry);
    struct quo_request request = {
        .type = QUO_REQUEST_PUT,
        .naming = QUO_NAMED_SO,
        .version = response->receipt.version,
        .key = quo_slice(key, quo_claim_key(c->name, &c->opid, key)),
        .write.content_type = quo_slice(entry, QUO_VERSION_TEXT),
        .write.value = quo_slice(value, sizeof value),
        .write.ttl_ms = QUO_MUTANT(CLAIM_KEPT_FOREVER) ? 0 : c->ns->retention_s * UINT64_C(1000),
    };
    submit_claim_closing_write(c, &request, on_claim_written);
}

static void write_tombstone(struct quo_claim_closing *c)
{
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    /* The random part keeps the id apart from those of attempts and of other deletions. */
    const struct quo_entry_id id = {
        .version = {c->claim.version.hlc + 1, quo_random(c->job->env)},
        .is_keyed = true,
        .opid = c->opid,
    };
    struct quo_request request = {
        .type = QUO_REQUEST_DELETE,
        .naming = c->is_by_clock ? QUO_NAMED_ENTRY : QUO_NAMED_SO,
        .version = c->is_by_clock ? QUO_VERSION_NONE : id.version,
        .key = quo_slice(key, quo_entry_key(c->name, &id, key)),
        .above = c->is_by_clock ? c->claim.version.hlc : 0,
    };

    if (QUO_MUTANT(CLOSED_WITHOUT_TOMBSTONE))
        on_tombstone_written(c, &(struct quo_response){.verdict = QUO_VERDICT_WRITTEN,
                                                       .receipt.version = id.version});
    else
        submit_claim_closing_write(c, &request, on_tombstone_written);
}

void quo_claim_close(struct quo_claim_closing *c)
{
    const uint64_t now_ms = quo_service_now_ms(c->job->service);
    const bool is_over = quo_claim_is_past_retention(c->ns, c->claim.version, now_ms);
    uint8_t key[QUO_TIMELINE_KEY_MAX];

    if ((c->is_by_clock || !is_over) && !QUO_MUTANT(CLAIM_DELETED_EARLY)) {
        write_tombstone(c);
        return;
    }
    /* The retention is over, so the claim is deleted, below any new append with the same key. */
    struct quo_request request = {
        .type = QUO_REQUEST_DELETE,
        .naming = QUO_NAMED_SO,
        .version = quo_dot_removal(c->claim.version, now_ms),
        .key = quo_slice(key, quo_claim_key(c->name, &c->opid, key)),
    };
    submit_claim_closing_write(c, &request, on_claim_written);
}

/* Leftovers */

struct leftover {
    struct quo_job job;
    const struct quo_namespace *ns;
    struct quo_version version, sealed;
    size_t key_len;
    uint8_t key[QUO_TIMELINE_KEY_MAX];
};

static void release_leftover_deletion_job(struct quo_job *job)
{
    quo_scan_adjust_running_repairs(job->service, false);
}

static void on_leftover_deleted(void *context, const struct quo_response *response)
{
    (void)response; /* If it has failed, the next reader tries again. */
    quo_job_end(context);
}

static void submit_to_all_replicas(struct leftover *l, struct quo_request *request,
                                   quo_answer_fn *answer)
{
    const bool is_read = request->type == QUO_REQUEST_GET;

    request->ns = l->ns;
    request->collection = QUO_COLLECTION_TIMELINE;
    request->consistency = (struct quo_consistency){
        .level = is_read ? QUO_LEVEL_QUORUM : QUO_LEVEL_EVENTUAL,
        .n = l->ns->n,
        .r = is_read ? l->ns->n : 0,
        .w = is_read ? 0 : l->ns->n,
    };
    if (quo_job_submit(&l->job, request, answer, l) != QUO_OK)
        quo_job_end(&l->job);
}

static void delete_entry_if_unclaimed(void *context, const struct quo_response *response)
{
    struct leftover *l = context;
    struct quo_claim claim;

    (void)quo_claim_from_response(response, &claim);
    const struct quo_version shown = quo_claim_visible_entry_version(&claim);
    /* The entry stays if the read failed or the claim names it. It also stays while the claim is
     * above the seal: the claimed entry may then be missing, and readers show this one instead. */
    if ((response->verdict != QUO_VERDICT_FOUND && response->verdict != QUO_VERDICT_ABSENT) ||
        quo_version_equal(shown, l->version) || quo_version_compare(shown, l->sealed) > 0) {
        quo_job_end(&l->job);
        return;
    }
    /* The tombstone is new enough for replicas to accept, but older than a later restore of this
     * id. */
    struct quo_request request = {
        .type = QUO_REQUEST_DELETE,
        .naming = QUO_NAMED_SO,
        .version = quo_dot_removal(quo_version_max(l->sealed, response->gate),
                                   quo_service_now_ms(l->job.service)),
        .key = quo_slice(l->key, l->key_len),
    };
    submit_to_all_replicas(l, &request, on_leftover_deleted);
}

void quo_delete_leftover_entry(struct quo_service *service, const struct quo_namespace *ns,
                               struct quo_slice name, const struct quo_entry_id *id,
                               struct quo_version sealed)
{
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    struct quo_request read = {.type = QUO_REQUEST_GET,
                               .key = quo_slice(key, quo_claim_key(name, &id->opid, key))};
    struct quo_job *job = NULL;

    if (!quo_scan_may_repair(service) || QUO_MUTANT(LEFTOVER_KEPT) ||
        quo_job_new(service, sizeof(struct leftover), 0, QUO_TIMEOUT_DEFAULT_MS, &job) != QUO_OK)
        return;
    struct leftover *l = QUO_CONTAINER_OF(job, struct leftover, job);
    job->release = release_leftover_deletion_job;
    quo_scan_adjust_running_repairs(service, true);
    l->ns = ns;
    l->version = id->version;
    l->sealed = sealed;
    l->key_len = quo_entry_key(name, id, l->key);
    submit_to_all_replicas(l, &read, delete_entry_if_unclaimed);
}
