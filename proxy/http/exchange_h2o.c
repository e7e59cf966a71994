#include <inttypes.h>
#include <stdlib.h>

#include "proxy/http/request/counter.h"
#include "proxy/http/request/origins.h"
#include "proxy/http/request/session.h"
#include "proxy/http/server_h2o.h"
#include "proxy/text/digits.h"
#include "quorate/log.h"

h2o_generator_t quo_http_exchange_generator = {NULL, NULL};

/* In the request's pool: knows when the request goes. */
struct anchor {
    struct quo_http_exchange *exchange;
};

static void free_exchange(struct quo_http_exchange *exchange)
{
    h2o_mem_free_recycle(&exchange->http->exchanges, exchange);
}

/* A client that asks much and waits for nothing is a flood. */
static void count_cancelled(struct quo_http_exchange *exchange, uint64_t now_us)
{
    struct quo_connection *connection = exchange->connection;

    quo_count(&exchange->http->stats.cancelled, 1);
    if (connection->guard != NULL && !connection->cut) {
        enum quo_flood flood = quo_guard_cancelled(connection->guard, now_us);

        if (flood != QUO_FLOOD_NONE)
            quo_connection_flooded(connection, flood);
    }
}

static void on_request_gone(void *data)
{
    struct quo_http_exchange *exchange = ((struct anchor *)data)->exchange;
    struct quo_connection *connection = exchange->connection;
    uint64_t now_us = quo_mono_us(exchange->http->env);

    exchange->request = NULL;
    connection->open--;
    connection->quiet_since = now_us;
    connection->partial_since = 0;
    if (connection->secure != NULL)
        quo_secure_request_gone(connection);
    if (exchange->pending ||
        (exchange->batch != NULL && exchange->batch_ops->gone(exchange->batch)))
        count_cancelled(exchange, now_us);
    if (exchange->pending) {
        quo_service_hurry(exchange->http->options.service, exchange->ticket);
        return;
    }
    quo_http_exchange_sent(exchange);
    free_exchange(exchange);
}

void quo_http_exchange_unsent(struct quo_http_exchange *exchange)
{
    quo_http2_attend(exchange->connection);
    exchange->answered_us = quo_mono_us(exchange->http->env);
    h2o_linklist_insert(&exchange->http->unsent, &exchange->link);
}

void quo_http_exchange_sent(struct quo_http_exchange *exchange)
{
    if (h2o_linklist_is_linked(&exchange->link))
        h2o_linklist_unlink(&exchange->link);
}

/* The connection of a pending exchange has closed. */
static void disown(struct quo_http_exchange *exchange)
{
    QUO_INVARIANT(exchange->pending && exchange->request == NULL);
    h2o_linklist_unlink(&exchange->link);
    if (exchange->abandon != NULL)
        exchange->abandon(exchange);
    else
        quo_service_abandon(exchange->http->options.service, exchange->ticket);
    free_exchange(exchange);
}

struct quo_slice quo_http_exchange_keep(h2o_req_t *request, struct quo_slice text)
{
    h2o_iovec_t copy = h2o_strdup(&request->pool, (const char *)text.data, text.len);

    return quo_slice(copy.base, copy.len);
}

static struct quo_http_exchange *
make_exchange(struct quo_http *http, struct quo_connection *connection, h2o_req_t *request)
{
    struct quo_http_exchange *exchange = h2o_mem_alloc_recycle(&http->exchanges, sizeof *exchange);

    memset(exchange, 0, offsetof(struct quo_http_exchange, request_id));
    exchange->http = http;
    exchange->connection = connection;
    exchange->request = request;
    exchange->disown = disown;
    exchange->started_us = quo_mono_us(http->env);
    return exchange;
}

struct quo_http_exchange *quo_http_exchange_of_line(struct quo_http_exchange *batch,
                                                    struct quo_line *line)
{
    struct quo_http_exchange *exchange =
        make_exchange(batch->http, batch->connection, batch->request);

    exchange->line = line;
    exchange->batch_ops = batch->batch_ops;
    memcpy(exchange->request_id, batch->request_id, sizeof exchange->request_id);
    if (batch->http->access != NULL)
        exchange->caller = batch->caller;
    return exchange;
}

/* Lets the page that has sent the request read the answer, if its like are let in at all. */
static void share(struct quo_http_exchange *exchange)
{
    if (exchange->http->options.origins != NULL)
        quo_answer_share(&exchange->http->answer, exchange->origin);
}

struct quo_http_exchange *quo_http_exchange_new(struct quo_http *http, h2o_req_t *request,
                                                const struct quo_http_request *input)
{
    struct quo_http_exchange *exchange = make_exchange(http, quo_connection_of(request), request);
    struct anchor *anchor = h2o_mem_alloc_shared(&request->pool, sizeof *anchor, on_request_gone);

    quo_count(&http->stats.requests, 1);
    exchange->connection->open++;
    anchor->exchange = exchange;
    exchange->origin = quo_origins_of_page(input);
    if (quo_http_logs_requests(http)) {
        exchange->method = quo_http_exchange_keep(request, input->method);
        exchange->target = quo_http_exchange_keep(request, input->target);
    }
    return exchange;
}

/* Copies one answer into the request and hands it to the library. */
static void send_answer(struct quo_http *http, h2o_req_t *request, bool with_body)
{
    const struct quo_answer *answer = &http->answer;
    h2o_iovec_t body = {NULL, 0};

    quo_head_put(&http->names, request, answer);
    h2o_start_response(request, &quo_http_exchange_generator);
    if (with_body && answer->body.len > 0) {
        body.base = h2o_mem_alloc_pool(&request->pool, answer->body.len);
        body.len = answer->body.len;
        memcpy(body.base, answer->body.data, body.len);
    }
    h2o_send(request, &body, body.len > 0 ? 1 : 0, H2O_SEND_STATE_FINAL);
}

static bool is_slow(const struct quo_http_exchange *exchange, uint64_t now_us)
{
    const uint64_t slow_us = exchange->http->options.slow_us;

    return slow_us != 0 && !exchange->takes_its_time && now_us - exchange->started_us >= slow_us;
}

void quo_http_exchange_note(struct quo_http_exchange *exchange, const struct quo_receipt *receipt)
{
    char names[QUO_WAITED_MAX];

    if (is_slow(exchange, quo_mono_us(exchange->http->env)))
        exchange->waited_for = quo_http_exchange_keep(
            exchange->request,
            quo_slice(names, quo_waited_for(receipt, exchange->http->options.map, names)));
}

/* Whether this second has room for one more line. */
static bool has_slow_line(struct quo_http *http, uint64_t now_us)
{
    if (http->slow_logged_us != 0 && now_us - http->slow_logged_us < 1000000) {
        http->slow_unlogged++;
        return false;
    }
    http->slow_logged_us = now_us;
    return true;
}

static void log_slow(struct quo_http *http, const char *request, const struct quo_slice names)
{
    char quoted[QUO_WAITED_MAX + 2];

    quo_log(QUO_LOG_WARN, "http.slow",
            "%s waited_for=%s others=%" PRIu64
            " do=\"look at the nodes that it waited for: disk, network, load\"",
            request, quo_log_quote(names, quoted, sizeof quoted), http->slow_unlogged);
    http->slow_unlogged = 0;
}

void quo_http_exchange_log(const struct quo_http_exchange *exchange, int status, uint64_t bytes)
{
    struct quo_http *http = exchange->http;
    const bool slow =
        is_slow(exchange, exchange->answered_us) && has_slow_line(http, exchange->answered_us);
    char target[256], method[32], from[QUO_FROM_MAX], request[QUO_FROM_MAX + 640];

    if (!http->options.access_log && !slow)
        return;
    snprintf(request, sizeof request,
             "request_id=%s method=%s target=%s status=%d bytes=%" PRIu64 " us=%" PRIu64
             " from=%s identity=%.*s",
             exchange->request_id, quo_log_quote(exchange->method, method, sizeof method),
             quo_log_quote(exchange->target, target, sizeof target), status, bytes,
             exchange->answered_us - exchange->started_us,
             quo_connection_from(exchange->connection, from),
             exchange->identity.len > 0 ? (int)exchange->identity.len : 1,
             exchange->identity.len > 0 ? (const char *)exchange->identity.data : "-");
    if (http->options.access_log)
        quo_log(QUO_LOG_INFO, "http.access", "%s", request);
    if (slow)
        log_slow(http, request, exchange->waited_for);
}

/* Tells an HTTP/1 client that the connection ends with this answer. */
static void say_if_last(const struct quo_http_exchange *exchange)
{
    if ((exchange->http->draining || quo_secure_has_outlived(exchange->connection)) &&
        exchange->request->version < 0x200)
        exchange->request->http1_is_persistent = 0;
}

void quo_http_exchange_respond(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;
    h2o_req_t *request = exchange->request;

    if (exchange->line != NULL) {
        exchange->batch_ops->answered(exchange->line);
        free_exchange(exchange);
        return;
    }
    quo_http_exchange_unsent(exchange);
    quo_count(&http->stats.responses[http->answer.status], 1);
    say_if_last(exchange);
    quo_http_exchange_log(exchange, http->answer.status, http->answer.body.len);
    share(exchange);
    send_answer(http, request, exchange->operation.method != QUO_METHOD_HEAD);
}

void quo_http_exchange_start(struct quo_http_exchange *exchange, h2o_generator_t *generator)
{
    struct quo_http *http = exchange->http;

    quo_count(&http->stats.responses[http->answer.status], 1);
    say_if_last(exchange);
    share(exchange);
    quo_head_put(&http->names, exchange->request, &http->answer);
    h2o_start_response(exchange->request, generator);
}

struct quo_answer_facts quo_http_exchange_facts(const struct quo_http_exchange *exchange)
{
    return (struct quo_answer_facts){
        .request_id = exchange->request_id,
        .total_us = quo_mono_us(exchange->http->env) - exchange->started_us,
    };
}

bool quo_http_knows_map(const struct quo_http *http)
{
    const uint32_t epoch = atomic_load(&http->options.shared->current_epoch);

    return epoch != 0 && http->options.map->epoch >= epoch;
}

void quo_http_doubt_namespace(const struct quo_http *http, struct quo_problem *problem)
{
    if (problem->type != QUO_PROBLEM_NAMESPACE_NOT_FOUND || quo_http_knows_map(http))
        return;
    quo_problem_set(problem, QUO_PROBLEM_MAP_OUTDATED,
                    "This proxy's cluster map has no such namespace, but since its start too few "
                    "nodes have answered to tell whether there is a newer map.");
    problem->title = "This proxy's cluster map may be older than the nodes'";
    problem->advice = "Check the name of the namespace, and retry. Operators: make sure that this "
                      "proxy can reach the nodes.";
}

void quo_http_exchange_refuse(struct quo_http_exchange *exchange, const struct quo_problem *problem,
                              uint32_t allowed)
{
    struct quo_answer_facts facts = quo_http_exchange_facts(exchange);

    quo_answer_problem(problem, allowed, &facts, &exchange->http->answer);
    quo_http_exchange_respond(exchange);
}

void quo_http_exchange_wait(struct quo_http_exchange *exchange)
{
    exchange->pending = true;
    exchange->connection->operations++;
    h2o_linklist_insert(&exchange->connection->pending, &exchange->link);
}

void quo_http_exchange_hurry(struct quo_connection *connection)
{
    const h2o_linklist_t *end = &connection->pending;

    for (h2o_linklist_t *at = end->next; at != end; at = at->next) {
        const struct quo_http_exchange *exchange =
            QUO_CONTAINER_OF(at, struct quo_http_exchange, link);

        quo_service_hurry(connection->http->options.service, exchange->ticket);
    }
}

bool quo_http_exchange_resume(struct quo_http_exchange *exchange)
{
    exchange->pending = false;
    exchange->connection->operations--;
    h2o_linklist_unlink(&exchange->link);
    if (exchange->request != NULL)
        return true;
    free_exchange(exchange);
    return false;
}

static void abandon_job(struct quo_http_exchange *exchange)
{
    quo_job_abandon(exchange->work);
}

void quo_http_exchange_begun(struct quo_http_exchange *exchange, enum quo_status status,
                             struct quo_job *job, quo_ticket ticket)
{
    if (status != QUO_OK) {
        quo_http_exchange_overloaded(exchange, status);
    } else if (job != NULL) {
        exchange->abandon = abandon_job;
        exchange->work = job;
    } else if (ticket != 0) {
        exchange->ticket = ticket;
    }
}

void quo_http_exchange_overloaded(struct quo_http_exchange *exchange, enum quo_status status)
{
    struct quo_http *http = exchange->http;
    struct quo_problem problem;

    if (!quo_http_exchange_resume(exchange))
        return;
    quo_count(&http->stats.refused_service, 1);
    quo_problem_set(&problem, status == QUO_SKEW ? QUO_PROBLEM_CLOCK_SKEW : QUO_PROBLEM_OVERLOADED,
                    "The proxy cannot take the operation: %s.", quo_status_text(status));
    quo_http_exchange_refuse(exchange, &problem, 0);
}

/* A session begins without a token. */
static bool join_session(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                         const struct quo_wish *wish, struct quo_problem *problem)
{
    bool has_token;

    if (!quo_session_parse(input, exchange->http->options.secret, &has_token, &exchange->token,
                           problem))
        return false;
    exchange->in_session = has_token || wish->consistency.level == QUO_LEVEL_SESSION ||
                           wish->consistency.fallback == QUO_LEVEL_SESSION;
    exchange->session_key = quo_token_key(wish->ns->id, quo_slice(wish->key, wish->key_len));
    return true;
}

bool quo_http_exchange_has_room(struct quo_http_exchange *exchange)
{
    struct quo_problem problem;

    if (exchange->connection->operations < QUO_HTTP_CONN_OPS_MAX)
        return true;
    quo_count(&exchange->http->stats.refused_in_flight, 1);
    quo_problem_set(&problem, QUO_PROBLEM_TOO_MANY_IN_FLIGHT,
                    "This connection has %u operations under way; at most %u are allowed.",
                    exchange->connection->operations, QUO_HTTP_CONN_OPS_MAX);
    quo_http_exchange_refuse(exchange, &problem, 0);
    return false;
}

bool quo_http_exchange_admit(struct quo_http_exchange *exchange,
                             const struct quo_http_request *input, const struct quo_wish *wish)
{
    struct quo_problem problem;

    if (!quo_http_exchange_has_room(exchange))
        return false;
    if (join_session(exchange, input, wish, &problem))
        return true;
    quo_http_exchange_refuse(exchange, &problem, 0);
    return false;
}

static struct quo_slice join(h2o_req_t *request, const struct quo_http_request *input,
                             const char *name)
{
    size_t len = quo_request_join(input, name, NULL, 0);
    char *out;

    if (len == 0)
        return quo_slice(NULL, 0);
    out = h2o_mem_alloc_pool(&request->pool, len);
    quo_request_join(input, name, out, len);
    return quo_slice(out, len);
}

void quo_http_exchange_keep_conditions(struct quo_http_exchange *exchange,
                                       const struct quo_http_request *input)
{
    exchange->operation.if_match = join(exchange->request, input, "if-match");
    exchange->operation.if_none_match = join(exchange->request, input, "if-none-match");
}
