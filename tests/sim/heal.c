/* Ends what nemesis.c has begun. */
#include "sim.h"

static void unblock(uint32_t from, uint32_t to)
{
    for (uint32_t d = 0; d < 2; d++)
        sim_network_block(from, to, d, false);
}

static void unblock_all(struct sim *sim)
{
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++)
        for (uint32_t n = 0; n < sim->swarm.nodes; n++)
            unblock(sim_proxy_index(p), n);
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++)
        for (uint32_t other = 0; other < SIM_PROXIES_MAX; other++)
            unblock(sim_proxy_index(p), sim_proxy_index(other));
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        for (uint32_t other = 0; other < sim->swarm.nodes; other++)
            unblock(n, other);
}

static void restart_drained(struct sim *sim, struct sim_process *p)
{
    if (!p->alive || p->frozen || !p->drained)
        return;
    sim_process_stop(p);
    sim_at(sim, sim->now + SIM_MS, SIM_EVENT_START, p, 0, NULL);
}

static void heal_disk(struct sim_disk *disk, enum sim_fault_kind kind)
{
    if (kind == SIM_FAULT_DISK_FULL)
        disk->full = false;
    else if (kind == SIM_FAULT_DISK_SLOW)
        disk->slow = false;
    else
        disk->error_permille = 0;
}

void sim_nemesis_heal(struct sim *sim, uint32_t index)
{
    const struct sim_fault *fault = &sim->faults[index];
    switch (fault->kind) {
    case SIM_FAULT_HALVES:
    case SIM_FAULT_ONE_WAY:
    case SIM_FAULT_ISOLATE:
    case SIM_FAULT_BRIDGE:
    case SIM_FAULT_ZONE:
        sim_note(sim, "the network heals");
        unblock_all(sim);
        break;
    case SIM_FAULT_DISK_FULL:
    case SIM_FAULT_DISK_SLOW:
    case SIM_FAULT_DISK_ERROR:
        heal_disk(&sim->disks[fault->a], (enum sim_fault_kind)fault->kind);
        break;
    case SIM_FAULT_CLOCK:
        sim->processes[fault->a].wall_offset_ms = 0;
        break;
    case SIM_FAULT_DRAIN:
        restart_drained(sim, sim_node(sim, fault->a));
        break;
    default:
        break;
    }
}

static void heal_process(struct sim *sim, struct sim_process *p)
{
    p->wall_offset_ms = 0;
    p->drift_ppm = 0;
    if (p->frozen)
        sim_process_thaw(p);
    /* A node whose disk has failed takes no writes until it is started again. */
    if (p->alive && p->is_node && (p->disk->broken || p->drained))
        sim_process_stop(p);
    if (!p->alive)
        sim_at(sim, sim->now + 1, SIM_EVENT_START, p, 0, NULL);
}

void sim_nemesis_heal_all(struct sim *sim)
{
    struct sim_swarm *s = &sim->swarm;
    sim->healing = true;
    sim->doomed = 0;
    sim_slow_movers(sim, 10);
    sim_note(sim, "everything heals");
    s->loss_permille = s->double_permille = s->cut_permille = s->busy_permille = 0;
    s->tail_permille = 0;
    s->limits = quo_overload_limits_for_threads(4);
    unblock_all(sim);
    for (uint32_t n = 0; n < s->nodes; n++) {
        sim->disks[n].full = sim->disks[n].slow = false;
        sim->disks[n].error_permille = 0;
        heal_process(sim, sim_node(sim, n));
    }
    for (uint32_t p = 0; p < s->proxies; p++)
        heal_process(sim, sim_proxy(sim, p));
    if (s->move)
        heal_process(sim, sim_proxy(sim, SIM_MOVER));
}
