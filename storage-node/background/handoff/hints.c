/* HINT, and what is known of the hints in the store. */
#include "storage-node/background/handoff/hints.h"

#include <stdlib.h>

#include "storage-node/background/internal.h"

#define COUNT_ENTRIES_MAX 4096u /* read at once */
#define COUNT_BYTES_MAX (1024u * 1024)
#define COUNT_RETRY_US 1000000u /* after a read that failed */

static void configure(struct quo_server *server, const struct quo_map *map, uint64_t grace_ms)
{
    if (server->background->hints == NULL)
        return;
    struct quo_handoff *handoff = &server->background->hints->handoff;
    quo_handoff_set_grace(handoff, grace_ms != 0 ? grace_ms : QUO_DELETE_GRACE_MS);
    for (uint32_t i = 0; i < handoff->target_count; i++)
        quo_handoff_reuse(&handoff->targets[i], map->nodes[i].replica);
    while (handoff->target_count < map->node_count)
        quo_handoff_add(handoff, map->nodes[handoff->target_count].replica);
}

static void follow_map(struct quo_server *server, const struct quo_map_change *change)
{
    configure(server, change->map, change->delete_grace_ms);
}

static enum quo_status open_hints(struct quo_server *server,
                                  const struct quo_server_options *options, char *why,
                                  size_t why_size)
{
    (void)why;
    (void)why_size;
    if (server->mesh == NULL)
        return QUO_OK;
    struct quo_hints *hints = calloc(1, sizeof *hints);
    if (hints == NULL)
        return QUO_NO_MEMORY;
    server->background->hints = hints;
    quo_handoff_init(&hints->handoff, quo_mono_us(server->env));
    configure(server, options->map, options->delete_grace_ms);
    for (size_t i = 0; i < QUO_HINT_LANES; i++)
        hints->lanes[i].server = server;
    return QUO_OK;
}

static void free_hints(struct quo_server *server)
{
    struct quo_hints *hints = server->background->hints;
    if (hints == NULL)
        return;
    for (size_t i = 0; i < QUO_HINT_LANES; i++)
        server->store->ops->range_release(server->store, &hints->lanes[i].range);
    server->store->ops->range_release(server->store, &hints->count);
    free(hints);
    server->background->hints = NULL;
}

/* HINT */

/* [E1] to [E4] and [S1] as for a STORE, but for who holds the partition: that is the target. */
static enum quo_status admit(struct quo_server *server, struct quo_data_request *request,
                             uint64_t target)
{
    struct quo_partition *partition = &server->partitions[request->partition];
    struct quo_fence_verdict fence = quo_epochs_fence(server, request->partition, &request->entry);
    if (fence.status == QUO_WRONG_EPOCH || fence.status == QUO_WRONG_CLUSTER)
        return fence.status;
    enum quo_status status = QUO_OK;
    if (fence.adopt)
        status = quo_epochs_adopt(server, request->partition, &request->entry);
    if (status == QUO_OK && !quo_entry_is_voter(&partition->entry, target))
        status = QUO_NOT_REPLICA;
    if (status == QUO_OK) {
        request->ns = quo_request_namespace(server, request->ns_id);
        status = quo_replica_kind(request->ns, request->kind, request->op);
    }
    if (status == QUO_OK && !quo_request_is_in_its_partition(server, request))
        status = QUO_BAD_KIND;
    if (status == QUO_OK)
        status = quo_request_check_mark(server, request);
    if (status == QUO_OK)
        status = quo_replica_skew(request->version, quo_wall_ms(server->env));
    return status;
}

/* Returns NULL when out of memory. */
static struct quo_hint_note *note(struct quo_group *group, struct quo_handoff_target *target,
                                  size_t bytes)
{
    struct quo_hint_note *made = quo_arena_alloc(&group->arena, sizeof *made);
    if (made == NULL)
        return NULL;
    *made = (struct quo_hint_note){.next = group->hints, .target = target, .bytes = bytes};
    group->hints = made;
    return made;
}

/* The counts run ahead of the disk, so that a burst keeps to the limits. */
static enum quo_status keep(struct quo_server *server, const struct quo_data_request *request,
                            struct quo_handoff_target *target, struct quo_slice key)
{
    struct quo_hints *hints = server->background->hints;
    size_t bytes = key.len + request->record.len;
    enum quo_status status = quo_request_may_write(server, bytes + sizeof(struct quo_hint_note));
    if (status == QUO_OK)
        status = quo_request_take_room(server, bytes, false);
    if (status == QUO_OK)
        status = quo_handoff_admit(&hints->handoff, target, bytes, request->version,
                                   quo_wall_ms(server->env));
    if (status != QUO_OK)
        return status;
    struct quo_group *group = quo_group_gather(server, bytes);
    if (group == NULL || note(group, target, bytes) == NULL)
        return QUO_BUSY;
    quo_group_put(group, QUO_FAMILY_HINTS, key, request->record);
    quo_group_account(group, bytes + sizeof(struct quo_hint_note));
    quo_handoff_added(target, bytes, request->version);
    target->kept++;
    hints->arriving++;
    struct quo_waiter waiter = {.status = QUO_OK};
    quo_reply_after(server, request, &waiter, group, true);
    return QUO_OK;
}

static void take(struct quo_server *server, struct quo_data_request *request, uint64_t replica,
                 size_t value_len)
{
    uint8_t bytes[QUO_HINT_KEY_MAX];
    const struct quo_hint_key key = {
        .target = replica, .version = request->version, .key = request->key};
    enum quo_status status = server->serving ? admit(server, request, replica) : QUO_BUSY;
    if (status == QUO_WRONG_EPOCH) {
        quo_reply_wrong_epoch(server, request);
        return;
    }
    if (status == QUO_OK && value_len > quo_write_value_max(request))
        status = QUO_MALFORMED;
    struct quo_handoff_target *target =
        server->background->hints != NULL
            ? quo_handoff_find(&server->background->hints->handoff, replica)
            : NULL;
    if (status == QUO_OK &&
        (server->background->hints == NULL || !server->background->hints->counted))
        status = QUO_BUSY;
    if (status == QUO_OK && target == NULL)
        status = QUO_NOT_REPLICA;
    if (status == QUO_OK)
        status = keep(server, request, target, quo_slice(bytes, quo_hint_key_encode(&key, bytes)));
    if (status != QUO_OK)
        quo_reply_refusal(server, request, status);
}

static void handle_hint(struct quo_server *server, uint64_t peer, uint64_t id,
                        struct quo_slice body)
{
    quo_count(&server->stats.hints, 1);
    struct quo_msg_hint message;
    struct quo_record record;
    if (quo_msg_hint_decode(body, &message) != QUO_OK || message.target == server->replica ||
        quo_record_decode(message.record, &record) != QUO_OK || !quo_replica_is_blind(&record)) {
        quo_reply_status(server, peer, id, QUO_MALFORMED);
        return;
    }
    struct quo_data_request request = {
        .peer = peer,
        .id = id,
        .op = QUO_OP_STORE,
        .partition = message.partition,
        .kind = message.kind,
        .ns_id = message.ns,
        .sync = true,
        .version = record.version,
        .record = message.record,
    };
    uint8_t key[QUO_STORAGE_KEY_MAX];
    if (quo_request_init(server, &request, message.entry, message.key, key) == QUO_OK)
        take(server, &request, message.target, record.value.len);
    else
        quo_reply_status(server, peer, id, QUO_MALFORMED);
}

/* Groups */

bool quo_hints_remove(struct quo_server *server, struct quo_handoff_target *target,
                      struct quo_slice key, size_t bytes)
{
    struct quo_group *group = quo_group_gather(server, key.len);
    struct quo_hint_note *made = group != NULL ? note(group, target, bytes) : NULL;
    if (made == NULL)
        return false;
    made->removed = true;
    quo_group_delete(group, QUO_FAMILY_HINTS, key);
    quo_group_account(group, key.len + sizeof *made);
    return true;
}

/* A hint that came twice is one in the store: what is missing then was put right by a round that
 * found less. */
static void subtract(const struct quo_hint_note *at)
{
    if (at->target->count > 0 && at->target->bytes >= at->bytes)
        quo_handoff_removed(at->target, at->bytes);
}

static void count_stored(struct quo_group *group)
{
    if (group->server->background->hints != NULL && (group->adoptions != NULL || group->starts))
        group->server->background->hints->moved = true;
    for (const struct quo_hint_note *at = group->hints; at != NULL; at = at->next) {
        if (at->removed)
            subtract(at);
        else
            group->server->background->hints->arriving--;
    }
}

static void uncount_lost(struct quo_group *group)
{
    for (const struct quo_hint_note *at = group->hints; at != NULL; at = at->next) {
        if (at->removed)
            continue;
        group->server->background->hints->arriving--;
        subtract(at);
    }
}

/* Counting, at the start */

/* Hints for nodes that the map has no more will never be delivered. */
static void count_entry(struct quo_server *server, const struct quo_range_entry *entry)
{
    struct quo_hint_key key;
    size_t bytes = entry->key.len + entry->value_len;
    if (quo_hint_key_decode(entry->key, &key) != QUO_OK)
        return;
    struct quo_handoff_target *target =
        quo_handoff_find(&server->background->hints->handoff, key.target);
    struct quo_group *group = target == NULL ? quo_group_gather(server, entry->key.len) : NULL;
    if (target != NULL)
        quo_handoff_added(target, bytes, key.version);
    else if (group != NULL)
        quo_group_delete(group, QUO_FAMILY_HINTS, entry->key);
}

static void counted(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_hints *hints = server->background->hints;
    struct quo_range_entry entry;
    hints->counting = false;
    if (load->status != QUO_OK) {
        hints->count_at_us = quo_mono_us(server->env) + COUNT_RETRY_US;
    } else if (!server->draining) {
        for (size_t at = 0; quo_range_next(&hints->count, &at, &entry);) {
            count_entry(server, &entry);
            hints->lo_len = QUO_MIN(entry.key.len, (size_t)QUO_HINT_KEY_MAX);
            memcpy(hints->lo, entry.key.data, hints->lo_len);
            hints->lo[hints->lo_len++] = 0;
        }
        hints->counted = !hints->count.more;
    }
    server->store->ops->range_release(server->store, &hints->count);
}

static void start_counting(struct quo_server *server)
{
    static const uint8_t past[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    struct quo_hints *hints = server->background->hints;
    if (hints->counted || hints->counting || !server->serving ||
        quo_mono_us(server->env) < hints->count_at_us)
        return;
    hints->counting = true;
    hints->count = (struct quo_range){
        .load = {.family = QUO_FAMILY_HINTS, .done = counted, .context = server},
        .lo = quo_slice(hints->lo, hints->lo_len),
        .hi = quo_slice(past, sizeof past),
        .count_max = COUNT_ENTRIES_MAX,
        .bytes_max = COUNT_BYTES_MAX,
    };
    server->store->ops->range(server->store, &hints->count);
}

/* Course */

static bool holds_any(const struct quo_server *server, uint64_t replica)
{
    for (uint32_t i = 0; i < server->partition_count; i++)
        if (quo_entry_is_voter(&server->partitions[i].entry, replica))
            return true;
    return false;
}

/* Who holds nothing any more need not be up for what is kept for it to go to others. */
static void find_leavers(struct quo_server *server)
{
    struct quo_handoff *handoff = &server->background->hints->handoff;
    server->background->hints->moved = false;
    for (uint32_t i = 0; i < handoff->target_count; i++)
        if (!handoff->targets[i].up)
            handoff->targets[i].left = !holds_any(server, handoff->targets[i].replica);
}

/* Counts what the store holds, and starts deliveries. */
static void end_turn(struct quo_server *server)
{
    if (server->background->hints == NULL)
        return;
    if (server->background->hints->moved && server->background->hints->counted)
        find_leavers(server);
    if (!server->draining && !server->failed)
        start_counting(server);
    quo_hints_deliver(server);
}

static uint64_t next_deadline(const struct quo_server *server)
{
    const struct quo_hints *hints = server->background->hints;
    if (hints == NULL || quo_tasks_must_stop(server) || hints->counting)
        return UINT64_MAX;
    return hints->counted ? quo_hints_delivery_deadline(server) : hints->count_at_us;
}

static bool is_idle(const struct quo_server *server)
{
    const struct quo_hints *hints = server->background->hints;
    if (hints == NULL)
        return true;
    for (size_t i = 0; i < QUO_HINT_LANES; i++)
        if (hints->lanes[i].reading)
            return false;
    return !hints->counting;
}

static const struct quo_message_handler messages[] = {
    {QUO_MESSAGE_HINT, handle_hint},
    {0, NULL},
};

const struct quo_node_task quo_hints_task = {
    .messages = messages,
    .open = open_hints,
    .free = free_hints,
    .follow_map = follow_map,
    .on_disk = count_stored,
    .lost = uncount_lost,
    .turn = end_turn,
    .deadline = next_deadline,
    .idle = is_idle,
    .on_up = quo_hints_on_up,
    .on_down = quo_hints_on_down,
};

/* What is told */

size_t quo_server_hints(const struct quo_server *server, struct quo_server_hints ret[QUO_NODES_MAX])
{
    size_t count = 0;
    for (uint32_t i = 0;
         server->background->hints != NULL && i < server->background->hints->handoff.target_count;
         i++) {
        const struct quo_handoff_target *target = &server->background->hints->handoff.targets[i];
        uint64_t ended = target->delivered + target->expired + target->useless;
        if (target->count + target->kept + target->refused + ended == 0)
            continue;
        ret[count++] = (struct quo_server_hints){
            .target = target->replica,
            .count = target->count,
            .bytes = target->bytes,
            .oldest_ms = target->count > 0 ? target->oldest_ms : 0,
            .kept = target->kept,
            .delivered = target->delivered,
            .expired = target->expired,
            .useless = target->useless,
            .refused = target->refused,
        };
    }
    return count;
}

uint64_t quo_server_hints_drained(const struct quo_server *server)
{
    return server->background->hints != NULL
               ? quo_handoff_drained(&server->background->hints->handoff, quo_mono_us(server->env))
               : 0;
}
