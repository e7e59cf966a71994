/* Scans a counter's slots page by page and adds them up, subtracting the amounts that their marks
 * record as deleted. The marks sort before the slots. */
#include "proxy/collections/sum.h"

#include <stdlib.h>

#include "quorate/testpoints.h"

#define KEY_MAX (2 + QUO_COLLECTION_NAME_MAX + QUO_MARK_KEY_SUFFIX)

struct mark {
    uint64_t replica;
    struct quo_slot deleted;
};

struct summing {
    struct quo_job job;
    quo_sum_fn *answer;
    void *context;
    const struct quo_namespace *ns;
    uint16_t partition;
    struct quo_consistency want;
    bool has_any; /* slots were seen that are not deleted */
    struct mark *marks;
    uint32_t mark_count;
    struct quo_response response;
    struct quo_sum_answer found;
    size_t prefix_len, after_len;
    uint8_t prefix[2 + QUO_COLLECTION_NAME_MAX];
    uint8_t after[KEY_MAX];
};

static void release(struct quo_job *job)
{
    free(QUO_CONTAINER_OF(job, struct summing, job)->marks);
}

static void finish(struct summing *s, enum quo_verdict verdict, enum quo_status refusal)
{
    quo_job_fail(&s->response, verdict, QUO_NOT_APPLIED, refusal);
    s->response.receipt.level = s->want.level;
    s->response.elapsed_us = quo_job_elapsed_us(&s->job);
    s->found.response = &s->response;
    if (quo_job_answers(&s->job))
        s->answer(s->context, &s->found);
    quo_job_end(&s->job);
}

static enum quo_status take_mark(struct summing *s, uint64_t replica, const struct quo_slot *mark)
{
    struct mark *marks = quo_job_hold(&s->job, sizeof *marks)
                             ? realloc(s->marks, (s->mark_count + 1) * sizeof *marks)
                             : NULL;

    if (marks == NULL)
        return QUO_NO_MEMORY;
    s->marks = marks;
    marks[s->mark_count++] = (struct mark){replica, *mark};
    return QUO_OK;
}

static void take_slot(struct summing *s, uint64_t replica, const struct quo_slot *slot)
{
    for (uint32_t i = 0; i < s->mark_count && !QUO_MUTANT(MARK_IGNORED); i++) {
        if (s->marks[i].replica != replica)
            continue;
        if (quo_slot_is_deleted(slot, &s->marks[i].deleted))
            return;
        /* The mark is subtracted in two steps, because INT64_MIN cannot be negated. */
        quo_slot_sum_add(&s->found.sum, -1 - quo_slot_value(&s->marks[i].deleted));
        quo_slot_sum_add(&s->found.sum, 1);
    }
    quo_slot_sum_add(&s->found.sum, quo_slot_value(slot));
    s->has_any = true;
}

/* Returns QUO_CORRUPT if a record is neither a slot nor a mark. */
static enum quo_status take_slots(struct summing *s, const struct quo_scan_answer *page)
{
    enum quo_status status = page->more && page->upto.len > KEY_MAX ? QUO_CORRUPT : QUO_OK;

    for (uint32_t i = 0; i < page->count && status == QUO_OK; i++) {
        const struct quo_scan_item *item = &page->items[i];
        const size_t suffix = item->key.len - s->prefix_len;
        struct quo_slot slot;

        if ((suffix != QUO_SLOT_KEY_SUFFIX && suffix != QUO_MARK_KEY_SUFFIX) ||
            item->record.len == 0 || quo_slot_of_record(item->record, &slot) != QUO_OK)
            return QUO_CORRUPT;
        const uint64_t replica = quo_get_u64(item->key.data + item->key.len - QUO_SLOT_KEY_SUFFIX);
        if (suffix == QUO_MARK_KEY_SUFFIX)
            status = take_mark(s, replica, &slot);
        else
            take_slot(s, replica, &slot);
        s->found.newest = QUO_MAX(s->found.newest, item->version.hlc);
    }
    return status;
}

static enum quo_status scan(struct summing *s);

static void on_scan(void *context, const struct quo_scan_answer *page)
{
    struct summing *s = context;

    if (page->verdict != QUO_VERDICT_FOUND) {
        s->response.receipt = page->receipt;
        finish(s, page->verdict, page->refusal);
        return;
    }
    quo_job_then(&s->response.receipt, &page->receipt);
    quo_job_lower(&s->want, &page->receipt);
    enum quo_status status = take_slots(s, page);
    if (status != QUO_OK) {
        finish(s, QUO_VERDICT_REFUSED, status);
        return;
    }
    if (page->more) {
        s->after_len = page->upto.len;
        memcpy(s->after, page->upto.data, page->upto.len);
        status = scan(s);
        if (status != QUO_OK)
            finish(s, QUO_VERDICT_REFUSED, status);
        return;
    }
    finish(s, s->has_any ? QUO_VERDICT_FOUND : QUO_VERDICT_ABSENT, QUO_OK);
}

static enum quo_status scan(struct summing *s)
{
    struct quo_scan_request request = {
        .ns = s->ns,
        .collection = QUO_COLLECTION_COUNTER,
        .partition = s->partition,
        .prefix = quo_slice(s->prefix, s->prefix_len),
        .after = quo_slice(s->after, s->after_len),
        .limit = QUO_SCAN_COUNT_MAX,
        .value_max = QUO_SLOT_RECORD_MAX,
        .consistency = s->want,
    };

    request.consistency.timeout_ms = quo_job_left_ms(&s->job);
    return quo_service_scan(s->job.service, &request, on_scan, s);
}

enum quo_status quo_service_sum(struct quo_service *service, const struct quo_sum_request *request,
                                quo_sum_fn *answer, void *context, struct quo_job **ret_job)
{
    const uint32_t id = quo_collection_ns(request->ns->id, QUO_COLLECTION_COUNTER);
    struct quo_job *job = NULL;
    const enum quo_status status =
        quo_job_new(service, sizeof(struct summing), 0, request->consistency.timeout_ms, &job);

    if (status != QUO_OK)
        return status;
    struct summing *s = QUO_CONTAINER_OF(job, struct summing, job);
    job->release = release;
    s->answer = answer;
    s->context = context;
    s->ns = request->ns;
    s->want = request->consistency;
    s->prefix_len = quo_collection_prefix(request->name, s->prefix);
    s->partition = quo_map_partition(job->map, id, quo_slice(s->prefix, s->prefix_len));
    quo_job_begin(job, ret_job);
    return quo_job_begun(ret_job, scan(s));
}
