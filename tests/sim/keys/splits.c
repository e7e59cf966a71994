/* In this phase of kind mixed, one replica takes an eventual write while it is cut off, and the
 * others go on with refusals, failed proposals, reads, plans and collections. Hardly anything
 * overwrites the key, as the clients of the safety phase soon would, so acknowledged.c and
 * sessions.c can tell whether the write was lost. */
#include "proxy/http/common/session.h"
#include "proxy/listing/list.h"
#include "tests/sim/sim.h"

#define PERMILLE 300u
#define KEY 0u
#define STRANGER (SIM_CLIENTS_MAX + 3)
#define TIMEOUT_MS 400u
#define ROUNDS 3u
#define OPS_LEFT 300u /* The later demands need room in the history for this many requests. */

struct splits {
    struct sim *sim;
    struct sim_rng rng;
    uint32_t holder;          /* This node has taken the eventual write. */
    const struct sim_op *put; /* This is that write, or NULL if the key may have been deleted. */
    bool is_listed;
};

static void set_link(struct sim *sim, uint32_t from, uint32_t node, bool is_cut)
{
    if (from == node || sim->blocked[from][node][SIM_TO_NODE] == is_cut)
        return;
    sim_network_block(from, node, SIM_TO_NODE, is_cut);
    sim_network_block(from, node, SIM_TO_PROXY, is_cut);
    if (is_cut)
        sim_network_cut(from, node);
}

/* The nodes of `unasked` lose the clients' proxies, and those of `alone` the other nodes. */
static void split_network(struct splits *s, uint32_t unasked, uint32_t alone)
{
    struct sim *sim = s->sim;
    sim_note(sim, "nodes %x lose the proxies, and nodes %x their peers", unasked, alone);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        for (uint32_t p = 0; p < sim->swarm.proxies; p++)
            set_link(sim, sim_proxy_index(p), n, (unasked >> n & 1) != 0);
        for (uint32_t other = 0; other < sim->swarm.nodes; other++)
            set_link(sim, other, n, ((alone >> n | alone >> other) & 1) != 0);
    }
    sim_advance(sim, sim->now + sim_between(&s->rng, 100, 600) * SIM_MS);
}

static uint32_t any_replica(struct splits *s)
{
    const struct quo_entry *entry = sim_map_entry(s->sim, sim_key_partition(s->sim, KEY));
    return (uint32_t)sim_node_of(s->sim, entry->replicas[sim_below(&s->rng, s->sim->swarm.n)]);
}

/* The condition of a QUO_HISTORY_CAS never holds. */
static void send_request(struct splits *s, uint32_t client, enum quo_history_type type,
                         enum quo_level level)
{
    struct sim *sim = s->sim;
    const struct quo_ask ask = quo_ask_of_level(level, TIMEOUT_MS);
    const uint64_t until = sim->now + 2 * TIMEOUT_MS * SIM_MS;
    struct sim_op *op;
    uint32_t proxy;
    if (!sim_choose_proxy(sim, &proxy) || (op = sim_op_new(sim, client, type, KEY)) == NULL)
        return;
    if (type == QUO_HISTORY_CAS) {
        op->condition = QUO_CONDITION_TAGS;
        op->expected = (struct quo_version){1, 1};
        op->seen.expected = op->seen.value;
    }
    if (type == QUO_HISTORY_DELETE || level == QUO_LEVEL_EVENTUAL)
        s->put = type == QUO_HISTORY_PUT ? op : NULL;
    sim_op_ask(sim, op, &ask);
    sim_op_send(sim, op, proxy);
    while (!op->answered && !op->lost && !sim_failed(sim) && sim_advance_one(sim, until))
        continue;
}

static void judge_listing(void *context, const struct quo_list_answer *page)
{
    struct splits *s = context;
    s->is_listed = true;
    if (page->verdict == QUO_VERDICT_FOUND &&
        (page->count == 0
             ? !page->more
             : quo_version_compare(page->keys[0].changed, s->put->acked.version) < 0) &&
        sim_acknowledged_has_disks(s->sim, s->put))
        sim_violate(s->sim, SIM_CONSISTENCY, KEY, "a session's listing misses operation %llu",
                    (unsigned long long)s->put->seen.id);
}

/* A session that has made only the eventual write lists its key. */
static void list_key(struct splits *s)
{
    struct sim_process *proxy = sim_proxy(s->sim, 0);
    const struct quo_ask ask = quo_ask_of_level(QUO_LEVEL_SESSION, TIMEOUT_MS);
    struct quo_token token = {0};
    struct quo_job *job;
    if (s->put == NULL || s->put->acked.disks == 0)
        return;
    struct quo_list_request list = {.ns =
                                        quo_map_namespace_by_id(proxy->map, sim_key_namespace(KEY)),
                                    .prefix = sim_key(KEY),
                                    .limit = 1};
    enum quo_status status = quo_scan_resolve_listing(list.ns, &ask, &list.consistency, NULL, 0);
    QUO_REQUIRE(status == QUO_OK);
    quo_token_add(&token, quo_token_key(list.ns->id, list.prefix), s->put->acked.version, false, 0);
    quo_session_apply_to_job(&token, list.ns, &list.consistency);
    sim_listing_allow_reads(proxy, &list);
    s->is_listed = false;
    status = (sim_chance(&s->rng, 500) ? quo_service_list_sorted : quo_service_list)(
        proxy->service, &list, 0, judge_listing, s, &job);
    sim_process_end_turn(proxy);
    if (status == QUO_OK && !sim_await(s->sim, &s->is_listed, 4 * TIMEOUT_MS * SIM_MS))
        sim_violate(s->sim, SIM_LIVENESS, KEY, "a session's listing gets no answer");
}

/* Each of these must show the write, or fail. */
static void read_key(struct splits *s)
{
    const uint64_t way = sim_below(&s->rng, 3);
    if (way == 0)
        send_request(s, STRANGER, QUO_HISTORY_GET, QUO_LEVEL_ALL);
    else if (way == 1)
        send_request(s, 0, QUO_HISTORY_GET, QUO_LEVEL_SESSION);
    else
        list_key(s);
}

/* All other disks are full for a moment, so only the holder accepts the proposal. */
static void propose_to_holder(struct splits *s)
{
    split_network(s, 0, UINT32_MAX);
    sim_fill_disks(s->sim, (int)s->holder);
    send_request(s, STRANGER, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    split_network(s, 1u << s->holder, UINT32_MAX);
    for (uint32_t n = 0; n < s->sim->swarm.nodes; n++)
        s->sim->disks[n].full = false;
}

static void begin_plan(struct splits *s)
{
    struct sim *sim = s->sim;
    if (sim->swarm.move && sim->swarm.zones == 0 && sim_map_newest(sim)->plan.id == 0)
        sim_operator_plans(sim);
}

static void take_step(struct splits *s)
{
    struct sim *sim = s->sim;
    const uint32_t holder = 1u << s->holder, other = 1u << any_replica(s);
    const uint32_t choices[] = {0, 0, holder, holder, other};
    const uint32_t unasked = choices[sim_below(&s->rng, QUO_COUNT(choices))];
    split_network(s, unasked, choices[sim_below(&s->rng, QUO_COUNT(choices))]);
    switch (sim_below(&s->rng, 8)) {
    case 0:
        send_request(s, STRANGER, QUO_HISTORY_CAS, QUO_LEVEL_STRONG);
        break;
    case 1:
    case 2:
        read_key(s);
        break;
    case 3:
        sim_process_stop(sim_node(sim, s->holder));
        sim_at(sim, sim->now + 1, SIM_EVENT_START, sim_node(sim, s->holder), 0, NULL);
        break;
    case 4:
        send_request(s, STRANGER, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
        break;
    default:
        begin_plan(s);
        if (sim->swarm.grace_ms > 0 && sim_chance(&s->rng, 500))
            send_request(s, STRANGER, QUO_HISTORY_DELETE, QUO_LEVEL_STRONG);
        sim_advance(sim, sim->now + 2 * sim->swarm.grace_ms * SIM_MS);
        break;
    }
}

static void play_round(struct splits *s)
{
    struct sim *sim = s->sim;
    /* One replica misses the old value, so a refusal has to write it again [P5]. */
    split_network(s, 1u << any_replica(s), UINT32_MAX);
    send_request(s, STRANGER, QUO_HISTORY_PUT, QUO_LEVEL_STRONG);
    s->holder = any_replica(s);
    split_network(s, ~(1u << s->holder), UINT32_MAX);
    send_request(s, 0, sim_chance(&s->rng, 200) ? QUO_HISTORY_DELETE : QUO_HISTORY_PUT,
                 QUO_LEVEL_EVENTUAL);
    if (sim_chance(&s->rng, 200))
        propose_to_holder(s);
    split_network(s, 1u << s->holder, UINT32_MAX);
    send_request(s, STRANGER, QUO_HISTORY_CAS, QUO_LEVEL_STRONG);
    if (sim_chance(&s->rng, 300)) {
        split_network(s, 0, UINT32_MAX);
        read_key(s);
    }
    for (uint64_t steps = sim_below(&s->rng, 4); steps > 0 && !sim_failed(sim); steps--)
        take_step(s);
    split_network(s, 0, 0);
    if (sim->swarm.move)
        sim_move_await(sim);
    sim_converge(sim);
    send_request(s, STRANGER, QUO_HISTORY_GET, QUO_LEVEL_STRONG);
}

void sim_splits_play(struct sim *sim)
{
    const struct sim_swarm *swarm = &sim->swarm;
    struct splits s = {.sim = sim};
    sim_rng_seed(&s.rng, sim->seed ^ 0x73706c69);
    if (swarm->kind != QUO_KIND_MIXED || QUO_MAX(swarm->rs, swarm->ws) >= swarm->n ||
        sim_has_lost_disk(sim) || sim->op_count + OPS_LEFT > SIM_OPS_MAX ||
        !sim_chance(&s.rng, PERMILLE))
        return;
    for (uint32_t round = 0; round < ROUNDS && !sim_failed(sim); round++) {
        /* A hint would often save the write too, but hints are no guarantee. */
        sim->drops_hints = sim_chance(&s.rng, 700);
        play_round(&s);
    }
    sim->drops_hints = false;
    sim_advance(sim, sim->now + SIM_S);
}
