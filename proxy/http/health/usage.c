#include "proxy/http/health/usage.h"

#include <stdio.h>

#include "proxy/service/nodes/gauges.h"

/* This is a little less than the second between two calls, so that none is skipped. */
#define ASK_WITH_QUOTA_US UINT64_C(900000)
#define ASK_US UINT64_C(4900000)
#define TIMEOUT_MS 900u

/* Keys are hashed, so the nodes that answer are a fair sample: their bytes per partition hold for
 * all partitions. */
static void estimate_namespace_bytes(struct quo_usages *usages, uint32_t index,
                                     const struct quo_survey_answer *answers, uint32_t count)
{
    const uint32_t id = usages->ids[index];
    double bytes = 0, partitions = 0;
    struct quo_msg_used used;

    for (uint32_t i = 0; i < count; i++) {
        if (!answers[i].is_there || quo_msg_used_decode(answers[i].body, &used) != QUO_OK)
            continue;
        for (size_t at = 0; at + QUO_USED_ITEM_SIZE <= used.items.len; at += QUO_USED_ITEM_SIZE) {
            const uint8_t *item = used.items.data + at;
            if (quo_get_u32(item) != id || quo_get_u32(item + 4) == 0)
                continue;
            partitions += quo_get_u32(item + 4);
            bytes += (double)quo_get_u64(item + 8);
        }
    }
    if (partitions > 0)
        usages->more[index] = 1 + (uint64_t)QUO_MIN(bytes * usages->partition_count / partitions,
                                                    (double)QUO_NAMESPACE_BYTES_MAX);
}

static void on_usage_answers(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct quo_usages *usages = context;

    for (uint32_t i = 0; i < QUO_NAMESPACES_MAX && usages->ids[i] != 0; i++)
        estimate_namespace_bytes(usages, i, answers, count);
}

void quo_usages_poll_if_due(struct quo_usages *usages, struct quo_service *service,
                            const struct quo_map *map, uint64_t now_us)
{
    uint64_t asked_us = usages->asked_us, every_us = ASK_US;

    for (uint32_t i = 0; i < map->namespace_count; i++) {
        usages->ids[i] = map->namespaces[i].id;
        if (map->namespaces[i].bytes_max != 0)
            every_us = ASK_WITH_QUOTA_US;
    }
    usages->partition_count = map->partition_count;
    /* Only the loop that succeeds in storing the time asks. */
    if (now_us >= asked_us + every_us &&
        atomic_compare_exchange_strong(&usages->asked_us, &asked_us, now_us) &&
        !quo_usage_ask_nodes(service, TIMEOUT_MS, on_usage_answers, usages))
        usages->asked_us = 0;
}

uint64_t quo_usages_get_namespace_size(const struct quo_usages *usages, const struct quo_map *map,
                                       const struct quo_namespace *ns)
{
    const uint64_t more = usages->more[ns - map->namespaces];

    return more > 0 ? more - 1 : 0;
}

static void add_bytes_gauge(const struct quo_usages *usages, const struct quo_map *map,
                            const char *name, const char *help, struct quo_text *text)
{
    char labels[QUO_NAME_MAX + sizeof "namespace=\"\""];

    quo_metric_head(text, name, "gauge", help);
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        if (quo_namespace_is_hidden(ns) || (usages != NULL ? usages->more[i] : ns->bytes_max) == 0)
            continue;
        snprintf(labels, sizeof labels, "namespace=\"%s\"", ns->name);
        quo_metric_value(text, name, labels,
                         usages != NULL ? quo_usages_get_namespace_size(usages, map, ns)
                                        : ns->bytes_max);
    }
}

static void add_closed_gauge(const struct quo_map *map, struct quo_text *text)
{
    char labels[QUO_NAME_MAX + sizeof "namespace=\"\",by=\"restore\""];

    quo_metric_head(text, "quo_namespace_closed", "gauge",
                    "Whether a restore or a mirror has closed the namespace, or a prefix of it.");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        const struct quo_closing *closing = quo_closings_find_closed(&map->closings, ns->id);
        if (closing == NULL || quo_namespace_is_hidden(ns))
            continue;
        snprintf(labels, sizeof labels, "namespace=\"%s\",by=\"%s\"", ns->name,
                 quo_closing_is_mirror(closing) ? "mirror" : "restore");
        quo_metric_value(text, "quo_namespace_closed", labels, 1);
    }
}

void quo_usages_render_metrics(const struct quo_usages *usages, const struct quo_map *map,
                               struct quo_text *text)
{
    add_bytes_gauge(usages, map, "quo_namespace_bytes",
                    "Bytes of one copy of the namespace's data, before compression.", text);
    add_bytes_gauge(NULL, map, "quo_namespace_bytes_max", "The namespace's quota, if it has one.",
                    text);
    add_closed_gauge(map, text);
}
