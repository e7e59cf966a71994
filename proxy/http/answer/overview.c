#include "proxy/http/answer/overview.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <yajl/yajl_gen.h>

#include "api/map/spread.h"
#include "api/map/zone_loss.h"
#include "proxy/http/answer/amount_text.h"
#include "quorate/own_namespace.h"

#define TROUBLES_SHOWN_MAX 32u
/* Of a clock: below this nobody needs to know. */
#define AHEAD_TOLD_MS 500

static void put_name(yajl_gen gen, const char *name)
{
    yajl_gen_string(gen, (const unsigned char *)name, strlen(name));
}

static void put_text(yajl_gen gen, const char *name, const char *text)
{
    put_name(gen, name);
    put_name(gen, text);
}

static void put_number(yajl_gen gen, const char *name, uint64_t number)
{
    put_name(gen, name);
    yajl_gen_integer(gen, (long long)QUO_MIN(number, (uint64_t)INT64_MAX));
}

static void put_id(yajl_gen gen, const char *name, uint64_t id)
{
    char text[17];

    snprintf(text, sizeof text, "%016" PRIx64, id);
    put_text(gen, name, text);
}

static void put_address(yajl_gen gen, const char *host, uint16_t port)
{
    char text[QUO_HOST_MAX + 16];

    snprintf(text, sizeof text, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host,
             (unsigned)port);
    put_text(gen, "address", text);
}

static void put_gauge(yajl_gen gen, const char *name, uint64_t value)
{
    if (value != QUO_GAUGE_UNKNOWN) {
        put_number(gen, name, value);
        return;
    }
    put_name(gen, name);
    yajl_gen_null(gen);
}

static void put_measures(yajl_gen gen, const struct quo_node_view *node)
{
    const uint64_t takes_writes = node->gauges[QUO_GAUGE_TAKES_WRITES];

    put_gauge(gen, "latency_us", node->latency_us != 0 ? node->latency_us : QUO_GAUGE_UNKNOWN);
    put_name(gen, "clock_ahead_ms");
    if (node->knows_clock)
        yajl_gen_integer(gen, node->ahead_ms);
    else
        yajl_gen_null(gen);
    put_gauge(gen, "disk_free_bytes", node->gauges[QUO_GAUGE_DISK_FREE]);
    put_gauge(gen, "disk_bytes", node->gauges[QUO_GAUGE_DISK_SIZE]);
    put_name(gen, "takes_writes");
    if (takes_writes != QUO_GAUGE_UNKNOWN)
        yajl_gen_bool(gen, takes_writes != 0);
    else
        yajl_gen_null(gen);
    put_gauge(gen, "partitions_not_voting", node->gauges[QUO_GAUGE_NOT_VOTING]);
}

/* Writes a text that is one of a list. */
__attribute__((format(printf, 2, 3))) static void put_item(yajl_gen gen, const char *format, ...)
{
    char text[QUO_TROUBLE_MAX];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    put_name(gen, text);
}

/* What is worth a word only now and then. */
static void put_remarks(yajl_gen gen, const struct quo_node_view *node, uint64_t hints)
{
    const uint64_t not_voting = node->gauges[QUO_GAUGE_NOT_VOTING];
    const long long ahead_ms = node->knows_clock ? llabs(node->ahead_ms) : 0;

    put_name(gen, "remarks");
    yajl_gen_array_open(gen);
    if (hints > 0)
        put_item(gen, "%" PRIu64 " write%s behind", hints, quo_plural_ending(hints));
    if (not_voting != 0 && not_voting != QUO_GAUGE_UNKNOWN)
        put_item(gen, "catching up in %" PRIu64 " partition%s", not_voting,
                 quo_plural_ending(not_voting));
    if (ahead_ms >= AHEAD_TOLD_MS)
        put_item(gen, "clock %lld.%lld s %s", ahead_ms / 1000, ahead_ms % 1000 / 100,
                 node->ahead_ms > 0 ? "ahead" : "behind");
    yajl_gen_array_close(gen);
}

static void put_node(yajl_gen gen, const struct quo_overview *overview, uint32_t index)
{
    static const char *const states[] = {
        [QUO_NODE_SILENT] = "silent", [QUO_NODE_SLOW] = "slow", [QUO_NODE_UP] = "up"};
    const struct quo_node_info *info = &overview->map->nodes[index];
    const struct quo_node_view *node = &overview->nodes[index];
    const struct quo_debt_hints hints =
        quo_debt_hints_for(overview->debts, overview->debt_count, info->replica);

    yajl_gen_map_open(gen);
    put_text(gen, "name", info->name);
    put_address(gen, info->host, info->port);
    put_id(gen, "replica", info->replica);
    put_number(gen, "weight", info->weight);
    if (info->zone[0] != '\0')
        put_text(gen, "zone", info->zone);
    put_number(gen, "partitions", node->partitions);
    put_text(gen, "state", states[node->state]);
    if (node->state == QUO_NODE_SILENT)
        put_number(gen, "silent_seconds", node->silent_s);
    put_measures(gen, node);
    put_number(gen, "hints_waiting", hints.count);
    put_number(gen, "hint_bytes_waiting", hints.bytes);
    put_number(gen, "oldest_hint_seconds", hints.age_s);
    put_remarks(gen, node, hints.count);
    yajl_gen_map_close(gen);
}

static void put_nodes(yajl_gen gen, const struct quo_overview *overview)
{
    put_name(gen, "nodes");
    yajl_gen_array_open(gen);
    for (uint32_t i = 0; i < overview->map->node_count; i++) {
        if (quo_overview_has(overview, i))
            put_node(gen, overview, i);
    }
    yajl_gen_array_close(gen);
}

static void put_proxies(yajl_gen gen, const struct quo_map *map)
{
    put_name(gen, "proxies");
    yajl_gen_array_open(gen);
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        yajl_gen_map_open(gen);
        put_text(gen, "name", map->proxies[i].name);
        put_address(gen, map->proxies[i].host, map->proxies[i].port);
        yajl_gen_map_close(gen);
    }
    yajl_gen_array_close(gen);
}

/* In one line what an operator wants to know first. */
static void put_summary(yajl_gen gen, const struct quo_overview *overview,
                        char (*troubles)[QUO_TROUBLE_MAX], size_t count)
{
    char line[QUO_TROUBLE_MAX + 96];
    const char *slow = NULL;
    uint32_t nodes = 0;
    bool has_silent = false;

    for (uint32_t i = 0; i < overview->map->node_count; i++) {
        if (!quo_overview_has(overview, i))
            continue;
        nodes++;
        has_silent |= overview->nodes[i].state == QUO_NODE_SILENT;
        if (overview->nodes[i].state == QUO_NODE_SLOW)
            slow = overview->map->nodes[i].name;
    }
    const bool is_served = has_silent && overview->shortage.partitions == 0 &&
                           overview->refusing == 0 && !overview->is_alone;
    const char *comfort = is_served ? " Every key still has its quorum." : "";
    if (count > 1)
        snprintf(line, sizeof line, "%.*s There %s %zu more problem%s.%s", (int)QUO_TROUBLE_MAX,
                 troubles[0], count == 2 ? "is" : "are", count - 1, quo_plural_ending(count - 1),
                 comfort);
    else if (count == 1)
        snprintf(line, sizeof line, "%.*s%s", (int)QUO_TROUBLE_MAX, troubles[0], comfort);
    else if (slow != NULL) /* no request fails for that, and a node far away is always so */
        snprintf(line, sizeof line,
                 "%" PRIu32 " nodes are up, and every key has its quorum, but %s answers slowly. "
                 "Look at its load, its disk and its network.",
                 nodes, slow);
    else if (nodes == 1)
        snprintf(line, sizeof line, "All is well: the only node is up.");
    else
        snprintf(line, sizeof line,
                 "All is well: %" PRIu32 " nodes are up, and every key has its quorum.", nodes);
    put_name(gen, "well");
    yajl_gen_bool(gen, count == 0);
    put_text(gen, "summary", line);
}

static void put_troubles(yajl_gen gen, const struct quo_overview *overview)
{
    char troubles[TROUBLES_SHOWN_MAX][QUO_TROUBLE_MAX];
    const size_t count = quo_overview_troubles(overview, troubles, TROUBLES_SHOWN_MAX);

    put_summary(gen, overview, troubles, count);
    put_name(gen, "troubles");
    yajl_gen_array_open(gen);
    for (size_t i = 0; i < QUO_MIN(count, TROUBLES_SHOWN_MAX); i++)
        put_name(gen, troubles[i]);
    yajl_gen_array_close(gen);
}

static void put_repair(yajl_gen gen, const struct quo_overview *overview)
{
    uint64_t seconds = 0, differing = 0;
    const bool converges = quo_debt_converges(overview->debts, overview->debt_count, &seconds);
    struct quo_text text = {0};

    for (uint32_t i = 0; i < overview->debt_count; i++)
        differing += overview->debts[i].is_known ? overview->debts[i].says.differing : 0;
    put_number(gen, "pairs_differing", differing);
    put_name(gen, "converged_in_seconds");
    if (converges)
        yajl_gen_integer(gen, (long long)QUO_MIN(seconds, (uint64_t)INT64_MAX));
    else
        yajl_gen_null(gen);
    quo_overview_describe_repair(overview, differing, converges ? &seconds : NULL, &text);
    put_name(gen, "repair");
    if (text.size > 0 && !text.failed) /* without the space at its end */
        yajl_gen_string(gen, (const unsigned char *)text.data, text.size - 1);
    else
        yajl_gen_null(gen);
    quo_text_free(&text);
}

static void put_promises(yajl_gen gen, const struct quo_overview *overview)
{
    const struct quo_promises *promises = &overview->promises;
    char text[QUO_PROMISES_TEXT_MAX];

    put_number(gen, "answers_checked", promises->checked);
    put_number(gen, "answers_wrong", promises->violations);
    put_name(gen, "promises");
    if (quo_promises_text(promises, text)[0] != 0)
        put_name(gen, text);
    else
        yajl_gen_null(gen);
}

static void put_state(yajl_gen gen, const struct quo_overview *overview)
{
    if (overview->state_service != NULL)
        put_text(gen, "state", overview->state_service);
    else
        put_text(gen, "state", quo_map_cluster_namespace(overview->map) != NULL ? "nodes" : "file");
    if (overview->state_trouble.us == 0)
        return;
    put_number(gen,
               overview->state_trouble.answers ? "state_read_only_seconds" : "state_silent_seconds",
               quo_trouble_seconds(&overview->state_trouble));
    put_text(gen, "state_trouble", overview->state_trouble.why);
}

static void put_plan(yajl_gen gen, const struct quo_map *map)
{
    char path[64];

    put_name(gen, "plan");
    if (map->plan.id == 0) {
        yajl_gen_null(gen);
        return;
    }
    snprintf(path, sizeof path, "/v1/cluster/plans/%" PRIu32, map->plan.id);
    yajl_gen_string(gen, (const unsigned char *)path, strlen(path));
}

/* Of the namespaces whose requests fail. */
static void put_shortage(yajl_gen gen, const struct quo_overview *overview)
{
    put_name(gen, "namespaces_without_quorum");
    yajl_gen_array_open(gen);
    for (uint32_t i = 0; i < overview->map->namespace_count; i++) {
        const struct quo_namespace *ns = &overview->map->namespaces[i];
        const uint32_t partitions = quo_shortage_of(&overview->shortage, ns);
        if (partitions == 0 || ns == quo_map_cluster_namespace(overview->map))
            continue;
        yajl_gen_map_open(gen);
        put_text(gen, "name", ns->name);
        put_number(gen, "partitions", partitions);
        yajl_gen_map_close(gen);
    }
    yajl_gen_array_close(gen);
}

/* How well replicas are spread over zones; nothing if there are none. */
static void put_zones(yajl_gen gen, const struct quo_overview *overview)
{
    const struct quo_zone_loss loss = quo_overview_weigh_zones(overview);

    if (loss.zone[0] == '\0')
        return;
    put_number(gen, "partitions_not_spread", quo_map_count_not_spread(overview->map));
    put_name(gen, "zone_loss");
    yajl_gen_map_open(gen);
    put_text(gen, "zone", loss.zone);
    put_number(gen, "partitions_without_quorum", loss.without_quorum);
    put_number(gen, "partitions_losing_writes", loss.losing_writes);
    yajl_gen_map_close(gen);
}

static void print(void *context, const char *bytes, size_t len)
{
    quo_text_append(context, bytes, len);
}

void quo_overview_render(const struct quo_overview *overview, struct quo_text *text)
{
    const struct quo_map *map = overview->map;
    yajl_gen gen = yajl_gen_alloc(NULL);

    if (gen == NULL) {
        text->failed = true;
        return;
    }
    yajl_gen_config(gen, yajl_gen_print_callback, print, text);
    yajl_gen_map_open(gen);
    put_troubles(gen, overview);
    put_id(gen, "cluster", map->cluster);
    put_number(gen, "epoch", map->epoch);
    put_text(gen, "release", QUO_RELEASE);
    put_text(gen, "build", overview->build);
    put_state(gen, overview);
    put_plan(gen, map);
    put_number(gen, "replicas", map->replicas);
    put_number(gen, "partitions", map->partition_count);
    put_number(gen, "partitions_without_quorum", overview->shortage.partitions);
    put_shortage(gen, overview);
    put_zones(gen, overview);
    put_repair(gen, overview);
    put_promises(gen, overview);
    put_nodes(gen, overview);
    put_proxies(gen, map);
    yajl_gen_map_close(gen);
    yajl_gen_free(gen);
    quo_text_add(text, "\n");
}
