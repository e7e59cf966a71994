/* Keeps what the nodes have reported about their moving partitions. */
#include "proxy/cluster/rules/partition.h"
#include "quorate/moving.h"

const struct quo_move_heard *quo_move_find_partition_reports(const struct quo_move_reports *reports,
                                                             uint32_t partition)
{
    for (uint32_t i = 0; i < QUO_MOVES_MAX; i++) {
        if (reports->heard[i].count > 0 && reports->heard[i].partition == partition)
            return &reports->heard[i];
    }
    return NULL;
}

/*
 * Returns the slot for a partition's reports: its own, or one whose partition no longer moves.
 * Returns NULL if all are in use.
 */
static struct quo_move_heard *find_or_claim_report_slot(struct quo_move_reports *reports,
                                                        const struct quo_map *map,
                                                        uint32_t partition)
{
    struct quo_move_heard *free = NULL;

    for (uint32_t i = 0; i < QUO_MOVES_MAX; i++) {
        struct quo_move_heard *heard = &reports->heard[i];
        if (heard->count > 0 && heard->partition == partition)
            return heard;
        if (free == NULL && (heard->count == 0 || heard->partition >= map->partition_count ||
                             map->entries[heard->partition].state == QUO_ENTRY_NORMAL))
            free = heard;
    }
    if (free != NULL)
        *free = (struct quo_move_heard){.partition = partition};
    return free;
}

static void store_replica_report(struct quo_move_heard *heard, const struct quo_entry *entry,
                                 uint64_t replica, const struct quo_moving *moving)
{
    uint8_t at = 0;

    while (at < heard->count && heard->items[at].replica != replica)
        at++;
    /* Members of earlier entries make room for those of this one. */
    for (uint8_t i = 0; i < heard->count && at == QUO_ENTRY_MEMBERS_MAX; i++) {
        if (!quo_entry_has_replica(entry, heard->items[i].replica))
            at = i;
    }
    if (at == QUO_ENTRY_MEMBERS_MAX)
        return;
    struct quo_move_item *item = &heard->items[at];
    /* A reply that arrives after a newer one is ignored. */
    if (at < heard->count && item->replica == replica && item->epoch > moving->epoch)
        return;
    *item = (struct quo_move_item){.replica = replica,
                                   .records = moving->records,
                                   .epoch = moving->epoch,
                                   .waits = moving->waits,
                                   .stage = moving->stage};
    heard->count = QUO_MAX(heard->count, (uint8_t)(at + 1));
}

enum quo_status quo_move_store_node_reports(struct quo_move_reports *reports,
                                            const struct quo_map *map, uint64_t replica,
                                            uint32_t epoch, struct quo_slice items)
{
    const int node = quo_map_node(map, replica);
    struct quo_moving moving;
    size_t at = 0;

    if (node >= 0)
        reports->nodes[node].epoch = epoch;
    while (quo_moving_decode_next_progress(items, &at, &moving)) {
        if (moving.partition >= map->partition_count)
            return QUO_MALFORMED;
        const struct quo_entry *entry = &map->entries[moving.partition];
        if (entry->state == QUO_ENTRY_NORMAL || !quo_entry_has_replica(entry, replica))
            continue;
        struct quo_move_heard *heard = find_or_claim_report_slot(reports, map, moving.partition);
        if (heard != NULL)
            store_replica_report(heard, entry, replica, &moving);
    }
    return at == items.len ? QUO_OK : QUO_MALFORMED;
}
