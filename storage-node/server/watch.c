/* Handles WATCH: the proxy is told once when a change of the key is on disk. For a collection, it
 * watches the common prefix of all its records as if that were a key.
 *
 * A waiting read rereads the key when it is told, and every few seconds anyway. So a watch may be
 * dropped at any time: when it is old, when there are too many, or at a restart.
 */
#include <stdlib.h>

#include "api/list.h"
#include "api/rpc/lines.h"
#include "quorate/testpoints.h"
#include "storage-node/server/internal.h"

#define BUCKETS 4096u

struct quo_watch {
    struct quo_watch *in_bucket;
    struct quo_watch *next, *previous;
    uint64_t hash, peer, expires_us;
    struct quo_slice key; /* the storage key, stored after this struct */
};

static struct quo_watch **bucket_of(struct quo_watches *watches, uint64_t hash)
{
    return &watches->buckets[hash % BUCKETS];
}

static void forget(struct quo_watches *watches, struct quo_watch *watch)
{
    struct quo_watch **link = bucket_of(watches, watch->hash);
    while (*link != watch)
        link = &(*link)->in_bucket;
    *link = watch->in_bucket;
    QUO_QUEUE_REMOVE(watches->oldest, watches->newest, watch);
    watches->count--;
    free(watch);
}

static void forget_old(struct quo_server *server)
{
    struct quo_watches *watches = &server->watches;
    uint64_t now_us = quo_mono_us(server->env);
    while (watches->oldest != NULL &&
           (watches->oldest->expires_us <= now_us || watches->count >= QUO_WATCHES_MAX))
        forget(watches, watches->oldest);
}

static bool is_of(const struct quo_watch *watch, uint64_t hash, struct quo_slice key)
{
    return watch->hash == hash && quo_slice_equal(watch->key, key);
}

static void add(struct quo_server *server, uint64_t peer, struct quo_slice key)
{
    struct quo_watches *watches = &server->watches;
    uint64_t hash = quo_overlay_digest(key);
    struct quo_watch *watch = malloc(sizeof *watch + key.len);
    if (watch == NULL)
        return;
    for (struct quo_watch *at = *bucket_of(watches, hash); at != NULL; at = at->in_bucket) {
        if (at->peer == peer && is_of(at, hash, key)) {
            forget(watches, at);
            break;
        }
    }
    memcpy(watch + 1, key.data, key.len);
    *watch = (struct quo_watch){
        .in_bucket = *bucket_of(watches, hash),
        .hash = hash,
        .peer = peer,
        .expires_us = quo_mono_us(server->env) + QUO_WATCH_MS * UINT64_C(1000),
        .key = quo_slice(watch + 1, key.len),
    };
    *bucket_of(watches, hash) = watch;
    QUO_QUEUE_APPEND(watches->oldest, watches->newest, watch);
    watches->count++;
}

/* A watch of a key prefix in all partitions. There are few, so each change is compared with all. */

struct quo_prefix_watch {
    struct quo_prefix_watch *next;
    uint64_t peer, expires_us;
    uint32_t ns;
    bool has_collections;    /* The prefix also applies to the names of collections. */
    struct quo_slice prefix; /* stored after this struct */
};

static void forget_prefix(struct quo_watches *watches, struct quo_prefix_watch **link)
{
    struct quo_prefix_watch *watch = *link;
    *link = watch->next;
    watches->prefix_count--;
    free(watch);
}

/* Drops an identical watch, expired ones, and the oldest if there are too many. */
static void make_room_for_prefix(struct quo_server *server, uint64_t peer,
                                 const struct quo_msg_watch *message)
{
    struct quo_watches *watches = &server->watches;
    uint64_t now_us = quo_mono_us(server->env);
    struct quo_prefix_watch **link = &watches->prefixes;
    for (uint32_t place = 1; *link != NULL; place++) {
        const struct quo_prefix_watch *at = *link;
        const bool is_same = at->peer == peer && at->ns == message->ns &&
                             quo_slice_equal(at->prefix, message->key) &&
                             at->has_collections == (message->is_prefix > 1);
        if (is_same || at->expires_us <= now_us || place >= QUO_PREFIX_WATCHES_MAX)
            forget_prefix(watches, link);
        else
            link = &(*link)->next;
    }
}

static void add_prefix(struct quo_server *server, uint64_t peer,
                       const struct quo_msg_watch *message)
{
    struct quo_watches *watches = &server->watches;
    make_room_for_prefix(server, peer, message);
    struct quo_prefix_watch *watch = malloc(sizeof *watch + message->key.len);
    if (watch == NULL)
        return;
    quo_slice_copy(watch + 1, message->key);
    *watch = (struct quo_prefix_watch){
        .next = watches->prefixes,
        .peer = peer,
        .expires_us = quo_mono_us(server->env) + QUO_WATCH_MS * UINT64_C(1000),
        .ns = message->ns,
        .has_collections = message->is_prefix > 1,
        .prefix = quo_slice(watch + 1, message->key.len),
    };
    watches->prefixes = watch;
    watches->prefix_count++;
}

/* Keys */

void quo_handle_watch(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    (void)id;
    struct quo_watches *watches = &server->watches;
    uint8_t key[QUO_STORAGE_KEY_MAX];
    struct quo_msg_watch message;
    if (quo_msg_watch_decode(body, &message) != QUO_OK)
        return;
    if (message.is_prefix != 0) {
        add_prefix(server, peer, &message);
        return;
    }
    if (watches->buckets == NULL)
        watches->buckets = calloc(BUCKETS, sizeof(struct quo_watch *));
    if (watches->buckets == NULL)
        return;
    forget_old(server);
    quo_put_u16(key, message.partition);
    quo_put_u32(key + 2, message.ns);
    memcpy(key + QUO_STORAGE_KEY_PREFIX, message.key.data, message.key.len);
    add(server, peer, quo_slice(key, QUO_STORAGE_KEY_PREFIX + message.key.len));
}

static void wake(struct quo_server *server, uint64_t peer, uint32_t ns, struct quo_slice key)
{
    const struct quo_msg_woken message = {.ns = ns, .key = key};
    if (quo_send_woken(server->transport, peer, 0, &message) == QUO_OK)
        quo_count(&server->stats.woken, 1);
}

static void wake_prefixes(struct quo_server *server, struct quo_slice changed)
{
    struct quo_watches *watches = &server->watches;
    const uint32_t ns = quo_get_u32(changed.data + 2);
    const struct quo_slice key = quo_user_key(changed);
    for (struct quo_prefix_watch **link = &watches->prefixes; *link != NULL;) {
        const struct quo_prefix_watch *at = *link;
        if ((at->ns != ns && !at->has_collections) ||
            !quo_changes_cover(at->ns, at->prefix, ns, key)) {
            link = &(*link)->next;
            continue;
        }
        wake(server, at->peer, at->ns, at->prefix);
        forget_prefix(watches, link);
    }
}

static void wake_key(struct quo_server *server, uint64_t hash, struct quo_slice key)
{
    struct quo_watches *watches = &server->watches;
    struct quo_watch *next;
    for (struct quo_watch *at = *bucket_of(watches, hash); at != NULL; at = next) {
        next = at->in_bucket;
        if (!is_of(at, hash, key))
            continue;
        wake(server, at->peer, quo_get_u32(at->key.data + 2), quo_user_key(at->key));
        forget(watches, at);
    }
}

static void wake_collection(struct quo_server *server, struct quo_slice changed)
{
    const struct quo_slice name = quo_collection_name(quo_user_key(changed));
    const struct quo_slice key =
        quo_slice(changed.data, (size_t)(name.data + name.len - changed.data));
    wake_key(server, quo_overlay_digest(key), key);
}

static void wake_all(struct quo_server *server, const struct quo_overlay_entry *changed)
{
    wake_prefixes(server, changed->key);
    if (server->watches.count == 0)
        return;
    wake_key(server, changed->hash, changed->key);
    if (quo_collection_of(quo_get_u32(changed->key.data + 2)) != QUO_COLLECTION_NONE &&
        !QUO_MUTANT(WATCH_MISSES_RECORDS))
        wake_collection(server, changed->key);
}

void quo_watches_committed(struct quo_group *group)
{
    struct quo_server *server = group->server;
    if (server->watches.count == 0 && server->watches.prefix_count == 0)
        return;
    for (struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group) {
        if (at->brings_record)
            wake_all(server, &at->entry);
    }
}

void quo_watches_free(struct quo_server *server)
{
    QUO_CHAIN_FREE(server->watches.oldest);
    QUO_CHAIN_FREE(server->watches.prefixes);
    free(server->watches.buckets);
}
