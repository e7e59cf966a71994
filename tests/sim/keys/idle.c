/* Keys that nobody reads or writes any more, in the state in which proposers leave them who die
 * half-way: the newest record is on some replicas, a higher promise on others. Then a replica loses
 * its vote, and where partitions move, a plan begins. All that must come right by itself. */
#include "tests/sim/sim.h"

#define IDLER_CLIENT (SIM_CLIENTS_MAX + 3)
#define TIMEOUT_MS 200u

/* A write whose proxy dies when it has sent a message of this type, which comes to some nodes only.
 */
static void leave_half_way(struct sim *sim, uint32_t key, uint32_t proxy, uint8_t type)
{
    const uint64_t until = sim->now + 2 * TIMEOUT_MS * SIM_MS;
    const struct quo_ask ask = {.has_level = true,
                                .level = QUO_LEVEL_STRONG,
                                .r = -1,
                                .w = -1,
                                .dw = -1,
                                .timeout_ms = TIMEOUT_MS};
    struct sim_op *op = sim_op_new(sim, IDLER_CLIENT, QUO_HISTORY_PUT, key);
    if (op == NULL)
        return;
    sim_op_ask(sim, op, &ask);
    sim->doomed = proxy + 1;
    sim->doomed_by = type;
    sim_op_send(sim, op, proxy);
    while (!op->answered && !op->lost && !sim_failed(sim) && sim_advance_one(sim, until))
        continue;
    sim->doomed = 0;
}

static bool is_whole(const struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->disks[n].wiped || sim->disks[n].is_behind)
            return false;
    return true;
}

void sim_idle(struct sim *sim)
{
    const uint32_t proxies = sim->swarm.proxies;
    uint32_t proxy = (uint32_t)sim_below(&sim->rng, proxies);
    if (sim_failed(sim) || !is_whole(sim))
        return;
    for (uint32_t count = sim_chance(&sim->rng, 300) ? 2 : 1; count > 0; count--) {
        const uint32_t key = (uint32_t)sim_below(&sim->rng, sim->swarm.keys);
        leave_half_way(sim, key, proxy++ % proxies, QUO_MESSAGE_ACC);
        leave_half_way(sim, key, proxy++ % proxies, QUO_MESSAGE_PREP);
    }
    sim_nemesis_strike(sim, sim_chance(&sim->rng, 500) ? SIM_FAULT_EMPTIED : SIM_FAULT_DAMAGED);
}
