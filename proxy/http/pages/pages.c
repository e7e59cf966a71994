/* This file serves the index, health checks, metrics, and the pages that responses link to. */
#include "proxy/http/pages/files.h"
#include "proxy/http/server/exchange.h"

#define PAGE_MAX 8192u
#define PLAIN "text/plain; charset=utf-8"

/* Only browsers name text/html in Accept; other clients accept anything, or send no such header. */
static bool detect_html_client(struct quo_parsed *ret, struct quo_problem *problem)
{
    static const char type[] = "text/html";
    const struct quo_http_header *accept = quo_request_header(ret->request, "accept");

    (void)problem;
    ret->wants_page = accept != NULL &&
                      memmem(accept->value.data, accept->value.len, type, sizeof type - 1) != NULL;
    return true;
}

static void serve_index(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;
    char page[PAGE_MAX], policy[QUO_PAGE_POLICY_MAX];

    if (http->parsed.wants_page && quo_page_make_security_policy(http->options.page_remote, policy))
        quo_answer_for_index_page(quo_index_page_html(), policy,
                                  quo_http_get_answer_facts(exchange), &http->answer);
    else
        quo_answer_for_index_page(quo_slice(page, quo_routes_page(page, sizeof page)), NULL,
                                  quo_http_get_answer_facts(exchange), &http->answer);
    quo_http_reply(exchange, 0);
}

static void send_page(struct quo_http_exchange *exchange, const char *type, struct quo_slice page)
{
    quo_answer_with_body(200, type, page, quo_http_get_answer_facts(exchange),
                         &exchange->http->answer);
    quo_http_reply(exchange, 0);
}

static void serve_openapi(struct quo_http_exchange *exchange)
{
    send_page(exchange, "application/yaml", quo_openapi_document());
}

static void serve_liveness(struct quo_http_exchange *exchange)
{
    send_page(exchange, PLAIN, quo_slice_of("alive\n"));
}

/* Notes that a client was told "ready", and whether it polls often enough to notice a change. */
static void record_readiness_poll(struct quo_http *http)
{
    struct quo_http_shared *shared = http->options.shared;
    const uint64_t now_us = quo_mono_us(http->env);
    const uint64_t before_us = atomic_exchange(&shared->ready_us, now_us);

    if (before_us != 0 && now_us - before_us < QUO_HTTP_WATCH_US)
        atomic_store(&shared->watched_us, now_us);
}

/* A proxy that has just started connects to the nodes one by one, and may still lack quorums. */
static bool is_connecting_to_nodes(struct quo_http *http)
{
    struct quo_http_shared *shared = http->options.shared;

    if (quo_http_count_no_quorum_partitions(http->options.sources) == 0)
        atomic_store(&shared->complete, true);
    return !atomic_load(&shared->complete) &&
           quo_mono_us(http->env) - http->began_us < QUO_HTTP_CONNECT_US;
}

/* Nodes that have not confirmed the map by then may never do so. */
#define CONFIRMATION_US 60000000u

/* Without a quorum the tokens may stay unread, and the proxy still serves those of its file. */
static bool is_about_to_read_tokens(const struct quo_http *http)
{
    const struct quo_http_sources *sources = http->options.sources;
    const uint64_t uptime_us = quo_mono_us(http->env) - http->began_us;

    if (http->access == NULL || sources->tokens_digest != 0 ||
        quo_http_count_no_quorum_partitions(sources) > 0)
        return false;
    if (!http->parsed.needs_quorum)
        return uptime_us < QUO_HTTP_CONNECT_US;
    return quo_http_is_map_confirmed(http) || uptime_us < CONFIRMATION_US;
}

static bool parse_readiness_query(struct quo_parsed *ret, struct quo_problem *problem)
{
    struct quo_query_string query;

    return quo_query_parse_only_parameter(ret->target.query, QUO_PARAMETER_QUORUM, &query,
                                          problem) &&
           quo_query_parse_bool(&query, QUO_PARAMETER_QUORUM, &ret->needs_quorum, problem);
}

static void serve_readiness(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;
    struct quo_text *text = &http->text;
    bool ready = false;

    quo_http_publish_quorum_shortage(http);
    if (atomic_load(&http->options.shared->stopping))
        quo_text_add(text, "not ready: stopping\n");
    else if (quo_http_count_no_quorum_partitions(http->options.sources) == 0 &&
             !quo_http_is_map_confirmed(http) &&
             quo_mono_us(http->env) - http->began_us < QUO_HTTP_CONNECT_US)
        quo_text_add(text, "not ready: asking the nodes for their cluster map\n");
    else if (is_about_to_read_tokens(http))
        quo_text_add(text, "not ready: asking the nodes for the cluster's tokens\n");
    else
        ready = quo_http_render_readiness(http->options.sources, http->options.map,
                                          http->parsed.needs_quorum || is_connecting_to_nodes(http),
                                          http->access == NULL, http->env, text);
    if (ready)
        record_readiness_poll(http);
    quo_http_reply_text(exchange, ready ? 200 : 503, PLAIN);
}

static void refuse_not_found(struct quo_http_exchange *exchange, const char *what)
{
    struct quo_problem problem;

    quo_problem_set(&problem, QUO_PROBLEM_NOT_FOUND, "There is no %s %s.", what,
                    QUO_QUOTE(exchange->http->parsed.target.captures[0]));
    quo_http_refuse(exchange, &problem);
}

static void serve_problem_type_page(struct quo_http_exchange *exchange)
{
    const enum quo_problem_type type =
        quo_problem_by_slug(exchange->http->parsed.target.captures[0]);
    char page[PAGE_MAX];

    if (type != QUO_PROBLEM_NONE)
        send_page(exchange, PLAIN, quo_slice(page, quo_problem_page(type, page, sizeof page)));
    else
        refuse_not_found(exchange, "problem");
}

static const char relation_page[] =
    "operation\n\n"
    "The write that was answered with this link. GET tells what became of it: applied, "
    "not-applied,\n"
    "in-flight (it has not taken effect and may yet) or unknown (nothing can be told any more).\n"
    "POST to the same path with :resolve behind it has it decided: it took effect, or it never "
    "will.\n";

static void serve_link_relation_page(struct quo_http_exchange *exchange)
{
    if (quo_slice_equals_string(exchange->http->parsed.target.captures[0], "operation"))
        send_page(exchange, PLAIN, quo_slice_of(relation_page));
    else
        refuse_not_found(exchange, "relation");
}

static void add_etcd_outage_metric(struct quo_cluster_state *state, struct quo_text *text)
{
    static const char name[] = "quo_cluster_state_unavailable_seconds";
    struct quo_state_trouble trouble;

    if (state->service == NULL)
        return;
    state->ops->describe_trouble(state, &trouble);
    quo_metric_head(text, name, "gauge",
                    "For how long etcd has not served this proxy, or has taken no changes of the "
                    "cluster, which wait for it; 0: it does both.");
    quo_metric_value(text, name, "", (trouble.us + 999999) / 1000000);
}

static void serve_metrics(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;

    quo_http_render_metrics(http->options.sources, http->options.map, http->env, &http->text);
    quo_traffic_render_metrics(http->options.sources, http->options.map, &http->text);
    quo_node_gauges_render_metrics(&http->options.shared->gauges, http->options.map, &http->text);
    quo_slow_members_render_metrics(&http->options.shared->monitor.slow, http->options.map,
                                    &http->text);
    quo_usages_render_metrics(&http->options.shared->usages, http->options.map, &http->text);
    quo_backups_render_metrics(&http->options.shared->backups, quo_wall_ms(http->env) / 1000,
                               &http->text);
    add_etcd_outage_metric(http->options.updates->state, &http->text);
    if (http->access != NULL)
        quo_http_render_access_metrics(http->options.sources, http->access, &http->text);
    quo_http_reply_text(exchange, 200, "text/plain; version=0.0.4; charset=utf-8");
}

const struct quo_handler quo_index_handler = {detect_html_client, serve_index};
const struct quo_handler quo_openapi_handler = {NULL, serve_openapi};
const struct quo_handler quo_live_handler = {NULL, serve_liveness};
const struct quo_handler quo_ready_handler = {parse_readiness_query, serve_readiness};
const struct quo_handler quo_metrics_handler = {NULL, serve_metrics};
const struct quo_handler quo_problem_handler = {NULL, serve_problem_type_page};
const struct quo_handler quo_relation_handler = {NULL, serve_link_relation_page};
