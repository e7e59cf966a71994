/* A weaker write never fails where a stronger one succeeds. In this phase of kind mixed, weak
 * writes with any w, dw and sloppy begin together with strong writes and false conditions on their
 * key. Nothing is broken, except that one replica may be silent. */
#include "tests/sim/sim.h"

#define PERMILLE 250u
#define KEY 0u
#define FIRST_CLIENT (SIM_CLIENTS_MAX + 3)
#define TIMEOUT_MS 2000u
#define ROUNDS 10u
#define OPS_LEFT 300u /* The later demands need room in the history for this many requests. */

/* The condition of a QUO_HISTORY_CAS never holds. */
static const struct sim_op *send_write(struct sim *sim, uint32_t client, uint32_t proxy,
                                       enum quo_history_type type, struct quo_ask ask)
{
    struct sim_op *op = sim_op_new(sim, client, type, KEY);

    if (type == QUO_HISTORY_CAS) {
        op->condition = QUO_CONDITION_TAGS;
        op->expected = (struct quo_version){1, 1};
        op->seen.expected = op->seen.value;
    }
    sim_op_ask(sim, op, &ask);
    sim_op_send(sim, op, proxy % sim->swarm.proxies);
    return op;
}

/* Returns numbers that `replicas` can satisfy, and that do not make the write a strong one. */
static struct quo_ask choose_weak_ask(const struct sim *sim, struct sim_rng *rng, uint8_t replicas)
{
    struct quo_ask ask = {.r = -1, .sloppy = sim_chance(rng, 300), .timeout_ms = TIMEOUT_MS};

    ask.w = (int32_t)sim_between(rng, 1, replicas);
    ask.dw = (int32_t)sim_between(rng, 0, ask.sloppy ? ask.w : QUO_MIN(ask.w, sim->swarm.ws - 1));
    return ask;
}

static void play_round(struct sim *sim, struct sim_rng *rng, uint8_t replicas)
{
    const uint32_t proxy = (uint32_t)sim_below(rng, sim->swarm.proxies);
    const uint64_t until = sim->now + 2 * TIMEOUT_MS * SIM_MS;
    const struct quo_ask ask = choose_weak_ask(sim, rng, replicas);
    const struct sim_op *weak = send_write(sim, FIRST_CLIENT, proxy, QUO_HISTORY_PUT, ask);

    sim_advance(sim, sim->now + sim_below(rng, sim->swarm.latency_max_us / 2 + 1));
    const struct sim_op *strong = send_write(
        sim, FIRST_CLIENT + 1, proxy + 1, sim_chance(rng, 500) ? QUO_HISTORY_CAS : QUO_HISTORY_PUT,
        quo_ask_of_level(QUO_LEVEL_STRONG, TIMEOUT_MS));
    while (!(weak->answered && strong->answered) && !sim_failed(sim) && sim_advance_one(sim, until))
        continue;
    const bool has_succeeded =
        strong->verdict == QUO_VERDICT_WRITTEN || strong->verdict == QUO_VERDICT_DECLINED;
    if (!sim_failed(sim) && has_succeeded && weak->verdict != QUO_VERDICT_WRITTEN)
        sim_violate(sim, SIM_LIVENESS, KEY,
                    "operation %llu fails with w=%d, dw=%d, sloppy=%d beside a strong one",
                    (unsigned long long)weak->seen.id, ask.w, ask.dw, ask.sloppy);
}

void sim_rivals_play(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    const struct quo_entry *entry = sim_map_entry(sim, sim_key_partition(sim, KEY));
    struct sim_process *silent = NULL;
    struct sim_rng rng;

    sim_rng_seed(&rng, sim->seed ^ 0x72697661);
    if (sim_failed(sim) || s->kind != QUO_KIND_MIXED || s->keys == 0 || entry->n < s->n ||
        s->ops_max < SIM_CLIENTS_MAX || sim_has_lost_disk(sim) || !sim_progress_fits_crowd(sim) ||
        sim->op_count + OPS_LEFT > SIM_OPS_MAX || !sim_chance(&rng, PERMILLE))
        return;
    if (QUO_MAX(s->rs, s->ws) < s->n && sim_chance(&rng, 300))
        silent = sim_node(sim, (uint32_t)sim_node_of(sim, entry->replicas[sim_below(&rng, s->n)]));
    sim_note(sim, "weak writes meet strong ones");
    if (silent != NULL)
        sim_process_freeze(silent);
    for (uint32_t round = 0; round < ROUNDS && !sim_failed(sim); round++)
        play_round(sim, &rng, (uint8_t)(s->n - (silent != NULL)));
    if (silent != NULL)
        sim_process_thaw(silent);
    sim_advance(sim, sim->now + SIM_S);
}
