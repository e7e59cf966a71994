/* Starts any job on the collection, key or prefix "c", and keeps its answer as a line of words. */
#ifndef QUORATE_TESTS_SERVICE_JOB_CALLS_H
#define QUORATE_TESTS_SERVICE_JOB_CALLS_H

#include "proxy/collections/deferred.h"
#include "proxy/collections/erasure.h"
#include "proxy/collections/merge.h"
#include "proxy/collections/sum.h"
#include "proxy/deletion/deletion.h"
#include "proxy/listing/names.h"
#include "proxy/listing/presence.h"
#include "tests/unit/service/job_nodes.h"

enum job_type {
    READ,
    NAMES,
    EXISTS,
    GET,
    APPEND,
    DELETE,
    ADD,
    REMOVE,
    CLEAR,
    DEFER,
    FOLD,
    MERGE,
    ERASE
};

/* The members go into the request. The default level is quorum, and the default limit 100. */
struct job_call {
    enum job_type type;
    enum quo_collection of;
    enum quo_level level, fallback;
    uint32_t limit, keep, value_max;
    int at, before, after, above, not_before; /* These are arguments of moment_version(), */
    int op;                                   /* and this is one of operation_id(). */
    bool is_one_key, only_replays, has_other_digest, is_void;
    const struct quo_response *first; /* For DEFER, this is how the first attempt ended. */
};

static struct job_result {
    int calls;
    struct quo_response response;
    struct quo_version newest;
    char text[2048], after[16]; /* The text ends in "..." if there may be more. */
    bool more;
    uint32_t count;
    uint64_t answered_us;
} got;

static inline bool job_is_read(const struct job_call *c)
{
    return c->type == READ || c->type == NAMES || c->type == EXISTS || c->type == GET ||
           c->type == MERGE;
}

static inline void add_word(struct quo_slice word)
{
    const size_t len = strlen(got.text);

    if (word.len > 0)
        snprintf(got.text + len, sizeof got.text - len, "%s%.*s", len > 0 ? " " : "", (int)word.len,
                 (const char *)word.data);
}

static inline void add_value(struct quo_slice bytes)
{
    struct quo_record record;

    if (quo_record_decode(bytes, &record) == QUO_OK)
        add_word(record.value);
}

static inline bool has_failed(void)
{
    const enum quo_verdict verdict = got.response.verdict;

    return verdict != QUO_VERDICT_FOUND && verdict != QUO_VERDICT_ABSENT &&
           verdict != QUO_VERDICT_WRITTEN;
}

static inline void take_response(void *context, const struct quo_response *response)
{
    (void)context;
    got.calls++;
    got.response = *response;
    got.answered_us = w.mono_us;
    add_word(response->record.value);
    add_word(quo_slice_of(response->verdict == QUO_VERDICT_ABSENT ? "absent"
                          : got.more                              ? "..."
                                                                  : ""));
    add_word(quo_slice_of(response->change.replayed ? "replayed" : ""));
    if (has_failed())
        snprintf(got.text, sizeof got.text, "failed");
}

#define TAKE_PAGE(context, page, has_more)                                                         \
    (got.more = (has_more), got.count = (page)->count,                                             \
     take_response(context, &(struct quo_response){.verdict = (page)->verdict,                     \
                                                   .outcome = QUO_NOT_APPLIED,                     \
                                                   .refusal = (page)->refusal,                     \
                                                   .receipt = (page)->receipt,                     \
                                                   .elapsed_us = (page)->elapsed_us}))

static inline void take_entries(void *context, const struct quo_page_answer *page)
{
    for (uint32_t i = 0; page->verdict == QUO_VERDICT_FOUND && i < page->count; i++)
        add_value(page->entries[i].record);
    TAKE_PAGE(context, page, !quo_version_is_none(page->before));
}

static inline void take_merged(void *context, const struct quo_merge_answer *page)
{
    for (uint32_t i = 0; i < page->count; i++)
        add_value(page->entries[i]->entry.record);
    TAKE_PAGE(context, page, page->cursor.name.len > 0);
}

/* The other timelines of a merge are d to g. */
static inline enum quo_status start_merge(const struct quo_page_request *page, struct quo_job **job)
{
    const struct quo_slice names[] = {page->name, quo_slice_of("d"), quo_slice_of("e"),
                                      quo_slice_of("f"), quo_slice_of("g")};
    const struct quo_merge_request request = {
        page->ns, names, QUO_COUNT(names), .limit = page->limit, .consistency = page->consistency};

    return quo_service_merge_timelines(w.services[0].service, &request, take_merged, NULL, job);
}

/* Each element is one character, after a length of two bytes. */
static inline void take_elements(void *context, const struct quo_set_list *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        add_word(quo_slice(list->elements.data + 3 * i + 2, 1));
    TAKE_PAGE(context, list, list->after.len > 0);
}

static inline void take_keys(void *context, const struct quo_list_answer *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        add_word(list->keys[i].key);
        add_value(list->keys[i].record);
    }
    got.newest = list->newest;
    quo_slice_copy((uint8_t *)got.after, list->after);
    TAKE_PAGE(context, list, list->more);
}

static inline void take_presence(void *context, const struct quo_presence *p)
{
    take_response(context, &(struct quo_response){.verdict = p->verdict,
                                                  .outcome = QUO_NOT_APPLIED,
                                                  .refusal = p->refusal,
                                                  .receipt = p->receipt});
}

static inline void take_sum(void *context, const struct quo_sum_answer *answer)
{
    int64_t sum;

    if (answer->response->verdict == QUO_VERDICT_FOUND && quo_slot_sum_value(&answer->sum, &sum))
        snprintf(got.text, sizeof got.text, "%lld", (long long)sum);
    got.newest.hlc = answer->newest;
    take_response(context, answer->response);
}

static inline void take_append(void *context, const struct quo_append_answer *answer)
{
    add_word(quo_slice_of(answer->is_replayed ? "replayed" : ""));
    take_response(context, answer->response);
}

static inline void take_change(void *context, const struct quo_set_changed *answer)
{
    got.count = answer->count;
    snprintf(got.text, sizeof got.text, "%u", answer->count);
    take_response(context, answer->response);
}

static inline void take_deletion(void *context, const struct quo_deletion_answer *answer)
{
    got.more = answer->more;
    take_change(context, &(struct quo_set_changed){answer->response, answer->count});
}

static inline struct quo_consistency job_want(const struct job_call *c)
{
    struct quo_consistency want =
        cw_want(&w, c->level != 0 ? c->level : QUO_LEVEL_QUORUM, !job_is_read(c));

    want.strong &= c->type != DEFER;
    want.fallback = c->fallback;
    want.within_ms = c->fallback != 0 ? 200 : 0;
    want.period.not_before_ms = quo_version_ms(moment_version(c->not_before));
    return want;
}

static inline struct quo_request job_addition(const struct job_call *c, struct quo_slice key)
{
    return (struct quo_request){.type = QUO_REQUEST_ADD,
                                .ns = w.map.namespaces,
                                .collection = COUNTER,
                                .key = key,
                                .consistency = job_want(c),
                                .may_be_deferred = true,
                                .write = {.by = 5,
                                          .has_opid = true,
                                          .opid = operation_id(c->op),
                                          .digest = DIGEST + c->has_other_digest,
                                          .only_replays = c->only_replays}};
}

/* `prefix` is that of the collection. Changes of a set are of the elements a and b. */
static inline enum quo_status job_start(const struct job_call *c, struct quo_slice prefix,
                                        struct quo_job **job)
{
    struct quo_service *s = w.services[0].service;
    const struct quo_namespace *ns = w.map.namespaces;
    const struct quo_slice name = quo_collection_name(prefix), none = {NULL, 0};
    const struct quo_consistency want = job_want(c);
    const uint32_t limit = c->limit != 0 ? c->limit : 100;
    const uint64_t above = moment_version(c->above).hlc;
    const struct quo_entry_id id = entry_id(c->at, c->op);
    const struct quo_request add = job_addition(c, prefix);
    const struct quo_list_request list = {ns, c->of, name, .limit = limit, .consistency = want};
    const struct quo_page_request page = {ns,
                                          name,
                                          moment_version(c->before),
                                          moment_version(c->after),
                                          .limit = limit,
                                          .consistency = want};
    const struct quo_set_list_request set = {ns, name, none, none, limit, want};
    const struct quo_sum_request sum = {.ns = ns, .name = name, .consistency = want};
    const struct quo_presence_request exists = {ns, c->of, name, want};
    const struct quo_entry_request entry = {c->type == DELETE, ns, name, id, want, above};
    const struct quo_append_request append = {.ns = ns,
                                              .name = name,
                                              .consistency = want,
                                              .value = quo_slice_of("new"),
                                              .above = above,
                                              .has_opid = id.is_keyed,
                                              .only_replays = c->only_replays,
                                              .opid = id.opid,
                                              .digest = add.write.digest,
                                              .id = id};
    const struct quo_set_change_request change = {
        c->type == REMOVE, ns, name, quo_slice("\0\1a\0\1b", 6), 2, want, above};
    const struct quo_deletion_request clear = {ns,          c->of,   name, c->is_one_key,
                                               page.before, c->keep, want, above};
    const struct quo_slice folded =
        deferred_key(c->op, c->is_void ? QUO_DEFERRED_VOID : QUO_DEFERRED_ADDITION);

    if (c->type == MERGE)
        return start_merge(&page, job);
    if (c->type == NAMES)
        return quo_service_list_collection_names(s, &list, take_keys, NULL, job);
    if (c->type == EXISTS)
        return quo_service_check_collection_exists(s, &exists, take_presence, NULL, job);
    if (c->type == GET || c->type == DELETE)
        return quo_service_get_or_delete_entry(s, &entry, take_response, NULL, job);
    if (c->type == APPEND)
        return quo_service_append(s, &append, take_append, NULL, job);
    if (c->type == ADD || c->type == REMOVE)
        return quo_service_set_change(s, &change, take_change, NULL, job);
    if (c->type == CLEAR)
        return quo_service_delete_records(s, &clear, take_deletion, NULL, job);
    if (c->type == DEFER)
        return quo_service_try_defer_addition(s, &add, c->first, take_response, NULL, job)
                   ? QUO_OK
                   : QUO_BUSY;
    if (c->type == ERASE)
        return quo_service_erase_counter(s, ns, prefix, take_response, NULL) ? QUO_OK : QUO_BUSY;
    if (c->type == FOLD)
        return quo_service_fold_deferred_addition(s, ns, folded, take_response, NULL) ? QUO_OK
                                                                                      : QUO_BUSY;
    return c->of == TIMELINE ? quo_service_page(s, &page, take_entries, NULL, job)
           : c->of == SET    ? quo_service_set_list(s, &set, take_elements, NULL, job)
           : c->of == COUNTER
               ? quo_service_sum_counter(s, &sum, take_sum, NULL, job)
               : quo_service_list_sorted(s, &list, c->value_max, take_keys, NULL, job);
}

#endif
