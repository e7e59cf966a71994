/* Listings that wait for a change. */
#include <stdlib.h>

#include "proxy/listing/shared.h"
#include "proxy/service/wait/job_wait.h"

struct list_wait {
    struct quo_job_wait base;
    struct quo_listener listener;
    struct quo_list_request request;
    uint32_t value_max;
    quo_list_news_fn *is_news;
    quo_list_fn *answer;
    void *context;
    uint8_t bytes[]; /* prefix and `after` */
};

static uint64_t first_end(const struct quo_list_answer *list)
{
    uint64_t expires_ms = UINT64_MAX;

    for (uint32_t i = 0; i < list->count; i++)
        expires_ms = QUO_MIN(expires_ms, list->keys[i].expires_ms);
    return expires_ms;
}

static void on_list(void *context, const struct quo_list_answer *list)
{
    struct list_wait *w = context;

    if (list == NULL) { /* who waits anyway can wait for room */
        quo_wait_hold(&w->base.wait, false, 0);
        return;
    }
    const bool has_seen = list->verdict == QUO_VERDICT_FOUND;
    if (!quo_job_wait_answers(&w->base, has_seen, has_seen && w->is_news(w->context, list),
                              first_end(list)))
        return;
    w->answer(w->context, list);
    free(w);
}

static enum quo_status read_page(struct quo_job_wait *base, struct quo_job **ret_job)
{
    struct list_wait *w = QUO_CONTAINER_OF(base, struct list_wait, base);

    *ret_job = NULL;
    return quo_service_list_shared(base->wait.service, &w->request, w->value_max, &w->listener);
}

static void give_up(struct quo_job_wait *base)
{
    quo_listener_leave(&QUO_CONTAINER_OF(base, struct list_wait, base)->listener);
}

static struct list_wait *make(const struct quo_list_request *request)
{
    const size_t prefix_len = request->prefix.len, after_len = request->after.len;
    struct list_wait *w = malloc(sizeof *w + prefix_len + after_len);

    if (w == NULL)
        return NULL;
    *w = (struct list_wait){.request = *request};
    if (prefix_len > 0)
        memcpy(w->bytes, request->prefix.data, prefix_len);
    if (after_len > 0)
        memcpy(w->bytes + prefix_len, request->after.data, after_len);
    w->request.prefix = quo_slice(w->bytes, prefix_len);
    w->request.after = quo_slice(w->bytes + prefix_len, after_len);
    return w;
}

enum quo_status quo_service_list_wait(struct quo_service *service,
                                      const struct quo_list_request *request, uint32_t value_max,
                                      uint32_t wait_ms, quo_list_news_fn *news, quo_list_fn *answer,
                                      void *context, quo_ticket *ret_ticket)
{
    struct list_wait *w = make(request);

    if (w == NULL)
        return QUO_NO_MEMORY;
    w->base.read = read_page;
    w->base.give_up = give_up;
    w->listener = (struct quo_listener){.answer = on_list, .context = w};
    w->base.wait = (struct quo_wait){
        .service = service,
        .ns = request->ns,
        .storage_ns = request->ns->id,
        .name = w->request.prefix,
        .is_prefix = true,
        .reads_many = true,
    };
    w->value_max = value_max;
    w->is_news = news;
    w->answer = answer;
    w->context = context;
    return quo_job_wait_begin(&w->base, wait_ms, ret_ticket);
}
