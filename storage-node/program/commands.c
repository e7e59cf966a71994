/* This file carries out the options that do not start the node, such as --init and --check. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "quorate/kept_map.h"
#include "storage-node/engine/engine.h"
#include "storage-node/program/node.h"

static struct quo_node_settings *const settings = &quo_node_settings;
static struct quo_running_node *const node = &quo_running_node;

/* Exactly 16 hexadecimal digits, and not 0. */
static bool parse_id(const char *text, uint64_t *ret)
{
    if (strlen(text) != 16 || strspn(text, "0123456789abcdefABCDEF") != 16)
        return false;
    *ret = strtoull(text, NULL, 16);
    return *ret != 0;
}

[[noreturn]] void quo_node_init(const struct quo_node_arguments *arguments)
{
    struct quo_identity identity;
    uint64_t cluster;
    char why[QUO_NODE_WHY_MAX];

    if (arguments->data == NULL || arguments->cluster == NULL)
        quo_fail("--init needs --data and --cluster");
    if (!parse_id(arguments->cluster, &cluster))
        quo_fail("--cluster \"%s\" is not 16 hexadecimal digits other than zeros",
                 arguments->cluster);
    if (quo_identity_create(arguments->data, cluster, &identity, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    printf("%016" PRIx64 "\n", identity.replica);
    exit(fflush(stdout) == 0 ? 0 : 1);
}

[[noreturn]] void quo_node_print_resources(void)
{
    const struct quo_machine machine = quo_machine_read_limits("");

    printf("%" PRIu32 " %" PRIu64 "\n", machine.cores, machine.memory_bytes);
    exit(fflush(stdout) == 0 ? 0 : 1);
}

/* A running node keeps a copy of its map next to the store, and that copy says which replicas the
 * store names. Returns what to tell the operator. */
static const char *check_running_node(const struct quo_map *map, bool new_replicas)
{
    char path[QUO_CONFIG_TEXT_MAX + sizeof "/" QUO_KEPT_MAP_NAME], why[QUO_NODE_WHY_MAX];
    struct quo_map_snapshot *kept;

    snprintf(path, sizeof path, "%s/" QUO_KEPT_MAP_NAME, settings->data);
    if (quo_map_snapshot_read_file(path, &kept, why, sizeof why) != QUO_OK)
        return "settings and map are valid\n"
               "not checked: the store, and whether the map fits it, because the node is running "
               "and has kept no copy of its map; check again once it has stopped";
    const enum quo_status status = quo_server_check_map_against_map(
        &kept->map, map, node->identity.replica, new_replicas, why, sizeof why);
    quo_map_snapshot_release(kept);
    if (status != QUO_OK)
        quo_node_refuse_start(status, why);
    return "settings and map are valid, and the map fits the one that the node has now\n"
           "not checked: the store, because the node is running";
}

/* The map must agree with what the store holds. Returns what to tell the operator. */
static const char *check_store(const struct quo_map *map, bool new_replicas)
{
    static const char valid[] = "settings, map and data are valid";
    char path[QUO_NODE_STORE_PATH_MAX], why[QUO_NODE_WHY_MAX];
    struct quo_store *store = NULL;
    enum quo_status status = QUO_NOT_FOUND;

    if (quo_node_uses_rocksdb())
        status =
            quo_store_rocksdb_open_read_only(quo_node_store_path(path), &store, why, sizeof why);
    if (status == QUO_NOT_FOUND)
        return valid;
    if (status == QUO_BUSY)
        return check_running_node(map, new_replicas);
    if (status != QUO_OK)
        quo_fail("%s", why);
    status = quo_server_check_map_against_store(store, map, node->identity.replica, new_replicas,
                                                why, sizeof why);
    store->ops->close(store);
    if (status != QUO_OK)
        quo_node_refuse_start(status, why);
    return valid;
}

[[noreturn]] void quo_node_check(const struct quo_node_arguments *arguments)
{
    char why[QUO_NODE_WHY_MAX];
    struct quo_map_snapshot *snapshot;

    if (quo_identity_read(settings->data, &node->identity, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    snapshot = quo_node_read_map(arguments, &node->identity);
    quo_node_read_links(&arguments->common);
    puts(check_store(&snapshot->map, arguments->new_replicas));
    quo_map_snapshot_release(snapshot);
    exit(fflush(stdout) == 0 ? 0 : 1);
}

[[noreturn]] void quo_node_accept_loss(const struct quo_node_arguments *arguments)
{
    char why[QUO_NODE_WHY_MAX];

    if (quo_identity_read(settings->data, &node->identity, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    quo_map_snapshot_release(quo_node_read_map(arguments, &node->identity));
    if (quo_mark_create_accept_loss_file(settings->data, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    printf("%s will vote as soon as it is started again, whatever it has forgotten: writes that "
           "only this node and lost nodes acknowledged may be lost\n",
           node->info.name);
    exit(fflush(stdout) == 0 ? 0 : 1);
}
