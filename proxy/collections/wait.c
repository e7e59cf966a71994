/* Reads of a timeline, set or counter that wait for a change of any of its records. */
#include <stdlib.h>

#include "proxy/collections/set.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/service/wait/job_wait.h"

/* What to watch: all that begins with the collection's prefix, which is written to `out`. The name
 * moves there. */
static struct quo_wait watch(struct quo_service *service, const struct quo_namespace *ns,
                             enum quo_collection collection, struct quo_slice *name, uint8_t *out)
{
    const size_t len = quo_collection_prefix(*name, out);

    *name = quo_slice(out + 2, name->len);
    return (struct quo_wait){
        .service = service,
        .ns = ns,
        .storage_ns = quo_collection_ns(ns->id, collection),
        .name = quo_slice(out, len),
        .reads_many = true,
    };
}

/* Timelines */

struct page_wait {
    struct quo_job_wait base;
    struct quo_page_request request;
    quo_page_news_fn *is_news;
    quo_page_fn *answer;
    void *context;
    uint8_t prefix[];
};

static void on_page(void *context, const struct quo_page_answer *page)
{
    struct page_wait *w = context;
    const bool has_seen = page->verdict == QUO_VERDICT_FOUND;
    uint64_t expires_ms = UINT64_MAX;

    for (uint32_t i = 0; has_seen && i < page->count; i++)
        expires_ms = QUO_MIN(expires_ms, page->entries[i].expires_ms);
    if (!quo_job_wait_answers(&w->base, has_seen, has_seen && w->is_news(w->context, page),
                              expires_ms))
        return;
    w->answer(w->context, page);
    free(w);
}

static enum quo_status read_page(struct quo_job_wait *base, struct quo_job **ret_job)
{
    struct page_wait *w = QUO_CONTAINER_OF(base, struct page_wait, base);

    return quo_service_page(base->wait.service, &w->request, on_page, w, ret_job);
}

enum quo_status quo_service_page_wait(struct quo_service *service,
                                      const struct quo_page_request *request, uint32_t wait_ms,
                                      quo_page_news_fn *is_news, quo_page_fn *answer, void *context,
                                      quo_ticket *ret_ticket)
{
    struct page_wait *w = malloc(sizeof *w + 2 + request->name.len);

    if (w == NULL)
        return QUO_NO_MEMORY;
    *w = (struct page_wait){
        .base.read = read_page,
        .request = *request,
        .is_news = is_news,
        .answer = answer,
        .context = context,
    };
    w->base.wait =
        watch(service, request->ns, QUO_COLLECTION_TIMELINE, &w->request.name, w->prefix);
    return quo_job_wait_begin(&w->base, wait_ms, ret_ticket);
}

/* Sets */

struct set_wait {
    struct quo_job_wait base;
    struct quo_set_list_request request;
    quo_set_news_fn *is_news;
    quo_set_list_fn *answer;
    void *context;
    uint8_t bytes[]; /* prefix, element and `after` */
};

static void on_set(void *context, const struct quo_set_list *list)
{
    struct set_wait *w = context;
    const bool has_seen = list->verdict == QUO_VERDICT_FOUND;

    if (!quo_job_wait_answers(&w->base, has_seen, has_seen && w->is_news(w->context, list),
                              UINT64_MAX))
        return;
    w->answer(w->context, list);
    free(w);
}

static enum quo_status read_set(struct quo_job_wait *base, struct quo_job **ret_job)
{
    struct set_wait *w = QUO_CONTAINER_OF(base, struct set_wait, base);

    return quo_service_set_list(base->wait.service, &w->request, on_set, w, ret_job);
}

enum quo_status quo_service_set_wait(struct quo_service *service,
                                     const struct quo_set_list_request *request, uint32_t wait_ms,
                                     quo_set_news_fn *is_news, quo_set_list_fn *answer,
                                     void *context, quo_ticket *ret_ticket)
{
    const size_t prefix_len = 2 + request->name.len;
    struct set_wait *w = malloc(sizeof *w + prefix_len + request->element.len + request->after.len);

    if (w == NULL)
        return QUO_NO_MEMORY;
    *w = (struct set_wait){
        .base.read = read_set,
        .request = *request,
        .is_news = is_news,
        .answer = answer,
        .context = context,
    };
    w->base.wait = watch(service, request->ns, QUO_COLLECTION_SET, &w->request.name, w->bytes);
    w->request.element = quo_slice_copy(w->bytes + prefix_len, request->element);
    w->request.after = quo_slice_copy(w->bytes + prefix_len + request->element.len, request->after);
    return quo_job_wait_begin(&w->base, wait_ms, ret_ticket);
}

/* Counters */

struct sum_wait {
    struct quo_job_wait base;
    struct quo_sum_request request;
    quo_sum_news_fn *is_news;
    quo_sum_fn *answer;
    void *context;
    uint8_t prefix[];
};

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    struct sum_wait *w = context;
    const enum quo_verdict verdict = answer->response->verdict;
    const bool has_seen = verdict == QUO_VERDICT_FOUND || verdict == QUO_VERDICT_ABSENT;

    if (!quo_job_wait_answers(&w->base, has_seen, has_seen && w->is_news(w->context, answer),
                              UINT64_MAX))
        return;
    w->answer(w->context, answer);
    free(w);
}

static enum quo_status read_sum(struct quo_job_wait *base, struct quo_job **ret_job)
{
    struct sum_wait *w = QUO_CONTAINER_OF(base, struct sum_wait, base);

    return quo_service_sum(base->wait.service, &w->request, on_sum, w, ret_job);
}

enum quo_status quo_service_sum_wait(struct quo_service *service,
                                     const struct quo_sum_request *request, uint32_t wait_ms,
                                     quo_sum_news_fn *is_news, quo_sum_fn *answer, void *context,
                                     quo_ticket *ret_ticket)
{
    struct sum_wait *w = malloc(sizeof *w + 2 + request->name.len);

    if (w == NULL)
        return QUO_NO_MEMORY;
    *w = (struct sum_wait){
        .base.read = read_sum,
        .request = *request,
        .is_news = is_news,
        .answer = answer,
        .context = context,
    };
    w->base.wait = watch(service, request->ns, QUO_COLLECTION_COUNTER, &w->request.name, w->prefix);
    return quo_job_wait_begin(&w->base, wait_ms, ret_ticket);
}
