/* Follows a request to the node that it has waited for, and writes the access log and the slow log.
 */
#include <inttypes.h>

#include "proxy/http/server/server_h2o.h"

#define TARGET_MAX 256u

/* A request can take this many round trips, and a node's latency is smoothed over half as many. */
#define ROUND_TRIPS_MAX 16u

/* Some node always answers last, and when the proxy itself is overloaded, all nodes seem slow. So
 * the log names a node only on further evidence. */
static size_t format_slow_nodes(const struct quo_http *http, const struct quo_receipt *receipt,
                                uint64_t took_us, char out[QUO_WAITED_MAX])
{
    const struct quo_http_options *options = &http->options;
    bool suspects[QUO_NODES_MAX] = {false};
    uint64_t best_us = 0;

    for (uint32_t i = 0; i < options->map->node_count; i++) {
        const uint64_t latency_us = quo_service_node_latency_us(options->service, i);

        if (latency_us > 0 && (best_us == 0 || latency_us < best_us))
            best_us = latency_us;
        suspects[i] = quo_service_is_node_late(options->service, i);
    }
    /* If other replicas answer quickly, the proxy is not the reason why one is missing. */
    const bool others_are_quick = receipt->replies > 0 && best_us * ROUND_TRIPS_MAX < took_us;
    for (uint8_t i = 0; i < receipt->missing_count; i++)
        suspects[receipt->missing[i]] |= receipt->is_down[i] || others_are_quick;
    if (receipt->waited.stands_out && receipt->waited.node != 0 &&
        receipt->waited.us * (uint64_t)ROUND_TRIPS_MAX > took_us)
        suspects[receipt->waited.node - 1] = true;
    return quo_waited_for(receipt, options->map, suspects, out);
}

/* A batch that is not atomic may take long just because it is long, so its lines are judged. */
static bool is_slow_request(const struct quo_http_exchange *exchange, uint64_t took_us)
{
    const uint64_t slow_us = exchange->http->options.slow_us;

    return exchange->has_slow_line ||
           (slow_us != 0 && took_us >= slow_us && !exchange->takes_its_time &&
            exchange->client_op != QUO_CLIENT_OP_NONE);
}

void quo_trace_note_receipt(struct quo_http_exchange *exchange, const struct quo_receipt *receipt)
{
    const struct quo_http *http = exchange->http;
    const uint64_t took_us = quo_mono_us(http->env) - exchange->started_us;
    char names[QUO_WAITED_MAX];

    if (receipt->waited.node != 0) {
        exchange->facts.node = http->options.map->nodes[receipt->waited.node - 1].name;
        /* A request may have joined work that was already waiting. */
        exchange->facts.node_us = QUO_MIN(receipt->waited.us, took_us);
    }
    if (is_slow_request(exchange, took_us))
        exchange->waited_for = quo_http_exchange_copy_to_pool(
            exchange, quo_slice(names, format_slow_nodes(http, receipt, took_us, names)));
}

void quo_trace_note_line(const struct quo_http_exchange *line)
{
    struct quo_http_exchange *batch = line->admission.batch;

    if (line->facts.node != NULL && line->facts.node_us >= batch->facts.node_us) {
        batch->facts.node = line->facts.node;
        batch->facts.node_us = line->facts.node_us;
    }
    if (!is_slow_request(line, line->facts.total_us) || batch->waited_for.len > 0)
        return;
    batch->has_slow_line = true;
    batch->first_ns = line->first_ns;
    batch->waited_for = line->waited_for;
}

/* Keys and queries may hold secrets and personal data, so only an operator who has turned on the
 * access log gets them. Otherwise the route's pattern stands for the target. */
static void format_request(const struct quo_http_exchange *exchange, int status, uint64_t bytes,
                           char *out, size_t size)
{
    const bool is_whole = exchange->http->options.access_log;
    char target[TARGET_MAX], method[32], from[QUO_FROM_MAX];

    quo_log_quote(is_whole ? exchange->method
                           : quo_slice_of(quo_method_name(exchange->route == QUO_ROUTE_BATCH
                                                              ? QUO_METHOD_POST
                                                              : exchange->operation.method)),
                  method, sizeof method);
    quo_log_quote(is_whole ? exchange->target : quo_slice_of(quo_route_pattern(exchange->route)),
                  target, sizeof target);
    snprintf(out, size,
             "request_id=%s method=%s target=%s status=%d bytes=%" PRIu64 " us=%" PRIu64
             " from=%s identity=%.*s%s%s",
             exchange->request_id, method, target, status, bytes,
             exchange->answered_us - exchange->started_us,
             quo_connection_format_peer_ip(exchange->connection, from),
             exchange->identity.len > 0 ? (int)exchange->identity.len : 1,
             exchange->identity.len > 0 ? (const char *)exchange->identity.data : "-",
             exchange->traceparent != NULL ? " traceparent=" : "",
             exchange->traceparent != NULL ? exchange->traceparent : "");
}

void quo_trace_log_answer(const struct quo_http_exchange *exchange, int status, uint64_t bytes)
{
    struct quo_http *http = exchange->http;
    const bool is_slow = is_slow_request(exchange, exchange->answered_us - exchange->started_us) &&
                         quo_log_gate_opens(&http->server->slow_log, exchange->answered_us);
    char request[QUO_FROM_MAX + 720], names[QUO_WAITED_MAX + 2];

    if (!http->options.access_log && !is_slow)
        return;
    format_request(exchange, status, bytes, request, sizeof request);
    if (http->options.access_log)
        quo_log(QUO_LOG_INFO, "http.access", "%s", request);
    if (is_slow)
        quo_log(QUO_LOG_WARN, "http.slow",
                "%s namespace=%s queued_us=%" PRIu64 " waited_for=%s waited_us=%" PRIu64
                " others=%" PRIu64
                " do=\"check the nodes that it waited for; if none is named, run quorate top\"",
                request, exchange->first_ns != NULL ? exchange->first_ns->name : "-",
                exchange->admission.queued_us,
                quo_log_quote(exchange->waited_for, names, sizeof names), exchange->facts.node_us,
                http->server->slow_log.left_out);
}
