/* Whether the trees are what a scan of the store makes, and the expiry index lacks nothing. */
#include <stdlib.h>

#include "storage-node/background/internal.h"
#include "tests/support/check_trees.h"

struct check {
    struct quo_server *server;
    struct quo_trees *fresh;
    bool lacks_entry;
};

struct search {
    struct quo_expiry_entry wanted;
    bool is_found;
};

static bool search_page(void *context, struct quo_slice key, struct quo_slice page)
{
    struct search *search = context;
    struct quo_expiry_entry entry;
    for (size_t at = 0; !search->is_found && quo_expiry_page_next(page, &at, &entry);)
        search->is_found = quo_slice_equal(entry.key, search->wanted.key) &&
                           quo_expiry_index_key_ms(key) <= entry.gone_ms &&
                           entry.gone_ms <= search->wanted.gone_ms;
    return !search->is_found;
}

static bool lacks_entry(struct quo_server *server, struct quo_slice key, struct quo_slice record)
{
    const uint32_t partition = quo_get_u16(key.data);
    const struct quo_trees *trees = server->background->trees;
    const struct quo_expiry_page *page = &trees->open_pages[partition];
    struct search search = {.wanted = {quo_floors_gone_ms(record), key}};
    uint8_t lo[QUO_EXPIRY_KEY_LEN], hi[QUO_EXPIRY_KEY_LEN];
    if (search.wanted.gone_ms == UINT64_MAX ||
        trees->partitions[partition].index != QUO_EXPIRY_INDEX_COMPLETE ||
        quo_request_namespace(server, quo_get_u32(key.data + 2)) == NULL)
        return false;
    if (search_page(&search, quo_slice(NULL, 0), quo_slice(page->bytes, page->len)))
        (void)server->store->ops->scan(
            server->store, QUO_FAMILY_META, quo_expiry_index_key(partition, 0, lo),
            quo_expiry_index_key(partition, UINT64_MAX, hi), search_page, &search);
    return !search.is_found;
}

static bool visit(void *context, struct quo_slice key, struct quo_slice record)
{
    struct check *check = context;
    struct quo_trees *kept = check->server->background->trees;
    if (key.len < QUO_STORAGE_KEY_PREFIX || quo_get_u16(key.data) >= check->server->partition_count)
        return true;
    check->lacks_entry |= lacks_entry(check->server, key, record);
    check->server->background->trees = check->fresh;
    quo_trees_update_key(check->server, key, QUO_SHARE_NONE,
                         quo_record_tree_and_usage_share(key, record));
    check->server->background->trees = kept;
    return true;
}

static bool same_tree(const struct quo_tree *a, const struct quo_tree *b)
{
    static const struct quo_tree empty;
    if (a == NULL && b == NULL)
        return true;
    a = a != NULL ? a : &empty;
    b = b != NULL ? b : &empty;
    if (!quo_tree_consistent(a) || !quo_tree_consistent(b) || a->root != b->root)
        return false;
    for (uint32_t branch = 0; branch < QUO_TREE_BRANCHES; branch++) {
        if (a->leaves[branch] == NULL && b->leaves[branch] == NULL)
            continue;
        uint64_t left[QUO_TREE_LEAVES] = {0}, right[QUO_TREE_LEAVES] = {0};
        quo_tree_add_leaves(a, branch, left);
        quo_tree_add_leaves(b, branch, right);
        if (quo_tree_differ(left, right) != 0)
            return false;
    }
    return true;
}

static bool same_forest(const struct quo_forest *a, const struct quo_forest *b)
{
    if (a->gone != b->gone || a->merging != b->merging)
        return false;
    for (size_t i = 0; i < QUO_COUNT(a->trees); i++)
        if (!same_tree(a->trees[i], b->trees[i]))
            return false;
    return true;
}

bool quo_server_check_trees(struct quo_server *server, uint32_t *ret_ready)
{
    struct quo_trees fresh = {.partitions =
                                  calloc(server->partition_count, sizeof *fresh.partitions)};
    struct check check = {.server = server, .fresh = &fresh};
    uint8_t past[QUO_STORAGE_KEY_MAX + 1];
    bool same = true;
    QUO_REQUIRE(server->background->trees != NULL && quo_server_idle(server) &&
                fresh.partitions != NULL);
    for (uint32_t i = 0; i < server->partition_count; i++)
        fresh.partitions[i].gone_ms = UINT64_MAX;
    memset(past, 0xff, sizeof past);
    enum quo_status status =
        server->store->ops->scan(server->store, QUO_FAMILY_DATA, quo_slice(past, 0),
                                 quo_slice(past, sizeof past), visit, &check);
    *ret_ready = 0;
    for (uint32_t i = 0; i < server->partition_count; i++) {
        if (quo_trees_are_ready(server, i)) {
            same = same &&
                   same_forest(&server->background->trees->partitions[i], &fresh.partitions[i]) &&
                   quo_sweep_gone_ms(server, i) <= fresh.partitions[i].gone_ms;
            (*ret_ready)++;
        }
        quo_trees_free_partition(&fresh, &fresh.partitions[i]);
    }
    free(fresh.partitions);
    return status == QUO_OK && same && !check.lacks_entry;
}
