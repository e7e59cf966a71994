#include "storage-node/server/claims.h"

#include "quorate/collection.h"
#include "quorate/scan.h"

/* A closed claim has a content type. One that expires before its entry would need a clock. */
static bool names_entry(struct quo_slice bytes, const struct quo_scan_item *entry)
{
    struct quo_record claim;

    return quo_record_decode(bytes, &claim) == QUO_OK &&
           (claim.flags & QUO_RECORD_TOMBSTONE) == 0 && claim.content_type.len == 0 &&
           quo_version_equal(claim.version, entry->version) &&
           quo_record_expires_ms(&claim) >= entry->expires_ms;
}

/* The key of a claim is that of its entry, with another mark and without the version. */
static bool is_claimed(struct quo_server *server, const struct quo_data_request *request,
                       const struct quo_scan_item *entry)
{
    const size_t mark_at = 2 + quo_collection_name(entry->key).len;
    const size_t opid_at = mark_at + 1 + QUO_VERSION_SIZE;
    uint8_t bytes[QUO_STORAGE_KEY_MAX], *out = bytes + QUO_STORAGE_KEY_PREFIX;
    struct quo_pinned claim = {.handle = NULL};

    if (entry->key.len != opid_at + sizeof(struct quo_opid) ||
        (entry->flags & QUO_RECORD_TOMBSTONE) != 0)
        return false;
    memcpy(bytes, request->key.data, QUO_STORAGE_KEY_PREFIX);
    memcpy(out, entry->key.data, mark_at);
    out[mark_at] = QUO_CLAIM_MARK;
    memcpy(out + mark_at + 1, entry->key.data + opid_at, sizeof(struct quo_opid));
    const struct quo_slice key =
        quo_slice(bytes, QUO_STORAGE_KEY_PREFIX + entry->key.len - QUO_VERSION_SIZE);
    if (server->store->ops->get(server->store, QUO_FAMILY_DATA, key, &claim) != QUO_OK)
        return false;
    const bool names_it = names_entry(claim.bytes, entry) || QUO_MUTANT(ANY_CLAIM_MARKS);
    quo_pinned_release(server, &claim);
    return names_it;
}

void quo_claims_mark_items(struct quo_server *server, const struct quo_data_request *request,
                           uint8_t *items, size_t size)
{
    struct quo_scan_item item;

    /* In a hole, the store may show a claim that has been replaced. */
    if (quo_collection_of(request->ns_id) != QUO_COLLECTION_TIMELINE || server->holes != NULL ||
        !quo_server_peer_knows(server, request->peer, QUO_PROTOCOL_CLAIMED) ||
        quo_request_is_from_node(server, request->peer))
        return;
    for (size_t at = 0, start = 0; quo_scan_item_next(quo_slice(items, size), &at, &item);
         start = at) {
        if (is_claimed(server, request, &item))
            quo_scan_item_mark_claimed(items + start);
    }
}
