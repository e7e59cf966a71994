/* A listener that arrives during a listing waits for the next one, because the running one may
 * already have passed a write that it must see. So only one listing runs for identical requests. */
#include "proxy/listing/shared.h"

struct quo_shared_list {
    struct quo_job job;
    struct quo_shared_list *next, **link; /* in the service's list of shared listings */
    struct quo_list_request request;
    uint32_t value_max;
    bool is_reading, is_beginning;
    struct quo_listener *now, *then; /* the listeners of the running and the next listing */
    uint8_t bytes[];                 /* prefix and `after` */
};

/* Listeners */

static void join(struct quo_listener **group, struct quo_listener *listener)
{
    listener->next = *group;
    listener->link = group;
    if (*group != NULL)
        (*group)->link = &listener->next;
    *group = listener;
}

void quo_listener_leave(struct quo_listener *listener)
{
    if (listener->link == NULL)
        return;
    *listener->link = listener->next;
    if (listener->next != NULL)
        listener->next->link = listener->link;
    listener->link = NULL;
}

/* Answers the listeners of the finished listing. They are taken off the list one by one, because a
 * callback may remove other listeners, or join the next listing. */
static void tell(struct quo_shared_list *s, const struct quo_list_answer *list)
{
    struct quo_listener *listener;

    while ((listener = s->now) != NULL) {
        quo_listener_leave(listener);
        listener->answer(listener->context, list);
    }
}

/* Listings */

static void go_on(struct quo_shared_list *s);

static void on_list(void *context, const struct quo_list_answer *list)
{
    struct quo_shared_list *s = context;

    tell(s, list);
    s->is_reading = false;
    if (!s->is_beginning)
        go_on(s);
}

static enum quo_status begin(struct quo_shared_list *s)
{
    struct quo_job *job;

    s->is_reading = s->is_beginning = true;
    const enum quo_status status =
        quo_service_list_sorted(s->job.service, &s->request, s->value_max, on_list, s, &job);
    s->is_beginning = false;
    return status;
}

static void go_on(struct quo_shared_list *s)
{
    while (!s->is_reading) {
        if (s->then == NULL) {
            quo_job_end(&s->job);
            return;
        }
        s->now = s->then;
        s->now->link = &s->now;
        s->then = NULL;
        if (begin(s) != QUO_OK) {
            s->is_reading = false;
            tell(s, NULL);
        }
    }
}

/* Creating and freeing */

static void release(struct quo_job *job)
{
    struct quo_shared_list *s = QUO_CONTAINER_OF(job, struct quo_shared_list, job);

    *s->link = s->next;
    if (s->next != NULL)
        s->next->link = s->link;
}

static enum quo_status make(struct quo_service *service, const struct quo_list_request *request,
                            uint32_t value_max, struct quo_shared_list **ret)
{
    struct quo_shared_list **first = quo_jobs_shared_lists(service);
    const size_t len = request->prefix.len + request->after.len;
    struct quo_job *job = NULL;
    const enum quo_status status = quo_job_new(service, sizeof(struct quo_shared_list) + len, 0,
                                               request->consistency.timeout_ms, &job);

    if (status != QUO_OK)
        return status;
    struct quo_shared_list *s = QUO_CONTAINER_OF(job, struct quo_shared_list, job);
    job->release = release;
    s->request = *request;
    s->request.prefix = quo_slice_copy(s->bytes, request->prefix);
    s->request.after = quo_slice_copy(s->bytes + request->prefix.len, request->after);
    s->value_max = value_max;
    s->next = *first;
    s->link = first;
    if (*first != NULL)
        (*first)->link = &s->next;
    *first = s;
    *ret = s;
    return QUO_OK;
}

static bool is_of(const struct quo_shared_list *s, const struct quo_list_request *request,
                  uint32_t value_max)
{
    const struct quo_list_request *own = &s->request;

    return own->ns == request->ns && own->collection == request->collection &&
           own->limit == request->limit && s->value_max == value_max &&
           own->consistency.level == request->consistency.level &&
           own->consistency.r == request->consistency.r &&
           own->consistency.fallback == request->consistency.fallback &&
           own->consistency.timeout_ms == request->consistency.timeout_ms &&
           quo_slice_equal(own->prefix, request->prefix) &&
           quo_slice_equal(own->after, request->after);
}

enum quo_status quo_service_list_shared(struct quo_service *service,
                                        const struct quo_list_request *request, uint32_t value_max,
                                        struct quo_listener *listener)
{
    struct quo_shared_list *s = *quo_jobs_shared_lists(service);

    while (s != NULL && !is_of(s, request, value_max))
        s = s->next;
    if (s != NULL) {
        join(&s->then, listener);
        return QUO_OK;
    }
    enum quo_status status = make(service, request, value_max, &s);
    if (status != QUO_OK)
        return status;
    join(&s->now, listener);
    status = begin(s);
    if (status != QUO_OK) {
        quo_listener_leave(listener);
        quo_job_end(&s->job);
        return status;
    }
    go_on(s);
    return QUO_OK;
}
