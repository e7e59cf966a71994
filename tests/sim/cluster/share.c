/* Runs api/shared/map/io/map_sharing.c in each process, and does for it what map_keeper.c does in
 * the programs. What it would log as an error is a violation here. */
#include "api/shared/map/io/program_map.h"
#include "quorate/log.h"
#include "tests/sim/sim.h"

void quo_log(enum quo_log_level level, const char *event, const char *format, ...)
{
    (void)format;
    sim_note(sim_world, "logged: %s", event);
    if (level == QUO_LOG_ERROR)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "a process logs %s", event);
}

void quo_program_log_map_refused(const char *from, const char *why)
{
    sim_violate(sim_world, SIM_LIVENESS, SIM_KEYS_MAX, "a map from %s is refused: %s", from, why);
}

void sim_share_follow(struct sim_process *p, struct quo_map_snapshot *newer, bool in_force)
{
    struct sim *sim = sim_world;
    char why[512];
    quo_map_copy(sim->draft, &newer->map);
    if (p->is_node)
        sim->draft->namespaces[1].kind = QUO_KIND_CAS;
    if (quo_map_check_successor(p->map, sim->draft, in_force, why, sizeof why) != QUO_OK) {
        /* Without the state's quorum, this refusal tells a proxy that another was first [G2]. */
        if (!newer->map.plan.accept_loss)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "%s does not take map %u: %s",
                        sim_process_name(p), newer->map.epoch, why);
        return;
    }
    sim_note(sim, "%s takes map %u", sim_process_name(p), newer->map.epoch);
    p->newest = newer;
    sim_process_follow(p, sim->draft);
}

static void on_map(void *context, struct quo_map_snapshot *map, const char *from, bool in_force)
{
    (void)from;
    sim_share_follow(context, map, in_force);
}

static void ignore_frame(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    (void)receiver, (void)peer, (void)frame;
}

static void ignore_peer(void *receiver, uint64_t peer)
{
    (void)receiver, (void)peer;
}

/* In a script, the proxies of clients learn of a map only when they are told. */
static bool is_sharing(const struct sim_process *p)
{
    return sim_world->shares_maps && (!sim_world->manual || p->is_node || p->number == SIM_MOVER);
}

void sim_share_start(struct sim_process *p)
{
    static const struct quo_transport_events no_mesh = {ignore_frame, ignore_peer, ignore_peer};
    const struct quo_map_sharing_options options = {.env = &p->env,
                                                    .nodes = p->is_node ? &p->mesh : &p->transport,
                                                    .asked = p->is_node ? &p->transport : NULL,
                                                    .map = p->map,
                                                    .newest = &p->newest,
                                                    .on_map = on_map,
                                                    .context = p};
    if (!is_sharing(p))
        return;
    if (p->mesh.events == NULL)
        p->mesh.events = &no_mesh;
    memset(&p->sharing, 0, sizeof p->sharing);
    quo_map_sharing_open(&p->sharing, &options);
}

uint64_t sim_share_deadline(struct sim_process *p)
{
    return is_sharing(p) ? p->sharing.timed.deadline(&p->sharing.timed) : UINT64_MAX;
}

void sim_share_expire(struct sim_process *p)
{
    const uint64_t mono_us = quo_mono_us(&p->env);
    if (sim_share_deadline(p) <= mono_us)
        p->sharing.timed.expire(&p->sharing.timed, mono_us);
}

void sim_share_hurry(struct sim *sim)
{
    for (uint32_t n = 0; n < SIM_PROXIES_MAX && sim->pace > 1; n++) {
        struct sim_process *p = sim_proxy(sim, n);
        const uint64_t soon_us = quo_mono_us(&p->env) + sim_below(&sim->rng, sim->swarm.move_us);
        p->sharing.next_us = QUO_MIN(p->sharing.next_us, soon_us);
    }
}

bool sim_share_may_learn(const struct sim_process *p)
{
    const struct sim *sim = sim_world;
    const struct quo_map *newest = sim_map_newest(sim);
    uint32_t count = 0, known = 0;
    for (uint32_t i = 0; i < p->map->node_count; i++) {
        const uint64_t replica = p->map->nodes[i].replica;
        const bool stays = quo_map_node(newest, replica) >= 0;
        known += p->map->nodes[i].port != 0 && stays;
        count += stays && !sim->disks[sim_node_of(sim, replica)].wiped;
    }
    return count > known / 2;
}
