/* The journal holds the changes to the trees since they were saved, under META:
 *
 *   "journal" be64 number  ->  for each record: be16 partition | be16 leaf | u8 replicas | u8 flags
 *                              | be64 difference | with GONE_AFTER, be64 gone_ms
 *                              | with INDEXED, be16 length | storage key
 *
 * An entry is committed with the group that it describes, so no crash leaves one without the other.
 */
#include "api/shared/base/derived_keys.h"
#include "storage-node/background/internal.h"

#define PREFIX QUO_JOURNAL_PREFIX
#define PREFIX_LEN (sizeof PREFIX - 1)
#define KEY_LEN (PREFIX_LEN + 8)
#define STEP_LEN 14u
#define GONE_STEP_LEN (STEP_LEN + 8u)
#define STEP_LEN_MAX (STEP_LEN + QUO_EXPIRY_ENTRY_HEAD + QUO_STORAGE_KEY_MAX)
/* Bytes of trees saved per byte of journal. This keeps the journal at a quarter of their size. Keys
 * count only once, because they would make writes that expire much dearer. */
#define JOURNAL_SHARE 4u
#define DELETES_MAX 64u /* journal entries deleted per group */

enum flag { GONE_BEFORE = 1, GONE_AFTER = 2, MERGING_BEFORE = 4, MERGING_AFTER = 8, INDEXED = 16 };

static struct quo_slice journal_entry_key(uint64_t number, uint8_t out[KEY_LEN])
{
    memcpy(out, PREFIX, PREFIX_LEN);
    quo_put_u64(out + PREFIX_LEN, number);
    return quo_slice(out, KEY_LEN);
}

/* Records that the partition needs the journal from this entry on, until it is saved again. */
static void mark_partition_dirty(struct quo_server *server, uint32_t partition, uint64_t number)
{
    struct quo_saved *saved = &server->background->trees->saved;
    struct quo_forest *forest = &server->background->trees->partitions[partition];
    if (forest->is_changed)
        return;
    forest->is_changed = true;
    forest->since = number;
    saved->changed[(saved->oldest + saved->changed_count++) % server->partition_count] =
        (uint16_t)partition;
}

/* Only the journal adds to an open page, so a replay fills it at the same entries as the writes
 * did. A replay has no group: the full page is already in the store. */
static void add_to_open_page(struct quo_server *server, struct quo_group *group,
                             struct quo_expiry_entry entry)
{
    struct quo_expiry_page *page =
        &server->background->trees->open_pages[quo_get_u16(entry.key.data)];
    while (!quo_expiry_page_add(page, entry)) {
        if (group != NULL)
            quo_expiry_page_store(page, group);
        page->len = 0;
    }
}

/* Writing */

static size_t encode_tree_change(const struct quo_tree_step *step, struct quo_slice key,
                                 uint8_t *out)
{
    quo_put_u16(out, step->partition);
    quo_put_u16(out + 2, step->leaf);
    out[4] = step->replicas;
    out[5] = (uint8_t)(step->was_gone * GONE_BEFORE | (step->gone_ms != UINT64_MAX) * GONE_AFTER |
                       step->was_merging * MERGING_BEFORE | step->is_merging * MERGING_AFTER |
                       step->needs_entry * INDEXED);
    quo_put_u64(out + 6, step->difference);
    if (step->gone_ms == UINT64_MAX)
        return STEP_LEN;
    quo_put_u64(out + STEP_LEN, step->gone_ms);
    if (!step->needs_entry)
        return GONE_STEP_LEN;
    quo_put_u16(out + GONE_STEP_LEN, (uint16_t)key.len);
    memcpy(out + GONE_STEP_LEN + 2, key.data, key.len);
    return GONE_STEP_LEN + 2 + key.len;
}

/* Stores `len` bytes of the scratch buffer as the next entry, and returns the entry's size. */
static size_t store_entry(struct quo_group *group, size_t len)
{
    struct quo_saved *saved = &group->server->background->trees->saved;
    uint8_t key[KEY_LEN];
    if (len == 0 || QUO_MUTANT(TREES_WITHOUT_JOURNAL))
        return 0;
    quo_group_put(group, QUO_FAMILY_META, journal_entry_key(saved->coming.next++, key),
                  quo_slice(saved->scratch, len));
    return KEY_LEN + len;
}

size_t quo_journal_add_changes(struct quo_group *group)
{
    struct quo_server *server = group->server;
    struct quo_trees *trees = server->background->trees;
    struct quo_tree_step step;
    size_t len = 0, stored = 0, key_bytes = 0;
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group) {
        const struct quo_slice key = at->entry.key;
        struct quo_forest *forest = &trees->partitions[quo_get_u16(key.data)];
        if (!at->brings_record ||
            !quo_trees_compute_change(server, key, at->before, at->after, &step))
            continue;
        if (!forest->is_saved && step.needs_entry)
            forest->index = QUO_EXPIRY_INDEX_INCOMPLETE;
        if (!forest->is_saved)
            continue;
        if (len + STEP_LEN_MAX > QUO_TREES_SCRATCH) {
            stored += store_entry(group, len);
            len = 0;
        }
        if (step.needs_entry) {
            step.gone_ms = quo_expiry_entry_ms(step.gone_ms, quo_version_ms(at->view.version), 0);
            forest->gone_ms = QUO_MIN(forest->gone_ms, step.gone_ms);
            add_to_open_page(server, group, (struct quo_expiry_entry){step.gone_ms, key});
            key_bytes += key.len;
        }
        len += encode_tree_change(&step, key, trees->saved.scratch + len);
        mark_partition_dirty(server, step.partition, trees->saved.coming.next);
    }
    stored += store_entry(group, len);
    return JOURNAL_SHARE * (stored - QUO_MIN(stored, key_bytes)) + key_bytes;
}

void quo_journal_trim(struct quo_group *group)
{
    struct quo_trees *trees = group->server->background->trees;
    struct quo_saved *saved = &trees->saved;
    const uint64_t needed = saved->changed_count > 0
                                ? trees->partitions[saved->changed[saved->oldest]].since
                                : saved->coming.next;
    uint8_t key[KEY_LEN];
    for (uint32_t i = 0; i < DELETES_MAX && saved->coming.first < needed; i++)
        quo_group_delete(group, QUO_FAMILY_META, journal_entry_key(saved->coming.first++, key));
}

/* Reading */

struct replay {
    struct quo_server *server;
    bool has_entries, is_broken;
};

/* Returns false at the end of the entry, or if the bytes are malformed. */
static bool decode_tree_change(const struct quo_server *server, struct quo_slice entry, size_t *at,
                               struct quo_tree_step *ret, struct quo_expiry_entry *ret_indexed)
{
    const uint8_t *bytes = entry.data + *at;
    if (entry.len - *at < STEP_LEN)
        return false;
    const size_t len = (bytes[5] & GONE_AFTER) != 0 ? GONE_STEP_LEN : STEP_LEN;
    if (entry.len - *at < len || quo_get_u16(bytes) >= server->partition_count ||
        quo_get_u16(bytes + 2) >= QUO_TREE_BRANCHES * QUO_TREE_LEAVES || bytes[4] < 1 ||
        bytes[4] > QUO_REPLICAS_MAX)
        return false;
    *ret = (struct quo_tree_step){
        .partition = quo_get_u16(bytes),
        .leaf = quo_get_u16(bytes + 2),
        .replicas = bytes[4],
        .was_gone = (bytes[5] & GONE_BEFORE) != 0,
        .was_merging = (bytes[5] & MERGING_BEFORE) != 0,
        .is_merging = (bytes[5] & MERGING_AFTER) != 0,
        .needs_entry = (bytes[5] & INDEXED) != 0,
        .difference = quo_get_u64(bytes + 6),
        .gone_ms = len == STEP_LEN ? UINT64_MAX : quo_get_u64(bytes + STEP_LEN),
    };
    size_t end = *at + (ret->needs_entry ? STEP_LEN : len);
    if (ret->needs_entry && (!quo_expiry_page_next(entry, &end, ret_indexed) ||
                             quo_get_u16(ret_indexed->key.data) != ret->partition))
        return false;
    *at = end;
    return true;
}

static bool replay_entry(void *context, struct quo_slice key, struct quo_slice entry)
{
    struct replay *replay = context;
    struct quo_trees *trees = replay->server->background->trees;
    struct quo_journal_span *span = &trees->saved.stored;
    struct quo_tree_step step;
    struct quo_expiry_entry indexed = {.key = entry};
    size_t at = 0;
    if (key.len != KEY_LEN)
        return true;
    const uint64_t number = quo_get_u64(key.data + PREFIX_LEN);
    if (!replay->has_entries)
        span->first = span->next = number;
    while (decode_tree_change(replay->server, entry, &at, &step, &indexed)) {
        const struct quo_forest *forest = &trees->partitions[step.partition];
        if (!forest->is_saved || number < forest->since)
            continue;
        mark_partition_dirty(replay->server, step.partition, number);
        quo_trees_apply_change(replay->server, &step);
        if (step.needs_entry && !QUO_MUTANT(EXPIRY_NOT_REPLAYED))
            add_to_open_page(replay->server, NULL, indexed);
    }
    replay->has_entries = true;
    replay->is_broken |= number != span->next || at != entry.len;
    span->next = number + 1;
    return true;
}

enum quo_status quo_journal_replay(struct quo_server *server)
{
    struct quo_trees *trees = server->background->trees;
    struct quo_journal_span *span = &trees->saved.stored;
    struct replay replay = {.server = server};
    const enum quo_status status =
        quo_tasks_scan_meta_prefix(server, PREFIX, replay_entry, &replay);
    for (uint32_t i = 0; i < server->partition_count; i++) {
        /* If the journal is empty, numbering continues where the saved trees expect it. */
        if (!replay.has_entries && trees->partitions[i].is_saved)
            span->first = span->next = QUO_MAX(span->next, trees->partitions[i].since);
        if (replay.is_broken)
            quo_trees_invalidate(server, i);
    }
    trees->saved.coming = *span;
    return status;
}
