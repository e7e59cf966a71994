/* Progress during a fault that lasts: a proxy that reaches a quorum must serve a busy key.
 *
 * Faults of the safety phase are short, and any request may fail in it. The rest of the liveness
 * phase has no faults, and makes one request at a time. Neither can see a key that stalls only
 * while several proxies write it and some other process is out of reach. */
#include "proxy/service/forward/forward.h"
#include "tests/sim/sim.h"

#define PERMILLE 200u /* of the seeds that are fit for it */
#define FIRST_CLIENT (SIM_CLIENTS_MAX + 3)
#define TIMEOUT_MS 1000u
#define ROUNDS 6u
/* A connection may take two timeouts to be found dead, and a round may be unlucky. */
#define FAILED_ROUNDS_MAX 4u
#define NOTICE_US (2 * SIM_S) /* by then, all blocked connections are found dead */
#define RECONNECT_US SIM_S
/* Now and then a request fails while the places find out which of them is to serve the key. */
#define FAILED_REQUESTS_MAX 8u
#define REGIONS_US (30 * SIM_MS)
#define OPS_LEFT 200u /* The later demands need room in the history for this many requests. */

struct crowd {
    struct sim *sim;
    struct sim_rng rng;
    uint32_t key;
    uint32_t cut_off; /* a bit for each proxy that reaches no node */
};

static struct sim_op *send_request(struct crowd *crowd, uint32_t proxy, bool is_read)
{
    struct sim *sim = crowd->sim;
    const bool is_counter = sim_key_model(crowd->key) == QUO_HISTORY_COUNTER;
    const enum quo_history_type write = is_counter ? QUO_HISTORY_ADD : QUO_HISTORY_PUT;
    const struct quo_ask ask = {.has_level = true,
                                .level = QUO_LEVEL_STRONG,
                                .r = -1,
                                .w = -1,
                                .dw = -1,
                                .timeout_ms = TIMEOUT_MS};
    struct sim_op *op =
        sim_op_new(sim, FIRST_CLIENT + proxy, is_read ? QUO_HISTORY_GET : write, crowd->key);

    if (op == NULL)
        return NULL;
    op->seen.by = op->seen.type == QUO_HISTORY_ADD;
    sim_op_ask(sim, op, &ask);
    sim_op_send(sim, op, proxy);
    return op;
}

/* Sends a request through each proxy that is not cut off, all at once. Returns one that has failed,
 * or NULL. */
static const struct sim_op *play_round(struct crowd *crowd)
{
    struct sim *sim = crowd->sim;
    const uint64_t until = sim->now + 2 * TIMEOUT_MS * SIM_MS;
    const struct sim_op *ops[SIM_PROXIES_MAX] = {0}, *failed = NULL;

    for (uint32_t p = 0; p < sim->swarm.proxies; p++)
        if ((crowd->cut_off >> p & 1) == 0)
            ops[p] = send_request(crowd, p, sim_chance(&crowd->rng, 100));
    for (uint32_t p = 0; p < sim->swarm.proxies; p++) {
        if (ops[p] == NULL)
            continue;
        while (!ops[p]->answered && !sim_failed(sim) && sim_advance_one(sim, until))
            continue;
        if (!ops[p]->answered || ops[p]->verdict > QUO_VERDICT_WRITTEN)
            failed = ops[p];
    }
    return failed;
}

static void demand_rounds(struct crowd *crowd, const char *fault)
{
    struct sim *sim = crowd->sim;
    uint32_t failures = 0;

    sim_note(sim, "%s", fault);
    for (uint32_t round = 0; round < ROUNDS + failures && !sim_failed(sim); round++) {
        const struct sim_op *failed = play_round(crowd);
        if (failed == NULL)
            continue;
        if (++failures > FAILED_ROUNDS_MAX)
            sim_violate(sim, SIM_LIVENESS, crowd->key,
                        "proxy%u reaches a quorum, but its requests for a busy key fail while %s",
                        failed->proxy, fault);
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
}

static void block_nodes(const struct crowd *crowd, bool is_blocked)
{
    for (uint32_t p = 0; p < crowd->sim->swarm.proxies; p++) {
        for (uint32_t n = 0; n < crowd->sim->swarm.nodes && (crowd->cut_off >> p & 1) != 0; n++) {
            sim_network_block(sim_proxy_index(p), n, SIM_TO_NODE, is_blocked);
            sim_network_block(sim_proxy_index(p), n, SIM_TO_PROXY, is_blocked);
        }
    }
}

/* Proxies forward a key only after they have fought over it, which would take many more rounds. */
static void mark_contended(const struct crowd *crowd)
{
    for (uint32_t p = 0; p < crowd->sim->swarm.proxies; p++) {
        struct quo_service *service = sim_proxy(crowd->sim, p)->service;
        const struct quo_name name =
            quo_name_of(service->name_seed, sim_key_namespace(crowd->key), sim_key(crowd->key));
        quo_contended_mark(&service->contended, name.hash, quo_mono_us(service->env));
    }
}

/* The proxy to which the key is forwarded loses all nodes, but other proxies still reach it. */
static void cut_off_proxy(struct crowd *crowd)
{
    struct sim *sim = crowd->sim;
    bool is_up[QUO_PROXIES_MAX];

    memset(is_up, true, sizeof is_up);
    const uint32_t chosen = quo_affinity(sim_proxy(sim, 0)->map, is_up,
                                         sim_key_namespace(crowd->key), sim_key(crowd->key));
    for (uint32_t p = 0; p < sim->swarm.proxies; p++)
        crowd->cut_off |= (uint32_t)(p / sim->swarm.loops == chosen) << p;
    block_nodes(crowd, true);
    if (sim_chance(&crowd->rng, 500))
        sim_advance(sim, sim->now + NOTICE_US);
    mark_contended(crowd);
    demand_rounds(crowd, "another proxy is cut off from the nodes");
    block_nodes(crowd, false);
}

/* A replica answers nothing, but its connections stay up. */
static void silence_node(struct crowd *crowd, const struct quo_entry *entry)
{
    struct sim *sim = crowd->sim;
    const uint64_t replica = entry->replicas[sim_below(&crowd->rng, sim->swarm.n)];
    struct sim_process *node = sim_node(sim, (uint32_t)sim_node_of(sim, replica));

    sim_process_freeze(node);
    demand_rounds(crowd, "a replica is silent");
    sim_process_thaw(node);
}

/* A client that sends one request after the other through its proxy. */
struct regular {
    const struct sim_op *op;
    uint32_t writes, reads, failures;
};

/* Returns false if the history has no room for another request. */
static bool keep_busy(struct crowd *crowd, uint32_t proxy, struct regular *client)
{
    const struct sim_op *op = client->op;

    if (op != NULL && !op->answered)
        return true;
    if (op != NULL && op->verdict > QUO_VERDICT_WRITTEN)
        client->failures++;
    else if (op != NULL)
        ++*(op->type == QUO_REQUEST_GET ? &client->reads : &client->writes);
    if (client->reads == 0 && client->failures > FAILED_REQUESTS_MAX)
        sim_violate(crowd->sim, SIM_LIVENESS, crowd->key,
                    "proxy%u reaches a quorum, but starves while other places write the key",
                    proxy);
    client->op = crowd->sim->op_count + OPS_LEFT < SIM_OPS_MAX
                     ? send_request(crowd, proxy, client->writes == 2 && client->reads == 0)
                     : NULL;
    return client->op != NULL;
}

/* All places write one key without a pause, until each has got writes and a read through. Rounds
 * would not show starvation, since the proxy that has won waits there for the others. */
static void write_from_all_places(struct crowd *crowd)
{
    struct sim *sim = crowd->sim;
    struct regular clients[SIM_PROXIES_MAX] = {{0}};
    bool has_room = true, is_done = false;

    sim_note(sim, "all places write one key");
    while (has_room && !is_done && !sim_failed(sim)) {
        is_done = true;
        for (uint32_t p = 0; p < sim->swarm.proxies; p++) {
            has_room &= keep_busy(crowd, p, &clients[p]);
            is_done &= clients[p].reads > 0;
        }
        sim_advance(sim, sim->now + SIM_MS);
    }
    sim_advance(sim, sim->now + 2 * TIMEOUT_MS * SIM_MS);
}

/* A ballot that leads the clock wins only where clocks agree. A place with a quorum of its own does
 * not count as distant, and gives the others no time. */
static bool are_regions_fit(struct sim *sim, const struct quo_entry *entry)
{
    const struct sim_swarm *s = &sim->swarm;
    uint32_t places = 0;

    for (uint8_t i = 0; i < s->n; i++)
        places |= 1u << (uint32_t)sim_node_of(sim, entry->replicas[i]) % SIM_PLACES;
    if (places != (1u << SIM_PLACES) - 1)
        return false;
    for (uint32_t p = 0; p < s->proxies; p++)
        if (sim_proxy(sim, p)->service->clock.corrected)
            return false;
    return s->trips_us[0] >= REGIONS_US && sim_seats_proxies(sim) > 1 && s->n == SIM_PLACES &&
           s->rs == 2 && s->ws == 2;
}

bool sim_progress_is_fit(const struct sim *sim, const struct quo_entry *entry)
{
    const struct sim_swarm *s = &sim->swarm;

    if ((s->kind != QUO_KIND_CAS && s->kind != QUO_KIND_MIXED) || s->ops_max < SIM_CLIENTS_MAX ||
        entry->n < s->n)
        return false;
    /* A forwarded write needs its key's history back to the oldest promise that a proxy may hold.
     * Real nodes keep deletes for hours; only here can a floor be more recent than that. */
    if (s->seats && s->grace_ms != 0 && s->grace_ms <= QUO_WARM_IDLE_MS + TIMEOUT_MS)
        return false;
    for (uint8_t i = 0; i < s->n; i++)
        if (sim->disks[sim_node_of(sim, entry->replicas[i])].wiped)
            return false;
    return true;
}

/* Proxies that cannot forward still get through, but slowly where a round trip is long. */
bool sim_progress_fits_crowd(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;

    for (uint32_t p = 0; p < s->proxies; p++)
        if (sim_proxy(sim, p)->service->clock.corrected)
            return false;
    return s->latency_max_us <= 5 * SIM_MS && (s->trips_us[0] == 0 || s->seats);
}

void sim_progress_demand(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    struct crowd crowd = {.sim = sim};

    sim_rng_seed(&crowd.rng, sim->seed ^ 0x70726f67);
    crowd.key = s->counters > 0 ? SIM_KEY_COUNTER : 0;
    const struct quo_entry *entry = sim_map_entry(sim, sim_key_partition(sim, crowd.key));
    if (sim_failed(sim) || !sim_progress_is_fit(sim, entry))
        return;
    if (are_regions_fit(sim, entry))
        write_from_all_places(&crowd);
    if (s->latency_max_us > 5 * SIM_MS || s->trips_us[0] != 0 || !sim_chance(&crowd.rng, PERMILLE))
        return;
    if (sim_seats_proxies(sim) > 1 && sim_chance(&crowd.rng, 700))
        cut_off_proxy(&crowd);
    else if (QUO_MAX(s->rs, s->ws) < s->n)
        silence_node(&crowd, entry);
    else
        return;
    sim_advance(sim, sim->now + RECONNECT_US);
}
