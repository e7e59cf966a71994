/* Compares the map with the stored entries when a node starts. It adopts newer entries, and refuses
 * a map that would lose data. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage-node/server/internal.h"

struct epochs_load {
    struct quo_server *server;
    const struct quo_map *map;
    uint32_t stored;
    enum quo_status status;
    char *why;
    size_t why_size;
};

static bool set_load_error(struct epochs_load *opening, enum quo_status status, const char *format,
                           ...) __attribute__((format(printf, 3, 4)));

static bool set_load_error(struct epochs_load *opening, enum quo_status status, const char *format,
                           ...)
{
    va_list arguments;
    opening->status = status;
    va_start(arguments, format);
    vsnprintf(opening->why, opening->why_size, format, arguments);
    va_end(arguments);
    return false;
}

static bool reject_partition_count(struct epochs_load *opening)
{
    const uint32_t count = opening->map->partition_count;
    return set_load_error(opening, QUO_INVALID,
                          "the map has %s partitions (%" PRIu32
                          ") than this node's data: their number is "
                          "chosen once, with the cluster",
                          opening->stored < count ? "more" : "fewer", count);
}

static bool load_map_entry_or_horizon(void *context, struct quo_slice key, struct quo_slice value)
{
    struct epochs_load *opening = context;
    struct quo_server *server = opening->server;
    struct quo_entry entry;
    if (quo_slice_equal(key, quo_slice_of(QUO_HORIZON_KEY)))
        return quo_horizon_decode(&server->horizon, value) == QUO_OK ||
               set_load_error(opening, QUO_CORRUPT,
                              "the stored horizon of promises cannot be read");
    if (key.len != QUO_EPOCH_KEY_LEN || quo_entry_decode(value, &entry) != QUO_OK)
        return set_load_error(opening, QUO_CORRUPT,
                              "partition %" PRIu32 ": the stored epoch cannot be read",
                              opening->stored);
    uint16_t partition = quo_get_u16(key.data + QUO_EPOCH_PREFIX_LEN);
    if (partition >= server->partition_count) {
        opening->stored = partition + 1u;
        return reject_partition_count(opening);
    }
    server->partitions[partition].entry = entry;
    opening->stored++;
    return true;
}

/* Returns the name of the first replica that is in `with` but not in `without`, or "none". */
static const char *missing_replica_name(const struct quo_map *map, const struct quo_entry *with,
                                        const struct quo_entry *without, char out[17])
{
    for (uint8_t i = 0; i < with->n; i++) {
        if (quo_entry_has_replica(without, with->replicas[i]))
            continue;
        const int node = quo_map_node(map, with->replicas[i]);
        snprintf(out, 17, "%016" PRIx64, with->replicas[i]);
        return node >= 0 ? map->nodes[node].name : out;
    }
    return "none";
}

/* Returns whether every strong write acknowledged under `ours` is on a replica that stays in
 * `next`. Each namespace is checked separately, because it uses only the first n replicas. */
static bool does_map_entry_keep_acked_writes(const struct quo_map *map,
                                             const struct quo_entry *ours,
                                             const struct quo_entry *next)
{
    if (next->epoch <= ours->epoch || next->n != ours->n || ours->state != QUO_ENTRY_NORMAL ||
        next->state != QUO_ENTRY_NORMAL)
        return false;
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        struct quo_entry first = {.state = QUO_ENTRY_NORMAL, .n = ns->n};
        uint8_t gone = 0;
        memcpy(first.replicas, next->replicas, ns->n * sizeof *next->replicas);
        for (uint8_t at = 0; at < ns->n; at++)
            gone += !quo_entry_has_replica(&first, ours->replicas[at]);
        if (gone >= ns->ws)
            return false;
    }
    return true;
}

static bool reject_changed_replicas(struct epochs_load *opening, uint32_t partition,
                                    const struct quo_entry *from_map)
{
    const struct quo_entry *ours = &opening->server->partitions[partition].entry;
    const bool keeps = does_map_entry_keep_acked_writes(opening->map, ours, from_map);
    char left[17], came[17];
    return set_load_error(
        opening, QUO_INVALID,
        "partition %" PRIu32
        ": the map names other replicas than this node has stored (without: %s; new: %s), and a "
        "higher epoch does not help: a map file moves no data, so acknowledged writes would be "
        "missing. Name the nodes as before, with the same replica ids and weights%s",
        partition, missing_replica_name(opening->map, ours, from_map, left),
        missing_replica_name(opening->map, from_map, ours, came),
        keeps ? "; or, if a node is gone for good, stop all nodes and start them with this "
                "map and --new-replicas: they take it, and serve when they are equal"
              : "");
}

/* Compares the map's entry of a partition with the stored one, whose epoch is 0 when there is none.
 */
static bool check_and_adopt_map_entry(struct epochs_load *opening, uint32_t partition,
                                      const struct quo_entry *from_map)
{
    struct quo_server *server = opening->server;
    struct quo_partition *ours = &server->partitions[partition];
    if (ours->entry.epoch != 0) {
        /* A request may have brought the entry before its map arrived. The stored entry stays in
         * force, and other nodes will send the newer map. */
        if (from_map->epoch < ours->entry.epoch)
            return true;
        if (server->may_take_replicas && quo_replica_unmoved(&ours->entry, from_map) &&
            does_map_entry_keep_acked_writes(opening->map, &ours->entry, from_map))
            server->took_replicas = true;
        else if (!quo_replica_may_follow(&ours->entry, from_map) ||
                 (server->fixed_replicas && quo_replica_unmoved(&ours->entry, from_map)))
            return reject_changed_replicas(opening, partition, from_map);
        if (from_map->epoch == ours->entry.epoch)
            return true;
        ours->moved = !quo_floors_outlive(&ours->entry, from_map);
    }
    if (server->replaced != NULL)
        server->replaced[partition] = ours->entry;
    ours->has_leftovers = quo_replica_must_start_empty(&ours->entry, from_map, server->replica);
    ours->has_strays = quo_replica_is_growth_undone(&ours->entry, from_map, server->replica);
    ours->entry = *from_map;
    ours->unstored = true;
    return true;
}

/* Requires that the server's partitions have the entries that the node had before. */
static enum quo_status check_and_adopt_map(struct epochs_load *opening)
{
    struct quo_server *server = opening->server;
    const struct quo_map *map = opening->map;
    server->fresh = opening->stored == 0;
    server->fixed_replicas = server->fixed_replicas && !quo_map_has_entries(map);
    server->took_replicas = server->fresh && server->may_take_replicas;
    /* All entries of a map are stored at once, so what is stored tells how many there were. */
    if (opening->status == QUO_OK && !server->fresh && opening->stored != map->partition_count)
        reject_partition_count(opening);
    for (uint32_t i = 0; i < map->partition_count && opening->status == QUO_OK; i++)
        check_and_adopt_map_entry(opening, i, &map->entries[i]);
    return opening->status;
}

enum quo_status quo_epochs_load_and_adopt_map(struct quo_server *server, const struct quo_map *map,
                                              char *why, size_t why_size)
{
    static const uint8_t past_prefix[] = {'e', 'p', 'o', 'c', 'h' + 1};
    struct epochs_load opening = {
        .server = server, .map = map, .status = QUO_OK, .why = why, .why_size = why_size};
    struct quo_store *store = server->store;
    enum quo_status status = store->ops->scan(
        store, QUO_FAMILY_META, quo_slice(QUO_EPOCH_PREFIX, QUO_EPOCH_PREFIX_LEN),
        quo_slice(past_prefix, sizeof past_prefix), load_map_entry_or_horizon, &opening);
    if (status != QUO_OK) {
        snprintf(why, why_size, "the stored epochs cannot be read: %s", quo_status_text(status));
        return status;
    }
    quo_horizon_apply_to_partitions(server);
    return check_and_adopt_map(&opening);
}

/* Returns just enough of a server to compare entries, or NULL when out of memory. */
static struct quo_server *make_stub_server(const struct quo_map *map, uint64_t replica,
                                           bool new_replicas, char *why, size_t why_size)
{
    struct quo_server *server = calloc(1, sizeof *server);
    struct quo_partition *partitions = calloc(map->partition_count, sizeof *partitions);
    if (server == NULL || partitions == NULL) {
        snprintf(why, why_size, "out of memory");
        free(partitions);
        free(server);
        return NULL;
    }
    server->replica = replica;
    server->fixed_replicas = true;
    server->may_take_replicas = new_replicas;
    server->partition_count = map->partition_count;
    server->partitions = partitions;
    return server;
}

static void free_stub_server(struct quo_server *server)
{
    free(server->partitions);
    free(server);
}

enum quo_status quo_server_check_map_against_store(struct quo_store *store,
                                                   const struct quo_map *map, uint64_t replica,
                                                   bool new_replicas, char *why, size_t why_size)
{
    struct quo_server *server = make_stub_server(map, replica, new_replicas, why, why_size);
    if (server == NULL)
        return QUO_NO_MEMORY;
    server->store = store;
    const enum quo_status status = quo_epochs_load_and_adopt_map(server, map, why, why_size);
    free_stub_server(server);
    return status;
}

enum quo_status quo_server_check_map_against_map(const struct quo_map *current,
                                                 const struct quo_map *map, uint64_t replica,
                                                 bool new_replicas, char *why, size_t why_size)
{
    struct quo_server *server = make_stub_server(map, replica, new_replicas, why, why_size);
    if (server == NULL)
        return QUO_NO_MEMORY;
    struct epochs_load opening = {.server = server,
                                  .map = map,
                                  .stored = current->partition_count,
                                  .status = QUO_OK,
                                  .why = why,
                                  .why_size = why_size};
    for (uint32_t i = 0; i < QUO_MIN(current->partition_count, map->partition_count); i++)
        server->partitions[i].entry = current->entries[i];
    const enum quo_status status = check_and_adopt_map(&opening);
    free_stub_server(server);
    return status;
}
