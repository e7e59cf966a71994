/* Clients of a timeline, a set and a counter that merges: what they do, and what they are shown.
 * Many of their reads wait for a change. collections_verdict.c judges them. */
#include "proxy/collections/deferred.h"
#include "proxy/collections/merge.h"
#include "proxy/collections/set.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/deletion/deletion.h"
#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define ELEMENTS 3u
#define ELEMENT_LEN 3u
#define ADDITIONS_MAX 29u /* with two bits of the sum each; one more comes at the end */
#define DEMAND_WAIT_MS 60000u
#define DEMAND_TIMEOUT_MS 1000u

static const char *const elements[ELEMENTS] = {"\0\1x", "\0\1y", "\0\1z"};
static const char *const names[] = {"?", "timeline", "counter", "set"};
static const char *const timelines[] = {"timeline", "second", "third", "empty", "void", "unused"};
static const char *const deeds[] = {"read", "add to", "remove from", "delete"};

static struct quo_slice name_of(enum quo_collection collection)
{
    return quo_slice_of(names[collection]);
}

static struct quo_slice name_written_by(const struct sim_collection_op *op)
{
    return op->timeline > 0 ? quo_slice_of(timelines[op->timeline]) : name_of(op->collection);
}

static struct quo_slice prefix_of(enum quo_collection collection)
{
    static uint8_t prefix[16];
    return quo_slice(prefix, quo_collection_prefix(name_of(collection), prefix));
}

uint32_t sim_collection_partition(const struct sim *sim, enum quo_collection collection)
{
    return quo_map_partition(sim->all, quo_collection_ns(NAMESPACE, collection),
                             prefix_of(collection));
}

/* ---- answers ---- */

static void end(struct sim_collection_op *op, const char *what)
{
    struct sim *sim = sim_world;
    QUO_REQUIRE(op->ret == QUO_HISTORY_NEVER);
    op->ret = sim_stamp(sim);
    sim_mix(sim, op->ret << 2 | (uint64_t)op->outcome);
    sim_note(sim, "collections: operation %u ends: %s", op->id, what);
}

static void end_write(struct sim_collection_op *op, const struct quo_response *response)
{
    if (response->verdict == QUO_VERDICT_WRITTEN)
        op->outcome = QUO_HISTORY_OK;
    else if (response->outcome == QUO_NOT_APPLIED)
        op->outcome = QUO_HISTORY_NOT_APPLIED;
    end(op, op->outcome == QUO_HISTORY_OK        ? "done"
            : op->outcome == QUO_HISTORY_UNKNOWN ? "perhaps done"
                                                 : "not done");
}

static void on_added(void *context, const struct quo_response *response)
{
    end_write(context, response);
}

static void on_appended(void *context, const struct quo_append_answer *answer)
{
    struct sim_collection_op *op = context;
    if (answer->response->verdict == QUO_VERDICT_WRITTEN)
        op->version = answer->id.version;
    end_write(op, answer->response);
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    if (answer->more && answer->response->verdict == QUO_VERDICT_WRITTEN)
        end(context, "done in part");
    else
        end_write(context, answer->response);
}

static void on_changed(void *context, const struct quo_set_changed *answer)
{
    end_write(context, answer->response);
}

static bool is_same(const struct sim_shown *a, const struct sim_shown *b)
{
    return a->sum == b->sum && memcmp(a->items, b->items, sizeof a->items) == 0;
}

/* What a read shows; none: it failed. */
static void end_read(struct sim_collection_op *op, const struct sim_shown *shown)
{
    struct sim *sim = sim_world;
    if (shown == NULL) {
        end(op, "failed");
        return;
    }
    op->outcome = QUO_HISTORY_OK;
    op->shown = *shown;
    op->is_news = !is_same(shown, &op->known);
    if (!op->is_merged)
        sim->shown[op->collection] = *shown;
    if (op->wait_ms > 0 && !op->is_news &&
        sim->now < op->called_at + op->wait_ms * (uint64_t)SIM_MS)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "operation %u on the %s was told too soon that nothing has changed", op->id,
                    names[op->collection]);
    end(op, op->is_news ? "shows something else" : "shows what was known");
}

static void show(struct sim_shown *shown, uint32_t item)
{
    if (item >= 64 * QUO_COUNT(shown->items) || sim_shows(shown, item))
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "item %u is shown twice, or unheard of", item);
    else
        shown->items[item / 64] |= UINT64_C(1) << item % 64;
}

/* `last` is the version of the entry before it, or none. */
static void show_entry(struct sim_shown *shown, const struct quo_page_entry *entry,
                       struct quo_version *last)
{
    struct quo_record record;
    bool is_whole =
        quo_record_decode(entry->record, &record) == QUO_OK && record.value.len == sizeof(uint32_t);
    show(shown, is_whole ? quo_get_u32(record.value.data) : UINT32_MAX);
    if (!quo_version_is_none(*last) && quo_version_compare(*last, entry->id.version) <= 0)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "entries are not in their order");
    *last = entry->id.version;
}

static struct sim_shown shown_by_page(const struct quo_page_answer *page)
{
    struct sim_shown shown = {.is_partial = !quo_version_is_none(page->before)};
    struct quo_version last = QUO_VERSION_NONE;
    for (uint32_t i = 0; i < page->count; i++)
        show_entry(&shown, &page->entries[i], &last);
    return shown;
}

static struct sim_shown shown_by_list(const struct quo_set_list *list)
{
    struct sim_shown shown = {.is_partial = list->after.len > 0};
    for (uint32_t i = 0; i < list->count; i++) {
        struct quo_slice element = quo_slice(list->elements.data + i * ELEMENT_LEN, ELEMENT_LEN);
        uint32_t item = 0;
        while (item < ELEMENTS && memcmp(elements[item], element.data, ELEMENT_LEN) != 0)
            item++;
        show(&shown, item < ELEMENTS ? item : UINT32_MAX);
    }
    return shown;
}

static struct sim_shown shown_by_sum(const struct quo_sum_answer *answer)
{
    struct sim_shown shown = {0};
    if (!quo_slot_sum_value(&answer->sum, &shown.sum))
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "a sum that is no number");
    return shown;
}

static void on_page(void *context, const struct quo_page_answer *page)
{
    struct sim_shown shown = shown_by_page(page);
    end_read(context, page->verdict == QUO_VERDICT_FOUND ? &shown : NULL);
}

static void on_list(void *context, const struct quo_set_list *list)
{
    struct sim_shown shown = shown_by_list(list);
    end_read(context, list->verdict == QUO_VERDICT_FOUND ? &shown : NULL);
}

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    enum quo_verdict verdict = answer->response->verdict;
    struct sim_shown shown = shown_by_sum(answer);
    end_read(context,
             verdict == QUO_VERDICT_FOUND || verdict == QUO_VERDICT_ABSENT ? &shown : NULL);
}

static bool is_other_page(void *context, const struct quo_page_answer *page)
{
    const struct sim_collection_op *op = context;
    struct sim_shown shown = shown_by_page(page);
    return !is_same(&shown, &op->known);
}

static bool is_other_list(void *context, const struct quo_set_list *list)
{
    const struct sim_collection_op *op = context;
    struct sim_shown shown = shown_by_list(list);
    return !is_same(&shown, &op->known);
}

static bool is_other_sum(void *context, const struct quo_sum_answer *answer)
{
    const struct sim_collection_op *op = context;
    struct sim_shown shown = shown_by_sum(answer);
    return !is_same(&shown, &op->known);
}

/* ---- requests ---- */

static struct quo_opid opid_of(const struct sim_collection_op *op)
{
    return quo_opid_of_key(quo_slice(&op->of, sizeof op->of));
}

static enum quo_status delete_collection(struct quo_service *service,
                                         const struct quo_namespace *ns,
                                         struct sim_collection_op *op)
{
    struct quo_job *job;
    const struct quo_deletion_request request = {
        .ns = ns,
        .collection = op->collection,
        .name = name_written_by(op),
        .before = op->version,
        .keep = op->keep,
        .consistency = op->consistency,
    };
    return quo_service_delete_records(service, &request, on_deleted, op, &job);
}

static enum quo_status append(struct quo_service *service, const struct quo_namespace *ns,
                              struct sim_collection_op *op)
{
    struct quo_job *job;
    uint8_t value[sizeof(uint32_t)];
    quo_put_u32(value, op->id);
    const struct quo_append_request request = {
        .ns = ns,
        .name = name_written_by(op),
        .consistency = op->consistency,
        .value = quo_slice(value, sizeof value),
        .has_opid = op->is_keyed,
        .opid = opid_of(op),
    };
    return quo_service_append(service, &request, on_appended, op, &job);
}

static enum quo_status change(struct quo_service *service, const struct quo_namespace *ns,
                              struct sim_collection_op *op)
{
    struct quo_job *job;
    const struct quo_set_change_request request = {
        .is_remove = op->deed == SIM_REMOVE,
        .ns = ns,
        .name = name_of(op->collection),
        .elements = quo_slice(elements[op->element], ELEMENT_LEN),
        .count = 1,
        .consistency = op->consistency,
    };
    return quo_service_set_change(service, &request, on_changed, op, &job);
}

static struct quo_request addition_of(const struct quo_namespace *ns,
                                      const struct sim_collection_op *op)
{
    struct quo_request request = {
        .type = QUO_REQUEST_ADD,
        .ns = ns,
        .collection = QUO_COLLECTION_COUNTER,
        .key = prefix_of(op->collection),
        .consistency = op->consistency,
        .write.by = op->by,
        .write.has_opid = op->is_keyed,
        .write.opid = opid_of(op),
        .write.min = INT64_MIN,
        .write.max = INT64_MAX,
    };
    request.consistency.strong = false;
    request.consistency.r = 0;
    request.may_be_deferred = quo_request_is_deferrable_addition(&request);
    return request;
}

static void on_first_attempt(void *context, const struct quo_response *response)
{
    struct sim_collection_op *op = context;
    const struct sim_process *proxy = sim_proxy(sim_world, op->proxy);
    const struct quo_request request =
        addition_of(quo_map_namespace_by_id(proxy->map, NAMESPACE), op);
    struct quo_job *job;
    if (!request.may_be_deferred ||
        !quo_service_try_defer_addition(proxy->service, &request, response, on_added, op, &job))
        on_added(op, response);
}

static enum quo_status count(struct quo_service *service, const struct quo_namespace *ns,
                             struct sim_collection_op *op)
{
    const struct quo_request request = addition_of(ns, op);
    quo_ticket ticket;
    return quo_service_submit(service, &request, on_first_attempt, op, &ticket);
}

static quo_merge_fn on_merged;

static enum quo_status read_merged(struct sim_collection_op *op, struct quo_merge_place cursor)
{
    const struct sim_process *proxy = sim_proxy(sim_world, op->proxy);
    struct quo_slice all[QUO_COUNT(timelines)];
    struct quo_job *job;
    for (size_t i = 0; i < QUO_COUNT(all); i++)
        all[i] = quo_slice_of(timelines[i]);
    const struct quo_merge_request request = {
        .ns = quo_map_namespace_by_id(proxy->map, NAMESPACE),
        .names = all,
        .name_count = QUO_COUNT(all),
        .cursor = cursor,
        .limit = 2 + op->id % 4,
        .consistency = op->consistency,
    };
    return quo_service_merge_timelines(proxy->service, &request, on_merged, op, &job);
}

static void on_merged(void *context, const struct quo_merge_answer *page)
{
    struct sim_collection_op *op = context;
    for (uint32_t i = 0; i < page->count; i++)
        show_entry(&op->shown, &page->entries[i]->entry, &op->version);
    const struct sim_shown shown = op->shown;
    if (page->verdict == QUO_VERDICT_FOUND && page->cursor.name.len == 0)
        end_read(op, &shown);
    else if (page->verdict != QUO_VERDICT_FOUND || read_merged(op, page->cursor) != QUO_OK)
        end_read(op, NULL);
}

static enum quo_status read_timeline(struct quo_service *service, const struct quo_namespace *ns,
                                     struct sim_collection_op *op)
{
    struct quo_job *job;
    quo_ticket ticket;
    const struct quo_page_request request = {
        .ns = ns,
        .name = name_of(op->collection),
        .limit = QUO_SCAN_COUNT_MAX,
        .consistency = op->consistency,
    };
    if (op->wait_ms > 0)
        return quo_service_long_poll_timeline(service, &request, op->wait_ms, is_other_page,
                                              on_page, op, &ticket);
    if (op->is_merged)
        return read_merged(op, (struct quo_merge_place){.name.len = 0});
    return quo_service_page(service, &request, on_page, op, &job);
}

static enum quo_status read_set(struct quo_service *service, const struct quo_namespace *ns,
                                struct sim_collection_op *op)
{
    struct quo_job *job;
    quo_ticket ticket;
    const struct quo_set_list_request request = {
        .ns = ns,
        .name = name_of(op->collection),
        .limit = QUO_SCAN_COUNT_MAX,
        .consistency = op->consistency,
    };
    if (op->wait_ms > 0)
        return quo_service_long_poll_set(service, &request, op->wait_ms, is_other_list, on_list, op,
                                         &ticket);
    return quo_service_set_list(service, &request, on_list, op, &job);
}

static enum quo_status read_counter(struct quo_service *service, const struct quo_namespace *ns,
                                    struct sim_collection_op *op)
{
    struct quo_job *job;
    quo_ticket ticket;
    const struct quo_sum_request request = {
        .ns = ns,
        .name = name_of(op->collection),
        .consistency = op->consistency,
    };
    if (op->wait_ms > 0)
        return quo_service_long_poll_counter(service, &request, op->wait_ms, is_other_sum, on_sum,
                                             op, &ticket);
    return quo_service_sum_counter(service, &request, on_sum, op, &job);
}

void sim_collection_submit(struct sim_process *proxy, uint32_t id)
{
    typedef enum quo_status submit_fn(struct quo_service *, const struct quo_namespace *,
                                      struct sim_collection_op *);
    static submit_fn *const reads[] = {NULL, read_timeline, read_counter, read_set};
    static submit_fn *const writes[] = {NULL, append, count, change};
    struct sim_collection_op *op = &sim_world->collection_ops[id];
    submit_fn *submit = (op->deed == SIM_READ ? reads : writes)[op->collection];
    if (op->deed == SIM_DELETE)
        submit = delete_collection;
    op->called_at = sim_world->now;
    if (submit(proxy->service, quo_map_namespace_by_id(proxy->map, NAMESPACE), op) == QUO_OK)
        return;
    if (op->deed != SIM_READ)
        op->outcome = QUO_HISTORY_NOT_APPLIED;
    end(op, "refused");
}

/* Each addition has two bits of the sum to itself, so a sum says which of them count how often. */
static int64_t next_amount(const struct sim *sim, const struct sim_collection_op *op)
{
    int64_t by = 1;
    for (const struct sim_collection_op *w = sim->collection_ops; w < op; w++)
        if (w->collection == QUO_COLLECTION_COUNTER && w->deed == SIM_ADD && w->of == w->id)
            by *= 4;
    return by;
}

static struct sim_collection_op *start(struct sim *sim, enum quo_collection collection,
                                       enum sim_deed deed, enum quo_level level,
                                       uint32_t timeout_ms, uint32_t wait_ms)
{
    const struct quo_ask ask = {
        .has_level = true, .level = level, .r = -1, .w = -1, .dw = -1, .timeout_ms = timeout_ms};
    const struct quo_namespace *ns = quo_map_namespace_by_id(sim->all, NAMESPACE);
    uint32_t proxy;
    if (sim->collection_count == SIM_COLLECTION_OPS_MAX || !sim_choose_proxy(sim, &proxy))
        return NULL;
    struct sim_collection_op *op = &sim->collection_ops[sim->collection_count];
    *op = (struct sim_collection_op){.id = sim->collection_count++,
                                     .collection = collection,
                                     .deed = deed,
                                     .proxy = proxy,
                                     .proxy_life = sim_proxy(sim, proxy)->incarnation,
                                     .wait_ms = wait_ms,
                                     .known = sim->shown[collection],
                                     .element = (uint32_t)sim_below(&sim->rng, ELEMENTS),
                                     .by = sim_chance(&sim->rng, 800) ? 1 : -2,
                                     .call = sim_stamp(sim),
                                     .ret = QUO_HISTORY_NEVER,
                                     .outcome = QUO_HISTORY_UNKNOWN};
    op->of = op->id;
    if (sim->swarm.merges_timelines && collection == QUO_COLLECTION_TIMELINE && !sim->healing) {
        op->is_merged = deed == SIM_READ && wait_ms == 0;
        op->timeline = deed != SIM_READ && sim_chance(&sim->rng, 600) ? op->element : 0;
    }
    if (sim->swarm.deletes_collections)
        op->by = next_amount(sim, op);
    char why[256];
    enum quo_status status =
        deed == SIM_READ
            ? quo_scan_resolve(ns, &ask, &op->consistency, why, sizeof why)
            : quo_consistency_resolve(ns, &ask, true, &op->consistency, why, sizeof why);
    QUO_REQUIRE(status == QUO_OK);
    sim_note(sim, "collections: operation %u: %s the %s at level %s, through proxy%u, waits %u ms",
             op->id, deeds[deed], names[collection], quo_level_name(level), proxy, wait_ms);
    sim_at(sim, sim->now + sim_below(&sim->rng, 100), SIM_EVENT_COLLECTION, sim_proxy(sim, proxy),
           op->id, NULL);
    return op;
}

static enum quo_level any_level(struct sim *sim)
{
    static const enum quo_level levels[] = {QUO_LEVEL_EVENTUAL, QUO_LEVEL_QUORUM, QUO_LEVEL_QUORUM,
                                            QUO_LEVEL_ALL};
    return levels[sim_below(&sim->rng, QUO_COUNT(levels))];
}

static void start_any(struct sim *sim, uint32_t timeout_ms)
{
    enum quo_collection collection =
        (enum quo_collection)sim_between(&sim->rng, QUO_COLLECTION_TIMELINE, QUO_COLLECTION_SET);
    enum sim_deed deed = sim_chance(&sim->rng, 600) ? SIM_READ : SIM_ADD;
    if (deed == SIM_ADD && collection == QUO_COLLECTION_SET && sim_chance(&sim->rng, 400))
        deed = SIM_REMOVE;
    uint32_t wait_ms = deed == SIM_READ && sim_chance(&sim->rng, 700)
                           ? (uint32_t)sim_between(&sim->rng, 1, sim->swarm.collection_wait_ms)
                           : 0;
    (void)start(sim, collection, deed, any_level(sim), timeout_ms, wait_ms);
}

/* An earlier addition to the collection; NULL: none was found. */
static const struct sim_collection_op *any_addition(struct sim *sim, enum quo_collection collection)
{
    const struct sim_collection_op *w =
        sim->collection_ops + sim_below(&sim->rng, sim->collection_count + 1);
    while (w-- > sim->collection_ops)
        if (w->collection == collection && w->deed == SIM_ADD)
            return w;
    return NULL;
}

static void start_with_deletions(struct sim *sim, uint32_t timeout_ms)
{
    const enum quo_collection collection = (enum quo_collection)sim_between(
        &sim->rng, QUO_COLLECTION_TIMELINE,
        sim_chance(&sim->rng, 500) ? QUO_COLLECTION_SET : QUO_COLLECTION_COUNTER);
    const uint64_t draw = sim_below(&sim->rng, 100);
    const enum sim_deed deed = draw < 35 ? SIM_READ : draw < 85 ? SIM_ADD : SIM_DELETE;
    const struct sim_collection_op *earlier = any_addition(sim, collection);
    const bool is_full =
        next_amount(sim, sim->collection_ops + sim->collection_count) >> 2 * ADDITIONS_MAX != 0;
    const bool adds = deed == SIM_ADD && collection == QUO_COLLECTION_COUNTER;
    const bool repeats =
        adds && earlier != NULL && earlier->is_keyed && (is_full || sim_chance(&sim->rng, 400));
    const uint32_t wait_ms =
        deed == SIM_READ && sim_chance(&sim->rng, 200) ? sim->swarm.collection_wait_ms : 0;
    struct sim_collection_op *op =
        adds && is_full && !repeats
            ? NULL
            : start(sim, collection, deed, any_level(sim), timeout_ms, wait_ms);
    if (op == NULL)
        return;
    op->is_keyed = repeats || sim_chance(&sim->rng, adds ? 800 : 300);
    if (repeats) {
        op->of = earlier->of;
        op->by = earlier->by;
    }
    if (deed != SIM_DELETE || collection != QUO_COLLECTION_TIMELINE || sim_chance(&sim->rng, 300))
        return;
    if (earlier != NULL && sim_chance(&sim->rng, 500))
        op->version = earlier->version;
    else
        op->keep = (uint32_t)sim_between(&sim->rng, 1, 4);
}

void sim_collection_next(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    if (sim->healing || sim->collection_count >= s->collection_ops)
        return;
    (s->deletes_collections ? start_with_deletions : start_any)(
        sim, (uint32_t)sim_between(&sim->rng, s->timeout_min_ms, s->timeout_max_ms));
    sim_at(sim, sim->now + sim_below(&sim->rng, s->think_max_us), SIM_EVENT_COLLECTOR, NULL, 0,
           NULL);
}

/* ---- all is healed ---- */

/* Returns whether the operation has succeeded. */
static bool await(struct sim *sim, const struct sim_collection_op *op, uint64_t us)
{
    uint64_t until = sim->now + us;
    while (op != NULL && op->ret == QUO_HISTORY_NEVER && sim->now < until && !sim_failed(sim))
        if (!sim_advance_one(sim, until))
            break;
    return op != NULL && op->outcome == QUO_HISTORY_OK;
}

bool sim_collection_read_all(struct sim *sim, enum quo_collection collection)
{
    return await(sim, start(sim, collection, SIM_READ, QUO_LEVEL_ALL, DEMAND_TIMEOUT_MS, 0),
                 2 * DEMAND_TIMEOUT_MS * SIM_MS);
}

/* What is not there is added to a set, and what is there is removed: anything else is no change. */
static bool change_all(struct sim *sim, enum quo_collection collection,
                       const struct sim_shown *before)
{
    enum sim_deed deed =
        collection == QUO_COLLECTION_SET && sim_shows(before, 0) ? SIM_REMOVE : SIM_ADD;
    struct sim_collection_op *op =
        start(sim, collection, deed, QUO_LEVEL_ALL, DEMAND_TIMEOUT_MS, 0);
    if (op != NULL)
        op->element = 0;
    return await(sim, op, 2 * DEMAND_TIMEOUT_MS * SIM_MS);
}

void sim_collection_demand(struct sim *sim, enum quo_collection collection)
{
    enum quo_level level = any_level(sim);
    if (!sim_collection_read_all(sim, collection))
        return;
    const struct sim_shown before = sim->shown[collection];
    const struct sim_collection_op *waiting =
        start(sim, collection, SIM_READ, level, DEMAND_TIMEOUT_MS, DEMAND_WAIT_MS);
    sim_advance(sim, sim->now + sim_below(&sim->rng, 20 * SIM_MS));
    if (waiting == NULL || !change_all(sim, collection, &before))
        return;
    await(sim, waiting, sim_wait_told_us(sim));
    if (waiting->ret == QUO_HISTORY_NEVER && !sim_failed(sim))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                    "who waits for a change of the %s at level %s is not told of one",
                    names[collection], quo_level_name(level));
}
