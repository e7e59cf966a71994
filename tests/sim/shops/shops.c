/* The course of a world of shops. First they work under the seed's faults and plans. Then two nodes
 * fail between an answer and the rest of its order, perhaps for days. Whatever has its quorum must
 * go on meanwhile, and afterwards every order must be whole. */
#include "tests/sim/shops/shops.h"

#include "proxy/cluster/rules/removal.h"
#include "storage-node/background/intents/settled.h"

#define WRITES 50u /* So many are drawn in the first phase, and half as many in the second. */
#define DAYS_MS (3 * QUO_DELETE_GRACE_MS)
#define DEADLINES_US (6 * SIM_S)
#define SETTLED_US (12 * SIM_S) /* By then the nodes have had abandoned intents settled. */
#define TRIES 8u

static const char *const names[SHOP_KEYS] = {"i/0/a", "i/0/b", "i/0/c", "i/1/a", "i/1/b",
                                             "i/1/c", "a/in",  "a/out", "b/in",  "b/out"};
static bool is_removed; /* The wide shop is gone. */
static bool is_rush;    /* All requests reach the first proxy in one turn. */

struct quo_slice shop_key(uint32_t key)
{
    return quo_slice_of(names[key]);
}

uint32_t shop_key_named(struct quo_slice name)
{
    uint32_t key = 0;

    while (key < SHOP_KEYS && !quo_slice_equal(name, shop_key(key)))
        key++;
    return key;
}

uint64_t shop_true_ms(const struct sim *sim)
{
    return SIM_WALL_BASE_MS + sim->skipped_ms + sim->now / SIM_MS;
}

/* ---- calls ---- */

const struct quo_namespace *shop_begin_call(struct shop_call *call, uint32_t shop)
{
    static const uint32_t ids[] = {1, SIM_WIDE_ID, SIM_LIKES_ID};
    struct sim *sim = sim_world;
    const uint32_t first = is_rush ? 0 : (uint32_t)sim_below(&sim->rng, sim->swarm.proxies);

    call->proxy = NULL;
    for (uint32_t i = 0; i < sim->swarm.proxies; i++) {
        struct sim_process *proxy = sim_proxy(sim, (first + i) % sim->swarm.proxies);
        if (!proxy->alive || proxy->frozen)
            continue;
        *call = (struct shop_call){proxy, proxy->incarnation};
        return quo_map_namespace_by_id(proxy->map, ids[shop]);
    }
    return NULL;
}

bool shop_send_call(struct shop_call *call, struct sim_process *proxy, enum quo_status status)
{
    if (status != QUO_OK)
        call->proxy = NULL;
    if (!is_rush)
        sim_process_end_turn(proxy);
    return status == QUO_OK;
}

bool shop_awaits(struct shop_call *call)
{
    if (call->proxy != NULL && call->proxy->incarnation != call->life)
        call->proxy = NULL;
    return call->proxy != NULL;
}

bool shop_seems_full(struct sim *sim, bool is_repeated)
{
    return sim_has_feature(sim, SIM_QUOTAS) && sim_chance(&sim->rng, is_repeated ? 500 : 100);
}

/* ---- clients ---- */

static bool advance_clients(struct sim *sim)
{
    const bool writes = shop_writes_go_on(sim), likes = shop_likes_go_on(sim);

    return shop_reads_go_on(sim) || writes || likes;
}

/* Draws so many writes, but stops at once when `orders` have been answered in all. */
static void draw_writes(struct sim *sim, uint32_t writes, uint32_t orders)
{
    const uint64_t pause_us = QUO_MIN(sim->swarm.think_max_us, 8 * sim->swarm.latency_max_us);

    for (uint32_t i = 0; i < writes && !sim_failed(sim); i++) {
        const uint64_t until = sim->now + sim_below(&sim->rng, pause_us);

        shop_write_some(sim, (uint32_t)sim_below(&sim->rng, SHOPS));
        if (sim_chance(&sim->rng, 120))
            shop_likes_write_some(sim);
        while (!sim_failed(sim) && sim_advance_one(sim, until)) {
            if (orders != UINT32_MAX && shop_orders_done() >= orders)
                return;
            advance_clients(sim);
        }
        sim->now = QUO_MAX(sim->now, until);
    }
}

/* Orders of both shops arrive together, so that they could share a convoy. */
static void send_rush(struct sim *sim)
{
    is_rush = true;
    for (uint32_t i = 0; i < 6; i++)
        shop_write_some(sim, (uint32_t)sim_below(&sim->rng, SHOPS));
    is_rush = false;
    sim_process_end_turn(sim_proxy(sim, 0));
}

static void await_answers(struct sim *sim)
{
    const uint64_t until = sim->now + 60 * SIM_S;

    while (!sim_failed(sim) && advance_clients(sim))
        if (!sim_advance_one(sim, until))
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a request of a shop is never answered");
}

/* `way` is a way of reading, or SIM_FEATURES for a write. */
static void demand_answer(struct sim *sim, enum sim_feature way, uint32_t shop, uint32_t key,
                          bool is_healed)
{
    for (uint32_t try = 0; try < TRIES && !sim_failed(sim); try++) {
        if (way == SIM_FEATURES ? shop_touch(sim, shop, key, is_healed)
                                : shop_read_now(sim, way, shop, key))
            return;
        sim_advance(sim, sim->now + 500 * SIM_MS);
    }
    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "%s of shop %u fails in way %d though %s",
                names[key], shop, way, is_healed ? "all is healed" : "it has its quorum");
}

static void demand_shop(struct sim *sim, uint32_t shop, bool is_healed)
{
    for (uint32_t key = 0; key < SHOP_KEYS; key++) {
        demand_answer(sim, SIM_READS, shop, key, is_healed);
        demand_answer(sim, SIM_FEATURES, shop, key, is_healed);
    }
    for (uint32_t way = SIM_SESSIONS; way <= SIM_CHANGES; way++)
        if (sim_has_feature(sim, (enum sim_feature)way) && (is_healed || way != SIM_SESSIONS))
            demand_answer(sim, (enum sim_feature)way, shop,
                          (uint32_t)sim_below(&sim->rng, SHOP_KEYS), is_healed);
}

/* The counter has its quorum whenever this is called. */
static void demand_likes(struct sim *sim)
{
    static const enum sim_feature ways[] = {SIM_READS, SIM_NAMES, SIM_SNAPSHOTS, SIM_CHANGES};

    if (!sim_has_feature(sim, SIM_DEFERRED))
        return;
    for (uint32_t i = 0; i < 2; i++)
        shop_likes_write_some(sim);
    await_answers(sim);
    for (const enum sim_feature *way = ways; way < ways + QUO_COUNT(ways); way++) {
        uint32_t tries = 0;
        while (sim_has_feature(sim, *way) && !sim_failed(sim) && !shop_likes_read_now(sim, *way)) {
            if (++tries == TRIES)
                sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "the likes fail in way %d", *way);
            sim_advance(sim, sim->now + 500 * SIM_MS);
        }
    }
}

static void demand_all(struct sim *sim)
{
    demand_likes(sim);
    for (uint32_t shop = 0; shop < (is_removed ? SHOP_WIDE : SHOPS); shop++) {
        demand_shop(sim, shop, true);
        /* Only a snapshot shows the accounts of a pair at one moment. */
        demand_answer(sim, SIM_SNAPSHOTS, shop, 0, true);
    }
}

/* ---- the first phase ---- */

/* Nodes that have left the cluster must not hold up the collection of deletes. */
static void demand_settled_time(struct sim *sim)
{
    const uint64_t begun_ms = shop_true_ms(sim) - 2 * QUO_SKEW_MAX_MS;
    struct sim_process *node =
        sim_node(sim, (uint32_t)sim_node_of(sim, sim_map_entry(sim, 0)->replicas[0]));

    for (uint32_t try = 0; try < 8 * TRIES && !sim_failed(sim); try++) {
        if (quo_settled_in_cluster_ms(node->server, 0) > begun_ms)
            return;
        sim_process_end_turn(node);
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "no node learns that all batches are settled");
}

static void play_faults_and_plans(struct sim *sim)
{
    sim_advance(sim, sim->now + 2 * SIM_MS + 3 * (uint64_t)sim->swarm.latency_max_us);
    sim_at(sim, sim->now + 8 * SIM_MS, SIM_EVENT_FAULT, NULL, 0, NULL);
    if (sim->swarm.move)
        sim_at(sim, sim->now, SIM_EVENT_PLAN, NULL, 0, NULL);
    draw_writes(sim, WRITES, UINT32_MAX);
    sim_nemesis_heal_all(sim);
    /* Plans take longer than faults, so clients go on beside them. */
    for (uint32_t i = 0; i < WRITES && sim_map_newest(sim)->plan.id != 0; i++) {
        sim_advance(sim, sim->now + 20 * SIM_MS);
        draw_writes(sim, 2, UINT32_MAX);
    }
    await_answers(sim);
    sim_advance(sim, sim->now + DEADLINES_US);
    sim_move_finish(sim);
    for (uint32_t shop = 0; shop <= SHOP_LIKES && sim->swarm.move; shop++)
        sim_feature_used(SIM_PLANS, shop, SHOP_ALL_KEYS);
    demand_settled_time(sim);
    if (sim->swarm.n > 3)
        sim_feature_used(SIM_GROWTH, SHOP_NARROW, SHOP_ALL_KEYS);
    demand_all(sim);
}

/* ---- the outage ---- */

void shop_restart_processes(struct sim *sim, bool nodes_too)
{
    for (uint32_t i = nodes_too ? 0 : SIM_NODES_MAX; i < SIM_PROCESSES_MAX; i++) {
        struct sim_process *process = &sim->processes[i];
        if (!process->alive)
            continue;
        for (uint32_t n = 0; n < sim->swarm.nodes && !process->is_node; n++)
            if (sim->link[i][n] != 0 && sim_chance(&sim->rng, 700))
                sim->conns[sim->link[i][n]].emptied = true;
        sim_process_stop(process);
        sim_process_start(process, sim->map_count);
    }
}

static void stop_two_nodes(struct sim *sim)
{
    const struct quo_entry *entry =
        sim_map_entry(sim, (uint32_t)sim_below(&sim->rng, sim->swarm.partitions));
    const uint64_t spared = sim_below(&sim->rng, 3);

    for (uint64_t i = 0; i < 3; i++)
        if (i != spared)
            sim_process_stop(sim_node(sim, (uint32_t)sim_node_of(sim, entry->replicas[i])));
}

/* Days would take too many events, so the wall clocks jump, and all processes restart because their
 * monotonic clocks do not. Then rings and nodes get every chance to forget. */
static void let_days_pass(struct sim *sim)
{
    sim_note(sim, "shops: days pass");
    sim->skipped_ms += DAYS_MS;
    shop_restart_processes(sim, true);
    sim_advance(sim, sim->now + SIM_S);
    sim_feature_used(SIM_DAYS, SHOP_LIKES, 1);
    demand_likes(sim);
    for (uint32_t shop = 0; shop < SHOPS; shop++) {
        sim_feature_used(SIM_DAYS, shop, SHOP_ALL_KEYS);
        for (uint32_t key = 0; key < SHOP_KEYS && !sim_failed(sim); key++)
            (void)shop_touch(sim, shop, key, false);
    }
    sim_advance(sim, sim->now + 3 * sim->swarm.collect_every_ms * SIM_MS);
}

static void remove_wide_shop(struct sim *sim)
{
    struct quo_namespace_spec spec = {.verb = QUO_NAMESPACE_REMOVE, .ns = {.name = "wide"}};
    struct quo_map *map = sim->draft;
    bool is_changed = false;
    char why[256];

    quo_map_copy(map, sim_map_newest(sim));
    const enum quo_status status =
        quo_namespace_apply_spec(map, &spec, ++map->epoch, &is_changed, why, sizeof why);
    QUO_REQUIRE(status == QUO_OK && is_changed);
    sim_map_write(sim, map);
    sim_note(sim, "shops: the wide one is removed");
    is_removed = true;
    sim_feature_used(SIM_REMOVAL, SHOP_WIDE, SHOP_ALL_KEYS);
    shop_restart_processes(sim, true);
    sim_advance(sim, sim->now + (QUO_FORGOTTEN_MS + 3000) * SIM_MS);
}

static bool has_entry_of_days_ago(const struct sim *sim, uint32_t key)
{
    const uint32_t partition = quo_map_partition(sim->all, 1, shop_key(key));
    const int node = sim_node_of(sim, sim_map_entry(sim, partition)->replicas[0]);
    struct quo_record record;

    return quo_record_decode(sim_disk_record(&sim->disks[node], partition, 1, shop_key(key)),
                             &record) != QUO_OK ||
           quo_version_ms(quo_ring_at(record.ring, 0).at) + DAYS_MS < shop_true_ms(sim);
}

/* Once no intent is left, the entries of days ago must leave the rings after all. A proxy that has
 * asked the nodes in vain waits ten seconds, which is four tries. Then its next write asks again,
 * and the one after that shortens the ring. A last try looks at the result. */
static void demand_short_ring(struct sim *sim)
{
    const uint32_t tries = 4 + sim->swarm.proxies + 2;

    for (uint32_t try = 0; try < tries && !sim_failed(sim); try++) {
        if (!has_entry_of_days_ago(sim, SHOP_ITEMS))
            return;
        (void)shop_touch(sim, SHOP_NARROW, SHOP_ITEMS, false);
        sim_advance(sim, sim->now + 3 * SIM_S);
    }
    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a ring keeps the entries of days ago");
}

static void play_outage(struct sim *sim)
{
    const bool has_rush = sim_chance(&sim->rng, 500);

    if (has_rush)
        send_rush(sim);
    draw_writes(sim, WRITES / 2,
                shop_orders_done() + (has_rush ? 1 : (uint32_t)sim_between(&sim->rng, 2, 10)));
    sim_note(sim, "shops: the outage begins");
    stop_two_nodes(sim);
    if (sim_chance(&sim->rng, 700))
        shop_restart_processes(sim, false);
    shop_writes_give_up();
    shop_likes_give_up();
    await_answers(sim);
    demand_likes(sim);
    /* An order that spans both shops depends on both. */
    if (!sim_has_feature(sim, SIM_SPANNING)) {
        sim_advance(sim, sim->now + SETTLED_US);
        demand_shop(sim, SHOP_WIDE, false);
    }
    if (sim_has_feature(sim, SIM_DAYS))
        let_days_pass(sim);
    if (sim_has_feature(sim, SIM_REMOVAL) && !sim_failed(sim))
        remove_wide_shop(sim);
    sim_nemesis_heal_all(sim);
    sim_advance(sim, sim->now + DEADLINES_US);
    demand_all(sim);
    if (sim_has_feature(sim, SIM_DAYS))
        demand_short_ring(sim);
}

void sim_shops_play(struct sim *sim)
{
    sim->is_oracle_off = true;
    is_removed = false;
    shop_writes_reset();
    shop_reads_reset();
    shop_likes_reset();
    play_faults_and_plans(sim);
    if (!sim_failed(sim))
        play_outage(sim);
    sim_features_count_pairs();
}
