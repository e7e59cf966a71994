/* Reads of counters of kind crdt, which are the sum of their slots. */
#include "proxy/collections/sum.h"
#include "proxy/http/server_h2o.h"

static void on_sum(void *context, const struct quo_sum_answer *found)
{
    struct quo_http_exchange *exchange = context;
    struct quo_http *http = exchange->http;

    if (!quo_http_exchange_resume(exchange))
        return;
    quo_http_exchange_note(exchange, &found->response->receipt);
    const struct quo_answer_facts facts = quo_http_exchange_facts(exchange);
    quo_answer_sum(&exchange->operation, found->response, &found->sum, http->options.map, &facts,
                   &http->answer);
    if (exchange->in_session) {
        quo_token_raise(&exchange->token, found->newest);
        quo_answer_add_token(&http->answer, &exchange->token, http->options.secret);
    }
    quo_http_exchange_respond(exchange);
}

static bool is_news(void *context, const struct quo_sum_answer *found)
{
    const struct quo_http_exchange *exchange = context;

    /* What was asked went with the request. */
    return exchange->request == NULL ||
           quo_answer_sum_is_news(&exchange->operation, found->response, &found->sum);
}

void quo_counter_begin(struct quo_http_exchange *exchange, const struct quo_wish *wish)
{
    struct quo_service *service = exchange->http->options.service;
    const struct quo_sum_request request = {
        .ns = wish->ns,
        .name = quo_slice(wish->key, wish->key_len),
        .consistency = wish->consistency,
    };
    struct quo_job *job = NULL;
    quo_ticket ticket = 0;
    enum quo_status status;

    quo_http_exchange_wait(exchange);
    if (wish->wait_ms > 0 && !exchange->http->draining)
        status = quo_service_sum_wait(service, &request, wish->wait_ms, is_news, on_sum, exchange,
                                      &ticket);
    else
        status = quo_service_sum(service, &request, on_sum, exchange, &job);
    quo_http_exchange_begun(exchange, status, job, ticket);
}
