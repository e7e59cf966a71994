/* Has proxies settle the keys of displaced writes, and drops those that are no longer needed [S11].
 * It also notes when this node last lacked earlier promises [S13]. */
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/own_namespace.h"
#include "storage-node/background/internal.h"

/* At most this many requests are unanswered, which leaves a proxy room for other repairs. They
 * count as answered after WINDOW_US. */
#define ASKS_MAX 64u
#define WINDOW_US 250000u

static bool load_write(void *context, struct quo_slice row, struct quo_slice bytes)
{
    struct quo_server *server = context;
    const struct quo_slice key =
        quo_slice(row.data + QUO_DISPLACED_PREFIX_LEN, row.len - QUO_DISPLACED_PREFIX_LEN);
    struct quo_record record;
    if (key.len < QUO_STORAGE_KEY_PREFIX || key.len > QUO_STORAGE_KEY_MAX ||
        quo_get_u16(key.data) >= server->partition_count ||
        quo_record_decode(bytes, &record) != QUO_OK)
        return true;
    struct quo_displaced *write = quo_displaced_add(server, key, bytes);
    /* If the node went on without it, it would lose an acknowledged write. */
    QUO_INVARIANT(write != NULL);
    quo_displaced_unload(server, write);
    write->from = QUO_VERSION_NONE;
    write->is_hidden = true;
    return true;
}

static enum quo_status load_writes(struct quo_server *server,
                                   const struct quo_server_options *options, char *why,
                                   size_t why_size)
{
    if (!server->fresh)
        quo_server_note_missing_promises(server);
    enum quo_status status = quo_overlay_init(&server->displaced.table, options->name_seed);
    if (status == QUO_OK)
        status = quo_tasks_scan_meta_prefix(server, QUO_DISPLACED_PREFIX, load_write, server);
    if (status != QUO_OK)
        snprintf(why, why_size, "the displaced writes cannot be read: %s", quo_status_text(status));
    return status;
}

static void free_writes(struct quo_server *server)
{
    while (server->displaced.first != NULL)
        quo_displaced_remove(server, server->displaced.first);
    QUO_CHAIN_FREE(server->displaced.waiting.first);
    quo_overlay_free(&server->displaced.table);
}

static void note_move(struct quo_group *group, uint32_t partition, const struct quo_entry *previous,
                      const struct quo_entry *next)
{
    (void)partition;
    if (!quo_floors_outlive(previous, next) || next->epoch > previous->epoch + 1)
        quo_server_note_missing_promises(group->server);
}

static void free_stored_and_released(struct quo_group *group)
{
    struct quo_server *server = group->server;
    uint32_t *asked = &server->background->displaced.asked;
    struct quo_displaced *at = group->frees_displaced ? server->displaced.first : NULL;
    for (struct quo_displaced *next; at != NULL; at = next) {
        next = at->next;
        if (at->stored_by == group->sequence)
            quo_displaced_unload(server, at);
        if (at->released_by != group->sequence)
            continue;
        quo_displaced_remove(server, at);
        *asked -= *asked > 0;
    }
}

static void on_group_stored(struct quo_group *group)
{
    if (group->server->displaced.first == NULL)
        return;
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group) {
        struct quo_displaced *write = quo_displaced_find(group->server, at->entry.key);
        if (write != NULL && !quo_version_is_none(write->hidden_until) &&
            quo_version_compare(at->view.version, write->hidden_until) >= 0)
            write->is_hidden = false;
    }
    free_stored_and_released(group);
}

static void on_group_lost(struct quo_group *group)
{
    for (struct quo_displaced *at = group->server->displaced.first; at != NULL; at = at->next)
        at->stored_by = at->released_by = 0;
}

/* Returns whether the write must not be adopted any more: this node does not hold its key, or the
 * key may have been deleted and collected since. */
static bool is_obsolete(const struct quo_server *server, const struct quo_displaced *write)
{
    const struct quo_partition *ours = &server->partitions[quo_get_u16(write->bytes)];
    const struct quo_namespace *ns = quo_request_namespace(server, quo_get_u32(write->bytes + 2));
    const struct quo_floors *floors = &ours->floors[QUO_FLOORS_PLAIN];
    if (ns == NULL || quo_namespace_is_removed(ns) || ours->has_leftovers)
        return true;
    const uint8_t holders = ours->has_strays ? ns->n : quo_entry_count_holders(&ours->entry, ns);
    return !quo_entry_has_replica_in_first_n(&ours->entry, server->replica, holders) ||
           quo_version_compare(write->version,
                               ours->has_forgotten ? floors->gate : floors->sealed) <= 0;
}

bool quo_displaced_has_obsolete(const struct quo_server *server, uint32_t partition)
{
    for (const struct quo_displaced *at = server->displaced.first; at != NULL; at = at->next)
        if (quo_get_u16(at->bytes) == partition && is_obsolete(server, at))
            return true;
    return false;
}

static uint64_t next_request_us(const struct quo_server *server)
{
    const struct quo_background *background = server->background;
    if (server->displaced.first == NULL || quo_tasks_must_stop(server))
        return UINT64_MAX;
    return QUO_MAX(server->displaced.first->ask_us,
                   background->displaced.asked < ASKS_MAX ? 0 : background->displaced.until_us);
}

static void settle_or_drop(struct quo_server *server, struct quo_displaced *write)
{
    const struct quo_partition *ours = &server->partitions[quo_get_u16(write->bytes)];
    /* A map that lacks a growth would take this node for one that does not hold the key [K10]. */
    if (ours->adopting != NULL || ours->entry.growth.needs_map > server->followed.epoch)
        return;
    if (is_obsolete(server, write)) {
        quo_displaced_release(server, write);
    } else if (!ours->has_forgotten && write->released_by == 0) {
        quo_mend_send_to_proxy(server, quo_get_u32(write->bytes + 2),
                               quo_user_key(write->entry.key));
        server->background->displaced.asked++;
        server->background->displaced.until_us = quo_mono_us(server->env) + WINDOW_US;
    }
}

static void settle_due_writes(struct quo_server *server)
{
    quo_displaced_resume_waiting(server);
    if (server->displaced.first == NULL)
        return;
    const uint64_t now_us = quo_mono_us(server->env);
    if (now_us >= server->background->displaced.until_us)
        server->background->displaced.asked = 0;
    while (server->displaced.first != NULL && next_request_us(server) <= now_us) {
        struct quo_displaced *write = server->displaced.first;
        quo_displaced_schedule(server, write, false);
        settle_or_drop(server, write);
    }
}

static uint64_t next_turn_us(const struct quo_server *server)
{
    return QUO_MIN(next_request_us(server), quo_displaced_resume_us(server));
}

/* The release takes the path of a write, because it depends on the key's newest record. */
static void handle_release(struct quo_server *server, uint64_t peer, uint64_t id,
                           struct quo_slice body)
{
    uint8_t bytes[QUO_STORAGE_KEY_MAX];
    struct quo_msg_release told;
    (void)peer;
    (void)id;
    if (quo_msg_release_decode(body, &told) != QUO_OK)
        return;
    quo_put_u16(bytes, told.partition);
    quo_put_u32(bytes + 2, told.ns);
    quo_slice_copy(bytes + QUO_STORAGE_KEY_PREFIX, told.key);
    const struct quo_slice key = quo_slice(bytes, QUO_STORAGE_KEY_PREFIX + told.key.len);
    if (quo_displaced_find(server, key) == NULL)
        return;
    struct quo_data_request request =
        quo_write_own(server, 0, QUO_OP_RELEASE, &server->partitions[told.partition].entry, key);
    request.version = told.version;
    request.firm = told.changed;
    quo_write_start(server, &request, 0);
}

static const struct quo_message_handler messages[] = {
    {QUO_MESSAGE_RELEASE, handle_release},
    {0, NULL},
};

const struct quo_node_task quo_displaced_task = {
    .messages = messages,
    .open = load_writes,
    .free = free_writes,
    .follow_entry = note_move,
    .on_disk = on_group_stored,
    .lost = on_group_lost,
    .turn = settle_due_writes,
    .deadline = next_turn_us,
};
