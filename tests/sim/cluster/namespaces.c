/* The last phase of some seeds: a namespace is removed and added again under the same name, while
 * partitions and crashes keep some processes on older maps. Clients use the name through every
 * proxy. No strong read may show a removed key, or miss a write to the new namespace.
 * Its weight and quota change too, and proxies that start with such a map must serve it. */
#include "proxy/cluster/rules/removal.h"
#include "proxy/service/intents/decided.h"
#include "tests/sim/sim.h"
#define NAME "shop"
#define STEPS 30u /* with faults, in each round */
#define KEYS_MAX 96u
#define READS_MAX 256u
#define TIMEOUT_MS 1000u
#define PATIENCE_US (30 * SIM_S)

/* Each key is written at most once. Times are stamps, and 0 means "not yet". */
struct request {
    uint32_t key;
    uint64_t call, ret;
    enum quo_verdict verdict;
};

static struct history {
    struct request writes[KEYS_MAX], reads[READS_MAX];
    uint32_t write_count, read_count, pending;
    /* When the map was published that added, or removed, each namespace of this name. */
    uint64_t added[SIM_ADDED_MAX], removed[SIM_ADDED_MAX];
    uint32_t count;
} history;

/* ---- clients ---- */

static void judge_read(struct sim *sim, const struct request *read)
{
    const struct request *write = &history.writes[read->key];

    if (write->verdict != QUO_VERDICT_WRITTEN || write->ret > read->call)
        return;
    for (uint32_t i = 0; i < history.count; i++) {
        if (read->verdict == QUO_VERDICT_FOUND && i > 0 && write->ret < history.removed[i - 1] &&
            read->call > history.added[i])
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "key %u of a removed namespace is read in the new one", read->key);
        if (read->verdict == QUO_VERDICT_ABSENT && write->call > history.added[i] &&
            history.removed[i] == 0)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "the strong write of key %u to the new namespace is lost", read->key);
    }
}

static void on_answer(void *context, const struct quo_response *response)
{
    struct request *request = context;

    request->verdict = response->verdict;
    request->ret = sim_stamp(sim_world);
    history.pending--;
    sim_note(sim_world, NAME ": key %u, called at %llu: verdict %d", request->key,
             (unsigned long long)request->call, (int)response->verdict);
    if (request != &history.writes[request->key])
        judge_read(sim_world, request);
}

/* The proxy looks the name up in its own map, as it does for a client. */
static void submit_request(struct sim_process *proxy, enum quo_request_type type,
                           struct request *request, uint32_t key)
{
    const struct quo_namespace *ns = quo_map_namespace(proxy->map, quo_slice_of(NAME));
    char name[16];
    quo_ticket ticket;

    *request = (struct request){.key = key, .call = sim_stamp(sim_world)};
    if (ns == NULL)
        return;
    snprintf(name, sizeof name, "item-%u", key);
    const struct quo_request submission = {.type = type,
                                           .ns = ns,
                                           .key = quo_slice_of(name),
                                           .consistency = quo_strong_consistency(ns, TIMEOUT_MS),
                                           .write = {.value = quo_slice_of("sold")}};
    history.pending++;
    if (quo_service_submit(proxy->service, &submission, on_answer, request, &ticket) != QUO_OK)
        history.pending--;
    sim_process_end_turn(proxy);
}

static struct sim_process *choose_proxy(struct sim *sim)
{
    return sim_proxy(sim, (uint32_t)sim_below(&sim->rng, sim->swarm.proxies));
}

static void read_key(struct sim *sim, uint32_t key)
{
    if (history.read_count < READS_MAX)
        submit_request(choose_proxy(sim), QUO_REQUEST_GET, &history.reads[history.read_count++],
                       key);
}

static void write_and_read(struct sim *sim)
{
    if (history.write_count < KEYS_MAX) {
        const uint32_t key = history.write_count++;
        submit_request(choose_proxy(sim), QUO_REQUEST_PUT, &history.writes[key], key);
    }
    read_key(sim, (uint32_t)sim_below(&sim->rng, history.write_count));
}

static void await_answers(struct sim *sim)
{
    const uint64_t until = sim->now + PATIENCE_US;

    while (history.pending > 0 && !sim_failed(sim) && sim_advance_one(sim, until))
        continue;
    if (history.pending > 0)
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a request for " NAME " was never answered");
}

/* ---- the operator ---- */

static bool is_informed(const struct sim_process *proxy, const struct quo_map *map, uint32_t node)
{
    const int own = quo_map_node(proxy->map, map->nodes[node].replica);

    return own >= 0 && proxy->updates.node_epochs[own] >= map->epoch;
}

/* Gives the namespace a weight and a quota that it did not have. */
static void choose_settings(struct sim *sim, struct quo_namespace_spec *spec)
{
    const struct quo_map_members settings = quo_namespace_setting_members();

    for (uint32_t i = 0; i < settings.count; i++) {
        const char *name = settings.members[i].name;
        spec->said |= (uint32_t)(strcmp(name, "weight") == 0 || strcmp(name, "bytes_max") == 0)
                      << i;
    }
    spec->ns.weight = (uint32_t)sim_between(&sim->rng, 1, 100);
    spec->ns.bytes_max = UINT64_C(1000) * sim->map_count;
}

/* Decides as a proxy does, by what the nodes have told it. Returns false if it is refused. */
static bool change_namespace(struct sim *sim, struct sim_process *proxy,
                             enum quo_namespace_verb verb)
{
    struct quo_namespace_spec spec = {.verb = verb, .ns = sim->all->namespaces[0]};
    struct quo_map *map = sim->draft;
    bool informed[SIM_NODES_MAX], is_changed = false;
    char why[256];

    quo_map_copy(map, sim_map_newest(sim));
    for (uint32_t i = 0; i < map->node_count; i++)
        informed[i] = is_informed(proxy, map, i);
    if (verb == QUO_NAMESPACE_ADD &&
        quo_removal_check_new_namespace(map, informed, why, sizeof why) != QUO_PLAN_FINE) {
        sim_state_announce(proxy);
        return false;
    }
    if (verb == QUO_NAMESPACE_SET)
        choose_settings(sim, &spec);
    snprintf(spec.ns.name, sizeof spec.ns.name, NAME);
    const enum quo_status status =
        quo_namespace_apply_spec(map, &spec, ++map->epoch, &is_changed, why, sizeof why);
    QUO_REQUIRE(status == QUO_OK && is_changed);
    sim_map_write(sim, map);
    if (verb == QUO_NAMESPACE_ADD)
        history.added[history.count++] = sim_stamp(sim);
    else if (verb == QUO_NAMESPACE_REMOVE)
        history.removed[history.count - 1] = sim_stamp(sim);
    sim_note(sim, "map %u %s " NAME, sim->map_count,
             verb == QUO_NAMESPACE_ADD   ? "adds"
             : verb == QUO_NAMESPACE_SET ? "changes"
                                         : "removes");
    sim_state_announce(proxy);
    return true;
}

static bool is_name_free(void)
{
    return history.count == 0 || history.removed[history.count - 1] != 0;
}

static bool all_proxies_know(struct sim *sim)
{
    for (uint32_t p = 0; p < sim->swarm.proxies; p++) {
        if (sim_proxy(sim, p)->map->epoch < sim->map_count)
            return false;
    }
    return true;
}

/* Once all is healed, the name can be given again, and every proxy learns of that. */
static void demand_namespace(struct sim *sim)
{
    const uint64_t until = sim->now + PATIENCE_US;

    while ((is_name_free() || !all_proxies_know(sim)) && !sim_failed(sim) && sim->now < until) {
        sim_state_announce(sim_proxy(sim, 0));
        if (is_name_free())
            change_namespace(sim, sim_proxy(sim, 0), QUO_NAMESPACE_ADD);
        sim_advance(sim, sim->now + 50 * SIM_MS);
    }
    if (is_name_free() || !all_proxies_know(sim))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, NAME " cannot be added though all is healed");
}

/* A proxy that starts with the newest map has seen none of those that the nodes began with. */
static void demand_after_restart(struct sim *sim)
{
    struct sim_process *proxy = choose_proxy(sim);

    if (sim_chance(&sim->rng, 500))
        change_namespace(sim, proxy, QUO_NAMESPACE_SET);
    demand_namespace(sim);
    sim_process_stop(proxy);
    sim_process_start(proxy, sim->map_count);
    sim_listing_demand(sim, NAME);
}

/* ---- the phase ---- */

static void play_round(struct sim *sim)
{
    static const enum sim_fault_kind faults[] = {SIM_FAULT_HALVES, SIM_FAULT_HALVES,
                                                 SIM_FAULT_BRIDGE, SIM_FAULT_CRASH};
    struct sim_process *operator_proxy = choose_proxy(sim);
    const uint32_t first_key = history.write_count;

    for (uint32_t i = 0; i < 4; i++)
        write_and_read(sim);
    await_answers(sim);
    sim_nemesis_strike(sim, SIM_FAULT_HALVES);
    change_namespace(sim, operator_proxy, QUO_NAMESPACE_REMOVE);
    for (uint32_t step = 0; step < STEPS && !sim_failed(sim); step++) {
        if (sim_chance(&sim->rng, 60))
            sim_nemesis_strike(sim, faults[sim_below(&sim->rng, QUO_COUNT(faults))]);
        if (is_name_free() && sim_chance(&sim->rng, 500))
            change_namespace(sim, operator_proxy, QUO_NAMESPACE_ADD);
        write_and_read(sim);
        sim_advance(sim, sim->now + sim_below(&sim->rng, 10 * SIM_MS));
    }
    sim_nemesis_heal_all(sim);
    demand_namespace(sim);
    await_answers(sim);
    for (uint32_t key = first_key; key < history.write_count; key++) {
        read_key(sim, key);
        await_answers(sim);
    }
    if (!sim_failed(sim))
        demand_after_restart(sim);
}

void sim_namespaces_play(struct sim *sim)
{
    if (sim_failed(sim) || sim_has_lost_disk(sim) ||
        sim->map_count + 3 * SIM_ADDED_MAX > SIM_MAPS_MAX)
        return;
    history = (struct history){0};
    /* The oracle knows only the keys of the first namespaces, so clients are the judges here. */
    sim->is_oracle_off = true;
    demand_namespace(sim);
    while (history.count < SIM_ADDED_MAX && !sim_failed(sim))
        play_round(sim);
}
