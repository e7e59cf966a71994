/* Adopts a newer map while the server runs. */
#include <stdlib.h>

#include "quorate/collection.h"
#include "quorate/note.h"
#include "storage-node/server/internal.h"

#define WANT_US 1000000u /* the pause before retrying entries that could not be written */

static struct quo_namespace *find_namespace(struct quo_server *server, uint32_t id)
{
    for (uint32_t i = 0; i < server->namespace_count; i++) {
        if (server->namespaces_known[i].id == id)
            return &server->namespaces_known[i];
    }
    return NULL;
}

/* Running requests point to their namespace, so namespaces never move; only pointers are sorted. */
static void add_namespace(struct quo_server *server, const struct quo_namespace *ns)
{
    uint32_t at = server->namespace_count;
    server->namespaces_known[at] = *ns;
    for (; at > 0 && server->namespaces[at - 1]->id > ns->id; at--)
        server->namespaces[at] = server->namespaces[at - 1];
    server->namespaces[at] = &server->namespaces_known[server->namespace_count++];
}

void quo_follow_adopt_namespaces(struct quo_server *server, const struct quo_map *map)
{
    quo_closings_copy(server->closings, &map->closings);
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        struct quo_namespace *known = find_namespace(server, map->namespaces[i].id);
        if (known != NULL)
            *known = map->namespaces[i];
        else
            add_namespace(server, &map->namespaces[i]);
    }
    for (uint32_t i = 0; i < server->namespace_count; i++) {
        struct quo_namespace *noted = &server->namespaces_noted[i];
        *noted = server->namespaces_known[i];
        noted->kind = quo_collection_kind(quo_collection_ns(0, QUO_COLLECTION_NOTES), noted->kind);
    }
}

/* Schedules a retry for a map's entry that could not be adopted. Requests carry entries too, so
 * this is not needed for safety, but the mover waits until the entry is stored. */

void quo_follow_retry_map_entry_later(struct quo_server *server, uint32_t partition,
                                      const struct quo_entry *entry)
{
    if (server->followed.digest == 0)
        return;
    if (server->wanted == NULL)
        server->wanted = calloc(server->partition_count, sizeof *server->wanted);
    if (server->wanted != NULL && server->wanted[partition].epoch < entry->epoch)
        server->wanted[partition] = *entry;
    server->want_us = quo_mono_us(server->env) + WANT_US;
}

static void adopt_map_entry_if_newer(struct quo_server *server, uint32_t partition,
                                     const struct quo_entry *entry)
{
    if (entry->epoch > server->partitions[partition].entry.epoch &&
        quo_epochs_fence(server, partition, entry).adopt &&
        quo_epochs_adopt(server, (uint16_t)partition, entry) != QUO_OK)
        quo_follow_retry_map_entry_later(server, partition, entry);
}

void quo_follow_on_map_entries_stored(struct quo_server *server)
{
    if (server->stored.epoch == server->followed.epoch || server->wanted != NULL)
        return;
    for (uint32_t i = 0; i < server->partition_count; i++)
        if (server->partitions[i].adopting != NULL)
            return;
    server->stored = server->followed;
}

static void adopt_map_entries(struct quo_server *server, const struct quo_map *map)
{
    server->followed = (struct quo_followed){map->epoch, map->entries_digest};
    if (quo_map_has_entries(map)) {
        server->fixed_replicas = false;
        for (uint32_t i = 0; i < server->partition_count; i++)
            adopt_map_entry_if_newer(server, i, &map->entries[i]);
        QUO_TASKS_CALL(server, map_followed, server);
    }
    quo_follow_on_map_entries_stored(server);
}

void quo_follow_end_turn(struct quo_server *server)
{
    struct quo_entry *wanted = server->wanted;
    if (quo_mono_us(server->env) < quo_follow_deadline(server))
        return;
    server->wanted = NULL;
    for (uint32_t i = 0; i < server->partition_count; i++)
        adopt_map_entry_if_newer(server, i, &wanted[i]);
    free(wanted);
    quo_follow_on_map_entries_stored(server);
}

uint64_t quo_follow_deadline(const struct quo_server *server)
{
    bool rests = server->wanted == NULL || server->draining || server->failed || !server->serving;
    return rests ? UINT64_MAX : server->want_us;
}

void quo_server_follow_map(struct quo_server *server, const struct quo_map *map,
                           uint64_t delete_grace_ms)
{
    const uint32_t count = server->namespace_count;
    quo_follow_adopt_namespaces(server, map);
    const struct quo_map_change change = {
        .map = map,
        .delete_grace_ms = delete_grace_ms,
        .has_new_namespaces = server->namespace_count > count,
    };
    QUO_TASKS_CALL(server, follow_map, server, &change);
    adopt_map_entries(server, map);
}
