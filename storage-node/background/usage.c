/* Counts the bytes that each namespace takes on this node, and answers USAGE with them. Proxies add
 * these up to enforce quotas. The counts follow the commits, and are saved under META:
 *
 *   "usage"  ->  for each namespace that has data: be32 id | be64 bytes
 *
 * A store without that entry is counted once, from a snapshot, while writes go on.
 */
#include <stdlib.h>

#include "quorate/collection.h"
#include "storage-node/background/internal.h"

#define KEY "usage"
#define SAVED_ITEM_SIZE 12u
/* Saving the counts with every commit would slow small writes, so a crash may lose this much. */
#define UNSAVED_BYTES_MAX 16384u

struct quo_usage {
    uint32_t count;
    struct {
        uint32_t ns;
        int64_t bytes;
    } of[QUO_NAMESPACES_MAX];
    uint64_t unsaved;  /* The bytes that have come or gone since the counts were saved. */
    uint64_t sequence; /* The last group whose records are in the counts. */
    bool is_known;     /* If false, the counts cover only the changes since the snapshot. */

    struct quo_store_snapshot *snapshot; /* It is being counted; or NULL. */
    struct quo_range range;
    bool is_reading;
    uint64_t wake_us;
    size_t lo_len;
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1];
};

/* Notes do not count, because clients cannot delete them. */
static void add_bytes(struct quo_usage *usage, uint32_t id, int64_t bytes)
{
    const uint32_t ns = quo_collection_base(id);
    uint32_t at = 0;

    while (at < usage->count && usage->of[at].ns != ns)
        at++;
    if (at == QUO_NAMESPACES_MAX || quo_collection_of(id) == QUO_COLLECTION_NOTES)
        return;
    if (at == usage->count) {
        usage->of[usage->count].ns = ns;
        usage->of[usage->count++].bytes = 0;
    }
    usage->of[at].bytes += bytes;
    usage->unsaved += (uint64_t)(bytes < 0 ? -bytes : bytes);
}

void quo_usage_add(struct quo_server *server, const struct quo_range_entry *entry, int64_t sign)
{
    if (server->background->usage != NULL && entry->key.len >= QUO_STORAGE_KEY_PREFIX &&
        quo_share_of(entry->key, entry->value).bytes > 0)
        add_bytes(server->background->usage, quo_get_u32(entry->key.data + 2),
                  sign * (int64_t)(entry->key.len + entry->value_len));
}

static void add_group(const struct quo_group *group, int64_t sign)
{
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group)
        add_bytes(group->server->background->usage, quo_get_u32(at->entry.key.data + 2),
                  sign * ((int64_t)at->after.bytes - at->before.bytes));
}

/* Saving */

static void save_counts(struct quo_group *group)
{
    struct quo_usage *usage = group->server->background->usage;
    uint8_t value[QUO_NAMESPACES_MAX * SAVED_ITEM_SIZE];
    size_t len = 0;

    for (uint32_t i = 0; i < usage->count; i++) {
        if (usage->of[i].bytes <= 0)
            continue;
        quo_put_u32(value + len, usage->of[i].ns);
        quo_put_u64(value + len + 4, (uint64_t)usage->of[i].bytes);
        len += SAVED_ITEM_SIZE;
    }
    quo_group_put(group, QUO_FAMILY_META, quo_slice_of(KEY), quo_slice(value, len));
    usage->unsaved = 0;
}

static void commit_group(struct quo_group *group)
{
    struct quo_usage *usage = group->server->background->usage;

    if (usage == NULL)
        return;
    add_group(group, 1);
    usage->sequence = group->sequence;
    if (usage->is_known && usage->unsaved >= (group->server->draining ? 1 : UNSAVED_BYTES_MAX))
        save_counts(group);
}

static bool is_emptying(const struct quo_server *server)
{
    return server->background->moves.emptying.active || server->background->moves.emptied_count > 0;
}

/* The records of a partition that is given away were subtracted before their group was lost, and
 * nobody remembers them, so the store has to be counted again. */
static void lose_group(struct quo_group *group)
{
    struct quo_usage *usage = group->server->background->usage;

    if (usage == NULL || usage->sequence != group->sequence)
        return;
    add_group(group, -1);
    usage->unsaved = UNSAVED_BYTES_MAX;
    usage->is_known &= !is_emptying(group->server);
}

static bool load_counts(void *context, struct quo_slice key, struct quo_slice value)
{
    struct quo_usage *usage = context;

    (void)key;
    for (size_t at = 0; at + SAVED_ITEM_SIZE <= value.len; at += SAVED_ITEM_SIZE)
        add_bytes(usage, quo_get_u32(value.data + at), (int64_t)quo_get_u64(value.data + at + 4));
    usage->is_known = true;
    usage->unsaved = 0;
    return false;
}

/* Counting a store */

static void take_page(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_usage *usage = server->background->usage;
    const bool is_read = load->status == QUO_OK;
    struct quo_range_entry entry;

    for (size_t at = 0; is_read && quo_range_next(&usage->range, &at, &entry);) {
        quo_usage_add(server, &entry, 1);
        usage->lo_len = QUO_MIN(entry.key.len, sizeof usage->lo - 1);
        memcpy(usage->lo, entry.key.data, usage->lo_len);
        usage->lo[usage->lo_len++] = 0;
    }
    usage->is_reading = false;
    usage->is_known = is_read && !usage->range.more;
    usage->unsaved = UNSAVED_BYTES_MAX;
    usage->wake_us =
        quo_mono_us(server->env) + (is_read ? QUO_REBUILD_PAUSE_US : QUO_REBUILD_RETRY_US);
    server->store->ops->range_release(server->store, &usage->range);
    if (!is_read || usage->is_known) {
        server->store->ops->snapshot_free(server->store, usage->snapshot);
        usage->snapshot = NULL;
    }
}

static void read_page(struct quo_server *server, struct quo_usage *usage)
{
    static const uint8_t end[] = {UINT8_MAX, UINT8_MAX, UINT8_MAX};

    if (usage->snapshot == NULL) {
        usage->snapshot = server->store->ops->snapshot_new(server->store);
        usage->count = 0;
        usage->lo_len = 0;
    }
    usage->wake_us = quo_mono_us(server->env) + QUO_REBUILD_RETRY_US;
    if (usage->snapshot == NULL)
        return;
    usage->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = take_page, .context = server},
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

static uint64_t next_deadline(const struct quo_server *server)
{
    const struct quo_usage *usage = server->background->usage;

    if (usage == NULL || usage->is_known || usage->is_reading || quo_tasks_rest(server) ||
        (usage->snapshot == NULL && (server->committing || is_emptying(server))))
        return UINT64_MAX;
    return usage->wake_us;
}

static void end_turn(struct quo_server *server)
{
    struct quo_usage *usage = server->background->usage;

    if (usage == NULL || (usage->is_known && !server->draining))
        return;
    if (next_deadline(server) <= quo_mono_us(server->env))
        read_page(server, usage);
    if (usage->is_known && usage->unsaved > 0 && server->groups == NULL && server->serving &&
        !server->failed && server->pause == QUO_OK && quo_group_gather(server, 0) != NULL)
        save_counts(server->groups);
}

static bool is_idle(const struct quo_server *server)
{
    return server->background->usage == NULL || !server->background->usage->is_reading;
}

static enum quo_status open_usage(struct quo_server *server,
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
    usage->unsaved = UNSAVED_BYTES_MAX;
    return quo_tasks_read(server, KEY, load_counts, usage);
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
static void count_partitions(const struct quo_server *server, uint32_t held[QUO_REPLICAS_MAX + 1])
{
    for (uint32_t i = 0; i < server->partition_count; i++) {
        const struct quo_entry *entry = &server->partitions[i].entry;
        const struct quo_forest *forest = &server->background->trees->partitions[i];
        bool is_replica = false;
        for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++) {
            is_replica |= n <= entry->n && entry->replicas[n - 1] == server->replica;
            held[n] += is_replica || forest->trees[n - 1] != NULL;
        }
    }
}

/* Each item says how many partitions the bytes are from, so that a proxy can estimate the whole
 * although some nodes do not answer. */
static void handle_usage(struct quo_server *server, uint64_t peer, uint64_t id,
                         struct quo_slice body)
{
    const struct quo_usage *usage = server->background->usage;
    uint32_t held[QUO_REPLICAS_MAX + 1] = {0}; /* By a namespace's number of replicas. */
    uint8_t items[QUO_NAMESPACES_MAX * QUO_USED_ITEM_SIZE];
    struct quo_msg_usage asked = {.count_max = 0};
    size_t len = 0;

    if (usage != NULL && usage->is_known)
        (void)quo_msg_usage_decode(body, &asked);
    if (asked.count_max > 0)
        count_partitions(server, held);
    for (uint32_t i = 0; usage != NULL && i < QUO_MIN(asked.count_max, server->namespace_count);
         i++, len += QUO_USED_ITEM_SIZE) {
        const struct quo_namespace *ns = server->namespaces[i];
        int64_t bytes = 0;
        for (uint32_t at = 0; at < usage->count; at++)
            bytes += usage->of[at].ns == ns->id ? usage->of[at].bytes : 0;
        quo_put_u32(items + len, ns->id);
        quo_put_u32(items + len + 4, held[ns->n]);
        quo_put_u64(items + len + 8, (uint64_t)QUO_MAX(bytes, 0));
    }
    quo_send_used(server->transport, peer, id, &(struct quo_msg_used){quo_slice(items, len)});
}

static const struct quo_message_handler messages[] = {
    {QUO_MESSAGE_USAGE, handle_usage},
    {0, NULL},
};

const struct quo_node_task quo_usage_task = {
    .messages = messages,
    .open = open_usage,
    .free = free_usage,
    .commit = commit_group,
    .lost = lose_group,
    .turn = end_turn,
    .deadline = next_deadline,
    .idle = is_idle,
};
