/* The operator, who makes and cancels plans for the movers of state.c. */
#include "proxy/cluster/rules/growth.h"
#include "sim.h"

#define END_US (600 * SIM_S)
#define MEET_US SIM_S /* after which a proxy has met its nodes */

/* ---- the operator ---- */

/* Some node that is in the cluster, or some that is not and has a disk; UINT32_MAX: there is none.
 */
static uint32_t choose_node(struct sim *sim, const struct quo_map *map, bool in)
{
    uint32_t first = (uint32_t)sim_below(&sim->rng, sim->swarm.nodes);
    for (uint32_t i = 0; i < sim->swarm.nodes; i++) {
        uint32_t node = (first + i) % sim->swarm.nodes;
        int at = quo_map_node(map, sim->all->nodes[node].replica);
        if (in ? at >= 0 && !map->nodes[at].leaving
               : !sim->disks[node].wiped && (at < 0 || map->nodes[at].leaving))
            return node;
    }
    return UINT32_MAX;
}

/* `seat` 0: one of its own; its id may have been taken over by somebody else. */
static void add(struct sim *sim, struct quo_map *map, uint32_t node, uint64_t seat)
{
    struct quo_node_info info = sim->all->nodes[node];
    int at = quo_map_node(map, info.replica);
    info.seat = seat;
    sim_zone_name(sim, node, quo_map_has_zones(map), &info);
    for (uint32_t i = 0; i < map->node_count && seat == 0; i++)
        if (map->nodes[i].seat == info.replica)
            info.seat = sim_random(&sim->rng) | 1;
    map->nodes[at >= 0 ? (uint32_t)at : map->node_count++] = info;
}

/* The seat that a node leaves to who takes its place. */
static uint64_t leave(struct sim *sim, struct quo_map *map, uint32_t node)
{
    struct quo_node_info *info = &map->nodes[quo_map_node(map, sim->all->nodes[node].replica)];
    info->leaving = true;
    return info->seat != 0 ? info->seat : info->replica;
}

/* Names all zones, where a plan is to do that. */
static void tell_zones(struct sim *sim, struct quo_map *map)
{
    for (uint32_t i = 0; i < map->node_count; i++)
        sim_zone_name(sim, (uint32_t)sim_node_of(sim, map->nodes[i].replica), true, &map->nodes[i]);
}

/* No fewer than the namespaces have, and mostly no more if there are more. */
static void choose_replicas(struct sim *sim, struct quo_map *map)
{
    const bool shrinks = map->replicas > sim->swarm.n && sim_chance(&sim->rng, 700);
    const uint8_t replicas = (uint8_t)(sim->swarm.n + (shrinks ? 0 : sim_below(&sim->rng, 3)));
    if (replicas > map->replicas)
        map->plan.replicas = replicas;
    else
        map->replicas = replicas;
}

/* As the plan left them that was cancelled. */
static uint8_t count_fewest_replicas(const struct quo_map *map)
{
    uint8_t fewest = QUO_REPLICAS_MAX;
    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i];
        const uint8_t next = entry->state == QUO_ENTRY_NORMAL ? entry->n : entry->n_next;
        fewest = QUO_MIN(fewest, QUO_MIN(entry->n, next));
    }
    return fewest;
}

static void publish_plan(struct sim *sim, struct quo_map *map)
{
    char why[256];
    map->epoch++;
    quo_ns_growth_cancel_in_map(map);
    map->entries_digest = quo_map_digest_entries(map);
    if (quo_map_check(map, why, sizeof why) != QUO_OK) {
        sim_note(sim, "the operator wants what cannot be: %s", why);
        return;
    }
    /* With zones who comes is mostly in another one, and others move for that. */
    if (map->plan.id != 0)
        quo_map_compute_target_replicas(map, map->plan.id % 4 != 0 || quo_map_has_zones(map));
    sim_map_write(sim, map);
    sim_share_hurry(sim);
    sim_state_announce(sim_proxy(sim, SIM_MOVER));
}

/* The second namespace follows the first, so that entries name one growth after another. */
static bool begin_growth(struct sim *sim, struct quo_map *map)
{
    const struct quo_namespace *first = &map->namespaces[0], *second = &map->namespaces[1];
    if (second->n < first->n)
        map->plan = (struct quo_map_plan){.ns = second->id, .n = first->n};
    else if (first->n < map->replicas)
        map->plan = (struct quo_map_plan){
            .ns = first->id, .n = (uint8_t)sim_between(&sim->rng, first->n + 1u, map->replicas)};
    else
        return false;
    map->plan.id = map->epoch + 1;
    publish_plan(sim, map);
    return true;
}

void sim_operator_replaces(struct sim *sim, uint32_t leaves, uint32_t comes)
{
    struct quo_map *map = sim->draft;
    quo_map_copy(map, sim_map_newest(sim));
    add(sim, map, comes, leave(sim, map, leaves));
    map->plan.id = map->epoch + 1;
    publish_plan(sim, map);
}

void sim_operator_plans(struct sim *sim)
{
    struct quo_map *map = sim->draft;
    quo_map_copy(map, sim_map_newest(sim));
    const uint32_t comes = choose_node(sim, map, false);
    if (sim->map_count + 100 > SIM_MAPS_MAX || (sim->swarm.grows && begin_growth(sim, map)))
        return;
    if (comes != UINT32_MAX)
        sim_operator_replaces(sim, choose_node(sim, map, true), comes);
}

void sim_operator_acts(struct sim *sim)
{
    struct quo_map *map = sim->draft;
    if (sim->healing || sim->map_count + 200 > SIM_MAPS_MAX)
        return;
    sim_at(sim, sim->now + sim_between(&sim->rng, SIM_MS, 2 * sim->swarm.plan_us), SIM_EVENT_PLAN,
           NULL, 0, NULL);
    quo_map_copy(map, sim_map_newest(sim));
    if (map->plan.id != 0) {
        if (!sim_chance(&sim->rng, sim->swarm.cancel_permille))
            return;
        map->plan = (struct quo_map_plan){0};
        map->replicas = count_fewest_replicas(map);
        publish_plan(sim, map);
        return;
    }
    if (sim->swarm.grows && sim_chance(&sim->rng, 700) && begin_growth(sim, map))
        return;
    uint32_t comes = choose_node(sim, map, false), leaves = choose_node(sim, map, true);
    uint64_t seat = 0;
    if (sim_chance(&sim->rng, 100)) {
        struct quo_node_info *weighed = &map->nodes[sim_below(&sim->rng, map->node_count)];
        weighed->weight = 1 + 99 * (uint32_t)sim_below(&sim->rng, 2);
    }
    if (comes == UINT32_MAX || sim_chance(&sim->rng, 700))
        seat = leave(sim, map, leaves);
    if (comes != UINT32_MAX && (seat == 0 || sim_chance(&sim->rng, 800)))
        add(sim, map, comes, seat);
    if (sim->swarm.is_told_zones)
        tell_zones(sim, map);
    if (sim->swarm.resizes && sim_chance(&sim->rng, 500))
        choose_replicas(sim, map);
    map->plan.id = map->epoch + 1;
    publish_plan(sim, map);
}

/* ---- the end ---- */

/* Who has lost its disk goes, others come if too few are left, and everything that was begun is
 * brought to an end. Where keys were left half-way, one more node is replaced. */
static void make_last_plan(struct sim *sim)
{
    struct quo_map *map = sim->draft;
    uint32_t stay = 0;
    bool is_whole = true;
    quo_map_copy(map, sim_map_newest(sim));
    for (uint32_t i = 0; i < map->node_count; i++) {
        map->nodes[i].leaving |= sim->disks[sim_node_of(sim, map->nodes[i].replica)].wiped;
        stay += !map->nodes[i].leaving;
    }
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        is_whole &= !sim->disks[n].wiped;
    const uint32_t spare = sim->swarm.idle && is_whole ? choose_node(sim, map, false) : UINT32_MAX;
    if (spare != UINT32_MAX)
        add(sim, map, spare, leave(sim, map, choose_node(sim, map, true)));
    if (sim->swarm.resizes && stay < map->replicas)
        map->replicas = (uint8_t)QUO_MAX(stay, sim->swarm.n);
    for (; stay < map->replicas; stay++) {
        uint32_t comes = choose_node(sim, map, false);
        QUO_REQUIRE(comes != UINT32_MAX);
        add(sim, map, comes, 0);
    }
    if (sim->swarm.zones > 0)
        tell_zones(sim, map);
    map->plan = (struct quo_map_plan){.id = map->epoch + 1, .destroyed = !is_whole};
    if (sim->swarm.resizes && stay > map->replicas && sim_chance(&sim->rng, 500))
        map->plan.replicas = map->replicas + 1;
    publish_plan(sim, map);
}

static bool all_rest(const struct sim *sim)
{
    bool rest = sim_map_is_at_rest(sim, sim->map_count);
    for (uint32_t i = 0; i < SIM_PROCESSES_MAX; i++)
        rest &= !sim->processes[i].alive || sim->processes[i].map->epoch == sim->map_count ||
                (i < SIM_NODES_MAX && sim->disks[i].wiped);
    return rest;
}

/* A proxy most of whose nodes have gone since its map was made learns of nothing: it is started
 * anew. */
static void restart_the_lost(struct sim *sim)
{
    for (uint32_t i = 0; i < SIM_PROXIES_MAX; i++) {
        struct sim_process *p = sim_proxy(sim, i);
        if (!p->alive || p->map->epoch == sim->map_count || sim_share_may_learn(p))
            continue;
        sim_process_stop(p);
        sim_process_start(p, sim->map_count);
        sim_advance(sim, sim->now + MEET_US);
    }
}

static void judge_replicas(struct sim *sim)
{
    const struct quo_map *last = sim_map_newest(sim);
    for (uint32_t i = 0; i < sim->swarm.partitions; i++)
        if (last->entries[i].n != last->replicas)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "partition %u has %u replicas, not %u",
                        i, last->entries[i].n, last->replicas);
}

static void accuse(struct sim *sim)
{
    struct quo_mover *first = sim_proxy(sim, 0)->mover;
    struct quo_mover *mover = first->drives ? first : sim_proxy(sim, SIM_MOVER)->mover;
    struct quo_move_progress progress;
    struct quo_move_wait wait = {0};
    uint32_t waits =
        quo_move_explain_progress(sim_map_newest(sim), &mover->reports, &progress, &wait, 1);
    sim_violate(
        sim, SIM_LIVENESS, SIM_KEYS_MAX,
        "the plan does not end though all is healed: %u partitions left, %u waits, the first "
        "in partition %u for node%d with node%d (cause %d)",
        progress.left, waits, wait.partition, sim_node_of(sim, wait.replica),
        sim_node_of(sim, wait.other), (int)wait.cause);
}

void sim_move_await(struct sim *sim)
{
    const uint64_t until = sim->now + END_US;
    while (!all_rest(sim) && !sim_failed(sim) && sim->now < until) {
        sim_advance(sim, sim->now + 100 * SIM_MS);
        restart_the_lost(sim);
    }
    if (!sim_failed(sim) && !all_rest(sim))
        accuse(sim);
}

void sim_move_finish(struct sim *sim)
{
    if (!sim->swarm.move || sim_failed(sim))
        return;
    make_last_plan(sim);
    sim_move_await(sim);
    sim_slow_movers(sim, 1);
    if (!sim_failed(sim))
        judge_replicas(sim);
    if (!sim_failed(sim))
        sim_zone_judge_end(sim);
}
