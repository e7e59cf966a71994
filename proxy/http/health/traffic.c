/* This file turns the counters of all loops into metrics and reports, and finds the hot keys. */
#include <stdio.h>

#include "proxy/http/health/health.h"

#define PERIOD_US UINT64_C(5000000)
/* The loops call once a second, so reports are posted every two seconds at the latest. */
#define POST_EVERY_US UINT64_C(1500000)
#define WAYS 16u /* A key can be in only this many places, which keeps the search short. */
#define LABELS_MAX (QUO_NAME_MAX + 48u)

const char *quo_traffic_result_name(enum quo_traffic_count result)
{
    static const char *const names[QUO_TRAFFIC_RESULTS] = {"served", "delayed", "overloaded",
                                                           "failed", "refused", "cancelled"};

    return names[result];
}

static void sum_over_event_loops(const struct quo_http_sources *sources, uint32_t index,
                                 uint64_t ret[QUO_TRAFFIC_TOTALS])
{
    memset(ret, 0, QUO_TRAFFIC_TOTALS * sizeof *ret);
    for (uint32_t loop = 0; loop < sources->loops; loop++) {
        const struct quo_traffic_counters *counters = &sources->at[loop].http->namespaces[index];

        for (size_t i = 0; i < QUO_COUNT(counters->counts); i++)
            ret[i] += quo_counted(&counters->counts[i]);
        for (size_t i = 0; i < QUO_HISTOGRAM_BUCKETS; i++)
            ret[QUO_TRAFFIC_COUNTS + i] += quo_counted(&counters->latency.buckets[i]);
        ret[QUO_TRAFFIC_TIME_US] += quo_counted(&counters->latency.sum_us);
    }
    for (size_t i = 0; i < QUO_HISTOGRAM_BUCKETS; i++)
        ret[QUO_TRAFFIC_TIMED] += ret[QUO_TRAFFIC_COUNTS + i];
}

/* Keys */

static void count_hot_key(struct quo_hot_keys *hot, uint32_t ns, struct quo_slice key,
                          uint32_t weight)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325) + ((uint64_t)ns << 32); /* FNV-1a */

    for (size_t i = 0; i < key.len; i++)
        hash = (hash ^ key.data[i]) * UINT64_C(0x100000001b3);
    const size_t first = (hash ^ hash >> 32) % (QUO_TRAFFIC_KEYS_MAX / WAYS) * WAYS;
    size_t at = first;
    for (size_t i = first + 1; i < first + WAYS && hot->hashes[at] != hash; i++) {
        if (hot->hashes[i] == hash || hot->ranks[i] < hot->ranks[at])
            at = i;
    }
    hot->is_repeated[at] = hot->hashes[at] == hash;
    if (!hot->is_repeated[at]) {
        hot->hashes[at] = hash;
        hot->keys[at] = (struct quo_traffic_key){.ns = ns, .len = (uint8_t)key.len};
        quo_slice_copy(hot->keys[at].bytes, key);
    }
    hot->ranks[at] += weight;
    hot->keys[at].requests += weight;
}

void quo_traffic_sample_key(struct quo_traffic *traffic, struct quo_key_sampler *sampler,
                            uint32_t ns, struct quo_slice key)
{
    const uint32_t weight = sampler->taken > 0 ? sampler->skipped + 1 : 1;

    /* Gaps are random, because a client that goes round its keys could match regular ones. */
    sampler->chance = sampler->chance * 1664525u + 1013904223u;
    sampler->skip = sampler->skipped = (sampler->chance >> 8) % ++sampler->taken;
    key.len = QUO_MIN(key.len, QUO_TRAFFIC_TEXT_MAX);
    pthread_mutex_lock(&traffic->lock);
    count_hot_key(&traffic->current.hot, ns, key, weight);
    pthread_mutex_unlock(&traffic->lock);
}

/* Reports */

bool quo_traffic_tick_report_schedule(struct quo_traffic *traffic,
                                      const struct quo_http_sources *sources,
                                      const struct quo_map *map, uint64_t seed, uint64_t now_us)
{
    pthread_mutex_lock(&traffic->lock);
    if (traffic->id == 0) {
        traffic->id = seed | 1;
        traffic->previous.began_us = traffic->current.began_us = traffic->posted_us = now_us;
    }
    if (now_us >= traffic->current.began_us + PERIOD_US) {
        traffic->previous = traffic->current;
        traffic->current.began_us = now_us;
        memset(&traffic->current.hot, 0, sizeof traffic->current.hot);
        for (uint32_t i = 0; i < map->namespace_count; i++)
            sum_over_event_loops(sources, i, traffic->current.counts[i]);
    }
    const bool is_due = now_us >= traffic->posted_us + POST_EVERY_US;
    if (is_due)
        traffic->posted_us = now_us;
    pthread_mutex_unlock(&traffic->lock);
    return is_due;
}

static_assert(QUO_NAMESPACES_MAX * (6 + 8 * QUO_TRAFFIC_COUNTS) +
                      2 * QUO_TRAFFIC_KEYS_MAX * (6 + 8 + QUO_TRAFFIC_TEXT_MAX) + 1024 <=
                  QUO_TRAFFIC_REPORT_MAX,
              "the longest report fits, with 1 KiB for its first and last row");

static void put_report_row(struct quo_text *out, uint32_t ns, const uint64_t *counts, uint8_t count,
                           struct quo_slice text)
{
    uint8_t head[6 + 8 * (QUO_TRAFFIC_COUNTS + QUO_FACTS)] = {[4] = count, [5] = (uint8_t)text.len};

    quo_put_u32(head, ns);
    for (size_t i = 0; i < count; i++)
        quo_put_u64(head + 6 + 8 * i, counts[i]);
    quo_text_append(out, head, 6 + 8 * (size_t)count);
    quo_text_append(out, text.data, text.len);
}

/* Keys that were sampled only once are left out, because any key can be hit once by chance. */
static void put_hot_key_rows(struct quo_text *out, const struct quo_hot_keys *hot, uint64_t span_ms)
{
    for (size_t i = 0; i < QUO_TRAFFIC_KEYS_MAX; i++) {
        const struct quo_traffic_key *key = &hot->keys[i];
        const uint64_t requests = key->requests * QUO_TRAFFIC_SECONDS * 1000 / span_ms;

        if (hot->is_repeated[i] && key->len > 0)
            put_report_row(out, key->ns, &requests, 1, quo_slice(key->bytes, key->len));
    }
}

/* Assumes that times are spread evenly within a bucket, as Prometheus does. */
static uint64_t estimate_p99_us(const uint64_t *buckets, uint64_t count)
{
    uint64_t rank = 99 * count, low = 0; /* The rank is in hundredths of a request. */

    for (size_t i = 0; count > 0 && i < QUO_HISTOGRAM_BUCKETS - 1; i++) {
        if (rank <= 100 * buckets[i])
            return low + (quo_histogram_bounds_us[i] - low) * rank / (100 * buckets[i]);
        rank -= 100 * buckets[i];
        low = quo_histogram_bounds_us[i];
    }
    return low;
}

/* Turns the totals of a span into the counts of a report. Returns whether any is above zero. */
static bool scale_to_report(uint64_t totals[QUO_TRAFFIC_TOTALS], uint64_t span_ms)
{
    const uint64_t mean_us = totals[QUO_TRAFFIC_TIME_US] / QUO_MAX(totals[QUO_TRAFFIC_TIMED], 1);
    uint64_t any = 0;

    totals[QUO_TRAFFIC_P99_US] =
        estimate_p99_us(totals + QUO_TRAFFIC_COUNTS, totals[QUO_TRAFFIC_TIMED]);
    /* Rounding must neither hide a single request nor change the mean. */
    for (size_t i = 0; i < QUO_TRAFFIC_TIME_US; i++)
        any |= totals[i] = (totals[i] * QUO_TRAFFIC_SECONDS * 1000 + span_ms / 2) / span_ms;
    totals[QUO_TRAFFIC_TIME_US] = mean_us * totals[QUO_TRAFFIC_TIMED];
    return any != 0;
}

bool quo_traffic_put_report(struct quo_traffic *traffic, const struct quo_http_sources *sources,
                            const struct quo_map *map, uint64_t now_us, struct quo_text *out)
{
    bool has_requests = false;

    pthread_mutex_lock(&traffic->lock);
    const uint64_t began_us = traffic->previous.began_us;
    const uint64_t span_ms = (QUO_MAX(now_us, began_us + PERIOD_US) - began_us) / 1000;
    put_report_row(out, 0, &traffic->id, 1, quo_slice_of(traffic->name));
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        uint64_t counts[QUO_TRAFFIC_TOTALS];

        sum_over_event_loops(sources, i, counts);
        for (size_t at = 0; at < QUO_TRAFFIC_TOTALS; at++)
            counts[at] -= traffic->previous.counts[i][at];
        if (!scale_to_report(counts, span_ms))
            continue;
        put_report_row(out, map->namespaces[i].id, counts, QUO_TRAFFIC_COUNTS, quo_slice(NULL, 0));
        has_requests = true;
    }
    put_hot_key_rows(out, &traffic->previous.hot, span_ms);
    put_hot_key_rows(out, &traffic->current.hot, span_ms);
    pthread_mutex_unlock(&traffic->lock);
    return has_requests;
}

void quo_traffic_put_proxy_health_facts(const struct quo_traffic *traffic,
                                        const struct quo_proxy_facts *facts, struct quo_text *out)
{
    char text[sizeof facts->build + sizeof facts->name];
    uint64_t values[QUO_FACTS];

    memcpy(values, facts->values, sizeof values);
    values[QUO_FACT_ID] = traffic->id;
    snprintf(text, sizeof text, "%s %s", facts->build, facts->name);
    put_report_row(out, 0, values, QUO_FACTS, quo_slice_of(text));
}

/* Metrics */

/* Writes one counter for each namespace, or one for each namespace and result. */
static void add_namespace_metric(const struct quo_http_sources *sources, const struct quo_map *map,
                                 enum quo_traffic_count first, const char *name, const char *help,
                                 struct quo_text *text)
{
    uint64_t counts[QUO_TRAFFIC_TOTALS];
    char labels[LABELS_MAX];

    quo_metric_head(text, name, "counter", help);
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (quo_namespace_is_hidden(&map->namespaces[i]))
            continue;
        sum_over_event_loops(sources, i, counts);
        for (int at = first; at < QUO_MAX((int)first + 1, QUO_TRAFFIC_RESULTS); at++) {
            const bool is_result = at < QUO_TRAFFIC_RESULTS;

            snprintf(labels, sizeof labels, "namespace=\"%s%s%s\"", map->namespaces[i].name,
                     is_result ? "\",result=\"" : "",
                     is_result ? quo_traffic_result_name((enum quo_traffic_count)at) : "");
            quo_metric_value(text, name, labels, counts[at]);
        }
    }
}

void quo_traffic_render_metrics(const struct quo_http_sources *sources, const struct quo_map *map,
                                struct quo_text *text)
{
    static const char duration[] = "quo_namespace_request_duration_seconds";
    const struct quo_histogram *histograms[QUO_LOOPS_MAX];
    char labels[LABELS_MAX];

    add_namespace_metric(sources, map, QUO_TRAFFIC_SERVED, "quo_namespace_requests_total",
                         "Requests and lines of batches, by result.", text);
    add_namespace_metric(sources, map, QUO_TRAFFIC_RECEIVED, "quo_namespace_received_bytes_total",
                         "Bytes in the bodies of requests.", text);
    add_namespace_metric(sources, map, QUO_TRAFFIC_SENT, "quo_namespace_sent_bytes_total",
                         "Bytes in the bodies of responses.", text);
    quo_metric_head(text, duration, "histogram",
                    "Time until the response, for requests that do not wait for a change.");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (quo_namespace_is_hidden(&map->namespaces[i]))
            continue;
        for (uint32_t loop = 0; loop < sources->loops; loop++)
            histograms[loop] = &sources->at[loop].http->namespaces[i].latency;
        snprintf(labels, sizeof labels, "namespace=\"%s\"", map->namespaces[i].name);
        quo_metric_histogram(text, duration, labels, histograms, sources->loops);
    }
}
