#include "storage-node/background/copy.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "storage-node/background/internal.h"

#define OURS_BYTES_MAX (1024u * 1024)
#define SMALL_RECORD_BYTES (16u * 1024)
#define ANSWER_US (QUO_EXCHANGE_TIMEOUT_MS * UINT64_C(1000))

/* Beginning and ending */

void quo_copy_add_peer(struct quo_copy *copy, uint64_t replica)
{
    copy->sides[copy->side_count++] = (struct quo_copy_side){
        .copy = copy, .replica = replica, .peer = quo_exchanges_peer(copy->server, replica)};
}

void quo_copy_begin_page(struct quo_copy *copy, struct quo_slice lo, struct quo_slice limit)
{
    QUO_REQUIRE(!copy->ranging);
    memmove(copy->lo, lo.data, lo.len);
    copy->lo_len = lo.len;
    copy->hi_len = quo_partition_end_key(copy->partition, copy->hi);
    if (limit.len > 0 && quo_storage_key_compare(limit, quo_copy_page_hi(copy)) < 0) {
        memcpy(copy->hi, limit.data, limit.len);
        copy->hi_len = limit.len;
    }
    copy->keys_end = &copy->keys;
    copy->window = QUO_MAX(copy->window, QUO_EXCHANGE_WINDOW_MIN);
    copy->step = QUO_COPY_ASK;
}

static void free_peer_key_lists(struct quo_copy *copy)
{
    for (uint32_t i = 0; i < copy->side_count; i++) {
        quo_ask_end_question(copy->server, &copy->sides[i].question);
        free(copy->sides[i].keys);
        copy->sides[i].keys = NULL;
        copy->sides[i].len = copy->sides[i].at = 0;
    }
}

void quo_copy_stop(struct quo_copy *copy)
{
    free_peer_key_lists(copy);
    copy->side_count = copy->window = 0;
    for (size_t i = 0; i < QUO_EXCHANGE_WINDOW; i++)
        if (copy->copying[i].key != NULL)
            quo_copy_finish_key(&copy->copying[i]);
    QUO_CHAIN_FREE(copy->keys);
    copy->step = QUO_COPY_REST;
}

/* Judging */

bool quo_copy_peer_has_key(const struct quo_copy_side *side, struct quo_slice key,
                           struct quo_listed *ret)
{
    size_t at = side->at;
    return quo_listed_next(quo_slice(side->keys, side->len), &at, ret) &&
           quo_slice_equal(ret->key, key);
}

/* Finds the next key that any replica holds, including this node. Returns false at the page's
 * end. */
static bool find_lowest_next_key(const struct quo_copy *copy, const struct quo_range_entry *ours,
                                 struct quo_slice *ret)
{
    struct quo_listed listed;
    struct quo_slice next = ours != NULL ? ours->key : quo_copy_page_hi(copy);
    for (uint32_t i = 0; i < copy->side_count; i++) {
        size_t at = copy->sides[i].at;
        if (quo_listed_next(quo_slice(copy->sides[i].keys, copy->sides[i].len), &at, &listed) &&
            quo_storage_key_compare(listed.key, next) < 0)
            next = listed.key;
    }
    *ret = next;
    return next.data != copy->hi;
}

/* Moves the lists past all keys before this one, and past itself if `also`. */
static void advance_peer_lists_to(struct quo_copy *copy, struct quo_slice key, bool also)
{
    struct quo_listed listed;
    for (uint32_t i = 0; i < copy->side_count; i++) {
        struct quo_copy_side *side = &copy->sides[i];
        for (size_t at = side->at;
             quo_listed_next(quo_slice(side->keys, side->len), &at, &listed) &&
             quo_storage_key_compare(listed.key, key) < (also ? 1 : 0);)
            side->at = at;
    }
}

static void compare_keys_of_page(struct quo_copy *copy)
{
    struct quo_range_entry entry;
    struct quo_slice key;
    size_t at = 0;
    bool more = quo_range_next(&copy->range, &at, &entry);
    advance_peer_lists_to(copy, quo_copy_page_lo(copy), false);
    while (find_lowest_next_key(copy, more ? &entry : NULL, &key)) {
        const bool is_held = more && quo_slice_equal(key, entry.key);
        copy->rules->judge(copy, key, is_held ? &entry : NULL);
        advance_peer_lists_to(copy, key, true);
        if (is_held)
            more = quo_range_next(&copy->range, &at, &entry);
    }
}

bool quo_copy_queue_key(struct quo_copy *copy, struct quo_slice key, int what, uint32_t peer,
                        struct quo_version version)
{
    struct quo_copy_key *noted = malloc(sizeof *noted + key.len);
    if (noted == NULL)
        return false;
    *noted = (struct quo_copy_key){.what = what, .peer = peer, .version = version, .len = key.len};
    memcpy(noted->bytes, key.data, key.len);
    *copy->keys_end = noted;
    copy->keys_end = &noted->next;
    return true;
}

/* A page */

/* Ends the page after this key, because a replica's list or our own read stops there. */
static void truncate_page_after(struct quo_copy *copy, struct quo_slice last)
{
    memcpy(copy->hi, last.data, last.len);
    copy->hi[last.len] = 0;
    copy->hi_len = last.len + 1;
}

static void on_local_keys_read(struct quo_load *load)
{
    struct quo_copy *copy = load->context;
    const bool is_wanted = copy->step == QUO_COPY_READ, is_read = load->status == QUO_OK;
    struct quo_range_entry entry;
    copy->ranging = false;
    if (load->status == QUO_IO_ERROR)
        quo_count(&copy->server->stats.io_errors, 1);
    if (is_wanted && is_read) {
        for (size_t at = 0; copy->range.more && quo_range_next(&copy->range, &at, &entry);)
            if (at == copy->range.len)
                truncate_page_after(copy, entry.key);
        copy->step = QUO_COPY_KEYS;
        compare_keys_of_page(copy);
        free_peer_key_lists(copy);
    }
    copy->server->store->ops->range_release(copy->server->store, &copy->range);
    if (is_wanted && !is_read)
        copy->rules->give_up(copy);
}

/* Reads our own keys once no replica's answer is outstanding. */
static void read_own_keys_if_all_answered(struct quo_copy *copy)
{
    struct quo_store *store = copy->server->store;
    for (uint32_t i = 0; i < copy->side_count; i++)
        if (copy->sides[i].question.waits > 0)
            return;
    if (!copy->rules->may_judge(copy)) {
        copy->rules->give_up(copy);
        return;
    }
    copy->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = on_local_keys_read, .context = copy},
        .lo = quo_copy_page_lo(copy),
        .hi = quo_copy_page_hi(copy),
        .count_max = QUO_LEAF_SCAN_MAX,
        .bytes_max = OURS_BYTES_MAX,
        .value_max = QUO_LISTED_HEAD,
    };
    copy->step = QUO_COPY_READ;
    copy->ranging = true;
    store->ops->range(store, &copy->range);
}

/* Checks that all keys belong to this partition, and that the page makes progress. */
static bool is_valid_key_page(const struct quo_copy *copy, const struct quo_msg_leaf_keys *page)
{
    struct quo_listed listed;
    size_t at = 0;
    while (quo_listed_next(page->keys, &at, &listed))
        if (quo_get_u16(listed.key.data) != copy->partition)
            return false;
    return at == page->keys.len &&
           (page->upto.len == 0 ||
            quo_storage_key_compare(page->upto, quo_copy_page_lo(copy)) >= 0);
}

static void store_peer_key_list(struct quo_copy_side *side, const struct quo_msg_leaf_keys *page)
{
    struct quo_copy *copy = side->copy;
    if (page->status == QUO_WRONG_EPOCH)
        quo_ask_adopt_map_entry_if_newer(copy->server, copy->partition, page->entry);
    if (page->status != QUO_OK || !is_valid_key_page(copy, page) ||
        (side->keys = malloc(page->keys.len + 1)) == NULL)
        return;
    side->len = quo_slice_copy(side->keys, page->keys).len;
    side->at = 0;
    if (page->upto.len > 0 && quo_storage_key_compare(page->upto, quo_copy_page_hi(copy)) < 0)
        truncate_page_after(copy, page->upto);
}

static void on_peer_key_list(struct quo_server *server, struct quo_question *question,
                             const struct quo_peer_answer *answer)
{
    struct quo_copy_side *side = QUO_CONTAINER_OF(question, struct quo_copy_side, question);
    struct quo_msg_leaf_keys page;
    (void)server;
    if (answer->type == QUO_MESSAGE_LEAF_KEYS &&
        quo_msg_leaf_keys_decode(answer->body, &page) == QUO_OK)
        store_peer_key_list(side, &page);
    read_own_keys_if_all_answered(side->copy);
}

/* Writes the highest possible key below `lo`, or an empty key at the start of the partition. */
static struct quo_slice highest_key_below(struct quo_slice lo, uint8_t out[QUO_STORAGE_KEY_MAX])
{
    size_t len = QUO_MIN(lo.len, (size_t)QUO_STORAGE_KEY_MAX);
    if (lo.len <= QUO_STORAGE_KEY_PREFIX)
        return quo_slice(out, 0);
    memcpy(out, lo.data, len);
    if (lo.data[lo.len - 1] == 0)
        return quo_slice(out, lo.len - 1);
    out[len - 1]--;
    memset(out + len, 0xff, QUO_STORAGE_KEY_MAX - len);
    return quo_slice(out, QUO_STORAGE_KEY_MAX);
}

static void ask_peers_for_key_lists(struct quo_copy *copy)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX], leaves[QUO_LEAF_BITS_MAX], after[QUO_STORAGE_KEY_MAX];
    const struct quo_msg_leaf message = {
        .partition = (uint16_t)copy->partition,
        .entry = quo_entry_encode_to_slice(&copy->entry, entry),
        .replicas = copy->replicas,
        .leaves = quo_slice(leaves, sizeof leaves),
        .after = highest_key_below(quo_copy_page_lo(copy), after),
    };
    for (size_t i = 0; i < QUO_TREE_BRANCHES; i++)
        quo_put_u64(leaves + 8 * i, copy->leaves != NULL ? copy->leaves[i] : UINT64_MAX);
    copy->step = QUO_COPY_WAIT;
    for (uint32_t i = 0; i < copy->side_count; i++) {
        struct quo_copy_side *side = &copy->sides[i];
        const uint64_t id = quo_ask_begin_question(copy->server, &side->question, copy->rules->part,
                                                   on_peer_key_list, ANSWER_US);
        if (side->peer < 0 ||
            !QUO_EXCHANGES_SEND(copy->server, (uint64_t)side->peer, id, leaf, &message))
            quo_ask_end_question(copy->server, &side->question);
    }
    read_own_keys_if_all_answered(copy);
}

/* Keys */

uint64_t quo_copy_begin_question(struct quo_copying *copying, quo_answered_fn *answered)
{
    struct quo_copy *copy = copying->copy;
    return quo_ask_begin_question(copy->server, &copying->question, copy->rules->part, answered,
                                  ANSWER_US);
}

bool quo_copy_send_record_query(struct quo_server *server, uint32_t peer, uint64_t id,
                                const struct quo_entry *entry, struct quo_slice key)
{
    const struct quo_namespace *ns = quo_request_namespace(server, quo_get_u32(key.data + 2));
    uint8_t carried[QUO_ENTRY_SIZE_MAX];
    const struct quo_msg_query message = {
        .partition = quo_get_u16(key.data),
        .ns = quo_get_u32(key.data + 2),
        .kind = ns != NULL ? (uint8_t)ns->kind : 0,
        .entry = quo_entry_encode_to_slice(entry, carried),
        .value_max = QUO_RECORD_MAX,
        .key = quo_user_key(key),
    };
    return ns != NULL && QUO_EXCHANGES_SEND(server, peer, id, query, &message);
}

bool quo_copy_fetch_record(struct quo_copying *copying, quo_answered_fn *answered)
{
    const struct quo_copy *copy = copying->copy;
    return quo_copy_send_record_query(copy->server, copying->key->peer,
                                      quo_copy_begin_question(copying, answered), &copy->entry,
                                      quo_copying_storage_key(copying));
}

/* The size of a record is known only when it has come, and many large ones at once would not fit
 * into an outbox. */
void quo_copy_adjust_window(struct quo_copy *copy, size_t record_len)
{
    copy->window = record_len > SMALL_RECORD_BYTES ? QUO_EXCHANGE_WINDOW_MIN
                                                   : QUO_MIN(copy->window + 1, QUO_EXCHANGE_WINDOW);
}

void quo_copy_finish_key(struct quo_copying *copying)
{
    quo_ask_end_question(copying->copy->server, &copying->question);
    free(copying->key);
    copying->key = NULL;
    copying->copy->copying_count--;
}

static void start_copying_next_key(struct quo_copy *copy)
{
    struct quo_copying *copying = copy->copying;
    while (copying->key != NULL)
        copying++;
    copying->copy = copy;
    copying->key = copy->keys;
    copy->keys = copy->keys->next;
    copy->copying_count++;
    copy->rules->start_key(copying);
}

/* Returns whether something could be sent, if the rate allows it. */
static bool has_request_to_send(const struct quo_copy *copy)
{
    return copy->step == QUO_COPY_ASK || (copy->step == QUO_COPY_KEYS && copy->keys != NULL &&
                                          copy->copying_count < copy->window);
}

void quo_copy_continue_page(struct quo_copy *copy)
{
    if (copy->step == QUO_COPY_ASK && quo_exchanges_may_work(copy->server))
        ask_peers_for_key_lists(copy);
    while (copy->step == QUO_COPY_KEYS && has_request_to_send(copy) &&
           quo_exchanges_may_work(copy->server))
        start_copying_next_key(copy);
    if (copy->step == QUO_COPY_KEYS && copy->keys == NULL && copy->copying_count == 0)
        copy->rules->end_page(copy);
}

uint64_t quo_copy_deadline(const struct quo_copy *copy)
{
    return has_request_to_send(copy) ? copy->server->background->exchanges->rest_us : UINT64_MAX;
}
