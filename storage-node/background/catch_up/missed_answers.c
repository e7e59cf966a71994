/* Answers MISSED with the records that another replica probably lacks: those in the leaves of the
 * hash tree that differ. If each such leaf has a recently written key, the answer names those keys.
 * Otherwise the partition is read, page by page. */
#include <stdlib.h>

#include "api/list.h"
#include "storage-node/background/internal.h"

#define READ_BYTES (QUO_MISSED_BYTES_MAX / 2)
#define RECORD_BYTES (64u * 1024) /* longer records are sent as keys only */
#define READ_SHARE 8u             /* this many bytes read count as one byte sent */
#define CROWDED_MS 10u

_Static_assert(QUO_MISSED_LEAVES_SIZE == 4 * QUO_TREE_BRANCHES * QUO_TREE_LEAVES, "be32 for each");
_Static_assert(QUO_MISSED_ITEM_OVERHEAD <= QUO_RANGE_ENTRY_HEADER, "items are not longer");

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

static bool items_contain_key(struct quo_slice items, struct quo_slice key)
{
    struct quo_missed_item item;
    for (size_t at = 0; quo_missed_decode_next_item(items, &at, &item);)
        if (quo_slice_equal(item.key, key))
            return true;
    return false;
}

/* Writes the recent keys of these leaves, each once. Returns false if some leaf has none. */
static bool list_recent_keys(const struct quo_server *server, const struct quo_msg_missed *asked,
                             const uint64_t leaves[QUO_TREE_BRANCHES],
                             uint8_t out[QUO_RECENT_PARTITION_BYTES], size_t *ret_len)
{
    const struct quo_slice recent = quo_recent_keys_of_partition(server, asked->partition);
    uint64_t met[QUO_TREE_BRANCHES] = {0};
    struct quo_missed_item item;
    size_t len = 0;
    for (size_t at = 0; quo_missed_decode_next_item(recent, &at, &item);) {
        const uint32_t leaf = quo_tree_leaf(item.key), branch = leaf / QUO_TREE_LEAVES;
        const uint64_t bit = UINT64_C(1) << leaf % QUO_TREE_LEAVES;
        if ((leaves[branch] & bit) == 0 ||
            quo_request_count_holders(server, item.key) < QUO_MAX(asked->replicas, 1) ||
            ((met[branch] & bit) != 0 && items_contain_key(quo_slice(out, len), item.key)))
            continue;
        met[branch] |= bit;
        len += quo_missed_encode_item(&item, out + len);
    }
    *ret_len = len;
    return memcmp(met, leaves, sizeof met) == 0;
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
        len += quo_missed_encode_item(&item, items + len);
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
                             page.items.len + answer->range.len / READ_SHARE);
    }
    quo_send_missing(server->transport, answer->peer, answer->id, &page);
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
    uint8_t keys[QUO_RECENT_PARTITION_BYTES];
    struct quo_missed_answer *answer = NULL;
    size_t len;
    diff_tree_leaves(server, asked, leaves);
    if (asked->after.len == 0 && list_recent_keys(server, asked, leaves, keys, &len)) {
        quo_send_missing(server->transport, peer, id,
                         &(struct quo_msg_missing){.items = quo_slice(keys, len)});
        return;
    }
    struct quo_msg_missing later = {.more = 1, .wait_ms = CROWDED_MS, .upto = asked->after};
    if (!quo_exchanges_may_work(server))
        later.wait_ms =
            (uint32_t)((server->background->exchanges->rest_us - quo_mono_us(server->env)) / 1000) +
            1;
    else if (server->background->missed.answer_count < QUO_MISSED_ANSWERS_MAX)
        answer = malloc(sizeof *answer);
    if (answer == NULL) {
        quo_send_missing(server->transport, peer, id, &later);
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
    if (answer.status == QUO_OK)
        answer.more = asked.root != quo_trees_root_hash(server, asked.partition, asked.replicas);
    if (answer.more != 0 && asked.leaves.len > 0)
        answer_differing_leaves(server, peer, id, &asked);
    else
        quo_send_missing(server->transport, peer, id, &answer);
}
