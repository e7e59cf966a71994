/* Lists the names of timelines, sets and counters. It runs a sorted listing, and then checks each
 * name whose existence the listing leaves open.
 *
 * Nodes return one record for each name. If all that were asked return the same one, neither
 * deleted nor expired, a read of the collection would find it too. Otherwise the collection is
 * read. It is also read if the record is a slot's mark, a deferred addition, or an entry that
 * counts only with a claim. */
#include "proxy/listing/names.h"

#include <stdlib.h>

#include "proxy/change/counter.h"
#include "proxy/collections/rules/timeline.h"
#include "proxy/listing/presence.h"
#include "quorate/slot.h"
#include "quorate/testpoints.h"

/* The longest counter record that comes with the listing. Only a counter with many recent writes
 * has a longer one, and it is read separately. */
#define COUNTER_RECORD_MAX 512u

struct names;

struct name_candidate {
    struct names *names;
    struct quo_slice name;
    bool is_open;             /* A read must decide whether it exists. */
    enum quo_verdict verdict; /* FOUND, ABSENT, or the failure of that read. */
    enum quo_status refusal;
};

struct names {
    struct quo_job job;
    quo_list_fn *answer;
    void *context;
    struct quo_list_request request; /* The request for the next listing. */
    uint32_t limit, count, rounds;
    struct quo_listed_key *keys; /* [limit] */

    struct name_candidate *candidates; /* The names that the current listing has returned. */
    uint32_t candidate_count, next, pending;

    struct quo_receipt receipt, looks; /* `looks` covers the running checks. */
    struct quo_version newest;
    bool more;         /* there may be names after `after` */
    bool is_last_page; /* nothing follows the listing under way */
    size_t upto_len;
    uint8_t prefix[QUO_KEY_MAX], after[QUO_KEY_MAX]; /* `request` points to these. */
    uint8_t upto[QUO_KEY_MAX];                       /* The current listing ends here. */
};

static void release_names_job(struct quo_job *job)
{
    struct names *n = QUO_CONTAINER_OF(job, struct names, job);

    free(n->candidates);
    free(n->keys);
}

/* If a step fails after earlier ones have made progress, their results are returned as a page. */
static void finish_names_job(struct names *n, enum quo_verdict verdict, enum quo_status refusal)
{
    const bool has_begun = n->rounds > 0 || n->count > 0;
    const struct quo_list_answer answer = {
        .verdict = has_begun ? QUO_VERDICT_FOUND : verdict,
        .refusal = has_begun ? QUO_OK : refusal,
        .receipt = n->receipt,
        .elapsed_us = quo_job_elapsed_us(&n->job),
        .keys = n->keys,
        .count = n->count,
        .newest = n->newest,
        .more = n->more,
        .is_sorted = true,
        .after = n->request.after,
    };

    if (quo_job_answers(&n->job))
        n->answer(n->context, &answer);
    quo_job_end(&n->job);
}

static void move_cursor_after(struct names *n, struct quo_slice name)
{
    n->request.after = quo_slice_copy(n->after, name);
}

/* Taking in a listing */

static bool lists_plain_keys(const struct names *n)
{
    return n->request.collection == QUO_COLLECTION_NONE;
}

/* Returns false if the key's value is certainly not a counter. If the listing did not include the
 * value, it sets *ret_is_open, so that the key is read. */
static bool may_be_counter(const struct quo_listed_key *key, bool *ret_is_open)
{
    struct quo_record record;
    int64_t value;

    *ret_is_open = key->record.len == 0;
    if (key->value_len == 0 || key->value_len > QUO_COUNTER_TEXT)
        return false;
    return *ret_is_open || (quo_record_decode(key->record, &record) == QUO_OK &&
                            quo_counter_parse(record.value, &value));
}

static bool is_name_existence_in_doubt(const struct names *n, const struct quo_listed_key *key)
{
    if (n->request.collection == QUO_COLLECTION_COUNTER)
        return key->value_len >= QUO_MARK_KEY_SUFFIX;
    return n->request.collection == QUO_COLLECTION_TIMELINE && key->value_len > QUO_ENTRY_TAIL;
}

static void add_candidate_name(struct names *n, const struct quo_listed_key *key, uint8_t **out)
{
    bool is_open =
        (key->is_open && !QUO_MUTANT(NAME_OF_ONE_REPLICA)) || is_name_existence_in_doubt(n, key);

    if (lists_plain_keys(n) && !may_be_counter(key, &is_open))
        return;
    n->candidates[n->candidate_count++] = (struct name_candidate){
        .names = n,
        .name = quo_slice_put(out, key->key),
        .is_open = is_open,
        .verdict = QUO_VERDICT_FOUND,
    };
}

/* Returns false when out of memory. */
static bool collect_candidate_names(struct names *n, const struct quo_list_answer *list)
{
    size_t size = 0;

    for (uint32_t i = 0; i < list->count; i++)
        size += list->keys[i].key.len;
    uint8_t *out = quo_job_alloc(&n->job, size);
    if (out == NULL)
        return false;
    n->candidate_count = n->next = 0;
    for (uint32_t i = 0; i < list->count; i++)
        add_candidate_name(n, &list->keys[i], &out);
    n->newest = quo_version_max(n->newest, list->newest);
    n->is_last_page = !list->more;
    n->upto_len = quo_slice_copy(n->upto, list->after).len;
    return true;
}

/* Checking names whose existence is uncertain */

static void check_next_names_exist(struct names *n);

static void on_name_checked(void *context, const struct quo_presence *found)
{
    struct name_candidate *candidate = context;
    struct names *n = candidate->names;

    candidate->verdict = found->verdict;
    candidate->refusal = found->refusal;
    if (found->verdict == QUO_VERDICT_FOUND || found->verdict == QUO_VERDICT_ABSENT) {
        quo_job_beside(&n->looks, &found->receipt);
        n->newest = quo_version_max(n->newest, found->receipt.version);
    }
    n->pending--;
    check_next_names_exist(n);
}

static void check_name_exists(struct name_candidate *candidate)
{
    struct names *n = candidate->names;
    struct quo_presence_request request = {
        .ns = n->request.ns,
        .collection = n->request.collection,
        .name = candidate->name,
        .consistency = n->request.consistency,
    };
    struct quo_job *job;

    request.consistency.timeout_ms = quo_job_left_ms(&n->job);
    n->pending++;
    const enum quo_status status = quo_service_check_collection_exists(
        n->job.service, &request, on_name_checked, candidate, &job);
    if (status != QUO_OK) {
        n->pending--;
        candidate->verdict = QUO_VERDICT_REFUSED;
        candidate->refusal = status;
    }
}

static void add_names_and_continue(struct names *n);

static void check_next_names_exist(struct names *n)
{
    while (n->next < n->candidate_count && n->pending < QUO_LIST_WINDOW) {
        struct name_candidate *candidate = &n->candidates[n->next++];
        if (candidate->is_open)
            check_name_exists(candidate);
    }
    if (n->pending == 0)
        add_names_and_continue(n);
}

/* Continuing with the next listing */

static enum quo_status list_next_page(struct names *n);

/* The client can request the next page itself. No round starts after half the timeout, so that the
 * last one has time to finish. */
static bool should_end_page(const struct names *n)
{
    return !n->more || n->count == n->limit || !n->job.is_wanted ||
           n->rounds >= QUO_SCAN_ROUNDS_MAX ||
           quo_job_elapsed_us(&n->job) >= n->request.consistency.timeout_ms * UINT64_C(500);
}

/* Adds the names that exist to the answer, once all checks of this listing have ended. */
static void add_names_and_continue(struct names *n)
{
    if (n->looks.n != 0)
        quo_job_then(&n->receipt, &n->looks);
    n->looks = (struct quo_receipt){.n = 0};
    n->more = true;
    for (uint32_t i = 0; i < n->candidate_count; i++) {
        const struct name_candidate *candidate = &n->candidates[i];
        if (candidate->verdict != QUO_VERDICT_FOUND && candidate->verdict != QUO_VERDICT_ABSENT) {
            finish_names_job(n, candidate->verdict, candidate->refusal);
            return;
        }
        if (candidate->verdict == QUO_VERDICT_FOUND && n->count == n->limit) {
            finish_names_job(n, QUO_VERDICT_FOUND, QUO_OK);
            return;
        }
        if (candidate->verdict == QUO_VERDICT_FOUND)
            n->keys[n->count++] = (struct quo_listed_key){.key = candidate->name};
        move_cursor_after(n, candidate->name);
    }
    n->more = !n->is_last_page;
    move_cursor_after(n, quo_slice(n->upto, n->upto_len));
    n->rounds++;
    /* The next listing may finish, and free `n`, before list_next_page() returns. */
    if (should_end_page(n) || list_next_page(n) != QUO_OK)
        finish_names_job(n, QUO_VERDICT_FOUND, QUO_OK);
}

static void on_listing_page(void *context, const struct quo_list_answer *answer)
{
    struct names *n = context;

    if (answer->verdict == QUO_VERDICT_FOUND || n->rounds == 0)
        quo_job_then(&n->receipt, &answer->receipt);
    if (answer->verdict != QUO_VERDICT_FOUND) {
        n->more = true;
        finish_names_job(n, answer->verdict, answer->refusal);
    } else if (!collect_candidate_names(n, answer)) {
        n->more = true;
        finish_names_job(n, QUO_VERDICT_REFUSED, QUO_BUSY);
    } else {
        check_next_names_exist(n);
    }
}

static enum quo_status list_next_page(struct names *n)
{
    struct quo_list_request request = n->request;
    struct quo_job *job;

    /* Most plain keys may not be counters, so a full page is requested. */
    request.limit = lists_plain_keys(n) ? QUO_SCAN_COUNT_MAX : n->limit - n->count;
    request.consistency.timeout_ms = quo_job_left_ms(&n->job);
    return quo_service_list_sorted(n->job.service, &request,
                                   lists_plain_keys(n) ? COUNTER_RECORD_MAX : 0, on_listing_page, n,
                                   &job);
}

enum quo_status quo_service_list_collection_names(struct quo_service *service,
                                                  const struct quo_list_request *request,
                                                  quo_list_fn *answer, void *context,
                                                  struct quo_job **ret_job)
{
    struct quo_job *job = NULL;
    enum quo_status status = quo_job_new(service, sizeof(struct names),
                                         request->limit * sizeof(struct quo_listed_key) +
                                             QUO_SCAN_COUNT_MAX * sizeof(struct name_candidate),
                                         request->consistency.timeout_ms, &job);

    if (status != QUO_OK)
        return status;
    struct names *n = QUO_CONTAINER_OF(job, struct names, job);
    job->release = release_names_job;
    n->answer = answer;
    n->context = context;
    n->request = *request;
    n->limit = request->limit;
    n->request.prefix = quo_slice_copy(n->prefix, request->prefix);
    move_cursor_after(n, request->after);
    n->candidates = calloc(QUO_SCAN_COUNT_MAX, sizeof *n->candidates);
    n->keys = calloc(n->limit, sizeof *n->keys);
    if (n->candidates == NULL || n->keys == NULL)
        return quo_job_started(job, QUO_NO_MEMORY, ret_job);
    return quo_job_started(job, list_next_page(n), ret_job);
}
