/* Saves the trees in the store, under META, so that no start has to read all records:
 *
 *   "trees"                ->  be64 life | be64 digest of what trees depend on besides records
 *   "tree" be16 partition  ->  be64 life | be64 gone, gone_ms, merging, of struct quo_forest
 *                              | be64 the first entry of the journal that they do not include,
 *                                with the top bit set if the expiry index is complete, and the
 *                                next one if the trees omit no records
 *                              | for each tree: u8 replicas | be64 bit per page | pages
 *
 * Only trees with the life in the mark "trees" are valid. After every commit, they and the journal
 * (journal.c) together equal what a scan would build. Now and then a group also saves the trees of
 * one partition, so that the journal stays short.
 *
 * Release 0.3.0 kept no expiry index. Those before it saved trees only when they stopped, without a
 * journal or an entry number. All ignore trees with another digest, and replace or delete the mark
 * with their first group.
 */
#include <stdlib.h>

#include "api/shared/base/derived_keys.h"
#include "storage-node/background/internal.h"

#define PREFIX QUO_TREES_PREFIX
#define PREFIX_LEN (sizeof PREFIX - 1)
#define KEY_LEN (PREFIX_LEN + 2)
#define MARK QUO_TREES_MARK
#define MARK_LEN (sizeof MARK - 1)
#define MARK_VALUE_LEN 16u
#define PAGE_LEN (QUO_TREE_LEAVES * 8u)
#define TREE_LEN_MAX (1u + 8u + QUO_TREE_BRANCHES * PAGE_LEN)
#define HEAD_LEN 40u /* the bytes before a partition's trees */
#define INDEX_COMPLETE (UINT64_C(1) << 63)
#define OMITS_NOTHING (UINT64_C(1) << 62)
#define FORMAT 5u
#define UNINDEXED_FORMAT 4u
#define EARLIER_HEAD_LEN 32u
#define EARLIER_FORMAT 3u
#define UNSAVED_BYTES_MAX ((size_t)256 * 1024) /* bytes of unsaved trees written per group */

static_assert(HEAD_LEN + QUO_REPLICAS_MAX * TREE_LEN_MAX <= QUO_TREES_SCRATCH, "all trees fit");

/* The digest covers each namespace's id and number of replicas, which decide a record's tree. */
static uint64_t namespaces_digest(const struct quo_server *server, uint8_t format)
{
    uint8_t bytes[1 + QUO_NAMESPACES_MAX * 5];
    size_t len = 0;
    bytes[len++] = format;
    for (uint32_t i = 0; i < server->namespace_count; i++) {
        quo_put_u32(bytes + len, server->namespaces[i]->id);
        bytes[len + 4] = server->namespaces[i]->n;
        len += 5;
    }
    return quo_overlay_digest(quo_slice(bytes, len));
}

static struct quo_slice saved_trees_key(uint32_t partition, uint8_t out[KEY_LEN])
{
    memcpy(out, PREFIX, PREFIX_LEN);
    quo_put_u16(out + PREFIX_LEN, (uint16_t)partition);
    return quo_slice(out, KEY_LEN);
}

/* Saving */

static size_t encode_tree(const struct quo_tree *tree, uint8_t replicas, uint8_t *out)
{
    size_t len = 9;
    uint64_t pages = 0;
    for (uint32_t branch = 0; branch < QUO_TREE_BRANCHES; branch++) {
        if (tree->leaves[branch] == NULL)
            continue;
        pages |= UINT64_C(1) << branch;
        for (uint32_t leaf = 0; leaf < QUO_TREE_LEAVES; leaf++, len += 8)
            quo_put_u64(out + len, tree->leaves[branch][leaf]);
    }
    out[0] = replicas;
    quo_put_u64(out + 1, pages);
    return len;
}

/* Saves the partition's trees as they are before this group. Returns their size in bytes. */
static size_t save_partition_trees(struct quo_group *group, uint32_t partition)
{
    struct quo_trees *trees = group->server->background->trees;
    struct quo_forest *forest = &trees->partitions[partition];
    uint8_t key[KEY_LEN], *scratch = trees->saved.scratch;
    struct quo_expiry_page *page = &trees->open_pages[partition];
    size_t len = HEAD_LEN;
    if (forest->gone == 0 && forest->index == QUO_EXPIRY_INDEX_INCOMPLETE)
        forest->index = QUO_EXPIRY_INDEX_COMPLETE;
    if (forest->gone > 0 && page->len > 0)
        quo_expiry_page_store(page, group);
    else if (page->len > 0)
        page->len = 0;
    quo_put_u64(scratch, trees->saved.life);
    quo_put_u64(scratch + 8, forest->gone);
    quo_put_u64(scratch + 16, quo_sweep_gone_ms(group->server, partition));
    quo_put_u64(scratch + 24, forest->merging);
    quo_put_u64(scratch + 32,
                trees->saved.coming.next | (forest->may_omit_records ? 0 : OMITS_NOTHING) |
                    (forest->index == QUO_EXPIRY_INDEX_COMPLETE ? INDEX_COMPLETE : 0));
    for (uint8_t i = 0; i < QUO_REPLICAS_MAX; i++)
        if (forest->trees[i] != NULL)
            len += encode_tree(forest->trees[i], i + 1, scratch + len);
    quo_group_put(group, QUO_FAMILY_META, saved_trees_key(partition, key), quo_slice(scratch, len));
    forest->is_saved = true;
    forest->must_save = false;
    return len;
}

static void save_validity_mark(struct quo_group *group)
{
    struct quo_saved *saved = &group->server->background->trees->saved;
    uint8_t value[MARK_VALUE_LEN];
    quo_put_u64(value, saved->life);
    quo_put_u64(value + 8, namespaces_digest(group->server, FORMAT));
    quo_group_put(group, QUO_FAMILY_META, quo_slice(MARK, MARK_LEN),
                  quo_slice(value, sizeof value));
    saved->is_marked = true;
}

/* Deletes all stale trees from the store, and saves some of the unsaved ones. It saves none while
 * the disk is full, because they would compete with clients' writes. */
static void drop_stale_and_save_unsaved(struct quo_group *group)
{
    struct quo_server *server = group->server;
    struct quo_trees *trees = server->background->trees;
    size_t bytes = server->pause == QUO_OK ? 0 : UNSAVED_BYTES_MAX;
    uint8_t key[KEY_LEN];
    trees->saved.lags = false;
    for (uint32_t i = 0; i < server->partition_count; i++) {
        struct quo_forest *forest = &trees->partitions[i];
        if (forest->is_stale && !QUO_MUTANT(LOST_TREES_STAY))
            quo_group_delete(group, QUO_FAMILY_META, saved_trees_key(i, key));
        if (forest->is_page_due)
            quo_expiry_page_store_and_blank(&trees->open_pages[i], group);
        forest->is_stale = forest->is_page_due = false;
        if ((forest->is_saved && !forest->must_save) || forest->state != QUO_FOREST_READY)
            continue;
        if (bytes < UNSAVED_BYTES_MAX)
            bytes += save_partition_trees(group, i);
        else
            trees->saved.lags = true;
    }
}

static void save_oldest_dirty_trees(struct quo_group *group)
{
    struct quo_trees *trees = group->server->background->trees;
    struct quo_saved *saved = &trees->saved;
    while (saved->credit > 0 && saved->changed_count > 0) {
        const uint32_t partition = saved->changed[saved->oldest];
        saved->oldest = (saved->oldest + 1) % group->server->partition_count;
        saved->changed_count--;
        trees->partitions[partition].is_changed = false;
        if (trees->partitions[partition].is_saved)
            saved->credit -= (int64_t)save_partition_trees(group, partition);
    }
    saved->credit = QUO_MIN(saved->credit, 0);
}

static bool has_overdue_entries(const struct quo_server *server)
{
    const struct quo_saved *saved = &server->background->trees->saved;
    return saved->coming.first < QUO_MIN(saved->overdue, saved->coming.next) &&
           server->pause == QUO_OK && !server->draining;
}

void quo_saved_trees_write_in_group(struct quo_group *group)
{
    struct quo_background *background = group->server->background;
    if (background->trees == NULL) {
        if (background->marked)
            quo_group_delete(group, QUO_FAMILY_META, quo_slice(MARK, MARK_LEN));
        return;
    }
    struct quo_saved *saved = &background->trees->saved;
    if (!saved->is_marked)
        save_validity_mark(group);
    if (saved->lags)
        drop_stale_and_save_unsaved(group);
    if (has_overdue_entries(group->server) && saved->changed_count > 0 &&
        background->trees->partitions[saved->changed[saved->oldest]].since < saved->overdue)
        saved->credit = (int64_t)UNSAVED_BYTES_MAX;
    save_oldest_dirty_trees(group);
    saved->credit += (int64_t)quo_journal_add_changes(group);
    quo_journal_trim(group);
    saved->lags |= has_overdue_entries(group->server);
}

void quo_saved_trees_on_group_stored(struct quo_server *server)
{
    struct quo_saved *saved = &server->background->trees->saved;
    saved->stored = saved->coming;
    saved->stale_for -= saved->stale_for > 0;
}

/* The saved trees are unchanged and still correct, but memory no longer says which they are. The
 * next group invalidates them all by marking a new life. */
void quo_saved_trees_on_commit_failed(struct quo_server *server)
{
    struct quo_trees *trees = server->background->trees;
    for (uint32_t i = 0; i < server->partition_count; i++) {
        trees->partitions[i].is_saved = trees->partitions[i].is_changed = false;
        trees->partitions[i].index = QUO_EXPIRY_INDEX_INCOMPLETE;
    }
    trees->saved.life = quo_random(server->env);
    trees->saved.is_marked = false;
    trees->saved.lags = true;
    trees->saved.stale_for = QUO_MIN(trees->saved.stale_for, 1);
    trees->saved.changed_count = 0;
    trees->saved.coming = trees->saved.stored;
}

void quo_saved_trees_save_soon(struct quo_server *server, uint32_t partition)
{
    server->background->trees->partitions[partition].must_save = true;
    server->background->trees->saved.lags = true;
}

void quo_saved_trees_store_page_soon(struct quo_server *server, uint32_t partition)
{
    server->background->trees->partitions[partition].is_page_due = true;
    server->background->trees->saved.lags = true;
}

void quo_saved_trees_drop_partition(struct quo_server *server, uint32_t partition)
{
    struct quo_trees *trees = server->background->trees;
    struct quo_forest *forest = &trees->partitions[partition];
    forest->index = QUO_EXPIRY_INDEX_INCOMPLETE;
    if (!forest->is_saved)
        return;
    forest->is_saved = false;
    forest->is_stale = trees->saved.lags = true;
    trees->saved.stale_for = server->committing ? 2 : 1;
}

/* While the disk is full, only the deletion of stale trees is worth retrying. */
uint64_t quo_saved_trees_deadline(const struct quo_server *server)
{
    const struct quo_saved *saved = &server->background->trees->saved;
    const bool has_writes = server->groups != NULL && server->groups->puts > 0;
    if (!saved->lags || has_writes || !server->serving || server->failed)
        return UINT64_MAX;
    if (server->pause == QUO_OK)
        return 0;
    return saved->stale_for > 0 && !server->draining ? server->probe_at_us : UINT64_MAX;
}

uint64_t quo_saved_trees_aging_deadline(const struct quo_server *server)
{
    const struct quo_saved *saved = &server->background->trees->saved;
    return saved->let_go_us != 0 && saved->coming.first < saved->coming.next
               ? saved->aged_us + saved->let_go_us
               : UINT64_MAX;
}

static void age_journal(struct quo_server *server)
{
    struct quo_saved *saved = &server->background->trees->saved;
    const uint64_t due_us = quo_saved_trees_aging_deadline(server);
    if (due_us == UINT64_MAX || quo_mono_us(server->env) < due_us)
        return;
    saved->aged_us = quo_mono_us(server->env);
    saved->overdue = saved->aging;
    saved->aging = saved->stored.next;
    saved->lags |= has_overdue_entries(server);
}

/* The mark is written only so that the group is not empty. */
void quo_saved_trees_end_turn(struct quo_server *server)
{
    struct quo_group *group = NULL;
    age_journal(server);
    if (server->background->trees->saved.lags &&
        quo_mono_us(server->env) >= quo_saved_trees_deadline(server))
        group = quo_group_gather(server, MARK_LEN + MARK_VALUE_LEN);
    if (group != NULL)
        save_validity_mark(group);
}

/* Loading */

struct finding {
    struct quo_server *server;
    uint64_t life, digest;
    size_t head_len;
    bool marked;
    enum quo_status status;
};

static bool load_validity_mark(void *context, struct quo_slice key, struct quo_slice value)
{
    struct finding *finding = context;
    finding->marked = key.len == MARK_LEN && value.len == MARK_VALUE_LEN;
    if (finding->marked) {
        finding->life = quo_get_u64(value.data);
        finding->digest = quo_get_u64(value.data + 8);
    }
    return false;
}

/* Returns the number of bytes decoded, 0 if they are malformed, or SIZE_MAX when out of memory. */
static size_t decode_tree(struct quo_trees *trees, struct quo_forest *forest,
                          struct quo_slice bytes)
{
    if (bytes.len < 9 || bytes.data[0] < 1 || bytes.data[0] > QUO_REPLICAS_MAX ||
        forest->trees[bytes.data[0] - 1] != NULL)
        return 0;
    uint64_t pages = quo_get_u64(bytes.data + 1);
    size_t len = 9;
    if ((bytes.len - len) / PAGE_LEN < (size_t)__builtin_popcountll(pages))
        return 0;
    struct quo_tree *tree = calloc(1, sizeof *tree);
    if (tree == NULL)
        return SIZE_MAX;
    forest->trees[bytes.data[0] - 1] = tree;
    for (uint32_t branch = 0; branch < QUO_TREE_BRANCHES; branch++) {
        if ((pages >> branch & 1) == 0)
            continue;
        tree->leaves[branch] = calloc(QUO_TREE_LEAVES, sizeof(uint64_t));
        if (tree->leaves[branch] == NULL)
            return SIZE_MAX;
        trees->pages++;
        for (uint32_t leaf = 0; leaf < QUO_TREE_LEAVES; leaf++, len += 8)
            quo_tree_toggle(tree, branch * QUO_TREE_LEAVES + leaf, quo_get_u64(bytes.data + len));
    }
    return len;
}

static bool load_partition_trees(void *context, struct quo_slice key, struct quo_slice value)
{
    struct finding *finding = context;
    struct quo_trees *trees = finding->server->background->trees;
    if (key.len != KEY_LEN || value.len < finding->head_len ||
        quo_get_u64(value.data) != finding->life)
        return true;
    uint32_t partition = quo_get_u16(key.data + PREFIX_LEN);
    if (partition >= finding->server->partition_count)
        return true;
    struct quo_forest *forest = &trees->partitions[partition];
    size_t at = finding->head_len, len = 1;
    while (at < value.len && len != 0) {
        len = decode_tree(trees, forest, quo_slice(value.data + at, value.len - at));
        if (len == SIZE_MAX) {
            finding->status = QUO_NO_MEMORY;
            return false;
        }
        at += len;
    }
    if (at != value.len) {
        quo_trees_free_partition(trees, forest);
        return true;
    }
    forest->state = QUO_FOREST_READY;
    forest->gone = quo_get_u64(value.data + 8);
    forest->gone_ms = quo_get_u64(value.data + 16);
    forest->merging = quo_get_u64(value.data + 24);
    forest->is_saved = finding->head_len == HEAD_LEN;
    const uint64_t since = forest->is_saved ? quo_get_u64(value.data + 32) : 0;
    forest->since = since & ~(INDEX_COMPLETE | OMITS_NOTHING);
    forest->may_omit_records = (since & OMITS_NOTHING) == 0;
    if (forest->may_omit_records)
        trees->coverage.partitions_left = partition + 1;
    if ((since & INDEX_COMPLETE) != 0)
        forest->index = QUO_EXPIRY_INDEX_COMPLETE;
    return true;
}

enum quo_status quo_saved_trees_load(struct quo_server *server)
{
    struct quo_trees *trees = server->background->trees;
    struct finding finding = {.server = server, .status = QUO_OK};
    enum quo_status status = quo_tasks_scan_meta_prefix(server, MARK, load_validity_mark, &finding);
    const bool is_current = finding.marked && finding.digest == namespaces_digest(server, FORMAT);
    const bool is_ours =
        is_current ||
        (finding.marked && finding.digest == namespaces_digest(server, UNINDEXED_FORMAT));
    const bool is_earlier =
        finding.marked && finding.digest == namespaces_digest(server, EARLIER_FORMAT);
    finding.head_len = is_ours ? HEAD_LEN : EARLIER_HEAD_LEN;
    if (status == QUO_OK && (is_ours || is_earlier))
        status = quo_tasks_scan_meta_prefix(server, PREFIX, load_partition_trees, &finding);
    if (status == QUO_OK)
        status = finding.status;
    if (is_ours)
        trees->saved.life = finding.life;
    trees->saved.is_marked = is_current;
    trees->saved.lags = is_earlier;
    return status == QUO_OK ? quo_journal_replay(server) : status;
}
