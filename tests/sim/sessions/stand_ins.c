/* In this phase a session makes a sloppy write while it reaches only stand-ins. Then those fall
 * silent and the replicas return, and the session reads with a token that no longer lists the key.
 * sessions.c judges that it does not miss its own write. */
#include "tests/sim/sim.h"

#define PERMILLE 200u
#define KEY 0u
#define CLIENT 0u
#define PROXY 0u
#define TIMEOUT_MS 400u
#define RECONNECT_US (2 * SIM_S)
#define OPS_LEFT 200u /* The later demands need room in the history for this many requests. */

static void ask_and_wait(struct sim *sim, enum quo_history_type type, struct quo_ask ask)
{
    struct sim_op *op = sim_op_new(sim, CLIENT, type, KEY);

    sim_op_ask(sim, op, &ask);
    sim_op_send(sim, op, PROXY);
    sim_advance(sim, sim->now + 2 * TIMEOUT_MS * SIM_MS);
}

static void cut_off_replicas(struct sim *sim, uint32_t replicas, bool is_cut)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        for (uint32_t from = 0; from < SIM_PROCESSES_MAX && (replicas >> n & 1) != 0; from++) {
            const bool is_stand_in = from < sim->swarm.nodes && (replicas >> from & 1) == 0;
            if (from != sim_proxy_index(PROXY) && !is_stand_in)
                continue;
            sim_network_block(from, n, SIM_TO_NODE, is_cut || is_stand_in);
            sim_network_block(from, n, SIM_TO_PROXY, is_cut || is_stand_in);
            if (is_cut)
                sim_network_cut(from, n);
        }
    }
}

static void mend_network(struct sim *sim)
{
    for (uint32_t from = 0; from < sim->swarm.nodes; from++) {
        for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
            for (int way = SIM_TO_NODE; way <= SIM_TO_PROXY && from != n; way++)
                sim_network_block(from, n, (uint32_t)way, false);
        }
    }
    sim_advance(sim, sim->now + RECONNECT_US);
}

void sim_stand_ins_play(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    const struct quo_entry *entry = sim_map_entry(sim, sim_key_partition(sim, KEY));
    struct quo_ask sloppy = quo_ask_of_level(QUO_LEVEL_EVENTUAL, TIMEOUT_MS);
    uint32_t replicas = 0;
    struct sim_rng rng;

    sim_rng_seed(&rng, sim->seed ^ 0x7374616e);
    if (sim_failed(sim) || s->kind != QUO_KIND_LWW || s->sessions == 0 || s->keys == 0 || s->move ||
        s->nodes <= s->n || sim_has_lost_disk(sim) || sim->op_count + OPS_LEFT > SIM_OPS_MAX ||
        !sim_chance(&rng, PERMILLE))
        return;
    for (uint8_t i = 0; i < s->n; i++)
        replicas |= 1u << sim_node_of(sim, entry->replicas[i]);
    sim_note(sim, "a session reaches only stand-ins");
    cut_off_replicas(sim, replicas, true);
    sim_advance(sim, sim->now + sim_below(&rng, RECONNECT_US));
    sloppy.sloppy = true;
    ask_and_wait(sim, QUO_HISTORY_PUT, sloppy);
    cut_off_replicas(sim, replicas, false);
    sim_advance(sim, sim->now + RECONNECT_US);
    quo_token_make_room(&sim->tokens[CLIENT],
                        QUO_TOKEN_ENTRIES_MAX - (sim->tokens[CLIENT].placement != 0));
    ask_and_wait(sim, QUO_HISTORY_GET, quo_ask_of_level(QUO_LEVEL_SESSION, TIMEOUT_MS));
    mend_network(sim);
}
