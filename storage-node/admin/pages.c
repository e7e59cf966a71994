#include "api/shared/runtime/reload.h"
#include "storage-node/admin/admin.h"

#include <inttypes.h>
#include <stdio.h>

#define LABELS_MAX (QUO_NAME_MAX + 64u)

bool quo_admin_ready(const struct quo_admin_options *options, bool draining, struct quo_text *text,
                     const char **ret_awaits)
{
    const char *failure = options->engine_failure(options->context);
    const int own = quo_map_node(options->map, options->replica);
    const uint64_t slow_ms = quo_server_commit_ms_if_slow(options->server);
    struct quo_server_voting voting;
    struct quo_text clause = {0};

    quo_server_get_voting_status(options->server, &voting);
    *ret_awaits = NULL;
    if (draining) {
        quo_text_add(text, "not ready: stopping\n");
    } else if (!quo_server_writable(options->server)) {
        quo_text_add(text, "not ready: takes no writes: %s\n",
                     failure[0] != '\0' ? failure : "the storage failed");
    } else if (!quo_server_serving(options->server)) {
        quo_text_add(text, "not ready: starting\n");
    } else if (own < 0 && !*options->was_removed) {
        quo_text_add(text, "not ready: waits to be added to the cluster (quorate add)\n");
        *ret_awaits = "add";
    } else if (own < 0 || options->map->nodes[own].port == 0) {
        quo_text_add(text,
                     "not ready: was removed from the cluster; switch it off, unless it waits "
                     "to be added again (quorate add)\n");
        *ret_awaits = "add";
    } else if (quo_voting_explain_not_voting(&voting, options->map, &clause)) {
        quo_text_add(text, "not ready: %s\n", clause.failed ? "does not vote" : clause.data);
        quo_text_free(&clause);
        *ret_awaits = voting.met_twin == 0 && voting.partitions > 0 ? "catch-up" : NULL;
    } else if (slow_ms > 0) {
        quo_text_add(text, "not ready: its disk is slow; a commit takes %" PRIu64 " ms\n", slow_ms);
    } else {
        quo_text_add(text, "ready\n");
        options->engine_advice(options->context, text);
        return true;
    }
    return false;
}

static void add_counter(struct quo_text *text, const char *name, const char *help,
                        const _Atomic uint64_t *counter)
{
    quo_metric_head(text, name, "counter", help);
    quo_metric_value(text, name, "", quo_counted(counter));
}

static void add_gauge(struct quo_text *text, const char *name, const char *help, uint64_t value)
{
    quo_metric_head(text, name, "gauge", help);
    quo_metric_value(text, name, "", value);
}

static void add_build(struct quo_text *text, const char *build)
{
    static const char metric[] = "quorate_node_build_info";
    char labels[LABELS_MAX];

    snprintf(labels, sizeof labels, "release=\"%s\",build=\"%s\"", QUO_RELEASE, build);
    quo_metric_head(text, metric, "gauge", "Always 1; the labels are the release and its commit.");
    quo_metric_value(text, metric, labels, 1);
}

/* The id of a node, and the name that people know it by. */
static const char *node_labels(const struct quo_map *map, const char *id, uint64_t replica,
                               char out[LABELS_MAX])
{
    const int node = quo_map_node(map, replica);

    snprintf(out, LABELS_MAX, "%s=\"%016" PRIx64 "\",node=\"%s\"", id, replica,
             node >= 0 ? map->nodes[node].name : "");
    return out;
}

static void add_links(struct quo_text *text, const struct quo_admin_options *options)
{
    static const char metric[] = "quorate_node_connected";
    const struct quo_map *map = options->map;
    char labels[LABELS_MAX];

    quo_metric_head(text, metric, "gauge", "Whether this node is connected to the other one.");
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].replica != options->replica)
            quo_metric_value(text, metric,
                             node_labels(map, "replica", map->nodes[i].replica, labels),
                             quo_peers_up(options->peers, i));
    }
}

/* Of each node that hints are kept for. */
static void add_hints(struct quo_text *text, const char *name, const char *type, const char *help,
                      const struct quo_map *map, const struct quo_server_hints *hints, size_t count,
                      size_t field)
{
    char labels[LABELS_MAX];

    quo_metric_head(text, name, type, help);
    for (size_t i = 0; i < count; i++) {
        uint64_t value;
        memcpy(&value, (const char *)&hints[i] + field, sizeof value);
        quo_metric_value(text, name, node_labels(map, "target", hints[i].target, labels), value);
    }
}

static void add_all_hints(struct quo_text *text, const struct quo_server *server,
                          const struct quo_map *map)
{
    struct quo_server_hints hints[QUO_NODES_MAX];
    size_t count = quo_server_hints(server, hints);

#define QUO_HINTS(field, type, metric, help)                                                       \
    add_hints(text, metric, type, help, map, hints, count,                                         \
              offsetof(struct quo_server_hints, field));
#include "storage-node/admin/hints.def"
#undef QUO_HINTS
}

static void add_repair_gauges(struct quo_text *text, const struct quo_server *server)
{
    add_gauge(text, "quorate_node_unequal_seconds",
              "Longest time since a partition was last found equal with another replica, or "
              "since the node started.",
              quo_server_unequal_us(server) / 1000000);
    add_gauge(text, "quorate_node_pairs_differing",
              "Pairs of partition and replica that differed when last compared, or have not "
              "been compared since both nodes came up.",
              quo_server_differing(server));
    add_gauge(text, "quorate_node_partitions_behind",
              "Partitions in which the node may still lack writes from its downtime. Proxies "
              "prefer other replicas there.",
              quo_server_count_partitions_behind(server));
    add_gauge(text, "quorate_node_partitions_deferring",
              "Partitions in which additions to counters wait for their replica.",
              quo_server_count_deferring_partitions(server));
    add_gauge(text, "quorate_node_displaced_writes",
              "Eventual writes that are kept until their keys are settled. Near 30,000, requests "
              "that would add one wait.",
              quo_server_count_displaced(server));
    add_gauge(text, "quorate_node_tombstones",
              "Tombstones, and values with an expiry time, on this node.",
              quo_server_count_tombstones(server));
}

void quo_admin_metrics(const struct quo_admin_options *options, struct quo_text *text)
{
    static const char refused[] = "quorate_node_answers_total";
    static const char commit[] = "quorate_node_commit_seconds";
    const struct quo_server_stats *server = quo_server_stats(options->server);
    const struct quo_net_stats *net = options->net;
    const struct quo_histogram *commits = &server->commit_time;

    add_build(text, options->build);
#define QUO_COUNTER(where, field, metric, help) add_counter(text, metric, help, &where->field);
#include "storage-node/admin/counters.def"
#undef QUO_COUNTER

    quo_metric_head(text, refused, "counter", "Replies with a status other than ok, by status.");
#define QUO_REFUSAL(field, status)                                                                 \
    quo_metric_value(text, refused, "status=\"" status "\"", quo_counted(&server->field));
#include "storage-node/admin/refusals.def"
#undef QUO_REFUSAL

    add_all_hints(text, options->server, options->map);
    add_links(text, options);
    quo_metric_head(text, commit, "histogram",
                    "Time from the start of a commit to its completion.");
    quo_metric_histogram(text, commit, "", &commits, 1);
    add_repair_gauges(text, options->server);
    add_gauge(text, "quorate_node_snapshots", "Snapshots that this node keeps.",
              quo_counted(&server->snapshots));
    add_gauge(text, "quorate_node_disk_slow",
              "Whether commits have taken over 250 ms each for five seconds.",
              quo_server_commit_ms_if_slow(options->server) > 0);
    add_gauge(text, "quorate_node_changes_reach_seconds",
              "How far the list of changes reaches back: the age of its oldest line.",
              quo_server_oldest_change_age_ms(options->server) / 1000);
    quo_voting_write_metrics(options->server, text);
    add_gauge(
        text, "quorate_node_links_plain",
        "Open connections with proxies and other nodes, in either direction, that do not use TLS.",
        quo_links_plain());
    if (options->links != NULL)
        add_gauge(text, "quorate_node_certificate_expires_seconds",
                  "When this node's certificate expires, in seconds since 1970.",
                  (uint64_t)quo_member_tls_earliest_expiry(options->links));
    add_gauge(text, "quorate_node_open",
              "Whether anybody who reaches this node's port from another machine can read and "
              "change everything; the log says what to do (cluster.open).",
              options->open);
    add_gauge(text, "quorate_node_serving", "Whether the node serves requests.",
              quo_server_serving(options->server));
    add_gauge(text, "quorate_node_writable", "Whether the node accepts writes.",
              quo_server_writable(options->server));
    quo_reload_render_metric(text, "quorate_node_reload_failed");
    options->engine_metrics(options->context, text);
    quo_metric_process(text);
}
