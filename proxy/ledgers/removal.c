/* [X40] A removal first marks the head, and then deletes what that mark has doomed:
 *
 *   read the head ──▶ [seal or trim it] ──▶ list keys ──▶ is the mark still there? ──▶ delete them
 *                                              ▲                                           │
 *                                              └───────────────────────────────────────────┘
 *
 * Last, it deletes a sealed head, or takes the trimmed texts out of the oldest page that stays.
 * Every write names the ETag that it means, so a stalled removal cannot harm a later ledger.
 */
#include "proxy/ledgers/removal.h"

#include "proxy/listing/list.h"
#include "proxy/service/atomic/atomic.h"
#include "quorate/testpoints.h"

constexpr uint32_t WINDOW = 128; /* So many deletes run at once, and share syncs of the disk. */

struct removal;

struct target {
    struct removal *removal;
    struct quo_slice key;
    struct quo_slice value; /* If it is not empty, it replaces the page instead. */
    struct quo_version tag;
    bool is_done;
};

struct removal {
    struct quo_job job;
    quo_ledger_removed_fn *answer;
    void *context;
    struct quo_ledger_removal request;
    struct quo_consistency reads, writes;
    struct quo_response response; /* Its verdict is WRITTEN until a step fails. */
    bool may_have_effect;
    bool has_marked;         /* This removal has sent its own mark. */
    bool is_marked;          /* It has read a head that dooms what it is asked to delete. */
    struct quo_version mark; /* This is that head's ETag, ... */
    uint64_t trimmed_us;     /* ...and its time of trimming. */
    uint64_t above;          /* All further writes are above this hlc. */
    bool has_listed_all, is_at_last_step;
    struct target *targets;
    uint32_t count, next, pending, deleted;
    size_t after_len;
    uint8_t after[QUO_KEY_MAX], key[QUO_KEY_MAX];
};

static bool has_failed(const struct removal *r)
{
    return r->response.verdict != QUO_VERDICT_WRITTEN;
}

static void fail(struct removal *r, enum quo_verdict verdict, enum quo_status refusal,
                 const struct quo_receipt *receipt)
{
    if (has_failed(r))
        return;
    quo_job_fail(&r->response, verdict, QUO_NOT_APPLIED, refusal);
    if (receipt != NULL)
        r->response.receipt = *receipt;
}

static void finish(struct removal *r, bool more)
{
    if (has_failed(r) && r->may_have_effect)
        quo_job_fail(&r->response, r->response.verdict, QUO_UNKNOWN, r->response.refusal);
    r->response.receipt.level = r->writes.level;
    r->response.elapsed_us = quo_job_elapsed_us(&r->job);
    if (quo_job_answers(&r->job))
        r->answer(r->context, &r->response, r->deleted, more);
    quo_job_end(&r->job);
}

static void finish_unless_begun(struct removal *r, enum quo_status status)
{
    if (status == QUO_OK)
        return;
    fail(r, QUO_VERDICT_REFUSED, status, NULL);
    finish(r, true);
}

/* Returns whether a read has succeeded. Otherwise the removal has ended. */
static bool check_read(struct removal *r, enum quo_verdict verdict, enum quo_status refusal,
                       const struct quo_receipt *receipt)
{
    if (verdict == QUO_VERDICT_FOUND || verdict == QUO_VERDICT_ABSENT) {
        quo_job_then(&r->response.receipt, receipt);
        return true;
    }
    fail(r, verdict, refusal, receipt);
    finish(r, true);
    return false;
}

/* No new work starts after half the timeout, so that the work in progress has time to finish. */
static bool is_half_time_gone(const struct removal *r)
{
    return quo_job_elapsed_us(&r->job) >= r->request.timeout_ms * UINT64_C(500);
}

static void read_head(struct removal *r, quo_answer_fn *answer)
{
    struct quo_request request = {.type = QUO_REQUEST_GET,
                                  .ns = r->request.ns,
                                  .key = r->request.key,
                                  .consistency = r->reads};

    finish_unless_begun(r, quo_job_submit(&r->job, &request, answer, r));
}

/* ---- writing ---- */

static void write_targets(struct quo_job *job);
static void check_mark_and_write(void *context, const struct quo_response *response);
static void take_next_step(struct removal *r);

static void on_target_written(void *context, const struct quo_response *response)
{
    struct target *target = context;
    struct removal *r = target->removal;
    const bool is_live = !quo_version_is_none(response->record.version) &&
                         (response->record.flags & QUO_RECORD_TOMBSTONE) == 0;

    r->may_have_effect |= response->outcome != QUO_NOT_APPLIED;
    r->above = QUO_MAX(r->above, response->record.changed.hlc);
    if (response->verdict == QUO_VERDICT_WRITTEN) {
        r->deleted += target->value.len == 0;
        r->response.receipt.version =
            quo_version_max(r->response.receipt.version, response->receipt.version);
        target->is_done = true;
    } else if (response->verdict == QUO_VERDICT_DECLINED &&
               response->change.code == QUO_CHANGE_CONDITION) {
        /* The listing has shown a version that was not chosen, or that has been replaced since. */
        target->tag = response->record.changed;
        target->is_done = !is_live || (quo_slice_equal(target->key, r->request.key) &&
                                       !quo_ledger_is_sealed(response->record.value));
    } else {
        const bool is_declined = response->verdict == QUO_VERDICT_DECLINED;
        fail(r, is_declined ? QUO_VERDICT_REFUSED : response->verdict,
             is_declined ? QUO_BUSY : response->refusal, &response->receipt);
    }
    r->pending--;
    quo_job_defer(&r->job, write_targets);
}

static void write_target(struct removal *r, struct target *target)
{
    struct quo_request request = {
        .type = target->value.len > 0 ? QUO_REQUEST_PUT : QUO_REQUEST_DELETE,
        .ns = r->request.ns,
        .key = target->key,
        .consistency = r->writes,
        .write = {.value = target->value,
                  .condition = QUO_CONDITION_TAGS,
                  .tag_count = 1,
                  .tags = {target->tag}},
        .above = r->above,
        .is_for_delete = true,
    };
    const enum quo_status status = quo_job_submit(&r->job, &request, on_target_written, target);

    if (status == QUO_OK)
        r->pending++;
    else
        fail(r, QUO_VERDICT_REFUSED, status, NULL);
}

static bool are_targets_done(const struct removal *r)
{
    for (uint32_t i = 0; i < r->count; i++) {
        if (!r->targets[i].is_done)
            return false;
    }
    return true;
}

static void write_targets(struct quo_job *job)
{
    struct removal *r = QUO_CONTAINER_OF(job, struct removal, job);

    for (; r->next < r->count && r->pending < WINDOW && !has_failed(r) &&
           (r->next < WINDOW || !is_half_time_gone(r));
         r->next++) {
        if (!r->targets[r->next].is_done)
            write_target(r, &r->targets[r->next]);
    }
    if (r->pending > 0)
        return;
    if (!has_failed(r) && are_targets_done(r))
        take_next_step(r);
    else if (has_failed(r) || is_half_time_gone(r) || r->is_at_last_step)
        finish(r, true);
    else
        read_head(r, check_mark_and_write);
}

static bool decode_head(const struct quo_response *response, struct quo_ledger *ret)
{
    *ret = (struct quo_ledger){};
    return response->verdict == QUO_VERDICT_FOUND && quo_ledger_decode(response->record.value, ret);
}

/* Without the mark, the ledger is gone, and the keys that were listed may be those of a new one. */
static void check_mark_and_write(void *context, const struct quo_response *response)
{
    struct removal *r = context;
    struct quo_ledger head;

    if (!check_read(r, response->verdict, response->refusal, &response->receipt))
        return;
    const bool is_marked =
        decode_head(response, &head) &&
        (r->request.is_whole ? quo_version_equal(response->record.changed, r->mark)
                             : head.trimmed_us >= r->trimmed_us);
    r->next = 0;
    if (is_marked || QUO_MUTANT(REMOVAL_OUTLIVES_LEDGER))
        write_targets(&r->job);
    else
        finish(r, head.is_sealed && r->request.is_whole);
}

/* ---- finding ---- */

static uint8_t *allocate_targets(struct removal *r, uint32_t count, size_t bytes)
{
    r->targets = quo_job_alloc(&r->job, count * sizeof *r->targets + bytes);
    r->count = count;
    r->next = 0;
    if (r->targets != NULL)
        return (uint8_t *)(r->targets + count);
    finish_unless_begun(r, QUO_BUSY);
    return NULL;
}

static void mark_head(struct removal *r);

static void on_keys_listed(void *context, const struct quo_list_answer *list)
{
    struct removal *r = context;
    size_t bytes = 0;

    if (!check_read(r, list->verdict, list->refusal, &list->receipt))
        return;
    /* A restore that was given up can leave keys without a head. */
    if (!r->is_marked && list->count > 0) {
        mark_head(r);
        return;
    }
    r->has_listed_all = !list->more;
    r->after_len = quo_slice_copy(r->after, list->after).len;
    r->above = QUO_MAX(r->above, list->newest.hlc);
    for (uint32_t i = 0; i < list->count; i++)
        bytes += list->keys[i].key.len;
    uint8_t *at = allocate_targets(r, list->count, bytes);
    if (at == NULL)
        return;
    for (uint32_t i = 0; i < list->count; i++)
        r->targets[i] = (struct target){.removal = r,
                                        .key = quo_slice_put(&at, list->keys[i].key),
                                        .tag = list->keys[i].changed};
    if (list->count > 0)
        read_head(r, check_mark_and_write);
    else
        take_next_step(r);
}

static void on_oldest_page_listed(void *context, const struct quo_list_answer *list)
{
    struct removal *r = context;
    struct quo_record record;
    struct quo_ledger page;

    if (!check_read(r, list->verdict, list->refusal, &list->receipt))
        return;
    if (list->count == 0 || quo_record_decode(list->keys->record, &record) != QUO_OK ||
        !quo_ledger_decode(record.value, &page)) {
        finish(r, list->count == 0 && list->more);
        return;
    }
    uint8_t *at = allocate_targets(r, 1, list->keys->key.len + record.value.len);
    if (at == NULL)
        return;
    page.trimmed_us = QUO_MAX(page.trimmed_us, r->trimmed_us);
    *r->targets = (struct target){
        .removal = r, .key = quo_slice_put(&at, list->keys->key), .tag = list->keys->changed};
    r->targets->value = quo_ledger_encode(&page, at);
    if (r->targets->value.len < record.value.len)
        read_head(r, check_mark_and_write);
    else
        finish(r, false);
}

/* It asks as many replicas as a delete needs, so that it finds those that have reached too few. */
static void list_keys(struct removal *r)
{
    const struct quo_ledger_removal *of = &r->request;
    uint8_t prefix[QUO_KEY_MAX], bound[QUO_KEY_MAX];
    struct quo_list_request request = {
        .ns = of->ns,
        .prefix = (of->is_whole ? quo_ledger_prefix : quo_ledger_page_prefix)(of->key, prefix),
        .after = quo_slice(r->after, r->after_len),
        .limit = r->is_at_last_step ? 1 : QUO_SCAN_COUNT_MAX,
        .acks = r->is_at_last_step ? 0 : r->writes.w,
        .consistency = {.level = of->needs_all ? QUO_LEVEL_ALL : QUO_LEVEL_QUORUM,
                        .n = r->writes.n,
                        .r = QUO_MAX(of->ns->rs, r->writes.w),
                        .timeout_ms = quo_job_left_ms(&r->job)},
    };
    struct quo_job *job;

    if (r->is_at_last_step)
        request.after = quo_ledger_page_key(of->key, r->trimmed_us - 1, bound);
    else if (!of->is_whole)
        request.until = quo_ledger_page_key(of->key, r->trimmed_us, bound);
    finish_unless_begun(r,
                        quo_service_list_sorted(
                            r->job.service, &request,
                            r->is_at_last_step ? QUO_LEDGER_VALUE_MAX + QUO_RECORD_OVERHEAD_MAX : 0,
                            r->is_at_last_step ? on_oldest_page_listed : on_keys_listed, r, &job));
}

static void delete_head(struct removal *r)
{
    if (allocate_targets(r, 1, 0) == NULL)
        return;
    *r->targets = (struct target){.removal = r, .key = r->request.key, .tag = r->mark};
    quo_job_defer(&r->job, write_targets);
}

static void take_next_step(struct removal *r)
{
    if (r->is_at_last_step || (r->has_listed_all && !r->is_marked)) {
        finish(r, false);
        return;
    }
    r->is_at_last_step = r->has_listed_all;
    if (is_half_time_gone(r) && r->deleted > 0)
        finish(r, true);
    else if (r->is_at_last_step && r->request.is_whole)
        delete_head(r);
    else
        list_keys(r);
}

/* ---- marking ---- */

static void on_head_read(void *context, const struct quo_response *response)
{
    struct removal *r = context;
    struct quo_ledger head;

    if (!check_read(r, response->verdict, response->refusal, &response->receipt))
        return;
    const bool is_ledger = decode_head(response, &head), is_whole = r->request.is_whole;
    const bool is_absent = response->verdict == QUO_VERDICT_ABSENT;
    r->mark = response->record.changed;
    r->above = response->record.version.hlc;
    r->trimmed_us = head.trimmed_us;
    /* Entries that have come after its own mark are not trimmed, or that might never end. */
    r->is_marked = is_whole ? head.is_sealed
                            : r->has_marked || head.trimmed_us >= QUO_MIN(r->request.before_us,
                                                                          head.closing.time_us + 1);
    if (is_whole ? r->has_marked && !r->is_marked
                 : !is_ledger || head.is_sealed || (r->is_marked && r->trimmed_us == 0))
        finish(r, false);
    else if (r->is_marked || is_absent)
        list_keys(r);
    else
        mark_head(r);
}

static void on_head_marked(void *context, const struct quo_atomic_answer *answer)
{
    struct removal *r = context;
    const struct quo_response *response = answer->responses[0];

    r->may_have_effect |= response->outcome != QUO_NOT_APPLIED;
    r->has_marked = true;
    /* A trimming is declined if the ledger has been deleted meanwhile, which the read shows. */
    if (answer->ending == QUO_ATOMIC_WRITTEN || answer->ending == QUO_ATOMIC_REFUSED) {
        read_head(r, on_head_read);
        return;
    }
    if (response->verdict == QUO_VERDICT_DECLINED)
        fail(r, QUO_VERDICT_REFUSED, QUO_BUSY, &response->receipt);
    fail(r, response->verdict, response->refusal, &response->receipt);
    finish(r, true);
}

static void mark_head(struct removal *r)
{
    const struct quo_ledger_removal *of = &r->request;
    const struct quo_booking booking = {.kind = of->is_whole ? QUO_BOOKING_SEAL : QUO_BOOKING_TRIM};
    uint8_t value[QUO_BOOKING_OVERHEAD_MAX];
    struct quo_request line = {
        .type = QUO_REQUEST_BOOK,
        .ns = of->ns,
        .key = of->key,
        .consistency = r->writes,
        .write = {.value = quo_booking_encode(&booking, value), .by = (int64_t)of->before_us},
    };
    struct quo_atomic_request request = {
        .lines = &line,
        .count = 1,
        .timeout_ms = line.consistency.timeout_ms = quo_job_left_ms(&r->job),
        .opid = quo_opid_make(quo_job_tick(&r->job).hlc, quo_random(r->job.env)),
    };
    struct quo_job *job;

    r->after_len = 0;
    quo_opid_make_atomic(&request.opid);
    finish_unless_begun(
        r, quo_service_write_atomic(r->job.service, &request, on_head_marked, r, &job));
}

static void begin_removal(struct quo_job *job)
{
    read_head(QUO_CONTAINER_OF(job, struct removal, job), on_head_read);
}

enum quo_status quo_service_remove_from_ledger(struct quo_service *service,
                                               const struct quo_ledger_removal *request,
                                               quo_ledger_removed_fn *answer, void *context,
                                               struct quo_job **ret_job)
{
    const struct quo_ask ask =
        quo_ask_of_level(request->needs_all ? QUO_LEVEL_ALL : QUO_LEVEL_STRONG, 0);
    struct quo_job *job = NULL;
    const enum quo_status status =
        quo_job_new(service, sizeof(struct removal), 0, request->timeout_ms, &job);
    char why[256];

    if (status != QUO_OK)
        return status;
    struct removal *r = QUO_CONTAINER_OF(job, struct removal, job);
    r->answer = answer;
    r->context = context;
    r->request = *request;
    r->request.key = quo_slice_copy(r->key, request->key);
    QUO_INVARIANT(
        quo_consistency_resolve(request->ns, &ask, false, &r->reads, why, sizeof why) == QUO_OK &&
        quo_consistency_resolve(request->ns, &ask, true, &r->writes, why, sizeof why) == QUO_OK);
    r->response = (struct quo_response){.verdict = QUO_VERDICT_WRITTEN, .outcome = QUO_APPLIED};
    return quo_job_start(job, begin_removal, ret_job);
}
