/* Counts the bytes that each namespace takes on this node, and answers USAGE with them. Proxies add
 * these up to enforce quotas. The counts follow the commits, and are saved under META:
 *
 *   "usage"  ->  u8 2 | be64 passed_ms | for each count: be64 free_ms | be32 id | be64 bytes
 *
 * Values that expire are counted by their expiry, and such a count is dropped when its time comes.
 * A store without that entry is counted once, from a snapshot, while writes go on. So is that of an
 * earlier release, whose entry has an even length.
 */
#include <stdlib.h>

#include "quorate/collection.h"
#include "storage-node/background/internal.h"

#define KEY "usage"
#define SAVED_FORMAT 2u
#define SAVED_HEAD_SIZE 9u
#define SAVED_ITEM_SIZE 20u
/* Saving the counts with every commit would slow small writes, so a crash may lose this much, or
 * sixteen times the size of the counts. */
#define UNSAVED_BYTES_MAX 16384u
#define UNSAVED_MUCH (UINT64_MAX / 2)
/* Each ttl in use needs at most 17 counts. Values that find no room are not counted. */
#define EXPIRING_MAX 4096u
#define COUNTS_MAX (EXPIRING_MAX + QUO_NAMESPACES_MAX)

struct count {
    uint64_t free_ms; /* As in struct quo_share. */
    uint32_t ns;
    int64_t bytes;
};

struct quo_usage {
    uint32_t count;
    struct count of[COUNTS_MAX]; /* Sorted by free_ms, and then by namespace. */
    uint8_t saved[SAVED_HEAD_SIZE + COUNTS_MAX * SAVED_ITEM_SIZE];
    uint64_t passed_ms; /* Counts up to this time have been dropped. */
    uint64_t unsaved;   /* The bytes that have come or gone since the counts were saved. */
    uint64_t sequence;  /* The last group whose records are in the counts. */
    bool is_known;      /* If false, the counts cover only the changes since the snapshot. */

    struct quo_store_snapshot *snapshot; /* It is being counted; or NULL. */
    struct quo_range range;
    bool is_reading;
    uint64_t wake_us;
    size_t lo_len;
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1];
};

static uint32_t find_usage_count_index(const struct quo_usage *usage, uint32_t ns, uint64_t free_ms)
{
    uint32_t low = 0, high = usage->count;

    while (low < high) {
        const uint32_t middle = (low + high) / 2;
        const struct count *one = &usage->of[middle];
        if (one->free_ms != free_ms ? one->free_ms < free_ms : one->ns < ns)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Notes do not count, because clients cannot delete them. */
static void add_usage_bytes(struct quo_usage *usage, uint32_t id, uint64_t free_ms, int64_t bytes)
{
    const uint32_t ns = quo_collection_base(id), at = find_usage_count_index(usage, ns, free_ms);
    struct count *one = &usage->of[at];

    if (bytes == 0 || free_ms <= usage->passed_ms || quo_collection_of(id) == QUO_COLLECTION_NOTES)
        return;
    if (at == usage->count || one->free_ms != free_ms || one->ns != ns) {
        if (usage->count >= (free_ms == UINT64_MAX ? COUNTS_MAX : EXPIRING_MAX))
            return;
        memmove(one + 1, one, (usage->count++ - at) * sizeof *one);
        *one = (struct count){.free_ms = free_ms, .ns = ns};
    }
    one->bytes += bytes;
    usage->unsaved += (uint64_t)(bytes < 0 ? -bytes : bytes);
}

static void drop_expired_counts(struct quo_usage *usage, uint64_t now_ms)
{
    usage->passed_ms = QUO_MAX(usage->passed_ms, now_ms);
    const uint32_t gone = find_usage_count_index(usage, 0, usage->passed_ms + 1);
    usage->count -= gone;
    memmove(usage->of, usage->of + gone, usage->count * sizeof *usage->of);
}

void quo_usage_adjust_for_record(struct quo_server *server, const struct quo_range_entry *entry,
                                 int64_t sign)
{
    if (server->background->usage == NULL || entry->key.len < QUO_STORAGE_KEY_PREFIX)
        return;
    const struct quo_share share = quo_record_tree_and_usage_share(entry->key, entry->value);
    if (share.bytes > 0)
        add_usage_bytes(server->background->usage, quo_get_u32(entry->key.data + 2), share.free_ms,
                        sign * (int64_t)(entry->key.len + entry->value_len));
}

static void apply_group_to_usage(const struct quo_group *group, int64_t sign)
{
    struct quo_usage *usage = group->server->background->usage;

    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group) {
        const uint32_t id = quo_get_u32(at->entry.key.data + 2);
        int64_t gained = at->after.bytes;
        if (at->before.free_ms == at->after.free_ms)
            gained -= at->before.bytes;
        else
            add_usage_bytes(usage, id, at->before.free_ms, -sign * at->before.bytes);
        add_usage_bytes(usage, id, at->after.free_ms, sign * gained);
    }
}

/* Saving */

static void save_counts(struct quo_group *group)
{
    struct quo_usage *usage = group->server->background->usage;
    uint8_t *out = usage->saved + SAVED_HEAD_SIZE;

    drop_expired_counts(usage, quo_wall_ms(group->server->env));
    usage->saved[0] = SAVED_FORMAT;
    quo_put_u64(usage->saved + 1, usage->passed_ms);
    for (const struct count *one = usage->of; one < usage->of + usage->count; one++) {
        if (one->bytes <= 0)
            continue;
        quo_put_u64(out, one->free_ms);
        quo_put_u32(out + 8, one->ns);
        quo_put_u64(out + 12, (uint64_t)one->bytes);
        out += SAVED_ITEM_SIZE;
    }
    quo_group_put(group, QUO_FAMILY_META, quo_slice_of(KEY),
                  quo_slice(usage->saved, (size_t)(out - usage->saved)));
    usage->unsaved = 0;
}

static void add_group_usage_and_maybe_save(struct quo_group *group)
{
    struct quo_usage *usage = group->server->background->usage;

    if (usage == NULL)
        return;
    apply_group_to_usage(group, 1);
    usage->sequence = group->sequence;
    const uint64_t due = QUO_MAX(UNSAVED_BYTES_MAX, 16 * SAVED_ITEM_SIZE * usage->count);
    if (usage->is_known && usage->unsaved >= (group->server->draining ? 1 : due))
        save_counts(group);
}

static bool is_emptying_partition(const struct quo_server *server)
{
    return server->background->moves.emptying.active || server->background->moves.emptied_count > 0;
}

/* The records of a partition that is given away were subtracted before their group was lost, and
 * nobody remembers them, so the store has to be counted again. */
static void undo_failed_group_usage(struct quo_group *group)
{
    struct quo_usage *usage = group->server->background->usage;

    if (usage == NULL || usage->sequence != group->sequence)
        return;
    apply_group_to_usage(group, -1);
    usage->unsaved = UNSAVED_MUCH;
    usage->is_known &= !is_emptying_partition(group->server);
}

static bool load_counts(void *context, struct quo_slice key, struct quo_slice value)
{
    struct quo_usage *usage = context;

    (void)key;
    if (value.len % SAVED_ITEM_SIZE != SAVED_HEAD_SIZE || value.data[0] != SAVED_FORMAT)
        return false;
    usage->passed_ms = quo_get_u64(value.data + 1);
    for (const uint8_t *at = value.data + SAVED_HEAD_SIZE; at < value.data + value.len;
         at += SAVED_ITEM_SIZE)
        add_usage_bytes(usage, quo_get_u32(at + 8), quo_get_u64(at), (int64_t)quo_get_u64(at + 12));
    usage->is_known = true;
    usage->unsaved = 0;
    return false;
}

/* Counting a store */

static void add_scanned_page_to_usage(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_usage *usage = server->background->usage;
    const bool is_read = load->status == QUO_OK;
    struct quo_range_entry entry;

    for (size_t at = 0; is_read && quo_range_next(&usage->range, &at, &entry);) {
        quo_usage_adjust_for_record(server, &entry, 1);
        usage->lo_len = QUO_MIN(entry.key.len, sizeof usage->lo - 1);
        memcpy(usage->lo, entry.key.data, usage->lo_len);
        usage->lo[usage->lo_len++] = 0;
    }
    usage->is_reading = false;
    usage->is_known = is_read && !usage->range.more;
    usage->unsaved = UNSAVED_MUCH;
    usage->wake_us =
        quo_mono_us(server->env) + (is_read ? QUO_REBUILD_PAUSE_US : QUO_REBUILD_RETRY_US);
    server->store->ops->range_release(server->store, &usage->range);
    if (!is_read || usage->is_known) {
        server->store->ops->snapshot_free(server->store, usage->snapshot);
        usage->snapshot = NULL;
    }
}

static void start_recount_page_read(struct quo_server *server, struct quo_usage *usage)
{
    static const uint8_t end[] = {UINT8_MAX, UINT8_MAX, UINT8_MAX};

    if (usage->snapshot == NULL) {
        usage->snapshot = server->store->ops->snapshot_new(server->store);
        usage->count = 0;
        drop_expired_counts(usage, quo_wall_ms(server->env));
        usage->lo_len = 0;
    }
    usage->wake_us = quo_mono_us(server->env) + QUO_REBUILD_RETRY_US;
    if (usage->snapshot == NULL)
        return;
    usage->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = add_scanned_page_to_usage, .context = server},
        .snapshot = usage->snapshot,
        .lo = quo_slice(usage->lo, usage->lo_len),
        .hi = quo_slice(end, sizeof end),
        .count_max = QUO_REBUILD_ENTRIES_MAX,
        .bytes_max = QUO_REBUILD_BYTES_MAX,
        .value_max = QUO_RECORD_EXPIRY_HEAD,
    };
    usage->is_reading = true;
    server->store->ops->range(server->store, &usage->range);
}

/* The task */

static uint64_t next_recount_us(const struct quo_server *server)
{
    const struct quo_usage *usage = server->background->usage;

    if (usage == NULL || usage->is_known || usage->is_reading || quo_tasks_must_stop(server) ||
        (usage->snapshot == NULL && (server->committing || is_emptying_partition(server))))
        return UINT64_MAX;
    return usage->wake_us;
}

static void recount_or_save_if_due(struct quo_server *server)
{
    struct quo_usage *usage = server->background->usage;

    if (usage == NULL || (usage->is_known && !server->draining))
        return;
    if (next_recount_us(server) <= quo_mono_us(server->env))
        start_recount_page_read(server, usage);
    if (usage->is_known && usage->unsaved > 0 && server->groups == NULL && server->serving &&
        !server->failed && server->pause == QUO_OK && quo_group_gather(server, 0) != NULL)
        save_counts(server->groups);
}

static bool has_no_read_running(const struct quo_server *server)
{
    return server->background->usage == NULL || !server->background->usage->is_reading;
}

static enum quo_status load_usage_state(struct quo_server *server,
                                        const struct quo_server_options *options, char *why,
                                        size_t why_size)
{
    (void)options;
    (void)why;
    (void)why_size;
    if (server->mesh == NULL)
        return QUO_OK;
    struct quo_usage *usage = server->background->usage = calloc(1, sizeof *usage);
    if (usage == NULL)
        return QUO_NO_MEMORY;
    usage->is_known = server->fresh;
    usage->unsaved = UNSAVED_MUCH;
    return quo_tasks_scan_meta_prefix(server, KEY, load_counts, usage);
}

static void free_usage(struct quo_server *server)
{
    struct quo_usage *usage = server->background->usage;

    if (usage != NULL && usage->is_reading)
        server->store->ops->range_release(server->store, &usage->range);
    if (usage != NULL && usage->snapshot != NULL)
        server->store->ops->snapshot_free(server->store, usage->snapshot);
    free(usage);
}

/* Counts, for each number of replicas, the partitions of such a namespace that this node holds. It
 * also has records of partitions that are moving to it, or that it gave away within the hour. */
static void count_held_partitions(const struct quo_server *server,
                                  uint32_t held[QUO_REPLICAS_MAX + 1])
{
    for (uint32_t i = 0; i < server->partition_count; i++) {
        const struct quo_entry *entry = &server->partitions[i].entry;
        const struct quo_forest *forest = &server->background->trees->partitions[i];
        bool is_replica = false;
        for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++) {
            is_replica |= n <= entry->n && entry->replicas[n - 1] == server->replica;
            held[n] +=
                is_replica || forest->trees[n - 1] != NULL || server->partitions[i].has_strays;
        }
    }
}

/* Counts the partitions in which this node is a new replica of a growing namespace. Their bytes
 * would otherwise be taken for the namespace's own, and fill its quota. */
static uint32_t count_gained_partitions(const struct quo_server *server,
                                        const struct quo_namespace *ns)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < server->partition_count; i++) {
        const struct quo_entry *entry = &server->partitions[i].entry;
        count += entry->growth.ns == ns->id &&
                 !quo_entry_has_replica_in_first_n(entry, server->replica, ns->n) &&
                 quo_entry_has_replica_in_first_n(entry, server->replica, entry->growth.to);
    }
    return count;
}

/* Each item says how many partitions the bytes are from, so that a proxy can estimate the whole
 * although some nodes do not answer. */
static void handle_usage_request(struct quo_server *server, uint64_t peer, uint64_t id,
                                 struct quo_slice body)
{
    struct quo_usage *usage = server->background->usage;
    uint32_t held[QUO_REPLICAS_MAX + 1] = {0}; /* By a namespace's number of replicas. */
    uint8_t items[QUO_NAMESPACES_MAX * QUO_USED_ITEM_SIZE];
    struct quo_msg_usage asked = {.count_max = 0};
    size_t len = 0;

    if (usage != NULL && usage->is_known) {
        (void)quo_msg_usage_decode(body, &asked);
        drop_expired_counts(usage, quo_wall_ms(server->env));
    }
    if (asked.count_max > 0)
        count_held_partitions(server, held);
    for (uint32_t i = 0; usage != NULL && i < QUO_MIN(asked.count_max, server->namespace_count);
         i++, len += QUO_USED_ITEM_SIZE) {
        const struct quo_namespace *ns = server->namespaces[i];
        int64_t bytes = 0;
        for (uint32_t at = 0; at < usage->count; at++)
            bytes += usage->of[at].ns == ns->id ? usage->of[at].bytes : 0;
        quo_put_u32(items + len, ns->id);
        quo_put_u32(items + len + 4,
                    held[ns->n] + (bytes > 0 ? count_gained_partitions(server, ns) : 0));
        quo_put_u64(items + len + 8, (uint64_t)QUO_MAX(bytes, 0));
    }
    (void)quo_send_used(server->transport, peer, id, &(struct quo_msg_used){quo_slice(items, len)});
}

static const struct quo_message_handler messages[] = {
    {QUO_MESSAGE_USAGE, handle_usage_request},
    {0, NULL},
};

const struct quo_node_task quo_usage_task = {
    .messages = messages,
    .open = load_usage_state,
    .free = free_usage,
    .commit = add_group_usage_and_maybe_save,
    .lost = undo_failed_group_usage,
    .turn = recount_or_save_if_due,
    .deadline = next_recount_us,
    .idle = has_no_read_running,
};
