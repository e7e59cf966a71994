/* The last phase of some seeds with a follower: a write quorum of nodes goes back in time, to
 * before a write that the follower has seen. If they do that together, its position must end,
 * whether or not they notice, and in whatever order they return. Until then, only other partitions
 * may go on. If each catches up before the next one goes back, the position must live on. */
#include "proxy/service/intents/decided.h"
#include "tests/sim/changes/followed.h"

#define KEY "lost"
#define TIMEOUT_MS 300u
#define PATIENCE_US (60 * SIM_S)

enum loss { COPIED, EMPTIED, UNNOTICED };

static struct sim_rng rng;
static struct {
    struct quo_position position, when_copied;
    bool is_answered, is_done, is_quiet, is_too_old;
    bool is_of_others; /* The page says that it leaves partitions out, and lacks KEY [Y10]. */
} client;

static void on_page(void *context, const struct quo_changes_answer *page)
{
    (void)context;
    client.is_answered = true;
    client.is_done = page->verdict == QUO_VERDICT_FOUND;
    client.is_quiet = client.is_done && page->is_complete && page->count == 0;
    client.is_too_old = page->refusal == QUO_TOO_OLD;
    client.is_of_others = client.is_done && page->lacking > 0 && !page->is_complete;
    for (uint32_t i = 0; client.is_of_others && i < page->count; i++)
        client.is_of_others = !quo_slice_equal(page->items[i].name, quo_slice_of(KEY));
    if (client.is_done)
        client.position = *page->position;
}

static void on_written(void *context, const struct quo_response *response)
{
    (void)context;
    client.is_answered = true;
    client.is_done = response->verdict == QUO_VERDICT_WRITTEN;
}

static void await_answer(struct sim *sim, enum quo_status status)
{
    sim_process_end_turn(sim_proxy(sim, 0));
    if (status == QUO_OK && !sim_await(sim, &client.is_answered, PATIENCE_US))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "the follower gets no answer");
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
                                                .limit = 100,
                                                .timeout_ms = TIMEOUT_MS};
    struct quo_job *job;
    client.is_answered = client.is_done = client.is_quiet = false;
    await_answer(
        sim, quo_service_list_changes(sim_proxy(sim, 0)->service, &request, on_page, NULL, &job));
}

static bool write_to_all(struct sim *sim)
{
    struct quo_request request = {
        .type = QUO_REQUEST_PUT, .ns = followed_namespace(sim), .key = quo_slice_of(KEY)};
    quo_ticket ticket;
    request.consistency = quo_strong_consistency(request.ns, TIMEOUT_MS);
    request.consistency.w = request.consistency.dw = request.ns->n;
    client.is_answered = client.is_done = false;
    await_answer(
        sim, quo_service_submit(sim_proxy(sim, 0)->service, &request, on_written, NULL, &ticket));
    return client.is_done;
}

/* Follows for this long at most, until nothing more comes or the position has ended. */
static void follow_for(struct sim *sim, uint64_t us, bool is_lost)
{
    const uint64_t until = sim->now + us;
    do {
        ask_page(sim, QUO_CHANGES_FOLLOW);
        if (client.is_done && is_lost && !client.is_of_others)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "a position goes on although a write quorum has lost what it has seen");
        if (!client.is_done)
            sim_advance(sim, sim->now + 200 * SIM_MS);
    } while (!client.is_quiet && !client.is_too_old && !sim_failed(sim) && sim->now < until);
}

static uint64_t add_boot_numbers(struct sim *sim)
{
    struct quo_server_voting voting;
    uint64_t sum = 0;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        quo_server_get_voting_status(sim_node(sim, n)->server, &voting);
        sum += voting.boot.number;
    }
    return sum;
}

/* Copies all disks, and has the follower see one more write. Returns false if that has failed, or
 * if some node has renewed its boot meanwhile, by which it alone would notice its loss. */
static bool prepare_loss(struct sim *sim)
{
    const uint64_t boots = add_boot_numbers(sim);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        sim_disk_copy(&sim->disks[n]);
    ask_page(sim, QUO_CHANGES_NOW_OF_ALL);
    client.when_copied = client.position;
    if (!client.is_done || !write_to_all(sim))
        return false;
    follow_for(sim, SIM_S, false);
    return client.is_quiet && boots == add_boot_numbers(sim);
}

static void roll_back_node(struct sim *sim, uint32_t node, enum loss loss)
{
    sim_note(sim, "losses: node%u goes back in time (%d)", node, (int)loss);
    sim_process_stop(sim_node(sim, node));
    sim_disk_forget(&sim->disks[node], loss != EMPTIED);
    sim->disks[node].mark.is_copy &= loss != UNNOTICED;
}

static void start_node(struct sim *sim, uint32_t node)
{
    sim_at(sim, sim->now + 1, SIM_EVENT_START, sim_node(sim, node), 0, NULL);
    sim_advance(sim, sim->now + 200 * SIM_MS);
}

/* A page may leave out a late node. The position then holds nothing that shows a loss there. */
static bool has_read_past_copy(struct sim *sim, uint32_t node)
{
    const uint64_t replica = sim->all->nodes[node].replica;
    return quo_position_get_cursor(&client.position, replica).number >
           quo_position_get_cursor(&client.when_copied, replica).number;
}

static void lose_together(struct sim *sim, const uint32_t *nodes, uint32_t count)
{
    uint32_t passed = 0;
    for (uint32_t i = 0; i < count; i++)
        passed += has_read_past_copy(sim, nodes[i]);
    /* With fewer, only the nodes can tell of the loss: see the limits of Y9. */
    const bool is_unnoticed = sim_chance(&rng, 400) && passed >= sim->swarm.ws;
    for (uint32_t i = 0; i < count; i++)
        roll_back_node(sim, nodes[i],
                       is_unnoticed ? UNNOTICED : (enum loss)sim_below(&rng, UNNOTICED));
    for (uint32_t i = 0; i < count; i++) {
        start_node(sim, nodes[i]);
        if (sim_chance(&rng, 500))
            follow_for(sim, 0, true);
    }
    if (sim_chance(&rng, 500))
        sim_demand_votes(sim);
    follow_for(sim, PATIENCE_US, true);
    if (!client.is_too_old)
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a lost position is not said to be too old");
}

static void lose_in_turn(struct sim *sim, const uint32_t *nodes, uint32_t count)
{
    bool is_trimmed = false;
    for (uint32_t i = 0; i < count && !sim_failed(sim); i++) {
        roll_back_node(sim, nodes[i], (enum loss)sim_below(&rng, UNNOTICED));
        start_node(sim, nodes[i]);
        sim_demand_votes(sim);
    }
    follow_for(sim, PATIENCE_US, false);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        is_trimmed |= sim->disks[n].is_trimmed;
    /* Nothing is being written, so a position outlives this if any replica keeps its disk [Y14]. */
    const bool lacks_witness =
        client.is_too_old && count == sim->swarm.n && sim_followers_are_refills_unlisted(sim);
    if (!client.is_quiet && !is_trimmed && !lacks_witness && sim->swarm.grace_ms == 0)
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                    "a position does not outlive nodes that caught up one after the other");
}

void sim_losses_play(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    uint32_t nodes[QUO_REPLICAS_MAX];
    if (sim_failed(sim) || s->follow_us == 0 || !s->boots || s->move || s->reuses_name)
        return;
    sim_rng_seed(&rng, sim->seed ^ 0x6c6f7373);
    memset(&client, 0, sizeof client);
    sim->is_oracle_off = true;
    sim_advance(sim, sim->now + 100 * SIM_MS);
    sim_demand_votes(sim);
    if (sim_failed(sim) || !prepare_loss(sim))
        return;
    const struct quo_entry *entry =
        sim_map_entry(sim, quo_map_partition(sim->all, SIM_FOLLOWED_NAMESPACE, quo_slice_of(KEY)));
    const uint64_t first = sim_below(&rng, s->n);
    const uint32_t count = (uint32_t)sim_between(&rng, s->ws, s->n);
    for (uint32_t i = 0; i < count; i++)
        nodes[i] = (uint32_t)sim_node_of(sim, entry->replicas[(first + i) % s->n]);
    (sim_chance(&rng, 700) ? lose_together : lose_in_turn)(sim, nodes, count);
}
