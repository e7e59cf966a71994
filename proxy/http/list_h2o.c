#include "proxy/http/answer/answer_list.h"
#include "proxy/http/server_h2o.h"
#include "proxy/listing/names.h"

static void on_answer(void *context, const struct quo_list_answer *list)
{
    struct quo_http_exchange *exchange = context;
    struct quo_http *http = exchange->http;
    struct quo_text text = {0};

    if (!quo_http_exchange_resume(exchange))
        return;
    quo_http_exchange_note(exchange, &list->receipt);
    struct quo_answer_facts facts = quo_http_exchange_facts(exchange);
    quo_answer_list(&exchange->operation, list, http->options.map, &facts, &text, &http->answer);
    if (exchange->in_session) {
        /* What the session writes is above all that it was shown. */
        quo_token_raise(&exchange->token, list->newest.hlc);
        quo_answer_add_token(&http->answer, &exchange->token, http->options.secret);
    }
    quo_http_exchange_respond(exchange);
    quo_text_free(&text);
}

static struct quo_list_request request_of(const struct quo_operation *operation)
{
    return (struct quo_list_request){
        .ns = operation->ns,
        .prefix = operation->key,
        .end = operation->partitions.end,
        .limit = operation->limit,
        .consistency = operation->consistency,
    };
}

/* Of a listing whose order nobody has asked for: nodes of earlier releases know none, so then it
 * goes partition by partition, in the time that is left. */
static void on_sorted(void *context, const struct quo_list_answer *list)
{
    struct quo_http_exchange *exchange = context;
    const bool has_failed =
        list->verdict == QUO_VERDICT_UNAVAILABLE || list->verdict == QUO_VERDICT_REFUSED;
    const uint64_t elapsed_ms = list->elapsed_us / 1000;

    if (!has_failed || exchange->request == NULL ||
        elapsed_ms >= exchange->operation.consistency.timeout_ms) {
        on_answer(context, list);
        return;
    }
    struct quo_list_request request = request_of(&exchange->operation);
    request.consistency.timeout_ms -= (uint32_t)elapsed_ms;
    struct quo_job *job = NULL;
    const enum quo_status status =
        quo_service_list(exchange->http->options.service, &request, 0, on_answer, exchange, &job);
    quo_http_exchange_begun(exchange, status, job, 0);
}

static uint32_t value_max_of(const struct quo_wish *wish)
{
    return wish->wants_values ? QUO_PAGE_VALUE_MAX + QUO_RECORD_OVERHEAD_MAX : 0;
}

static bool is_news(void *context, const struct quo_list_answer *list)
{
    const struct quo_http_exchange *exchange = context;

    /* What was asked went with the request. */
    return exchange->request == NULL || quo_answer_list_is_news(&exchange->operation, list);
}

/* Begins a listing in the order of keys. */
static void begin_sorted(struct quo_http_exchange *exchange, const struct quo_list_request *request,
                         const struct quo_wish *wish)
{
    struct quo_http *http = exchange->http;
    struct quo_service *service = http->options.service;
    const uint32_t value_max = value_max_of(wish);
    struct quo_job *job = NULL;
    quo_ticket ticket = 0;
    enum quo_status status;

    if (wish->wait_ms > 0 && !http->draining)
        status = quo_service_list_wait(service, request, value_max, wish->wait_ms, is_news,
                                       on_answer, exchange, &ticket);
    else
        status = quo_service_list_sorted(service, request, value_max,
                                         wish->wants_order ? on_answer : on_sorted, exchange, &job);
    quo_http_exchange_begun(exchange, status, job, ticket);
}

static void begin_names(struct quo_http_exchange *exchange, struct quo_list_request *request,
                        const struct quo_wish *wish)
{
    struct quo_job *job = NULL;

    request->collection = wish->listed;
    const enum quo_status status =
        quo_service_names(exchange->http->options.service, request, on_answer, exchange, &job);
    quo_http_exchange_begun(exchange, status, job, 0);
}

void quo_list_begin(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                    const struct quo_wish *wish)
{
    struct quo_job *job = NULL;

    if (!quo_http_exchange_admit(exchange, input, wish))
        return;
    exchange->operation = quo_operation_of(wish);
    quo_http_exchange_keep_conditions(exchange, input);
    exchange->operation.if_match = quo_slice(NULL, 0); /* which is for writes */
    exchange->operation.key =
        quo_http_exchange_keep(exchange->request, quo_slice(wish->key, wish->key_len));
    struct quo_list_request request = request_of(&exchange->operation);
    request.partition = wish->place.partition;
    request.after = quo_slice(wish->place.after, wish->place.after_len);
    quo_http_exchange_wait(exchange);
    if (wish->route != QUO_ROUTE_LIST) {
        begin_names(exchange, &request, wish);
        return;
    }
    if (wish->place.is_sorted) {
        begin_sorted(exchange, &request, wish);
        return;
    }
    const enum quo_status status = quo_service_list(exchange->http->options.service, &request,
                                                    value_max_of(wish), on_answer, exchange, &job);
    quo_http_exchange_begun(exchange, status, job, 0);
}
