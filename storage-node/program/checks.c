/* This file reads the settings, the map and the certificates, and checks that they fit together. */
#include <inttypes.h>
#include <stdio.h>

#include "api/shared/map/io/program_map.h"
#include "quorate/exposure.h"
#include "storage-node/first_map.h"
#include "storage-node/gc/grace.h"
#include "storage-node/program/node.h"

static struct quo_node_settings *const settings = &quo_node_settings;
static struct quo_running_node *const node = &quo_running_node;

[[noreturn]] void quo_node_refuse_start(enum quo_status status, const char *why)
{
    if (status == QUO_INVALID)
        quo_fail("%s: %s", settings->map, why);
    quo_fail("%s", why);
}

void quo_node_read_settings(const struct quo_node_arguments *arguments)
{
    quo_program_read_settings(&arguments->common, settings->map, settings->log_level);
    quo_program_override(settings->data, arguments->data);
    if (settings->listen_host[0] != '\0')
        quo_program_check_host(&arguments->common, "listen.host", settings->listen_host);
    if (settings->admin_port != 0)
        quo_program_check_host(&arguments->common, "admin.host", settings->admin_host);
}

bool quo_node_fits_grace(const struct quo_map *map)
{
    return settings->delete_grace_ms > quo_grace_min_ms(map) || settings->allow_short_delete_grace;
}

/* Puts the default in its place, and refuses what would bring deleted keys back. */
static void settle_grace(const struct quo_program *program, const struct quo_map *map)
{
    node->grace_is_set = settings->delete_grace_ms != 0;
    if (!node->grace_is_set)
        settings->delete_grace_ms = quo_grace_default_ms(map);
    if (!quo_node_fits_grace(map))
        quo_program_fail_on_setting(
            program, "delete_grace_ms",
            "%" PRIu64 " is too short, it must be above %" PRIu64
            ": longer than hints are kept, and than twice the longest idempotency_retention in %s; "
            "leave it out to get a value that fits",
            settings->delete_grace_ms, quo_grace_min_ms(map), settings->map);
}

/* A node that the map does not name yet waits to be added, where proxies and nodes will reach it.
 */
static void read_waiting_info(uint64_t replica)
{
    if (settings->listen_port == 0 || settings->listen_host[0] == '\0')
        quo_fail("the map %s names no node with replica id %016" PRIx64
                 ", which %s has; a node that waits to be added needs the settings listen.host and "
                 "listen.port",
                 settings->map, replica, settings->data);
    node->info =
        (struct quo_node_info){.replica = replica, .port = (uint16_t)settings->listen_port};
    snprintf(node->info.name, sizeof node->info.name, "new");
    snprintf(node->info.host, sizeof node->info.host, "%.*s", (int)sizeof node->info.host - 1,
             settings->listen_host);
}

struct quo_map_snapshot *quo_node_read_map(const struct quo_node_arguments *arguments,
                                           const struct quo_identity *identity)
{
    struct quo_map_snapshot *snapshot = quo_node_read_newest_cluster_map(
        settings->map, settings->data, identity->replica, arguments);
    const struct quo_map *map = &snapshot->map;
    int index;

    if (map->cluster != identity->cluster)
        quo_fail("%s is of cluster %016" PRIx64 ", the data in %s of cluster %016" PRIx64
                 "; name the map that belongs to the data, or an empty directory made with --init",
                 settings->map, map->cluster, settings->data, identity->cluster);
    index = quo_map_node(map, identity->replica);
    if (index >= 0)
        node->info = map->nodes[index];
    else
        read_waiting_info(identity->replica);
    node->waits = index < 0;
    node->was_removed = node->waits && quo_node_was_removed(settings->data);
    settle_grace(&arguments->common, map);
    return snapshot;
}

const char *quo_node_listen_host(void)
{
    return settings->listen_host[0] != '\0' ? settings->listen_host : node->info.host;
}

void quo_node_read_links(const struct quo_program *program)
{
    const struct quo_program_links links = {
        .tls = settings->cluster_tls,
        .certificate = settings->cluster_certificate,
        .key = settings->cluster_key,
        .authority = settings->cluster_authority,
    };

    node->links = quo_program_load_link_tls(program, &links, node->identity.replica);
    if (node->links == NULL && quo_host_is_public(quo_node_listen_host()))
        quo_program_check_public_links(settings->cluster_tls, quo_node_listen_host());
    quo_warn_if_world_readable(settings->cluster_key, "the key of the links' certificate");
}
