/* Writes the proxy's metrics in Prometheus' format. */
#include <inttypes.h>
#include <stdio.h>

#include "api/shared/runtime/reload.h"
#include "proxy/access/issued.h"
#include "proxy/http/health/slow.h"
#include "quorate/member_tls.h"
#include "quorate/own_namespace.h"

#define NODE_LABELS_MAX (QUO_NAME_MAX + 64u)

static const char *const op_names[2] = {"read", "write"};

static const char *const client_op_names[QUO_CLIENT_OP_COUNT] = {NULL, "read", "write", "listing",
                                                                 "transaction"};

/* Indexed by enum quo_verdict. */
static const char *const verdict_names[] = {NULL,      "found",       "absent",
                                            "written", "unavailable", "timeout",
                                            "refused", "declined",    "unsatisfied"};

enum part { PART_SERVICE, PART_NET, PART_HTTP };

/* The location of a counter in one of a loop's three structs of statistics. */
struct place {
    enum part part;
    size_t offset;
};

#define SERVICE(field) ((struct place){PART_SERVICE, offsetof(struct quo_service_stats, field)})
#define HTTP(field) ((struct place){PART_HTTP, offsetof(struct quo_http_stats, field)})

/* The counter `index` places after `place`, summed over the loops. */
static uint64_t sum_counter_over_loops(const struct quo_http_sources *sources, struct place place,
                                       size_t index)
{
    uint64_t total = 0;

    for (uint32_t i = 0; i < sources->loops; i++) {
        const void *const bases[] = {sources->at[i].service, sources->at[i].net,
                                     sources->at[i].http};
        const void *at = (const char *)bases[place.part] + place.offset;

        total += quo_counted((const _Atomic uint64_t *)at + index);
    }
    return total;
}

static const struct {
    struct place place;
    const char *metric;
    const char *help;
} counters[] = {
#define QUO_SERVICE_COUNTER(field, metric, help)                                                   \
    {{PART_SERVICE, offsetof(struct quo_service_stats, field)}, metric, help},
#define QUO_NET_COUNTER(field, metric, help)                                                       \
    {{PART_NET, offsetof(struct quo_net_stats, field)}, metric, help},
#define QUO_HTTP_COUNTER(field, metric, help)                                                      \
    {{PART_HTTP, offsetof(struct quo_http_stats, field)}, metric, help},
#include "proxy/http/health/counters.def"
#undef QUO_SERVICE_COUNTER
#undef QUO_NET_COUNTER
#undef QUO_HTTP_COUNTER
};

static void add_unlabelled_counters(const struct quo_http_sources *sources, struct quo_text *text)
{
    for (size_t i = 0; i < QUO_COUNT(counters); i++) {
        quo_metric_head(text, counters[i].metric, "counter", counters[i].help);
        quo_metric_value(text, counters[i].metric, "",
                         sum_counter_over_loops(sources, counters[i].place, 0));
    }
}

static void add_latency_histograms(const struct quo_http_sources *sources, struct quo_text *text)
{
    const char *name = "quo_request_duration_seconds";
    const struct quo_histogram *histograms[QUO_LOOPS_MAX];
    char labels[64];

    quo_metric_head(text, name, "histogram",
                    "Time from the start of a data operation to its result.");
    for (int op = 0; op < 2; op++) {
        for (int level = QUO_LEVEL_EVENTUAL; level <= QUO_LEVEL_ALL; level++) {
            for (uint32_t i = 0; i < sources->loops; i++)
                histograms[i] = &sources->at[i].service->latency[op][level];
            snprintf(labels, sizeof labels, "op=\"%s\",level=\"%s\"", op_names[op],
                     quo_level_name((enum quo_level)level));
            quo_metric_histogram(text, name, labels, histograms, sources->loops);
        }
    }
}

static void add_client_latency_histograms(const struct quo_http_sources *sources,
                                          struct quo_text *text)
{
    const char *name = "quo_client_request_duration_seconds";
    const struct quo_histogram *histograms[QUO_LOOPS_MAX];
    char labels[64];

    quo_metric_head(
        text, name, "histogram",
        "Time from the arrival of a client's read, write, listing or transaction to its "
        "answer, by the level that it asked for; without those that wait for a change.");
    for (int op = QUO_CLIENT_OP_READ; op < QUO_CLIENT_OP_COUNT; op++) {
        for (int level = QUO_LEVEL_EVENTUAL; level <= QUO_LEVEL_ALL; level++) {
            if (op == QUO_CLIENT_OP_TRANSACTION && level != QUO_LEVEL_STRONG)
                continue;
            for (uint32_t i = 0; i < sources->loops; i++)
                histograms[i] = &sources->at[i].http->client_latency[op][level];
            snprintf(labels, sizeof labels, "op=\"%s\",level=\"%s\"", client_op_names[op],
                     quo_level_name((enum quo_level)level));
            quo_metric_histogram(text, name, labels, histograms, sources->loops);
        }
    }
}

static void add_client_answer_counters(const struct quo_http_sources *sources,
                                       struct quo_text *text)
{
    const char *name = "quo_client_requests_total";
    char labels[64];

    quo_metric_head(
        text, name, "counter",
        "Reads, writes, listings and transactions that clients sent, by the status code "
        "of the answer. Each line of a batch counts, unless that is a transaction.");
    for (int op = QUO_CLIENT_OP_READ; op < QUO_CLIENT_OP_COUNT; op++) {
        for (int status = 200; status < 600; status++) {
            const uint64_t count =
                sum_counter_over_loops(sources, HTTP(client_answers[op]), (size_t)status);

            if (count == 0 && status != 200)
                continue;
            snprintf(labels, sizeof labels, "op=\"%s\",code=\"%d\"", client_op_names[op], status);
            quo_metric_value(text, name, labels, count);
        }
    }
}

/* Returns whether this verdict is possible. Reads are never written or declined, writes are never
 * found or absent, and only a read at level session can be unsatisfied. */
static bool is_verdict_possible(bool is_write, int level, int verdict)
{
    switch (verdict) {
    case QUO_VERDICT_UNSATISFIED:
        return !is_write && level == QUO_LEVEL_SESSION;
    case QUO_VERDICT_FOUND:
    case QUO_VERDICT_ABSENT:
        return !is_write;
    case QUO_VERDICT_WRITTEN:
    case QUO_VERDICT_DECLINED:
        return is_write;
    default:
        return true;
    }
}

static void add_request_verdict_counters(const struct quo_http_sources *sources,
                                         struct quo_text *text)
{
    const char *name = "quo_requests_total";
    char labels[96];

    quo_metric_head(text, name, "counter", "Data operations, by outcome.");
    for (int op = 0; op < 2; op++) {
        for (int level = QUO_LEVEL_EVENTUAL; level <= QUO_LEVEL_ALL; level++) {
            for (int verdict = QUO_VERDICT_FOUND; verdict < (int)QUO_VERDICTS; verdict++) {
                uint64_t count =
                    sum_counter_over_loops(sources, SERVICE(verdicts[op][level]), (size_t)verdict);

                if (count == 0 && !is_verdict_possible(op == 1, level, verdict))
                    continue;
                snprintf(labels, sizeof labels, "op=\"%s\",level=\"%s\",verdict=\"%s\"",
                         op_names[op], quo_level_name((enum quo_level)level),
                         verdict_names[verdict]);
                quo_metric_value(text, name, labels, count);
            }
        }
    }
}

static void add_level_fallback_counters(const struct quo_http_sources *sources,
                                        struct quo_text *text)
{
    const char *name = "quo_fallbacks_total";
    char labels[64];

    quo_metric_head(text, name, "counter",
                    "Responses at a weaker level than requested, where the request allowed that.");
    for (int asked = QUO_LEVEL_SESSION; asked <= QUO_LEVEL_ALL; asked++) {
        for (int level = QUO_LEVEL_EVENTUAL; level < asked; level++) {
            snprintf(labels, sizeof labels, "asked=\"%s\",level=\"%s\"",
                     quo_level_name((enum quo_level)asked), quo_level_name((enum quo_level)level));
            quo_metric_value(
                text, name, labels,
                sum_counter_over_loops(sources, SERVICE(fallbacks[asked]), (size_t)level));
        }
    }
}

/* Writes how stale reads were, for those that were afterwards compared with all replicas. */
static void add_staleness_metrics(const struct quo_http_sources *sources, struct quo_text *text)
{
    const char *behind = "quo_read_behind_seconds", *current = "quo_reads_current_total";
    const struct quo_histogram *histograms[QUO_LOOPS_MAX];
    char labels[32];

    quo_metric_head(text, behind, "histogram",
                    "For reads that missed a write: how long before the read it was made.");
    for (int level = QUO_LEVEL_EVENTUAL; level <= QUO_LEVEL_BOUNDED; level++) {
        for (uint32_t i = 0; i < sources->loops; i++)
            histograms[i] = &sources->at[i].service->behind[level];
        snprintf(labels, sizeof labels, "level=\"%s\"", quo_level_name((enum quo_level)level));
        quo_metric_histogram(text, behind, labels, histograms, sources->loops);
    }
    quo_metric_head(text, current, "counter",
                    "Reads that were checked against all replicas, and had missed no write.");
    for (int level = QUO_LEVEL_EVENTUAL; level <= QUO_LEVEL_BOUNDED; level++) {
        snprintf(labels, sizeof labels, "level=\"%s\"", quo_level_name((enum quo_level)level));
        quo_metric_value(text, current, labels,
                         sum_counter_over_loops(sources, SERVICE(not_behind), (size_t)level));
    }
}

static void add_scan_metrics(const struct quo_http_sources *sources, struct quo_text *text)
{
    const char *name = "quo_scans_total", *duration = "quo_scan_duration_seconds";
    static const enum quo_verdict ends[] = {QUO_VERDICT_FOUND, QUO_VERDICT_UNAVAILABLE,
                                            QUO_VERDICT_TIMEOUT, QUO_VERDICT_REFUSED};
    const struct quo_histogram *histograms[QUO_LOOPS_MAX];
    char labels[32];

    quo_metric_head(text, name, "counter", "Scans of a partition, by outcome.");
    for (size_t i = 0; i < QUO_COUNT(ends); i++) {
        snprintf(labels, sizeof labels, "verdict=\"%s\"", verdict_names[ends[i]]);
        quo_metric_value(text, name, labels,
                         sum_counter_over_loops(sources, SERVICE(scan_verdicts), ends[i]));
    }
    quo_metric_head(text, duration, "histogram", "Time from the start of a scan to its result.");
    for (uint32_t i = 0; i < sources->loops; i++)
        histograms[i] = &sources->at[i].service->scan_latency;
    quo_metric_histogram(text, duration, "", histograms, sources->loops);
}

static void add_status_code_counters(const struct quo_http_sources *sources, struct quo_text *text)
{
    const char *name = "quo_http_responses_total";
    char labels[32];

    quo_metric_head(text, name, "counter", "Responses by status code.");
    for (int status = 100; status < 600; status++) {
        uint64_t count = sum_counter_over_loops(sources, HTTP(responses), (size_t)status);

        if (count == 0)
            continue;
        snprintf(labels, sizeof labels, "code=\"%d\"", status);
        quo_metric_value(text, name, labels, count);
    }
}

static void add_http2_flood_counters(const struct quo_http_sources *sources, struct quo_text *text)
{
    const char *name = "quo_http_floods_total";
    char labels[32];

    quo_metric_head(text, name, "counter", "HTTP/2 connections closed for a flood of frames.");
    for (int flood = QUO_FLOOD_NONE + 1; flood < QUO_FLOOD_COUNT; flood++) {
        snprintf(labels, sizeof labels, "kind=\"%s\"", quo_flood_name((enum quo_flood)flood));
        quo_metric_value(text, name, labels,
                         sum_counter_over_loops(sources, HTTP(floods), (size_t)flood));
    }
}

uint64_t quo_http_count_no_quorum_partitions(const struct quo_http_sources *sources)
{
    uint64_t most = 0;

    for (uint32_t i = 0; i < sources->loops; i++)
        most = QUO_MAX(most, quo_counted(&sources->at[i].http->lacking));
    return most;
}

void quo_http_get_quorum_shortage(const struct quo_http_sources *sources, struct quo_shortage *ret)
{
    *ret =
        (struct quo_shortage){.partitions = (uint32_t)quo_http_count_no_quorum_partitions(sources)};
    for (uint32_t i = 0; i < sources->loops; i++) {
        for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++) {
            for (uint8_t need = 1; need <= QUO_REPLICAS_MAX; need++) {
                const uint32_t seen = atomic_load_explicit(&sources->at[i].http->below[n][need],
                                                           memory_order_relaxed);
                ret->below[n][need] = QUO_MAX(ret->below[n][need], seen);
            }
        }
    }
}

/* Returns the upper bound in us of the bucket with the median; for the last bucket, its lower
 * bound. */
static uint64_t histogram_median_us(const uint64_t counts[QUO_HISTOGRAM_BUCKETS], uint64_t total)
{
    uint64_t passed = 0;
    size_t bucket = 0;

    while (bucket < QUO_HISTOGRAM_BUCKETS - 2 && (passed += counts[bucket]) * 2 < total)
        bucket++;
    return quo_histogram_bounds_us[bucket];
}

struct quo_audit_report quo_http_get_consistency_audit(const struct quo_http_sources *sources)
{
    struct quo_audit_report ret = {
        .checked = sum_counter_over_loops(sources, SERVICE(audit_checked), 0),
        .violations = sum_counter_over_loops(sources, SERVICE(audit_violations), 0),
        .current = sum_counter_over_loops(sources, SERVICE(not_behind), QUO_LEVEL_EVENTUAL),
    };
    uint64_t counts[QUO_HISTOGRAM_BUCKETS];

    for (size_t i = 0; i < QUO_HISTOGRAM_BUCKETS; i++) {
        counts[i] = sum_counter_over_loops(sources, SERVICE(behind[QUO_LEVEL_EVENTUAL].buckets), i);
        ret.behind += counts[i];
    }
    ret.behind_us = ret.behind > 0 ? histogram_median_us(counts, ret.behind) : 0;
    return ret;
}

uint64_t quo_http_count_map_refused_partitions(const struct quo_http_sources *sources)
{
    uint64_t most = 0;

    for (uint32_t i = 0; i < sources->loops; i++)
        most = QUO_MAX(most, quo_counted(&sources->at[i].service->map_refused));
    return most;
}

static void add_gauge(struct quo_text *text, const char *name, const char *help, uint64_t value)
{
    quo_metric_head(text, name, "gauge", help);
    quo_metric_value(text, name, "", value);
}

static uint64_t oldest_unconfirmed_us(const struct quo_http_sources *sources)
{
    uint64_t oldest_us = 0;

    for (uint32_t i = 0; i < sources->loops; i++) {
        const uint64_t age_us = quo_counted(&sources->at[i].service->unconfirmed_us);

        oldest_us = QUO_MAX(oldest_us, age_us);
    }
    return oldest_us;
}

static void add_proxy_gauges(const struct quo_http_sources *sources, struct quo_text *text)
{
    /* The counts of ends are read before those of beginnings, so that no difference is negative. */
    uint64_t closed = sum_counter_over_loops(sources, HTTP(closed), 0);
    uint64_t tls_closed = sum_counter_over_loops(sources, HTTP(tls_closed), 0);
    uint64_t ended = sum_counter_over_loops(sources, HTTP(cancelled), 0);

    for (size_t status = 100; status < 600; status++)
        ended += sum_counter_over_loops(sources, HTTP(responses), status);
    add_gauge(text, "quo_http_connections", "Connections that are open.",
              sum_counter_over_loops(sources, HTTP(accepted), 0) - closed);
    add_gauge(text, "quo_tls_connections", "Open connections that use TLS.",
              sum_counter_over_loops(sources, HTTP(tls_handshakes), 0) - tls_closed);
    add_gauge(text, "quo_http_requests_waiting", "Requests that are waiting for their response.",
              sum_counter_over_loops(sources, HTTP(requests), 0) - ended +
                  sum_counter_over_loops(sources, HTTP(uploads_waiting), 0));
    add_gauge(text, "quo_http_held_body_bytes",
              "Bytes of request bodies that count for bodies_max.",
              sources->body_bytes != NULL ? *sources->body_bytes : 0);
    add_gauge(text, "quo_http_held_answer_bytes",
              "Bytes of unread answers that count for answers_max.",
              sources->answer_bytes != NULL ? *sources->answer_bytes : 0);
    add_gauge(text, "quo_session_unconfirmed_seconds",
              "Age of the oldest version that a session has seen, and that no quorum is known to "
              "have, rounded up; 0 if there is none.",
              (oldest_unconfirmed_us(sources) + 999999) / 1000000);
    add_gauge(text, "quo_partitions_lacking_quorum",
              "Partitions in which strong operations of some namespace would fail now.",
              quo_http_count_no_quorum_partitions(sources));
    add_gauge(text, "quo_partitions_refusing_map",
              "Partitions whose nodes have refused this proxy's cluster map: it needs the nodes' "
              "map and a restart.",
              quo_http_count_map_refused_partitions(sources));
    if (sources->tls != NULL)
        add_gauge(text, "quo_tls_certificate_expires_seconds",
                  "When the HTTPS certificate expires, in seconds since 1970.",
                  (uint64_t)quo_tls_expires(sources->tls));
    add_gauge(
        text, "quo_links_plain",
        "Open connections with nodes and other proxies, in either direction, that do not use TLS.",
        quo_links_plain());
    if (sources->links != NULL)
        add_gauge(text, "quo_links_certificate_expires_seconds",
                  "When this proxy's certificate for nodes and other proxies expires, in seconds "
                  "since 1970.",
                  (uint64_t)quo_member_tls_earliest_expiry(sources->links));
}

static void add_namespace_quorum_gauges(const struct quo_http_sources *sources,
                                        const struct quo_map *map, struct quo_text *text)
{
    static const char metric[] = "quo_namespace_partitions_lacking_quorum";
    struct quo_shortage shortage;
    char labels[QUO_NAME_MAX + 16];

    quo_http_get_quorum_shortage(sources, &shortage);
    quo_metric_head(text, metric, "gauge",
                    "Partitions in which strong operations of the namespace would fail now.");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (quo_namespace_is_hidden(&map->namespaces[i]))
            continue;
        snprintf(labels, sizeof labels, "namespace=\"%s\"", map->namespaces[i].name);
        quo_metric_value(text, metric, labels,
                         quo_shortage_partitions_without_quorum(&shortage, &map->namespaces[i]));
    }
}

static void add_security_digests(const struct quo_http_sources *sources, struct quo_text *text)
{
    char labels[96];

    quo_metric_head(text, "quo_security_info", "gauge",
                    "Always 1; the labels are digests of the access file (00000001 without one), "
                    "the session key and the setting access_group.");
    snprintf(labels, sizeof labels, "access=\"%08x\",session_key=\"%08x\",access_group=\"%08x\"",
             (unsigned)quo_counted(&sources->access_digest), (unsigned)sources->session_digest,
             (unsigned)sources->group_digest);
    quo_metric_value(text, "quo_security_info", labels, 1);
}

static void add_open_access_gauges(const struct quo_http_open *open, struct quo_text *text)
{
    static const char metric[] = "quo_open";

    quo_metric_head(text, metric, "gauge",
                    "Whether anybody on another machine can bypass all access rules; the log has a "
                    "warning of the same name, which says what to do.");
    quo_metric_value(text, metric, "warning=\"access.open\"", open->access_open);
    quo_metric_value(text, metric, "warning=\"access.readable\"", open->access_readable);
    quo_metric_value(text, metric, "warning=\"cluster.open\"", open->cluster_open);
}

static const char *format_node_labels(const struct quo_node_info *node, char out[NODE_LABELS_MAX])
{
    snprintf(out, NODE_LABELS_MAX, "node=\"%s\",replica=\"%016" PRIx64 "\"", node->name,
             node->replica);
    return out;
}

static void add_node_link_gauges(const struct quo_http_sources *sources, const struct quo_map *map,
                                 struct quo_env *env, struct quo_text *text)
{
    static const char loops[] = "quo_node_connections", clock[] = "quo_node_clock_offset_seconds";
    char labels[NODE_LABELS_MAX];

    quo_metric_head(text, "quo_node_up", "gauge", "Whether this proxy reaches the storage node.");
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port != 0)
            quo_metric_value(text, "quo_node_up", format_node_labels(&map->nodes[i], labels),
                             sum_counter_over_loops(sources, SERVICE(node_up), i) > 0);
    }

    quo_metric_head(text, loops, "gauge",
                    "Event loops of this proxy that are connected to the storage node.");
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port != 0)
            quo_metric_value(text, loops, format_node_labels(&map->nodes[i], labels),
                             sum_counter_over_loops(sources, SERVICE(node_up), i));
    }
    quo_metric_head(text, clock, "gauge",
                    "By how much the storage node's clock is ahead of this proxy's, as of its last "
                    "answer; above 5 or below -5 one of the clocks is wrong.");
    for (uint32_t i = 0; i < map->node_count; i++) {
        int64_t ahead_ms;

        if (map->nodes[i].port != 0 &&
            quo_node_clocks_get_offset(sources->clocks, i, quo_wall_ms(env), quo_mono_us(env),
                                       &ahead_ms))
            quo_metric_signed_ms(text, clock, format_node_labels(&map->nodes[i], labels), ahead_ms);
    }
}

void quo_slow_members_render_metrics(const struct quo_slow_members *slow, const struct quo_map *map,
                                     struct quo_text *text)
{
    char labels[NODE_LABELS_MAX];

    quo_metric_head(text, "quo_node_slow", "gauge",
                    "Whether this proxy finds the storage node much slower than the others.");
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port != 0)
            quo_metric_value(text, "quo_node_slow", format_node_labels(&map->nodes[i], labels),
                             slow->nodes[i].is_slow);
    }
    quo_metric_head(text, "quo_proxy_slow", "gauge",
                    "Whether this proxy finds that proxy of the map much slower than the nodes.");
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        snprintf(labels, sizeof labels, "proxy=\"%s\"", map->proxies[i].name);
        quo_metric_value(text, "quo_proxy_slow", labels, slow->proxies[i]);
    }
}

static void add_build_info(const struct quo_http_sources *sources, struct quo_text *text)
{
    char labels[128];

    snprintf(labels, sizeof labels, "release=\"%s\",build=\"%s\"", QUO_RELEASE, sources->build);
    quo_metric_head(text, "quo_build_info", "gauge",
                    "Always 1; the labels are the release and its commit.");
    quo_metric_value(text, "quo_build_info", labels, 1);
}

void quo_http_render_metrics(const struct quo_http_sources *sources, const struct quo_map *map,
                             struct quo_env *env, struct quo_text *text)
{
    add_build_info(sources, text);
    add_client_latency_histograms(sources, text);
    add_client_answer_counters(sources, text);
    add_latency_histograms(sources, text);
    add_request_verdict_counters(sources, text);
    add_level_fallback_counters(sources, text);
    add_staleness_metrics(sources, text);
    add_scan_metrics(sources, text);
    add_unlabelled_counters(sources, text);
    add_proxy_gauges(sources, text);
    add_namespace_quorum_gauges(sources, map, text);
    add_open_access_gauges(&sources->open, text);
    add_security_digests(sources, text);
    quo_reload_render_metric(text, "quo_reload_failed");
    add_node_link_gauges(sources, map, env, text);
    add_status_code_counters(sources, text);
    add_http2_flood_counters(sources, text);
    quo_metric_process(text);
}

static void add_access_refusal_counters(const struct quo_http_sources *sources,
                                        struct quo_text *text)
{
    const char *name = "quo_refused_total";
    char labels[48];

    quo_metric_head(text, name, "counter",
                    "Requests, and lines of batches, that were refused for who sent them.");
    for (int why = QUO_REFUSAL_NONE + 1; why < QUO_REFUSAL_COUNT; why++) {
        snprintf(labels, sizeof labels, "why=\"%s\"", quo_refusal_name((enum quo_refusal)why));
        quo_metric_value(text, name, labels,
                         sum_counter_over_loops(sources, HTTP(refusals), (size_t)why));
    }
}

/* Several tokens can have one name, which gets one series. Returns false for all but the first. */
static bool sum_requests_of_name(const struct quo_access *access, uint32_t count, uint32_t index,
                                 uint64_t *ret)
{
    const char *name = quo_issued_identity_at(access, access->issued, index)->name;
    uint64_t sum = 0;

    for (uint32_t i = 0; i < count; i++) {
        const struct quo_access_identity *other = quo_issued_identity_at(access, access->issued, i);

        if (other == NULL || strcmp(other->name, name) != 0)
            continue;
        if (i < index)
            return false;
        sum += quo_counted(&other->meter->requests);
    }
    *ret = sum;
    return true;
}

static void add_requests_per_identity(const struct quo_access *access, struct quo_text *text)
{
    const char *name = "quo_identity_requests_total";
    char labels[QUO_IDENTITY_NAME_MAX + 16];
    const uint32_t count =
        access->identity_count + (access->issued != NULL ? access->issued->count : 0);

    quo_metric_head(text, name, "counter",
                    "Requests, and lines of batches, by the identity that sent them, refused ones "
                    "as well.");
    for (uint32_t i = 0; i < count; i++) {
        const struct quo_access_identity *identity =
            quo_issued_identity_at(access, access->issued, i);
        uint64_t requests;

        if (identity == NULL || !sum_requests_of_name(access, count, i, &requests))
            continue;
        snprintf(labels, sizeof labels, "identity=\"%s\"", identity->name);
        quo_metric_value(text, name, labels, requests);
    }
}

void quo_http_render_access_metrics(const struct quo_http_sources *sources,
                                    const struct quo_access *access, struct quo_text *text)
{
    char labels[2 * QUO_SHA256_SIZE + 16];

    quo_metric_head(text, "quo_access_info", "gauge",
                    "Always 1; the label is the SHA-256 of the access file in force, which should "
                    "be the same at all proxies.");
    snprintf(labels, sizeof labels, "sha256=\"%s\"", access->sha256);
    quo_metric_value(text, "quo_access_info", labels, 1);
    quo_metric_head(text, "quo_tokens_trouble", "gauge",
                    "Whether the proxy cannot read or save the cluster's tokens, or its access "
                    "file lists a revoked one.");
    quo_metric_value(text, "quo_tokens_trouble", "", sources->token_trouble != QUO_TOKENS_FINE);
    add_access_refusal_counters(sources, text);
    add_requests_per_identity(access, text);
}

static void add_node_gauge(const struct quo_node_gauges *gauges, const struct quo_map *map,
                           enum quo_gauge gauge, const char *metric, const char *help,
                           struct quo_text *text)
{
    char labels[NODE_LABELS_MAX];

    quo_metric_head(text, metric, "gauge", help);
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port != 0 && quo_node_gauges_get(gauges, i, gauge) != QUO_GAUGE_UNKNOWN)
            quo_metric_value(text, metric, format_node_labels(&map->nodes[i], labels),
                             quo_node_gauges_get(gauges, i, gauge));
    }
}

void quo_node_gauges_render_metrics(const struct quo_node_gauges *gauges, const struct quo_map *map,
                                    struct quo_text *text)
{
    add_node_gauge(gauges, map, QUO_GAUGE_DISK_FREE, "quo_node_disk_free_bytes",
                   "Free bytes on the storage node's disk, as reported within the last 15 seconds.",
                   text);
    add_node_gauge(gauges, map, QUO_GAUGE_DISK_SIZE, "quo_node_disk_bytes",
                   "Size of the storage node's disk.", text);
}
