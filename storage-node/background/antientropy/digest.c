/* DIGEST: what every byte of a partition comes to, read from the store and not from hash trees. For
 * an operator who wants to see replicas equal without believing those. One at a time, in pages. */
#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "api/shared/rpc/digest.h"
#include "storage-node/background/internal.h"
#include "storage-node/gc/floors.h"

#define PAGE_ENTRIES 1024u
#define PAGE_BYTES (256u * 1024)
#define SLICE_BYTES (256u << 20)

struct quo_digesting {
    struct quo_server *server;
    uint64_t peer, id;
    uint32_t count_max; /* The records of a slice; 0 for the whole partition. */
    uint16_t partition;
    uint8_t replicas;
    struct quo_entry entry;
    struct quo_floors floors[QUO_FLOOR_SETS];
    uint64_t root; /* of the hash trees when it began: they change with everything */
    uint64_t records, bytes;
    bool is_index_wrong;
    XXH3_state_t hash;
    struct quo_range range;
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1], hi[QUO_STORAGE_KEY_MAX + 1];
};

static void reply(struct quo_server *server, uint64_t peer, uint64_t id, bool is_slice,
                  const struct quo_msg_digested *answer, struct quo_slice last)
{
    uint8_t body[64];
    if (!is_slice) {
        (void)quo_send_digested(server->transport, peer, id, answer);
        return;
    }
    QUO_INVARIANT(quo_msg_digested_size(answer) <= sizeof body);
    quo_msg_digested_encode(answer, body);
    (void)quo_send_slice_digested(
        server->transport, peer, id,
        &(struct quo_msg_slice_digested){quo_slice(body, quo_msg_digested_size(answer)), last});
}

static void refuse(struct quo_server *server, uint64_t peer, uint64_t id, bool is_slice,
                   enum quo_status status)
{
    reply(server, peer, id, is_slice, &(struct quo_msg_digested){.status = (uint8_t)status},
          quo_slice(NULL, 0));
}

/* Whether the partition has this entry's replicas and is not moving, and we are one of them and
 * have its trees. The epochs may differ: after a new namespace, each process raises the epoch of
 * its entries only when it restarts, or when a request brings the higher one. */
static bool is_settled(const struct quo_server *server, uint32_t partition,
                       const struct quo_entry *entry)
{
    const struct quo_partition *at = &server->partitions[partition];
    return server->serving && server->background->trees != NULL && at->adopting == NULL &&
           quo_entry_same_replicas(&at->entry, entry) && at->entry.state == QUO_ENTRY_NORMAL &&
           entry->state == QUO_ENTRY_NORMAL && quo_pairs_place(entry, server->replica) >= 0 &&
           quo_trees_are_ready(server, partition);
}

static void end(struct quo_digesting *digesting)
{
    struct quo_server *server = digesting->server;
    server->background->digesting = NULL;
    server->store->ops->range_release(server->store, &digesting->range);
    free(digesting);
}

static void finish(struct quo_digesting *digesting, struct quo_slice last)
{
    struct quo_server *server = digesting->server;
    const XXH128_hash_t hash = XXH3_128bits_digest(&digesting->hash);
    /* The asker only compares the replicas' seals, so one version can stand for both sets. */
    struct quo_version sealed = digesting->floors[QUO_FLOORS_PLAIN].sealed;
    sealed.node += sealed.hlc - digesting->floors[QUO_FLOORS_CAS].sealed.hlc;
    const struct quo_msg_digested answer = {
        .status = QUO_OK,
        .steady = digesting->is_index_wrong
                      ? QUO_DIGESTED_INDEX_WRONG
                      : quo_trees_root_hash(server, digesting->partition, 1) == digesting->root,
        .sealed = sealed,
        .records = digesting->records,
        .bytes = digesting->bytes,
        .high = hash.high64,
        .low = hash.low64,
    };
    reply(server, digesting->peer, digesting->id, digesting->count_max != 0, &answer, last);
    end(digesting);
}

static const struct quo_namespace *find_namespace(const struct quo_digesting *digesting,
                                                  struct quo_slice key)
{
    return key.len >= QUO_STORAGE_KEY_PREFIX
               ? quo_request_namespace(digesting->server, quo_get_u32(key.data + 2))
               : NULL;
}

static bool is_slice_full(const struct quo_digesting *digesting)
{
    return digesting->count_max != 0 &&
           (digesting->records >= digesting->count_max || digesting->bytes >= SLICE_BYTES);
}

/* Returns the length of the next key. It passes a namespace that is hashed with other replicas. */
static size_t set_next_key(struct quo_digesting *digesting, struct quo_slice key)
{
    const struct quo_namespace *ns = find_namespace(digesting, key);
    const size_t len = quo_slice_copy(digesting->lo, key).len;
    if (ns != NULL && ns->n != digesting->replicas && quo_get_u32(key.data + 2) < UINT32_MAX) {
        quo_put_u32(digesting->lo + 2, quo_get_u32(key.data + 2) + 1);
        return QUO_STORAGE_KEY_PREFIX;
    }
    digesting->lo[len] = 0;
    return len + 1;
}

/* Without the partition of the key, with its lengths, so that no two lists look the same. */
static void add(struct quo_digesting *digesting, const struct quo_range_entry *entry)
{
    const struct quo_namespace *ns = find_namespace(digesting, entry->key);
    uint8_t lengths[8];
    /* Deletes that are being collected are gone on some replicas before others. */
    if (ns == NULL || ns->n != digesting->replicas ||
        quo_floors_cover(digesting->floors[quo_floor_set_of(digesting->server, ns->id)].sealed,
                         entry->value))
        return;
    quo_put_u32(lengths, (uint32_t)entry->key.len);
    quo_put_u32(lengths + 4, entry->value_len);
    XXH3_128bits_update(&digesting->hash, lengths, sizeof lengths);
    XXH3_128bits_update(&digesting->hash, entry->key.data + 2, entry->key.len - 2);
    XXH3_128bits_update(&digesting->hash, entry->value.data, entry->value.len);
    digesting->records++;
    digesting->bytes += entry->key.len + entry->value_len;
}

static void read_on(struct quo_digesting *digesting, size_t lo_len);

static void on_page(struct quo_load *load)
{
    struct quo_digesting *digesting = load->context;
    struct quo_server *server = digesting->server;
    struct quo_range *range = &digesting->range;
    struct quo_range_entry entry = {.value_len = 0};
    size_t at = 0;
    enum quo_status status = load->status == QUO_NO_MEMORY ? QUO_BUSY : load->status;
    if (status == QUO_IO_ERROR)
        quo_count(&server->stats.io_errors, 1);
    if (status == QUO_OK &&
        (server->draining || !is_settled(server, digesting->partition, &digesting->entry)))
        status = QUO_BUSY;
    if (status != QUO_OK) {
        refuse(server, digesting->peer, digesting->id, digesting->count_max != 0, status);
        end(digesting);
        return;
    }
    while (!is_slice_full(digesting) && quo_range_next(range, &at, &entry))
        add(digesting, &entry);
    if (range->is_index_wrong) {
        digesting->is_index_wrong = true;
        quo_live_index_free(server->live_index); /* It has learned from listings. */
        server->live_index = NULL;
    }
    if (is_slice_full(digesting)) {
        finish(digesting, quo_slice(entry.key.data + 2, entry.key.len - 2));
        return;
    }
    if (!range->more) {
        finish(digesting, quo_slice(NULL, 0));
        return;
    }
    const size_t lo_len = set_next_key(digesting, entry.key);
    server->store->ops->range_release(server->store, range);
    read_on(digesting, lo_len);
}

static void read_on(struct quo_digesting *digesting, size_t lo_len)
{
    struct quo_store *store = digesting->server->store;
    digesting->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = on_page, .context = digesting},
        .lo = quo_slice(digesting->lo, lo_len),
        .hi = quo_slice(digesting->hi, quo_partition_end_key(digesting->partition, digesting->hi)),
        .checks_index = true,
        .count_max = PAGE_ENTRIES,
        .bytes_max = PAGE_BYTES,
        .value_max = QUO_RECORD_MAX,
    };
    store->ops->range(store, &digesting->range);
}

static void begin(struct quo_digesting *digesting, const struct quo_msg_digest_slice *asked)
{
    digesting->count_max = asked->count_max;
    digesting->partition = asked->partition;
    digesting->replicas = asked->replicas;
    memcpy(digesting->floors, digesting->server->partitions[asked->partition].floors,
           sizeof digesting->floors);
    digesting->root = quo_trees_root_hash(digesting->server, asked->partition, 1);
    XXH3_128bits_reset(&digesting->hash);
    quo_put_u16(digesting->lo, asked->partition);
    const size_t len = 2 + quo_slice_copy(digesting->lo + 2, asked->after).len;
    digesting->lo[len] = 0;
    digesting->server->background->digesting = digesting;
    read_on(digesting, len + (asked->after.len > 0));
}

static enum quo_status start(struct quo_server *server, uint64_t peer, uint64_t id,
                             const struct quo_msg_digest_slice *asked)
{
    struct quo_entry entry;
    if (asked->partition >= server->partition_count || asked->replicas == 0 ||
        asked->replicas > QUO_REPLICAS_MAX || quo_entry_decode(asked->entry, &entry) != QUO_OK)
        return QUO_MALFORMED;
    struct quo_digesting *digesting = NULL;
    if (is_settled(server, asked->partition, &entry) && !server->draining &&
        server->background->digesting == NULL)
        digesting = aligned_alloc(alignof(struct quo_digesting), sizeof *digesting);
    if (digesting == NULL)
        return QUO_BUSY;
    *digesting = (struct quo_digesting){.server = server, .peer = peer, .id = id, .entry = entry};
    begin(digesting, asked);
    return QUO_OK;
}

void quo_handle_digest(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    struct quo_msg_digest asked;
    enum quo_status status = QUO_MALFORMED;
    if (quo_msg_digest_decode(body, &asked) == QUO_OK)
        status = start(server, peer, id,
                       &(struct quo_msg_digest_slice){.partition = asked.partition,
                                                      .entry = asked.entry,
                                                      .replicas = asked.replicas});
    if (status != QUO_OK)
        refuse(server, peer, id, false, status);
}

void quo_handle_digest_slice(struct quo_server *server, uint64_t peer, uint64_t id,
                             struct quo_slice body)
{
    struct quo_msg_digest_slice asked;
    enum quo_status status = QUO_MALFORMED;
    if (quo_msg_digest_slice_decode(body, &asked) == QUO_OK && asked.count_max != 0)
        status = start(server, peer, id, &asked);
    if (status != QUO_OK)
        refuse(server, peer, id, true, status);
}

void quo_digest_free(struct quo_server *server)
{
    if (server->background->digesting != NULL)
        end(server->background->digesting);
}
