/* A late phase of seeds with a follower: some partitions lose their quorum while the follower is
 * behind. Whatever has its quorum makes progress, so it must hear of every later write that
 * succeeds. When the nodes are back, it must hear of the rest.
 *
 * Where there are enough spare nodes, all nodes are then replaced. A position that is taken
 * afterwards, while one node is away, must go on when that node is back. */
#include "proxy/service/intents/decided.h"
#include "tests/sim/changes/followed.h"

#define KEYS 8u
#define TIMEOUT_MS 2000u
#define PATIENCE_US (20 * SIM_S)

static const char names[KEYS] = {'A', 'B', 'C', 'D', 'E', 'F', 'G', 'H'};
static struct sim_rng rng;
static struct {
    struct quo_position position;
    struct sim_position_origin origin;
    bool is_answered, is_done, is_complete, is_too_old;
    struct quo_version written[KEYS], heard[KEYS];
} client;

static void on_page(void *context, const struct quo_changes_answer *page)
{
    (void)context;
    client.is_answered = true;
    client.is_done = page->verdict == QUO_VERDICT_FOUND;
    client.is_complete = page->is_complete;
    client.is_too_old = page->refusal == QUO_TOO_OLD;
    if (client.is_done)
        client.position = *page->position;
    for (uint32_t i = 0; i < page->count; i++)
        for (uint32_t key = 0; key < KEYS; key++)
            if (quo_slice_equal(page->items[i].name, quo_slice(&names[key], 1)))
                client.heard[key] = page->items[i].version;
}

static void on_written(void *context, const struct quo_response *response)
{
    client.is_answered = true;
    if (response->verdict == QUO_VERDICT_WRITTEN)
        *(struct quo_version *)context = response->receipt.version;
}

static void await_answer(struct sim *sim, enum quo_status status)
{
    sim_process_end_turn(sim_proxy(sim, 0));
    if (status == QUO_OK && !sim_await(sim, &client.is_answered, PATIENCE_US))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "the follower gets no answer");
    client.is_answered = false;
}

static const struct quo_namespace *followed_namespace(struct sim *sim)
{
    return quo_map_namespace_by_id(sim_proxy(sim, 0)->map, SIM_FOLLOWED_NAMESPACE);
}

static void ask_page(struct sim *sim, enum quo_changes_mode mode)
{
    const struct quo_changes_request request = {.ns = followed_namespace(sim),
                                                .mode = mode,
                                                .since = &client.position,
                                                .limit = sim_chance(&rng, 500) ? 1 : 100,
                                                .timeout_ms = TIMEOUT_MS};
    struct quo_job *job;
    client.is_done = client.is_complete = false;
    await_answer(
        sim, quo_service_list_changes(sim_proxy(sim, 0)->service, &request, on_page, NULL, &job));
}

/* Notes in `written` the versions of the writes that succeed. */
static void write_keys(struct sim *sim, struct quo_version *written)
{
    for (uint32_t key = 0; key < KEYS && !sim_failed(sim); key++) {
        const struct quo_request request = {
            .type = QUO_REQUEST_PUT,
            .ns = followed_namespace(sim),
            .key = quo_slice(&names[key], 1),
            .consistency = quo_strong_consistency(followed_namespace(sim), TIMEOUT_MS)};
        quo_ticket ticket;
        await_answer(sim, quo_service_submit(sim_proxy(sim, 0)->service, &request, on_written,
                                             &written[key], &ticket));
    }
}

/* Returns the first key whose version the follower has not heard of, or KEYS. */
static uint32_t find_unheard(const struct quo_version *written)
{
    uint32_t key = 0;
    while (key < KEYS && quo_version_compare(client.heard[key], written[key]) >= 0)
        key++;
    return key;
}

static void demand_keys(struct sim *sim, const struct quo_version *written, const char *when)
{
    const uint64_t until = sim->now + PATIENCE_US;
    while (find_unheard(written) < KEYS && !client.is_complete && !client.is_too_old &&
           !sim_failed(sim) && sim->now < until) {
        ask_page(sim, QUO_CHANGES_FOLLOW);
        sim_advance(sim, sim->now + (client.is_done ? 1 : 200) * SIM_MS);
    }
    if (client.is_too_old)
        sim_followers_judge_too_old(sim, client.origin);
    else if (find_unheard(written) < KEYS)
        sim_violate(sim, client.is_complete ? SIM_CONSISTENCY : SIM_LIVENESS, SIM_KEYS_MAX,
                    "the follower does not hear of key %c %s", names[find_unheard(written)], when);
}

/* Returns a bit for each of just so many nodes that the first key has no read quorum without. */
static uint32_t choose_victims(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    const struct quo_entry *entry = sim_map_entry(
        sim, quo_map_partition(sim->all, SIM_FOLLOWED_NAMESPACE, quo_slice(names, 1)));
    const uint64_t first = sim_below(&rng, s->n);
    uint32_t victims = 0;
    for (uint32_t i = 0; i <= (uint32_t)(s->n - s->rs); i++)
        victims |= 1u << sim_node_of(sim, entry->replicas[(first + i) % s->n]);
    return victims;
}

static void cut_off_nodes(struct sim *sim, uint32_t victims, bool is_blocked)
{
    sim_note(sim, "outages: nodes %x are %s", victims, is_blocked ? "cut off" : "back");
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        for (uint32_t p = 0; p < sim->swarm.proxies && (victims >> n & 1) != 0; p++) {
            sim_network_block(sim_proxy_index(p), n, SIM_TO_NODE, is_blocked);
            sim_network_block(sim_proxy_index(p), n, SIM_TO_PROXY, is_blocked);
        }
    }
    sim_advance(sim, sim->now + 2 * SIM_S);
}

static bool is_world_fit(const struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    bool is_fit = !sim_failed(sim) && s->follow_us != 0 && s->nodes > s->n && !s->reuses_name;
    for (uint32_t n = 0; n < s->nodes; n++)
        is_fit &= !sim->disks[n].wiped;
    return is_fit;
}

static bool take_position(struct sim *sim)
{
    memset(&client, 0, sizeof client);
    client.origin = (struct sim_position_origin){sim->now, sim_proxy(sim, 0)->map->epoch};
    ask_page(sim, QUO_CHANGES_NOW);
    client.is_complete = false;
    return client.is_done;
}

void sim_outages_play(struct sim *sim)
{
    struct quo_version later[KEYS] = {{0}};
    if (!is_world_fit(sim) || sim->swarm.partitions == 1)
        return;
    sim_rng_seed(&rng, sim->seed ^ 0x6f757461);
    sim->is_oracle_off = true;
    if (!take_position(sim))
        return;
    write_keys(sim, client.written);
    const uint32_t victims = choose_victims(sim);
    cut_off_nodes(sim, victims, true);
    write_keys(sim, later);
    demand_keys(sim, later, "while other partitions lack their quorum");
    cut_off_nodes(sim, victims, false);
    demand_keys(sim, client.written, "when its quorum is back");
}

/* Replaces the nodes one after the other. Returns a bit for the first new one. */
static uint32_t replace_all_nodes(struct sim *sim)
{
    const uint32_t epoch = sim->map_count;
    uint32_t first = 0;
    for (uint32_t old = 0, spare = 0; old < sim->swarm.nodes && !sim_failed(sim); old++) {
        if (!sim_map_has_node(sim, epoch, old))
            continue;
        while (sim_map_has_node(sim, epoch, spare))
            spare++;
        first = first != 0 ? first : 1u << spare;
        sim_operator_replaces(sim, old, spare++);
        sim_move_await(sim);
    }
    return first;
}

void sim_outages_play_after_renewal(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    if (!is_world_fit(sim) || !s->move || s->rs == s->n ||
        2 * sim_map_newest(sim)->node_count > s->nodes || sim->map_count + 150 > SIM_MAPS_MAX)
        return;
    sim_rng_seed(&rng, sim->seed ^ 0x72656e65);
    sim->is_oracle_off = true;
    const uint32_t absent = replace_all_nodes(sim);
    cut_off_nodes(sim, absent, true);
    const bool has_position = !sim_failed(sim) && take_position(sim);
    cut_off_nodes(sim, absent, false);
    if (!has_position)
        return;
    write_keys(sim, client.written);
    demand_keys(sim, client.written, "after all nodes were replaced");
}
