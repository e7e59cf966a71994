/* This file adds up the traffic reports of proxies, and judges the sum. */
#include <stdlib.h>

#include "proxy/http/health/traffic.h"
#include "quorate/own_namespace.h"

/* Requests trouble an operator from two a second on, if they are also one in a hundred. */
#define TROUBLING_MIN (UINT64_C(2) * QUO_TRAFFIC_SECONDS)
/* Larger counts are cut, so that no sum of them overflows. */
#define COUNT_MAX (UINT64_C(1) << 44)

struct row {
    uint32_t ns;
    uint64_t id; /* The first count as it was sent. */
    uint64_t counts[QUO_TRAFFIC_COUNTS];
    struct quo_slice text;
};

static bool take_row(struct quo_slice *rest, struct row *ret)
{
    const uint8_t *at = rest->data;

    if (rest->len < 6)
        return false;
    const size_t count = at[4], len = at[5], size = 6 + 8 * count + len;
    if (count == 0 || len > QUO_TRAFFIC_TEXT_MAX || size > rest->len)
        return false;
    *ret = (struct row){
        .ns = quo_get_u32(at), .id = quo_get_u64(at + 6), .text = quo_slice(at + size - len, len)};
    for (size_t i = 0; i < QUO_MIN(count, (size_t)QUO_TRAFFIC_COUNTS); i++)
        ret->counts[i] = QUO_MIN(quo_get_u64(at + 6 + 8 * i), COUNT_MAX);
    *rest = quo_slice(at + size, rest->len - size);
    return true;
}

/* Returns false if the sum already has this proxy, or has no room for it. */
static bool add_proxy(struct quo_traffic_sum *sum, uint64_t id)
{
    for (uint32_t i = 0; i < sum->proxy_count; i++) {
        if (sum->proxies[i] == id)
            return false;
    }
    if (sum->proxy_count == QUO_COUNT(sum->proxies))
        return false;
    sum->proxies[sum->proxy_count++] = id;
    return true;
}

static void add_namespace(struct quo_traffic_sum *sum, const struct quo_namespace *ns,
                          const uint64_t *counts, struct quo_slice proxy)
{
    const uint64_t bad =
        counts[QUO_TRAFFIC_DELAYED] + counts[QUO_TRAFFIC_OVERLOADED] + counts[QUO_TRAFFIC_FAILED];
    struct quo_namespace_traffic *to = sum->namespaces;

    while (to < sum->namespaces + sum->namespace_count && to->ns != ns)
        to++;
    sum->namespace_count += to->ns == NULL;
    to->ns = ns;
    for (size_t i = 0; i < QUO_TRAFFIC_COUNTS; i++) {
        to->counts[i] += counts[i];
        to->requests += i < QUO_TRAFFIC_RESULTS ? counts[i] : 0;
    }
    if (bad <= to->worst)
        return;
    to->worst = bad;
    for (size_t i = 0; i < proxy.len; i++)
        to->worst_proxy[i] =
            (char)(proxy.data[i] > ' ' && proxy.data[i] < 127 ? proxy.data[i] : '?');
    to->worst_proxy[proxy.len] = '\0';
}

/* When the list is full, a key replaces the least busy one. */
static void add_key(struct quo_traffic_sum *sum, const struct row *row)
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

static int compare_namespaces(const void *a, const void *b)
{
    const struct quo_namespace_traffic *x = a, *y = b;

    return (x->requests < y->requests) - (x->requests > y->requests);
}

static int compare_keys(const void *a, const void *b)
{
    const struct quo_traffic_key *x = a, *y = b;

    return (x->requests < y->requests) - (x->requests > y->requests);
}

void quo_traffic_add(struct quo_traffic_sum *sum, const struct quo_map *map,
                     struct quo_slice reports)
{
    struct quo_slice proxy = {NULL, 0};
    bool is_new = false;
    struct row row;

    while (take_row(&reports, &row)) {
        if (row.ns == 0) {
            is_new = add_proxy(sum, row.id);
            proxy = row.text;
            continue;
        }
        const struct quo_namespace *ns = is_new ? quo_map_namespace_by_id(map, row.ns) : NULL;
        if (ns == NULL || quo_namespace_is_hidden(ns))
            continue;
        if (row.text.len > 0)
            add_key(sum, &row);
        else
            add_namespace(sum, ns, row.counts, proxy);
    }
    qsort(sum->namespaces, sum->namespace_count, sizeof sum->namespaces[0], compare_namespaces);
    qsort(sum->keys, sum->key_count, sizeof sum->keys[0], compare_keys);
}

static unsigned troubling_percent(uint64_t count, uint64_t requests)
{
    return count >= TROUBLING_MIN && requests > 0 ? (unsigned)(count * 100 / requests) : 0;
}

unsigned quo_traffic_overloaded_percent(const struct quo_namespace_traffic *traffic)
{
    return troubling_percent(traffic->counts[QUO_TRAFFIC_DELAYED] +
                                 traffic->counts[QUO_TRAFFIC_OVERLOADED],
                             traffic->requests);
}

unsigned quo_traffic_failed_percent(const struct quo_namespace_traffic *traffic)
{
    return troubling_percent(traffic->counts[QUO_TRAFFIC_FAILED], traffic->requests);
}
