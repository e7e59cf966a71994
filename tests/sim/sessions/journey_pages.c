/* The requests of a journey for a timeline, two merged timelines, a set, a counter or a listing. */
#include "proxy/collections/merge.h"
#include "proxy/collections/set.h"
#include "proxy/collections/sum.h"
#include "proxy/http/common/session.h"
#include "proxy/listing/list.h"
#include "tests/sim/sessions/journey.h"

#define LIMIT (2 * JOURNEY_STEPS)

static const struct quo_slice names[] = {{(const uint8_t *)"journey", 7},
                                         {(const uint8_t *)"detour", 6}};

static bool await_answer(struct journey *j, struct sim_process *proxy, enum quo_status status)
{
    j->is_answered = false;
    j->verdict = QUO_VERDICT_REFUSED;
    sim_process_end_turn(proxy);
    if (status == QUO_OK && !sim_await(j->sim, &j->is_answered, SIM_MS * 4 * JOURNEY_TIMEOUT_MS))
        sim_violate(j->sim, SIM_LIVENESS, SIM_KEYS_MAX, "a session's collection gives no answer");
    return j->verdict <= QUO_VERDICT_WRITTEN;
}

/* ---- writes ---- */

static void on_written(void *context, const struct quo_response *response)
{
    struct journey *j = context;
    j->is_answered = true;
    j->verdict = response->verdict;
    if (!j->is_own || response->verdict != QUO_VERDICT_WRITTEN)
        return;
    *(j->is_delete ? &j->gone : &j->present) |= UINT64_C(1) << j->item;
    quo_session_record_collection(j->token, response);
}

static void on_appended(void *context, const struct quo_append_answer *answer)
{
    struct journey *j = context;
    if (j->item < JOURNEY_FIRST_ITEMS)
        j->ids[j->item] = answer->id;
    on_written(j, answer->response);
}

static void on_set_changed(void *context, const struct quo_set_changed *answer)
{
    on_written(context, answer->response);
}

static enum quo_status submit_write(struct journey *j, struct quo_service *service,
                                    const struct quo_namespace *ns, struct quo_consistency want)
{
    const struct quo_slice name = names[j->subject == JOURNEY_MERGE ? j->item % 2 : 0];
    const uint8_t element[] = {0, 1, j->item};
    uint8_t prefix[QUO_COLLECTION_NAME_MAX + 2];
    struct quo_job *job;
    if (j->subject == JOURNEY_COUNTER) {
        const struct quo_request add = {.type = QUO_REQUEST_ADD,
                                        .ns = ns,
                                        .collection = QUO_COLLECTION_COUNTER,
                                        .key =
                                            quo_slice(prefix, quo_collection_prefix(name, prefix)),
                                        .consistency = want,
                                        .write.by = INT64_C(1) << j->item};
        return quo_service_submit(service, &add, on_written, j, NULL);
    }
    if (j->subject == JOURNEY_SET) {
        const struct quo_set_change_request change = {
            j->is_delete, ns, name, quo_slice(element, sizeof element), 1, want, 0};
        return quo_service_set_change(service, &change, on_set_changed, j, &job);
    }
    if (j->is_delete) {
        const struct quo_entry_request entry = {true, ns, name, j->ids[j->item], want, 0};
        return quo_service_get_or_delete_entry(service, &entry, on_written, j, &job);
    }
    const struct quo_append_request append = {.ns = ns,
                                              .name = name,
                                              .consistency = want,
                                              .value = quo_slice(&j->item, 1),
                                              .has_opid = sim_chance(&j->rng, 600),
                                              .opid = quo_opid_of_key(quo_slice(&j->item, 1))};
    return quo_service_append(service, &append, on_appended, j, &job);
}

bool sim_journey_write(struct journey *j, struct sim_process *proxy, enum quo_level level)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, 1);
    const struct quo_ask ask = quo_ask_of_level(level, JOURNEY_TIMEOUT_MS);
    struct quo_consistency want;
    QUO_REQUIRE(quo_consistency_resolve(ns, &ask, true, &want, NULL, 0) == QUO_OK);
    want.strong &= j->subject != JOURNEY_COUNTER; /* An addition has no query phase. */
    if (j->is_own)
        quo_session_apply_to_job(j->token, ns, &want);
    want.session.is_passive = level == QUO_LEVEL_EVENTUAL;
    j->doomed |= (uint64_t)j->is_delete << j->item;
    sim_note(j->sim, "journey: %s %s item %u through %s", j->is_own ? "the session" : "a stranger",
             j->is_delete ? "deletes" : "writes", j->item, sim_process_name(proxy));
    return await_answer(j, proxy, submit_write(j, proxy->service, ns, want));
}

/* ---- reads ---- */

/* A page that has been cut short says nothing of the items that it lacks. */
static void judge_page(struct journey *j, enum quo_verdict verdict,
                       const struct quo_receipt *receipt, uint64_t shown, bool is_whole)
{
    j->is_answered = true;
    j->verdict = verdict;
    quo_session_record_page(j->token, verdict, receipt);
    sim_note(j->sim, "journey: page %d of %u replies shows %llx", verdict, receipt->replies,
             (unsigned long long)shown);
    if (verdict > QUO_VERDICT_ABSENT)
        return;
    const uint64_t missing = is_whole ? j->present & ~shown : 0;
    if ((missing & ~j->doomed) != 0 || (j->gone & shown) != 0)
        sim_violate(j->sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "a session's page of kind %d lacks the items %llx, and brings back %llx",
                    j->subject, (unsigned long long)(missing & ~j->doomed),
                    (unsigned long long)(j->gone & shown));
    j->present |= shown;
    j->gone |= missing;
}

static uint64_t bit_of_entry(const struct quo_page_entry *entry)
{
    struct quo_record record;
    QUO_REQUIRE(quo_record_decode(entry->record, &record) == QUO_OK);
    return UINT64_C(1) << record.value.data[0];
}

static void on_page(void *context, const struct quo_page_answer *page)
{
    uint64_t shown = 0;
    for (uint32_t i = 0; page->verdict == QUO_VERDICT_FOUND && i < page->count; i++)
        shown |= bit_of_entry(&page->entries[i]);
    judge_page(context, page->verdict, &page->receipt, shown, quo_version_is_none(page->before));
}

static void on_merged(void *context, const struct quo_merge_answer *page)
{
    uint64_t shown = 0;
    for (uint32_t i = 0; page->verdict == QUO_VERDICT_FOUND && i < page->count; i++)
        shown |= bit_of_entry(&page->entries[i]->entry);
    judge_page(context, page->verdict, &page->receipt, shown, page->cursor.name.len == 0);
}

static void on_listed(void *context, const struct quo_set_list *list)
{
    uint64_t shown = 0;
    for (size_t i = 0; list->verdict == QUO_VERDICT_FOUND && i < list->count; i++)
        shown |= UINT64_C(1) << list->elements.data[3 * i + 2];
    judge_page(context, list->verdict, &list->receipt, shown, list->after.len == 0);
}

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    int64_t sum;
    QUO_REQUIRE(quo_slot_sum_value(&answer->sum, &sum));
    judge_page(context, answer->response->verdict, &answer->response->receipt, (uint64_t)sum, true);
}

static enum quo_status submit_read(struct journey *j, struct quo_service *service,
                                   const struct quo_namespace *ns, struct quo_consistency want)
{
    const struct quo_page_request page = {
        .ns = ns, .name = names[0], .limit = LIMIT, .consistency = want};
    const struct quo_merge_request merge = {
        .ns = ns, .names = names, .name_count = 2, .limit = LIMIT, .consistency = want};
    const struct quo_set_list_request list = {
        .ns = ns, .name = names[0], .limit = LIMIT, .consistency = want};
    const struct quo_sum_request sum = {.ns = ns, .name = names[0], .consistency = want};
    struct quo_job *job;
    switch (j->subject) {
    case JOURNEY_TIMELINE:
        return quo_service_page(service, &page, on_page, j, &job);
    case JOURNEY_MERGE:
        return quo_service_merge_timelines(service, &merge, on_merged, j, &job);
    case JOURNEY_SET:
        return quo_service_set_list(service, &list, on_listed, j, &job);
    default:
        return quo_service_sum_counter(service, &sum, on_sum, j, &job);
    }
}

bool sim_journey_read(struct journey *j, struct sim_process *proxy)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, 1);
    const struct quo_ask ask = quo_ask_of_level(QUO_LEVEL_SESSION, JOURNEY_TIMEOUT_MS);
    struct quo_consistency want;
    QUO_REQUIRE(quo_scan_resolve(ns, &ask, &want, NULL, 0) == QUO_OK);
    quo_session_apply_to_job(j->token, ns, &want);
    sim_note(j->sim, "journey: the session reads through %s", sim_process_name(proxy));
    return await_answer(j, proxy, submit_read(j, proxy->service, ns, want));
}

static void on_key_listed(void *context, const struct quo_list_answer *page)
{
    struct journey *j = context;
    j->is_answered = true;
    j->verdict = page->verdict;
    quo_session_record_listing(j->token, page->verdict, &page->receipt, page->newest);
    if (page->verdict != QUO_VERDICT_FOUND || (page->count == 0 && page->more))
        return;
    if (page->count == 0 || quo_version_compare(page->keys[0].changed, j->version) < 0)
        sim_violate(j->sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a session's listing goes back");
    else
        j->version = j->listed = page->keys[0].changed;
}

bool sim_journey_list(struct journey *j, struct sim_process *proxy)
{
    const struct quo_ask ask = quo_ask_of_level(QUO_LEVEL_SESSION, JOURNEY_TIMEOUT_MS);
    struct quo_list_request list = {
        .ns = quo_map_namespace_by_id(proxy->map, 1), .prefix = sim_key(0), .limit = 1};
    struct quo_job *job;
    QUO_REQUIRE(quo_scan_resolve_listing(list.ns, &ask, &list.consistency, NULL, 0) == QUO_OK);
    quo_session_apply_to_job(j->token, list.ns, &list.consistency);
    sim_listing_allow_reads(proxy, &list);
    sim_note(j->sim, "journey: the session lists through %s", sim_process_name(proxy));
    return await_answer(j, proxy,
                        (sim_chance(&j->rng, 500) ? quo_service_list_sorted : quo_service_list)(
                            proxy->service, &list, 0, on_key_listed, j, &job));
}
