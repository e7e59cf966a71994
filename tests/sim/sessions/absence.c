/* In this phase a node is down before a session begins, so it has nothing that the session could
 * need. The session's requests meet rival writes and a replica that stalls. Afterwards it must be
 * able to read and to list, however few replicas have confirmed what it saw. */
#include "proxy/http/common/session.h"
#include "proxy/listing/list.h"
#include "tests/sim/sim.h"

#define PERMILLE 500u
#define KEY 0u
#define SESSION 0u
#define RIVAL (SIM_CLIENTS_MAX + 3)
#define TIMEOUT_MS 1000u
#define ROUNDS 4u
#define TRIES 5u
#define OPS_LEFT 200u /* The later demands need room in the history for this many requests. */

struct absence {
    struct sim *sim;
    struct sim_rng rng;
    uint32_t place; /* The absent node has this place among the key's replicas. */
    bool is_listed, has_page;
};

static struct sim_process *replica_at(struct sim *sim, uint64_t place)
{
    const struct quo_entry *entry = sim_map_entry(sim, sim_key_partition(sim, KEY));
    return sim_node(sim, (uint32_t)sim_node_of(sim, entry->replicas[place % sim->swarm.n]));
}

static const struct sim_op *send_request(struct absence *a, uint32_t client,
                                         enum quo_history_type type, enum quo_level level)
{
    const struct quo_ask ask = quo_ask_of_level(level, TIMEOUT_MS);
    struct sim_op *op = sim_op_new(a->sim, client, type, KEY);
    QUO_REQUIRE(op != NULL);
    /* The condition never holds, so at most the old value is written again. */
    if (type == QUO_HISTORY_CAS) {
        op->condition = QUO_CONDITION_TAGS;
        op->expected = (struct quo_version){1, 1};
        op->seen.expected = op->seen.value;
    }
    sim_op_ask(a->sim, op, &ask);
    sim_op_send(a->sim, op, (uint32_t)sim_below(&a->rng, a->sim->swarm.proxies));
    return op;
}

static bool await_success(struct sim *sim, const struct sim_op *op)
{
    return sim_await(sim, &op->answered, 2 * TIMEOUT_MS * SIM_MS) &&
           op->verdict <= QUO_VERDICT_WRITTEN;
}

static void meet_rival(struct absence *a)
{
    struct sim *sim = a->sim;
    const bool is_refused = sim->swarm.kind == QUO_KIND_MIXED && sim_chance(&a->rng, 500);
    const bool writes = sim->swarm.kind != QUO_KIND_CAS && sim_chance(&a->rng, 500);
    const struct sim_op *rival =
        send_request(a, RIVAL, is_refused ? QUO_HISTORY_CAS : QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    sim_advance(sim, sim->now + sim_below(&a->rng, 3 * sim->swarm.latency_max_us + 1));
    await_success(sim, writes ? send_request(a, SESSION, QUO_HISTORY_PUT, QUO_LEVEL_SESSION)
                              : send_request(a, SESSION, QUO_HISTORY_GET, QUO_LEVEL_QUORUM));
    await_success(sim, rival);
}

static void write_during_stall(struct absence *a)
{
    struct sim *sim = a->sim;
    struct sim_process *node =
        replica_at(sim, a->place + sim_between(&a->rng, 1, sim->swarm.n - 1u));
    sim_process_freeze(node);
    await_success(sim, send_request(a, SESSION, QUO_HISTORY_PUT, QUO_LEVEL_SESSION));
    sim_process_thaw(node);
    sim_advance(sim, sim->now + SIM_S);
}

static void on_listed(void *context, const struct quo_list_answer *page)
{
    struct absence *a = context;
    a->is_listed = true;
    a->has_page = page->verdict == QUO_VERDICT_FOUND;
}

static bool can_list(struct absence *a)
{
    struct sim *sim = a->sim;
    struct sim_process *proxy = sim_proxy(sim, 0);
    const struct quo_ask ask = quo_ask_of_level(QUO_LEVEL_SESSION, TIMEOUT_MS);
    struct quo_list_request list = {.prefix = sim_key(KEY), .limit = 1};
    struct quo_job *job;
    list.ns = quo_map_namespace_by_id(proxy->map, sim_key_namespace(KEY));
    enum quo_status status = quo_scan_resolve_listing(list.ns, &ask, &list.consistency, NULL, 0);
    QUO_REQUIRE(status == QUO_OK);
    quo_session_apply_to_job(&sim->tokens[SESSION], list.ns, &list.consistency);
    sim_listing_allow_reads(proxy, &list);
    a->is_listed = a->has_page = false;
    status = (sim_chance(&a->rng, 500) ? quo_service_list_sorted : quo_service_list)(
        proxy->service, &list, 0, on_listed, a, &job);
    sim_process_end_turn(proxy);
    if (status == QUO_OK && !sim_await(sim, &a->is_listed, 4 * TIMEOUT_MS * SIM_MS))
        sim_violate(sim, SIM_LIVENESS, KEY, "a session's listing gets no answer");
    return a->has_page;
}

static void demand_session(struct absence *a)
{
    struct sim *sim = a->sim;
    for (uint32_t try = 0; try < TRIES && !sim_failed(sim); try++) {
        if (can_list(a) &&
            await_success(sim, send_request(a, SESSION, QUO_HISTORY_GET, QUO_LEVEL_SESSION)))
            return;
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    sim_violate(sim, SIM_LIVENESS, KEY, "a session needs a node that was down before it began");
}

static bool is_world_fit(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    return !sim_failed(sim) && s->sessions > 0 && s->trips_us[0] == 0 && s->home_zones == 0 &&
           QUO_MAX(s->rs, s->ws) < s->n && !sim_has_lost_disk(sim) &&
           sim->op_count + OPS_LEFT <= SIM_OPS_MAX;
}

bool sim_absence_play(struct sim *sim)
{
    struct absence a = {.sim = sim};
    sim_rng_seed(&a.rng, sim->seed ^ 0x61627365);
    /* After this write, nothing that the client has seen of the key matters any more. */
    if (!is_world_fit(sim) || !sim_chance(&a.rng, PERMILLE) ||
        !await_success(sim, send_request(&a, RIVAL, QUO_HISTORY_PUT, QUO_LEVEL_ALL)))
        return false;
    sim->tokens[SESSION] = (struct quo_token){.max_hlc = sim->tokens[SESSION].max_hlc};
    a.place = (uint32_t)sim_below(&a.rng, sim->swarm.n);
    sim_process_stop(replica_at(sim, a.place));
    sim_advance(sim, sim->now + 3 * SIM_S);
    for (uint32_t round = 0; round < ROUNDS && !sim_failed(sim); round++) {
        if (sim->swarm.kind != QUO_KIND_CAS && sim_chance(&a.rng, 300))
            write_during_stall(&a);
        else
            meet_rival(&a);
        /* Other keys push this one out of the token, unless a failed change could go unnoticed. */
        if (sim->swarm.kind == QUO_KIND_LWW || sim->swarm.kind == QUO_KIND_CRDT)
            quo_token_make_room(&sim->tokens[SESSION], QUO_TOKEN_ENTRIES_MAX);
        demand_session(&a);
    }
    sim_at(sim, sim->now + 1, SIM_EVENT_START, replica_at(sim, a.place), 0, NULL);
    return true;
}
