/* Clients of a few accounts: they move money between them, all or nothing, and audit the books.
 * What fails is sent again under its Idempotency-Key, through any proxy, perhaps while the first
 * attempt is still under way. The accounts begin empty, and each may be in debt by no more than a
 * limit. */
#include "proxy/http/keys/many_read.h"
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/state.h"
#include "quorate/note.h"
#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define DEBT_MAX 20
#define TRIES_MAX 4u
#define REPEATED_PERMILLE 200u
#define RESOLVED_PERMILLE 200u /* of the further attempts */
#define HOT_PERMILLE 850u      /* of the operations, where there is a hot account */
#define DEMAND_TIMEOUT_MS 1000u
#define DEMAND_TRIES 10u
#define SETTLED_US (10 * SIM_S)
#define CROWD 24u /* operations that begin at once in the end */
#define CROWD_TIMEOUT_MS 3000u

static const char *const names[SIM_ACCOUNTS_MAX] = {"\1alice", "\1bob",   "\1carol", "\1dave",
                                                    "\1erin",  "\1frank", "\1grace", "\1heidi"};
static const char *const grouped_names[SIM_ACCOUNTS_MAX] = {
    "\1/alice", "\1/bob", "\1/carol", "\2/dave", "\2/erin", "\2/frank", "\2/grace", "\3heidi"};
static const char *const deeds[] = {"?", "transfer", "audit", "touch", "resolve"};

bool sim_is_account(struct quo_slice data_key)
{
    const uint32_t ns = data_key.len < QUO_STORAGE_KEY_PREFIX ? 0 : quo_get_u32(data_key.data + 2);
    const struct quo_slice key =
        quo_slice(data_key.data + QUO_STORAGE_KEY_PREFIX, data_key.len - QUO_STORAGE_KEY_PREFIX);
    uint8_t note[QUO_NOTE_KEY_SIZE];

    for (uint32_t i = 0; i < SIM_ACCOUNTS_MAX; i++) {
        if (ns == NAMESPACE && quo_slice_equal(key, sim_account(i)))
            return true;
        if (quo_collection_of(ns) != QUO_COLLECTION_NOTES || key.len != QUO_NOTE_KEY_SIZE)
            continue;
        quo_note_encode_key(NAMESPACE, sim_world->swarm.group_depth, sim_account(i),
                            &(struct quo_opid){{0}}, note);
        if (memcmp(note, key.data, QUO_NOTE_KEY_SIZE - sizeof(struct quo_opid)) == 0)
            return true;
    }
    return false;
}

struct quo_slice sim_account(uint32_t account)
{
    return quo_slice_of((sim_world->swarm.group_depth > 0 ? grouped_names : names)[account]);
}

/* ---- answers ---- */

static void end_op(struct sim_transfer *op, const char *what)
{
    struct sim *sim = sim_world;
    QUO_REQUIRE(!op->is_answered);
    op->is_answered = true;
    sim_mix(sim, (uint64_t)op->id << 8 | op->ending);
    sim_note(sim, "accounts: operation %u ends: %s", op->id, what);
}

static struct sim_transfer *first_of(struct sim *sim, const struct sim_transfer *op)
{
    return &sim->transfers[op->of];
}

/* Where keys are forgotten soon, a transfer that is sent again may be another one. */
static bool remembers_keys(const struct sim *sim)
{
    return sim->swarm.retention_s > 1;
}

/* Every answer that is certain says the same. */
static void learn_outcome(struct sim *sim, struct sim_transfer *op, bool is_done)
{
    struct sim_transfer *first = first_of(sim, op);
    if (first->is_decided && first->is_done != is_done && remembers_keys(sim))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "transfer %u was said to be done, and to have failed", first->id);
    if (!first->is_decided)
        first->ret = sim_stamp(sim);
    first->is_decided = true;
    first->is_done = is_done;
}

/* Now and then one that is answered is sent again: this one, or an earlier one, whose entries may
 * have become notes. */
static void repeat_some(struct sim *sim, const struct sim_transfer *op)
{
    const uint32_t earlier = sim->transfers[sim_below(&sim->rng, op->id + 1)].of;
    const uint32_t of = sim_chance(&sim->rng, 500) ? op->of : earlier;
    if (sim_chance(&sim->rng, REPEATED_PERMILLE) && sim->transfers[of].deed == SIM_TRANSFER)
        sim_transfer_again(sim, of);
}

static void on_written(void *context, const struct quo_atomic_answer *answer)
{
    static const char *const endings[] = {"?",           "done",         "done, not all shown",
                                          "refused",     "nothing done", "perhaps done",
                                          "nobody knows"};
    struct sim_transfer *op = context;
    struct sim *sim = sim_world;
    op->ending = answer->ending;
    if (answer->ending == QUO_ATOMIC_WRITTEN || answer->ending == QUO_ATOMIC_LATE)
        learn_outcome(sim, op, true);
    else if (answer->ending == QUO_ATOMIC_REFUSED)
        learn_outcome(sim, op, false);
    else
        sim_transfer_again(sim, op->of);
    if (answer->ending == QUO_ATOMIC_WRITTEN || answer->ending == QUO_ATOMIC_REFUSED) {
        if (remembers_keys(sim))
            sim_statement_judge(sim, op, answer);
        repeat_some(sim, op);
    }
    end_op(op, endings[answer->ending]);
}

static void judge_audit(struct sim *sim, struct sim_transfer *op)
{
    int64_t total = 0;
    for (uint32_t i = 0; i < sim->swarm.accounts; i++) {
        if (op->shown[i] < -DEBT_MAX)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "audit %u: account %u has %lld, which is below its limit", op->id, i,
                        (long long)op->shown[i]);
        total += op->shown[i];
    }
    if (total != 0)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "audit %u: the accounts come to %lld instead of 0", op->id, (long long)total);
    op->ret = sim_stamp(sim);
    end_op(op, "adds up");
}

static void on_read(void *context, const struct quo_atomic_answer *answer)
{
    struct sim_transfer *op = context;
    op->ending = answer->ending;
    if (answer->ending != QUO_ATOMIC_WRITTEN) {
        end_op(op, "failed");
        return;
    }
    for (uint8_t i = 0; i < answer->count; i++) {
        const struct quo_response *response = answer->responses[i];
        if (response->verdict == QUO_VERDICT_FOUND &&
            !sim_number_of(response->record.value, &op->shown[i]))
            sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "an account that is no number");
        op->statement.tags[i] = response->record.changed;
    }
    judge_audit(sim_world, op);
}

static void on_many_read(void *context, const struct quo_many *many)
{
    struct sim_transfer *op = context;
    if (many->fault != NULL)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "an account that is no number");
    op->ending = many->failed != NULL || many->has_changed ? QUO_ATOMIC_UNDONE : QUO_ATOMIC_WRITTEN;
    if (op->ending != QUO_ATOMIC_WRITTEN) {
        end_op(op, "failed");
        return;
    }
    for (uint32_t i = 0; i < many->count; i++) {
        op->shown[i] = many->items[i].is_found ? many->items[i].number : 0;
        op->statement.tags[i] = many->items[i].etag;
    }
    judge_audit(sim_world, op);
}

static void on_touched(void *context, const struct quo_response *response)
{
    struct sim_transfer *op = context;
    op->ending = response->verdict == QUO_VERDICT_WRITTEN ? QUO_ATOMIC_WRITTEN : QUO_ATOMIC_UNDONE;
    op->statement.tags[0] = response->change.changed;
    end_op(op, "touched");
}

static void on_resolved(void *context, const struct quo_response *response)
{
    struct sim_transfer *op = context;

    if (response->verdict == QUO_VERDICT_WRITTEN ||
        (response->verdict == QUO_VERDICT_DECLINED &&
         response->change.code < QUO_CHANGE_STORED_COUNT))
        learn_outcome(sim_world, op, response->verdict == QUO_VERDICT_WRITTEN);
    end_op(op, "resolved");
}

/* ---- requests ---- */

static struct quo_opid id_of(const struct sim_transfer *first)
{
    struct quo_opid opid = {{0}};

    quo_put_u64(opid.bytes + 8, first->id + 1);
    quo_opid_make_atomic(&opid);
    return opid;
}

static struct quo_request request_of(const struct quo_namespace *ns, uint32_t account,
                                     enum quo_request_type type, uint32_t timeout_ms)
{
    return (struct quo_request){
        .type = type,
        .ns = ns,
        .key = sim_account(account),
        .consistency = {.level = QUO_LEVEL_STRONG,
                        .strong = true,
                        .n = ns->n,
                        .r = ns->rs,
                        .w = ns->ws,
                        .dw = ns->ws,
                        .timeout_ms = timeout_ms},
    };
}

static enum quo_status submit_transfer(struct quo_service *service, const struct quo_namespace *ns,
                                       struct sim_transfer *op)
{
    const struct sim_transfer *first = first_of(sim_world, op);
    struct quo_request lines[SIM_ACCOUNTS_MAX];
    struct quo_atomic_request request = {
        .lines = lines, .count = (uint8_t)first->count, .timeout_ms = op->timeout_ms};
    struct quo_job *job;
    for (uint32_t i = 0; i < first->count; i++) {
        lines[i] = request_of(ns, first->accounts[i], QUO_REQUEST_ADD, op->timeout_ms);
        lines[i].write.by = sim_transfer_by(first, i);
        lines[i].write.has_min = i == 0;
        lines[i].write.min = -DEBT_MAX;
    }
    request.opid = id_of(first);
    request.digest = (uint64_t)(first->id + 1) << 8;
    return quo_service_write_atomic(service, &request, on_written, op, &job);
}

static enum quo_status submit_multi_get(struct quo_service *service, const struct quo_namespace *ns,
                                        struct sim_transfer *op)
{
    const struct quo_many_request request = {.ns = ns,
                                             .want = quo_strong_consistency(ns, op->timeout_ms),
                                             .has_counters = true,
                                             .name_count = sim_world->swarm.accounts,
                                             .name_bytes = SIM_ACCOUNTS_MAX * sizeof "\1/alice",
                                             .answer = on_many_read,
                                             .context = op};
    struct quo_many *many = NULL;
    struct quo_job *job;
    const enum quo_status status = quo_many_new(service, &request, &many);
    if (status != QUO_OK)
        return status;
    for (uint32_t i = 0; i < request.name_count; i++)
        quo_many_add_name(many, sim_account(i));
    return quo_many_start(many, &job);
}

/* Half of the audits are multi-gets, which are judged like transactions that read. */
static enum quo_status submit_audit(struct quo_service *service, const struct quo_namespace *ns,
                                    struct sim_transfer *op)
{
    struct quo_request lines[SIM_ACCOUNTS_MAX];
    const struct quo_atomic_request request = {
        .lines = lines, .count = (uint8_t)sim_world->swarm.accounts, .timeout_ms = op->timeout_ms};
    struct quo_job *job;
    if (op->id % 2 == 1)
        return submit_multi_get(service, ns, op);
    for (uint32_t i = 0; i < request.count; i++)
        lines[i] = request_of(ns, i, QUO_REQUEST_GET, op->timeout_ms);
    return quo_service_read_atomic(service, &request, on_read, op, &job);
}

/* A write of one account, which leaves its balance as it is. */
static enum quo_status submit_touch(struct quo_service *service, const struct quo_namespace *ns,
                                    struct sim_transfer *op)
{
    struct quo_request request = request_of(ns, op->accounts[0], QUO_REQUEST_ADD, op->timeout_ms);
    quo_ticket ticket;
    /* Without an Idempotency-Key, a write that was preempted may end as unknown even then. */
    request.write.has_opid = sim_world->healing;
    request.write.opid = quo_opid_of_key(quo_slice(&op->id, sizeof op->id));
    return quo_service_submit(service, &request, on_touched, op, &ticket);
}

/* It is always resolved at the same key, so that all answers name the same line. */
static enum quo_status submit_resolve(struct quo_service *service, const struct quo_namespace *ns,
                                      struct sim_transfer *op)
{
    struct sim_transfer *first = first_of(sim_world, op);
    struct quo_request request =
        request_of(ns, first->accounts[1], QUO_REQUEST_RESOLVE, op->timeout_ms);
    quo_ticket ticket;
    first->is_resolved = true;
    request.write =
        (struct quo_write){.has_opid = true, .opid = id_of(first), .since = first->since};
    return quo_service_submit(service, &request, on_resolved, op, &ticket);
}

/* Proxies forward a key only after they have fought over it, for which most seeds are too short. */
static void mark_contended(struct quo_service *service, uint32_t account)
{
    const struct quo_name name = quo_name_of(service->name_seed, NAMESPACE, sim_account(account));

    quo_contended_mark(&service->contended, name.hash, quo_mono_us(service->env));
    quo_convoys_mark_key_contended(service, name.hash, QUO_RIVAL_PROXY);
}

void sim_transfer_submit(struct sim_process *proxy, uint32_t id)
{
    struct sim_transfer *op = &sim_world->transfers[id];
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    enum quo_status status;
    op->is_submitted = true;
    op->sent_us = sim_world->now;
    op->since = quo_service_now_ms(proxy->service) << 16;
    if (sim_world->swarm.has_hot_account && id % 8 == 0)
        mark_contended(proxy->service, sim_world->swarm.accounts - 1);
    if (op->deed == SIM_TRANSFER)
        status = submit_transfer(proxy->service, ns, op);
    else if (op->deed == SIM_RESOLVE)
        status = submit_resolve(proxy->service, ns, op);
    else
        status = op->deed == SIM_AUDIT ? submit_audit(proxy->service, ns, op)
                                       : submit_touch(proxy->service, ns, op);
    if (status != QUO_OK)
        end_op(op, "not begun");
}

/* ---- clients ---- */

static struct sim_transfer *start_op(struct sim *sim, enum sim_teller_deed deed, uint32_t of,
                                     uint32_t proxy, uint32_t timeout_ms)
{
    const uint32_t id = sim->transfer_count;
    if (id == SIM_TRANSFERS_MAX)
        return NULL;
    struct sim_transfer *op = &sim->transfers[sim->transfer_count++];
    *op = (struct sim_transfer){.id = id,
                                .of = of == SIM_TRANSFERS_MAX ? id : of,
                                .deed = deed,
                                .proxy = proxy,
                                .proxy_life = sim_proxy(sim, proxy)->incarnation,
                                .timeout_ms = timeout_ms,
                                .call = sim_stamp(sim)};
    first_of(sim, op)->tries += deed != SIM_RESOLVE;
    op->was_decided = first_of(sim, op)->is_decided;
    sim_at(sim, sim->now + sim_below(&sim->rng, 100), SIM_EVENT_TRANSFER, sim_proxy(sim, proxy), id,
           NULL);
    return op;
}

/* The hot account pays one other account, or is paid by it. Many such transfers can run at once. */
static void draw_hot_pair(struct sim *sim, struct sim_transfer *op)
{
    const uint32_t hot = sim->swarm.accounts - 1, line = (uint32_t)sim_below(&sim->rng, 2);

    op->count = 2;
    op->accounts[line] = hot;
    op->accounts[1 - line] = (uint32_t)sim_below(&sim->rng, hot);
}

/* Some accounts, in any order. */
static void draw_accounts(struct sim *sim, struct sim_transfer *op)
{
    if (sim->swarm.has_hot_account && sim_chance(&sim->rng, HOT_PERMILLE)) {
        draw_hot_pair(sim, op);
        return;
    }
    uint32_t left = sim->swarm.accounts;
    uint32_t all[SIM_ACCOUNTS_MAX];
    for (uint32_t i = 0; i < left; i++)
        all[i] = i;
    op->count = (uint32_t)sim_between(&sim->rng, 2, left);
    for (uint32_t i = 0; i < op->count; i++) {
        const uint32_t at = (uint32_t)sim_below(&sim->rng, left);
        op->accounts[i] = all[at];
        all[at] = all[--left];
    }
}

static uint32_t any_timeout(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    /* Several steps, one after the other. */
    return 3 * (uint32_t)sim_between(&sim->rng, s->timeout_min_ms, s->timeout_max_ms);
}

void sim_transfer_next(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    uint32_t proxy;
    if (sim->healing || sim->transfer_count >= s->transfer_ops)
        return;
    sim_at(sim, sim->now + sim_below(&sim->rng, s->think_max_us), SIM_EVENT_TELLER, NULL, 0, NULL);
    if (!sim_choose_proxy(sim, &proxy))
        return;
    const uint32_t z = (uint32_t)sim_below(&sim->rng, 100);
    const enum sim_teller_deed deed = z < 60 ? SIM_TRANSFER : z < 85 ? SIM_AUDIT : SIM_TOUCH;
    struct sim_transfer *op = start_op(sim, deed, SIM_TRANSFERS_MAX, proxy, any_timeout(sim));
    if (op == NULL)
        return;
    draw_accounts(sim, op);
    op->by = (int64_t)sim_between(&sim->rng, 1, 9);
    sim_note(sim, "accounts: operation %u: %s of %u accounts, %u first, by %lld, through proxy%u",
             op->id, deeds[deed], op->count, op->accounts[0], (long long)op->by, proxy);
    if (deed == SIM_TRANSFER && sim_chance(&sim->rng, s->again_permille / 4))
        sim_transfer_again(sim, op->id);
}

void sim_transfer_again(struct sim *sim, uint32_t of)
{
    if (!sim->healing && sim->transfers[of].tries < TRIES_MAX)
        sim_at(sim, sim->now + sim_below(&sim->rng, sim->swarm.think_max_us + SIM_MS),
               SIM_EVENT_TRANSFER_AGAIN, NULL, of, NULL);
}

void sim_transfer_retry(struct sim *sim, uint32_t of)
{
    uint32_t proxy;
    if (sim->healing || sim->transfers[of].tries >= TRIES_MAX || !sim_choose_proxy(sim, &proxy))
        return;
    const bool resolves =
        sim->transfers[of].is_submitted && sim_chance(&sim->rng, RESOLVED_PERMILLE);
    const struct sim_transfer *op =
        start_op(sim, resolves ? SIM_RESOLVE : SIM_TRANSFER, of, proxy, any_timeout(sim));
    if (op != NULL)
        sim_note(sim, "accounts: operation %u: %s %u again, through proxy%u", op->id,
                 deeds[op->deed], of, proxy);
}

/* ---- all is healed ---- */

void sim_transfer_judge_answers(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->transfer_count; i++) {
        const struct sim_transfer *op = &sim->transfers[i];
        const struct sim_process *proxy = sim_proxy(sim, op->proxy);
        if (op->is_submitted && !op->is_answered && proxy->alive &&
            proxy->incarnation == op->proxy_life)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                        "operation %u on accounts was never answered", op->id);
    }
}

static const struct sim_transfer *ask_once(struct sim *sim, enum sim_teller_deed deed, uint32_t of)
{
    const uint32_t proxy = (uint32_t)sim_below(&sim->rng, sim->swarm.proxies);
    struct sim_transfer *op = start_op(sim, deed, of, proxy, DEMAND_TIMEOUT_MS);
    const uint64_t until = sim->now + 2 * DEMAND_TIMEOUT_MS * SIM_MS;
    if (op != NULL && deed == SIM_TRANSFER && of == SIM_TRANSFERS_MAX) {
        draw_accounts(sim, op);
        op->by = 1;
    }
    if (op != NULL)
        sim_note(sim, "accounts: operation %u: %s %u at the end, through proxy%u", op->id,
                 deeds[deed], op->of, proxy);
    while (op != NULL && !op->is_answered && sim->now < until && !sim_failed(sim))
        if (!sim_advance_one(sim, until))
            break;
    return op;
}

void sim_transfer_once(struct sim *sim)
{
    ask_once(sim, SIM_TRANSFER, SIM_TRANSFERS_MAX);
}

const struct sim_transfer *sim_transfer_begin(struct sim *sim, enum sim_teller_deed deed,
                                              uint32_t proxy, uint32_t timeout_ms)
{
    return start_op(sim, deed, SIM_TRANSFERS_MAX, proxy, timeout_ms);
}

/* What nobody knows of a transfer, a further attempt finds out. */
static void decide_transfer(struct sim *sim, uint32_t of)
{
    for (uint32_t try = 0; try < DEMAND_TRIES && !sim_failed(sim); try++) {
        if (sim->transfers[of].statement.is_told || ask_once(sim, SIM_TRANSFER, of) == NULL)
            return;
        if (!sim->transfers[of].statement.is_told)
            sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    if (!sim->transfers[of].statement.is_told)
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                    "transfer %u comes to no end though all is healed", of);
}

static const struct sim_transfer *audit_all(struct sim *sim)
{
    for (uint32_t try = 0; try < DEMAND_TRIES && !sim_failed(sim); try++) {
        const struct sim_transfer *op = ask_once(sim, SIM_AUDIT, SIM_TRANSFERS_MAX);
        if (op == NULL || op->ending == QUO_ATOMIC_WRITTEN)
            return op;
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "no audit succeeds though all is healed");
    return NULL;
}

static void judge_balances(struct sim *sim, const struct sim_transfer *audit)
{
    int64_t balances[SIM_ACCOUNTS_MAX] = {0};
    for (uint32_t i = 0; i < sim->transfer_count; i++) {
        const struct sim_transfer *op = &sim->transfers[i];
        if (op->deed != SIM_TRANSFER || op->of != op->id || !op->is_done)
            continue;
        for (uint32_t k = 0; k < op->count; k++)
            balances[op->accounts[k]] += sim_transfer_by(op, k);
    }
    for (uint32_t i = 0; i < sim->swarm.accounts; i++)
        if (balances[i] != audit->shown[i])
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "account %u has %lld in the end, and %lld were moved to it", i,
                        (long long)audit->shown[i], (long long)balances[i]);
}

uint32_t sim_account_partition(const struct sim *sim, uint32_t account)
{
    return quo_map_partition(sim->all, NAMESPACE, sim_account(account));
}

/* Whether the newest record of its replicas has an intent. A node that has left keeps its records
 * for a while, but nobody reads or writes them. */
static bool is_held(const struct sim *sim, uint32_t account)
{
    const uint32_t partition = sim_account_partition(sim, account);
    const struct quo_entry *entry = sim_map_entry(sim, partition);
    struct quo_version version, newest = QUO_VERSION_NONE;
    bool ret = false;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        if (!quo_entry_has_replica(entry, sim->all->nodes[n].replica))
            continue;
        const struct quo_slice record =
            sim_disk_record(&sim->disks[n], partition, NAMESPACE, sim_account(account));
        uint8_t flags;
        if (record.len == 0 || quo_record_peek(record, &version, &flags) != QUO_OK ||
            quo_version_compare(version, newest) < 0)
            continue;
        newest = version;
        ret = (flags & QUO_RECORD_INTENT) != 0;
    }
    return ret;
}

/* What dead proxies have left half-way is settled though nobody uses the accounts. */
static void demand_settled(struct sim *sim)
{
    const uint64_t until = sim->now + SETTLED_US;
    for (uint32_t i = 0; i < sim->swarm.accounts; i++) {
        while (is_held(sim, i) && sim->now < until && !sim_failed(sim))
            sim_advance(sim, sim->now + 100 * SIM_MS);
        if (is_held(sim, i) && !sim_failed(sim))
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                        "account %u is held by a transfer that nobody settles", i);
    }
}

/* All proxies at once send transfers, single writes and audits that share an account. None may
 * fail, whichever keys they have and wherever they are. */
static void demand_crowd(struct sim *sim)
{
    const uint32_t first = sim->transfer_count, hot = sim->swarm.accounts - 1;

    if (first > SIM_TRANSFERS_MAX / 2 || !sim_progress_fits_crowd(sim))
        return;
    for (uint32_t i = 0; i < CROWD; i++) {
        const enum sim_teller_deed deed = i % 8 == 6   ? SIM_TOUCH
                                          : i % 8 == 7 ? SIM_AUDIT
                                                       : SIM_TRANSFER;
        struct sim_transfer *op =
            start_op(sim, deed, SIM_TRANSFERS_MAX, i % sim->swarm.proxies, CROWD_TIMEOUT_MS);
        draw_hot_pair(sim, op);
        op->accounts[0] = deed == SIM_TOUCH ? hot : op->accounts[0];
        op->by = 1;
    }
    const uint64_t until = sim->now + (CROWD_TIMEOUT_MS + 100) * SIM_MS;
    for (uint32_t id = first; id < first + CROWD; id++) {
        const struct sim_transfer *op = &sim->transfers[id];
        while (!op->is_answered && !sim_failed(sim) && sim_advance_one(sim, until))
            continue;
        if (op->ending != QUO_ATOMIC_WRITTEN && op->ending != QUO_ATOMIC_REFUSED)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "%s %u fails beside others of its account",
                        deeds[op->deed], op->id);
    }
}

void sim_transfer_finish(struct sim *sim)
{
    demand_settled(sim);
    if (audit_all(sim) == NULL || !remembers_keys(sim))
        return;
    demand_crowd(sim);
    const uint32_t count = sim->transfer_count;
    for (uint32_t i = 0; i < count && !sim_failed(sim); i++)
        if (sim->transfers[i].deed == SIM_TRANSFER && sim->transfers[i].of == i)
            decide_transfer(sim, i);
    const struct sim_transfer *audit = sim_failed(sim) ? NULL : audit_all(sim);
    if (audit == NULL || sim_failed(sim))
        return;
    judge_balances(sim, audit);
    sim_statements_add_up(sim);
    sim_order_judge_accounts(sim);
}
