#include "proxy/cluster/rules/partition.h"

#include "proxy/cluster/rules/growth.h"
#include "quorate/moving.h"
#include "quorate/testpoints.h"

struct quo_move_quorums quo_move_min_max_quorum_sizes(const struct quo_map *map)
{
    struct quo_move_quorums quorums = {0};

    memset(quorums.least, UINT8_MAX, sizeof quorums.least);
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        quorums.most[ns->n] = QUO_MAX(quorums.most[ns->n], QUO_MAX(ns->rs, ns->ws));
        quorums.least[ns->n] = QUO_MIN(quorums.least[ns->n], QUO_MIN(ns->rs, ns->ws));
    }
    return quorums;
}

/* An amendment keeps the plan's id, but always makes another node leave [K4]. */
void quo_move_drop_stale_at_target_cache(const struct quo_map *map,
                                         struct quo_move_reports *reports)
{
    const struct quo_namespace *growing = quo_map_find_growing(map);
    uint64_t target = (uint64_t)map->plan.id << 32 | (growing != NULL ? growing->id : 0);

    for (uint32_t i = 0; i < map->node_count; i++)
        target = target * 1000003 + (map->nodes[i].leaving ? map->nodes[i].replica : 0);
    if (reports->target != target)
        memset(reports->settled, 0, sizeof reports->settled);
    reports->target = target;
}

bool quo_move_is_cached_as_at_target(const struct quo_move_reports *reports, uint32_t partition)
{
    return (reports->settled[partition / 8] >> partition % 8 & 1) != 0;
}

bool quo_move_is_at_target(const struct quo_map *map, struct quo_move_reports *reports,
                           uint32_t partition)
{
    const struct quo_entry *entry = &map->entries[partition];
    struct quo_entry target;

    if (entry->state != QUO_ENTRY_NORMAL)
        return false;
    if (map->plan.id == 0 || quo_move_is_cached_as_at_target(reports, partition))
        return true;
    quo_map_get_target_entry(map, partition, &target);
    if (!quo_entry_same_replicas(entry, &target) ||
        (entry->growth.from == 0 && quo_map_find_growing(map) != NULL))
        return false;
    reports->settled[partition / 8] |= (uint8_t)(1u << partition % 8);
    return true;
}

/* ---- nodes ---- */

static struct quo_move_node report_of_node(const struct quo_map *map,
                                           const struct quo_move_reports *reports, uint64_t replica)
{
    const int node = quo_map_node(map, replica);

    return node >= 0 ? reports->nodes[node] : (struct quo_move_node){.silent = true};
}

/* Returns whether the replica has been unreachable for so long that no running move waits. */
static bool is_replica_silent(const struct quo_map *map, const struct quo_move_reports *reports,
                              uint64_t replica)
{
    const struct quo_move_node node = report_of_node(map, reports, replica);

    return !node.answers && node.silent;
}

/* A node that stays in the cluster may come back with eventual writes that no other node has. So
 * its partitions do not move on without it, unless the operator has accepted a loss. */
static bool is_always_awaited(const struct quo_map *map, uint64_t replica)
{
    const int node = quo_map_node(map, replica);

    return node >= 0 && !map->nodes[node].leaving && !map->plan.accept_loss;
}

static bool set_wait_reason(struct quo_move_wait *ret, enum quo_move_cause cause, uint64_t replica,
                            uint64_t other)
{
    ret->cause = cause;
    ret->replica = replica;
    ret->other = other;
    return false;
}

/* ---- leaving replicas that are silent ---- */

static const struct quo_move_item *report_of_replica(const struct quo_move_heard *heard,
                                                     uint64_t replica)
{
    for (uint8_t i = 0; heard != NULL && i < heard->count; i++) {
        if (heard->items[i].replica == replica)
            return &heard->items[i];
    }
    return NULL;
}

/* Returns whether the replica has reported that this entry, or a later one, is on its disk. */
static bool has_replica_stored_map_entry(const struct quo_move_heard *heard,
                                         const struct quo_entry *entry, uint64_t replica)
{
    const struct quo_move_item *item = report_of_replica(heard, replica);

    return item != NULL && item->epoch >= entry->epoch;
}

/* Returns whether the move can do without the old replicas that `gone` drops [K3]. Enough must
 * remain for each strong quorum, or a completed write could be lost. And the dropped replicas that
 * do not know the entry must be too few to form a quorum. */
static bool can_drop_old_replicas(const struct quo_map *map, const struct quo_move_heard *heard,
                                  const struct quo_move_quorums *quorums,
                                  const struct quo_entry *gone, struct quo_move_wait *wait)
{
    uint8_t left = 0, unaware = 0;
    uint64_t last = 0;

    for (uint8_t n = 1; n <= gone->n; n++) {
        const uint64_t replica = gone->replicas[n - 1];
        if (gone->next[n - 1] == replica)
            left++;
        else
            last = replica;
        unaware +=
            gone->next[n - 1] != replica && !has_replica_stored_map_entry(heard, gone, replica);
        if (left < quorums->most[n] && !map->plan.accept_loss)
            return set_wait_reason(wait, QUO_MOVE_FOR_QUORUM, last, 0);
        if (unaware > 0 && unaware >= quorums->least[n] && !map->plan.destroyed)
            return set_wait_reason(wait, QUO_MOVE_FOR_DESTRUCTION, last, 0);
    }
    return true;
}

/* ---- starting a move ---- */

/* All replicas in the next list must answer. A new replica must also have the partition's current
 * NORMAL entry, or it could mistake this move for an earlier one and keep that one's data. */
static bool can_begin_move(const struct quo_map *map, const struct quo_move_reports *reports,
                           uint32_t partition, const struct quo_entry *next,
                           struct quo_move_wait *wait)
{
    for (uint8_t i = 0; i < next->n_next; i++) {
        const struct quo_move_node node = report_of_node(map, reports, next->next[i]);
        const bool comes = quo_move_has_new_replica_at(next, i);
        /* No member may miss the end of one growth, or its withdrawal, before the next begins. */
        const bool must_know = comes || next->growth.from != 0;
        if (!node.answers)
            return set_wait_reason(wait, comes ? QUO_MOVE_FOR_COMING : QUO_MOVE_FOR_STAYING,
                                   next->next[i], 0);
        if (must_know && node.epoch < map->entries[partition].epoch)
            return set_wait_reason(wait, QUO_MOVE_FOR_ADOPTION, next->next[i], 0);
    }
    return true;
}

/* Counts the pairs of replicas that share a zone. Fewer pairs mean a better spread. */
static uint32_t count_same_zone_pairs(const struct quo_map *map, const uint64_t *replicas,
                                      uint8_t n)
{
    const struct quo_node_info *nodes[QUO_REPLICAS_MAX];
    uint32_t pairs = 0;

    for (uint8_t i = 0; i < n; i++) {
        const int node = quo_map_node(map, replicas[i]);
        nodes[i] = node >= 0 ? &map->nodes[node] : NULL;
        for (uint8_t other = 0; other < i; other++)
            pairs +=
                nodes[i] != NULL && nodes[other] != NULL && quo_same_zone(nodes[i], nodes[other]);
    }
    return pairs;
}

/* Returns the position of the replica to replace first. If possible, it is one whose replacement
 * does not worsen the spread, so that losing a zone during the plan does not cost a quorum. */
static uint8_t choose_replica_to_replace(const struct quo_map *map, const struct quo_entry *entry,
                                         const struct quo_entry *target)
{
    const uint32_t pairs = count_same_zone_pairs(map, entry->replicas, entry->n);
    uint8_t first = entry->n;

    for (uint8_t i = 0; i < entry->n; i++) {
        uint64_t replicas[QUO_REPLICAS_MAX];
        if (target->replicas[i] == entry->replicas[i])
            continue;
        memcpy(replicas, entry->replicas, sizeof replicas);
        replicas[i] = target->replicas[i];
        if (QUO_MUTANT(ANYBODY_LEAVES_FIRST) ||
            count_same_zone_pairs(map, replicas, entry->n) <= pairs)
            return i;
        first = QUO_MIN(first, i);
    }
    return first;
}

/* Appends new replicas or drops the last ones, so namespaces with fewer replicas keep theirs and
 * nothing is copied for them. No replica moves up the list in this step, because one near the end
 * may lack the records of the smaller namespaces. */
static void resize_next_replicas(const struct quo_entry *target, struct quo_entry *ret)
{
    ret->n_next = target->n;
    for (uint8_t i = 0; i < QUO_REPLICAS_MAX; i++) {
        if (i >= QUO_MIN(ret->n, target->n) || QUO_MUTANT(LAST_MOVES_UP))
            ret->next[i] = i < target->n ? target->replicas[i] : 0;
    }
}

/* Replaces all silent leaving replicas at once. Returns whether there were any. */
static bool replace_silent_nodes(const struct quo_map *map, const struct quo_move_reports *reports,
                                 const struct quo_entry *target, struct quo_entry *ret)
{
    for (uint8_t i = 0; i < ret->n; i++) {
        if (target->replicas[i] == ret->replicas[i] || is_always_awaited(map, ret->replicas[i]) ||
            !is_replica_silent(map, reports, ret->replicas[i]))
            continue;
        ret->state = QUO_ENTRY_GONE;
        ret->next[i] = target->replicas[i];
    }
    return ret->state == QUO_ENTRY_GONE;
}

/* Surplus replicas are dropped first, which needs no waiting. Then silent leaving replicas are
 * replaced together. Then replicas are added, and finally the others are replaced one by one. */
static bool begin_move(const struct quo_map *map, const struct quo_move_reports *reports,
                       const struct quo_move_quorums *quorums, uint32_t partition,
                       struct quo_entry *ret, struct quo_move_wait *wait)
{
    struct quo_entry target;

    quo_map_get_target_entry(map, partition, &target);
    *ret = map->entries[partition];
    ret->epoch = UINT32_MAX; /* No node has this entry yet. */
    ret->state = QUO_ENTRY_JOINT;
    ret->n_next = ret->n;
    memcpy(ret->next, ret->replicas, sizeof ret->next);
    if (quo_entry_same_replicas(ret, &target)) {
        ret->growth = quo_ns_growth_for_joint_entry(map, &map->entries[partition]);
        return can_begin_move(map, reports, partition, ret, wait);
    }
    if (target.n < ret->n) {
        resize_next_replicas(&target, ret);
        return true;
    }
    if (replace_silent_nodes(map, reports, &target, ret))
        return can_drop_old_replicas(map, NULL, quorums, ret, wait) &&
               can_begin_move(map, reports, partition, ret, wait);
    if (target.n > ret->n) {
        resize_next_replicas(&target, ret);
        return can_begin_move(map, reports, partition, ret, wait);
    }
    const uint8_t leaver = choose_replica_to_replace(map, ret, &target);
    QUO_INVARIANT(leaver < ret->n);
    if (!report_of_node(map, reports, ret->replicas[leaver]).answers)
        return set_wait_reason(wait, QUO_MOVE_FOR_LEAVING, ret->replicas[leaver], 0);
    ret->next[leaver] = target.replicas[leaver];
    return can_begin_move(map, reports, partition, ret, wait);
}

/* ---- continuing a move ---- */

/* Returns whether the running plan still wants every change that the partition's move makes. */
static bool is_move_still_wanted(const struct quo_map *map, uint32_t partition)
{
    const struct quo_entry *entry = &map->entries[partition];
    struct quo_entry target;

    if (map->plan.id == 0)
        return false;
    if (entry->growth.from != 0)
        return true;
    quo_map_get_target_entry(map, partition, &target);
    if (entry->n_next != entry->n && entry->n_next != target.n)
        return false;
    for (uint8_t i = 0; i < entry->n_next; i++) {
        if (quo_move_has_new_replica_at(entry, i) &&
            (!quo_entry_has_replica(&target, entry->next[i]) ||
             (i < entry->n && quo_entry_has_replica(&target, entry->replicas[i]))))
            return false;
    }
    return true;
}

static uint64_t first_replica_in_mask(const struct quo_entry *entry, uint16_t members)
{
    uint64_t replicas[QUO_ENTRY_MEMBERS_MAX];
    const uint8_t count = quo_entry_list_all_replicas(entry, replicas);

    for (uint8_t i = 0; i < count; i++) {
        if ((members >> i & 1) != 0)
            return replicas[i];
    }
    return 0;
}

static enum quo_move_cause wait_cause_for(const struct quo_entry *entry, uint64_t replica)
{
    for (uint8_t i = 0; i < entry->n_next; i++) {
        if (entry->next[i] == replica)
            return quo_move_has_new_replica_at(entry, i) ? QUO_MOVE_FOR_COMING
                                                         : QUO_MOVE_FOR_STAYING;
    }
    return QUO_MOVE_FOR_LEAVING;
}

/* Returns whether the move can complete without this old replica. */
static bool can_move_finish_without_replica(const struct quo_map *map,
                                            const struct quo_move_reports *reports,
                                            const struct quo_entry *entry, uint64_t replica)
{
    if (QUO_MUTANT(STAYER_NOT_TOLD) && wait_cause_for(entry, replica) == QUO_MOVE_FOR_STAYING)
        return !report_of_node(map, reports, replica).answers;
    if (QUO_MUTANT(OLD_EPOCH_SERVES))
        return !has_replica_stored_map_entry(
            quo_move_find_partition_reports(reports, (uint32_t)(entry - map->entries)), entry,
            replica);
    return !quo_entry_is_voter(entry, replica);
}

/* For mutants only: returns whether all replicas still awaited are excused by the mutant. */
static bool mutant_skips_waits(const struct quo_map *map, const struct quo_move_reports *reports,
                               const struct quo_entry *entry, const struct quo_move_item *item)
{
    if (!QUO_MUTANT(STAYER_NOT_TOLD) && !QUO_MUTANT(OLD_EPOCH_SERVES))
        return false;
    uint16_t waits = item->waits;
    for (uint8_t i = 0; i < entry->n; i++) {
        if (can_move_finish_without_replica(map, reports, entry, entry->replicas[i]))
            waits &= (uint16_t)~(1u << i);
    }
    return waits == 0;
}

/*
 * Returns whether the new replica was found equal with each voting old one, under this very entry
 * [K1].
 */
static bool is_new_replica_ready(const struct quo_map *map, const struct quo_move_reports *reports,
                                 const struct quo_entry *entry, const struct quo_move_item *item)
{
    if (item->epoch != entry->epoch || item->stage < QUO_MOVING_FILLING)
        return false;
    return item->stage == QUO_MOVING_READY ||
           (entry->growth.from != 0 && QUO_MUTANT(GROWTH_UNFILLED)) ||
           mutant_skips_waits(map, reports, entry, item);
}

/* Returns whether all voting replicas have this entry on disk [K2], and the new ones are ready
 * under it. Dropping replicas that no namespace uses affects no key, so it waits for no node. */
static bool is_move_complete(const struct quo_map *map, const struct quo_move_reports *reports,
                             uint32_t partition, struct quo_move_wait *wait)
{
    const struct quo_entry *entry = &map->entries[partition];
    const struct quo_move_heard *heard = quo_move_find_partition_reports(reports, partition);
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];
    const uint8_t count = quo_entry_list_all_replicas(entry, members);

    if (entry->n_next < entry->n)
        return true;
    for (uint8_t i = 0; i < count; i++) {
        if (has_replica_stored_map_entry(heard, entry, members[i]) ||
            (i < entry->n && can_move_finish_without_replica(map, reports, entry, members[i])))
            continue;
        const bool answers = report_of_node(map, reports, members[i]).answers;
        return set_wait_reason(wait,
                               answers ? QUO_MOVE_FOR_ADOPTION : wait_cause_for(entry, members[i]),
                               members[i], 0);
    }
    for (uint8_t i = 0; i < entry->n_next; i++) {
        const struct quo_move_item *item = report_of_replica(heard, entry->next[i]);
        if (!quo_move_has_new_replica_at(entry, i) ||
            is_new_replica_ready(map, reports, entry, item))
            continue;
        return set_wait_reason(
            wait, item->stage == QUO_MOVING_EMPTYING ? QUO_MOVE_FOR_EMPTYING : QUO_MOVE_FOR_FILLING,
            entry->next[i], first_replica_in_mask(entry, item->waits));
    }
    return true;
}

static void commit_or_undo_move(struct quo_entry *entry, bool moved)
{
    if (moved) {
        entry->n = entry->n_next;
        memcpy(entry->replicas, entry->next, sizeof entry->replicas);
    } else {
        quo_ns_growth_remove_from_entry(entry);
    }
    memset(entry->next, 0, sizeof entry->next);
    entry->n_next = 0;
    entry->state = QUO_ENTRY_NORMAL;
}

/* A move that would have to wait for a silent replica is taken back, because it would keep other
 * partitions from moving. It starts again when that replica answers. */
static bool decide_next_step_of_running_move(const struct quo_map *map,
                                             const struct quo_move_reports *reports,
                                             const struct quo_move_quorums *quorums,
                                             uint32_t partition, struct quo_entry *ret,
                                             struct quo_move_wait *wait)
{
    const struct quo_move_heard *heard = quo_move_find_partition_reports(reports, partition);
    uint64_t silent_leaver = 0;

    *ret = map->entries[partition];
    if (!is_move_still_wanted(map, partition)) {
        QUO_PROBE(MOVE_CANCELLED);
        commit_or_undo_move(ret, false);
        return true;
    }
    if (is_move_complete(map, reports, partition, wait) &&
        (ret->state == QUO_ENTRY_JOINT || can_drop_old_replicas(map, heard, quorums, ret, wait))) {
        if (ret->state == QUO_ENTRY_GONE)
            QUO_PROBE(MOVE_WITHOUT_GONE);
        if (ret->n_next > ret->n)
            QUO_PROBE(MORE_REPLICAS);
        if (ret->n_next < ret->n)
            QUO_PROBE(FEWER_REPLICAS);
        commit_or_undo_move(ret, true);
        return true;
    }
    for (uint8_t i = 0; i < ret->n_next; i++) {
        if (is_replica_silent(map, reports, ret->next[i])) {
            QUO_PROBE(MOVE_TAKEN_BACK);
            commit_or_undo_move(ret, false);
            return true;
        }
        if (i < ret->n && quo_move_has_new_replica_at(ret, i) &&
            is_replica_silent(map, reports, ret->replicas[i]))
            silent_leaver = ret->replicas[i];
    }
    if (ret->state == QUO_ENTRY_GONE || silent_leaver == 0)
        return false;
    QUO_PROBE(MOVE_LEAVER_SILENT);
    ret->state = QUO_ENTRY_GONE;
    if (is_always_awaited(map, silent_leaver) ||
        !can_drop_old_replicas(map, NULL, quorums, ret, wait))
        commit_or_undo_move(ret, false);
    return true;
}

bool quo_move_decide_next_entry(const struct quo_map *map, const struct quo_move_reports *reports,
                                const struct quo_move_quorums *quorums, uint32_t partition,
                                struct quo_entry *ret, struct quo_move_wait *ret_wait)
{
    *ret_wait = (struct quo_move_wait){.partition = partition};
    const bool has_step =
        map->entries[partition].state == QUO_ENTRY_NORMAL
            ? begin_move(map, reports, quorums, partition, ret, ret_wait)
            : decide_next_step_of_running_move(map, reports, quorums, partition, ret, ret_wait);

    if (ret_wait->cause == QUO_MOVE_FOR_LEAVING && is_always_awaited(map, ret_wait->replica))
        ret_wait->cause = QUO_MOVE_FOR_STAYING;
    return has_step;
}
