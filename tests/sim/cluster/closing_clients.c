/* The requests of a world of closings. Once a closing has returned, no write to its keys that
 * begins later may be acknowledged, unless it names a weak level. No other key may be called
 * closed. */
#include "proxy/collections/deferred.h"
#include "proxy/collections/set.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/deletion/deletion.h"
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/intents/decided.h"
#include "tests/sim/cluster/closings.h"

#define LINES 3u

struct closing_history closing_history;
const char *const closing_accounts[CLOSING_ACCOUNTS] = {"a/ada", "a/bob", "b/cy", "b/di"};

static const char *const deeds[] = {"get",      "put",    "delete", "delete prefix",
                                    "transfer", "add",    "sum",    "delete counter",
                                    "append",   "insert", "remove"};

static bool is_write(const struct closing_call *call)
{
    return call->deed != CLOSING_GET && call->deed != CLOSING_SUM;
}

/* Answers */

static void on_answer(void *context, const struct quo_response *response)
{
    struct closing_call *call = context;
    struct sim *sim = sim_world;
    const uint64_t closed = closing_history.closed;

    call->is_answered = true;
    call->response = *response;
    if (call->deed == CLOSING_GET && response->verdict == QUO_VERDICT_FOUND &&
        !sim_number_of(response->record.value, &call->number))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "%s has what nobody wrote", call->name);
    sim_note(sim, "closings: request %td ends with verdict %d, %s", call - closing_history.calls,
             (int)response->verdict, quo_status_text(response->refusal));
    if (response->verdict == QUO_VERDICT_WRITTEN && call->is_in_range && call->closing == 0 &&
        !call->is_weak && closed != 0 && call->called > closed)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "proxy%u acknowledges \"%s %s\" while closed", call->proxy, deeds[call->deed],
                    call->name);
    if (response->refusal == QUO_CLOSED && !call->is_in_range)
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "%s is called closed", call->name);
}

static void on_added(void *context, const struct quo_response *response)
{
    struct closing_call *call = context;
    struct quo_job *job;

    if (!call->addition.may_be_deferred ||
        !quo_service_try_defer_addition(sim_proxy(sim_world, call->proxy)->service, &call->addition,
                                        response, on_answer, call, &job))
        on_answer(call, response);
}

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    struct closing_call *call = context;

    QUO_REQUIRE(quo_slot_sum_value(&answer->sum, &call->number));
    on_answer(call, answer->response);
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    on_answer(context, answer->response);
}

static void on_appended(void *context, const struct quo_append_answer *answer)
{
    on_answer(context, answer->response);
}

static void on_set_changed(void *context, const struct quo_set_changed *answer)
{
    on_answer(context, answer->response);
}

static void on_transferred(void *context, const struct quo_atomic_answer *answer)
{
    const bool is_done = answer->ending == QUO_ATOMIC_WRITTEN || answer->ending == QUO_ATOMIC_LATE;

    on_answer(context, &(struct quo_response){.verdict = is_done ? QUO_VERDICT_WRITTEN
                                                                 : QUO_VERDICT_TIMEOUT});
}

/* Requests */

static enum quo_status submit_transfer(struct quo_service *service, struct closing_call *call,
                                       const struct quo_request *payer)
{
    struct quo_request lines[LINES];
    struct quo_atomic_request request = {
        .lines = lines, .count = LINES, .timeout_ms = CLOSING_TIMEOUT_MS};
    struct quo_job *job;
    uint32_t first = 0;

    while (closing_accounts[first] != call->name)
        first++;
    for (uint32_t i = 0; i < LINES; i++) {
        lines[i] = *payer;
        lines[i].type = QUO_REQUEST_ADD;
        lines[i].key = quo_slice_of(closing_accounts[(first + i) % CLOSING_ACCOUNTS]);
        lines[i].write = (struct quo_write){.by = i == 0 ? -2 : 1};
    }
    quo_put_u64(request.opid.bytes + 8, call->called);
    quo_opid_make_atomic(&request.opid);
    return quo_service_write_atomic(service, &request, on_transferred, call, &job);
}

/* This takes the same steps as the handler of keys. */
static enum quo_status submit_addition(struct sim_process *proxy, struct closing_call *call,
                                       struct quo_request request)
{
    struct quo_job *job;

    request.type = QUO_REQUEST_ADD;
    request.collection = QUO_COLLECTION_COUNTER;
    request.key = quo_slice(call->prefix, quo_collection_prefix(request.key, call->prefix));
    request.consistency.strong = false;
    request.consistency.r = 0;
    request.write = (struct quo_write){.by = call->by, .has_opid = call->key != 0};
    if (call->key != 0)
        request.write.opid = quo_opid_of_key(quo_slice(&call->key, sizeof call->key));
    if (quo_request_is_addition_to_check(proxy->service, proxy->map, &request))
        return quo_service_check_and_add(proxy->service, &request, on_answer, call, &job);
    request.may_be_deferred = quo_request_is_deferrable_addition(&request);
    call->addition = request;
    return quo_service_submit(proxy->service, &request, on_added, call, NULL);
}

static enum quo_status submit_job(struct quo_service *service, struct closing_call *call,
                                  const struct quo_request *of)
{
    const struct quo_sum_request sum = {.ns = of->ns,
                                        .name = of->key,
                                        .consistency = {.level = QUO_LEVEL_QUORUM,
                                                        .n = of->ns->n,
                                                        .r = of->ns->rs,
                                                        .timeout_ms = CLOSING_TIMEOUT_MS}};
    const struct quo_append_request append = {
        .ns = of->ns,
        .name = of->key,
        .consistency = of->consistency,
        .has_opid = call->key != 0,
        .opid = quo_opid_of_key(quo_slice(&call->key, sizeof call->key))};
    const struct quo_set_change_request change = {.is_remove = call->deed == CLOSING_REMOVE,
                                                  .ns = of->ns,
                                                  .name = of->key,
                                                  .elements = quo_slice("\0\1e", 3),
                                                  .count = 1,
                                                  .consistency = of->consistency};
    const struct quo_deletion_request deletion = {.ns = of->ns,
                                                  .collection = call->deed == CLOSING_DELETE_COUNTER
                                                                    ? QUO_COLLECTION_COUNTER
                                                                    : QUO_COLLECTION_NONE,
                                                  .name = of->key,
                                                  .consistency = of->consistency};
    struct quo_job *job;

    if (call->deed == CLOSING_SUM)
        return quo_service_sum_counter(service, &sum, on_sum, call, &job);
    if (call->deed == CLOSING_APPEND)
        return quo_service_append(service, &append, on_appended, call, &job);
    if (call->deed == CLOSING_INSERT || call->deed == CLOSING_REMOVE)
        return quo_service_set_change(service, &change, on_set_changed, call, &job);
    return quo_service_delete_records(service, &deletion, on_deleted, call, &job);
}

static enum quo_status submit_call(struct sim_process *proxy, struct closing_call *call)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, CLOSING_NAMESPACE);
    struct quo_request request = {
        .type = QUO_REQUEST_GET, .ns = ns, .key = quo_slice_of(call->name)};
    struct quo_ask ask = quo_ask_of_level(QUO_LEVEL_EVENTUAL, CLOSING_TIMEOUT_MS);
    char text[256];

    ask.has_level = call->is_weak;
    QUO_REQUIRE(quo_consistency_resolve(ns, &ask, is_write(call), &request.consistency, text,
                                        sizeof text) == QUO_OK);
    request.consistency.closing = call->closing;
    if (call->deed == CLOSING_TRANSFER)
        return submit_transfer(proxy->service, call, &request);
    if (call->deed == CLOSING_ADD)
        return submit_addition(proxy, call, request);
    if (call->deed > CLOSING_DELETE)
        return submit_job(proxy->service, call, &request);
    if (call->deed == CLOSING_DELETE)
        request.type = QUO_REQUEST_DELETE;
    if (call->deed == CLOSING_PUT) {
        snprintf(text, sizeof text, "%td", call - closing_history.calls);
        request.type = QUO_REQUEST_PUT;
        request.write.value = quo_slice_of(text);
    }
    return quo_service_submit(proxy->service, &request, on_answer, call, NULL);
}

struct closing_call *closing_send(struct sim *sim, struct closing_call wanted)
{
    QUO_REQUIRE(closing_history.count < CLOSING_CALLS_MAX);
    struct closing_call *call = &closing_history.calls[closing_history.count++];
    struct sim_process *proxy = sim_proxy(sim, wanted.proxy);
    const struct quo_closing *known =
        quo_closings_find_closed(&proxy->map->closings, CLOSING_NAMESPACE);

    *call = wanted;
    call->called = sim_stamp(sim);
    call->is_in_range = call->name[0] == 'a' || call->deed == CLOSING_TRANSFER;
    call->response = (struct quo_response){.verdict = QUO_VERDICT_REFUSED, .outcome = QUO_UNKNOWN};
    /* HTTP is not simulated, so this stands for its check of the proxy's own map. */
    const bool is_kept_out = call->is_in_range && (known != NULL ? known->id : 0) != call->closing;
    call->is_answered = !proxy->alive || proxy->frozen || is_kept_out;
    if (call->is_answered)
        return call;
    sim_note(sim, "closings: request %u, %s %s, reaches proxy%u", closing_history.count - 1,
             deeds[call->deed], call->name, call->proxy);
    call->is_answered = submit_call(proxy, call) != QUO_OK;
    sim_process_end_turn(proxy);
    return call;
}

void closing_send_any_write(struct sim *sim, uint32_t proxy)
{
    static const enum closing_deed of_crdt[] = {CLOSING_ADD, CLOSING_DELETE_COUNTER, CLOSING_APPEND,
                                                CLOSING_INSERT, CLOSING_REMOVE};
    static const char *const names[] = {"a/key", "a/key", "a/other", "b/key"};
    const enum quo_kind kind = sim->swarm.kind;
    struct closing_call call = {
        .deed = (enum closing_deed)sim_between(&sim->rng, CLOSING_PUT, CLOSING_DELETE_PREFIX),
        .proxy = proxy,
        .by = 1};

    call.name = names[sim_below(&sim->rng, QUO_COUNT(names))];
    call.is_weak = kind != QUO_KIND_CAS && sim_chance(&sim->rng, 150);
    if (kind == QUO_KIND_CAS && sim_chance(&sim->rng, 600)) {
        call.deed = CLOSING_TRANSFER;
        call.name = closing_accounts[sim_below(&sim->rng, CLOSING_ACCOUNTS)];
    } else if (kind == QUO_KIND_CRDT && sim_chance(&sim->rng, 700)) {
        call.deed = of_crdt[sim_below(&sim->rng, QUO_COUNT(of_crdt))];
        /* Keys are few, so that many requests repeat a recent one. */
        call.key = sim_chance(&sim->rng, 700) ? 1 + closing_history.count / 40 : 0;
    }
    (void)closing_send(sim, call);
}
