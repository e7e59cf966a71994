/* The end of some seeds of deferred.c: its counter is deleted, and days pass, so that it is erased
 * step by step. Just when a node has asked for a step, the counter is added to or deleted, a proxy
 * dies, or a replica falls silent. Every sum must be exact, and in the end no replica may have a
 * record of the counter. */
#include "tests/sim/collections/counter_client.h"

#define ROUNDS 5u
#define ERASING_ROUNDS_MAX 12u /* Four would do, but any step may lose a message. */
#define STEP_US (3 * SIM_S)    /* A collection and the step after it usually take less. */

/* Returns at some moment of the step that the controller asks for next. */
static void await_step(struct sim *sim, const struct quo_entry *entry)
{
    const struct sim_process *controller =
        sim_node(sim, (uint32_t)sim_node_of(sim, entry->replicas[0]));
    const uint64_t until = sim->now + STEP_US;
    while ((!controller->alive || quo_server_stats(controller->server)->mends_asked == 0) &&
           sim_advance_one(sim, until))
        continue;
    sim_advance(sim, sim->now +
                         sim_below(&sim_counter.rng, 10 * (uint64_t)sim->swarm.latency_max_us + 1));
}

static void delete_counter(struct sim *sim)
{
    if (sim_counter_demand(sim, DELETE))
        sim_counter.due = 0;
}

static void disturb_step(struct sim *sim, const struct quo_entry *entry)
{
    const uint64_t place = sim_below(&sim_counter.rng, sim->swarm.n);
    const uint32_t silent = (uint32_t)sim_node_of(sim, entry->replicas[place]);
    const bool is_silent = sim_chance(&sim_counter.rng, 150);
    if (sim_chance(&sim_counter.rng, 150)) {
        for (uint32_t p = 0; p < sim->swarm.proxies; p++)
            sim_counter_restart(sim, sim_proxy(sim, p), 1);
        sim_advance(sim, sim->now + SIM_S);
    }
    if (is_silent)
        sim_counter_isolate_node(sim, silent, true, true);
    if (sim_chance(&sim_counter.rng, 400))
        sim_counter_add_some(sim, sim_between(&sim_counter.rng, 1, 3));
    sim_counter_check_sum(sim, "during a step of erasing");
    if (sim_chance(&sim_counter.rng, 500))
        delete_counter(sim);
    if (is_silent)
        sim_counter_isolate_node(sim, silent, false, false);
    sim_advance(sim, sim->now + STEP_US);
    sim_counter_check_sum(sim, "after a step of erasing");
}

void sim_erasure_play(struct sim *sim, uint32_t partition)
{
    const struct quo_entry *entry = sim_map_entry(sim, partition);
    sim_note(sim, "erasure begins");
    delete_counter(sim);
    sim_counter.count = 0;
    sim_counter.salt = 1;
    for (uint32_t round = 0; round < ROUNDS && !sim_failed(sim); round++) {
        sim_counter_jump_days(sim);
        await_step(sim, entry);
        disturb_step(sim, entry);
    }
    delete_counter(sim);
    for (uint32_t round = 0; sim_counter_has_records(sim, entry, false) && !sim_failed(sim);
         round++) {
        if (round == ERASING_ROUNDS_MAX)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a deleted counter is never erased");
        sim_counter_jump_days(sim);
        sim_advance(sim, sim->now + STEP_US * (1 + round));
        sim_counter_check_sum(sim, "while it is erased");
    }
    sim_counter_add_some(sim, 3);
    sim_counter_check_sum(sim, "once it was erased");
}
