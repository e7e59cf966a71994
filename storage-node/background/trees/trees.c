#include "storage-node/background/trees/trees.h"

#include <stdlib.h>

#include "storage-node/background/internal.h"

/* Making and freeing */

void quo_trees_free_partition(struct quo_trees *trees, struct quo_forest *forest)
{
    for (size_t i = 0; i < QUO_COUNT(forest->trees); i++) {
        struct quo_tree *tree = forest->trees[i];
        if (tree == NULL)
            continue;
        for (size_t branch = 0; branch < QUO_TREE_BRANCHES; branch++) {
            trees->pages -= tree->leaves[branch] != NULL;
            free(tree->leaves[branch]);
        }
        free(tree);
        forest->trees[i] = NULL;
    }
    forest->gone = forest->merging = 0;
    forest->gone_ms = UINT64_MAX;
    forest->may_omit_records = false;
}

/* A growth moves its namespace's records to another tree, and so does taking it back. */
static void invalidate_on_replica_growth(struct quo_server *server, uint32_t partition,
                                         const struct quo_entry *previous,
                                         const struct quo_entry *next)
{
    if (previous->growth.ns != next->growth.ns || previous->growth.to != next->growth.to)
        quo_trees_invalidate(server, partition);
}

static enum quo_status create_or_load_trees(struct quo_server *server,
                                            const struct quo_server_options *options, char *why,
                                            size_t why_size)
{
    const bool fresh = server->fresh; /* the store never held a record */
    (void)why;
    (void)why_size;
    server->background->marked = !fresh;
    if (server->mesh == NULL)
        return QUO_OK;
    struct quo_trees *trees = calloc(1, sizeof *trees);
    if (trees == NULL)
        return QUO_NO_MEMORY;
    server->background->trees = trees;
    trees->partitions = calloc(server->partition_count, sizeof *trees->partitions);
    trees->saved.let_go_us = options->let_go_us;
    trees->saved.changed = calloc(server->partition_count, sizeof *trees->saved.changed);
    trees->open_pages = calloc(server->partition_count, sizeof *trees->open_pages);
    if (trees->partitions == NULL || trees->saved.changed == NULL || trees->open_pages == NULL)
        return QUO_NO_MEMORY;
    enum quo_status status = quo_overlay_init(&trees->rebuild.table, options->name_seed);
    if (status != QUO_OK)
        return status;
    trees->wanted = trees->saved.lags = true;
    trees->saved.life = quo_random(server->env);
    for (uint32_t i = 0; i < server->partition_count; i++)
        trees->partitions[i] = (struct quo_forest){
            .state = fresh ? QUO_FOREST_READY : QUO_FOREST_UNKNOWN,
            .gone_ms = UINT64_MAX,
        };
    if (fresh)
        return QUO_OK;
    status = quo_saved_trees_load(server);
    for (uint32_t i = 0; i < server->partition_count && status == QUO_OK; i++)
        if (server->partitions[i].unstored)
            invalidate_on_replica_growth(server, i, &server->replaced[i],
                                         &server->partitions[i].entry);
    return status;
}

static void free_trees(struct quo_server *server)
{
    struct quo_trees *trees = server->background->trees;
    if (trees == NULL)
        return;
    for (uint32_t i = 0; trees->partitions != NULL && i < server->partition_count; i++)
        quo_trees_free_partition(trees, &trees->partitions[i]);
    server->store->ops->range_release(server->store, &trees->rebuild.range);
    server->store->ops->range_release(server->store, &trees->coverage.range);
    quo_rebuild_forget(&trees->rebuild);
    quo_overlay_free(&trees->rebuild.table);
    free(trees->saved.changed);
    free(trees->open_pages);
    free(trees->partitions);
    free(trees);
    server->background->trees = NULL;
}

/* Changes */

void quo_trees_invalidate(struct quo_server *server, uint32_t partition)
{
    struct quo_trees *trees = server->background->trees;
    struct quo_rebuild *rebuild = &trees->rebuild;
    quo_trees_free_partition(trees, &trees->partitions[partition]);
    quo_saved_trees_drop_partition(server, partition);
    trees->partitions[partition].state = QUO_FOREST_UNKNOWN;
    trees->wanted = true;
    if (rebuild->active && rebuild->partition == partition)
        rebuild->lost = true;
}

void quo_trees_schedule_rebuild(struct quo_server *server)
{
    server->background->trees->wanted = true;
    server->background->trees->wake_us = quo_mono_us(server->env) + QUO_REBUILD_RETRY_US;
}

void quo_trees_invalidate_on_failure(struct quo_server *server, uint32_t partition)
{
    quo_trees_invalidate(server, partition);
    quo_trees_schedule_rebuild(server);
}

void quo_trees_reset_to_empty(struct quo_server *server, uint32_t partition)
{
    struct quo_trees *trees = server->background->trees;
    /* A running scan must first notice that it is obsolete; another one then builds the trees. */
    if ((trees->rebuild.active && trees->rebuild.partition == partition) ||
        quo_holes_has_any_in_partition(server, partition))
        return;
    quo_trees_free_partition(trees, &trees->partitions[partition]);
    quo_saved_trees_drop_partition(server, partition);
    trees->partitions[partition].state = QUO_FOREST_READY;
    trees->saved.lags = true;
}

/* Returns NULL when out of memory. */
static struct quo_tree *allocate_leaf(struct quo_trees *trees, struct quo_tree **at, uint32_t leaf)
{
    if (*at == NULL)
        *at = calloc(1, sizeof **at);
    if (*at == NULL || !quo_tree_lacks(*at, leaf))
        return *at;
    if (trees->pages == QUO_TREE_PAGES_MAX)
        return NULL;
    uint64_t *page = calloc(QUO_TREE_LEAVES, sizeof *page);
    if (page == NULL)
        return NULL;
    (*at)->leaves[leaf / QUO_TREE_LEAVES] = page;
    trees->pages++;
    return *at;
}

static bool is_tombstone_or_expiring(struct quo_share share)
{
    return share.hash != 0 && share.gone_ms != UINT64_MAX;
}

bool quo_trees_compute_change(const struct quo_server *server, struct quo_slice key,
                              struct quo_share before, struct quo_share after,
                              struct quo_tree_step *ret)
{
    const struct quo_namespace *ns = quo_request_namespace(server, quo_get_u32(key.data + 2));
    /* Records of unknown namespaces are never compared. */
    if (ns == NULL || before.hash == after.hash)
        return false;
    const uint8_t holders =
        quo_entry_count_holders(&server->partitions[quo_get_u16(key.data)].entry, ns);
    QUO_INVARIANT(holders >= 1 && holders <= QUO_REPLICAS_MAX);
    *ret = (struct quo_tree_step){
        .partition = quo_get_u16(key.data),
        .leaf = (uint16_t)quo_tree_leaf(key),
        .replicas = holders,
        .was_gone = is_tombstone_or_expiring(before),
        .was_merging = ns->kind == QUO_KIND_CRDT && before.hash != 0,
        .is_merging = ns->kind == QUO_KIND_CRDT && after.hash != 0,
        .needs_entry = is_tombstone_or_expiring(after) &&
                       (!is_tombstone_or_expiring(before) || after.gone_ms < before.gone_ms),
        .difference = before.hash ^ after.hash,
        .gone_ms = is_tombstone_or_expiring(after) ? after.gone_ms : UINT64_MAX,
    };
    return true;
}

void quo_trees_apply_change(struct quo_server *server, const struct quo_tree_step *step)
{
    struct quo_trees *trees = server->background->trees;
    struct quo_forest *forest = &trees->partitions[step->partition];
    forest->gone += (uint64_t)(step->gone_ms != UINT64_MAX) - (uint64_t)step->was_gone;
    forest->merging += (uint64_t)step->is_merging - (uint64_t)step->was_merging;
    forest->gone_ms = QUO_MIN(forest->gone_ms, step->gone_ms);
    struct quo_tree *tree = allocate_leaf(trees, &forest->trees[step->replicas - 1], step->leaf);
    if (tree == NULL)
        quo_trees_invalidate_on_failure(server, step->partition);
    else
        quo_tree_toggle(tree, step->leaf, step->difference);
}

void quo_trees_update_key(struct quo_server *server, struct quo_slice key, struct quo_share before,
                          struct quo_share after)
{
    struct quo_tree_step step;
    if (quo_trees_compute_change(server, key, before, after, &step))
        quo_trees_apply_change(server, &step);
    else if (before.hash != after.hash)
        server->background->trees->partitions[quo_get_u16(key.data)].may_omit_records = true;
}

static void apply_write_to_trees(struct quo_server *server, const struct quo_group *group,
                                 const struct quo_unsynced *unsynced)
{
    struct quo_slice key = unsynced->entry.key;
    switch (server->background->trees->partitions[quo_get_u16(key.data)].state) {
    case QUO_FOREST_READY:
        quo_trees_update_key(server, key, unsynced->before, unsynced->after);
        break;
    case QUO_FOREST_SCANNED:
        quo_rebuild_touch(server, key, group->sequence, unsynced->before, unsynced->after);
        break;
    case QUO_FOREST_UNKNOWN:
        break;
    }
}

static void apply_stored_group_to_trees(struct quo_group *group)
{
    struct quo_server *server = group->server;
    server->background->marked = false;
    if (server->background->trees == NULL)
        return;
    quo_saved_trees_on_group_stored(server);
    /* A new entry may have made this node a replica. */
    if (group->adoptions != NULL)
        server->background->trees->wanted = true;
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group)
        if (at->brings_record)
            apply_write_to_trees(server, group, at);
}

static void invalidate_all_trees(struct quo_server *server)
{
    for (uint32_t i = 0; server->background->trees != NULL && i < server->partition_count; i++)
        quo_trees_invalidate_on_failure(server, i);
}

/* The end of a growth changes the map's numbers, which the mark of the saved trees covers. */
static void on_map_entry_changed(struct quo_group *group, uint32_t partition,
                                 const struct quo_entry *previous, const struct quo_entry *next)
{
    struct quo_trees *trees = group->server->background->trees;
    if (trees == NULL)
        return;
    invalidate_on_replica_growth(group->server, partition, previous, next);
    if (previous->growth.from != next->growth.from)
        trees->saved.is_marked = false;
}

/* After a permanent failure the contents of the disk are unknown, so all trees are dropped. A lost
 * entry may have had a growth. */
static void invalidate_on_failed_commit(struct quo_group *group)
{
    if (group->server->background->trees != NULL)
        quo_saved_trees_on_commit_failed(group->server);
    for (const struct quo_adoption *at = group->adoptions; at != NULL; at = at->next)
        if (group->server->background->trees != NULL && group->server->followed.digest != 0)
            quo_trees_invalidate(group->server, at->partition);
    if (group->server->failed)
        invalidate_all_trees(group->server);
}

/* If an earlier map had a new namespace, the store may hold its records, and these are in no tree.
 * So the trees that have left records out are rebuilt. */
static void invalidate_on_new_namespaces(struct quo_server *server,
                                         const struct quo_map_change *change)
{
    if (!change->has_new_namespaces || server->background->trees == NULL)
        return;
    server->background->trees->saved.is_marked = false;
    server->background->trees->saved.lags = true;
    for (uint32_t i = 0; i < server->partition_count; i++)
        if (server->background->trees->partitions[i].may_omit_records)
            quo_trees_invalidate(server, i);
}

/* Work */

static void advance_rebuild_and_save(struct quo_server *server)
{
    struct quo_trees *trees = server->background->trees;
    if (trees == NULL)
        return;
    if (!server->draining)
        quo_rebuild_end_turn(server);
    quo_coverage_check_end_turn(server);
    quo_saved_trees_end_turn(server);
}

static bool has_no_read_or_save_pending(const struct quo_server *server)
{
    const struct quo_trees *trees = server->background->trees;
    return trees == NULL || (!trees->rebuild.reading && !trees->coverage.is_reading &&
                             quo_saved_trees_deadline(server) > 0);
}

static uint64_t next_rebuild_or_save_us(const struct quo_server *server)
{
    const struct quo_trees *trees = server->background->trees;
    if (trees == NULL)
        return UINT64_MAX;
    if (quo_coverage_check_is_due(server))
        return 0;
    const bool scans = trees->wanted && !trees->rebuild.reading && !quo_tasks_must_stop(server);
    const uint64_t save_us =
        QUO_MIN(quo_saved_trees_deadline(server), quo_saved_trees_aging_deadline(server));
    return QUO_MIN(save_us, scans ? trees->wake_us : UINT64_MAX);
}

const struct quo_node_task quo_trees_task = {
    .open = create_or_load_trees,
    .free = free_trees,
    .follow_map = invalidate_on_new_namespaces,
    .follow_entry = on_map_entry_changed,
    .commit = quo_saved_trees_write_in_group,
    .on_disk = apply_stored_group_to_trees,
    .lost = invalidate_on_failed_commit,
    .turn = advance_rebuild_and_save,
    .deadline = next_rebuild_or_save_us,
    .idle = has_no_read_or_save_pending,
};

/* Reading */

uint64_t quo_server_count_tombstones(const struct quo_server *server)
{
    uint64_t count = 0;
    for (uint32_t i = 0; server->background->trees != NULL && i < server->partition_count; i++)
        if (quo_trees_are_ready(server, i))
            count += server->background->trees->partitions[i].gone;
    return count;
}

bool quo_trees_are_ready(const struct quo_server *server, uint32_t partition)
{
    return server->background->trees != NULL &&
           server->background->trees->partitions[partition].state == QUO_FOREST_READY;
}

static const struct quo_tree *tree_for_replica_count(const struct quo_server *server,
                                                     uint32_t partition, uint8_t replicas)
{
    return server->background->trees->partitions[partition].trees[replicas - 1];
}

uint64_t quo_trees_root_hash(const struct quo_server *server, uint32_t partition, uint8_t replicas)
{
    uint64_t root = 0;
    for (uint8_t n = replicas; n <= QUO_REPLICAS_MAX; n++)
        if (tree_for_replica_count(server, partition, n) != NULL)
            root ^= tree_for_replica_count(server, partition, n)->root;
    return root;
}

void quo_trees_get_branch_hashes(const struct quo_server *server, uint32_t partition,
                                 uint8_t replicas, uint64_t out[QUO_TREE_BRANCHES])
{
    for (uint8_t n = replicas; n <= QUO_REPLICAS_MAX; n++)
        if (tree_for_replica_count(server, partition, n) != NULL)
            quo_tree_add_branches(tree_for_replica_count(server, partition, n), out);
}

void quo_trees_get_leaf_hashes(const struct quo_server *server, uint32_t partition,
                               uint8_t replicas, uint32_t branch, uint64_t out[QUO_TREE_LEAVES])
{
    for (uint8_t n = replicas; n <= QUO_REPLICAS_MAX; n++)
        if (tree_for_replica_count(server, partition, n) != NULL)
            quo_tree_add_leaves(tree_for_replica_count(server, partition, n), branch, out);
}
