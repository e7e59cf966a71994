/* Opens a hole when the store finds damage, and tells the store when all lost keys are restored. */
#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/collection.h"
#include "storage-node/background/internal.h"

bool quo_holes_overlaps_namespace(uint32_t partition, struct quo_slice lo, struct quo_slice hi,
                                  const struct quo_namespace *ns)
{
    uint8_t first[QUO_STORAGE_KEY_PREFIX], past[QUO_STORAGE_KEY_PREFIX];
    for (uint32_t collection = 0; collection < QUO_COLLECTIONS; collection++) {
        uint32_t id = quo_collection_ns(ns->id, (enum quo_collection)collection);
        quo_put_u16(first, (uint16_t)partition);
        quo_put_u32(first + 2, id);
        quo_put_u16(past, (uint16_t)partition);
        quo_put_u32(past + 2, id + 1);
        if (quo_collection_fits(id, ns->kind) &&
            quo_storage_key_compare(quo_slice(first, sizeof first), hi) < 0 &&
            quo_storage_key_compare(lo, quo_slice(past, sizeof past)) < 0)
            return true;
    }
    return false;
}

/* Data that no other replica has cannot be restored, so a move must not wait for it. */
static bool can_peers_heal_hole(const struct quo_server *server, const struct quo_lost *lost,
                                uint32_t partition)
{
    bool any = false;
    for (uint32_t i = 0; i < server->namespace_count; i++) {
        const struct quo_namespace *ns = server->namespaces[i];
        if (!quo_holes_overlaps_namespace(partition, quo_hole_part_lo_key(lost),
                                          quo_hole_part_hi_key(lost), ns))
            continue;
        if (quo_heal_quorum_size(ns) == UINT8_MAX)
            return false;
        any = true;
    }
    return any;
}

bool quo_holes_has_healable(const struct quo_server *server)
{
    for (const struct quo_lost *at = server->holes; at != NULL; at = at->next) {
        const uint32_t last = at->hi_len >= 2 ? quo_get_u16(at->hi) : UINT16_MAX;
        uint32_t i = at->lo_len >= 2 ? quo_get_u16(at->lo) : 0;
        for (; i <= last && i < server->partition_count; i++)
            if (quo_entry_has_replica(&server->partitions[i].entry, server->replica) &&
                can_peers_heal_hole(server, at, i))
                return true;
    }
    return false;
}

/* The trees still include the lost records. They are rebuilt when the partition has no hole
 * left. */
static void invalidate_partitions_in_hole(struct quo_server *server, const struct quo_lost *lost)
{
    uint32_t last = lost->hi_len >= 2 ? quo_get_u16(lost->hi) : UINT16_MAX;
    uint32_t first = lost->lo_len >= 2 ? quo_get_u16(lost->lo) : 0;
    for (uint32_t i = first; i <= last && i < server->partition_count; i++) {
        quo_note_scan_on_hole(server, i);
        if (server->background->trees != NULL)
            quo_trees_invalidate_on_failure(server, i);
    }
}

/* Bounds that are longer than any storage key are shortened in a way that widens the hole. */
static void copy_hole_bounds(struct quo_lost *lost, const struct quo_hole *hole)
{
    lost->lo_len = QUO_MIN(hole->lo.len, sizeof lost->lo);
    if (lost->lo_len > 0)
        memcpy(lost->lo, hole->lo.data, lost->lo_len);
    lost->hi_len = QUO_MIN(hole->hi.len, sizeof lost->hi);
    memcpy(lost->hi, hole->hi.data, lost->hi_len);
    if (hole->hi.len > sizeof lost->hi)
        memset(lost->hi + 2, 0xff, sizeof lost->hi - 2);
}

/* No version or promise is further ahead of our clock than the skew that is allowed. */
static struct quo_version highest_possible_version(struct quo_server *server)
{
    uint64_t ms = quo_wall_ms(server->env) + QUO_SKEW_MAX_MS;
    return (struct quo_version){.hlc = ms << 16 | UINT16_MAX, .node = UINT64_MAX};
}

/* The trees in memory are still right. They are saved again, and sweeps build a new expiry index.
 */
static void renew_derived_keys(struct quo_server *server)
{
    struct quo_trees *trees = server->background->trees;
    for (uint32_t i = 0; trees != NULL && i < server->partition_count; i++) {
        quo_saved_trees_drop_partition(server, i);
        if (trees->partitions[i].gone > 0)
            trees->partitions[i].gone_ms = 0;
    }
}

static void register_new_hole(struct quo_hole_watcher *watcher, uint64_t id,
                              const struct quo_hole *hole)
{
    struct quo_server *server = QUO_CONTAINER_OF(watcher, struct quo_healing, watcher)->server;
    if (hole->family == QUO_FAMILY_META) {
        renew_derived_keys(server);
        return;
    }
    struct quo_lost *lost = calloc(1, sizeof *lost);
    /* If the node continued without recording the hole, it would vote on keys that it has lost. */
    QUO_INVARIANT(lost != NULL);
    lost->id = id;
    lost->below = highest_possible_version(server);
    lost->heal_us = quo_mono_us(server->env) + server->background->healing.after_us;
    copy_hole_bounds(lost, hole);
    lost->next = server->holes;
    server->holes = lost;
    quo_server_note_missing_promises(server);
    invalidate_partitions_in_hole(server, lost);
    quo_count(&server->stats.holes, 1);
}

void quo_holes_watch_store_for_damage(struct quo_server *server)
{
    struct quo_store *store = server->store;
    server->background->healing.watcher.on_hole = register_new_hole;
    if (store->ops->watch_holes != NULL)
        store->ops->watch_holes(store, &server->background->healing.watcher);
}

void quo_holes_close_healed(struct quo_server *server, struct quo_lost *lost)
{
    QUO_CHAIN_REMOVE(server->holes, lost);
    bool is_whole = true;
    for (const struct quo_lost *other = server->holes; other != NULL; other = other->next)
        is_whole = is_whole && other->id != lost->id;
    if (is_whole) {
        server->store->ops->close_hole(server->store, lost->id);
        quo_count(&server->stats.holes_healed, 1);
    }
    if (server->background->trees != NULL)
        quo_trees_schedule_rebuild(server);
    free(lost);
}

/* Makes the part of the hole after the partition a separate hole with the same id. */
static void split_hole(struct quo_server *server, struct quo_lost *lost, struct quo_slice behind)
{
    struct quo_lost *rest = malloc(sizeof *rest);
    /* If the node continued without recording the hole, it would vote on keys that it has lost. */
    QUO_INVARIANT(rest != NULL);
    *rest = *lost;
    memcpy(rest->lo, behind.data, behind.len);
    rest->lo_len = behind.len;
    rest->next = server->holes;
    server->holes = rest;
}

void quo_holes_forget_partition(struct quo_server *server, uint32_t partition)
{
    uint8_t first[2], past[QUO_STORAGE_KEY_MAX + 1];
    quo_put_u16(first, (uint16_t)partition);
    const struct quo_slice lo = quo_slice(first, sizeof first);
    const struct quo_slice hi = quo_slice(past, quo_partition_end_key(partition, past));
    for (struct quo_lost *at = server->holes, *next; at != NULL; at = next) {
        next = at->next;
        if (quo_storage_key_compare(quo_hole_part_lo_key(at), hi) >= 0 ||
            quo_storage_key_compare(lo, quo_hole_part_hi_key(at)) >= 0)
            continue;
        quo_heal_postpone_hole(server, at);
        if (quo_storage_key_compare(hi, quo_hole_part_hi_key(at)) < 0)
            split_hole(server, at, hi);
        if (quo_storage_key_compare(quo_hole_part_lo_key(at), lo) < 0) {
            memcpy(at->hi, lo.data, lo.len);
            at->hi_len = lo.len;
        } else {
            quo_holes_close_healed(server, at);
        }
    }
}
