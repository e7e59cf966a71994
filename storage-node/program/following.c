/* This file follows the cluster's map while the node runs. */
#include <inttypes.h>
#include <stdio.h>

#include "api/shared/map/keeping.h"
#include "quorate/kept_map.h"
#include "storage-node/first_map.h"
#include "storage-node/gc/grace.h"
#include "storage-node/program/node.h"

static struct quo_node_settings *const settings = &quo_node_settings;
static struct quo_running_node *const node = &quo_running_node;

/* Keys of idempotent requests must not be remembered for longer than deletes are kept. Returns what
 * to do if the map wants that, in `out`; else NULL. */
static const char *object_for_grace(void *context, const struct quo_map *newer, char *out,
                                    size_t size)
{
    (void)context;
    if (!node->grace_is_set || quo_node_fits_grace(newer))
        return NULL;
    snprintf(out, size,
             "delete_grace_ms of this node is %" PRIu64 " and must be above %" PRIu64
             ", twice the longest idempotency_retention; raise it, or leave it out, and restart "
             "the node",
             settings->delete_grace_ms, quo_grace_min_ms(newer));
    return out;
}

/* A node listens at a new address only from its next start on. */
static void tell_of_address(void)
{
    const int index = quo_map_node(node->map, node->info.replica);
    const struct quo_node_info *info = index >= 0 ? &node->map->nodes[index] : NULL;
    char host[320];

    if (info == NULL || (info->port == 0 && node->waits))
        return;
    if (info->port == 0) {
        node->waits = node->was_removed = true;
        quo_node_set_removed_marker(settings->data, true);
        quo_log(QUO_LOG_INFO, "node.removed", "name=%s do=\"switch it off\"", node->info.name);
        return;
    }
    if (node->waits) {
        node->waits = node->was_removed = false;
        quo_node_set_removed_marker(settings->data, false);
        node->info = *info;
        quo_log(QUO_LOG_INFO, "node.added", "name=%s", info->name);
        return;
    }
    if (info->port == node->port && strcmp(info->host, settings->listen_host) == 0)
        node->info = *info;
    if ((info->port == node->info.port && strcmp(info->host, node->info.host) == 0))
        return;
    quo_log(QUO_LOG_WARN, "node.moved",
            "host=%s port=%u do=\"restart this node so that it listens there\"",
            quo_log_quote(quo_slice_of(info->host), host, sizeof host), (unsigned)info->port);
}

static void write_map(void)
{
    char why[QUO_NODE_WHY_MAX], quoted[QUO_NODE_WHY_MAX];

    node->keeps_map =
        quo_kept_map_write(settings->data, node->snapshot->text, why, sizeof why) == QUO_OK;
    if (!node->keeps_map)
        quo_log(QUO_LOG_WARN, "map.not_kept",
                "why=%s do=\"free disk space, and check the permissions\"",
                quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
}

static void follow_map(void *context, struct quo_map_snapshot *newer)
{
    const bool is_news = !node->keeps_map || quo_map_must_be_kept(&node->snapshot->map, &newer->map,
                                                                  node->identity.replica);

    (void)context;
    if (!node->grace_is_set)
        settings->delete_grace_ms =
            QUO_MAX(settings->delete_grace_ms, quo_grace_default_ms(&newer->map));
    quo_map_snapshot_adopt_newer(node->map, &node->snapshot, newer);
    /* The server must hear that a link is down before another node takes its index. */
    quo_peers_follow_map(node->peers);
    quo_server_follow_map(node->server, node->map, settings->delete_grace_ms);
    quo_acceptor_set_epoch(node->acceptor, node->map->epoch);
    quo_acceptor_follow_map(node->acceptor, node->map);
    if (is_news)
        write_map();
    tell_of_address();
}

static uint32_t find_oldest_peer(void)
{
    return quo_acceptor_oldest_peer(node->acceptor);
}

void quo_node_keep_map(void)
{
    const struct quo_map_keeper_options options = {
        .loop = node->loop,
        .path = settings->map,
        .nodes = quo_peers_transport(node->peers),
        .asked = quo_acceptor_transport(node->acceptor),
        .map = node->map,
        .newest = &node->snapshot,
        .follow = follow_map,
        .object = object_for_grace,
        .oldest_peer = find_oldest_peer,
    };

    quo_map_keeper_open(&node->keeper, &options);
    write_map();
}
