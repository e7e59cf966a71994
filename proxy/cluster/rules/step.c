/* Computes the next map of a plan, and decides when a node may leave the map. */
#include "proxy/cluster/rules/growth.h"
#include "proxy/cluster/rules/partition.h"

/* The most partitions that one step examines. With many nodes each takes microseconds, while the
 * event loop's other work waits. */
#define LOOKS_MAX 4096u

/* One step for all partitions. */
struct move_round {
    const struct quo_map *map;
    struct quo_move_reports *reports;
    struct quo_map *next;
    struct quo_move_quorums quorums;
    bool has_changed;
    uint32_t moving, unsettled;
    uint32_t looks;                 /* Partitions examined so far for a possible move. */
    uint16_t coming[QUO_NODES_MAX]; /* partitions that move to a node, by its index */
};

static void set_entry_in_next_map(struct move_round *round, uint32_t partition,
                                  const struct quo_entry *entry)
{
    if (!round->has_changed) {
        quo_map_copy(round->next, round->map);
        round->next->epoch = round->map->epoch + 1;
        round->has_changed = true;
    }
    round->next->entries[partition] = *entry;
    round->next->entries[partition].epoch = round->next->epoch;
}

/* Returns whether the limits on concurrent moves, in total and per new replica, allow one more. */
static bool limits_allow_move(struct move_round *round, const struct quo_entry *entry)
{
    if (round->moving >= QUO_MOVES_MAX)
        return false;
    for (uint8_t i = 0; i < entry->n_next; i++) {
        const int node =
            quo_move_has_new_replica_at(entry, i) ? quo_map_node(round->map, entry->next[i]) : -1;
        if (node >= 0 && round->coming[node] >= QUO_MOVES_NODE_MAX)
            return false;
    }
    return true;
}

static void count_running_move(struct move_round *round, const struct quo_entry *entry)
{
    round->moving += entry->state != QUO_ENTRY_NORMAL;
    for (uint8_t i = 0; i < entry->n_next; i++) {
        const int node =
            quo_move_has_new_replica_at(entry, i) ? quo_map_node(round->map, entry->next[i]) : -1;
        if (node >= 0)
            round->coming[node]++;
    }
}

static void advance_running_moves(struct move_round *round)
{
    struct quo_entry next;
    struct quo_move_wait wait;

    for (uint32_t i = 0; i < round->map->partition_count; i++) {
        const struct quo_entry *entry = &round->map->entries[i];
        if (entry->state == QUO_ENTRY_NORMAL)
            continue;
        round->unsettled++;
        if (quo_move_decide_next_entry(round->map, round->reports, &round->quorums, i, &next,
                                       &wait)) {
            set_entry_in_next_map(round, i, &next);
            entry = &next;
        }
        count_running_move(round, entry);
    }
}

static bool has_silent_replica(const struct move_round *round, const struct quo_entry *entry)
{
    for (uint8_t i = 0; i < entry->n; i++) {
        const int node = quo_map_node(round->map, entry->replicas[i]);
        if (node < 0 || round->reports->nodes[node].silent)
            return true;
    }
    return false;
}

/* Starts moving the partition if it needs other replicas and the limits allow it. */
static void try_begin_move(struct move_round *round, uint32_t partition)
{
    struct quo_entry next;
    struct quo_move_wait wait;

    round->looks++;
    if (quo_move_is_at_target(round->map, round->reports, partition))
        return;
    round->unsettled++;
    if (!quo_move_decide_next_entry(round->map, round->reports, &round->quorums, partition, &next,
                                    &wait) ||
        !limits_allow_move(round, &next))
        return;
    set_entry_in_next_map(round, partition, &next);
    count_running_move(round, &next);
}

/* Partitions with a silent replica go first, because they are closer to losing data. */
static void begin_new_moves(struct move_round *round, bool silent)
{
    for (uint32_t i = 0; i < round->map->partition_count; i++) {
        const struct quo_entry *entry = &round->map->entries[i];
        if (entry->state != QUO_ENTRY_NORMAL ||
            quo_move_is_cached_as_at_target(round->reports, i) ||
            has_silent_replica(round, entry) != silent)
            continue;
        if (round->moving >= QUO_MOVES_MAX || round->looks >= LOOKS_MAX) {
            round->unsettled++;
            return;
        }
        try_begin_move(round, i);
    }
}

bool quo_move_may_node_leave(const struct quo_map *map, const struct quo_move_reports *reports,
                             uint32_t node)
{
    const struct quo_move_node *its = &reports->nodes[node];

    return map->nodes[node].leaving && (its->answers ? !its->owes : its->silent);
}

/* All partitions are at their target, so the leaving nodes hold nothing any more. */
static enum quo_move_step end_plan(struct move_round *round)
{
    const struct quo_map *map = round->map;
    struct quo_map *next = round->next;
    uint32_t count = 0, leaving = 0;

    quo_map_copy(next, map);
    if (quo_map_find_growing(map) != NULL) {
        next->epoch++;
        quo_ns_growth_commit_in_map(next);
        return QUO_MOVE_PUBLISH;
    }
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (quo_move_may_node_leave(map, round->reports, i))
            continue;
        leaving += map->nodes[i].leaving;
        next->nodes[count++] = map->nodes[i];
    }
    if (leaving > 0 && count == map->node_count)
        return QUO_MOVE_WAIT;
    next->epoch = map->epoch + 1;
    next->node_count = count;
    /* The nodes' indices have changed. */
    memset(next->wanted, 0, map->partition_count * sizeof *next->wanted);
    if (leaving == 0) {
        next->replicas = quo_map_planned_replicas(map);
        next->plan = (struct quo_map_plan){0};
    }
    return QUO_MOVE_PUBLISH;
}

enum quo_move_step quo_move_compute_next_map(const struct quo_map *map,
                                             struct quo_move_reports *reports, struct quo_map *next)
{
    struct move_round round = {.map = map,
                               .reports = reports,
                               .next = next,
                               .quorums = quo_move_min_max_quorum_sizes(map)};

    quo_move_drop_stale_at_target_cache(map, reports);
    advance_running_moves(&round);
    if (map->plan.id != 0) {
        begin_new_moves(&round, true);
        begin_new_moves(&round, false);
    }
    enum quo_move_step step = QUO_MOVE_PUBLISH;
    if (!round.has_changed && round.unsettled > 0)
        step = QUO_MOVE_WAIT;
    else if (!round.has_changed)
        step = map->plan.id != 0 ? end_plan(&round) : QUO_MOVE_DONE;
    if (step == QUO_MOVE_PUBLISH)
        next->entries_digest = quo_map_digest_entries(next);
    return step;
}
