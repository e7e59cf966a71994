/* In this phase a session moves among the proxies while each of them reaches other nodes. It and a
 * stranger write to one replica, and no disk is lost, so nothing excuses an older answer.
 *
 * A refusal needs a cause too. The only ones that the promise allows are a lost majority, and
 * something that the session has just seen and that only absent nodes have. */
#include "tests/sim/sessions/journey.h"

#include "proxy/service/state.h"

#define KEY 0u
#define SESSION 0u
#define STRANGER (SIM_CLIENTS_MAX + 3)
#define OPS_LEFT 200u /* The later demands need room in the history for this many requests. */
#define WAIT_STEP_MS 25u

static void set_link(struct sim *sim, uint32_t from, uint32_t node, bool is_cut)
{
    if (from == node || sim->blocked[from][node][SIM_TO_NODE] == is_cut)
        return;
    sim_network_block(from, node, SIM_TO_NODE, is_cut);
    sim_network_block(from, node, SIM_TO_PROXY, is_cut);
    if (is_cut)
        sim_network_cut(from, node);
}

/* All proxies lose the nodes of `lost`, and each other node with a chance of `permille`. Nodes do
 * not reach each other without `has_mesh`, so only proxies can spread a write. */
static void split_network(struct journey *j, uint64_t lost, uint32_t permille, bool has_mesh)
{
    struct sim *sim = j->sim;
    sim_note(sim, "journey: the proxies lose nodes %llx", (unsigned long long)lost);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        sim->disks[n].full &= permille > 0 && sim_chance(&j->rng, 700);
        for (uint32_t p = 0; p < sim->swarm.proxies; p++)
            set_link(sim, sim_proxy_index(p), n,
                     (lost >> n & 1) != 0 || sim_chance(&j->rng, permille));
        for (uint32_t other = 0; other < sim->swarm.nodes; other++)
            set_link(sim, other, n, !has_mesh);
    }
}

static void pass_ms(struct journey *j, uint64_t ms)
{
    sim_advance(j->sim, j->sim->now + ms * SIM_MS);
}

static struct sim_process *any_proxy(struct journey *j)
{
    return sim_proxy(j->sim, (uint32_t)sim_below(&j->rng, j->sim->swarm.proxies));
}

/* Does what the HTTP layer does with a token before a request. */
static struct sim_process *enter_proxy(struct journey *j, struct sim_process *p)
{
    struct sim *sim = j->sim;
    uint32_t copies = 0;
    for (uint32_t ms = 0;
         quo_service_relieve_token(p->service, j->token) && ms < JOURNEY_TIMEOUT_MS;
         ms += WAIT_STEP_MS) {
        sim_process_end_turn(p);
        pass_ms(j, WAIT_STEP_MS);
    }
    /* With zones, no quorum is near, so the session stays at home. */
    for (uint32_t i = 0; sim->swarm.home_zones > 0 && i < p->map->node_count; i++)
        p->service->liveness.peers[i].distance = (struct quo_distance){10 * SIM_MS, 10 * SIM_MS};
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        copies += quo_version_compare(sim_disk_version(&sim->disks[n], KEY), j->version) >= 0;
    if (!quo_token_is_weak(j->token) && copies < sim->swarm.ws)
        sim_violate(sim, SIM_CONSISTENCY, KEY, "a token is firm, but %u disks have its version",
                    copies);
    return p;
}

static bool use_key(struct journey *j, struct sim_process *p, uint32_t client,
                    enum quo_history_type type, enum quo_level level)
{
    const struct quo_ask ask = quo_ask_of_level(level, JOURNEY_TIMEOUT_MS);
    struct sim_op *op = sim_op_new(j->sim, client, type, KEY);
    QUO_REQUIRE(op != NULL);
    /* The condition never holds, so at most the old value is written again. */
    if (type == QUO_HISTORY_CAS) {
        op->condition = QUO_CONDITION_TAGS;
        op->expected = (struct quo_version){1, 1};
        op->seen.expected = op->seen.value;
    }
    sim_op_ask(j->sim, op, &ask);
    sim_op_send(j->sim, op, p->number);
    const bool is_answered = sim_await(j->sim, &op->answered, SIM_MS * 2 * JOURNEY_TIMEOUT_MS);
    j->verdict = is_answered ? op->verdict : QUO_VERDICT_TIMEOUT;
    /* Without a ticket, the proxy had no room for another operation, and has asked no node. */
    if (op->ticket == 0)
        j->verdict = QUO_VERDICT_REFUSED;
    if (j->verdict > QUO_VERDICT_WRITTEN)
        return false;
    if (level == QUO_LEVEL_SESSION && quo_version_compare(op->seen.version, j->listed) < 0)
        sim_violate(j->sim, SIM_CONSISTENCY, KEY, "a session reads less than it has listed");
    if (client == SESSION)
        j->version = quo_version_max(j->version, op->seen.version);
    /* A key that the token no longer lists depends on its watermarks and holders. */
    if (j->sim->swarm.kind == QUO_KIND_LWW || j->sim->swarm.kind == QUO_KIND_CRDT)
        quo_token_make_room(j->token, QUO_TOKEN_ENTRIES_MAX - (j->token->placement != 0));
    return true;
}

static void take_step_with_key(struct journey *j, struct sim_process *p)
{
    const enum quo_kind kind = j->sim->swarm.kind;
    const uint64_t draw = sim_below(&j->rng, 10);
    if (draw < 4)
        use_key(j, p, draw < 2 ? SESSION : STRANGER, QUO_HISTORY_PUT,
                kind == QUO_KIND_CAS ? QUO_LEVEL_STRONG : QUO_LEVEL_EVENTUAL);
    else if (draw == 4 && kind == QUO_KIND_MIXED)
        use_key(j, p, STRANGER, QUO_HISTORY_CAS, QUO_LEVEL_STRONG);
    else if ((draw == 4 || draw == 7) && kind == QUO_KIND_LWW)
        sim_journey_list(j, p);
    else
        use_key(j, p, SESSION, QUO_HISTORY_GET, draw < 7 ? QUO_LEVEL_EVENTUAL : QUO_LEVEL_SESSION);
}

static void begin_new_session(struct journey *j)
{
    *j->token = (struct quo_token){0};
    j->present = (UINT64_C(1) << JOURNEY_FIRST_ITEMS) - 1;
    j->gone = 0;
}

static void take_step_with_pages(struct journey *j, struct sim_process *p, uint32_t step)
{
    /* A new session may read any one replica. */
    if (sim_chance(&j->rng, 150))
        begin_new_session(j);
    if (sim_chance(&j->rng, 600)) {
        sim_journey_read(j, p);
        return;
    }
    j->is_own = sim_chance(&j->rng, 300);
    j->is_delete = j->subject != JOURNEY_COUNTER && sim_chance(&j->rng, 400);
    j->item = (uint8_t)(j->is_delete ? sim_below(&j->rng, JOURNEY_FIRST_ITEMS)
                                     : JOURNEY_FIRST_ITEMS + step);
    sim_journey_write(j, p, j->is_own && j->is_delete ? QUO_LEVEL_SESSION : QUO_LEVEL_EVENTUAL);
}

static void take_step(struct journey *j, uint32_t step)
{
    if (sim_chance(&j->rng, 400)) {
        const uint64_t half = sim_random(&j->rng);
        split_network(j, half & sim_random(&j->rng) & 0xff, 200, false);
        pass_ms(j, sim_between(&j->rng, 50, 600));
    }
    if (sim_chance(&j->rng, 100))
        for (uint32_t n = 0; n < j->sim->swarm.nodes; n++)
            j->sim->disks[n].full = sim_chance(&j->rng, 600);
    if (j->subject == JOURNEY_KEY)
        take_step_with_key(j, enter_proxy(j, any_proxy(j)));
    else
        take_step_with_pages(j, enter_proxy(j, any_proxy(j)), step);
}

static bool has_session_seen_lost_write(struct sim *sim)
{
    for (const struct sim_op *op = sim->ops; op < sim->ops + sim->op_count; op++)
        if (sim_session_has(sim, op) && !quo_version_is_none(op->told.version) &&
            sim_oracle_know(sim, op->seen.key, op->told.version)->was_lost)
            return true;
    return false;
}

/* The session goes on as soon as its proxy has noticed the loss. Like any request it may time out
 * or meet a busy node, but it must not be turned down for lack of a node. The manual makes an
 * exception if a session has seen a write that was lost with its disk: then it gets one retry. */
static void demand_session_without_node(struct journey *j, struct sim_process *p, const char *what)
{
    const uint32_t node = (uint32_t)sim_below(&j->rng, j->sim->swarm.nodes);
    const uint64_t link = j->sim->link[sim_proxy_index(p->number)][node];
    split_network(j, UINT64_C(1) << node, 0, false);
    while (link != 0 && j->sim->link[sim_proxy_index(p->number)][node] == link &&
           !sim_failed(j->sim))
        pass_ms(j, 1);
    for (uint32_t try = 0; try < 5 && !sim_failed(j->sim); try++) {
        enter_proxy(j, p);
        if (j->subject == JOURNEY_KEY ? use_key(j, p, SESSION, QUO_HISTORY_GET, QUO_LEVEL_SESSION)
                                      : sim_journey_read(j, p))
            return;
        if (j->verdict == QUO_VERDICT_UNAVAILABLE ||
            (j->verdict == QUO_VERDICT_UNSATISFIED &&
             (try > 0 || !has_session_seen_lost_write(j->sim))))
            break;
        pass_ms(j, 200);
    }
    sim_violate(j->sim, SIM_LIVENESS, KEY, "a session needs a node for %s", what);
}

/* The session sees on one replica what all of them have, and that replica may be lost at once. */
static void demand_session_after_sudden_loss(struct journey *j)
{
    struct sim_process *p = any_proxy(j);
    if (j->subject == JOURNEY_KEY)
        use_key(j, enter_proxy(j, p), SESSION, QUO_HISTORY_GET, QUO_LEVEL_EVENTUAL);
    else
        sim_journey_read(j, enter_proxy(j, p));
    demand_session_without_node(j, p, "what all replicas have");
}

static bool write_everywhere(struct journey *j)
{
    if (j->subject == JOURNEY_KEY)
        return use_key(j, any_proxy(j), STRANGER, QUO_HISTORY_PUT, QUO_LEVEL_ALL);
    for (j->item = 0; j->item < JOURNEY_FIRST_ITEMS; j->item++)
        if (!sim_journey_write(j, any_proxy(j), QUO_LEVEL_ALL))
            return false;
    return true;
}

bool sim_journey_play(struct sim *sim)
{
    /* An answer that comes too late must still find these. */
    static struct journey j;
    static struct quo_token reader;
    const struct sim_swarm *s = &sim->swarm;
    j = (struct journey){.sim = sim, .token = &reader};
    sim_rng_seed(&j.rng, sim->seed ^ 0x6a6f7572);
    begin_new_session(&j);
    /* A proxy with room for only a few operations cannot read a page's claims, at any level. */
    if (s->kind == QUO_KIND_CRDT && (s->ops_max == 0 || s->ops_max > 2 * JOURNEY_STEPS))
        j.subject = (enum journey_subject)sim_between(&j.rng, JOURNEY_TIMELINE, JOURNEY_COUNTER);
    if (sim_failed(sim) || s->sessions == 0 || QUO_MAX(s->rs, s->ws) == s->n ||
        sim_has_lost_disk(sim) || sim->op_count + OPS_LEFT > SIM_OPS_MAX || !write_everywhere(&j))
        return false;
    if (j.subject == JOURNEY_KEY) {
        j.token = &sim->tokens[SESSION];
        *j.token = (struct quo_token){.max_hlc = j.token->max_hlc};
    }
    demand_session_after_sudden_loss(&j);
    for (uint32_t step = 0; step < JOURNEY_STEPS && !sim_failed(sim); step++)
        take_step(&j, step);
    split_network(&j, 0, 0, false);
    pass_ms(&j, 5000);
    demand_session_without_node(&j, any_proxy(&j), "what it saw seconds ago");
    split_network(&j, 0, 0, true);
    pass_ms(&j, 600);
    return true;
}
