/* This file makes the acceptor, the links to other nodes, the server and the admin port. */
#include "api/shared/map/io/program_map.h"
#include "api/shared/runtime/reload.h"
#include "quorate/exposure.h"
#include "quorate/gauge.h"
#include "quorate/listen.h"
#include "storage-node/background/background.h"
#include "storage-node/program/node.h"

#define RECENT_KEY_BYTES (4u << 20)
/* The filters of notes may take the size of the record cache divided by this, on top of it. */
#define NOTE_FILTER_SHARE 4u

struct quo_running_node quo_running_node = {.drain_until_us = UINT64_MAX};

static struct quo_node_settings *const settings = &quo_node_settings;
static struct quo_running_node *const node = &quo_running_node;

static void fill_program_gauges(uint64_t *gauges)
{
    gauges[QUO_GAUGE_IGNORES_FILE] = quo_program_ignores_map_file();
    gauges[QUO_GAUGE_NOT_RELOADED] = quo_reload_failures();
    gauges[QUO_GAUGE_REFUSED_PROTOCOL] = quo_acceptor_refused_protocol(node->acceptor);
    gauges[QUO_GAUGE_OLDEST_PEER] = quo_acceptor_oldest_peer(node->acceptor);
    gauges[QUO_GAUGE_UNINDEXED] = quo_node_count_unindexed_partitions();
    if (node->links != NULL) {
        gauges[QUO_GAUGE_LINKS_END_S] = (uint64_t)quo_member_tls_earliest_expiry(node->links);
        gauges[QUO_GAUGE_LINKS_LIFE_S] = (uint64_t)quo_member_tls_lifetime(node->links);
    }
}

static struct quo_listeners listen_on(const char *host, uint16_t port, const char *remedy,
                                      uint16_t *ret_port)
{
    struct quo_listeners listeners;
    char why[QUO_NODE_WHY_MAX];

    if (quo_listen(host, port, 1, &listeners, ret_port, why, sizeof why) != QUO_OK)
        quo_fail("cannot listen on %s%s", why, remedy);
    return listeners;
}

/* A port that was opened on purpose causes only a warning, because a firewall may protect it. */
static void warn_of_strangers(const char *host, const struct quo_listeners *listeners)
{
    char quoted[320];

    node->open = quo_listeners_are_public(listeners) &&
                 (node->links == NULL || quo_member_tls_allows_plaintext(node->links));
    if (!node->open)
        return;
    quo_program_check_public_links(settings->cluster_tls, host);
    quo_log(QUO_LOG_WARN, "cluster.open",
            "host=%s port=%u why=\"anybody who reaches this port can read and change everything\" "
            "do=\"set cluster.tls to only, or let only proxies and nodes reach the port\"",
            quo_log_quote(quo_slice_of(host), quoted, sizeof quoted), (unsigned)node->port);
}

void quo_node_make_acceptor(void)
{
    static const char remedy[] = "; if this node has a new address, set listen.host and "
                                 "listen.port, start it, and run quorate address";
    const char *host = quo_node_listen_host();
    const uint16_t port =
        settings->listen_port != 0 ? (uint16_t)settings->listen_port : node->info.port;
    const struct quo_acceptor_options options = {
        .loop = node->loop,
        .listeners = listen_on(host, port, remedy, &node->port),
        .tls = node->links,
        .cluster = node->identity.cluster,
        .replica = node->identity.replica,
        .epoch = node->map->epoch,
        .more = node->more_connections,
    };

    warn_of_strangers(host, &options.listeners);
    node->acceptor = quo_acceptor_new(&options);
    if (node->acceptor == NULL)
        quo_fail("out of memory");
    quo_acceptor_follow_map(node->acceptor, node->map);
}

void quo_node_make_peers(void)
{
    const struct quo_peers_options options = {
        .loop = node->loop,
        .tls = node->links,
        .map = node->map,
        .self = node->identity.replica,
    };

    node->peers = quo_peers_new(&options);
    if (node->peers == NULL)
        quo_fail("out of memory");
}

static struct quo_admin_options make_admin_options(void)
{
    return (struct quo_admin_options){
        .build = node->build,
        .loop = node->loop,
        .server = node->server,
        .map = node->map,
        .replica = node->identity.replica,
        .peers = node->peers,
        .net = quo_acceptor_stats(node->acceptor),
        .open = node->open,
        .was_removed = &node->was_removed,
        .links = node->links,
        .engine_metrics = quo_node_write_engine_metrics,
        .engine_failure = quo_node_engine_last_error,
        .engine_advice = quo_node_write_engine_advice,
    };
}

/* Proxies get the metrics even if the node has no admin port. */
static struct quo_slice render_metrics(void)
{
    const struct quo_admin_options options = make_admin_options();

    quo_text_free(&node->metrics);
    quo_admin_metrics(&options, &node->metrics);
    return quo_slice(node->metrics.data, node->metrics.failed ? 0 : node->metrics.size);
}

void quo_node_make_server(bool new_replicas)
{
    char why[QUO_NODE_WHY_MAX];
    struct quo_server_options options = {
        .env = quo_loop_env(node->loop),
        .transport = quo_acceptor_transport(node->acceptor),
        .mesh = quo_peers_transport(node->peers),
        .any_proxy = quo_acceptor_any_proxy,
        .tasks = &quo_background_tasks,
        .store = node->store,
        .replica = node->identity.replica,
        .name_seed = quo_random(quo_loop_env(node->loop)),
        .build = node->build,
        .fill_program_gauges = fill_program_gauges,
        .render_metrics = render_metrics,
        .map = node->map,
        .fixed_replicas = true,
        .new_replicas = new_replicas,
        .is_node = quo_acceptor_is_node,
        .unsent = quo_acceptor_unsent,
        .mark = quo_node_uses_rocksdb() ? &node->mark : NULL,
        .accepts_loss = quo_mark_has_accept_loss_file(settings->data),
        .keeps_changes = settings->changes_bytes > 0,
        .refill_line_bytes = QUO_MIN(settings->changes_bytes / 64, UINT64_C(16) << 20) + 1,
        .let_go_us = settings->erase_every_ms * 1000 / 128, /* It adds little to that bound. */
        .recent_key_bytes = RECENT_KEY_BYTES,
        .forgotten_ms = (uint32_t)settings->vote_wait_ms,
        .delete_grace_ms = settings->delete_grace_ms,
        .collect_every_ms = settings->collect_every_ms,
        .mend_rate = settings->repair_bytes_per_second,
        .limits = &node->limits,
        .note_filter_bytes = node->sizes.record_cache_bytes / NOTE_FILTER_SHARE,
        .memory_max = QUO_MIN(node->sizes.memory_bytes / 8, QUO_NODE_MEMORY_MAX),
    };

    node->limits = quo_overload_limits_for_threads(node->sizes.reader_threads);
    const enum quo_status status = quo_server_new(&options, &node->server, why, sizeof why);
    if (status != QUO_OK)
        quo_node_refuse_start(status, why);
}

/* The one of links, which was looked at before. */
static void read_admin_certificate(void)
{
    const struct quo_tls_options options = {
        .certificate = settings->cluster_certificate,
        .key = settings->cluster_key,
        .client_ca = settings->cluster_authority,
        .clients_optional = true,
        .http1_only = true,
        .on_refusal = quo_tls_send_alert,
        .on_client = quo_admin_on_client,
    };
    char why[QUO_NODE_WHY_MAX];

    if (quo_tls_new(&options, &node->tls, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
}

void quo_node_make_admin(void)
{
    struct quo_admin_options options = make_admin_options();
    uint16_t port;

    if (settings->admin_port == 0)
        return;
    if (node->links != NULL)
        read_admin_certificate();
    options.tls = node->tls;
    options.listeners = listen_on(settings->admin_host, (uint16_t)settings->admin_port, "", &port);
    node->admin = quo_admin_new(&options);
    if (node->admin == NULL)
        quo_fail("out of memory");
}
