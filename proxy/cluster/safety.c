/* Asks the surviving replicas how complete they are, to tell an operator what a loss may cost. */
#include "proxy/cluster/inquiry.h"

#include <stdio.h>

#include "proxy/cluster/rules/plan.h"
#include "proxy/service/nodes/survey.h"

#define TIMEOUT_MS 1000u

/* Namespaces with the same quorums are equally safe, so only the first is asked about. */
static bool is_first_ns_with_these_quorums(const struct quo_map *map, uint32_t at)
{
    for (uint32_t i = 0; i < at; i++) {
        if (map->namespaces[i].n == map->namespaces[at].n &&
            map->namespaces[i].rs == map->namespaces[at].rs)
            return false;
    }
    return true;
}

static void on_replica_staleness(void *context, const struct quo_survey_answer *answers,
                                 uint32_t count);

/* Returns whether a reply is awaited. No request is needed if enough replicas are up, or none. */
static bool ask_replica_staleness(struct quo_safety *safety)
{
    const struct quo_map *map = safety->map;
    const struct quo_namespace *ns = &map->namespaces[safety->ns];
    const struct quo_entry *held =
        quo_service_get_map_entry(safety->service, (uint16_t)safety->partition);
    const struct quo_service_stats *stats = quo_service_stats(safety->service);
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    uint32_t nodes[QUO_REPLICAS_MAX];
    const struct quo_msg_fresh message = {
        .partition = (uint16_t)safety->partition,
        .entry = quo_entry_encode_to_slice(held, entry),
        .ns = ns->id,
    };
    struct quo_survey_question question = {
        .answer_type = QUO_MESSAGE_FRESHNESS, .nodes = nodes, .timeout_ms = TIMEOUT_MS};

    for (int i = 0; i < QUO_MIN(ns->n, held->n); i++) {
        const int node = quo_map_node(map, held->replicas[i]);
        if (node >= 0 && quo_counted(&stats->node_up[node]) != 0)
            nodes[question.node_count++] = (uint32_t)node;
    }
    if (question.node_count == 0 || question.node_count >= QUO_MAX(ns->rs, ns->ws))
        return false;
    for (uint32_t i = 0; i < question.node_count; i++)
        safety->nodes[nodes[i]].counts = true;
    if (quo_survey_fresh(safety->service, question, &message, on_replica_staleness, safety, NULL) ==
        QUO_OK)
        return true;
    for (uint32_t i = 0; i < question.node_count; i++)
        safety->nodes[nodes[i]].age_ms = QUO_SAFETY_UNKNOWN;
    return false;
}

static bool is_any_up(const struct quo_safety *safety, const uint64_t *replicas, uint8_t count)
{
    const struct quo_service_stats *stats = quo_service_stats(safety->service);

    for (uint8_t i = 0; i < count; i++) {
        const int node = quo_map_node(safety->map, replicas[i]);
        if (node >= 0 && quo_counted(&stats->node_up[node]) != 0)
            return true;
    }
    return false;
}

static void count_if_lost(struct quo_safety *safety, uint32_t partition)
{
    const struct quo_entry *held = quo_service_get_map_entry(safety->service, (uint16_t)partition);

    if (is_any_up(safety, held->replicas, held->n))
        return;
    if (is_any_up(safety, held->next, held->n_next))
        safety->moving++;
    else
        safety->lost++;
}

static void check_next_partitions(struct quo_safety *safety)
{
    const struct quo_map *map = safety->map;

    while (safety->partition < map->partition_count) {
        const bool waits =
            is_first_ns_with_these_quorums(map, safety->ns) && ask_replica_staleness(safety);
        if (++safety->ns == map->namespace_count) {
            safety->ns = 0;
            safety->partition++;
        }
        if (waits)
            return;
    }
    safety->done(safety->context);
}

static void on_replica_staleness(void *context, const struct quo_survey_answer *answers,
                                 uint32_t count)
{
    struct quo_safety *safety = context;

    for (uint32_t i = 0; i < count; i++) {
        struct quo_safety_node *node = &safety->nodes[answers[i].node];
        struct quo_msg_freshness says;
        const bool knows = answers[i].is_there &&
                           quo_msg_freshness_decode(answers[i].body, &says) == QUO_OK &&
                           says.status == QUO_OK;
        node->age_ms = QUO_MAX(node->age_ms, knows ? says.age_ms : QUO_SAFETY_UNKNOWN);
    }
    check_next_partitions(safety);
}

void quo_safety_assess_data_loss(struct quo_safety *safety, struct quo_service *service,
                                 const struct quo_map *map, void (*done)(void *context),
                                 void *context)
{
    *safety = (struct quo_safety){.service = service, .map = map, .done = done, .context = context};
    for (uint32_t i = 0; i < map->partition_count; i++)
        count_if_lost(safety, i);
    check_next_partitions(safety);
}

void quo_safety_describe_data_loss(const struct quo_safety *safety, uint64_t now_ms, char *out,
                                   size_t size)
{
    size_t at = strlen(out);

    for (uint32_t i = 0; i < safety->map->node_count && at < size; i++) {
        const struct quo_safety_node *node = &safety->nodes[i];
        char text[QUO_PLAN_TIME_SIZE];
        if (!node->counts)
            continue;
        quo_plan_format_time((now_ms - node->age_ms) / 1000, text);
        if (node->age_ms == QUO_SAFETY_UNKNOWN)
            at += (size_t)snprintf(out + at, size - at, " %s cannot tell how much it has.",
                                   safety->map->nodes[i].name);
        else
            at += (size_t)snprintf(out + at, size - at, " %s has all that was completed before %s.",
                                   safety->map->nodes[i].name, text);
    }
    if (safety->moving > 0 && at < size)
        at += (size_t)snprintf(out + at, size - at,
                               " Only new replicas are left of %u partition%s: a copy that is "
                               "complete is kept, and an unfinished one is deleted.",
                               (unsigned)safety->moving, safety->moving == 1 ? "" : "s");
    if (safety->lost > 0 && at < size)
        snprintf(out + at, size - at, " Nothing is left of %u partition%s.", (unsigned)safety->lost,
                 safety->lost == 1 ? "" : "s");
}
