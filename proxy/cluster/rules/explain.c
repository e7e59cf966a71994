/* Tells an operator how far a plan has come, and what it waits for. */
#include "proxy/cluster/rules/partition.h"

struct wait_list {
    struct quo_move_wait *waits;
    uint32_t count, max;
};

static void add_wait_reason(struct wait_list *list, const struct quo_move_wait *wait)
{
    if (list->count < list->max)
        list->waits[list->count] = *wait;
    list->count++;
}

static uint64_t count_copied_records(const struct quo_move_reports *reports,
                                     const struct quo_entry *entry, uint32_t partition)
{
    const struct quo_move_heard *heard = quo_move_find_partition_reports(reports, partition);
    uint64_t records = 0;

    for (uint8_t i = 0; heard != NULL && i < heard->count; i++) {
        const struct quo_move_item *item = &heard->items[i];
        for (uint8_t place = 0; place < entry->n_next; place++) {
            if (quo_move_has_new_replica_at(entry, place) && entry->next[place] == item->replica)
                records += item->records;
        }
    }
    return records;
}

static void list_partition_wait_reasons(const struct quo_map *map, struct quo_move_reports *reports,
                                        bool moving, struct quo_move_progress *progress,
                                        struct wait_list *list)
{
    const struct quo_move_quorums quorums = quo_move_min_max_quorum_sizes(map);
    struct quo_entry next;
    struct quo_move_wait wait;

    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i];
        if ((entry->state != QUO_ENTRY_NORMAL) != moving || quo_move_is_at_target(map, reports, i))
            continue;
        progress->left++;
        progress->moving += moving;
        progress->records += count_copied_records(reports, entry, i);
        /* The first partitions of a new plan are about to move, so they do not count as waiting. */
        if (quo_move_decide_next_entry(map, reports, &quorums, i, &next, &wait))
            wait.cause =
                moving || progress->moving == 0 ? QUO_MOVE_FOR_NOTHING : QUO_MOVE_FOR_ITS_TURN;
        if (wait.cause != QUO_MOVE_FOR_NOTHING)
            add_wait_reason(list, &wait);
    }
}

static void list_leaving_node_wait_reasons(const struct quo_map *map,
                                           const struct quo_move_reports *reports,
                                           struct wait_list *list)
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        struct quo_move_wait wait = {.replica = map->nodes[i].replica};
        if (!map->nodes[i].leaving || quo_move_may_node_leave(map, reports, i))
            continue;
        wait.cause = reports->nodes[i].answers ? QUO_MOVE_FOR_HINTS : QUO_MOVE_FOR_LEAVING;
        add_wait_reason(list, &wait);
    }
}

uint32_t quo_move_explain_progress(const struct quo_map *map, struct quo_move_reports *reports,
                                   struct quo_move_progress *ret_progress,
                                   struct quo_move_wait *ret, uint32_t max)
{
    struct wait_list list = {.waits = ret, .max = max};

    *ret_progress = (struct quo_move_progress){0};
    quo_move_drop_stale_at_target_cache(map, reports);
    list_partition_wait_reasons(map, reports, true, ret_progress, &list);
    list_partition_wait_reasons(map, reports, false, ret_progress, &list);
    if (ret_progress->left == 0 && map->plan.id != 0)
        list_leaving_node_wait_reasons(map, reports, &list);
    return list.count;
}
