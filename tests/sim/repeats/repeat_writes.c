/* Writes of every type, each of which must get its first answer again whenever it is repeated. */
#include "proxy/collections/deferred.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/deletion/deletion.h"
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/intents/decided.h"
#include "tests/sim/repeats/repeats.h"
#include "tests/sim/shops/shops.h"

#define WRITES_MAX 2600u
#define AT_ONCE_MAX 8u
#define TIMEOUT_MS 2000u
#define TRIES_MAX 40u
#define ACCOUNTS 3u
#define ITEMS 3u
#define LIKES "\0\5likes"

enum type {
    TRANSFER, /* This batch moves money between two accounts, unless one would be overdrawn. */
    HANDOVER, /* This batch deletes an item, and creates another that expires, so no key stays. */
    ADDITION,
    LOCK, /* It creates an item that expires. */
    UNLOCK,
    APPEND,
    LIKE,
    /* The rest have no Idempotency-Key, and are never repeated. */
    UNKEYED,
    TRIM,
    DRAWN_TYPES,
    BALANCE = DRAWN_TYPES,
    LIKES_SUM,
};

/* A repetition must get these parts of the first answer again. */
struct answer {
    enum quo_change_code code;
    struct quo_version etags[2];
    int64_t sums[2];
};

struct write {
    struct shop_call call;
    enum type type;
    uint32_t ns, key, tries;
    int64_t amount;
    uint64_t until_ms; /* It must be remembered up to this true time. */
    bool is_open;      /* It is sent until it gets a definite answer. */
    bool resolves;     /* This time the client resolves it instead. */
    bool is_answered;
    struct answer first;
    struct quo_response failure;
};

static struct write writes[WRITES_MAX];
static uint32_t write_count;
static struct write *aimed_at;

void repeat_writes_reset(void)
{
    write_count = 0;
    aimed_at = NULL;
}

static bool is_batch(const struct write *w)
{
    return w->type == TRANSFER || w->type == HANDOVER;
}

static struct quo_opid id_of(const struct write *w)
{
    const uint64_t number = (uint64_t)(w - writes);
    struct quo_opid id = quo_opid_of_key(quo_slice(&number, sizeof number));

    if (is_batch(w))
        quo_opid_make_atomic(&id);
    return id;
}

static struct quo_slice key_of(const struct write *w, uint32_t line)
{
    static const char accounts[] = "PQR", items[] = "XYZ";

    if (w->type == HANDOVER || w->type == LOCK || w->type == UNLOCK)
        return quo_slice(&items[(w->key + line) % ITEMS], 1);
    return quo_slice(&accounts[(w->key + line) % ACCOUNTS], 1);
}

/* Returns a request for the write's first key. Only that one can refuse a batch. */
static struct quo_request request_of(const struct write *w)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(w->call.proxy->map, w->ns);
    struct quo_request request = {.type = QUO_REQUEST_ADD,
                                  .ns = ns,
                                  .key = key_of(w, 0),
                                  .consistency = quo_strong_consistency(ns, TIMEOUT_MS),
                                  .write = {.has_opid = w->type < UNKEYED, .opid = id_of(w)}};

    if (w->ns == REPEAT_CRDT) {
        request.consistency.level = QUO_LEVEL_QUORUM;
        request.consistency.strong = false;
    }
    if (w->resolves) {
        /* A repetition that has timed out gives its client such an operation id. */
        request.type = QUO_REQUEST_RESOLVE;
        request.write.since = (shop_true_ms(sim_world) - 2 * sim_world->swarm.skew_ms) << 16;
    } else if (w->type == TRANSFER || w->type == ADDITION) {
        request.write.by = w->amount;
        request.write.has_min = true;
    } else if (w->type == HANDOVER || w->type == LOCK) {
        request.type = QUO_REQUEST_PUT;
        request.write.condition = QUO_CONDITION_ABSENT;
        request.write.ttl_ms = 1000;
    } else if (w->type == UNLOCK || w->type == BALANCE) {
        request.type = w->type == UNLOCK ? QUO_REQUEST_DELETE : QUO_REQUEST_GET;
    } else if (w->type == LIKE) {
        request.collection = QUO_COLLECTION_COUNTER;
        request.key = quo_slice(LIKES, sizeof LIKES - 1);
        request.write.by = 1;
        request.may_be_deferred = quo_request_is_deferrable_addition(&request);
    }
    return request;
}

/* ---- answers ---- */

static bool is_first_answer(const struct write *w, const struct answer *answer)
{
    bool is_same = answer->code == w->first.code;

    for (uint32_t i = 0; i < 2 && !w->resolves; i++)
        is_same &= quo_version_equal(answer->etags[i], w->first.etags[i]) &&
                   answer->sums[i] == w->first.sums[i];
    return is_same;
}

static void take_answer(struct write *w, const struct quo_response *response, struct answer answer)
{
    w->call.proxy = NULL;
    answer.code = response->change.code;
    sim_note(sim_world, "repeats: write %td ends with verdict %d, code %d", w - writes,
             response->verdict, answer.code);
    if ((response->verdict > QUO_VERDICT_WRITTEN && response->verdict != QUO_VERDICT_DECLINED) ||
        answer.code >= QUO_CHANGE_STORED_COUNT) {
        w->failure = *response;
        return;
    }
    if (!w->is_answered)
        w->first = answer;
    else if (!is_first_answer(w, &answer))
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "write %td of type %d gets another answer %lld ms before its time is over: "
                    "code %d and sum %lld, at first %d and %lld",
                    w - writes, w->type, (long long)(w->until_ms - shop_true_ms(sim_world)),
                    answer.code, (long long)answer.sums[0], w->first.code,
                    (long long)w->first.sums[0]);
    w->is_answered = true;
    w->is_open = false;
}

/* A refusal has the ETag of the current value, which may have changed since. */
static void add_line(struct answer *answer, uint32_t line, const struct quo_response *response)
{
    if (response->change.code == QUO_CHANGE_DONE)
        answer->etags[line] = response->change.changed;
    answer->sums[line] = response->change.has_counter ? response->change.counter : 0;
}

static void on_single(void *context, const struct quo_response *response)
{
    struct write *w = context;
    struct answer answer = {0};

    if (w->type == BALANCE)
        (void)sim_number_of(response->record.value, &answer.sums[0]);
    else if (w->type != LIKE)
        add_line(&answer, 0, response);
    take_answer(w, response, answer);
}

static void on_liked(void *context, const struct quo_response *response)
{
    struct write *w = context;
    const struct quo_request request = request_of(w);
    struct quo_job *job;

    if (!request.may_be_deferred ||
        !quo_service_try_defer_addition(w->call.proxy->service, &request, response, on_single, w,
                                        &job))
        on_single(w, response);
}

static void on_batch(void *context, const struct quo_atomic_answer *batch)
{
    struct quo_response response = *batch->responses[batch->line];
    struct answer answer = {0};

    if (batch->ending == QUO_ATOMIC_WRITTEN) {
        add_line(&answer, 0, batch->responses[0]);
        add_line(&answer, 1, batch->responses[1]);
    } else if (batch->ending == QUO_ATOMIC_REFUSED) {
        add_line(&answer, 0, &response);
    } else {
        response.verdict = QUO_VERDICT_TIMEOUT;
    }
    take_answer(context, &response, answer);
}

/* While attempts overlap, a later one may replace the entry. So its id is final only if the first
 * attempt has succeeded. */
static void on_appended(void *context, const struct quo_append_answer *append)
{
    struct write *w = context;
    const bool is_final = w->is_answered ? !quo_version_is_none(w->first.etags[0]) : w->tries == 1;

    take_answer(w, append->response,
                (struct answer){.etags = {is_final ? append->id.version : QUO_VERSION_NONE},
                                .sums = {w->is_answered && !append->is_replayed}});
}

static void on_trimmed(void *context, const struct quo_deletion_answer *deletion)
{
    take_answer(context, deletion->response, (struct answer){0});
}

static void on_sum(void *context, const struct quo_sum_answer *sum)
{
    struct answer answer = {0};

    (void)quo_slot_sum_value(&sum->sum, &answer.sums[0]);
    take_answer(context, sum->response, answer);
}

/* ---- requests ---- */

static enum quo_status submit_batch(struct write *w, const struct quo_request *first)
{
    struct quo_request lines[2] = {*first, *first};
    const struct quo_atomic_request batch = {lines, 2, TIMEOUT_MS, false, id_of(w), 1u << 8};
    struct quo_job *job;

    lines[0].write.has_opid = false;
    lines[1].type = w->type == TRANSFER ? QUO_REQUEST_ADD : QUO_REQUEST_DELETE;
    lines[1].key = key_of(w, 1);
    lines[1].write = (struct quo_write){.by = -first->write.by};
    return quo_service_write_atomic(w->call.proxy->service, &batch, on_batch, w, &job);
}

static enum quo_status submit_write(struct write *w)
{
    struct quo_service *service = w->call.proxy->service;
    const struct quo_request r = request_of(w);
    const struct quo_append_request append = {.ns = r.ns,
                                              .name = r.key,
                                              .consistency = r.consistency,
                                              .ttl_ms = w->amount < 0 ? 1000 : 0,
                                              .has_opid = true,
                                              .opid = r.write.opid};
    const struct quo_deletion_request trim = {.ns = r.ns,
                                              .collection = QUO_COLLECTION_TIMELINE,
                                              .name = r.key,
                                              .consistency = r.consistency};
    const struct quo_sum_request sum = {.ns = r.ns,
                                        .name =
                                            quo_collection_name(quo_slice(LIKES, sizeof LIKES - 1)),
                                        .consistency = r.consistency};
    struct quo_job *job;
    quo_ticket ticket;

    if (is_batch(w) && !w->resolves)
        return submit_batch(w, &r);
    if (w->type == APPEND)
        return quo_service_append(service, &append, on_appended, w, &job);
    if (w->type == TRIM)
        return quo_service_delete_records(service, &trim, on_trimmed, w, &job);
    if (w->type == LIKES_SUM)
        return quo_service_sum_counter(service, &sum, on_sum, w, &job);
    return quo_service_submit(service, &r, w->type == LIKE ? on_liked : on_single, w, &ticket);
}

static void send_write(struct sim *sim, struct write *w)
{
    if (w->is_answered && shop_true_ms(sim) >= w->until_ms) {
        w->is_open = false;
    } else if (++w->tries > TRIES_MAX) {
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                    "write %td of type %d keeps failing: verdict %d, code %d, %s", w - writes,
                    w->type, w->failure.verdict, w->failure.change.code,
                    quo_status_text(w->failure.refusal));
    } else if (shop_begin_call(&w->call, SHOP_NARROW) != NULL) {
        struct sim_process *proxy = w->call.proxy;
        sim_note(sim, "repeats: write %td of type %d is sent%s", w - writes, w->type,
                 w->resolves ? " to be resolved" : "");
        shop_send_call(&w->call, proxy, submit_write(w));
    }
}

/* Sends the writes at the same time. Faults end once they have made one of them fail twice. */
static void demand_answers(struct sim *sim, struct write *const *group, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        group[i]->is_open = true;
        group[i]->tries = 0;
    }
    for (uint32_t round = 0, open = count; open > 0 && !sim_failed(sim); round++) {
        const uint64_t until = sim->now + 60 * SIM_S;

        if (round == 2 && !sim->healing)
            sim_nemesis_heal_all(sim);
        if (round > 0)
            sim_advance(sim, sim->now + 300 * SIM_MS);
        for (uint32_t i = 0; i < count; i++)
            if (group[i]->is_open)
                send_write(sim, group[i]);
        open = 0;
        for (uint32_t i = 0; i < count; i++) {
            while (shop_awaits(&group[i]->call) && !sim_failed(sim))
                if (!sim_advance_one(sim, until))
                    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a request is never answered");
            open += group[i]->is_open;
        }
    }
}

static struct write *make_write(struct sim *sim, enum type type, uint32_t ns, uint32_t key)
{
    QUO_REQUIRE(write_count < WRITES_MAX);
    struct write *w = &writes[write_count++];
    const uint64_t retention_ms = sim->swarm.retention_s * UINT64_C(1000);

    *w = (struct write){.type = type, .ns = ns, .key = key};
    if (type < UNKEYED)
        w->until_ms = shop_true_ms(sim) + QUO_MAX(retention_ms, is_batch(w) ? REPEAT_DAY_MS : 0);
    return w;
}

/* `types` has a bit for each type that may be drawn. */
static struct write *draw_write(struct sim *sim, uint64_t types)
{
    struct sim_rng *rng = &sim->rng;
    enum type type;

    do
        type = (enum type)sim_below(rng, DRAWN_TYPES);
    while ((types >> type & 1) == 0);
    struct write *w = make_write(sim, type, REPEAT_CAS, (uint32_t)sim_below(rng, ACCOUNTS));
    if (type == APPEND || type == LIKE || type == TRIM)
        w->ns = REPEAT_CRDT;
    else if (!is_batch(w) && sim_chance(rng, 250))
        w->ns = REPEAT_MIXED;
    w->amount = (int64_t)sim_below(rng, 100) - 40;
    /* A write that is resolved before it arrives stays refused, for just as long. */
    w->resolves = type < APPEND && sim_chance(rng, 50);
    return w;
}

void repeat_write_new(struct sim *sim, uint32_t count)
{
    const uint64_t some = sim_random(&sim->rng);
    const uint64_t types = (some & some >> DRAWN_TYPES) | 1u << sim_below(&sim->rng, LOCK);
    struct write *group[AT_ONCE_MAX];

    while (count > 0 && !sim_failed(sim)) {
        const uint32_t size = (uint32_t)sim_between(&sim->rng, 1, QUO_MIN(count, AT_ONCE_MAX));
        for (uint32_t i = 0; i < size; i++)
            group[i] = draw_write(sim, types);
        demand_answers(sim, group, size);
        count -= size;
    }
}

/* Returns NULL if no write has to be remembered any more. */
static struct write *draw_remembered(struct sim *sim)
{
    struct write *drawn = NULL;
    uint32_t count = 0;

    for (struct write *w = writes; w < writes + write_count; w++)
        if (w->until_ms > shop_true_ms(sim) && sim_below(&sim->rng, ++count) == 0)
            drawn = w;
    return drawn;
}

uint64_t repeat_aim_at_write(struct sim *sim)
{
    aimed_at = draw_remembered(sim);
    return aimed_at != NULL ? aimed_at->until_ms - shop_true_ms(sim) : 0;
}

/* A new write runs beside some of them, and may turn their entries into notes meanwhile. */
void repeat_write_again(struct sim *sim, uint32_t count)
{
    for (uint32_t i = 0; i < count && !sim_failed(sim); i++) {
        struct write *group[2] = {i == 0 && aimed_at != NULL ? aimed_at : draw_remembered(sim)};

        if (group[0] == NULL)
            return;
        group[0]->resolves = group[0]->type < APPEND && sim_chance(&sim->rng, 200);
        if (sim_chance(&sim->rng, 250))
            group[1] = draw_write(sim, 1u << TRANSFER | 1u << ADDITION);
        demand_answers(sim, group, group[1] != NULL ? 2 : 1);
    }
}

/* ---- audits ---- */

static int64_t count_in_balance(const struct write *read, const struct write *w)
{
    if (w->ns != read->ns || w->first.code != QUO_CHANGE_DONE)
        return 0;
    if (w->type == TRANSFER && (w->key + 1) % ACCOUNTS == read->key)
        return -w->amount;
    if (w->type == TRANSFER || w->type == ADDITION)
        return w->key == read->key ? w->amount : 0;
    return w->type == LIKE;
}

static void audit_key(struct sim *sim, enum type type, uint32_t ns, uint32_t key)
{
    struct write *read = make_write(sim, type, ns, key);
    int64_t due = 0;

    demand_answers(sim, &read, 1);
    for (const struct write *w = writes; w < read; w++)
        due += count_in_balance(read, w);
    if (!sim_failed(sim) && read->first.sums[0] != due)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "key %u of namespace %u has %lld, not %lld",
                    key, ns, (long long)read->first.sums[0], (long long)due);
}

void repeat_audit(struct sim *sim)
{
    for (uint32_t key = 0; key < ACCOUNTS; key++) {
        audit_key(sim, BALANCE, REPEAT_CAS, key);
        audit_key(sim, BALANCE, REPEAT_MIXED, key);
    }
    audit_key(sim, LIKES_SUM, REPEAT_CRDT, 0);
}

struct quo_slice repeat_delete_key(struct sim *sim)
{
    struct write *w = make_write(sim, UNLOCK, REPEAT_MIXED, 0);

    demand_answers(sim, &w, 1);
    /* A replica that lacked the delete would get it by consensus later, under a new version. */
    sim_advance(sim, sim->now + 3 * sim->swarm.exchange_every_ms * SIM_MS);
    return key_of(w, 0);
}
