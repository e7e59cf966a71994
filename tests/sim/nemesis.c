#include "proxy/service/nodes/lateness.h"
#include "sim.h"

const char *const sim_fault_names[SIM_FAULT_KINDS] = {
    "halves",    "one-way",   "isolate",    "bridge",  "flap",    "crash", "storm",
    "disk-full", "disk-slow", "disk-error", "clock",   "freeze",  "proxy", "wipe",
    "promise",   "drain",     "older",      "emptied", "damaged", "zone",
};

#define HOUR_MS 3600000

static uint64_t soon(struct sim *sim)
{
    return sim->now + sim_between(&sim->rng, 5 * SIM_MS, 400 * SIM_MS);
}

static uint32_t any_node(struct sim *sim)
{
    return (uint32_t)sim_below(&sim->rng, sim->swarm.nodes);
}

static void until(struct sim *sim, uint64_t time, enum sim_fault_kind kind, uint32_t a)
{
    if (sim->fault_count == SIM_FAULTS_MAX)
        return;
    sim->faults[sim->fault_count] = (struct sim_fault){.kind = kind, .a = a};
    sim_at(sim, time, SIM_EVENT_HEAL, NULL, sim->fault_count++, NULL);
}

/* Connections that the first made to the second. */
static void block(uint32_t from, uint32_t to, bool there, bool back)
{
    if (there)
        sim_network_block(from, to, SIM_TO_NODE, true);
    if (back)
        sim_network_block(from, to, SIM_TO_PROXY, true);
}

/* Between two nodes, which have connections of both. */
static void sever(const struct sim *sim, uint32_t a, uint32_t b, bool a_to_b, bool b_to_a)
{
    if (!sim->swarm.mesh || a == b)
        return;
    block(a, b, a_to_b, b_to_a);
    block(b, a, b_to_a, a_to_b);
}

static void fault_halves(struct sim *sim)
{
    uint64_t nodes = sim_random(&sim->rng), proxies = sim_random(&sim->rng);
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++)
        for (uint32_t n = 0; n < sim->swarm.nodes; n++)
            if (((proxies >> p) & 1) != ((nodes >> n) & 1))
                block(sim_proxy_index(p), n, true, true);
    for (uint32_t p = 0; p < sim->swarm.proxies; p++)
        for (uint32_t other = 0; other < sim->swarm.proxies; other++)
            if (((proxies >> p) & 1) != ((proxies >> other) & 1))
                block(sim_proxy_index(p), sim_proxy_index(other), true, true);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        for (uint32_t other = 0; other < n; other++)
            if (((nodes >> n) & 1) != ((nodes >> other) & 1))
                sever(sim, n, other, true, true);
    until(sim, soon(sim), SIM_FAULT_HALVES, 0);
}

static void fault_one_way(struct sim *sim)
{
    uint32_t node = any_node(sim);
    bool to_node = sim_chance(&sim->rng, 500);
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++)
        if (sim_chance(&sim->rng, 600))
            block(sim_proxy_index(p), node, to_node, !to_node);
    for (uint32_t n = 0; n < sim->swarm.nodes && sim->swarm.mesh; n++)
        if (sim_chance(&sim->rng, 600))
            sever(sim, n, node, to_node, !to_node);
    until(sim, soon(sim), SIM_FAULT_ONE_WAY, 0);
}

static void isolate(struct sim *sim, uint32_t node)
{
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++)
        block(sim_proxy_index(p), node, true, true);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        sever(sim, n, node, true, true);
}

static void fault_isolate(struct sim *sim)
{
    isolate(sim, any_node(sim));
    until(sim, soon(sim), SIM_FAULT_ISOLATE, 0);
}

static void fault_bridge(struct sim *sim)
{
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++)
        block(sim_proxy_index(p), any_node(sim), true, true);
    for (uint32_t n = 0; n < sim->swarm.nodes && sim->swarm.mesh; n++)
        sever(sim, n, any_node(sim), true, true);
    until(sim, soon(sim), SIM_FAULT_BRIDGE, 0);
}

static void cut_some(struct sim *sim, uint32_t from, uint32_t first, uint32_t count,
                     uint32_t permille)
{
    for (uint32_t to = first; to < first + count; to++)
        if (sim_chance(&sim->rng, permille))
            sim_network_cut(from, to);
}

static void fault_flap(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++)
        cut_some(sim, sim_proxy_index(p), 0, s->nodes, 400);
    for (uint32_t p = 0; p < s->proxies; p++)
        cut_some(sim, sim_proxy_index(p), sim_proxy_index(0), s->proxies, 300);
    for (uint32_t n = 0; n < s->nodes && s->mesh; n++)
        cut_some(sim, n, 0, s->nodes, 300);
}

static void crash(struct sim *sim, uint32_t node)
{
    struct sim_process *p = sim_node(sim, node);
    if (!p->alive)
        return;
    sim_process_stop(p);
    sim_at(sim, soon(sim), SIM_EVENT_START, p, 0, NULL);
}

static void fault_storm(struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim_chance(&sim->rng, 700))
            crash(sim, n);
}

static void fault_disk(struct sim *sim, enum sim_fault_kind kind)
{
    uint32_t node = any_node(sim);
    bool all = kind == SIM_FAULT_DISK_FULL && sim_chance(&sim->rng, 200);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        if (n != node && !all)
            continue;
        struct sim_disk *disk = &sim->disks[n];
        disk->full |= kind == SIM_FAULT_DISK_FULL;
        disk->was_full |= disk->full;
        disk->has_reserve = sim->seed % 2 == 0;
        disk->slow |= kind == SIM_FAULT_DISK_SLOW;
        if (kind == SIM_FAULT_DISK_ERROR)
            disk->error_permille = (uint32_t)sim_between(&sim->rng, 10, 300);
        until(sim, soon(sim), kind, n);
    }
}

/* Ballots follow the earliest clock of those that promise them: some clock of every read quorum
 * must be about right, or keys would have to wait until the time has come that it was. */
static bool may_jump_far(struct sim *sim, const struct sim_process *p)
{
    uint32_t wrong = 0;
    if (!p->is_node || (sim->swarm.kind != QUO_KIND_CAS && sim->swarm.kind != QUO_KIND_MIXED))
        return true;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        const struct sim_process *other = sim_node(sim, n);
        wrong += other != p && other->wall_offset_ms > (int64_t)QUO_SKEW_MAX_MS / 2;
    }
    return wrong + 1 < sim->swarm.rs;
}

/* Clocks ahead at a proxy and at a replica at once would let a version from the future in: it could
 * not be repaired before its time comes. A seed has one or the other. */
static void fault_clock(struct sim *sim)
{
    struct sim_process *p =
        sim->swarm.node_clocks ? sim_node(sim, any_node(sim))
                               : sim_proxy(sim, (uint32_t)sim_below(&sim->rng, sim->swarm.proxies));
    p = p->clock;
    int64_t ms = sim_chance(&sim->rng, 500) ? HOUR_MS : (int64_t)sim_between(&sim->rng, 1, 20000);
    if (!may_jump_far(sim, p))
        ms %= (int64_t)QUO_SKEW_MAX_MS / 2;
    p->wall_offset_ms = sim_chance(&sim->rng, 500) ? ms : -ms;
    sim_note(sim, "%s: clock jumps by %lld ms", sim_process_name(p), (long long)p->wall_offset_ms);
    if (sim_chance(&sim->rng, 700))
        until(sim, soon(sim), SIM_FAULT_CLOCK, p->index);
}

void sim_nemesis_freeze(struct sim *sim, struct sim_process *p)
{
    if (!p->alive || p->frozen)
        return;
    sim_note(sim, "%s stands still", sim_process_name(p));
    sim_process_freeze(p);
    uint64_t ms = sim_chance(&sim->rng, 700) ? sim_between(&sim->rng, 5, 300)
                                             : sim_between(&sim->rng, 300, 2000);
    sim_at(sim, sim->now + ms * SIM_MS, SIM_EVENT_THAW, p, 0, NULL);
}

static void fault_freeze(struct sim *sim)
{
    uint32_t proxies = sim->swarm.proxies;
    uint32_t at = (uint32_t)sim_below(&sim->rng, sim->swarm.nodes + proxies);
    sim_nemesis_freeze(sim, at < sim->swarm.nodes ? sim_node(sim, at)
                                                  : sim_proxy(sim, at - sim->swarm.nodes));
}

/* All nodes of a zone crash, stand still or are cut off at once. */
static void fault_zone(struct sim *sim)
{
    const uint32_t zones = sim->swarm.zones;
    const uint32_t zone = (uint32_t)sim_below(&sim->rng, zones),
                   deed = (uint32_t)sim_below(&sim->rng, 3);
    for (uint32_t node = zone; node < sim->swarm.nodes; node += zones) {
        if (deed == 0)
            crash(sim, node);
        else if (deed == 1)
            sim_nemesis_freeze(sim, sim_node(sim, node));
        else
            isolate(sim, node);
    }
    until(sim, soon(sim), SIM_FAULT_ZONE, 0);
}

/* All loops of a proxy live and die together. */
static void kill_proxy(struct sim *sim, const struct sim_process *proxy)
{
    uint64_t start = sim->now + sim_between(&sim->rng, SIM_MS, 50 * SIM_MS);
    for (uint32_t n = 0; n < SIM_PROXIES_MAX; n++) {
        struct sim_process *p = sim_proxy(sim, n);
        if (!p->alive || (n != proxy->number && !sim_seats_is_lane(sim, proxy->number, n)))
            continue;
        sim_process_stop(p);
        sim_at(sim, start, SIM_EVENT_START, p, 0, NULL);
    }
}

static void fault_proxy(struct sim *sim)
{
    kill_proxy(sim, sim_proxy(sim, (uint32_t)sim_below(&sim->rng, sim->swarm.proxies)));
}

/* Whether every partition of every map could lose this node and keep its quorums. */
static bool spare(struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->disks[n].wiped)
            return false;
    /* Nobody could take the place of a replica of a namespace that is on all nodes. */
    if (sim->swarm.grows && QUO_MAX(sim->swarm.n, sim_map_newest(sim)->plan.n) == sim->swarm.nodes)
        return false;
    /* The second namespace is the last to grow. */
    const struct quo_namespace *ns = &sim_map_newest(sim)->namespaces[1];
    return QUO_MAX(ns->rs, ns->ws) < ns->n;
}

static void fault_wipe(struct sim *sim)
{
    uint32_t node = any_node(sim);
    if (!spare(sim))
        return;
    sim_note(sim, "node%u loses its disk", node);
    sim_process_stop(sim_node(sim, node));
    sim_disk_wipe(&sim->disks[node]);
    sim_at(sim, soon(sim), SIM_EVENT_START, sim_node(sim, node), 0, NULL);
}

/* Of what a write quorum has acknowledged one replica may have forgotten its part: the next one
 * forgets nothing before that has caught up. */
static bool may_forget(const struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->disks[n].is_behind)
            return false;
    return true;
}

/* A copy is made first, and comes back some faults later. */
static void fault_forget(struct sim *sim, enum sim_fault_kind kind)
{
    uint32_t node = any_node(sim);
    for (uint32_t n = 0; n < sim->swarm.nodes && kind == SIM_FAULT_OLDER; n++)
        if (sim->disks[n].copy != NULL)
            node = n;
    struct sim_disk *disk = &sim->disks[node];
    if (kind == SIM_FAULT_OLDER && disk->copy == NULL) {
        sim_note(sim, "node%u: its disk is copied", node);
        sim_disk_copy(disk);
        return;
    }
    if (!may_forget(sim))
        return;
    sim_note(sim, "node%u: %s", node,
             kind == SIM_FAULT_OLDER ? "gets the copy back" : "its store is emptied");
    sim_process_stop(sim_node(sim, node));
    sim_disk_forget(disk, kind == SIM_FAULT_OLDER);
    sim_at(sim, soon(sim), SIM_EVENT_START, sim_node(sim, node), 0, NULL);
}

/* Records or promises, of one key or of all from there on. */
static void fault_damage(struct sim *sim)
{
    const uint32_t node = any_node(sim), key = (uint32_t)sim_below(&sim->rng, sim->swarm.keys);
    if (!may_forget(sim))
        return;
    sim_note(sim, "node%u: a block is damaged", node);
    const bool is_all = sim_chance(&sim->rng, 500);
    sim_disk_damage(&sim->disks[node],
                    sim_chance(&sim->rng, 700) ? QUO_FAMILY_DATA : QUO_FAMILY_PROMISE, key, is_all);
}

/* A proxy dies with a proposal under way: what it asked for reaches some nodes only. */
static void fault_promise(struct sim *sim)
{
    if (sim->swarm.kind != QUO_KIND_MIXED && sim->swarm.kind != QUO_KIND_CAS)
        return;
    sim->doomed = 1 + (uint32_t)sim_below(&sim->rng, sim->swarm.proxies);
    sim->doomed_by = sim_chance(&sim->rng, 400) ? QUO_MESSAGE_PREP : QUO_MESSAGE_ACC;
}

void sim_nemesis_sent(const struct sim_process *proxy, uint8_t type)
{
    struct sim *sim = sim_world;
    /* Half of those that are to die at an ACC survive the early one. */
    if (type == QUO_MESSAGE_EARLY_ACC && sim->doomed != 0 && sim_chance(&sim->rng, 500))
        type = QUO_MESSAGE_ACC;
    if (sim->doomed != proxy->number + 1 || type != sim->doomed_by)
        return;
    sim->doomed = 0;
    sim_at(sim, sim->now, SIM_EVENT_KILL, sim_proxy(sim, proxy->number), 0, NULL);
}

void sim_nemesis_kill(struct sim *sim, struct sim_process *p)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        uint64_t link = sim->link[p->index][n];
        if (link != 0 && sim_chance(&sim->rng, 500))
            sim->conns[link].emptied = true;
    }
    kill_proxy(sim, p);
}

static void fault_drain(struct sim *sim)
{
    struct sim_process *p = sim_node(sim, any_node(sim));
    if (!p->alive || p->frozen || p->drained)
        return;
    sim_note(sim, "%s drains", sim_process_name(p));
    quo_server_drain(p->server);
    p->drained = true;
    sim_process_end_turn(p);
    until(sim, soon(sim), SIM_FAULT_DRAIN, p->number);
}

void sim_nemesis_strike(struct sim *sim, enum sim_fault_kind kind)
{
    sim_note(sim, "fault: %s", sim_fault_names[kind]);
    switch (kind) {
    case SIM_FAULT_HALVES:
        fault_halves(sim);
        break;
    case SIM_FAULT_ONE_WAY:
        fault_one_way(sim);
        break;
    case SIM_FAULT_ISOLATE:
        fault_isolate(sim);
        break;
    case SIM_FAULT_BRIDGE:
        fault_bridge(sim);
        break;
    case SIM_FAULT_FLAP:
        fault_flap(sim);
        break;
    case SIM_FAULT_CRASH:
        crash(sim, any_node(sim));
        break;
    case SIM_FAULT_STORM:
        fault_storm(sim);
        break;
    case SIM_FAULT_DISK_FULL:
    case SIM_FAULT_DISK_SLOW:
    case SIM_FAULT_DISK_ERROR:
        fault_disk(sim, kind);
        break;
    case SIM_FAULT_CLOCK:
        fault_clock(sim);
        break;
    case SIM_FAULT_FREEZE:
        fault_freeze(sim);
        break;
    case SIM_FAULT_PROXY:
        fault_proxy(sim);
        break;
    case SIM_FAULT_WIPE:
        fault_wipe(sim);
        break;
    case SIM_FAULT_PROMISE:
        fault_promise(sim);
        break;
    case SIM_FAULT_DRAIN:
        fault_drain(sim);
        break;
    case SIM_FAULT_OLDER:
    case SIM_FAULT_EMPTIED:
        fault_forget(sim, kind);
        break;
    case SIM_FAULT_DAMAGED:
        fault_damage(sim);
        break;
    case SIM_FAULT_ZONE:
        fault_zone(sim);
        break;
    case SIM_FAULT_KINDS:
        QUO_UNREACHABLE();
    }
}

/* It takes seconds to find a member late, so this comes on top of the other faults, and lasts. Only
 * the first proxy gets the batches of the others. */
static void make_one_limp(struct sim *sim)
{
    struct sim_process *watcher = sim_proxy(sim, sim->swarm.proxies - 1);

    if (watcher->alive && !watcher->frozen) {
        quo_lateness_watch_proxies(watcher->service);
        sim_process_end_turn(watcher);
    }
    for (uint32_t i = 0; i < SIM_PROCESSES_MAX; i++)
        if (sim->now < sim->processes[i].limps_until)
            return;
    struct sim_process *p =
        sim_chance(&sim->rng, 600) ? sim_proxy(sim, 0) : sim_node(sim, any_node(sim));
    sim_note(sim, "%s limps", sim_process_name(p));
    p->limp_us = sim_between(&sim->rng, 60, 200) * SIM_MS;
    p->limps_until = sim->now + sim_between(&sim->rng, 2000, 5000) * SIM_MS;
}

static void schedule_next(struct sim *sim)
{
    uint64_t gap = 1 + sim_below(&sim->rng, 2 * (uint64_t)sim->swarm.fault_gap_us);
    sim_at(sim, sim->now + gap, SIM_EVENT_FAULT, NULL, 0, NULL);
}

void sim_nemesis_act(struct sim *sim)
{
    uint64_t total = 0;
    if (sim->healing || sim->swarm.fault_gap_us == 0)
        return;
    for (uint32_t kind = 0; kind < SIM_FAULT_KINDS; kind++)
        total += sim->swarm.weight_fault[kind];
    if (total == 0)
        return;
    uint64_t at = sim_below(&sim->rng, total);
    uint32_t kind = 0;
    for (; kind < SIM_FAULT_KINDS - 1 && at >= sim->swarm.weight_fault[kind]; kind++)
        at -= sim->swarm.weight_fault[kind];
    sim_nemesis_strike(sim, (enum sim_fault_kind)kind);
    if (sim->seed % 11 == 3)
        make_one_limp(sim);
    schedule_next(sim);
}
