#include <inttypes.h>

#include "storage-node/engine/cache/store_cached.h"
#include "tests/sim/repeats/repeats.h"
#include "tests/sim/shops/shops.h"

/* What a seed is like: not a mean of everything, but a world with some things pushed far and others
 * left out (Groce et al., "Swarm Testing", ISSTA 2012). */

static bool has_consensus(const struct sim_swarm *s)
{
    return s->kind == QUO_KIND_CAS || s->kind == QUO_KIND_MIXED;
}

static void draw_shape(struct sim_rng *rng, struct sim_swarm *s)
{
    static const uint8_t sizes[] = {3, 3, 3, 3, 3, 3, 1, 2, 4, 5};
    s->n = sizes[sim_below(rng, sizeof sizes)];
    uint32_t least = QUO_MAX(3u, s->n);
    s->nodes = (uint32_t)sim_between(rng, least, QUO_MAX(least, SIM_NODES_MAX));
    if (sim_chance(rng, 600))
        s->nodes = QUO_MIN(least + (uint32_t)sim_below(rng, 2), SIM_NODES_MAX);
    s->ws = (uint8_t)(s->n / 2 + 1);
    s->rs = (uint8_t)(s->n - s->ws + 1);
    if (sim_chance(rng, 300)) {
        s->ws = (uint8_t)sim_between(rng, s->n / 2 + 1, s->n);
        s->rs = (uint8_t)sim_between(rng, (uint64_t)(s->n - s->ws) + 1, s->n);
    }
    s->proxies = (uint32_t)sim_between(rng, 2, SIM_PROXIES_MAX - 1);
    s->partitions = UINT32_C(1) << sim_below(rng, 3);
    s->keys = (uint32_t)sim_between(rng, 1, SIM_KEYS_USER);
    s->clients = (uint32_t)sim_between(rng, 3, SIM_CLIENTS_MAX);
    s->ops = (uint32_t)sim_between(rng, 60, 140);
}

static void draw_network(struct sim_rng *rng, struct sim_swarm *s)
{
    s->latency_min_us = 50;
    s->latency_max_us = 500;
    if (sim_chance(rng, 150)) {
        s->latency_min_us = 5 * SIM_MS;
        s->latency_max_us = 40 * SIM_MS;
    } else if (sim_chance(rng, 400)) {
        s->latency_min_us = 10;
        s->latency_max_us = 5 * SIM_MS;
    }
    if (sim_chance(rng, 400)) {
        s->tail_permille = (uint32_t)sim_between(rng, 5, 100);
        s->tail_factor = (uint32_t)sim_between(rng, 5, 60);
    }
    s->batch = sim_chance(rng, 600);
    s->datagrams = sim_chance(rng, 350);
    if (s->datagrams) {
        s->loss_permille = sim_chance(rng, 700) ? (uint32_t)sim_below(rng, 200) : 0;
        s->double_permille = sim_chance(rng, 500) ? (uint32_t)sim_below(rng, 200) : 0;
    } else if (sim_chance(rng, 300)) {
        s->cut_permille = (uint32_t)sim_between(rng, 1, 30);
    }
    if (sim_chance(rng, 150))
        s->busy_permille = (uint32_t)sim_between(rng, 5, 100);
}

static void draw_disks(struct sim_rng *rng, struct sim_swarm *s)
{
    s->sync_min_us = 20;
    s->sync_max_us = sim_chance(rng, 500) ? 300 : (uint32_t)sim_between(rng, SIM_MS, 12 * SIM_MS);
    s->load_max_us = (uint32_t)sim_between(rng, 100, 3 * SIM_MS);
    if (sim_chance(rng, 300))
        s->miss_permille = (uint32_t)sim_between(rng, 10, 500);
    if (sim_chance(rng, 100))
        s->memory_max = (uint32_t)sim_between(rng, 32 * 1024, 64 * 1024);
}

static void set_timeouts(struct sim_swarm *s)
{
    uint32_t round = 4 * s->latency_max_us + 2 * s->sync_max_us;
    s->timeout_min_ms = QUO_MAX(20u, round / SIM_MS);
    s->timeout_max_ms = 4 * s->timeout_min_ms + 100;
}

static void draw_clients(struct sim_rng *rng, struct sim_swarm *s)
{
    set_timeouts(s);
    s->think_max_us = sim_chance(rng, 500) ? 2 * SIM_MS : 20 * SIM_MS;
    s->abandon_permille = sim_chance(rng, 300) ? (uint32_t)sim_below(rng, 100) : 0;
    s->large_permille = sim_chance(rng, 400) ? (uint32_t)sim_below(rng, 200) : 0;
    s->numeric_permille = sim_chance(rng, 400) ? (uint32_t)sim_below(rng, 400) : 0;
    s->forbidden_permille = sim_chance(rng, 100) ? 20 : 0;
    s->weight_get = (uint32_t)sim_between(rng, 2, 8);
    s->weight_put = (uint32_t)sim_between(rng, 2, 8);
    s->weight_delete = sim_chance(rng, 500) ? (uint32_t)sim_below(rng, 3) : 0;
    s->weight_level[QUO_LEVEL_EVENTUAL] = sim_chance(rng, 600) ? (uint32_t)sim_below(rng, 6) : 0;
    s->weight_level[QUO_LEVEL_QUORUM] = sim_chance(rng, 500) ? (uint32_t)sim_below(rng, 4) : 0;
    s->weight_level[QUO_LEVEL_STRONG] = 6;
    s->weight_level[QUO_LEVEL_ALL] = sim_chance(rng, 300) ? 1 : 0;
    s->ops_max = sim_chance(rng, 150) ? (uint32_t)sim_between(rng, 1, 6) : 256;
    s->hedge_percent = sim_chance(rng, 600) ? (uint32_t)sim_between(rng, 5, 100) : 0;
    s->timer_slop_us = sim_chance(rng, 500) ? (uint32_t)sim_below(rng, 3 * SIM_MS) : 0;
}

static void draw_faults(struct sim_rng *rng, struct sim_swarm *s)
{
    s->skew_ms = sim_chance(rng, 600) ? (uint32_t)sim_below(rng, 2000) : 0;
    s->drift_ppm = sim_chance(rng, 200) ? (uint32_t)sim_below(rng, 100000) : 0;
    s->node_clocks = sim_chance(rng, 400);
    s->move = sim_chance(rng, 150) || sim_chance(rng, 250);
    if (sim_chance(rng, 100))
        return;
    s->fault_gap_us = (uint32_t)sim_between(rng, 5 * SIM_MS, 120 * SIM_MS);
    for (uint32_t kind = 0; kind <= SIM_FAULT_DRAIN; kind++)
        s->weight_fault[kind] = sim_chance(rng, 400) ? (uint32_t)sim_between(rng, 1, 10) : 0;
    if (!has_consensus(s))
        s->weight_fault[SIM_FAULT_PROMISE] = 0;
}

/* Nothing fails, but everybody is at one key, clocks differ and messages overtake each other far:
 * what the traps of concurrent eventual and strong writes need. */
static void draw_duel(struct sim_rng *rng, struct sim_swarm *s)
{
    s->n = 3;
    s->nodes = 3;
    s->rs = s->ws = 2;
    s->keys = 1;
    s->proxies = SIM_PROXIES_MAX - 1;
    s->clients = SIM_CLIENTS_MAX;
    s->latency_min_us = 20;
    s->latency_max_us = 200;
    s->tail_permille = (uint32_t)sim_between(rng, 100, 400);
    s->tail_factor = (uint32_t)sim_between(rng, 20, 200);
    s->sync_max_us = 100;
    s->think_max_us = (uint32_t)sim_between(rng, 100, 10 * SIM_MS);
    s->timeout_min_ms = 200;
    s->timeout_max_ms = 400;
    s->weight_level[QUO_LEVEL_EVENTUAL] = (uint32_t)sim_between(rng, 3, 8);
    s->weight_level[QUO_LEVEL_ALL] = 0;
    s->skew_ms = 500;
    s->move = false;
    s->fault_gap_us = has_consensus(s) ? 20 * SIM_MS : 0;
    memset(s->weight_fault, 0, sizeof s->weight_fault);
    s->weight_fault[SIM_FAULT_PROMISE] = has_consensus(s);
}

/* Clients that write on conditions, count, send again and resolve; mostly few proxies at few keys,
 * so that they meet. */
static void draw_consensus(struct sim_rng *rng, struct sim_swarm *s)
{
    s->weight_cas = (uint32_t)sim_between(rng, 2, 10);
    s->weight_add = (uint32_t)sim_between(rng, 2, 8);
    s->counters = sim_chance(rng, 500) ? (uint32_t)sim_between(rng, 1, SIM_COUNTERS_MAX) : 0;
    s->bound_permille = (uint32_t)sim_between(rng, 200, 1000);
    s->keyed_permille = sim_chance(rng, 700) ? (uint32_t)sim_between(rng, 100, 1000) : 0;
    s->again_permille = (uint32_t)sim_between(rng, 200, 1000);
    s->seats = sim_chance(rng, 600);
    s->loops = s->seats && sim_chance(rng, 400) ? 2 : 1;
    s->resolve_permille = sim_chance(rng, 700) ? (uint32_t)sim_between(rng, 100, 1000) : 0;
    if (sim_chance(rng, 700)) {
        s->keys = (uint32_t)sim_between(rng, 1, 2);
        s->proxies = (uint32_t)sim_between(rng, 2, 3);
    }
    /* Time enough to forget a key; proxies' clocks may not make it pass. */
    if (sim_chance(rng, 150)) {
        s->retention_s = 1;
        s->skew_ms = QUO_MIN(s->skew_ms, 50u);
        s->drift_ppm = QUO_MIN(s->drift_ppm, 1000u);
        s->node_clocks = false;
        s->late_permille = sim_chance(rng, 500) ? 500 : 0;
    }
}

/* Proxies and nodes are in three zones or regions, so that early accepts are sent. This has a
 * random stream of its own. */
static void draw_places(uint64_t seed, struct sim_swarm *s)
{
    static const uint32_t trips_ms[][SIM_PLACES] = {{2, 2, 2}, {6, 7, 8}, {30, 60, 70}};
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x706c6163);
    if (!has_consensus(s) || !sim_chance(&rng, 200))
        return;
    const uint32_t *trips = trips_ms[sim_below(&rng, QUO_COUNT(trips_ms))];
    const uint32_t turn = (uint32_t)sim_below(&rng, SIM_PLACES);
    for (uint32_t i = 0; i < SIM_PLACES; i++)
        s->trips_us[i] = trips[(i + turn) % SIM_PLACES] * 1000;
    s->zones = SIM_PLACES;
    s->latency_min_us = 20;
    s->latency_max_us = trips[SIM_PLACES - 1] * 1000 / 2 + SIM_PLACE_LATENCY_US;
    s->fault_gap_us *= 1 + trips[0] / 10;
    /* Clients that never pause would preempt almost every ballot before it is accepted. */
    if (sim_chance(&rng, 500))
        s->think_max_us = QUO_MAX(s->think_max_us, 8 * s->latency_max_us);
    set_timeouts(s);
}

/* Whether nodes compare what they hold, and how often: as they are made, or so often that it gets
 * into the way of everything else. By a stream of its own: what nodes do among themselves does not
 * make another world of a seed. */
static void draw_mesh(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x6d657368);
    uint32_t permille = s->retention_s == 1 ? 800 : 300;
    s->mesh = sim_chance(&rng, has_consensus(s) ? permille : 700);
    if (sim_chance(&rng, 700))
        s->exchange_every_ms = (uint32_t)sim_between(&rng, 20, 1000);
    if (sim_chance(&rng, 700))
        s->exchange_pause_ms = (uint32_t)sim_between(&rng, 1, 50);
    /* Deletes may go when nobody needs them: then no clock of a node is wrong by more than that,
     * and what operations they stand for is forgotten. */
    uint32_t least_ms = has_consensus(s) ? 2000 * s->retention_s : 100;
    if (!s->mesh || least_ms > 2000 || !sim_chance(&rng, 600))
        return;
    s->grace_ms = (uint32_t)sim_between(&rng, least_ms, least_ms + 2000);
    s->collect_every_ms = (uint32_t)sim_between(&rng, 50, 500);
    s->weight_delete = QUO_MAX(s->weight_delete, 2u);
    s->node_clocks = false;
    /* What names a submission has to be right by less than the grace. */
    if (has_consensus(s))
        s->late_permille = s->weight_fault[SIM_FAULT_CLOCK] = 0;
}

/* Whether proxies ask nodes that come back whether they have caught up. Likewise. */
static void draw_returns(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x72657475);
    s->asks_behind = s->mesh && sim_chance(&rng, 125);
}

/* Disks that forget, on nodes that number their boots. What was forgotten may count for as long as
 * the longest operation takes that has begun before, a promise for the next one included. Likewise.
 */
static void draw_boots(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x6c697665);
    if (!sim_chance(&rng, 250) || s->ws < 2 || s->move)
        return;
    s->boots = s->mesh = true;
    s->exchange_every_ms = (uint32_t)sim_between(&rng, 20, 1000);
    s->forgotten_ms = s->timeout_max_ms + 3000 + (has_consensus(s) ? QUO_WARM_IDLE_MS : 0);
    s->weight_fault[SIM_FAULT_WIPE] = 0;
    s->weight_fault[SIM_FAULT_OLDER] = (uint32_t)sim_between(&rng, 10, 40);
    s->weight_fault[SIM_FAULT_EMPTIED] = (uint32_t)sim_between(&rng, 1, 8);
    if (s->fault_gap_us == 0)
        s->fault_gap_us = 20 * SIM_MS;
    /* Without a quorum outcomes stay unknown, and the checker can bear only so many of them. */
    if (has_consensus(s)) {
        s->clients = QUO_MIN(s->clients, 4u);
        s->ops = QUO_MIN(s->ops, 100u);
    }
    /* So slow that they vote again while clients go on. */
    if (sim_chance(&rng, 400)) {
        s->think_max_us = (uint32_t)sim_between(&rng, 500 * SIM_MS, 2 * SIM_S);
        s->fault_gap_us = (uint32_t)sim_between(&rng, 200 * SIM_MS, SIM_S);
    }
    /* Whose clock is an hour ahead then may have promised as much, and is healed when that is over.
     */
    if (!has_consensus(s) || !s->node_clocks)
        s->weight_fault[SIM_FAULT_DAMAGED] = (uint32_t)sim_below(&rng, 10);
}

/* Whether nodes remember records: all there are, or so few that they go and come. Likewise. */
static void draw_cache(uint64_t seed, struct sim_swarm *s)
{
    static const uint32_t bytes[] = {QUO_STORE_CACHED_BYTES_MIN, 65536};
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x63616368);
    s->cache_bytes = sim_chance(&rng, 500) ? bytes[sim_below(&rng, QUO_COUNT(bytes))] : 0;
}

/* Whether records have room for so few operations with a key that most of them come to be noted.
 * Likewise. */
static void draw_notes(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x6e6f7465);
    s->keyed_max = QUO_RING_KEYED_WANTED;
    /* Rarely where deletes are collected, which forgets operations as well. */
    if (has_consensus(s) && sim_chance(&rng, s->grace_ms > 0 ? 100 : 500))
        s->keyed_max = (uint32_t)sim_between(&rng, 1, 6);
}

/* Clients that go on from what they have seen and written, whatever proxy they come to. */
static void draw_sessions(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x73657373);
    if (!sim_chance(&rng, 250))
        return;
    s->sessions = (uint32_t)sim_between(&rng, 1, s->clients);
    s->weight_level[QUO_LEVEL_SESSION] = (uint32_t)sim_between(&rng, 3, 12);
    s->weight_level[QUO_LEVEL_EVENTUAL] = QUO_MAX(s->weight_level[QUO_LEVEL_EVENTUAL], 3u);
}

/* Nodes that come to the cluster and leave it while all else goes on. Likewise. */
static void draw_moves(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x6d6f7665);
    if (!s->move)
        return;
    s->mesh = true;
    s->nodes = QUO_MAX(s->nodes, s->n + 1u);
    s->spares = (uint32_t)sim_between(&rng, 1, s->nodes - QUO_MAX(s->n, 1u));
    s->move_us = (uint32_t)sim_between(&rng, 2 * SIM_MS, 50 * SIM_MS);
    s->plan_us = (uint32_t)sim_between(&rng, 20 * SIM_MS, SIM_S);
    s->cancel_permille = sim_chance(&rng, 500) ? (uint32_t)sim_below(&rng, 500) : 0;
    s->mover_dies_permille = sim_chance(&rng, 400) ? (uint32_t)sim_below(&rng, 300) : 0;
}

/* Nodes that fail together, in some seeds from the first map on, in others since a plan says so.
 * Likewise. */
static void draw_zones(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x7a6f6e65);
    if (!s->move || !sim_chance(&rng, 500))
        return;
    if (s->zones == 0)
        s->zones = (uint32_t)sim_between(&rng, 1, 4);
    s->is_told_zones = sim_chance(&rng, 500);
    if (s->fault_gap_us > 0)
        s->weight_fault[SIM_FAULT_ZONE] = (uint32_t)sim_between(&rng, 1, 5);
}

/* Proxies are in zones, so that sessions rely on the homes of their keys. Mostly all are in one,
 * since a token starts anew in another. This has its own random numbers too. */
static void draw_homes(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x686f6d65);
    if (s->sessions == 0 || s->trips_us[0] != 0 || (s->move && s->zones == 0) ||
        !sim_chance(&rng, has_consensus(s) ? 200 : 600))
        return;
    s->home_zones = sim_chance(&rng, 600) ? 1 : 2;
    s->fixed_zones = s->move ? 0 : (uint32_t)sim_between(&rng, 2, 4);
}

/* Plans that change how many replicas partitions have. Likewise. */
static void draw_resizes(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x7265706c);
    s->resizes = s->move && s->n < s->nodes && sim_chance(&rng, 500);
    s->grows = s->resizes && s->rs == s->n / 2 + 1 && s->ws == s->rs && sim_chance(&rng, 700);
    /* A growth needs every node, and takes several steps. */
    if (s->grows)
        s->spares = QUO_MIN(s->spares, s->nodes - s->n - 1);
}

/* This has a random stream of its own, and comes last in a run, so it changes nothing else. */
static void draw_name_reuse(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x6e616d65);
    s->reuses_name = sim_chance(&rng, 80);
    s->changes_max = s->reuses_name ? 200 : 0;
}

/* Clients that wait for a change: mostly for about as long as others take to make one, so that it
 * comes before, between and after their reads. Likewise. */
static void draw_waits(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x77616974);
    if (!sim_chance(&rng, 125))
        return;
    s->wait_permille = (uint32_t)sim_between(&rng, 200, 900);
    s->wait_max_ms = sim_chance(&rng, 700) ? (uint32_t)sim_between(&rng, 5, 100) : 2000;
    /* At its end a wait has to find room for one more read. */
    s->ops_max = 256;
}

/* Clients that take less than they ask for. Likewise. */
static void draw_fallbacks(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x656c7365);
    if (sim_chance(&rng, 200))
        s->fallback_permille = (uint32_t)sim_between(&rng, 200, 1000);
}

/* Clients that are content with what was true a moment ago. Likewise. */
static void draw_bounds(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x626f756e);
    if (sim_chance(&rng, 200))
        s->bounded_permille = (uint32_t)sim_between(&rng, 200, 700);
}

/* Clients of collections: most of their reads wait for a change. Likewise. */
static void draw_collections(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x636f6c6c);
    if (s->kind != QUO_KIND_CRDT || !sim_chance(&rng, 250))
        return;
    s->collection_ops = (uint32_t)sim_between(&rng, 20, 80);
    s->collection_wait_ms = sim_chance(&rng, 700) ? (uint32_t)sim_between(&rng, 5, 100) : 2000;
    s->ops_max = 256;
    /* A removal is as old as what it removes, and no node may have forgotten deletes of then. */
    s->grace_ms = 0;
}

/* Others of them delete and trim, and slots have room for few keys. Likewise. */
static void draw_deletions(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x7472696d);
    if (s->kind != QUO_KIND_CRDT || s->collection_ops > 0 || !sim_chance(&rng, 300))
        return;
    s->deletes_collections = true;
    s->collection_ops = (uint32_t)sim_between(&rng, 20, 100);
    s->collection_wait_ms = (uint32_t)sim_between(&rng, 5, 100);
    s->keyed_max = (uint32_t)sim_between(&rng, 1, 4);
    s->ops_max = 256;
    s->grace_ms = 0;
}

/* Clients of accounts, who mostly share few of them. Likewise. */
static void draw_transfers(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x6d6f6e65);
    if (s->kind != QUO_KIND_CAS || !sim_chance(&rng, 250))
        return;
    s->transfer_ops = (uint32_t)sim_between(&rng, 30, 120);
    s->accounts = (uint32_t)sim_between(&rng, 2, 4);
    if (sim_chance(&rng, 400)) {
        s->accounts = (uint32_t)sim_between(&rng, 5, SIM_ACCOUNTS_MAX);
        s->has_hot_account = sim_chance(&rng, 700);
    }
    s->ops_max = 256;
    /* Decisions are remembered for as long as deletes. */
    s->grace_ms = 0;
}

/* Clients who read several keys, also by a generator of their own. */
static void draw_views(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x76696577);
    if (sim_chance(&rng, s->accounts > 0 ? 600 : 80))
        s->view_us = (s->think_max_us + s->latency_max_us) * (uint32_t)sim_between(&rng, 1, 8);
}

/* Keys that are left half-way at the end. Where nodes move they keep their stores until then.
 * Likewise. */
static void draw_idle(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x69646c65);
    s->idle = has_consensus(s) && s->ws >= 2 && sim_chance(&rng, s->boots || s->move ? 500 : 100);
    if (!s->idle || s->boots)
        return;
    s->boots = s->mesh = true;
    s->exchange_every_ms = (uint32_t)sim_between(&rng, 20, 1000);
    s->forgotten_ms = s->timeout_max_ms + 3000 + QUO_WARM_IDLE_MS;
}

/* All clients write one key without a pause, mostly through one proxy, which bundles their writes.
 * Likewise. */
static void draw_crowd(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x63726f77);
    if (!has_consensus(s) || s->boots || s->transfer_ops > 0 || !sim_chance(&rng, 300))
        return;
    s->crowd_permille = (uint32_t)sim_between(&rng, 200, 900);
    s->clients = SIM_CLIENTS_MAX;
    s->keys = 1;
    s->counters = QUO_MIN(s->counters, 1u);
    s->think_max_us = s->latency_min_us;
    s->weight_get = 2;
    s->ops = (uint32_t)sim_between(&rng, 100, 200);
    s->numeric_permille /= 4;
    s->fallback_permille /= 8;
    if (s->kind == QUO_KIND_MIXED && sim_chance(&rng, 500))
        s->weight_level[QUO_LEVEL_EVENTUAL] = s->sessions > 0;
}

/* Nodes can take so little that requests wait in their queues, overtake each other and are refused.
 * This has its own random numbers too. */
static void draw_overload(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x6f766572);
    s->limits = quo_overload_limits_for_threads(4);
    s->is_overloaded = sim_chance(&rng, 120);
    if (!s->is_overloaded)
        return;
    s->limits.gathered_writes = (uint32_t)sim_between(&rng, 1, 3);
    s->limits.loads = (uint32_t)sim_between(&rng, 1, 2);
    s->limits.scans = 1;
    s->limits.guaranteed = (uint32_t)sim_between(&rng, 500, 20000);
    s->limits.wait_ms = (uint32_t)sim_between(&rng, 1, 60);
    s->limits.bulk.above = (uint32_t)sim_between(&rng, 40, 160);
    s->limits.bulk.bulky_bytes = (uint32_t)sim_between(&rng, 1, 60);
    s->limits.bulk.unnoticed_rate = (uint32_t)sim_between(&rng, 300, 3000);
    s->limits.small_answer = (uint32_t)sim_between(&rng, 0, 100);
    if (sim_chance(&rng, 700))
        s->limits.unsent_bytes = (uint32_t)sim_between(&rng, 1, 8);
}

/* A follower of changes and a chain of backups, more often where there is much to go wrong. This
 * has a random stream of its own too. */
static void draw_followers(uint64_t seed, struct sim_swarm *s)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, seed ^ 0x666f6c6c);
    if (!sim_chance(&rng, s->boots || s->accounts > 0 || s->collection_ops > 0 ? 200 : 80))
        return;
    s->follow_us = (s->think_max_us + s->latency_max_us) * (uint32_t)sim_between(&rng, 1, 3);
    s->changes_max = sim_chance(&rng, 200) ? (uint32_t)sim_between(&rng, 4, 30) : 200;
    s->ops_max = 256;
    s->mesh |= sim_chance(&rng, 700);
    if (s->mesh)
        s->exchange_pause_ms = (uint32_t)sim_between(&rng, 1, 20);
    /* The feed may miss a delete whose clock is slow by a quarter of the grace period. */
    if (s->grace_ms > 0)
        s->skew_ms = s->drift_ppm = s->weight_fault[SIM_FAULT_CLOCK] = 0;
}

static enum quo_kind kind_of(uint64_t seed)
{
    static const enum quo_kind kinds[] = {QUO_KIND_LWW, QUO_KIND_CAS,   QUO_KIND_MIXED,
                                          QUO_KIND_LWW, QUO_KIND_CAS,   QUO_KIND_MIXED,
                                          QUO_KIND_CAS, QUO_KIND_MIXED, QUO_KIND_CRDT};
    return kinds[seed % QUO_COUNT(kinds)];
}

struct sim_swarm sim_swarm_draw(uint64_t seed, enum quo_kind kind)
{
    if (kind == SIM_KIND_INCIDENTS)
        return sim_incidents_draw(seed);
    if (kind == SIM_KIND_CLOSINGS)
        return sim_closings_draw(seed);
    if (kind == SIM_KIND_LEDGERS)
        return sim_payments_draw(seed);
    if (kind == SIM_KIND_REPEATS)
        return sim_repeats_draw(seed);
    if (kind == SIM_KIND_SHOPS || kind == SIM_KIND_EVERYTHING)
        return sim_shops_draw(seed, kind == SIM_KIND_EVERYTHING);
    struct sim_rng rng;
    struct sim_swarm s = {
        .kind = kind == 0 ? kind_of(seed) : kind, .retention_s = QUO_RETENTION_MAX_S, .loops = 1};
    sim_rng_seed(&rng, seed ^ 0x73776172);
    draw_shape(&rng, &s);
    draw_network(&rng, &s);
    draw_disks(&rng, &s);
    draw_clients(&rng, &s);
    draw_faults(&rng, &s);
    if (sim_chance(&rng, 200))
        draw_duel(&rng, &s);
    if (has_consensus(&s))
        draw_consensus(&rng, &s);
    draw_places(seed, &s);
    draw_mesh(seed, &s);
    draw_cache(seed, &s);
    draw_notes(seed, &s);
    draw_sessions(seed, &s);
    draw_boots(seed, &s);
    draw_moves(seed, &s);
    draw_zones(seed, &s);
    draw_homes(seed, &s);
    draw_resizes(seed, &s);
    draw_name_reuse(seed, &s);
    draw_waits(seed, &s);
    draw_fallbacks(seed, &s);
    draw_bounds(seed, &s);
    draw_collections(seed, &s);
    draw_deletions(seed, &s);
    draw_idle(seed, &s);
    draw_transfers(seed, &s);
    draw_views(seed, &s);
    draw_returns(seed, &s);
    draw_crowd(seed, &s);
    draw_overload(seed, &s);
    draw_followers(seed, &s);
    s.group_depth = sim_has_key_groups(seed);
    /* Followers know only one timeline. */
    s.merges_timelines = s.collection_ops > 0 && s.follow_us == 0 && seed % 4 == 0;
    return s;
}

void sim_swarm_print(FILE *out, const struct sim_swarm *s)
{
    fprintf(out,
            "%s, %" PRIu32 " nodes, n=%u rs=%u ws=%u, %" PRIu32 " proxies, %" PRIu32
            " partitions, %" PRIu32 " keys, %" PRIu32 " counters, %" PRIu32 " clients, %" PRIu32
            " operations, retention %" PRIu32 " s\n",
            quo_kind_name(s->kind), s->nodes, s->n, s->rs, s->ws, s->proxies, s->partitions,
            s->keys, s->counters, s->clients, s->ops, s->retention_s);
    fprintf(out,
            "latency %" PRIu32 "-%" PRIu32 " us, %s, lost %" PRIu32 "/1000, doubled %" PRIu32
            "/1000, cut %" PRIu32 "/1000, busy %" PRIu32 "/1000, sync %" PRIu32 "-%" PRIu32 " us\n",
            s->latency_min_us, s->latency_max_us, s->datagrams ? "datagrams" : "streams",
            s->loss_permille, s->double_permille, s->cut_permille, s->busy_permille, s->sync_min_us,
            s->sync_max_us);
    fprintf(out, "faults every %" PRIu32 " us:", s->fault_gap_us);
    for (uint32_t kind = 0; kind < SIM_FAULT_KINDS; kind++)
        if (s->fault_gap_us > 0 && s->weight_fault[kind] > 0)
            fprintf(out, " %s", sim_fault_names[kind]);
    fprintf(out, "%s", s->group_depth > 0 ? ", keys are grouped" : "");
    fprintf(out, "%s", s->is_overloaded ? ", nodes are overloaded" : "");
    fprintf(out, "%s", s->seats ? ", proxies reach each other" : "");
    fprintf(out, "%s", s->loops > 1 ? ", with two loops each" : "");
    if (s->mesh)
        fprintf(out, ", nodes compare every %" PRIu32 " ms, with pauses of %" PRIu32 " ms",
                s->exchange_every_ms != 0 ? s->exchange_every_ms : QUO_EXCHANGE_EVERY_MS,
                s->exchange_pause_ms != 0 ? s->exchange_pause_ms : QUO_EXCHANGE_PAUSE_MS);
    if (s->asks_behind)
        fprintf(out, ", say whether they have caught up");
    if (s->grace_ms > 0)
        fprintf(out, ", collect deletes of %" PRIu32 " ms ago every %" PRIu32 " ms", s->grace_ms,
                s->collect_every_ms);
    if (s->boots)
        fprintf(out, ", number their boots");
    if (s->cache_bytes > 0)
        fprintf(out, ", %" PRIu32 " bytes of records in memory", s->cache_bytes);
    if (s->keyed_max < QUO_RING_KEYED_WANTED)
        fprintf(out, ", notes beyond %" PRIu32 " keys", s->keyed_max);
    if (s->sessions > 0)
        fprintf(out, ", %" PRIu32 " sessions%s", s->sessions, s->home_zones > 0 ? " in zones" : "");
    if (s->wait_permille > 0)
        fprintf(out, ", %" PRIu32 "/1000 of reads wait, up to %" PRIu32 " ms", s->wait_permille,
                s->wait_max_ms);
    if (s->fallback_permille > 0)
        fprintf(out, ", %" PRIu32 "/1000 of requests take less", s->fallback_permille);
    if (s->bounded_permille > 0)
        fprintf(out, ", %" PRIu32 "/1000 of reads are bounded", s->bounded_permille);
    if (s->collection_ops > 0)
        fprintf(out, ", %" PRIu32 " operations on %scollections, which wait up to %" PRIu32 " ms",
                s->collection_ops, s->merges_timelines ? "merged " : "", s->collection_wait_ms);
    if (s->transfer_ops > 0)
        fprintf(out, ", %" PRIu32 " operations on %" PRIu32 " accounts%s", s->transfer_ops,
                s->accounts, s->has_hot_account ? ", one of them hot" : "");
    if (s->crowd_permille > 0)
        fprintf(out, ", a crowd at one key");
    if (s->view_us > 0)
        fprintf(out, ", a view every %" PRIu32 " us", s->view_us / 2);
    if (s->follow_us > 0)
        fprintf(out, ", followers of lists of %" PRIu32 " entries", s->changes_max);
    if (s->move)
        fprintf(out, ", %" PRIu32 " of the nodes come later, a plan every %" PRIu32 " us",
                s->spares, s->plan_us);
    if (s->zones > 0)
        fprintf(out, ", %" PRIu32 " zones%s", s->zones, s->is_told_zones ? " later" : "");
    if (s->trips_us[0] != 0)
        fprintf(out, ", %" PRIu32 ", %" PRIu32 " and %" PRIu32 " us apart", s->trips_us[0],
                s->trips_us[1], s->trips_us[2]);
    if (s->resizes)
        fprintf(out, ", plans for more or fewer replicas%s", s->grows ? ", and for growths" : "");
    sim_features_end_line(out, s->features);
}
