/* A listing scans a window of partitions at once. The first window is one partition, and it doubles
 * for as long as partitions do not fill the page: few keys are found quickly, and many are not read
 * in vain. Between regions, or with many partitions, that takes too long, so a namespace that seems
 * to have few keys is first listed in key order, which takes one round trip. */
#include "proxy/listing/list.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "proxy/listing/held.h"
#include "quorate/testpoints.h"

/* From this round trip on, a walk through all partitions takes a noticeable time. */
#define FAR_US 5000u
/* Scanning this many partitions costs about as much as the longest sorted page. */
#define LONG_WALK 64u

/* One partition's keys: encoded items (scan.h), as they came. */
struct block {
    struct block *next;
    size_t len;
    uint8_t bytes[];
};

struct list;

/* A partition of the window. */
struct part {
    struct list *list;
    enum quo_verdict verdict;
    enum quo_status refusal;
    struct quo_receipt receipt;
    struct quo_version newest;
    struct block *block; /* NULL: nothing was found */
    bool more;
    size_t upto_len;
    uint8_t upto[QUO_KEY_MAX];
};

struct list {
    struct quo_job job;
    quo_list_fn *answer;
    void *context;
    const struct quo_namespace *ns;
    struct quo_consistency want;
    uint32_t limit, count, value_max;
    uint32_t unproven; /* So many of the keys still need a read of their own. */
    size_t bytes;      /* of the keys and records that were taken */
    enum quo_verdict verdict;
    enum quo_status refusal;
    struct quo_receipt receipt;
    struct quo_version newest;
    bool has_tried_sorted;
    bool has_begun; /* something of the namespace is behind it */

    uint32_t first, end; /* the partitions to list: `end` is not among them */
    uint32_t partition;  /* where the next window begins */
    uint32_t window, pending;
    struct part *parts; /* [QUO_LIST_WINDOW] */

    struct quo_listed_key *keys; /* [limit] */
    struct block *blocks;        /* that they are in */
    size_t prefix_len, after_len;
    uint8_t prefix[QUO_KEY_MAX], after[QUO_KEY_MAX];
};

static void release(struct quo_job *job)
{
    struct list *l = QUO_CONTAINER_OF(job, struct list, job);

    for (uint32_t i = 0; l->parts != NULL && i < QUO_LIST_WINDOW; i++)
        QUO_CHAIN_FREE(l->parts[i].block);
    QUO_CHAIN_FREE(l->blocks);
    free(l->parts);
    free(l->keys);
}

static void finish(struct list *l)
{
    const struct quo_list_answer answer = {
        .verdict = l->verdict,
        .refusal = l->refusal,
        .receipt = l->receipt,
        .elapsed_us = quo_job_elapsed_us(&l->job),
        .keys = l->keys,
        .count = l->count,
        .newest = l->newest,
        .more = l->partition < l->end,
        .partition = (uint16_t)l->partition,
        .after = quo_slice(l->after, l->after_len),
    };

    quo_list_read_intent_keys_and_answer(&(struct quo_list_ending){
        &l->job, l->ns, &l->want, l->value_max, l->keys, answer, l->answer, l->context});
}

/* What came of a partition */

/* Takes memory for what a job finds while it is under way. */
static struct block *make_block(struct list *l, size_t len)
{
    struct block *block = len <= quo_job_room(&l->job) ? malloc(sizeof *block + len) : NULL;

    if (block == NULL)
        return NULL;
    *block = (struct block){.len = len};
    (void)quo_job_hold(&l->job, len);
    return block;
}

static bool keep_items(struct part *part, const struct quo_scan_answer *page)
{
    size_t len = 0;

    for (uint32_t i = 0; i < page->count; i++)
        len += quo_scan_item_size(&page->items[i]);
    if (len == 0)
        return true;
    part->block = make_block(part->list, len);
    if (part->block == NULL)
        return false;
    len = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        quo_scan_item_encode(&page->items[i], part->block->bytes + len);
        len += quo_scan_item_size(&page->items[i]);
    }
    return true;
}

static void go_on(struct list *l);

static void on_scan(void *context, const struct quo_scan_answer *page)
{
    struct part *part = context;
    struct list *l = part->list;

    part->verdict = page->verdict;
    part->refusal = page->refusal;
    part->receipt = page->receipt;
    quo_job_lower(&l->want, &page->receipt);
    part->more = page->more;
    part->newest = page->newest;
    part->upto_len = quo_slice_copy(part->upto, page->upto).len;
    if (page->verdict == QUO_VERDICT_FOUND && !keep_items(part, page)) {
        part->verdict = QUO_VERDICT_REFUSED;
        part->refusal = QUO_NO_MEMORY;
    }
    if (--l->pending == 0)
        go_on(l);
}

/* The window */

static bool is_full(const struct list *l)
{
    return l->count == l->limit || l->bytes >= QUO_SCAN_PAGE_MAX ||
           l->unproven == QUO_LIST_READS_MAX;
}

/* Values are too dear to read in vain: how many more partitions the page is likely to hold. */
static uint32_t count_fitting(const struct list *l)
{
    const uint64_t done = l->partition - l->first;

    if (l->value_max == 0 || l->count == 0)
        return QUO_LIST_WINDOW;
    const uint64_t by_count = done * (l->limit - l->count) / l->count;
    const uint64_t by_bytes = done * (QUO_SCAN_PAGE_MAX - l->bytes) / l->bytes;
    return (uint32_t)QUO_MAX(QUO_MIN(by_count, by_bytes), UINT64_C(1));
}

/* Listings share the room that a loop has for scans: each leaves most of it to others, so that
 * there is a window for all of them, if a small one. */
static uint32_t next_window(const struct list *l)
{
    const uint32_t left = QUO_MIN(l->end - l->partition, count_fitting(l));
    const uint32_t room = quo_scan_room(l->job.service);

    return QUO_MIN(QUO_MIN(l->window, left), QUO_MAX(room / QUO_LIST_WINDOW, 1u));
}

static void ask(struct list *l)
{
    const uint32_t count = next_window(l);
    struct quo_scan_request request = {
        .ns = l->ns,
        .prefix = quo_slice(l->prefix, l->prefix_len),
        .after = quo_slice(l->after, l->after_len),
        .limit = l->limit - l->count,
        .value_max = l->value_max,
        .consistency = l->want,
    };

    request.consistency.timeout_ms = quo_job_left_ms(&l->job);
    l->window = count;
    for (uint32_t i = 0; i < count; i++) {
        struct part *part = &l->parts[i];
        part->list = l;
        part->block = NULL;
        request.partition = (uint16_t)(l->partition + i);
        part->refusal = quo_service_scan(l->job.service, &request, on_scan, part);
        l->pending += part->refusal == QUO_OK;
        if (part->refusal != QUO_OK) {
            part->verdict = QUO_VERDICT_REFUSED;
            part->receipt = (struct quo_receipt){.level = l->want.level, .n = l->want.n};
        }
        request.after.len = 0;
    }
}

static void stand_after(struct list *l, struct quo_slice key)
{
    l->after_len = quo_slice_copy(l->after, key).len;
}

/* Takes the keys of a partition, as many as are wanted. Returns whether all were. */
static bool take_keys(struct list *l, struct part *part)
{
    struct block *block = part->block;
    struct quo_scan_item item;
    size_t at = 0;

    if (block == NULL)
        return true;
    part->block = NULL;
    block->next = l->blocks;
    l->blocks = block;
    while (!is_full(l) && quo_scan_item_next(quo_slice(block->bytes, block->len), &at, &item)) {
        l->keys[l->count++] = (struct quo_listed_key){
            .key = item.key,
            .changed = item.changed,
            .value_len = item.value_len,
            .expires_ms = item.expires_ms,
            .record = item.record,
            .is_held = (item.flags & QUO_RECORD_INTENT) != 0,
        };
        l->bytes += item.key.len + item.record.len;
        l->unproven += (l->want.proves_keys || !quo_version_is_none(l->want.snapshot)) &&
                       (item.flags & QUO_RECORD_INTENT) != 0;
        stand_after(l, item.key);
    }
    return at == block->len;
}

/* Takes one partition of the window after the other, for as long as nothing is missing between
 * them. Returns whether the whole window was taken. */
static bool take_parts(struct list *l)
{
    struct quo_receipt beside = {0};
    bool is_whole = true;

    for (uint32_t i = 0; i < l->window && is_whole; i++) {
        struct part *part = &l->parts[i];
        if (part->verdict != QUO_VERDICT_FOUND) {
            l->verdict = part->verdict;
            l->refusal = part->refusal;
            if (!l->has_begun)
                l->receipt = part->receipt;
            else
                quo_receipt_miss(&l->receipt, &part->receipt);
            is_whole = false;
            break;
        }
        quo_job_beside(&beside, &part->receipt);
        l->has_begun = true;
        l->newest = quo_version_max(l->newest, part->newest);
        if (!take_keys(l, part)) {
            is_whole = false;
        } else if (part->more) {
            stand_after(l, quo_slice(part->upto, part->upto_len));
            is_whole = false;
        } else {
            l->partition++;
            l->after_len = 0;
        }
    }
    if (beside.n != 0)
        quo_job_then(&l->receipt, &beside);
    return is_whole;
}

/* Whoever waits may go on by himself; half the time is left for the window to end in. */
static bool has_done_enough(const struct list *l)
{
    return !l->job.is_wanted || is_full(l) || l->partition == l->end ||
           quo_job_elapsed_us(&l->job) >= l->want.timeout_ms * UINT64_C(500);
}

/* The shortcut for few keys */

struct placed_key {
    uint16_t partition;
    uint16_t index; /* This is its place in the sorted listing. */
};

static int compare_places(const void *left, const void *right)
{
    const struct placed_key *a = left, *b = right;

    return a->partition != b->partition ? a->partition - b->partition : a->index - b->index;
}

/* Fills the page from a listing of all keys, in the order in which a walk would have found them.
 * Returns false, with nothing changed, if there is no memory for them. */
static bool take_sorted_keys(struct list *l, const struct quo_list_answer *all)
{
    struct placed_key places[QUO_SCAN_COUNT_MAX];
    uint32_t count = 0, taken = 0;
    size_t len = 1;

    for (uint32_t i = 0; i < all->count; i++) {
        const uint16_t partition = quo_map_partition(l->job.map, l->ns->id, all->keys[i].key);

        if (partition < l->partition)
            continue;
        places[count++] = (struct placed_key){partition, (uint16_t)i};
        len += all->keys[i].key.len;
    }
    uint8_t *copies = quo_job_alloc(&l->job, len);
    if (copies == NULL)
        return false;
    qsort(places, count, sizeof *places, compare_places);
    for (; taken < count && !is_full(l); taken++) {
        struct quo_listed_key *key = &l->keys[l->count++];

        *key = all->keys[places[taken].index];
        key->key = quo_slice_put(&copies, key->key);
        key->record = quo_slice(NULL, 0);
        l->partition = places[taken].partition;
        stand_after(l, key->key);
    }
    if (taken == count) {
        l->partition = l->end;
        l->after_len = 0;
    }
    l->newest = quo_version_max(l->newest, all->newest);
    quo_job_then(&l->receipt, &all->receipt);
    return true;
}

static void scan_window(struct quo_job *job);

static void on_sorted_keys(void *context, const struct quo_list_answer *all)
{
    struct list *l = context;

    if (all->verdict == QUO_VERDICT_FOUND && !all->more && take_sorted_keys(l, all))
        finish(l);
    else
        scan_window(&l->job);
}

/* Returns whether the nodes are far away, or the page is likely to need many more windows. */
static bool is_walk_slow(const struct list *l)
{
    const uint64_t walked = l->partition - l->first;

    if (quo_job_elapsed_us(&l->job) >= FAR_US &&
        quo_lateness_farthest_trip_us(l->job.service) >= FAR_US)
        return !QUO_MUTANT(FAR_LISTING_WALKS);
    return l->window == QUO_LIST_WINDOW && l->end - l->partition > LONG_WALK &&
           walked * (l->limit - l->count) > (uint64_t)LONG_WALK * l->count;
}

/* Returns whether a sorted listing has begun. Requires that the walk is between two partitions. */
static bool try_sorted_listing(struct list *l)
{
    struct quo_list_request request = {.ns = l->ns,
                                       .prefix = quo_slice(l->prefix, l->prefix_len),
                                       .limit = QUO_SCAN_COUNT_MAX,
                                       .consistency = l->want};
    /* A page may begin at the very end of its first partition, so that one proves nothing. */
    const uint32_t walked = l->partition - l->first - 1;
    const bool has_few_keys = (uint64_t)l->count * l->end < UINT64_C(2) * walked * request.limit;
    struct quo_job *job;

    if (l->has_tried_sorted || !has_few_keys || l->value_max != 0 ||
        l->end != l->job.map->partition_count || l->end - l->partition <= QUO_LIST_WINDOW ||
        !is_walk_slow(l))
        return false;
    l->has_tried_sorted = true;
    request.consistency.fallback = 0;
    request.consistency.timeout_ms = quo_job_left_ms(&l->job);
    return quo_service_list_sorted(l->job.service, &request, 0, on_sorted_keys, l, &job) == QUO_OK;
}

static void go_on(struct list *l)
{
    while (l->pending == 0) {
        const bool is_whole = take_parts(l);
        for (uint32_t i = 0; i < l->window; i++)
            QUO_CHAIN_FREE(l->parts[i].block);
        if (l->verdict != QUO_VERDICT_FOUND && l->has_begun)
            l->verdict = QUO_VERDICT_FOUND; /* what came before is an answer all the same */
        else if (l->verdict == QUO_VERDICT_FOUND && !has_done_enough(l)) {
            l->window = is_whole ? QUO_MIN(2 * l->window, QUO_LIST_WINDOW) : 1;
            if (is_whole && try_sorted_listing(l))
                return;
            ask(l);
            continue;
        }
        finish(l);
        return;
    }
}

static void scan_window(struct quo_job *job)
{
    struct list *l = QUO_CONTAINER_OF(job, struct list, job);

    ask(l);
    go_on(l);
}

enum quo_status quo_service_list(struct quo_service *service,
                                 const struct quo_list_request *request, uint32_t value_max,
                                 quo_list_fn *answer, void *context, struct quo_job **ret_job)
{
    struct quo_job *job = NULL;
    enum quo_status status =
        quo_job_new(service, sizeof(struct list), 0, request->consistency.timeout_ms, &job);

    if (status != QUO_OK)
        return status;
    struct list *l = QUO_CONTAINER_OF(job, struct list, job);
    job->release = release;
    l->answer = answer;
    l->context = context;
    l->ns = request->ns;
    l->want = request->consistency;
    l->limit = request->limit;
    l->verdict = QUO_VERDICT_FOUND;
    l->value_max = value_max;
    l->partition = l->first = request->partition;
    l->end = request->end != 0 ? request->end : job->map->partition_count;
    l->window = 1;
    l->prefix_len = quo_slice_copy(l->prefix, request->prefix).len;
    stand_after(l, request->after);
    l->parts = calloc(QUO_LIST_WINDOW, sizeof *l->parts);
    l->keys = calloc(l->limit, sizeof *l->keys);
    if (l->parts == NULL || l->keys == NULL)
        return quo_job_started(job, QUO_NO_MEMORY, ret_job);
    return quo_job_start(job, scan_window, ret_job);
}
