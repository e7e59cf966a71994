/* [Q10] Takes one of the three steps that erase a deleted counter. Everything is done at level all:
 *
 *   scan ──▶ sum it ──▶ stamp ──▶ blank each slot       if a slot is not blank
 *        ──▶ stamp ──▶ delete each mark and correction  or else, if there is one besides the stamp
 *        ──▶ delete each slot ──▶ delete the stamp      or else
 */
#include "proxy/collections/erasure.h"

#include "api/shared/rpc/deferred.h"
#include "proxy/collections/sum.h"
#include "quorate/testpoints.h"

#define KEY_MAX QUO_DEFERRED_KEY_MAX

/* Each step works on the first of these that the counter has. */
enum remnant_type { USED_SLOT, MARK_OR_CORRECTION, BLANK_SLOT, REMNANT_TYPES };

struct remnant {
    struct remnant *next;
    struct quo_version last_key; /* A slot has remembered keys up to this moment. */
    size_t suffix_len;
    uint8_t suffix[QUO_DEFERRED_KEY_SUFFIX]; /* Its key has this after the counter's prefix. */
};

struct erasure {
    struct quo_job job;
    quo_answer_fn *answer;
    void *context;
    const struct quo_namespace *ns;
    struct quo_version sealed; /* This is the seal at the first page. */
    struct remnant *remnants[REMNANT_TYPES];
    enum remnant_type step;
    size_t prefix_len;
    uint8_t prefix[2 + QUO_COLLECTION_NAME_MAX];
};

static struct quo_slice prefix_of(const struct erasure *e)
{
    return quo_slice(e->prefix, e->prefix_len);
}

static struct quo_consistency want_all(const struct erasure *e, bool writes)
{
    const uint8_t n = e->ns->n, w = writes ? n : 0;

    return (struct quo_consistency){.level = QUO_LEVEL_ALL,
                                    .n = n,
                                    .r = n,
                                    .w = w,
                                    .dw = w,
                                    .timeout_ms = quo_job_left_ms(&e->job)};
}

static void finish(struct erasure *e, enum quo_verdict verdict)
{
    const struct quo_response response = {.verdict = verdict,
                                          .elapsed_us = quo_job_elapsed_us(&e->job)};

    if (quo_job_answers(&e->job))
        e->answer(e->context, &response);
    quo_job_end(&e->job);
}

/* Writing */

/* Writes the slot, or a tombstone if it is NULL. Without a version, it takes one from the clock. */
static void write_record(struct erasure *e, struct quo_slice key, const struct quo_slot *slot,
                         struct quo_version version, quo_answer_fn *answer)
{
    uint8_t value[QUO_SLOT_HEADER_MAX];
    struct quo_request request = {
        .type = slot != NULL ? QUO_REQUEST_PUT : QUO_REQUEST_DELETE,
        .ns = e->ns,
        .collection = QUO_COLLECTION_COUNTER,
        .key = key,
        .naming = quo_version_is_none(version) ? QUO_NAMED_BY_KEY : QUO_NAMED_SO,
        .version = version,
        .consistency = want_all(e, true),
        .is_upkeep = true,
        .is_for_delete = slot != NULL,
    };

    if (slot != NULL) {
        quo_slot_encode(slot, value);
        request.write.value = quo_slice(value, quo_slot_size(slot));
    }
    if (quo_mono_us(e->job.env) >= e->job.deadline_us ||
        quo_job_submit(&e->job, &request, answer, e) != QUO_OK)
        finish(e, QUO_VERDICT_UNAVAILABLE);
}

/* Every record that the scan has missed has a higher hlc than the seal, and so beats this. */
static struct quo_version version_of_step(const struct erasure *e)
{
    return QUO_MUTANT(ERASURE_BY_CLOCK) ? QUO_VERSION_NONE : (struct quo_version){e->sealed.hlc, 1};
}

static void on_last_write(void *context, const struct quo_response *response)
{
    finish(context, response->verdict);
}

static void on_write(void *context, const struct quo_response *response);

static void replace_next_remnant(struct erasure *e)
{
    const struct remnant *remnant = e->remnants[e->step];
    uint8_t key[KEY_MAX];

    if (remnant != NULL) {
        const struct quo_slot blank = {.keyed_from = remnant->last_key,
                                       .generation = e->sealed.hlc};
        e->remnants[e->step] = remnant->next;
        memcpy(key, e->prefix, e->prefix_len);
        memcpy(key + e->prefix_len, remnant->suffix, remnant->suffix_len);
        write_record(e, quo_slice(key, e->prefix_len + remnant->suffix_len),
                     e->step == USED_SLOT ? &blank : NULL, version_of_step(e), on_write);
    } else if (e->step == BLANK_SLOT) {
        write_record(e, quo_slot_mark_key(prefix_of(e), 0, key), NULL, version_of_step(e),
                     on_last_write);
    } else {
        finish(e, QUO_VERDICT_WRITTEN);
    }
}

static void on_write(void *context, const struct quo_response *response)
{
    if (response->verdict == QUO_VERDICT_WRITTEN)
        replace_next_remnant(context);
    else
        finish(context, response->verdict);
}

/* The stamp has a version from the clock, so the next step waits for a grace period. */
static void write_stamp(struct erasure *e)
{
    uint8_t key[KEY_MAX];

    write_record(e, quo_slot_mark_key(prefix_of(e), 0, key), &(struct quo_slot){0},
                 QUO_VERSION_NONE, on_write);
}

/* Deciding */

static void on_sum(void *context, const struct quo_sum_answer *sum)
{
    const enum quo_verdict verdict = sum->response->verdict;

    if (verdict == QUO_VERDICT_ABSENT || QUO_MUTANT(LIVE_COUNTER_ERASED))
        write_stamp(context);
    else
        finish(context, verdict == QUO_VERDICT_FOUND ? QUO_VERDICT_WRITTEN : verdict);
}

static void begin_step(struct erasure *e)
{
    const struct quo_sum_request sum = {
        .ns = e->ns, .name = quo_collection_name(prefix_of(e)), .consistency = want_all(e, false)};
    struct quo_job *job;

    while (e->step < BLANK_SLOT && e->remnants[e->step] == NULL)
        e->step++;
    if (e->step == BLANK_SLOT)
        replace_next_remnant(e);
    else if (e->step == MARK_OR_CORRECTION)
        write_stamp(e);
    else if (quo_service_sum_counter(e->job.service, &sum, on_sum, e, &job) != QUO_OK)
        finish(e, QUO_VERDICT_UNAVAILABLE);
}

/* Returns REMNANT_TYPES if the record keeps the counter from being erased now. */
static enum remnant_type classify(const struct erasure *e, const struct quo_scan_item *item,
                                  struct quo_version *ret_last_key)
{
    const uint32_t id = quo_collection_ns(e->ns->id, QUO_COLLECTION_COUNTER);
    const size_t suffix_len = item->key.len - e->prefix_len;
    struct quo_slot slot;

    if (suffix_len == QUO_MARK_KEY_SUFFIX ||
        quo_deferred_add_type_of_key(id, item->key) == QUO_DEFERRED_CORRECTION)
        return MARK_OR_CORRECTION;
    if (suffix_len != QUO_SLOT_KEY_SUFFIX || quo_slot_of_record(item->record, &slot) != QUO_OK)
        return REMNANT_TYPES;
    if (quo_slot_is_blank(&slot))
        return BLANK_SLOT;
    *ret_last_key = quo_slot_last(&slot);
    /* The gate must have shut out every repetition of an addition that the slot remembers. */
    const uint64_t kept_ms = quo_version_ms(*ret_last_key) + e->ns->retention_s * UINT64_C(1000);
    return kept_ms <= quo_version_ms(e->sealed) ? USED_SLOT : REMNANT_TYPES;
}

/* Returns false if no step can be taken now. */
static bool keep_remnant(struct erasure *e, const struct quo_scan_item *item)
{
    uint8_t key[KEY_MAX];

    if (quo_version_compare(item->version, e->sealed) > 0 && !QUO_MUTANT(ERASURE_UNSEALED))
        return false;
    if ((item->flags & QUO_RECORD_TOMBSTONE) != 0 ||
        quo_slice_equal(item->key, quo_slot_mark_key(prefix_of(e), 0, key)))
        return true;
    struct quo_version last_key = QUO_VERSION_NONE;
    const enum remnant_type type = classify(e, item, &last_key);
    struct remnant *remnant =
        type != REMNANT_TYPES ? quo_job_alloc(&e->job, sizeof *remnant) : NULL;
    if (remnant == NULL)
        return false;
    *remnant = (struct remnant){.next = e->remnants[type],
                                .last_key = last_key,
                                .suffix_len = item->key.len - e->prefix_len};
    memcpy(remnant->suffix, item->key.data + e->prefix_len, remnant->suffix_len);
    e->remnants[type] = remnant;
    return true;
}

static enum quo_status scan_page(struct erasure *e, struct quo_slice after);

static void on_page(void *context, const struct quo_scan_answer *page)
{
    struct erasure *e = context;

    if (page->verdict != QUO_VERDICT_FOUND) {
        finish(e, page->verdict);
        return;
    }
    if (quo_version_is_none(e->sealed))
        e->sealed = page->sealed;
    /* A partition has no seal while it moves. */
    bool is_due =
        !quo_version_is_none(page->sealed) && quo_version_compare(page->sealed, e->sealed) >= 0;
    for (uint32_t i = 0; i < page->count && is_due; i++)
        is_due = keep_remnant(e, &page->items[i]);
    if (!is_due)
        finish(e, QUO_VERDICT_WRITTEN);
    else if (!page->more)
        begin_step(e);
    else if (scan_page(e, page->upto) != QUO_OK)
        finish(e, QUO_VERDICT_UNAVAILABLE);
}

/* A tombstone that some replica lacks is shown, so that the next step waits for it too. */
static enum quo_status scan_page(struct erasure *e, struct quo_slice after)
{
    const uint32_t id = quo_collection_ns(e->ns->id, QUO_COLLECTION_COUNTER);
    const struct quo_scan_request request = {
        .ns = e->ns,
        .collection = QUO_COLLECTION_COUNTER,
        .partition = quo_map_partition(e->job.map, id, prefix_of(e)),
        .prefix = prefix_of(e),
        .after = after,
        .limit = QUO_SCAN_COUNT_MAX,
        .value_max = QUO_SLOT_RECORD_MAX,
        .acks = e->ns->n,
        .consistency = want_all(e, false),
    };

    return quo_service_scan(e->job.service, &request, on_page, e);
}

bool quo_service_erase_counter(struct quo_service *service, const struct quo_namespace *ns,
                               struct quo_slice key, quo_answer_fn *answer, void *context)
{
    struct quo_job *job = NULL, *started = NULL;

    QUO_REQUIRE(key.len > 2 && key.len <= 2 + QUO_COLLECTION_NAME_MAX);
    if (quo_job_new(service, sizeof(struct erasure), 0, QUO_EXCHANGE_TIMEOUT_MS, &job) != QUO_OK)
        return false;
    struct erasure *e = QUO_CONTAINER_OF(job, struct erasure, job);
    e->answer = answer;
    e->context = context;
    e->ns = ns;
    e->prefix_len = quo_slice_copy(e->prefix, key).len;
    return quo_job_started(job, scan_page(e, quo_slice(NULL, 0)), &started) == QUO_OK;
}
