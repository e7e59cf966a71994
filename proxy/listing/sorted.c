/* Lists the keys of a namespace in the order of their bytes.
 *
 * Each node that is asked returns the first keys of all its partitions (LIST), or the first names
 * of timelines, counters or sets (NAMES). Only enough nodes for a quorum of every partition are
 * asked (cover.h); if one of them does not answer, all are. Their pages are merged as in a scan:
 * the newest version of each key wins, and the result ends where the shortest page does.
 *
 * Nodes leave out deleted keys, so that these add nothing to a page. A key that only some replicas
 * return may be deleted on the others, so it is read separately. If there are many such keys, or a
 * read disagrees with the page, the nodes are asked again and include deleted keys, for as long as
 * that settles more keys in a round than separate reads would.
 *
 * A deletion also needs the keys whose delete is on too few replicas. Its first round shows what is
 * deleted. If it finds many such keys it asks all nodes, because one node may simply be behind.
 *
 * In a snapshot the nodes are those of its read set, and all of them have to answer. */
#include <stdlib.h>

#include "proxy/collections/rules/timeline.h"
#include "proxy/listing/held.h"
#include "proxy/service/nodes/cover.h"
#include "proxy/service/nodes/survey.h"
#include "proxy/service/scan/scans.h"
#include "proxy/service/snapshots/known.h"
#include "quorate/testpoints.h"

/* The time limit for a page while nodes keep finding more deleted keys than one answer may skip. */
#define SKIPPING_MAX_US 50000u
#define PAUSE_MIN_US UINT64_C(1000)
#define DIGEST_SIZE 16u
#define DIGEST_AT 9u /* In LIST and NAMES, the namespace, its kind and a length come first. */

/* One node's answer in the current round. */
struct node_page {
    struct quo_slice items;
    struct quo_slice last; /* The last key, if `more` is set. */
    size_t at;             /* The offset of the next item. */
    bool is_there, more, has_item;
    struct quo_scan_item item;
};

struct sorted_list;

/* A key that needs its own read, because only some replicas have returned it. */
struct look {
    struct sorted_list *list;
    struct quo_listed_key *key;
};

/* How far the listing has come. */
struct stand {
    struct quo_receipt receipt;
    struct quo_version newest;
    uint32_t count;
    bool has_moved; /* `after` has advanced since the request began. */
    size_t after_len;
    uint8_t after[QUO_KEY_MAX];
};

struct sorted_list {
    struct quo_job job;
    quo_list_fn *answer;
    void *context;
    const struct quo_namespace *ns;
    enum quo_collection collection;
    struct quo_consistency want;
    uint32_t limit, value_max, rounds;
    uint8_t acks;             /* As in struct quo_list_request. */
    bool is_first_try;        /* With `acks`, only this round shows deletes. */
    struct stand now, before; /* the progress now, and before the current round */
    bool is_wide;             /* All nodes are asked. */
    bool shows_deleted;       /* The nodes include deleted keys. */
    bool is_sparse;           /* Many keys are deleted, but few differ. */
    bool has_new_entries;     /* Entries are changing, and nodes refuse until they are stored. */
    bool more;
    bool is_skipping;        /* The round ended where a node stopped skipping deleted keys. */
    enum quo_status refusal; /* a node's refusal in this round, or QUO_OK */
    struct node_page *pages; /* By the node's index in the map. */
    const struct quo_read_set_row *read_set; /* the snapshot's read set, while a round is merged */
    struct quo_listed_key *keys;             /* [limit] */
    struct look looks[QUO_LIST_READS_MAX];
    uint32_t look_count, looks_pending;
    bool is_looking, looks_failed;
    uint8_t look_trips;
    size_t prefix_len;
    uint8_t prefix[QUO_KEY_MAX];
};

static void release(struct quo_job *job)
{
    struct sorted_list *l = QUO_CONTAINER_OF(job, struct sorted_list, job);

    free(l->pages);
    free(l->keys);
}

static bool is_of_snapshot(const struct sorted_list *l)
{
    return !quo_version_is_none(l->want.snapshot);
}

static void finish(struct sorted_list *l, enum quo_verdict verdict, enum quo_status refusal)
{
    l->now.receipt.took_us = quo_job_elapsed_us(&l->job);
    const struct quo_list_answer answer = {
        .verdict = l->now.has_moved ? QUO_VERDICT_FOUND : verdict,
        .refusal = l->now.has_moved ? QUO_OK : refusal,
        .receipt = l->now.receipt,
        .elapsed_us = l->now.receipt.took_us,
        .keys = l->keys,
        .count = l->now.count,
        .newest = l->now.newest,
        .more = l->more,
        .is_sorted = true,
        .after = quo_slice(l->now.after, l->now.after_len),
    };

    quo_list_end(&(struct quo_list_ending){&l->job, l->ns, &l->want, l->value_max, l->keys, answer,
                                           l->answer, l->context});
}

/* Ends the listing because too few nodes are available. Keys found earlier are still returned. */
static void fail(struct sorted_list *l, const bool *nodes, bool have_answered)
{
    const bool is_late = quo_job_elapsed_us(&l->job) >= l->want.timeout_ms * UINT64_C(1000);
    struct quo_receipt failed = {
        .level = l->want.level,
        .n = l->want.n,
        .need = l->want.r,
        .round_trips = l->now.receipt.round_trips,
        .epoch = l->now.receipt.epoch,
    };

    quo_cover_note_shortage(l->job.service, l->ns, l->want.r, nodes, have_answered, &failed);
    if (l->now.has_moved)
        quo_receipt_miss(&l->now.receipt, &failed);
    else
        l->now.receipt = failed;
    if (have_answered && l->refusal != QUO_OK)
        finish(l, QUO_VERDICT_REFUSED, l->refusal);
    else
        finish(l, is_late ? QUO_VERDICT_TIMEOUT : QUO_VERDICT_UNAVAILABLE, QUO_OK);
}

/* Falls back to one reply per partition, if the request allows it. Returns whether the level
 * changed. */
static bool lower_level(struct sorted_list *l)
{
    if (l->want.fallback == 0)
        return false;
    l->want.level = l->now.receipt.level = QUO_LEVEL_EVENTUAL;
    l->want.r = l->now.receipt.need = 1;
    l->want.fallback = 0;
    return true;
}

/* Asking */

/* Pages may be filled by deleted keys, so each further round asks for twice as many. */
static uint16_t count_wanted(const struct sorted_list *l)
{
    const uint32_t share = quo_cover_share(l->job.service, l->ns, l->limit - l->now.count);

    return (uint16_t)QUO_MIN(share << QUO_MIN(l->rounds, 10u), QUO_SCAN_COUNT_MAX);
}

/* Writes each node's own part of the `entries` field: its id and a digest of its entries. */
static void put_digests(const struct sorted_list *l, const uint32_t *nodes, uint32_t count,
                        uint8_t *out)
{
    uint64_t digests[QUO_NODES_MAX];

    quo_cover_digest_entries(l->job.service, l->ns, digests);
    for (uint32_t i = 0; i < count; i++, out += DIGEST_SIZE) {
        quo_put_u64(out, l->job.map->nodes[nodes[i]].replica);
        quo_put_u64(out + 8, digests[nodes[i]]);
    }
}

static void on_survey(void *context, const struct quo_survey_answer *answers, uint32_t count);

/* Encodes a LIST request, which the caller must free. Returns NULL when out of memory. */
static uint8_t *ask_for_keys(const struct sorted_list *l, struct quo_slice entries, size_t *ret_len)
{
    const struct quo_msg_list message = {
        .ns = l->ns->id,
        .kind = (uint8_t)l->ns->kind,
        .entries = entries,
        .value_max = l->value_max,
        .count_max = count_wanted(l),
        .prefix = quo_slice(l->prefix, l->prefix_len),
        .after = quo_slice(l->now.after, l->now.after_len),
    };
    uint8_t *body = malloc(quo_msg_list_size(&message));

    *ret_len = quo_msg_list_size(&message);
    if (body != NULL)
        quo_msg_list_encode(&message, body);
    return body;
}

/* Encodes a NAMES request in the same way. */
static uint8_t *ask_for_names(const struct sorted_list *l, struct quo_slice entries,
                              size_t *ret_len)
{
    const struct quo_msg_names message = {
        .ns = quo_collection_ns(l->ns->id, l->collection),
        .kind = (uint8_t)l->ns->kind,
        .entries = entries,
        .count_max = count_wanted(l),
        .mark = l->collection == QUO_COLLECTION_TIMELINE ? QUO_ENTRY_MARK : 0,
        .prefix = quo_slice(l->prefix, l->prefix_len),
        .after = quo_slice(l->now.after, l->now.after_len),
    };
    uint8_t *body = malloc(quo_msg_names_size(&message));

    *ret_len = quo_msg_names_size(&message);
    if (body != NULL)
        quo_msg_names_encode(&message, body);
    return body;
}

/* Returns how much longer a listing with a fallback may try for the requested level. */
static uint32_t within_left_ms(const struct sorted_list *l)
{
    const uint64_t gone_ms = quo_job_elapsed_us(&l->job) / 1000;

    return gone_ms < l->want.within_ms ? l->want.within_ms - (uint32_t)gone_ms : 0;
}

/* Returns how long to wait for the nodes in this round. */
static uint32_t patience_ms(const struct sorted_list *l)
{
    const uint32_t left_ms = quo_job_left_ms(&l->job), half_ms = (left_ms + 1) / 2;

    if (l->want.fallback != 0)
        return QUO_MIN(within_left_ms(l), half_ms);
    /* Half of the time is saved if other nodes may have to be asked, or a deletion follows. */
    return l->is_wide && l->acks == 0 ? left_ms : half_ms;
}

static bool has_quorum(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    const struct sorted_list *l = context;
    bool nodes[QUO_NODES_MAX] = {false};
    struct quo_msg_listed message;

    for (uint32_t i = 0; i < count; i++)
        nodes[answers[i].node] = answers[i].is_there &&
                                 quo_msg_listed_decode(answers[i].body, &message) == QUO_OK &&
                                 message.status == QUO_OK;
    return quo_cover_count_least(l->job.service, l->ns, l->want.r, nodes) > 0;
}

static enum quo_status survey(struct sorted_list *l, const uint32_t *nodes, uint32_t count)
{
    const bool is_of_keys = l->collection == QUO_COLLECTION_NONE;
    uint8_t digests[QUO_NODES_MAX * DIGEST_SIZE], field[2 * DIGEST_SIZE + 4] = {0};
    const struct quo_slice entries =
        quo_slice(field, sizeof field - (l->shows_deleted ? DIGEST_SIZE : 0));
    const uint32_t timeout_ms = patience_ms(l);
    size_t len;

    put_digests(l, nodes, count, digests);
    /* After the node's own digest comes the time by which it may leave out deleted keys. The
     * timeout is sent too, so that nodes stop when the proxy no longer waits. */
    quo_put_u64(field + DIGEST_SIZE + 8, quo_scan_now_ms(l->job.service, &l->want));
    quo_put_u32(field + entries.len - 4, timeout_ms);
    uint8_t *body = is_of_keys ? ask_for_keys(l, entries, &len) : ask_for_names(l, entries, &len);

    if (body == NULL)
        return QUO_NO_MEMORY;
    const struct quo_survey_question question = {
        .type = is_of_keys ? QUO_MESSAGE_LIST : QUO_MESSAGE_NAMES,
        .answer_type = QUO_MESSAGE_LISTED,
        .body = quo_slice(body, len),
        .node_count = count,
        .nodes = nodes,
        .own = digests,
        .own_size = DIGEST_SIZE,
        .own_from_end = len - DIGEST_AT,
        .timeout_ms = timeout_ms,
        /* A snapshot needs all its nodes, and a deletion wants to see what each one lacks. */
        .can_spare = is_of_snapshot(l) || l->acks > 0 ? NULL : has_quorum,
    };
    const enum quo_status status =
        is_of_snapshot(l)
            ? quo_snapshot_survey(l->job.service, l->want.snapshot, &question, on_survey, l, NULL)
            : quo_service_survey(l->job.service, &question, on_survey, l, NULL);
    free(body);
    return status;
}

static void ask_again(struct sorted_list *l);

static void on_opened(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct sorted_list *l = context;
    const enum quo_status status =
        quo_snapshot_learn(l->job.service, l->want.snapshot, answers, count);

    if (status == QUO_OK)
        ask_again(l);
    else
        finish(l, quo_snapshot_verdict(status), status == QUO_UNAVAILABLE ? QUO_OK : status);
}

/* Marks the nodes that the snapshot's read set counts. Fails as quo_snapshot_plan does. */
static enum quo_status choose_counted(struct sorted_list *l, bool *nodes)
{
    struct quo_plan plan;

    for (uint32_t p = 0; p < l->job.map->partition_count; p++) {
        const enum quo_status status =
            quo_snapshot_plan(l->job.service, &l->read_set[p], l->ns, &plan);
        if (status != QUO_OK)
            return status;
        for (uint8_t i = 0; i < plan.count; i++)
            nodes[plan.peer[i]] = true;
    }
    return QUO_OK;
}

/* Begins a round. The job may be over afterwards, but not if this fails. */
static enum quo_status ask(struct sorted_list *l)
{
    const uint32_t node_count = l->job.map->node_count;
    bool is_asked[QUO_NODES_MAX] = {false};
    uint32_t nodes[QUO_NODES_MAX], count = 0;

    l->more = true; /* This holds if the round fails. */
    if (is_of_snapshot(l)) {
        l->read_set = quo_snapshot_find(l->job.service, l->want.snapshot);
        if (l->read_set == NULL)
            return quo_snapshot_open(l->job.service, l->want.snapshot, quo_job_left_ms(&l->job),
                                     on_opened, l, NULL);
        const enum quo_status status = choose_counted(l, is_asked);
        if (status != QUO_OK) {
            finish(l, QUO_VERDICT_REFUSED, status);
            return QUO_OK;
        }
    } else if (!quo_cover_choose_nodes(l->job.service, l->ns, l->want.r, l->is_wide, is_asked) &&
               (!lower_level(l) ||
                !quo_cover_choose_nodes(l->job.service, l->ns, l->want.r, l->is_wide, is_asked))) {
        fail(l, is_asked, false);
        return QUO_OK;
    }
    for (uint32_t i = 0; i < node_count; i++) {
        if (is_asked[i])
            nodes[count++] = i;
    }
    return survey(l, nodes, count);
}

static void ask_again(struct sorted_list *l)
{
    const enum quo_status status = ask(l);

    if (status != QUO_OK)
        finish(l, QUO_VERDICT_REFUSED, status);
}

/* What the nodes say */

static void next_item(struct node_page *page)
{
    page->has_item = quo_scan_item_next(page->items, &page->at, &page->item);
}

static struct quo_slice last_key(struct quo_slice items)
{
    struct quo_scan_item item = {.key = {.len = 0}};
    size_t at = 0;

    while (quo_scan_item_next(items, &at, &item))
        ;
    return item.key;
}

static void take_page(struct sorted_list *l, const struct quo_survey_answer *answer)
{
    struct node_page *page = &l->pages[answer->node];
    struct quo_msg_listed message;

    *page = (struct node_page){.is_there = false};
    if (!answer->is_there || quo_msg_listed_decode(answer->body, &message) != QUO_OK)
        return;
    l->has_new_entries |= message.status == QUO_WRONG_EPOCH;
    if (message.status == QUO_WRONG_EPOCH)
        quo_cover_align_entries(l->job.service, l->ns, answer->node, message.entries);
    else if (quo_status_on_wire(message.status) && message.status != QUO_OK)
        l->refusal = (enum quo_status)message.status;
    if (message.status != QUO_OK || (message.more != 0 && message.items.len == 0) ||
        !quo_scan_items_check(message.items, quo_slice(l->prefix, l->prefix_len),
                              quo_slice(l->now.after, l->now.after_len)))
        return;
    page->is_there = true;
    page->items = message.items;
    page->more = message.more != 0;
    next_item(page);
    if (page->more)
        page->last = last_key(message.items);
}

/* Merging */

/* Returns the last key that all pages cover, or an empty slice if they all reach the end. */
static struct quo_slice find_end(const struct sorted_list *l)
{
    struct quo_slice end = {NULL, 0};

    for (uint32_t i = 0; i < l->job.map->node_count; i++) {
        const struct node_page *page = &l->pages[i];
        if (page->is_there && page->more &&
            (end.len == 0 || quo_scan_key_compare(page->last, end) < 0))
            end = page->last;
    }
    return end;
}

/* Finds the smallest key that any page shows next, in its newest version. Returns false when all
 * pages are used up. */
static bool find_next(const struct sorted_list *l, struct quo_scan_item *ret)
{
    bool found = false;

    for (uint32_t i = 0; i < l->job.map->node_count; i++) {
        const struct node_page *page = &l->pages[i];
        const int order = !page->has_item ? 1
                          : !found        ? -1
                                          : quo_scan_key_compare(page->item.key, ret->key);
        if (order < 0 || (order == 0 && quo_version_compare(page->item.version, ret->version) > 0))
            *ret = page->item;
        found = found || page->has_item;
    }
    return found;
}

/* Among the replicas of a key's partition, `there` has those that answered, `showing` those that
 * returned the key, and `holders` those that returned its newest version. */
struct shown {
    struct quo_plan plan;
    uint16_t partition;
    quo_members there, showing, holders;
};

static uint16_t partition_of(const struct sorted_list *l, struct quo_slice key)
{
    const struct quo_map *map = l->job.map;
    uint8_t prefix[2 + QUO_COLLECTION_NAME_MAX];

    if (l->collection == QUO_COLLECTION_NONE)
        return quo_map_partition(map, l->ns->id, key);
    return quo_map_partition(map, quo_collection_ns(l->ns->id, l->collection),
                             quo_slice(prefix, quo_collection_prefix(key, prefix)));
}

/* Notes in *ret which replicas show the key, and then moves past it on all pages. */
static void pass(struct sorted_list *l, const struct quo_scan_item *item, struct shown *ret)
{
    struct quo_service *service = l->job.service;

    ret->partition = partition_of(l, item->key);
    if (l->read_set == NULL ||
        quo_snapshot_plan(service, &l->read_set[ret->partition], l->ns, &ret->plan) != QUO_OK)
        quo_plan_init(&ret->plan, quo_service_replicas(service, ret->partition), l->ns);
    ret->there = ret->showing = ret->holders = 0;
    for (uint8_t i = 0; i < ret->plan.count; i++) {
        const int node = quo_liveness_find(l->job.liveness, ret->plan.replica[i]);
        const struct node_page *page = node >= 0 ? &l->pages[node] : NULL;
        if (page == NULL || !page->is_there)
            continue;
        ret->there |= QUO_MEMBER(i);
        if (!page->has_item || !quo_slice_equal(page->item.key, item->key))
            continue;
        ret->showing |= QUO_MEMBER(i);
        if (quo_version_equal(page->item.version, item->version))
            ret->holders |= QUO_MEMBER(i);
    }
    const struct quo_slice key = item->key;
    for (uint32_t i = 0; i < l->job.map->node_count; i++) {
        if (l->pages[i].has_item && quo_slice_equal(l->pages[i].item.key, key))
            next_item(&l->pages[i]);
    }
}

/* The page's receipt may claim only what is true of every key in it. */
static void note_holders(struct sorted_list *l, const struct shown *shown)
{
    struct quo_receipt *receipt = &l->now.receipt;

    receipt->acks = receipt->disk = QUO_MIN(receipt->acks, quo_members_count(shown->holders));
    receipt->stable &=
        quo_tally_would_win(shown->plan.sets, shown->holders, shown->plan.ws) == QUO_VOTE_WON;
}

static void stand_after(struct sorted_list *l, struct quo_slice key)
{
    memcpy(l->now.after, key.data, key.len);
    l->now.after_len = key.len;
    l->now.has_moved = true;
}

/* Returns whether the item is sure to agree with a read of its key. It is not if some replica has
 * left the key out, which may mean that it has a newer delete. */
static bool is_certain(const struct sorted_list *l, const struct shown *shown, bool is_live)
{
    if (l->collection != QUO_COLLECTION_NONE)
        return is_live && shown->holders == shown->there;
    return !is_live || l->shows_deleted || shown->showing == shown->there ||
           QUO_MUTANT(KEY_OF_ONE_REPLICA);
}

/* Returns whether the item is a delete that fewer than `acks` replicas are known to have. While
 * nodes leave out deletes, only a replica that shows an older version proves that. The dummy delete
 * with which a node may end a page has time 0, and never counts. */
static bool is_half_deleted(const struct sorted_list *l, const struct shown *shown,
                            const struct quo_scan_item *item)
{
    return l->acks > 0 && quo_version_ms(item->version) > 0 &&
           (l->shows_deleted || shown->showing != shown->holders) &&
           quo_tally_would_win(shown->plan.sets, shown->holders, l->acks) != QUO_VOTE_WON;
}

/* Requests repair of a key whose replicas differ. The caller leaves out keys that differ only
 * because a replica has dropped a delete. */
static void repair(struct sorted_list *l, const struct shown *shown, struct quo_slice key)
{
    if (l->collection != QUO_COLLECTION_NONE || shown->holders == shown->there || is_of_snapshot(l))
        return;
    quo_count(&l->job.stats->scan_differences, 1);
    quo_scan_repair_key(l->job.service, l->ns, QUO_COLLECTION_NONE, shown->partition, key);
}

/* Takes the keys in the range that all pages cover, up to the limit. `out` has room for them. */
static void merge_pages(struct sorted_list *l, uint8_t *out)
{
    const uint64_t now_ms = quo_scan_now_ms(l->job.service, &l->want);
    const struct quo_slice end = find_end(l);
    struct quo_scan_item item = {.flags = 0};
    struct shown shown;
    uint32_t open = 0, differing = 0, deleted = 0;

    l->more = end.len > 0;
    l->is_skipping = false;
    while (find_next(l, &item) && (end.len == 0 || quo_scan_key_compare(item.key, end) <= 0)) {
        if (l->now.count == l->limit || (l->is_sparse && open == QUO_LIST_READS_MAX)) {
            l->more = true;
            return;
        }
        pass(l, &item, &shown);
        quo_job_observe(&l->job, item.version);
        l->now.newest = quo_version_max(l->now.newest, item.version);
        stand_after(l, item.key);
        const bool is_held = (item.flags & QUO_RECORD_INTENT) != 0;
        const bool is_live = quo_scan_item_may_be_live(&item, now_ms);
        const bool is_open = !is_held && !is_certain(l, &shown, is_live);
        l->is_skipping = !is_live && !l->shows_deleted;
        open += is_open;
        differing += shown.holders != shown.there;
        deleted += !is_live;
        if (!is_live && !is_open && !is_half_deleted(l, &shown, &item))
            continue;
        if (!is_open)
            note_holders(l, &shown);
        repair(l, &shown, item.key);
        struct quo_listed_key *key = &l->keys[l->now.count++];
        *key = (struct quo_listed_key){
            .changed = item.changed,
            .value_len = item.value_len,
            .expires_ms = item.expires_ms,
            .is_open = is_open,
            .is_held = is_held,
            .is_deleted = !is_live && !is_open,
        };
        key->key = quo_slice_put(&out, item.key);
        key->record = quo_slice_put(&out, item.record);
    }
    if (l->shows_deleted && l->collection == QUO_COLLECTION_NONE && l->acks == 0)
        l->is_sparse = differing < QUO_LIST_READS_MAX && deleted > differing;
}

static uint8_t *make_block(struct sorted_list *l)
{
    size_t size = 0;

    for (uint32_t i = 0; i < l->job.map->node_count; i++)
        size += l->pages[i].is_there ? l->pages[i].items.len : 0;
    return quo_job_alloc(&l->job, size);
}

/* Rounds */

/* Returns the last usable answer that arrived before `turn`, or NULL if there is none. */
static const struct quo_survey_answer *find_last(const struct sorted_list *l,
                                                 const struct quo_survey_answer *answers,
                                                 uint32_t count, uint32_t turn)
{
    const struct quo_survey_answer *last = NULL;

    for (uint32_t i = 0; i < count; i++) {
        if (l->pages[answers[i].node].is_there && answers[i].turn < turn &&
            (last == NULL || answers[i].turn > last->turn))
            last = &answers[i];
    }
    return last;
}

/* Adds to the receipt the nodes that answered, up to its number of replies, and those that did not
 * answer. */
static void name_nodes(struct sorted_list *l, const struct quo_survey_answer *answers,
                       uint32_t count)
{
    struct quo_receipt *receipt = &l->now.receipt;
    const struct quo_survey_answer *last;
    uint8_t left = receipt->replies, missing = 0;

    for (uint32_t turn = UINT32_MAX;
         left > 0 && (last = find_last(l, answers, count, turn)) != NULL; turn = last->turn) {
        receipt->peer[--left] = (uint16_t)last->node;
        receipt->answered[left] = l->job.map->nodes[last->node].replica;
    }
    for (uint32_t i = 0; i < count && missing < QUO_MEMBERS_MAX; i++) {
        if (answers[i].is_there)
            continue;
        receipt->is_down[missing] = !l->job.liveness->peers[answers[i].node].up;
        receipt->missing[missing++] = (uint16_t)answers[i].node;
        receipt->missing_count = missing;
    }
}

/* Marks in `nodes` those that have answered. Returns whether they form a quorum of every
 * partition. */
static bool note_round(struct sorted_list *l, const struct quo_survey_answer *answers,
                       uint32_t count, bool *nodes)
{
    struct quo_receipt *receipt = &l->now.receipt;
    uint32_t there = 0;

    for (uint32_t i = 0; i < l->job.map->node_count; i++)
        there += nodes[i] = l->pages[i].is_there;
    const uint8_t least = !is_of_snapshot(l)
                              ? quo_cover_count_least(l->job.service, l->ns, l->want.r, nodes)
                          : there == count ? (uint8_t)QUO_MIN(l->want.r, count)
                                           : 0;
    quo_receipt_count(&receipt->round_trips, 1);
    if (least > 0)
        receipt->replies = least;
    name_nodes(l, answers, count);
    return least > 0;
}

/* The client can request the next page itself. No round starts after half the timeout, so that the
 * last one has time to finish. */
static bool has_done_enough(const struct sorted_list *l)
{
    return !l->more || l->now.count == l->limit || !l->job.is_wanted ||
           l->rounds >= QUO_SCAN_ROUNDS_MAX ||
           (l->is_skipping && quo_job_elapsed_us(&l->job) >= SKIPPING_MAX_US) ||
           quo_job_elapsed_us(&l->job) >= l->want.timeout_ms * UINT64_C(500);
}

static void go_on(struct sorted_list *l)
{
    l->rounds++;
    l->shows_deleted &= !l->is_first_try && !l->is_sparse;
    l->is_first_try = false;
    if (has_done_enough(l))
        finish(l, QUO_VERDICT_FOUND, QUO_OK);
    else
        ask_again(l);
}

/* Keys that not all replicas show */

/* Removes the keys of this round that their own reads have found to be deleted. */
static void drop_deleted(struct sorted_list *l)
{
    uint32_t kept = l->before.count;

    for (uint32_t i = kept; i < l->now.count; i++) {
        if (!l->keys[i].is_open)
            l->keys[kept++] = l->keys[i];
    }
    l->now.count = kept;
}

/* Returns whether the round has found many deletes on too few replicas, which the nodes that were
 * not asked may have. Otherwise a deletion would send the same deletes for ever while one node
 * takes no writes. */
static bool must_ask_all(const struct sorted_list *l)
{
    uint32_t count = 0;

    for (uint32_t i = l->before.count; i < l->now.count; i++)
        count += l->keys[i].is_deleted;
    return !l->is_wide && count > QUO_LIST_READS_MAX;
}

/* Repeats or completes the round, once all separate reads of its keys have ended. */
static void judge(struct sorted_list *l)
{
    if (l->looks_failed || must_ask_all(l)) {
        l->is_wide |= must_ask_all(l);
        l->now = l->before;
        l->shows_deleted = true;
        ask_again(l);
        return;
    }
    quo_receipt_count(&l->now.receipt.round_trips, l->look_trips);
    drop_deleted(l);
    go_on(l);
}

static void on_look(void *context, const struct quo_response *response)
{
    const struct look *look = context;
    struct sorted_list *l = look->list;
    struct quo_receipt *receipt = &l->now.receipt;
    const bool is_there = response->verdict == QUO_VERDICT_FOUND &&
                          quo_version_equal(response->record.changed, look->key->changed);

    if (is_there) {
        look->key->is_open = false;
        receipt->acks = QUO_MIN(receipt->acks, response->receipt.acks);
        receipt->disk = QUO_MIN(receipt->disk, response->receipt.disk);
        receipt->stable &= response->receipt.stable;
    }
    if (response->verdict == QUO_VERDICT_ABSENT && l->acks > 0 &&
        (!response->receipt.stable || response->receipt.disk < l->acks)) {
        look->key->is_open = false;
        look->key->is_deleted = true;
    }
    l->look_trips = QUO_MAX(l->look_trips, response->receipt.round_trips);
    /* If the read failed or found another version, the nodes are asked again. */
    l->looks_failed |= !is_there && response->verdict != QUO_VERDICT_ABSENT;
    l->looks_pending--;
    if (l->looks_pending == 0 && !l->is_looking)
        judge(l);
}

static void look_at(struct sorted_list *l, struct look *look)
{
    struct quo_request request = {
        .type = QUO_REQUEST_GET,
        .ns = l->ns,
        .key = look->key->key,
        .consistency = l->want,
    };
    quo_ticket ticket;

    /* Half of the time is saved, in case the nodes must be asked again. */
    request.consistency.timeout_ms =
        QUO_MAX((quo_job_left_ms(&l->job) + 1) / 2, QUO_TIMEOUT_MIN_MS);
    l->looks_pending++;
    if (quo_service_submit(l->job.service, &request, on_look, look, &ticket) != QUO_OK) {
        l->looks_pending--;
        l->looks_failed = true;
    }
}

/* Reads each key of this round whose existence is still open. */
static void look(struct sorted_list *l)
{
    l->look_count = 0;
    l->looks_failed = false;
    l->look_trips = 0;
    for (uint32_t i = l->before.count; i < l->now.count && !l->looks_failed; i++) {
        if (!l->keys[i].is_open)
            continue;
        l->looks_failed = l->look_count == QUO_LIST_READS_MAX;
        if (!l->looks_failed)
            l->looks[l->look_count++] = (struct look){l, &l->keys[i]};
    }
    l->is_looking = true;
    for (uint32_t i = 0; i < l->look_count && !l->looks_failed; i++)
        look_at(l, &l->looks[i]);
    l->is_looking = false;
    if (l->looks_pending == 0)
        judge(l);
}

static void wake_listing(struct quo_sleeper *sleeper)
{
    ask_again(QUO_CONTAINER_OF(sleeper, struct sorted_list, job.sleeper));
}

/* Goes on after a round in which only `nodes` have answered, which are too few. Each pause lasts as
 * long as the listing has taken so far. */
static void retry_round(struct sorted_list *l, const bool *nodes)
{
    const uint64_t elapsed_us = quo_job_elapsed_us(&l->job);

    l->more = true;
    if (!l->is_wide) {
        l->is_wide = true;
        ask_again(l);
    } else if (l->has_new_entries && l->job.is_wanted &&
               elapsed_us < l->want.timeout_ms * UINT64_C(400)) {
        quo_job_sleep(&l->job, quo_mono_us(l->job.env) + QUO_MAX(elapsed_us, PAUSE_MIN_US),
                      wake_listing);
    } else {
        fail(l, nodes, true);
    }
}

static void on_survey(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct sorted_list *l = context;
    bool nodes[QUO_NODES_MAX] = {false};

    if (is_of_snapshot(l) &&
        (l->read_set = quo_snapshot_find(l->job.service, l->want.snapshot)) == NULL) {
        ask_again(l);
        return;
    }
    l->refusal = QUO_OK;
    /* The map may have gained nodes since the last round. */
    free(l->pages);
    if ((l->pages = calloc(l->job.map->node_count, sizeof *l->pages)) == NULL) {
        finish(l, QUO_VERDICT_REFUSED, QUO_NO_MEMORY);
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        take_page(l, &answers[i]);
    bool is_enough = note_round(l, answers, count, nodes);
    if (!is_enough && (l->is_wide || within_left_ms(l) == 0) && lower_level(l)) {
        l->now.receipt.round_trips--; /* The round was already counted. */
        is_enough = note_round(l, answers, count, nodes);
    }
    if (!is_enough) {
        retry_round(l, nodes);
        return;
    }
    uint8_t *block = make_block(l);
    if (block == NULL) {
        l->more = true;
        finish(l, QUO_VERDICT_REFUSED, QUO_BUSY);
        return;
    }
    l->before = l->now;
    merge_pages(l, block);
    if (l->collection == QUO_COLLECTION_NONE)
        look(l);
    else
        go_on(l);
}

/* Interface */

enum quo_status quo_service_list_sorted(struct quo_service *service,
                                        const struct quo_list_request *request, uint32_t value_max,
                                        quo_list_fn *answer, void *context,
                                        struct quo_job **ret_job)
{
    struct quo_job *job = NULL;
    enum quo_status status =
        quo_job_new(service, sizeof(struct sorted_list), 0, request->consistency.timeout_ms, &job);

    if (status != QUO_OK)
        return status;
    struct sorted_list *l = QUO_CONTAINER_OF(job, struct sorted_list, job);
    job->release = release;
    l->answer = answer;
    l->context = context;
    l->ns = request->ns;
    l->collection = request->collection;
    l->want = request->consistency;
    l->limit = request->limit;
    l->value_max = value_max;
    l->is_wide = is_of_snapshot(l);
    l->acks = request->acks;
    l->is_first_try = l->acks > 0;
    l->shows_deleted = l->collection != QUO_COLLECTION_NONE || l->is_first_try;
    l->now.receipt = (struct quo_receipt){
        .level = l->want.level,
        .n = l->want.n,
        .need = l->want.r,
        .acks = l->want.r,
        .disk = l->want.r,
        .epoch = job->map->epoch,
        .stable = l->want.r >= l->ns->ws,
    };
    l->prefix_len = quo_slice_copy(l->prefix, request->prefix).len;
    l->now.after_len = quo_slice_copy(l->now.after, request->after).len;
    l->keys = calloc(l->limit, sizeof *l->keys);
    quo_job_begin(job, ret_job);
    if (l->keys == NULL)
        return quo_job_begun(ret_job, QUO_NO_MEMORY);
    return quo_job_begun(ret_job, ask(l));
}
