/* Answers MISSED with the records that another replica probably lacks: those in the leaves of the
 * hash tree that differ. The answer names the keys of those leaves that the list of changes has
 * since the two were last equal. Only if the list cannot tell is the partition read. */
#include <stdlib.h>

#include "api/shared/base/list.h"
#include "storage-node/background/internal.h"

#define READ_BYTES (QUO_MISSED_BYTES_MAX / 2)
#define RECORD_BYTES (64u * 1024) /* longer records are sent as keys only */
#define CROWDED_MS 10u
#define READING_MS 25u     /* Each question carries all leaves, so it is not repeated sooner. */
#define GUESSED_SIZE 1024u /* Lines have no sizes, but older releases pace themselves by them. */
/* Two nodes that have not been equal since this one started differ mostly in the last writes before
 * they stopped. This many lines before the start are searched for those. */
#define LINES_BEFORE_START 100000u

static_assert(QUO_MISSED_LEAVES_SIZE == 4 * QUO_TREE_BRANCHES * QUO_TREE_LEAVES, "be32 for each");
static_assert(QUO_MISSED_ITEM_OVERHEAD <= QUO_RANGE_ENTRY_HEADER, "items are not longer");

struct quo_missed_answer {
    struct quo_missed_answer *next;
    struct quo_server *server;
    uint64_t peer, id;
    uint32_t partition;
    uint8_t replicas;
    struct quo_entry entry;
    uint64_t leaves[QUO_TREE_BRANCHES]; /* a bit for each that differs */
    uint64_t since_ms;                  /* the asker has the records of older versions */
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1], hi[QUO_STORAGE_KEY_MAX + 1];
    struct quo_range range;
};

bool quo_missed_decode_next_item(struct quo_slice items, size_t *at, struct quo_missed_item *ret)
{
    const size_t left = items.len - *at;
    if (left < QUO_MISSED_ITEM_OVERHEAD)
        return false;
    const uint8_t *bytes = items.data + *at;
    const size_t len = quo_get_u16(bytes), head = QUO_MISSED_ITEM_OVERHEAD + len;
    if (len < QUO_STORAGE_KEY_PREFIX || len > QUO_STORAGE_KEY_MAX || left < head)
        return false;
    const uint32_t size = quo_get_u32(bytes + 2 + len), here = bytes[head - 1] != 0 ? size : 0;
    if (size > QUO_RECORD_MAX || left - head < here)
        return false;
    *ret = (struct quo_missed_item){
        .key = quo_slice(bytes + 2, len), .size = size, .record = quo_slice(bytes + head, here)};
    *at += head + here;
    return true;
}

static size_t encode_item(const struct quo_missed_item *item, uint8_t *out)
{
    const size_t head = QUO_MISSED_ITEM_OVERHEAD + item->key.len;
    quo_put_u16(out, (uint16_t)item->key.len);
    memcpy(out + 2, item->key.data, item->key.len);
    quo_put_u32(out + 2 + item->key.len, item->size);
    out[head - 1] = item->record.len > 0;
    return head + quo_slice_copy(out + head, item->record).len;
}

/* A partition that has forgotten data does not answer. As an older copy it may hold records that
 * all others have dropped, and an emptied store that asks has no seal to refuse them. */
static enum quo_status check_partition_may_answer(struct quo_server *server, uint32_t partition,
                                                  const struct quo_entry *carried)
{
    const enum quo_status status = quo_tree_answers_admit(server, partition, carried);
    const bool is_sound = quo_trees_are_ready(server, partition) && !server->draining &&
                          !server->partitions[partition].has_forgotten;
    return status == QUO_OK && !is_sound ? QUO_BUSY : status;
}

/* Leaves */

/* Finds the leaves that are not empty here and differ from the asker's. */
static void diff_tree_leaves(const struct quo_server *server, const struct quo_msg_missed *asked,
                             uint64_t out[QUO_TREE_BRANCHES])
{
    const uint8_t *theirs = asked->leaves.data;
    for (uint32_t branch = 0; branch < QUO_TREE_BRANCHES; branch++) {
        uint64_t ours[QUO_TREE_LEAVES] = {0};
        quo_trees_get_leaf_hashes(server, asked->partition, asked->replicas, branch, ours);
        out[branch] = 0;
        for (uint32_t i = 0; i < QUO_TREE_LEAVES; i++, theirs += 4)
            out[branch] |= (uint64_t)(ours[i] != 0 && (uint32_t)ours[i] != quo_get_u32(theirs))
                           << i;
    }
}

/* Keys from the list of changes */

static bool was_ever_equal(const struct quo_server *server, uint32_t partition, uint64_t replica)
{
    const struct quo_pair *pair = quo_pairs_find(server, partition, replica);
    return pair != NULL && pair->mono_us != 0;
}

uint64_t quo_missed_first_unshared_line(const struct quo_server *server, uint32_t partition,
                                        uint64_t replica)
{
    const uint64_t start = server->background->changes.at_start;
    return was_ever_equal(server, partition, replica)
               ? quo_pairs_find(server, partition, replica)->line
               : start - QUO_MIN(start, LINES_BEFORE_START);
}

static int compare_keys(const void *a, const void *b)
{
    return quo_storage_key_compare(*(const struct quo_slice *)a, *(const struct quo_slice *)b);
}

/* Counts the written keys of these leaves that follow the asker's cursor, and puts them into `out`
 * unless that is NULL. Marks in `met` the leaves that have any written key. */
static size_t find_written_keys(const struct quo_server *server, const struct quo_msg_missed *asked,
                                const uint64_t *leaves, uint64_t *met, struct quo_slice *out)
{
    struct quo_slice key;
    size_t count = 0;
    for (uint32_t at = 0; quo_written_next_key(server, asked->partition, &at, &key);) {
        const uint32_t leaf = quo_tree_leaf(key), branch = leaf / QUO_TREE_LEAVES;
        const uint64_t bit = UINT64_C(1) << leaf % QUO_TREE_LEAVES;
        if ((leaves[branch] & bit) == 0 ||
            quo_request_count_holders(server, key) < QUO_MAX(asked->replicas, 1))
            continue;
        met[branch] |= bit;
        if (quo_storage_key_compare(key, asked->after) <= 0)
            continue;
        if (out != NULL)
            out[count] = key;
        count++;
    }
    return count;
}

/* Encodes as many of the sorted keys as fit into a page, each once. */
static void encode_written_keys(const struct quo_slice *keys, size_t count, uint8_t *items,
                                struct quo_msg_missing *page)
{
    size_t len = 0, i = 0;
    for (; i < count && len + QUO_MISSED_ITEM_OVERHEAD + keys[i].len <= READ_BYTES; i++) {
        if (!quo_slice_equal(keys[i], page->upto))
            len += encode_item(&(struct quo_missed_item){.key = keys[i], .size = GUESSED_SIZE},
                               items + len);
        page->upto = keys[i];
    }
    page->more = i < count;
    page->items = quo_slice(items, len);
}

/* A new replica and one that has forgotten something lack older records too. */
static enum quo_status prepare_written_keys(struct quo_server *server,
                                            const struct quo_msg_missed *asked)
{
    if (server->partitions[asked->partition].entry.state != QUO_ENTRY_NORMAL ||
        asked->has_forgotten != 0)
        return QUO_UNAVAILABLE;
    return quo_written_prepare(server, asked->partition, asked->replica,
                               was_ever_equal(server, asked->partition, asked->replica));
}

/* Returns QUO_OK if it has answered, or else as quo_written_prepare. */
static enum quo_status answer_from_list(struct quo_server *server, uint64_t peer, uint64_t id,
                                        const struct quo_msg_missed *asked, const uint64_t *leaves)
{
    uint64_t met[QUO_TREE_BRANCHES] = {0};
    const enum quo_status status = prepare_written_keys(server, asked);
    if (status != QUO_OK)
        return status;
    const size_t count = find_written_keys(server, asked, leaves, met, NULL);
    if (!was_ever_equal(server, asked->partition, asked->replica) &&
        memcmp(met, leaves, sizeof met) != 0)
        return QUO_UNAVAILABLE;
    struct quo_slice *keys = malloc(count * sizeof *keys + READ_BYTES);
    struct quo_msg_missing page = {.status = QUO_OK};
    if (keys == NULL)
        return QUO_UNAVAILABLE;
    find_written_keys(server, asked, leaves, met, keys);
    qsort(keys, count, sizeof *keys, compare_keys);
    encode_written_keys(keys, count, (uint8_t *)(keys + count), &page);
    (void)quo_send_missing(server->transport, peer, id, &page);
    free(keys);
    return QUO_OK;
}

/* Pages */

/* The asker has everything that was here when the two were last found equal. The margin allows for
 * a version that is somewhat older than its record's arrival. */
static uint64_t last_equal_with_asker_ms(const struct quo_server *server,
                                         const struct quo_msg_missed *asked)
{
    const uint64_t equal_us = quo_exchanges_equal_us(server, asked->partition, asked->replica);
    const uint64_t age_ms = (quo_mono_us(server->env) - equal_us) / 1000 + QUO_SKEW_MAX_MS;
    const uint64_t now_ms = quo_wall_ms(server->env);
    return equal_us == 0 || asked->has_forgotten != 0 ? 0 : now_ms - QUO_MIN(age_ms, now_ms);
}

static void encode_missed_records(const struct quo_missed_answer *answer, uint8_t *items,
                                  struct quo_msg_missing *page)
{
    struct quo_range_entry entry;
    struct quo_listed listed;
    size_t len = 0;
    for (size_t at = 0; quo_range_next(&answer->range, &at, &entry);) {
        if (entry.key.len <= QUO_STORAGE_KEY_MAX)
            page->upto = entry.key;
        if (!quo_listed_parse(answer->server, &entry, answer->replicas, answer->leaves, &listed) ||
            quo_version_ms(listed.version) < answer->since_ms)
            continue;
        struct quo_missed_item item = {.key = entry.key, .size = entry.value_len};
        if (entry.value.len == entry.value_len)
            item.record = entry.value;
        len += encode_item(&item, items + len);
    }
    page->more = answer->range.more;
    page->items = quo_slice(items, len);
}

static void free_answer(struct quo_missed_answer *answer)
{
    struct quo_server *server = answer->server;
    QUO_CHAIN_REMOVE(server->background->missed.answers, answer);
    server->background->missed.answer_count--;
    server->store->ops->range_release(server->store, &answer->range);
    free(answer);
}

static void send_page_after_read(struct quo_load *load)
{
    struct quo_missed_answer *answer = load->context;
    struct quo_server *server = answer->server;
    struct quo_msg_missing page = {.status = QUO_BUSY};
    uint8_t *items = NULL;
    if (load->status == QUO_IO_ERROR)
        quo_count(&server->stats.io_errors, 1);
    if (load->status == QUO_OK &&
        check_partition_may_answer(server, answer->partition, &answer->entry) == QUO_OK &&
        (items = malloc(answer->range.len + 1)) != NULL) {
        page.status = QUO_OK;
        encode_missed_records(answer, items, &page);
        quo_pace_spend_bytes(&server->background->exchanges->pace,
                             page.items.len + answer->range.len / QUO_MISSED_READ_SHARE);
    }
    (void)quo_send_missing(server->transport, answer->peer, answer->id, &page);
    free(items);
    free_answer(answer);
}

static void start_page_read(struct quo_missed_answer *answer, struct quo_slice after)
{
    struct quo_server *server = answer->server;
    struct quo_missed *missed = &server->background->missed;
    answer->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = send_page_after_read, .context = answer},
        .lo = quo_slice(answer->lo, quo_key_after_cursor(answer->partition, after, answer->lo)),
        .hi = quo_slice(answer->hi, quo_partition_end_key(answer->partition, answer->hi)),
        .count_max = QUO_LEAF_SCAN_MAX,
        .bytes_max = READ_BYTES,
        .value_max = RECORD_BYTES,
    };
    answer->next = missed->answers;
    missed->answers = answer;
    missed->answer_count++;
    server->store->ops->range(server->store, &answer->range);
}

void quo_missed_answers_free(struct quo_server *server)
{
    struct quo_missed_answer *answer = server->background->missed.answers;
    while (answer != NULL) {
        struct quo_missed_answer *next = answer->next;
        free_answer(answer);
        answer = next;
    }
}

/* Questions */

static void answer_differing_leaves(struct quo_server *server, uint64_t peer, uint64_t id,
                                    const struct quo_msg_missed *asked)
{
    uint64_t leaves[QUO_TREE_BRANCHES];
    struct quo_missed_answer *answer = NULL;
    diff_tree_leaves(server, asked, leaves);
    const enum quo_status listed = answer_from_list(server, peer, id, asked, leaves);
    if (listed == QUO_OK)
        return;
    struct quo_msg_missing later = {.more = 1, .wait_ms = CROWDED_MS, .upto = asked->after};
    if (!quo_exchanges_may_work(server))
        later.wait_ms =
            (uint32_t)((server->background->exchanges->rest_us - quo_mono_us(server->env)) / 1000) +
            1;
    else if (listed == QUO_MORE)
        later.wait_ms = READING_MS;
    else if (server->background->missed.answer_count < QUO_MISSED_ANSWERS_MAX)
        answer = malloc(sizeof *answer);
    if (answer == NULL) {
        (void)quo_send_missing(server->transport, peer, id, &later);
        return;
    }
    *answer = (struct quo_missed_answer){
        .server = server,
        .peer = peer,
        .id = id,
        .partition = asked->partition,
        .replicas = asked->replicas,
        .entry = server->partitions[asked->partition].entry,
        .since_ms = last_equal_with_asker_ms(server, asked),
    };
    memcpy(answer->leaves, leaves, sizeof leaves);
    start_page_read(answer, asked->after);
}

void quo_handle_missed(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    struct quo_msg_missing answer = {.status = QUO_MALFORMED};
    struct quo_msg_missed asked;
    struct quo_entry carried;
    if (quo_msg_missed_decode(body, &asked) == QUO_OK &&
        (asked.leaves.len == 0 || asked.leaves.len == QUO_MISSED_LEAVES_SIZE) &&
        quo_key_is_valid_cursor(asked.partition, asked.after) &&
        quo_tree_answers_decode(server, asked.partition, asked.replicas, asked.entry, &carried))
        answer.status = (uint8_t)check_partition_may_answer(server, asked.partition, &carried);
    /* A refusal with a time tells a new replica that the trees are only being rebuilt. */
    if (answer.status == QUO_BUSY && !quo_trees_are_ready(server, asked.partition) &&
        !quo_holes_has_any_in_partition(server, asked.partition))
        answer.wait_ms = READING_MS;
    if (answer.status == QUO_OK)
        answer.more = asked.root != quo_trees_root_hash(server, asked.partition, asked.replicas);
    if (answer.more != 0)
        quo_exchanges_urge_if_short(server, &carried, asked.has_forgotten != 0);
    if (answer.more != 0 && asked.leaves.len == 0 &&
        prepare_written_keys(server, &asked) == QUO_MORE)
        answer.wait_ms = CROWDED_MS;
    if (answer.more != 0 && asked.leaves.len > 0)
        answer_differing_leaves(server, peer, id, &asked);
    else
        (void)quo_send_missing(server->transport, peer, id, &answer);
}
