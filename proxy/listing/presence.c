/* Reads a collection until it finds a live record or reaches the end. */
#include "proxy/listing/presence.h"

#include "proxy/change/counter.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/listing/held.h"

struct presence {
    struct quo_job job;
    quo_presence_fn *answer;
    void *context;
    struct quo_presence_request request;
    struct quo_presence found;
    struct quo_version before; /* how far a timeline has been read */
    size_t after_len;          /* how far a set has been read */
    uint8_t after[QUO_KEY_MAX];
    uint8_t name[QUO_KEY_MAX];
};

static void answer_presence(struct presence *p, enum quo_verdict verdict, enum quo_status refusal)
{
    p->found.verdict = verdict;
    p->found.refusal = refusal;
    if (quo_job_answers(&p->job))
        p->answer(p->context, &p->found);
    quo_job_end(&p->job);
}

static enum quo_status read_next_page(struct presence *p);

/* After a page, answers if the result is known, and otherwise reads the next page. */
static void answer_or_read_next_page(struct presence *p, bool has_any, bool more)
{
    const enum quo_status status = !has_any && more ? read_next_page(p) : QUO_OK;

    if (status != QUO_OK)
        answer_presence(p, QUO_VERDICT_REFUSED, status);
    else if (has_any || !more)
        answer_presence(p, has_any ? QUO_VERDICT_FOUND : QUO_VERDICT_ABSENT, QUO_OK);
}

static void on_timeline_page(void *context, const struct quo_page_answer *page)
{
    struct presence *p = context;

    quo_job_then(&p->found.receipt, &page->receipt);
    p->before = page->before;
    if (page->verdict == QUO_VERDICT_FOUND)
        answer_or_read_next_page(p, page->count > 0, !quo_version_is_none(page->before));
    else
        answer_presence(p, page->verdict, page->refusal);
}

static void on_set_scan_page(void *context, const struct quo_scan_answer *page)
{
    struct presence *p = context;

    quo_job_then(&p->found.receipt, &page->receipt);
    if (page->verdict != QUO_VERDICT_FOUND) {
        answer_presence(p, page->verdict, page->refusal);
        return;
    }
    p->after_len = page->more ? page->upto.len : 0;
    if (page->more)
        memcpy(p->after, page->upto.data, page->upto.len);
    answer_or_read_next_page(p, page->count > 0, page->more);
}

static void on_counter_sum(void *context, const struct quo_sum_answer *answer)
{
    struct presence *p = context;

    p->found.receipt = answer->response->receipt;
    answer_presence(p, answer->response->verdict, answer->response->refusal);
}

static void on_counter_value(void *context, const struct quo_response *response)
{
    struct presence *p = context;
    enum quo_verdict verdict = response->verdict;
    int64_t value;

    p->found.receipt = response->receipt;
    if (verdict == QUO_VERDICT_FOUND && !quo_counter_parse(response->record.value, &value))
        verdict = QUO_VERDICT_ABSENT;
    answer_presence(p, verdict, response->refusal);
}

static enum quo_status read_timeline_entry(struct presence *p, const struct quo_consistency *want)
{
    const struct quo_page_request request = {
        .ns = p->request.ns,
        .name = p->request.name,
        .before = p->before,
        .limit = 1,
        .consistency = *want,
    };
    struct quo_job *job;

    return quo_service_page(p->job.service, &request, on_timeline_page, p, &job);
}

static enum quo_status read_counter_value(struct presence *p, const struct quo_consistency *want)
{
    const struct quo_request request = quo_list_make_key_read(p->request.ns, want, p->request.name);

    return quo_service_submit(p->job.service, &request, on_counter_value, p, NULL);
}

static enum quo_status read_next_page(struct presence *p)
{
    const struct quo_presence_request *of = &p->request;
    uint8_t bytes[2 + QUO_COLLECTION_NAME_MAX];
    struct quo_consistency want = of->consistency;

    want.timeout_ms = quo_job_left_ms(&p->job);
    if (of->collection == QUO_COLLECTION_NONE)
        return read_counter_value(p, &want);
    if (of->collection == QUO_COLLECTION_TIMELINE)
        return read_timeline_entry(p, &want);
    if (of->collection == QUO_COLLECTION_COUNTER) {
        const struct quo_sum_request sum = {.ns = of->ns, .name = of->name, .consistency = want};
        struct quo_job *job;
        return quo_service_sum_counter(p->job.service, &sum, on_counter_sum, p, &job);
    }
    const struct quo_slice prefix = quo_slice(bytes, quo_collection_prefix(of->name, bytes));
    const struct quo_scan_request request = {
        .ns = of->ns,
        .collection = of->collection,
        .partition =
            quo_map_partition(p->job.map, quo_collection_ns(of->ns->id, of->collection), prefix),
        .prefix = prefix,
        .after = quo_slice(p->after, p->after_len),
        .limit = 1,
        .consistency = want,
    };
    return quo_service_scan(p->job.service, &request, on_set_scan_page, p);
}

enum quo_status quo_service_check_collection_exists(struct quo_service *service,
                                                    const struct quo_presence_request *request,
                                                    quo_presence_fn *answer, void *context,
                                                    struct quo_job **ret_job)
{
    struct quo_job *job = NULL;
    enum quo_status status =
        quo_job_new(service, sizeof(struct presence), 0, request->consistency.timeout_ms, &job);

    if (status != QUO_OK)
        return status;
    struct presence *p = QUO_CONTAINER_OF(job, struct presence, job);
    p->answer = answer;
    p->context = context;
    p->request = *request;
    memcpy(p->name, request->name.data, request->name.len);
    p->request.name = quo_slice(p->name, request->name.len);
    return quo_job_started(job, read_next_page(p), ret_job);
}
