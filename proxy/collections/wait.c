/* Reads of a timeline, set or counter that wait for a change of any of its records. */
#include <stdlib.h>

#include "proxy/collections/set.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/service/wait/waits.h"

/* Watches all keys with the collection's prefix. The prefix is written to `out`, and *name is
 * changed to point to the copy of the name within it. */
static void watch_collection(struct quo_wait *wait, const struct quo_namespace *ns,
                             enum quo_collection collection, struct quo_slice *name, uint8_t *out)
{
    wait->ns = ns;
    wait->storage_ns = quo_collection_ns(ns->id, collection);
    wait->name = quo_slice(out, quo_collection_prefix(*name, out));
    wait->reads_many = true;
    *name = quo_slice(out + 2, name->len);
}

/* Timelines */

struct page_wait {
    struct quo_wait wait;
    struct quo_page_request request;
    quo_page_news_fn *is_news;
    quo_page_fn *answer;
    uint32_t fitting; /* So many entries fitted into the last whole page. */
    uint8_t prefix[];
};

static void on_timeline_page_read(void *context, const struct quo_page_answer *page)
{
    struct page_wait *w = context;
    const bool has_seen = page->verdict == QUO_VERDICT_FOUND;
    uint64_t expires_ms = UINT64_MAX;

    for (uint32_t i = 0; has_seen && i < page->count; i++) {
        expires_ms = QUO_MIN(expires_ms, page->entries[i].expires_ms);
        w->wait.read_bytes += (uint32_t)page->entries[i].record.len;
        w->wait.lacks_values |= page->entries[i].is_left_out;
    }
    if (w->wait.record_max != UINT32_MAX)
        w->wait.lacks_values |= w->fitting < w->request.limit;
    else if (has_seen)
        w->fitting =
            page->count > 0 && !quo_version_is_none(page->before) ? page->count : w->request.limit;
    if (!quo_wait_end_or_reschedule(&w->wait, has_seen,
                                    has_seen && w->is_news(w->wait.context, page),
                                    quo_wait_ms_until_expiry(&w->wait, expires_ms)))
        return;
    w->answer(w->wait.context, page);
    free(w);
}

static enum quo_status read_timeline_page(struct quo_wait *wait, struct quo_begun *ret)
{
    struct page_wait *w = QUO_CONTAINER_OF(wait, struct page_wait, wait);
    struct quo_page_request request = w->request;

    if (wait->record_max != UINT32_MAX) {
        /* Without values more entries would fit, and the longer page would look like news. */
        request.limit = w->fitting;
        request.record_max = QUO_MAX(wait->record_max, QUO_INLINE_READ_MAX);
    }
    return quo_service_page(wait->service, &request, on_timeline_page_read, w, &ret->job);
}

enum quo_status quo_service_long_poll_timeline(struct quo_service *service,
                                               const struct quo_page_request *request,
                                               uint32_t wait_ms, quo_page_news_fn *is_news,
                                               quo_page_fn *answer, void *context,
                                               quo_ticket *ret_ticket)
{
    struct page_wait *w = malloc(sizeof *w + 2 + request->name.len);

    if (w == NULL)
        return QUO_NO_MEMORY;
    *w = (struct page_wait){
        .wait = {.read = read_timeline_page, .context = context, .service = service},
        .request = *request,
        .fitting = request->limit,
        .is_news = is_news,
        .answer = answer};
    watch_collection(&w->wait, request->ns, QUO_COLLECTION_TIMELINE, &w->request.name, w->prefix);
    return quo_wait_begin_long_poll(&w->wait, wait_ms, ret_ticket);
}

/* Sets */

struct set_wait {
    struct quo_wait wait;
    struct quo_set_list_request request;
    quo_set_news_fn *is_news;
    quo_set_list_fn *answer;
    uint8_t bytes[]; /* prefix, element and `after` */
};

static void on_set_read(void *context, const struct quo_set_list *list)
{
    struct set_wait *w = context;
    const bool has_seen = list->verdict == QUO_VERDICT_FOUND;

    w->wait.read_bytes = (uint32_t)list->elements.len;
    if (!quo_wait_end_or_reschedule(&w->wait, has_seen,
                                    has_seen && w->is_news(w->wait.context, list), 0))
        return;
    w->answer(w->wait.context, list);
    free(w);
}

static enum quo_status read_set(struct quo_wait *wait, struct quo_begun *ret)
{
    struct set_wait *w = QUO_CONTAINER_OF(wait, struct set_wait, wait);

    return quo_service_set_list(wait->service, &w->request, on_set_read, w, &ret->job);
}

enum quo_status quo_service_long_poll_set(struct quo_service *service,
                                          const struct quo_set_list_request *request,
                                          uint32_t wait_ms, quo_set_news_fn *is_news,
                                          quo_set_list_fn *answer, void *context,
                                          quo_ticket *ret_ticket)
{
    const size_t prefix_len = 2 + request->name.len;
    struct set_wait *w = malloc(sizeof *w + prefix_len + request->element.len + request->after.len);

    if (w == NULL)
        return QUO_NO_MEMORY;
    *w = (struct set_wait){.wait = {.read = read_set, .context = context, .service = service},
                           .request = *request,
                           .is_news = is_news,
                           .answer = answer};
    watch_collection(&w->wait, request->ns, QUO_COLLECTION_SET, &w->request.name, w->bytes);
    w->request.element = quo_slice_copy(w->bytes + prefix_len, request->element);
    w->request.after = quo_slice_copy(w->bytes + prefix_len + request->element.len, request->after);
    return quo_wait_begin_long_poll(&w->wait, wait_ms, ret_ticket);
}

/* Counters */

struct sum_wait {
    struct quo_wait wait;
    struct quo_sum_request request;
    quo_sum_news_fn *is_news;
    quo_sum_fn *answer;
    uint8_t prefix[];
};

static void on_counter_read(void *context, const struct quo_sum_answer *answer)
{
    struct sum_wait *w = context;
    const enum quo_verdict verdict = answer->response->verdict;
    const bool has_seen = verdict == QUO_VERDICT_FOUND || verdict == QUO_VERDICT_ABSENT;

    if (!quo_wait_end_or_reschedule(&w->wait, has_seen,
                                    has_seen && w->is_news(w->wait.context, answer), 0))
        return;
    w->answer(w->wait.context, answer);
    free(w);
}

static enum quo_status read_counter_sum(struct quo_wait *wait, struct quo_begun *ret)
{
    struct sum_wait *w = QUO_CONTAINER_OF(wait, struct sum_wait, wait);

    return quo_service_sum_counter(wait->service, &w->request, on_counter_read, w, &ret->job);
}

enum quo_status quo_service_long_poll_counter(struct quo_service *service,
                                              const struct quo_sum_request *request,
                                              uint32_t wait_ms, quo_sum_news_fn *is_news,
                                              quo_sum_fn *answer, void *context,
                                              quo_ticket *ret_ticket)
{
    struct sum_wait *w = malloc(sizeof *w + 2 + request->name.len);

    if (w == NULL)
        return QUO_NO_MEMORY;
    *w = (struct sum_wait){
        .wait = {.read = read_counter_sum, .context = context, .service = service},
        .request = *request,
        .is_news = is_news,
        .answer = answer};
    watch_collection(&w->wait, request->ns, QUO_COLLECTION_COUNTER, &w->request.name, w->prefix);
    return quo_wait_begin_long_poll(&w->wait, wait_ms, ret_ticket);
}
