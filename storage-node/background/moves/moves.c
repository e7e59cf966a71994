/* Tracks which partitions this node joins or leaves, and when they must be emptied. */
#include "storage-node/background/moves/moves.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage-node/background/internal.h"

/* Under META: "arrive", be16 partition -> nothing. It marks a partition that may hold leftovers,
 * and serves nothing until they are deleted. With the value STRAYS, it holds only strays. */
#define STRAYS "strays"
#define PREFIX "arrive"
#define PREFIX_LEN (sizeof PREFIX - 1)
#define KEY_LEN (PREFIX_LEN + 2)

static struct quo_slice leftovers_mark_key(uint32_t partition, uint8_t out[KEY_LEN])
{
    memcpy(out, PREFIX, PREFIX_LEN);
    quo_put_u16(out + PREFIX_LEN, (uint16_t)partition);
    return quo_slice(out, KEY_LEN);
}

static void save_leftovers_mark(struct quo_group *group, uint32_t partition)
{
    const struct quo_partition *ours = &group->server->partitions[partition];
    uint8_t key[KEY_LEN];
    if (ours->has_leftovers || ours->has_strays)
        quo_group_put(group, QUO_FAMILY_META, leftovers_mark_key(partition, key),
                      quo_slice_of(ours->has_leftovers ? "" : STRAYS));
}

void quo_moves_delete_leftovers_mark(struct quo_group *group, uint32_t partition)
{
    uint8_t key[KEY_LEN];
    quo_group_delete(group, QUO_FAMILY_META, leftovers_mark_key(partition, key));
}

/* Making and freeing */

static bool load_leftovers_mark(void *context, struct quo_slice key, struct quo_slice value)
{
    struct quo_server *server = context;
    if (key.len != KEY_LEN || quo_get_u16(key.data + PREFIX_LEN) >= server->partition_count)
        return true;
    struct quo_partition *ours = &server->partitions[quo_get_u16(key.data + PREFIX_LEN)];
    ours->has_leftovers |= value.len == 0;
    ours->has_strays |= value.len != 0;
    return true;
}

/* Schedules the deletion of partitions that this node has left [J4]. The delay counts from now,
 * because the time of leaving is unknown at a start, or if a request brought the entry before the
 * map did. */
static void schedule_emptying_after_leave(struct quo_server *server)
{
    const uint64_t leave_us = quo_mono_us(server->env) + server->background->moves.keep_us;
    for (uint32_t i = 0; i < server->partition_count && server->followed.digest != 0; i++)
        if (!quo_entry_has_replica(&server->partitions[i].entry, server->replica) &&
            server->background->moves.leave_us[i] == 0)
            server->background->moves.leave_us[i] = leave_us;
    server->background->moves.look_us = 0;
}

/* Handles the entries that the map replaced at start-up, which on_map_entry_changed() never sees.
 */
static void apply_startup_map_entry_changes(struct quo_server *server)
{
    for (uint32_t i = 0; i < server->partition_count; i++)
        if (server->partitions[i].unstored)
            quo_keyed_on_map_entry_changed(server, i, &server->replaced[i],
                                           &server->partitions[i].entry);
}

static enum quo_status load_moves_state(struct quo_server *server,
                                        const struct quo_server_options *options, char *why,
                                        size_t why_size)
{
    struct quo_moves *moves = &server->background->moves;
    moves->keep_us = options->leave_keep_us != 0 ? options->leave_keep_us : QUO_LEAVE_KEEP_US;
    moves->leave_us = calloc(server->partition_count, sizeof *moves->leave_us);
    moves->formers = calloc(server->partition_count, sizeof *moves->formers);
    if (server->mesh != NULL)
        moves->arrivals = calloc(server->partition_count, sizeof *moves->arrivals);
    if (moves->leave_us == NULL || moves->formers == NULL ||
        (server->mesh != NULL && moves->arrivals == NULL))
        return QUO_NO_MEMORY;
    schedule_emptying_after_leave(server);
    apply_startup_map_entry_changes(server);
    enum quo_status status = quo_keyed_load_former_replicas(server);
    if (status == QUO_OK)
        status = quo_tasks_scan_meta_prefix(server, PREFIX, load_leftovers_mark, server);
    if (status != QUO_OK)
        snprintf(why, why_size, "which partitions have come cannot be read: %s",
                 quo_status_text(status));
    return status;
}

static void free_moves(struct quo_server *server)
{
    server->store->ops->range_release(server->store, &server->background->moves.emptying.range);
    quo_keyed_free(server);
    free(server->background->moves.arrivals);
    free(server->background->moves.leave_us);
}

/* Entries */

static void save_move_state_at_start(struct quo_group *group, uint32_t partition)
{
    quo_keyed_save_former_replicas(group, partition);
    save_leftovers_mark(group, partition);
}

static void on_map_entry_changed(struct quo_group *group, uint32_t partition,
                                 const struct quo_entry *previous, const struct quo_entry *next)
{
    struct quo_server *server = group->server;
    struct quo_moves *moves = &server->background->moves;
    quo_keyed_on_map_entry_changed(server, partition, previous, next);
    quo_keyed_save_former_replicas(group, partition);
    const bool leaves =
        server->followed.digest != 0 && !quo_entry_has_replica(next, server->replica);
    struct quo_partition *ours = &server->partitions[partition];
    ours->has_leftovers |= quo_replica_must_start_empty(previous, next, server->replica);
    ours->has_strays |= quo_replica_is_growth_undone(previous, next, server->replica);
    save_leftovers_mark(group, partition);
    if (next->growth.from != 0)
        quo_arrivals_on_emptied(server, partition);
    if (!leaves)
        moves->leave_us[partition] = 0;
    else if (moves->leave_us[partition] == 0)
        moves->leave_us[partition] = quo_mono_us(server->env) + moves->keep_us;
    quo_emptying_on_map_entry_changed(server, partition);
}

/* A newly stored entry may have added or removed a partition, so check them again. */
static void recheck_if_map_entries_stored(struct quo_group *group)
{
    if (group->adoptions != NULL || group->starts)
        group->server->background->moves.look_us = group->server->background->moves.arrive_us = 0;
}

static void revert_failed_commit(struct quo_group *group)
{
    struct quo_server *server = group->server;
    quo_emptying_on_commit_failed(server);
    /* A new replica is not ready until it has stored the old replicas' gate. That write may have
     * been in the failed commit, so it is made again. */
    for (uint32_t i = 0; server->background->moves.arrivals != NULL && i < server->partition_count;
         i++)
        if (!server->background->moves.arrivals[i].ready)
            server->background->moves.arrivals[i].sequence = 0;
    server->background->moves.look_us = server->background->moves.arrive_us = 0;
}

/* Time */

/* Returns whether the partition's data can be deleted now. If it can be later, lowers *ret_us to
 * that time. */
static bool may_empty_partition(const struct quo_server *server, uint32_t partition,
                                uint64_t now_us, uint64_t *ret_us)
{
    const struct quo_partition *ours = &server->partitions[partition];
    const uint64_t leave_us = server->background->moves.leave_us[partition];
    /* A map that lacks an earlier growth would take that namespace's records for strays [K10]. */
    if (ours->adopting != NULL || ours->entry.growth.needs_map > server->followed.epoch)
        return false;
    if (ours->has_leftovers || ours->has_strays || (leave_us != 0 && now_us >= leave_us))
        return !quo_emptying_is_awaiting_commit(server, partition);
    if (leave_us != 0)
        *ret_us = QUO_MIN(*ret_us, leave_us);
    return false;
}

static void start_next_emptying(struct quo_server *server, uint64_t now_us)
{
    struct quo_moves *moves = &server->background->moves;
    uint32_t found = server->partition_count;
    uint64_t next_us = UINT64_MAX;
    for (uint32_t i = 0; i < server->partition_count; i++) {
        if (!may_empty_partition(server, i, now_us, &next_us))
            continue;
        if (found == server->partition_count || server->partitions[i].has_leftovers)
            found = i;
        if (server->partitions[i].has_leftovers)
            break;
    }
    if (found < server->partition_count)
        quo_emptying_start(server, found);
    moves->look_us = next_us;
}

static void advance_emptying_and_filling(struct quo_server *server)
{
    uint64_t now_us = quo_mono_us(server->env);
    if (quo_tasks_must_stop(server))
        return;
    if (!server->background->moves.emptying.active && now_us >= server->background->moves.look_us)
        start_next_emptying(server, now_us);
    quo_emptying_continue(server);
    quo_arrivals_advance_filling(server);
}

static uint64_t next_move_work_us(const struct quo_server *server)
{
    if (quo_tasks_must_stop(server))
        return UINT64_MAX;
    uint64_t deadline = server->background->moves.emptying.active
                            ? quo_emptying_deadline(server)
                            : server->background->moves.look_us;
    return QUO_MIN(deadline, quo_arrivals_deadline(server));
}

static bool has_no_read_running(const struct quo_server *server)
{
    return !server->background->moves.emptying.ranging && !quo_keyed_is_reading(server);
}

static const struct quo_message_handler messages[] = {
    {QUO_MESSAGE_MOVES, quo_handle_moves},
    {0, NULL},
};

const struct quo_node_task quo_moves_task = {
    .messages = messages,
    .open = load_moves_state,
    .free = free_moves,
    .map_followed = schedule_emptying_after_leave,
    .follow_entry = on_map_entry_changed,
    .start_entry = save_move_state_at_start,
    .on_disk = recheck_if_map_entries_stored,
    .lost = revert_failed_commit,
    .turn = advance_emptying_and_filling,
    .deadline = next_move_work_us,
    .idle = has_no_read_running,
    .take_addition = quo_keyed_search_counter_slots_if_moved,
};
