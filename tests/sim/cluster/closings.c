/* The course of a world of closings. In each round a restore closes the prefix "a/", while a proxy
 * and some nodes are kept from hearing of it. What the restore has read or written must stay so
 * until it opens, other keys must be served meanwhile, and all keys afterwards. */
#include "tests/sim/cluster/closings.h"

#include "proxy/cluster/rules/closing.h"

#define ROUNDS 2u
#define TRIES 60u
#define STALE 2u             /* This proxy misses closings. The restore uses the first. */
#define KNOWN_US (2 * SIM_S) /* The command waits this long after closing. */
#define PATIENCE_US (60 * SIM_S)
#define RETENTION_S 30u

static struct {
    struct quo_closing_change change;
    uint64_t id;
    bool is_answered;
    const char *refusal;
} restore;

struct sim_swarm sim_closings_draw(uint64_t seed)
{
    static const enum quo_kind kinds[] = {QUO_KIND_LWW, QUO_KIND_CAS, QUO_KIND_MIXED,
                                          QUO_KIND_CRDT};
    struct sim_swarm s = {.kind = kinds[seed % QUO_COUNT(kinds)],
                          .closes = true,
                          .proxies = 3,
                          .partitions = 2,
                          .latency_min_us = 100,
                          .sync_min_us = 100,
                          .sync_max_us = 3000,
                          .load_max_us = 100,
                          .loops = 1,
                          .keyed_max = 2,
                          .retention_s = RETENTION_S,
                          .ops_max = 256,
                          .move_us = 20 * SIM_MS,
                          .mesh = true,
                          .exchange_every_ms = 3000,
                          .exchange_pause_ms = 50};
    struct sim_rng rng;

    sim_rng_seed(&rng, seed ^ 0x636c6f73);
    s.nodes = sim_chance(&rng, 600) ? 3 : (uint32_t)sim_between(&rng, 4, 5);
    s.n = (uint8_t)(sim_chance(&rng, 600) ? 3 : s.nodes);
    s.ws = (uint8_t)(s.n / 2 + 1);
    s.rs = (uint8_t)(s.n + 1 - s.ws);
    s.latency_max_us = sim_chance(&rng, 300) ? 10000 : 1000;
    s.seats = sim_chance(&rng, 500);
    return s;
}

/* Faults */

static void cut_both_ways(uint32_t one, uint32_t other)
{
    for (uint32_t way = SIM_TO_NODE; way <= SIM_TO_PROXY; way++) {
        sim_network_block(one, other, way, true);
        if (other < SIM_NODES_MAX && one < SIM_NODES_MAX)
            sim_network_block(other, one, way, true);
    }
}

/* Only the proxies from `first_spared` on still reach the node. */
static void cut_node_off(struct sim *sim, uint32_t node, uint32_t first_spared)
{
    sim_note(sim, "closings: node%u is cut off", node);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (n != node)
            cut_both_ways(n, node);
    for (uint32_t p = 0; p < first_spared; p++)
        cut_both_ways(sim_proxy_index(p), node);
}

/* A proxy follows a map only once most nodes have it. So it stays behind if it is frozen, and also
 * if it reaches a quorum of which some nodes are behind. Returns how many nodes are cut off. */
static uint32_t keep_proxy_behind(struct sim *sim)
{
    const uint32_t nodes = sim->swarm.nodes, first = (uint32_t)sim_below(&sim->rng, nodes);
    const uint32_t behind = sim_chance(&sim->rng, 200) ? 2 : sim_chance(&sim->rng, 800);

    for (uint32_t i = 0; i < behind; i++)
        cut_node_off(sim, (first + i) % nodes, STALE);
    for (uint32_t i = nodes / 2 + 1; i < nodes && behind > 0; i++)
        cut_both_ways(sim_proxy_index(STALE), (first + i) % nodes);
    if (behind == 0 && !sim_proxy(sim, STALE)->frozen)
        sim_process_freeze(sim_proxy(sim, STALE));
    return behind;
}

static void let_clients_write(struct sim *sim, uint32_t count, uint64_t pause_us)
{
    static const enum sim_fault_kind faults[] = {SIM_FAULT_FLAP, SIM_FAULT_CRASH, SIM_FAULT_FREEZE,
                                                 SIM_FAULT_ONE_WAY};

    for (uint32_t i = 0; i < count && !sim_failed(sim); i++) {
        if (sim_chance(&sim->rng, 15))
            sim_nemesis_strike(sim, faults[sim_below(&sim->rng, QUO_COUNT(faults))]);
        closing_send_any_write(sim, (uint32_t)QUO_MIN(sim_below(&sim->rng, 4), (uint64_t)STALE));
        sim_advance(sim, sim->now + sim_below(&sim->rng, pause_us));
    }
}

static void heal(struct sim *sim)
{
    sim_nemesis_heal_all(sim);
    sim->healing = false;
}

/* The restore */

static bool change_closings(void *context, const struct quo_map *map, struct quo_map *next)
{
    quo_map_copy(next, map);
    restore.refusal = quo_closing_apply_change(&restore.change, quo_service_now_ms(context), next);
    return restore.refusal == NULL && next->epoch > map->epoch;
}

static void on_map_changed(void *context, enum quo_update_result result, uint32_t epoch)
{
    (void)context, (void)result, (void)epoch;
    restore.is_answered = true;
}

/* Decides as the proxy's handler does, by what the nodes have confirmed. */
static bool is_change_in_force(struct sim *sim, bool closes)
{
    const struct quo_map *map = sim_map_newest(sim);
    bool informed[QUO_NODES_MAX];

    quo_updates_find_informed(&sim_proxy(sim, 0)->updates, map,
                              quo_closings_find_epoch(&map->closings), informed);
    return (quo_closings_find_closed(&map->closings, CLOSING_NAMESPACE) != NULL) == closes &&
           quo_closing_is_in_force(&restore.change, map, informed);
}

/* Returns whether the closing or opening has returned within so many tries. */
static bool try_to_switch(struct sim *sim, bool closes, uint32_t tries)
{
    struct sim_process *proxy = sim_proxy(sim, 0);
    struct quo_closing *range = restore.change.ranges.list;

    restore.change.ranges.count = 1;
    *range = (struct quo_closing){.id = restore.id, .ns = CLOSING_NAMESPACE, .prefix = "612f"};
    snprintf(range->command, sizeof range->command, "%s", closes ? "restore" : "");
    for (; tries > 0 && !is_change_in_force(sim, closes) && !sim_failed(sim); tries--) {
        if (proxy->frozen)
            sim_process_thaw(proxy);
        restore.is_answered = false;
        if (tries % 2 == 0)
            quo_update_begin(&proxy->updates, change_closings, on_map_changed, proxy->service);
        else
            quo_update_send_map_to_nodes(&proxy->updates, on_map_changed, NULL);
        sim_process_end_turn(proxy);
        if (!sim_await(sim, &restore.is_answered, PATIENCE_US) || restore.refusal != NULL)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a closing fails: %s",
                        restore.refusal != NULL ? restore.refusal : "there is no answer");
        if (!is_change_in_force(sim, closes))
            sim_advance(sim, sim->now + 100 * SIM_MS);
    }
    return is_change_in_force(sim, closes);
}

static void demand_switch(struct sim *sim, bool closes)
{
    if (!try_to_switch(sim, closes, TRIES))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "quorums do not suffice for %s",
                    closes ? "a closing" : "an opening");
    sim_note(sim, "closings: the %s has returned", closes ? "closing" : "opening");
}

static void begin_restore(struct sim *sim)
{
    restore.id = sim_random(&sim->rng) | UINT64_C(1) << 32;
    restore.change.after = quo_closings_find_epoch(&sim_map_newest(sim)->closings);
}

/* Repeats a request until it succeeds, or gets history-lost. */
static const struct closing_call *demand_call(struct sim *sim, struct closing_call wanted)
{
    struct closing_call *call = closing_send(sim, wanted);

    for (uint32_t try = 0; !sim_failed(sim); try++) {
        if (sim_await(sim, &call->is_answered, 5 * SIM_S) &&
            (call->response.verdict <= QUO_VERDICT_WRITTEN ||
             call->response.refusal == QUO_HISTORY_LOST))
            break;
        if (try == TRIES)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "proxy%u does not serve %s: %s",
                        wanted.proxy, wanted.name, quo_status_text(call->response.refusal));
        sim_advance(sim, sim->now + 200 * SIM_MS);
        call = closing_send(sim, wanted);
    }
    return call;
}

static const struct closing_call *demand_of_restore(struct sim *sim, enum closing_deed deed,
                                                    const char *name)
{
    return demand_call(sim, (struct closing_call){.deed = deed,
                                                  .name = name,
                                                  .closing = name[0] == 'a' ? restore.id : 0});
}

static void demand_writes(struct sim *sim, const char *name, uint32_t proxies)
{
    for (uint32_t p = 0; p < proxies; p++)
        (void)demand_call(sim,
                          (struct closing_call){.deed = CLOSING_PUT, .name = name, .proxy = p});
}

/* Checks */

/* A client's write whose outcome is unknown may take effect at any time, and so may a weak one. */
static void check_restored_value(struct sim *sim)
{
    const struct closing_call *read = demand_of_restore(sim, CLOSING_GET, "a/key");
    const struct closing_call *write = &closing_history.calls[read->number];

    if (read->response.verdict == QUO_VERDICT_FOUND && write->closing != restore.id &&
        !write->is_weak && write->response.outcome != QUO_UNKNOWN)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "request %lld has survived the restore",
                    (long long)read->number);
}

static void check_accounts(struct sim *sim, const int64_t *compared)
{
    int64_t total = 0;

    for (uint32_t i = 0; i < CLOSING_ACCOUNTS; i++) {
        const int64_t balance = demand_of_restore(sim, CLOSING_GET, closing_accounts[i])->number;
        if (closing_accounts[i][0] == 'a' && balance != compared[i])
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "a transfer changes %s after the restore has read it", closing_accounts[i]);
        total += balance;
    }
    if (total != 0)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a closing leaves half of a transfer");
}

/* Rounds */

static void play_round(struct sim *sim)
{
    int64_t compared[CLOSING_ACCOUNTS] = {0};

    let_clients_write(sim, 10, 20 * SIM_MS);
    /* Two nodes that are cut off may be a quorum, and then the closing has to wait for them. */
    const bool may_wait = keep_proxy_behind(sim) > 1;
    let_clients_write(sim, 10, sim->swarm.latency_max_us);
    begin_restore(sim);
    if (may_wait && !try_to_switch(sim, true, 2))
        heal(sim);
    demand_switch(sim, true);
    closing_history.closed = sim_stamp(sim);
    if (sim_proxy(sim, STALE)->frozen)
        sim_process_thaw(sim_proxy(sim, STALE));
    for (uint32_t i = 0; i < 3; i++)
        closing_send_any_write(sim, STALE);
    /* One of the two may have got the map just in time, but the restore needs them for a quorum. */
    if (may_wait && sim->swarm.n < sim->swarm.ws + 2) {
        let_clients_write(sim, 10, 20 * SIM_MS);
        heal(sim);
    }
    for (uint32_t i = 0; i < CLOSING_ACCOUNTS / 2 && sim->swarm.kind == QUO_KIND_CAS; i++)
        compared[i] = demand_of_restore(sim, CLOSING_GET, closing_accounts[i])->number;
    let_clients_write(sim, 20, 20 * SIM_MS);
    (void)demand_of_restore(sim, CLOSING_PUT, "a/key");
    demand_writes(sim, "b/key", STALE);
    let_clients_write(sim, 20, 20 * SIM_MS);
    heal(sim);
    demand_writes(sim, "b/key", sim->swarm.proxies);
    sim_advance(sim, sim->now + KNOWN_US);
    check_restored_value(sim);
    if (sim->swarm.kind == QUO_KIND_CAS)
        check_accounts(sim, compared);
    closing_history.closed = 0;
    demand_switch(sim, false);
    demand_writes(sim, "a/key", sim->swarm.proxies);
}

/* Deferred additions [Q9] */

#define LIKES "a/likes"
#define LIKE_COUNT 6u

static const struct closing_call *demand_like(struct sim *sim, uint64_t key)
{
    return demand_call(
        sim, (struct closing_call){.deed = CLOSING_ADD, .name = LIKES, .key = key, .by = 1});
}

static void check_likes_are_lost(struct sim *sim, int64_t sum, const char *when)
{
    for (uint64_t key = 1; key <= LIKE_COUNT; key++)
        if (demand_like(sim, key)->response.verdict == QUO_VERDICT_WRITTEN)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "%s, an undone addition is called applied", when);
    if (demand_call(sim, (struct closing_call){.deed = CLOSING_SUM, .name = LIKES})->number != sum)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "%s, a restored counter has changed", when);
}

/* A replica is silent from before the additions until after their restore. If it is only frozen, it
 * takes them as it wakes. Otherwise it learns of them by folding, which tells it their age. */
static void play_deferred_additions(struct sim *sim)
{
    const uint32_t node = (uint32_t)sim_below(&sim->rng, sim->swarm.nodes);
    const bool is_frozen = sim_chance(&sim->rng, 500);

    if (is_frozen)
        sim_process_freeze(sim_node(sim, node));
    else
        sim_process_stop(sim_node(sim, node));
    for (uint64_t key = 1; key <= LIKE_COUNT; key++)
        (void)demand_like(sim, key);
    begin_restore(sim);
    demand_switch(sim, true);
    sim_advance(sim, sim->now + KNOWN_US);
    if (sim_chance(&sim->rng, 500))
        (void)demand_of_restore(sim, CLOSING_DELETE_COUNTER, LIKES);
    else
        (void)demand_call(sim, (struct closing_call){.deed = CLOSING_ADD,
                                                     .name = LIKES,
                                                     .closing = restore.id,
                                                     .key = UINT64_MAX,
                                                     .by = -(int64_t)LIKE_COUNT});
    demand_switch(sim, false);
    const uint64_t forgotten = sim->now + RETENTION_S * SIM_S;
    sim_advance(sim, sim->now + KNOWN_US);
    check_likes_are_lost(sim, 0, "with a silent replica");
    for (uint64_t key = 1; key <= 2 * LIKE_COUNT; key++)
        (void)demand_like(sim, LIKE_COUNT + (key + 1) / 2);
    heal(sim);
    sim_advance(sim, sim->now + sim_below(&sim->rng, SIM_S));
    check_likes_are_lost(sim, LIKE_COUNT, "when the replica is back");
    sim_advance(sim, sim->now + 12 * SIM_S);
    check_likes_are_lost(sim, LIKE_COUNT, "when it has caught up");
    sim_advance(sim, forgotten + 15 * SIM_S);
    if (!is_frozen)
        check_likes_are_lost(sim, LIKE_COUNT, "after folding");
}

void sim_closings_play(struct sim *sim)
{
    memset(&restore, 0, sizeof restore);
    closing_history.count = 0;
    closing_history.closed = 0;
    /* The oracle knows only the keys of other worlds, so clients are the judges here. */
    sim->is_oracle_off = true;
    sim_advance(sim, sim->now + SIM_S);
    if (sim->swarm.kind == QUO_KIND_CRDT && sim_chance(&sim->rng, 400)) {
        sim_advance(sim, sim->now + 5 * SIM_S);
        play_deferred_additions(sim);
        return;
    }
    for (uint32_t round = 0; round < ROUNDS && !sim_failed(sim); round++)
        play_round(sim);
}
