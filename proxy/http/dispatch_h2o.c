/* Reads a request and begins what it wants. Everything below is called from here and answers
 * through the exchange; nothing calls back up. */
#include "proxy/http/request/counter.h"
#include "proxy/http/request/session.h"
#include "proxy/http/server_h2o.h"

/* All that the answer needs is known. */
static void answer(void *context, const struct quo_response *response)
{
    struct quo_http_exchange *exchange = context;
    struct quo_http *http = exchange->http;
    struct quo_answer_facts facts;

    if (!quo_http_exchange_resume(exchange))
        return;
    if (http->options.slow_us != 0)
        quo_http_exchange_note(exchange, &response->receipt);
    facts = quo_http_exchange_facts(exchange);
    quo_answer_data(&exchange->operation, response, http->options.map, &facts, &http->answer);
    if (exchange->in_session) {
        if (quo_counter_has_slots(exchange->operation.ns, exchange->operation.route))
            quo_token_raise(&exchange->token, response->receipt.version.hlc);
        else
            quo_session_learn(&exchange->token, exchange->session_key, response);
        quo_answer_add_token(&http->answer, &exchange->token, http->options.secret);
    }
    quo_http_exchange_respond(exchange);
}

/* The service's answer. */
static void on_answer(void *context, const struct quo_response *response)
{
    struct quo_http_exchange *exchange = context;

    if (exchange->request == NULL || !quo_notes_know(&exchange->operation, response)) {
        answer(context, response);
        return;
    }
    quo_http_exchange_resume(exchange);
    quo_notes_ask_for(exchange, response, answer);
}

static bool is_news(void *context, const struct quo_response *response)
{
    const struct quo_http_exchange *exchange = context;

    /* What was asked went with the request. */
    return exchange->request == NULL || quo_answer_is_news(&exchange->operation, response);
}

static void submit(struct quo_http_exchange *exchange, const struct quo_wish *wish)
{
    struct quo_http *http = exchange->http;
    struct quo_request operation = quo_wish_submission(wish, exchange->body);
    quo_ticket ticket = 0;
    enum quo_status status;

    if (exchange->in_session) {
        quo_session_ask(&exchange->token, exchange->session_key, &operation);
        exchange->operation.consistency = operation.consistency;
    }
    quo_http_exchange_wait(exchange);
    if (wish->wait_ms == 0 || http->draining)
        status =
            quo_service_submit(http->options.service, &operation, on_answer, exchange, &ticket);
    else
        status = quo_service_wait(http->options.service, &operation, wish->wait_ms, is_news,
                                  on_answer, exchange, &ticket);
    if (status != QUO_OK) {
        quo_http_exchange_overloaded(exchange, status);
    } else if (ticket != 0) {
        exchange->ticket = ticket;
    }
}

static void begin_operation(struct quo_http_exchange *exchange,
                            const struct quo_http_request *input, const struct quo_wish *wish)
{
    if (!quo_http_exchange_admit(exchange, input, wish))
        return;
    exchange->operation = quo_operation_of(wish);
    const bool is_value = wish->route == QUO_ROUTE_KEY || wish->route == QUO_ROUTE_COUNTER;
    if (is_value && !quo_method_is_write(wish->method))
        quo_http_exchange_keep_conditions(exchange, input);
    else
        exchange->operation.key =
            quo_http_exchange_keep(exchange->request, quo_slice(wish->key, wish->key_len));
    if (wish->route == QUO_ROUTE_COUNTER && quo_counter_has_slots(wish->ns, wish->route))
        quo_counter_begin(exchange, wish);
    else
        submit(exchange, wish);
}

static void merge_sessions(struct quo_http_exchange *exchange, const struct quo_http_request *input)
{
    struct quo_http *http = exchange->http;
    struct quo_answer_facts facts;
    struct quo_problem problem;
    struct quo_token token;

    if (!quo_session_merge(input, http->options.secret, &token, &problem)) {
        quo_http_exchange_refuse(exchange, &problem, 0);
        return;
    }
    facts = quo_http_exchange_facts(exchange);
    quo_answer_merged(&token, http->options.secret, &facts, &http->answer);
    quo_http_exchange_respond(exchange);
}

static void choose_id(struct quo_http_exchange *exchange, const struct quo_http_request *input)
{
    const struct quo_http_header *header = quo_request_header(input, "request-id");

    if (header == NULL || !quo_request_id_usable(header->value)) {
        quo_http_make_id(exchange->http, exchange->request_id);
        return;
    }
    memcpy(exchange->request_id, header->value.data, header->value.len);
    exchange->request_id[header->value.len] = 0;
}

static bool read_request(const struct quo_http_request *input, size_t header_count,
                         struct quo_http *http, struct quo_problem *problem)
{
    if (header_count <= QUO_HTTP_HEADER_COUNT_MAX)
        return quo_request_parse(input, http->options.map, &http->wish, problem) &&
               quo_request_date(&http->wish, quo_service_now_ms(http->options.service), problem);
    http->wish.method = QUO_METHOD_OTHER;
    quo_problem_set(problem, QUO_PROBLEM_HEADERS_TOO_LARGE,
                    "The request has %zu header fields; at most %u are allowed.", header_count,
                    QUO_HTTP_HEADER_COUNT_MAX);
    return false;
}

/* What nobody has understood may be a secret that was sent in the wrong place: it is not logged. */
static void forget_query(struct quo_http_exchange *exchange)
{
    const struct quo_slice target = exchange->target;
    const uint8_t *query = target.len > 0 ? memchr(target.data, '?', target.len) : NULL;

    if (query != NULL)
        exchange->target.len = (size_t)(query - target.data);
}

static void dispatch(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                     size_t header_count)
{
    struct quo_http *http = exchange->http;
    const struct quo_wish *wish = &http->wish;
    struct quo_answer_facts facts;
    struct quo_problem problem;
    bool understood = read_request(input, header_count, http, &problem);

    exchange->operation.method = wish->method;
    exchange->body = input->body;
    exchange->takes_its_time = understood && wish->wait_ms > 0;
    if (quo_http_logs_requests(http) && (!understood || !quo_route_reads_query(wish->route)))
        forget_query(exchange);
    if (http->access != NULL && (understood || problem.type != QUO_PROBLEM_HEADERS_TOO_LARGE) &&
        !quo_access_admits(exchange, input, understood ? wish : NULL, &problem)) {
        quo_http_exchange_refuse(exchange, &problem, 0);
    } else if (!understood) {
        quo_http_doubt_namespace(http, &problem);
        quo_http_exchange_refuse(
            exchange, &problem, problem.type == QUO_PROBLEM_METHOD_NOT_ALLOWED ? wish->allowed : 0);
    } else if (wish->method == QUO_METHOD_OPTIONS) {
        facts = quo_http_exchange_facts(exchange);
        quo_answer_options(wish->allowed, &facts, &http->answer);
        quo_http_exchange_respond(exchange);
    } else if (quo_route_is_collection(wish->route)) {
        quo_collections_begin(exchange, input, wish);
    } else if (quo_route_is_data(wish->route)) {
        begin_operation(exchange, input, wish);
    } else if (wish->route == QUO_ROUTE_REPLICAS) {
        quo_key_replicas_begin(exchange, wish);
    } else if (quo_route_is_listing(wish->route)) {
        quo_list_begin(exchange, input, wish);
    } else if (wish->route == QUO_ROUTE_MERGE) {
        merge_sessions(exchange, input);
    } else if (wish->route == QUO_ROUTE_BATCH && wish->is_atomic) {
        quo_atomic_begin(exchange, input, wish->ask.timeout_ms);
    } else if (wish->route == QUO_ROUTE_BATCH) {
        quo_batch_begin(exchange, input, dispatch);
    } else if (quo_route_is_plan(wish->route)) {
        quo_plans_begin(exchange, input, wish);
    } else if (quo_route_is_cluster(wish->route)) {
        quo_cluster_begin(exchange, wish);
    } else {
        struct quo_text text = {0};

        facts = quo_http_exchange_facts(exchange);
        quo_pages_answer(http, wish, &facts, &text);
        quo_http_exchange_respond(exchange);
        quo_text_free(&text);
    }
}

static void take(struct quo_http *http, h2o_req_t *request, const struct quo_http_request *input,
                 size_t header_count)
{
    struct quo_http_exchange *exchange = quo_http_exchange_new(http, request, input);

    choose_id(exchange, input);
    dispatch(exchange, input, header_count);
}

static void refuse(struct quo_http *http, h2o_req_t *request, const struct quo_http_request *input,
                   const struct quo_problem *problem)
{
    struct quo_http_exchange *exchange = quo_http_exchange_new(http, request, input);
    struct quo_problem other;

    quo_http_make_id(http, exchange->request_id);
    exchange->operation.method = quo_method_parse(input->method);
    forget_query(exchange);
    /* How long a value may be tells of its namespace. */
    if (http->access != NULL && problem->type == QUO_PROBLEM_VALUE_TOO_LARGE &&
        !quo_access_admits(exchange, input, NULL, &other))
        problem = &other;
    quo_http_exchange_refuse(exchange, problem, 0);
}

struct quo_http *quo_http_new(const struct quo_http_options *options)
{
    static const struct quo_http_ops ops = {.take = take, .refuse = refuse};

    return quo_http_serve(options, &ops);
}
