/* Handles WATCH: the proxy is told once when a change of the key is on disk. For a collection, it
 * watches the common prefix of all its records as if that were a key. A prefix that applies to all
 * partitions is kept like a storage key, with the kind of watch in the place of the partition.
 *
 * A waiting read rereads the key when it is told, and now and then anyway. So a watch may be
 * dropped at any time: when it is old, when there are too many, or at a restart. Only a hash of
 * the key is kept, so that long keys take no more memory. At worst, a collision drops a watch,
 * and nobody can bring one about, because the hash has a secret seed.
 */
#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/collection.h"
#include "quorate/testpoints.h"
#include "storage-node/server/internal.h"

#define BUCKETS 4096u

enum prefix_kind { OF_KEYS = 1, OF_COLLECTIONS_TOO = 2 };

struct quo_watch {
    struct quo_watch *in_bucket;
    struct quo_watch *next, *previous;
    uint64_t hash, peer, expires_us;
    size_t len; /* of the storage key */
};

static struct quo_watch **bucket_of(struct quo_watch_table *table, uint64_t hash)
{
    return &table->buckets[hash % BUCKETS];
}

static void remove_watch(struct quo_watch_table *table, struct quo_watch *watch)
{
    struct quo_watch **link = bucket_of(table, watch->hash);
    while (*link != watch)
        link = &(*link)->in_bucket;
    *link = watch->in_bucket;
    QUO_QUEUE_REMOVE(table->oldest, table->newest, watch);
    table->count--;
    if (table->of_length != NULL)
        table->of_length[watch->len - QUO_STORAGE_KEY_PREFIX]--;
    free(watch);
}

static void evict_old_watches(struct quo_watch_table *table, uint64_t now_us)
{
    while (table->oldest != NULL &&
           (table->oldest->expires_us <= now_us || table->count >= QUO_WATCHES_MAX))
        remove_watch(table, table->oldest);
}

static bool watch_matches_key(const struct quo_watch *watch, uint64_t hash, struct quo_slice key)
{
    return watch->hash == hash && watch->len == key.len;
}

static void add_or_renew_watch(struct quo_watch_table *table, uint64_t peer, uint64_t hash,
                               struct quo_slice key, uint64_t expires_us)
{
    struct quo_watch *watch = malloc(sizeof *watch);
    if (watch == NULL)
        return;
    for (struct quo_watch *at = *bucket_of(table, hash); at != NULL; at = at->in_bucket) {
        if (at->peer == peer && watch_matches_key(at, hash, key)) {
            remove_watch(table, at);
            break;
        }
    }
    *watch = (struct quo_watch){
        .in_bucket = *bucket_of(table, hash),
        .hash = hash,
        .peer = peer,
        .expires_us = expires_us,
        .len = key.len,
    };
    *bucket_of(table, hash) = watch;
    QUO_QUEUE_APPEND(table->oldest, table->newest, watch);
    table->count++;
    if (table->of_length != NULL)
        table->of_length[key.len - QUO_STORAGE_KEY_PREFIX]++;
}

void quo_handle_watch(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    (void)id;
    const uint64_t now_us = quo_mono_us(server->env);
    uint8_t key[QUO_STORAGE_KEY_MAX];
    struct quo_msg_watch message;
    if (quo_msg_watch_decode(body, &message) != QUO_OK)
        return;
    const bool is_prefix = message.is_prefix != 0;
    struct quo_watch_table *table = is_prefix ? &server->watches.prefixes : &server->watches.keys;
    if (table->buckets == NULL)
        table->buckets = calloc(BUCKETS, sizeof(struct quo_watch *));
    if (is_prefix && table->of_length == NULL)
        table->of_length = calloc(QUO_KEY_MAX + 1, sizeof *table->of_length);
    if (table->buckets == NULL || (is_prefix && table->of_length == NULL))
        return;
    evict_old_watches(table, now_us);
    quo_put_u16(key,
                is_prefix ? QUO_MIN(message.is_prefix, OF_COLLECTIONS_TOO) : message.partition);
    quo_put_u32(key + 2, message.ns);
    quo_slice_copy(key + QUO_STORAGE_KEY_PREFIX, message.key);
    const struct quo_slice watched = quo_slice(key, QUO_STORAGE_KEY_PREFIX + message.key.len);
    add_or_renew_watch(table, peer, quo_overlay_hash(&server->overlay, watched), watched,
                       now_us + (is_prefix ? QUO_WAIT_MAX_MS : QUO_WATCH_MS) * UINT64_C(1000));
}

static void notify_key_watchers(struct quo_server *server, struct quo_watch_table *table,
                                uint64_t hash, struct quo_slice key)
{
    struct quo_watch *next;
    for (struct quo_watch *at = *bucket_of(table, hash); at != NULL; at = next) {
        next = at->in_bucket;
        if (!watch_matches_key(at, hash, key))
            continue;
        const struct quo_msg_woken message = {quo_get_u32(key.data + 2), quo_user_key(key)};
        if (quo_send_woken(server->transport, at->peer, 0, &message) == QUO_OK)
            quo_count(&server->stats.woken, 1);
        remove_watch(table, at);
    }
}

/* Looks up each beginning of the name that is as long as some watched prefix. */
static void notify_prefix_watchers(struct quo_server *server, enum prefix_kind kind, uint32_t ns,
                                   struct quo_slice name)
{
    struct quo_watch_table *table = &server->watches.prefixes;
    uint8_t bytes[QUO_STORAGE_KEY_MAX];
    quo_put_u16(bytes, (uint16_t)kind);
    quo_put_u32(bytes + 2, ns);
    quo_slice_copy(bytes + QUO_STORAGE_KEY_PREFIX, name);
    for (size_t len = 0; len <= name.len; len++) {
        const struct quo_slice key = quo_slice(bytes, QUO_STORAGE_KEY_PREFIX + len);
        if (table->of_length[len] > 0)
            notify_key_watchers(server, table, quo_overlay_hash(&server->overlay, key), key);
    }
}

static void notify_watchers_of_change(struct quo_server *server,
                                      const struct quo_overlay_entry *changed)
{
    struct quo_watches *watches = &server->watches;
    const uint32_t ns = quo_get_u32(changed->key.data + 2);
    const bool is_plain = quo_collection_of(ns) == QUO_COLLECTION_NONE;
    const struct quo_slice key = quo_user_key(changed->key);
    if (quo_collection_of(ns) == QUO_COLLECTION_NOTES)
        return;
    const struct quo_slice name = is_plain ? key : quo_collection_name(key);
    if (watches->prefixes.count > 0 && is_plain)
        notify_prefix_watchers(server, OF_KEYS, ns, name);
    if (watches->prefixes.count > 0)
        notify_prefix_watchers(server, OF_COLLECTIONS_TOO, quo_collection_base(ns), name);
    if (watches->keys.count == 0)
        return;
    notify_key_watchers(server, &watches->keys, changed->hash, changed->key);
    if (!is_plain && !QUO_MUTANT(WATCH_MISSES_RECORDS)) {
        const struct quo_slice head =
            quo_slice(changed->key.data, (size_t)(name.data + name.len - changed->key.data));
        notify_key_watchers(server, &watches->keys, quo_overlay_hash(&server->overlay, head), head);
    }
}

void quo_watches_notify_for_group(struct quo_group *group)
{
    struct quo_server *server = group->server;
    if (server->watches.keys.count == 0 && server->watches.prefixes.count == 0)
        return;
    for (struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group) {
        if (at->brings_record)
            notify_watchers_of_change(server, &at->entry);
    }
}

void quo_watches_free(struct quo_server *server)
{
    QUO_CHAIN_FREE(server->watches.keys.oldest);
    QUO_CHAIN_FREE(server->watches.prefixes.oldest);
    free(server->watches.keys.buckets);
    free(server->watches.prefixes.buckets);
    free(server->watches.prefixes.of_length);
}
