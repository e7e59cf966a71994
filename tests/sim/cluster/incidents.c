/* A world in which nodes are lost during plans, and two operators follow the advice at once. The
 * nodes keep the cluster's state, so that is lost too. Lost nodes return, survivors reboot, and
 * power fails.
 *
 * The cluster must become whole again. Every acknowledged write must then be there. Only if an
 * operator has accepted a loss may those be missing that no surviving replica had. */
#include "api/shared/map/keeping.h"
#include "proxy/cluster/rules/advice.h"
#include "proxy/cluster/rules/partition.h"
#include "proxy/cluster/state/embedded.h"
#include "proxy/cluster/survivors.h"
#include "proxy/service/intents/decided.h"
#include "storage-node/server/internal.h"
#include "tests/sim/sim.h"

#define WRITES_MAX 200u
#define TICK_US (50 * SIM_MS)
#define PATIENCE_US (400 * SIM_S)
#define FOR_EACH_SITE(at) for (struct site *at = w.sites; (at) < w.sites + 2; (at)++)

/* A proxy with a mover and an operator. */
struct site {
    struct sim_process *proxy;
    struct quo_embedded_state embedded;
    struct quo_survivors survivors;
    struct quo_cluster_facts facts;
    struct quo_advice_draft draft;
    bool is_asking, is_alone;
};

static struct {
    struct site sites[2];
    _Atomic uint64_t elsewhere_ms;
    struct quo_map_snapshot *seen[SIM_NODES_MAX], *kept[SIM_NODES_MAX];
    uint32_t lost, used; /* These have a bit for each node that ever was lost, or in a map. */
    bool has_consent, is_quiet;
    uint32_t accepted, count, newest_epoch;
    struct write {
        char key[8];
        bool is_acknowledged, is_answered, is_only_on_lost_nodes;
        enum quo_verdict verdict;
    } writes[WRITES_MAX];
} w;

struct sim_swarm sim_incidents_draw(uint64_t seed)
{
    return (struct sim_swarm){.kind = (enum quo_kind)(QUO_KIND_LWW + seed % 3),
                              .nodes = SIM_NODES_MAX,
                              .spares = seed % 4 == 0 ? 3 : 4,
                              .proxies = 1,
                              .partitions = SIM_PARTITIONS_MAX,
                              .n = 3,
                              .rs = 2,
                              .ws = 2,
                              .latency_min_us = 100,
                              .latency_max_us = seed % 5 == 0 ? 20000 : 2000,
                              .sync_min_us = 100,
                              .sync_max_us = 5000,
                              .load_max_us = 100,
                              .loops = 1,
                              .keyed_max = 4,
                              .retention_s = QUO_RETENTION_DEFAULT_S,
                              .ops_max = 256,
                              .move = true,
                              .move_us = 2 * SIM_S,
                              .mesh = true,
                              .exchange_every_ms = 3000,
                              .exchange_pause_ms = 50};
}

static const struct quo_map *map_of(const struct site *site)
{
    return &site->proxy->newest->map;
}

static void notice_new_map(struct sim *sim, const struct quo_map_snapshot *map);

/* Time and processes */

static void run_for(struct sim *sim, uint64_t us)
{
    const uint64_t until = sim->now + us;
    do {
        for (uint32_t n = 0; n < SIM_NODES_MAX; n++) {
            struct quo_map_snapshot *newest = sim_node(sim, n)->newest;
            if (newest != w.seen[n] &&
                quo_map_must_be_kept(&w.seen[n]->map, &newest->map, sim->all->nodes[n].replica))
                w.kept[n] = newest;
            w.seen[n] = newest;
            if (newest->map.epoch > w.newest_epoch)
                notice_new_map(sim, newest);
        }
        for (uint32_t i = 0; i < QUO_COUNT(w.sites) && w.is_quiet; i++)
            w.sites[i].proxy->mover->next_us = UINT64_MAX;
    } while (!sim_failed(sim) && sim_advance_one(sim, until));
    sim_advance(sim, until);
    FOR_EACH_SITE(site)
    {
        quo_updates_retry_waiting(&site->proxy->updates, sim_paced_us(sim));
        sim_process_end_turn(site->proxy);
    }
}

static void start_with_map(struct sim *sim, struct sim_process *process,
                           struct quo_map_snapshot *map)
{
    sim->maps[1] = map;
    if (!process->alive)
        sim_process_start(process, 2);
}

static void keep_state_in_nodes(struct site *site)
{
    struct sim_process *p = site->proxy;
    quo_embedded_state_init(&site->embedded, &p->env, p->service, p->map, &w.elsewhere_ms);
    quo_survivors_init(&site->survivors, p->service, p->map, &p->newest);
    p->updates.state = &site->embedded.state;
    p->updates.survivors = &site->survivors.state;
}

/* Calls to the state own memory, so they have to end before their proxy does. */
static void let_calls_end(struct sim *sim)
{
    w.is_quiet = true;
    FOR_EACH_SITE(site)
    {
        while ((site->is_asking || site->proxy->mover->is_busy) && !sim_failed(sim))
            run_for(sim, TICK_US);
    }
    w.is_quiet = false;
}

/* The proxies keep no map, and get that of a survivor. */
static void cut_power(struct sim *sim)
{
    struct quo_map_snapshot *map = sim->maps[0];
    for (uint32_t n = 0; n < SIM_NODES_MAX; n++)
        sim_process_stop(sim_node(sim, n));
    let_calls_end(sim);
    for (uint32_t n = 0; n < SIM_NODES_MAX; n++) {
        if (w.lost >> n & 1)
            continue;
        start_with_map(sim, sim_node(sim, n), w.kept[n]);
        map = w.kept[n]->map.epoch > map->map.epoch ? w.kept[n] : map;
    }
    FOR_EACH_SITE(site)
    {
        sim_process_stop(site->proxy);
        start_with_map(sim, site->proxy, map);
        keep_state_in_nodes(site);
    }
}

/* Clients */

static void on_response(void *context, const struct quo_response *response)
{
    struct write *write = context;
    write->is_answered = true;
    write->verdict = response->verdict;
    write->is_acknowledged |= response->verdict == QUO_VERDICT_WRITTEN;
}

static void submit_for_key(struct sim *sim, enum quo_request_type type, struct write *write)
{
    struct sim_process *proxy = w.sites[sim_below(&sim->rng, 2)].proxy;
    struct quo_request request = {
        .type = type, .ns = &proxy->map->namespaces[0], .key = quo_slice_of(write->key)};
    request.write.type = QUO_CHANGE_PUT;
    request.consistency = quo_strong_consistency(request.ns, 500);
    write->verdict = QUO_VERDICT_REFUSED;
    write->is_answered =
        quo_service_submit(proxy->service, &request, on_response, write, NULL) != QUO_OK;
    sim_process_end_turn(proxy);
}

static void write_new_key(struct sim *sim)
{
    if (w.count == WRITES_MAX)
        return;
    struct write *write = &w.writes[w.count++];
    snprintf(write->key, sizeof write->key, "i%u", (uint8_t)w.count);
    submit_for_key(sim, QUO_REQUEST_PUT, write);
}

static void demand_write(struct sim *sim, struct write *write)
{
    for (int tries = 0;
         tries < 20 && write->verdict != QUO_VERDICT_FOUND && write->verdict != QUO_VERDICT_ABSENT;
         tries++) {
        run_for(sim, tries > 0 ? SIM_S : 0);
        submit_for_key(sim, QUO_REQUEST_GET, write);
        sim_await(sim, &write->is_answered, SIM_S);
    }
    if (write->verdict != QUO_VERDICT_FOUND)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "the acknowledged write %s is %s",
                    write->key, write->verdict == QUO_VERDICT_ABSENT ? "lost" : "unreadable");
}

/* Operators */

static void gather_facts(struct site *site)
{
    const struct quo_map *map = site->proxy->map;
    site->facts.epoch = map->epoch;
    site->facts.count = map->node_count;
    for (uint32_t i = 0; i < map->node_count; i++) {
        struct quo_node_facts *node = &site->facts.nodes[i];
        *node = quo_facts_of_sound_node(map->nodes[i].replica);
        node->answers = quo_counted(&quo_service_stats(site->proxy->service)->node_up[i]) > 0;
    }
}

static bool judge_request(void *context, const struct quo_map *map, struct quo_map *next)
{
    struct site *site = context;
    char why[512] = "";
    const enum quo_plan_fault fault = quo_judge_request(map, &site->facts, &site->draft.request,
                                                        next, &site->draft.size, why, sizeof why);
    sim_note(sim_world, "incidents: a request meets map %u: fault %d %s", map->epoch, (int)fault,
             why);
    return fault == QUO_PLAN_FINE && next->epoch != map->epoch;
}

static void on_decided(void *context, enum quo_update_result result, uint32_t epoch)
{
    struct site *site = context;
    (void)epoch;
    w.accepted += result == QUO_UPDATE_DONE;
    site->is_asking =
        result == QUO_UPDATE_AWAY && site->draft.request.accept_loss && !site->is_alone;
    site->is_alone = site->is_asking;
    if (site->is_asking)
        quo_update_begin_without_quorum(&site->proxy->updates, judge_request, on_decided, site);
}

/* Each operator draws their own spare machines, so that the two requests may differ. */
static void send_request(struct sim *sim, struct site *site)
{
    struct quo_plan_spec *spec = &site->draft.request;
    uint32_t taken = w.used | w.lost;
    for (struct quo_plan_change *change = spec->changes; change < spec->changes + spec->count;
         change++) {
        if (taken == (1u << SIM_NODES_MAX) - 1 && change->type == QUO_PLAN_REPLACE)
            change->type = QUO_PLAN_REMOVE;
        if (!quo_plan_change_adds_node(change))
            continue;
        uint64_t n = sim_below(&sim->rng, SIM_NODES_MAX);
        while (taken >> n & 1)
            n = (n + 1) % SIM_NODES_MAX;
        taken |= 1u << n;
        change->node = sim->all->nodes[n];
        site->facts.nodes[site->facts.count++] = quo_facts_of_sound_node(change->node.replica);
    }
    w.has_consent |= spec->accept_loss;
    site->is_asking = true;
    if (spec->accept_loss && map_of(site)->plan.accept_loss)
        on_decided(site, QUO_UPDATE_AWAY, 0);
    else
        quo_update_begin(&site->proxy->updates, judge_request, on_decided, site);
    sim_process_end_turn(site->proxy);
}

/* Returns whether all is well. An operator knows which machines are only rebooting. */
static bool follow_advice(struct sim *sim, struct site *site)
{
    const struct quo_map *map = map_of(site);
    struct quo_advice advice;
    if (site->is_asking)
        return false;
    gather_facts(site);
    for (uint32_t i = 0; i < map->node_count; i++) {
        const uint32_t n = (uint32_t)sim_node_of(sim, map->nodes[i].replica);
        const bool is_lost = (w.lost >> n & 1) && !sim_node(sim, n)->alive;
        if (quo_facts_find_node(&site->facts, map->nodes[i].replica).answers == is_lost)
            return false;
    }
    quo_advise_next_step(map, &site->facts, &site->draft, &advice);
    sim_note(sim, "incidents: map %u: %s", map->epoch, advice.sentence);
    if (advice.step == QUO_ADVICE_REQUEST)
        send_request(sim, site);
    return advice.step == QUO_ADVICE_NONE && map->plan.id == 0;
}

/* Lets clients write, and now and then the operators look. Returns whether all was well. */
static bool pass_moment(struct sim *sim)
{
    bool is_well = sim_chance(&sim->rng, 50);
    const bool looks = is_well;
    w.used = 0;
    FOR_EACH_SITE(site)
    {
        for (uint32_t i = 0; i < map_of(site)->node_count; i++)
            w.used |= 1u << sim_node_of(sim, map_of(site)->nodes[i].replica);
    }
    /* An operator knows of a machine that has joined, even if the proxies do not yet [C5]. */
    for (uint32_t n = 0; n < SIM_NODES_MAX; n++)
        if (quo_map_node(&w.seen[n]->map, sim->all->nodes[n].replica) >= 0)
            w.used |= 1u << n;
    FOR_EACH_SITE(site)
    {
        is_well &= looks && sim_chance(&sim->rng, 800) && follow_advice(sim, site);
    }
    if (sim_chance(&sim->rng, 100))
        write_new_key(sim);
    run_for(sim, sim_below(&sim->rng, 2 * TICK_US));
    return is_well;
}

static void begin_any_plan(struct sim *sim)
{
    static const enum quo_plan_change_type types[] = {QUO_PLAN_REPLACE, QUO_PLAN_REPLACE,
                                                      QUO_PLAN_ADD, QUO_PLAN_WEIGH};
    struct site *site = w.sites;
    struct quo_plan_change *change = site->draft.request.changes;
    site->draft.request.count = 1;
    *change = (struct quo_plan_change){.type = types[sim_below(&sim->rng, QUO_COUNT(types))],
                                       .weight = 10};
    memcpy(change->name, sim->all->nodes[sim_below(&sim->rng, 3)].name, sizeof change->name);
    gather_facts(site);
    send_request(sim, site);
}

/* Incidents */

static bool is_known_to_a_proxy(uint32_t partition, const struct quo_entry *entry)
{
    return map_of(&w.sites[0])->entries[partition].epoch >= entry->epoch ||
           map_of(&w.sites[1])->entries[partition].epoch >= entry->epoch;
}

/* Returns a bit for each full replica of the partition that is not among `lost`. A move has not
 * ended if only the node `dying` knows of its end; -1 stands for no node. */
static uint32_t find_surviving_replicas(struct sim *sim, uint32_t partition, uint32_t lost,
                                        int dying)
{
    const struct quo_entry *newest = &sim->all->entries[partition];
    uint32_t nodes = 0;
    for (uint32_t n = 0; n < SIM_NODES_MAX; n++) {
        const struct quo_server *server = sim_node(sim, n)->server;
        if (server == NULL)
            continue;
        const struct quo_entry *entry = &server->partitions[partition].entry;
        if (entry->epoch > newest->epoch &&
            ((int)n != dying || is_known_to_a_proxy(partition, entry)))
            newest = entry;
    }
    for (uint8_t i = 0; i < newest->n && i < sim->swarm.n; i++)
        nodes |= 1u << sim_node_of(sim, newest->replicas[i]);
    return nodes & ~lost;
}

static bool is_on_any_disk(struct sim *sim, uint32_t nodes, uint32_t partition,
                           struct quo_slice key)
{
    for (uint32_t n = 0; n < SIM_NODES_MAX; n++)
        if ((nodes >> n & 1) && sim_disk_record(&sim->disks[n], partition, 1, key).len > 0)
            return true;
    return false;
}

/* With `map`, this only looks at the partitions that this map changes, and at writes that have
 * reached a lost replica. A move that ends without copying a write must not be excused. */
static void mark_writes_without_survivor(struct sim *sim, int dying, const struct quo_map *map)
{
    for (struct write *write = w.writes; write < w.writes + w.count; write++) {
        const struct quo_slice key = quo_slice_of(write->key);
        const uint32_t partition = quo_map_partition(map_of(w.sites), 1, key);
        const uint32_t replicas = find_surviving_replicas(sim, partition, 0, dying);
        if (map != NULL && (map->entries[partition].epoch != map->epoch ||
                            !is_on_any_disk(sim, replicas & w.lost, partition, key)))
            continue;
        write->is_only_on_lost_nodes |= !is_on_any_disk(sim, replicas & ~w.lost, partition, key);
    }
}

/* A move may end just before a loss, and the nodes hear of that only afterwards. Then the replica
 * that leaves is no survivor. A lost node's vote shows that the map is older than the loss. */
static void notice_new_map(struct sim *sim, const struct quo_map_snapshot *map)
{
    const struct quo_namespace *own = quo_map_cluster_namespace(&map->map);
    const struct quo_slice key = quo_slice_of("map");
    w.newest_epoch = map->map.epoch;
    for (uint32_t n = 0; n < SIM_NODES_MAX && own != NULL; n++) {
        const struct quo_slice vote = sim_disk_record(
            &sim->disks[n], quo_map_partition(&map->map, own->id, key), own->id, key);
        if ((w.lost >> n & 1) && !sim_node(sim, n)->alive && vote.len > 0 &&
            memmem(vote.data, vote.len, map->text.data, map->text.len) != NULL)
            mark_writes_without_survivor(sim, -1, &map->map);
    }
}

/* With `spares_movers`, the node is neither one that comes nor one that leaves. */
static void lose_some_node(struct sim *sim, bool spares_movers)
{
    const struct quo_map *map = map_of(w.sites);
    const struct quo_node_info *info = &map->nodes[sim_below(&sim->rng, map->node_count)];
    const int node = sim_node_of(sim, info->replica);
    const uint32_t lost = w.lost | 1u << node;
    if (spares_movers && (info->leaving || !sim_map_has_node(sim, 1, (uint32_t)node)))
        return;
    for (uint32_t i = 0; i < map->partition_count; i++)
        if (find_surviving_replicas(sim, i, lost, -1) == 0)
            return;
    if (SIM_NODES_MAX - (uint32_t)__builtin_popcount(lost) <= map->replicas)
        return;
    w.lost = lost;
    mark_writes_without_survivor(sim, node, NULL);
    sim_note(sim, "incidents: node%d is lost", node);
    sim_process_stop(sim_node(sim, (uint32_t)node));
}

static void play_incident(struct sim *sim)
{
    for (uint64_t steps = sim_below(&sim->rng, 4); steps > 0; steps--) {
        const uint32_t epoch = map_of(w.sites)->epoch;
        for (int i = 0; i < 200 && map_of(w.sites)->epoch == epoch; i++)
            pass_moment(sim);
    }
    for (int i = 0; i < 4; i++)
        write_new_key(sim);
    run_for(sim, sim_below(&sim->rng, 6 * (uint64_t)sim->swarm.latency_max_us));
    const bool spares_movers = sim_chance(&sim->rng, 300);
    for (uint64_t i = spares_movers ? 12 : sim_between(&sim->rng, 1, 3); i > 0; i--)
        lose_some_node(sim, spares_movers);
    if (sim_chance(&sim->rng, 300))
        cut_power(sim);
    const uint32_t accepted = w.accepted;
    for (uint64_t i = sim_below(&sim->rng, 300); i > 0 && w.accepted == accepted; i--)
        pass_moment(sim);
    /* This node is away for longer than a mover waits, or returns although it was lost. */
    const uint32_t survivors = find_surviving_replicas(sim, 0, w.lost, -1);
    const uint32_t node = survivors != 0 && sim_chance(&sim->rng, 400)
                              ? (uint32_t)__builtin_ctz(survivors)
                              : (uint32_t)sim_below(&sim->rng, SIM_NODES_MAX - 2);
    if (sim_node(sim, node)->alive && !(w.lost >> node & 1) && sim_chance(&sim->rng, 700)) {
        sim_process_stop(sim_node(sim, node));
        run_for(sim, (QUO_MOVE_SILENT_MS + 5000) * SIM_MS);
    }
    start_with_map(sim, sim_node(sim, node), w.kept[node]);
}

void sim_incidents_play(struct sim *sim)
{
    memset(&w, 0, sizeof w);
    sim->is_oracle_off = true;
    (void)sim_chance(&sim->rng, 300); /* Without this draw, kept seeds would play other worlds. */
    for (uint32_t n = 0; n < SIM_NODES_MAX; n++)
        w.seen[n] = w.kept[n] = sim->maps[0];
    FOR_EACH_SITE(site)
    {
        site->proxy = sim_proxy(sim, site == w.sites ? 0 : SIM_MOVER);
        site->draft.next = sim->draft;
        keep_state_in_nodes(site);
    }
    run_for(sim, SIM_S);
    while (w.count < 16)
        write_new_key(sim);
    pass_moment(sim);
    begin_any_plan(sim);
    while (w.sites->is_asking && !sim_failed(sim))
        pass_moment(sim);
    for (uint64_t i = sim_between(&sim->rng, 1, 2); i > 0; i--)
        play_incident(sim);
    for (const uint64_t until = sim->now + PATIENCE_US; !sim_failed(sim) && !pass_moment(sim);)
        if (sim->now > until)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "the advice does not lead out of map %u",
                        map_of(w.sites)->epoch);
    run_for(sim, SIM_S);
    for (struct write *write = w.writes; write < w.writes + w.count && !sim_failed(sim); write++)
        if (write->is_acknowledged && !(w.has_consent && write->is_only_on_lost_nodes))
            demand_write(sim, write);
    let_calls_end(sim);
}
