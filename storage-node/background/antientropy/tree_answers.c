/* TREE and LEAF: what another node asks about our trees. */
#include <stdlib.h>

#include "api/shared/base/list.h"
#include "storage-node/background/internal.h"

#define LISTED_OVERHEAD (2u + QUO_VERSION_SIZE + 1u)
#define LEAF_BYTES_MAX (1024u * 1024) /* read for one answer */

struct quo_listing {
    struct quo_listing *next;
    struct quo_server *server;
    uint64_t peer, id;
    uint32_t partition;
    uint8_t replicas;
    struct quo_entry entry;
    uint64_t leaves[QUO_TREE_BRANCHES];
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1], hi[QUO_STORAGE_KEY_MAX + 1];
    struct quo_range range;
    uint8_t page[QUO_LEAF_KEYS_MAX];
};

/* Keys in pages */

bool quo_listed_next(struct quo_slice page, size_t *at, struct quo_listed *ret)
{
    size_t left = page.len - *at;
    if (left < LISTED_OVERHEAD)
        return false;
    const uint8_t *bytes = page.data + *at;
    size_t len = quo_get_u16(bytes);
    if (len < QUO_STORAGE_KEY_PREFIX || len > QUO_STORAGE_KEY_MAX || left - LISTED_OVERHEAD < len)
        return false;
    ret->key = quo_slice(bytes + 2, len);
    ret->version = quo_version_decode(bytes + 2 + len);
    ret->flags = bytes[2 + len + QUO_VERSION_SIZE];
    *at += LISTED_OVERHEAD + len;
    return true;
}

static void put_listed(uint8_t *out, const struct quo_listed *listed)
{
    size_t len = listed->key.len;
    quo_put_u16(out, (uint16_t)len);
    memcpy(out + 2, listed->key.data, len);
    quo_version_encode(listed->version, out + 2 + len);
    out[2 + len + QUO_VERSION_SIZE] = listed->flags;
}

bool quo_listed_parse(const struct quo_server *server, const struct quo_range_entry *entry,
                      uint8_t replicas, const uint64_t leaves[QUO_TREE_BRANCHES],
                      struct quo_listed *ret)
{
    if (entry->key.len < QUO_STORAGE_KEY_PREFIX || entry->key.len > QUO_STORAGE_KEY_MAX)
        return false;
    uint32_t leaf = quo_tree_leaf(entry->key);
    if ((leaves[leaf / QUO_TREE_LEAVES] >> leaf % QUO_TREE_LEAVES & 1) == 0)
        return false;
    ret->key = entry->key;
    return quo_request_count_holders(server, entry->key) >= QUO_MAX(replicas, 1) &&
           quo_record_peek(entry->value, &ret->version, &ret->flags) == QUO_OK;
}

/* Admission */

/* Replicas are compared only if they agree on who holds the partition. */
enum quo_status quo_tree_answers_admit(struct quo_server *server, uint32_t partition,
                                       const struct quo_entry *carried)
{
    if (!server->serving)
        return QUO_BUSY;
    struct quo_fence_verdict fence = quo_epochs_fence(server, partition, carried);
    /* Without the entry, this replica could go on taking writes that the comparison misses. */
    if (fence.adopt && quo_epochs_adopt(server, (uint16_t)partition, carried) != QUO_OK)
        return QUO_BUSY;
    bool adopting = server->partitions[partition].adopting != NULL;
    /* Nobody is shown an entry that is not on disk. */
    if (fence.status != QUO_OK)
        return adopting && fence.status == QUO_WRONG_EPOCH ? QUO_BUSY : fence.status;
    return quo_pairs_may(server, partition) && !adopting ? QUO_OK : QUO_BUSY;
}

bool quo_tree_answers_decode(const struct quo_server *server, uint32_t partition, uint8_t replicas,
                             struct quo_slice entry, struct quo_entry *ret)
{
    return partition < server->partition_count && replicas >= 1 && replicas <= QUO_REPLICAS_MAX &&
           quo_entry_decode(entry, ret) == QUO_OK;
}

/* The entry that goes with a status, in `out`. */
static struct quo_slice entry_with(const struct quo_server *server, enum quo_status status,
                                   uint32_t partition, uint8_t out[QUO_ENTRY_SIZE_MAX])
{
    if (status != QUO_WRONG_EPOCH)
        return quo_slice(NULL, 0);
    const struct quo_entry *mine = &server->partitions[partition].entry;
    quo_entry_encode(mine, out);
    return quo_slice(out, quo_entry_encoded_size(mine));
}

/* TREE */

static struct quo_slice hashes_of(const struct quo_server *server, const struct quo_msg_tree *asked,
                                  uint8_t out[QUO_LEAF_BITS_MAX])
{
    uint64_t hashes[64] = {0};
    size_t count = asked->level == QUO_TREE_ROOT ? 1 : 64;
    if (asked->level == QUO_TREE_ROOT)
        hashes[0] = quo_trees_root_hash(server, asked->partition, asked->replicas);
    else if (asked->level == QUO_TREE_BRANCH_HASHES)
        quo_trees_get_branch_hashes(server, asked->partition, asked->replicas, hashes);
    else
        quo_trees_get_leaf_hashes(server, asked->partition, asked->replicas, asked->branch, hashes);
    for (size_t i = 0; i < count; i++)
        quo_put_u64(out + 8 * i, hashes[i]);
    return quo_slice(out, 8 * count);
}

void quo_handle_tree(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    struct quo_msg_tree asked;
    struct quo_entry carried;
    uint8_t entry[QUO_ENTRY_SIZE_MAX], hashes[QUO_LEAF_BITS_MAX];
    struct quo_msg_tree_hashes answer = {
        .status = QUO_MALFORMED,
        .now_us = quo_mono_us(server->env),
    };
    if (quo_msg_tree_decode(body, &asked) == QUO_OK && asked.level <= QUO_TREE_LEAF_HASHES &&
        asked.branch < QUO_TREE_BRANCHES &&
        quo_tree_answers_decode(server, asked.partition, asked.replicas, asked.entry, &carried)) {
        enum quo_status status = quo_tree_answers_admit(server, asked.partition, &carried);
        if (status == QUO_OK && (!quo_trees_are_ready(server, asked.partition) ||
                                 quo_missed_is_fetch_pending(server, asked.partition)))
            status = QUO_BUSY;
        answer.status = (uint8_t)status;
        answer.entry = entry_with(server, status, asked.partition, entry);
        if (status == QUO_OK)
            answer.hashes = hashes_of(server, &asked, hashes);
    }
    quo_send_tree_hashes(server->transport, peer, id, &answer);
}

/* LEAF */

static void refuse(struct quo_server *server, uint64_t peer, uint64_t id, enum quo_status status,
                   uint32_t partition)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    struct quo_msg_leaf_keys answer = {
        .status = (uint8_t)status,
        .entry = entry_with(server, status, partition, entry),
    };
    quo_send_leaf_keys(server->transport, peer, id, &answer);
}

/* Fills the page. `upto` is the last key that it speaks of; empty: the partition's end. It says
 * nothing of keys of which something was lost here, nor of any behind them. */
static struct quo_slice fill(struct quo_listing *listing, struct quo_slice *ret_upto)
{
    const struct quo_range *range = &listing->range;
    const struct quo_lost *lost = quo_holes_first_in_range(listing->server, range->lo, range->hi);
    struct quo_range_entry entry;
    struct quo_listed listed;
    struct quo_slice upto = quo_slice(NULL, 0);
    size_t at = 0, len = 0;
    while (quo_range_next(range, &at, &entry)) {
        if (lost != NULL &&
            quo_storage_key_compare(entry.key, quo_slice(lost->lo, lost->lo_len)) >= 0)
            break;
        if (quo_listed_parse(listing->server, &entry, listing->replicas, listing->leaves,
                             &listed)) {
            if (sizeof listing->page - len < LISTED_OVERHEAD + entry.key.len) {
                *ret_upto = upto;
                return quo_slice(listing->page, len);
            }
            put_listed(listing->page + len, &listed);
            len += LISTED_OVERHEAD + entry.key.len;
        }
        upto = entry.key;
    }
    *ret_upto = range->more || lost != NULL ? upto : quo_slice(NULL, 0);
    return quo_slice(listing->page, len);
}

static void unlink_listing(struct quo_listing *listing)
{
    QUO_CHAIN_REMOVE(listing->server->background->listings, listing);
    listing->server->background->listing_count--;
}

static void listed(struct quo_load *load)
{
    struct quo_listing *listing = load->context;
    struct quo_server *server = listing->server;
    enum quo_status status = load->status == QUO_NO_MEMORY ? QUO_BUSY : load->status;
    if (status == QUO_IO_ERROR)
        quo_count(&server->stats.io_errors, 1);
    if (status == QUO_OK)
        status = quo_tree_answers_admit(server, listing->partition, &listing->entry);
    if (status == QUO_OK) {
        struct quo_msg_leaf_keys answer = {.status = QUO_OK};
        answer.keys = fill(listing, &answer.upto);
        /* Without an end it would speak of everything. */
        if (answer.upto.len == 0 &&
            quo_holes_first_in_range(server, listing->range.lo, listing->range.hi) != NULL)
            answer = (struct quo_msg_leaf_keys){.status = QUO_BUSY};
        quo_send_leaf_keys(server->transport, listing->peer, listing->id, &answer);
    } else {
        refuse(server, listing->peer, listing->id, status, listing->partition);
    }
    unlink_listing(listing);
    server->store->ops->range_release(server->store, &listing->range);
    free(listing);
}

static void start(struct quo_listing *listing, const struct quo_msg_leaf *asked)
{
    struct quo_server *server = listing->server;
    for (size_t i = 0; i < QUO_TREE_BRANCHES; i++)
        listing->leaves[i] = quo_get_u64(asked->leaves.data + 8 * i);
    listing->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = listed, .context = listing},
        .lo = quo_slice(listing->lo,
                        quo_key_after_cursor(asked->partition, asked->after, listing->lo)),
        .hi = quo_slice(listing->hi, quo_partition_end_key(asked->partition, listing->hi)),
        .count_max = QUO_LEAF_SCAN_MAX,
        .bytes_max = LEAF_BYTES_MAX,
        .value_max = QUO_LISTED_HEAD,
    };
    listing->next = server->background->listings;
    server->background->listings = listing;
    server->background->listing_count++;
    server->store->ops->range(server->store, &listing->range);
}

/* Whether the trees tell that nothing is to be listed, so that nothing need be read. */
static bool is_empty(const struct quo_server *server, const struct quo_msg_leaf *asked)
{
    return quo_trees_are_ready(server, asked->partition) &&
           quo_trees_root_hash(server, asked->partition, asked->replicas) == 0 &&
           !quo_holes_has_any_in_partition(server, asked->partition);
}

static bool is_proper(const struct quo_msg_leaf *asked)
{
    return asked->leaves.len == QUO_LEAF_BITS_MAX &&
           quo_key_is_valid_cursor(asked->partition, asked->after);
}

/* A replica that heals a hole asks for all leaves. It would gain nothing if this one fetched. */
static bool wants_all_leaves(const struct quo_msg_leaf *asked)
{
    for (size_t i = 0; i < asked->leaves.len; i++)
        if (asked->leaves.data[i] != UINT8_MAX)
            return false;
    return true;
}

void quo_handle_leaf(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    struct quo_msg_leaf asked;
    struct quo_entry carried;
    if (quo_msg_leaf_decode(body, &asked) != QUO_OK || !is_proper(&asked) ||
        !quo_tree_answers_decode(server, asked.partition, asked.replicas, asked.entry, &carried)) {
        refuse(server, peer, id, QUO_MALFORMED, 0);
        return;
    }
    enum quo_status status = quo_tree_answers_admit(server, asked.partition, &carried);
    struct quo_listing *listing = NULL;
    if (status == QUO_OK && is_empty(server, &asked)) {
        quo_send_leaf_keys(server->transport, peer, id,
                           &(struct quo_msg_leaf_keys){.status = QUO_OK});
        return;
    }
    if (status == QUO_OK && !server->draining &&
        (wants_all_leaves(&asked) || !quo_missed_try_fetch_first(server, asked.partition)) &&
        server->background->listing_count < QUO_LEAF_LISTINGS_MAX)
        listing = malloc(sizeof *listing);
    if (listing == NULL) {
        refuse(server, peer, id, status == QUO_OK ? QUO_BUSY : status, asked.partition);
        return;
    }
    listing->server = server;
    listing->peer = peer;
    listing->id = id;
    listing->partition = asked.partition;
    listing->replicas = asked.replicas;
    listing->entry = carried;
    start(listing, &asked);
}

void quo_listings_free(struct quo_server *server)
{
    while (server->background->listings != NULL) {
        struct quo_listing *listing = server->background->listings;
        server->background->listings = listing->next;
        server->store->ops->range_release(server->store, &listing->range);
        free(listing);
    }
    server->background->listing_count = 0;
}
