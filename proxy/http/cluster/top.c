/* GET /v1/cluster/top shows the busiest namespaces and keys of all proxies. */
#include <inttypes.h>
#include <stdio.h>

#include "proxy/http/cluster/cluster.h"
#include "proxy/http/common/write_json.h"
#include "proxy/http/server/traffic.h"

#define KEYS_SHOWN_MAX 100u

static_assert(QUO_TRAFFIC_SECONDS == 10, "the last digit of a count is the tenths of its rate");

static void put_rate_per_second(struct quo_json_writer *w, const char *name, uint64_t count)
{
    char text[32];

    snprintf(text, sizeof text, "%" PRIu64 ".%" PRIu64, count / 10, count % 10);
    quo_json_raw(w, name, quo_slice_of(text));
}

static void put_namespace_traffic(struct quo_json_writer *w,
                                  const struct quo_namespace_traffic *traffic)
{
    const uint64_t *counts = traffic->counts;

    quo_json_open_object(w, NULL);
    quo_json_string(w, "name", traffic->ns->name);
    put_rate_per_second(w, "requests", traffic->requests);
    for (int i = 0; i < QUO_TRAFFIC_RESULTS; i++)
        put_rate_per_second(w, quo_traffic_result_name((enum quo_traffic_count)i), counts[i]);
    put_rate_per_second(w, "received_bytes", counts[QUO_TRAFFIC_RECEIVED]);
    put_rate_per_second(w, "sent_bytes", counts[QUO_TRAFFIC_SENT]);
    if (counts[QUO_TRAFFIC_TIMED] > 0)
        quo_json_number(w, "mean_us", counts[QUO_TRAFFIC_TIME_US] / counts[QUO_TRAFFIC_TIMED]);
    else
        quo_json_null(w, "mean_us");
    if (counts[QUO_TRAFFIC_P99_US] > 0)
        quo_json_number(w, "p99_us", counts[QUO_TRAFFIC_P99_US]);
    quo_json_close(w);
}

/* The right to watch the cluster does not include its keys, which may be people's names. */
static void put_busiest_keys(struct quo_json_writer *w, struct quo_http_exchange *exchange,
                             const struct quo_traffic_sum *sum)
{
    uint32_t hidden = 0;

    quo_json_open_list(w, "keys");
    for (uint32_t i = 0; i < sum->key_count && i - hidden < KEYS_SHOWN_MAX; i++) {
        const struct quo_traffic_key *key = &sum->keys[i];
        const struct quo_namespace *ns =
            quo_map_namespace_by_id(exchange->http->options.map, key->ns);

        if (!quo_access_may_read_key(exchange, ns, quo_slice(key->bytes, key->len))) {
            hidden++;
            continue;
        }
        quo_json_open_object(w, NULL);
        quo_json_string(w, "namespace", ns->name);
        quo_json_percent_encoded(w, "key", quo_slice(key->bytes, key->len));
        quo_json_bool(w, "cut", key->len == QUO_TRAFFIC_TEXT_MAX);
        put_rate_per_second(w, "requests", key->requests);
        quo_json_close(w);
    }
    quo_json_close(w);
    quo_json_number(w, "keys_hidden", hidden);
}

static void put_namespace_history(struct quo_json_writer *w, const char *name,
                                  const struct quo_history_point *points, uint32_t count)
{
    quo_json_open_object(w, NULL);
    quo_json_string(w, "name", name);
    for (int series = 0; series < 4; series++) {
        quo_json_open_list(w, (const char *[]){"requests", "errors", "mean_us", "p99_us"}[series]);
        for (uint32_t i = count - QUO_MIN(count, QUO_HISTORY_POINTS); i < count; i++) {
            const struct quo_history_point *point = &points[i % QUO_HISTORY_POINTS];

            if (series >= 2)
                quo_json_number(w, NULL, series == 2 ? point->mean_us : point->p99_us);
            else
                put_rate_per_second(w, NULL, series == 0 ? point->requests : point->errors);
        }
        quo_json_close(w);
    }
    quo_json_close(w);
}

static void put_traffic_history(struct quo_json_writer *w, const struct quo_history *history,
                                const struct quo_map *map)
{
    const uint32_t count = history->count;

    quo_json_number(w, "history_step_seconds", QUO_HISTORY_SECONDS);
    quo_json_open_list(w, "history");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        uint32_t any = 0;

        for (uint32_t at = 0; at < QUO_HISTORY_POINTS; at++)
            any |= history->points[i][at].requests;
        if (any != 0 && !quo_namespace_is_hidden(&map->namespaces[i]))
            put_namespace_history(w, map->namespaces[i].name, history->points[i], count);
    }
    quo_json_close(w);
}

static void on_traffic_reports(void *context, const struct quo_survey_answer *answers,
                               uint32_t count)
{
    struct quo_http_exchange *exchange = context;
    struct quo_json_writer writer, *w = &writer;
    uint32_t heard = 0;

    if (!quo_http_exchange_resume(exchange, NULL))
        return;
    const struct quo_traffic_sum *sum = exchange->work =
        quo_http_traffic_sum_reports(exchange->http, answers, count);
    if (sum == NULL) {
        quo_http_refuse_for_memory(exchange);
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        heard += answers[i].is_there;
    quo_json_begin(w, &exchange->http->text);
    quo_json_number(w, "proxies", sum->proxy_count);
    quo_json_bool(w, "only_this_proxy", heard == 0);
    quo_json_open_list(w, "namespaces");
    for (uint32_t i = 0; i < sum->namespace_count; i++)
        put_namespace_traffic(w, &sum->namespaces[i]);
    quo_json_close(w);
    put_busiest_keys(w, exchange, sum);
    put_traffic_history(w, &exchange->http->options.shared->history, exchange->http->options.map);
    quo_json_finish_document(w, "\n");
    quo_http_reply_text(exchange, 200, "application/json");
}

static void begin_top_traffic_request(struct quo_http_exchange *exchange)
{
    quo_http_exchange_suspend(exchange);
    quo_http_traffic_fetch_reports(exchange, exchange->http->parsed.ask.timeout_ms,
                                   on_traffic_reports);
}

const struct quo_handler quo_top_handler = {quo_cluster_parse_request, begin_top_traffic_request};
