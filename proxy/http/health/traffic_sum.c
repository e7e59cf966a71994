/* This file adds up the traffic reports of proxies, and judges the sum. */
#include <stdlib.h>

#include "proxy/http/health/traffic.h"
#include "quorate/own_namespace.h"

/* Requests trouble an operator from two a second on, if they are also one in a hundred. */
#define TROUBLING_MIN (UINT64_C(2) * QUO_TRAFFIC_SECONDS)
/* Larger counts are cut, so that no sum of them overflows. */
#define COUNT_MAX (UINT64_C(1) << 44)
/* A namespace is heavy from so many requests a second, requests at once, or bytes a second on. */
#define HEAVY_REQUESTS UINT64_C(1000)
#define HEAVY_AT_ONCE UINT64_C(64)
#define HEAVY_BYTES UINT64_C(2000000)

struct row {
    uint32_t ns;
    uint8_t count;
    const uint8_t *sent; /* The counts as they were sent. */
    uint64_t counts[QUO_TRAFFIC_COUNTS];
    struct quo_slice text;
};

static bool decode_report_row(struct quo_slice *rest, struct row *ret)
{
    const uint8_t *at = rest->data;

    if (rest->len < 6)
        return false;
    const size_t count = at[4], len = at[5], size = 6 + 8 * count + len;
    if (count == 0 || len > QUO_TRAFFIC_TEXT_MAX || size > rest->len)
        return false;
    *ret = (struct row){.ns = quo_get_u32(at),
                        .count = at[4],
                        .sent = at + 6,
                        .text = quo_slice(at + size - len, len)};
    for (size_t i = 0; i < QUO_MIN(count, (size_t)QUO_TRAFFIC_COUNTS); i++)
        ret->counts[i] = QUO_MIN(quo_get_u64(at + 6 + 8 * i), COUNT_MAX);
    *rest = quo_slice(at + size, rest->len - size);
    return true;
}

static void copy_printable(char *out, size_t size, struct quo_slice text)
{
    const size_t len = QUO_MIN(text.len, size - 1);

    for (size_t i = 0; i < len; i++)
        out[i] = (char)(text.data[i] > ' ' && text.data[i] < 127 ? text.data[i] : '?');
    out[len] = '\0';
}

/* Returns NULL if the sum already has this proxy, or has no room for it. */
static struct quo_proxy_facts *add_proxy_if_new(struct quo_traffic_sum *sum, const struct row *row)
{
    const uint64_t id = quo_get_u64(row->sent);

    for (uint32_t i = 0; i < sum->proxy_count; i++) {
        if (sum->facts[i].values[QUO_FACT_ID] == id)
            return NULL;
    }
    if (sum->proxy_count == QUO_COUNT(sum->facts))
        return NULL;
    struct quo_proxy_facts *proxy = &sum->facts[sum->proxy_count++];
    proxy->values[QUO_FACT_ID] = id;
    copy_printable(proxy->address, sizeof proxy->address, row->text);
    return proxy;
}

static void decode_proxy_health_facts(struct quo_proxy_facts *proxy, const struct row *row)
{
    const uint8_t *text = row->text.data, *space = memchr(text, ' ', row->text.len);

    if (space == NULL)
        return;
    const size_t len = (size_t)(space - text);
    for (size_t i = QUO_FACT_ID + 1; i < QUO_MIN((size_t)row->count, (size_t)QUO_FACTS); i++)
        proxy->values[i] = quo_get_u64(row->sent + 8 * i);
    copy_printable(proxy->build, sizeof proxy->build, quo_slice(text, len));
    copy_printable(proxy->name, sizeof proxy->name, quo_slice(space + 1, row->text.len - len - 1));
    proxy->is_known = true;
}

static void add_namespace_traffic(struct quo_traffic_sum *sum, const struct quo_namespace *ns,
                                  const uint64_t *counts, const struct quo_proxy_facts *proxy)
{
    const uint64_t bad =
        counts[QUO_TRAFFIC_DELAYED] + counts[QUO_TRAFFIC_OVERLOADED] + counts[QUO_TRAFFIC_FAILED];
    struct quo_namespace_traffic *to = sum->namespaces;

    while (to < sum->namespaces + sum->namespace_count && to->ns != ns)
        to++;
    sum->namespace_count += to->ns == NULL;
    to->ns = ns;
    for (size_t i = 0; i < QUO_TRAFFIC_COUNTS; i++) {
        to->counts[i] =
            i == QUO_TRAFFIC_P99_US ? QUO_MAX(to->counts[i], counts[i]) : to->counts[i] + counts[i];
        to->requests += i < QUO_TRAFFIC_RESULTS ? counts[i] : 0;
    }
    if (bad <= to->worst)
        return;
    to->worst = bad;
    memcpy(to->worst_proxy, proxy->address, sizeof to->worst_proxy);
}

/* When the list is full, a key replaces the least busy one. */
static void add_hot_key(struct quo_traffic_sum *sum, const struct row *row)
{
    struct quo_traffic_key *to = sum->keys;

    for (struct quo_traffic_key *key = sum->keys; key < sum->keys + sum->key_count; key++) {
        if (key->ns == row->ns && quo_slice_equal(quo_slice(key->bytes, key->len), row->text)) {
            key->requests += row->counts[0];
            return;
        }
        to = key->requests < to->requests ? key : to;
    }
    if (sum->key_count < QUO_COUNT(sum->keys))
        to = &sum->keys[sum->key_count++];
    else if (to->requests >= row->counts[0])
        return;
    *to = (struct quo_traffic_key){
        .ns = row->ns, .len = (uint8_t)row->text.len, .requests = row->counts[0]};
    quo_slice_copy(to->bytes, row->text);
}

static int compare_namespace_requests(const void *a, const void *b)
{
    const struct quo_namespace_traffic *x = a, *y = b;

    return (x->requests < y->requests) - (x->requests > y->requests);
}

static int compare_key_requests(const void *a, const void *b)
{
    const struct quo_traffic_key *x = a, *y = b;

    return (x->requests < y->requests) - (x->requests > y->requests);
}

void quo_traffic_add_reports(struct quo_traffic_sum *sum, const struct quo_map *map,
                             struct quo_slice reports)
{
    struct quo_proxy_facts *proxy = NULL;
    struct row row;

    while (decode_report_row(&reports, &row)) {
        if (row.ns == 0 && row.count == 1)
            proxy = add_proxy_if_new(sum, &row);
        else if (row.ns == 0 && proxy != NULL)
            decode_proxy_health_facts(proxy, &row);
        const struct quo_namespace *ns =
            proxy != NULL && row.ns != 0 ? quo_map_namespace_by_id(map, row.ns) : NULL;
        if (ns == NULL || quo_namespace_is_hidden(ns))
            continue;
        if (row.text.len > 0)
            add_hot_key(sum, &row);
        else
            add_namespace_traffic(sum, ns, row.counts, proxy);
    }
    qsort(sum->namespaces, sum->namespace_count, sizeof sum->namespaces[0],
          compare_namespace_requests);
    qsort(sum->keys, sum->key_count, sizeof sum->keys[0], compare_key_requests);
}

static unsigned percent_if_enough_samples(uint64_t count, uint64_t requests)
{
    return count >= TROUBLING_MIN && requests > 0 ? (unsigned)(count * 100 / requests) : 0;
}

/* By Little's law, the times of all requests add up to how many were under way at once. */
bool quo_traffic_is_heavy(const struct quo_namespace_traffic *traffic)
{
    const uint64_t *counts = traffic->counts;

    return traffic->requests >= HEAVY_REQUESTS * QUO_TRAFFIC_SECONDS ||
           counts[QUO_TRAFFIC_TIME_US] >= HEAVY_AT_ONCE * QUO_TRAFFIC_SECONDS * 1000000 ||
           counts[QUO_TRAFFIC_RECEIVED] + counts[QUO_TRAFFIC_SENT] >=
               HEAVY_BYTES * QUO_TRAFFIC_SECONDS;
}

unsigned quo_traffic_delayed_percent(const struct quo_namespace_traffic *traffic)
{
    return percent_if_enough_samples(traffic->counts[QUO_TRAFFIC_DELAYED], traffic->requests);
}

unsigned quo_traffic_overloaded_percent(const struct quo_namespace_traffic *traffic)
{
    if (!quo_traffic_is_heavy(traffic) &&
        percent_if_enough_samples(traffic->counts[QUO_TRAFFIC_OVERLOADED], traffic->requests) == 0)
        return 0;
    return percent_if_enough_samples(traffic->counts[QUO_TRAFFIC_DELAYED] +
                                         traffic->counts[QUO_TRAFFIC_OVERLOADED],
                                     traffic->requests);
}

unsigned quo_traffic_failed_percent(const struct quo_namespace_traffic *traffic)
{
    return percent_if_enough_samples(traffic->counts[QUO_TRAFFIC_FAILED], traffic->requests);
}

static uint32_t clamp_to_u32(uint64_t count)
{
    return (uint32_t)QUO_MIN(count, UINT32_MAX);
}

void quo_history_add_traffic_point(struct quo_history *history, const struct quo_traffic_sum *sum,
                                   const struct quo_map *map)
{
    static const struct quo_namespace_traffic nothing;

    for (uint32_t i = 0; i < map->namespace_count; i++) {
        struct quo_history_point *point = &history->points[i][history->count % QUO_HISTORY_POINTS];
        const struct quo_namespace_traffic *one = &nothing;

        for (uint32_t at = 0; at < sum->namespace_count; at++)
            one = sum->namespaces[at].ns == &map->namespaces[i] ? &sum->namespaces[at] : one;
        point->requests = clamp_to_u32(one->requests);
        point->errors =
            clamp_to_u32(one->counts[QUO_TRAFFIC_OVERLOADED] + one->counts[QUO_TRAFFIC_FAILED]);
        point->mean_us = clamp_to_u32(one->counts[QUO_TRAFFIC_TIME_US] /
                                      QUO_MAX(one->counts[QUO_TRAFFIC_TIMED], 1));
        point->p99_us = clamp_to_u32(one->counts[QUO_TRAFFIC_P99_US]);
    }
    history->count++;
}
