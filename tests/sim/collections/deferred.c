/* The last phase of some seeds of kind crdt: one replica of a counter is silent, and additions with
 * an Idempotency-Key must succeed all the same. The replica may still take them without being able
 * to say so. The counter may be deleted, and more than the retention may pass. Every sum is known
 * exactly, and in the end all deferred additions must be folded. Some seeds first carry out a plan,
 * during and after which a busy counter must go on without one replica. */
#include "quorate/slot.h"
#include "tests/sim/collections/counter_client.h"

#define FOLDING_US (200 * SIM_S) /* It may have to wait for comparisons. */

/* Returns the replica that owns the addition's key, if the namespace has n replicas. */
static uint64_t owner_under(const struct quo_entry *entry, uint8_t n)
{
    return quo_slot_choose(quo_get_u64(sim_counter.addition.write.opid.bytes), entry->replicas, n);
}

/* ---- checks ---- */

static void check_repetition(struct sim *sim)
{
    const uint32_t number = (uint32_t)sim_below(&sim_counter.rng, sim_counter.count);
    if (sim_counter_send_addition(sim, number, 0) && sim_counter.is_first_try &&
        !sim_counter.response.change.replayed && sim->swarm.skew_ms == 0)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a repeated addition passes for new");
    if (sim_counter_send_addition(sim, number, 1) && sim_counter.response.refusal != QUO_KEY_REUSED)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a key is taken for another addition");
}

/* ---- the phase ---- */

/* While a second replica is away nothing is folded, but slots go on to forget keys or note them.
 * Without proxies nothing is folded either, but nodes collect their notes. */
static void delay_folding(struct sim *sim, uint32_t silent, uint32_t second)
{
    sim_counter_isolate_node(sim, silent, false, false);
    sim_counter_isolate_node(sim, second, true, false);
    sim_advance(sim, sim->now + 3 * SIM_S);
    sim_counter_add_some(sim, 9);
    sim_counter_check_sum(sim, "before folding");
    for (uint32_t p = 0; p < sim->swarm.proxies; p++)
        sim_counter_restart(sim, sim_proxy(sim, p), 4 * SIM_S);
    sim_counter_isolate_node(sim, second, false, false);
    sim_advance(sim, sim->now + 5 * SIM_S);
}

static void play_outage(struct sim *sim, const struct quo_entry *entry)
{
    const uint64_t place = sim_below(&sim_counter.rng, sim->swarm.n);
    const uint32_t silent = (uint32_t)sim_node_of(sim, entry->replicas[place]);
    const uint32_t second = (uint32_t)sim_node_of(sim, entry->replicas[(place + 1) % sim->swarm.n]);
    /* Only the first 21 additions are small enough to be deferred, and a plan has made four. */
    sim_counter_add_some(sim, sim_below(&sim_counter.rng, sim_counter.count == 0 ? 4 : 3));
    sim_note(sim, "deferred: node%u falls silent", silent);
    sim_counter_isolate_node(sim, silent, true, sim_chance(&sim_counter.rng, 800));
    sim_counter_add_some(sim, 4);
    sim_counter_check_sum(sim, "with a silent replica");
    if (sim_chance(&sim_counter.rng, 400) && sim_counter_demand(sim, DELETE))
        sim_counter.due = 0;
    sim_counter_add_some(sim, sim_below(&sim_counter.rng, 3));
    check_repetition(sim);
    sim_counter_check_sum(sim, "after a repetition");
    if (sim->swarm.retention_s < QUO_RETENTION_DEFAULT_S)
        sim_advance(sim, sim->now + 25 * SIM_S);
    else if (sim_chance(&sim_counter.rng, 600))
        sim_counter_let_days_pass(sim);
    if (sim_chance(&sim_counter.rng, 700))
        delay_folding(sim, silent, second);
    sim_counter_isolate_node(sim, silent, false, false);
    const uint64_t until = sim->now + FOLDING_US;
    for (uint64_t us = 10 * SIM_MS; sim_counter_has_records(sim, entry, true) && !sim_failed(sim);
         us += us / 2) {
        sim_counter_check_sum(sim, "during folding");
        if (sim->now > until)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "deferred additions are never folded");
        sim_advance(sim, sim->now + us);
    }
    sim_counter_check_sum(sim, "after folding");
    sim_counter_add_some(sim, 2);
    sim_counter_check_sum(sim, "at the end");
}

/* An addition of 0 is deferred without reaching its owner. A rival with the same key does reach the
 * owner, whose answer is lost. The rival may count, but not if it was called not applied. */
static void play_rival(struct sim *sim, const struct quo_entry *entry)
{
    const struct quo_response unsent = {.verdict = QUO_VERDICT_UNAVAILABLE,
                                        .outcome = QUO_NOT_APPLIED};
    const struct quo_request last = sim_counter.addition;
    sim_counter_make_addition(sim, 32 + sim_counter.zeros++, 0);
    sim_counter.addition.ns = quo_map_namespace_by_id(sim_counter.proxy->map, NAMESPACE);
    sim_counter.addition.key = last.key;
    sim_counter.addition.consistency = last.consistency;
    sim_counter.addition.may_be_deferred = true;
    const uint32_t owner = (uint32_t)sim_node_of(sim, owner_under(entry, sim->swarm.n));
    sim_counter_isolate_node(sim, owner, true, true);
    sim_counter.is_answered = false;
    sim_counter_on_added(NULL, &unsent);
    sim_process_end_turn(sim_counter.proxy);
    (void)sim_await(sim, &sim_counter.is_answered, 3 * TIMEOUT_MS * SIM_MS);
    sim_counter.addition.write.by = 2;
    sim_counter.addition.write.digest = 1;
    const bool may_count = !sim_counter_demand(sim, ADD) || !sim_counter.is_first_try ||
                           sim_counter.response.outcome != QUO_NOT_APPLIED;
    sim_counter_isolate_node(sim, owner, false, false);
    sim_advance(sim, sim->now + 3 * SIM_S);
    if (sim_counter_demand(sim, READ) && sim_counter.sum != sim_counter.due &&
        !(may_count && sim_counter.sum == sim_counter.due + 2))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "an addition that was not applied counts");
}

/* ---- plans ---- */

/* Adds 0 under `count` keys that belong to the owner, and did so under the former entry too. */
static void keep_busy(struct sim *sim, const struct quo_entry *former, uint8_t former_n,
                      const struct quo_entry *entry, uint64_t owner, uint32_t count)
{
    sim_note(sim, "deferred: node%d gets %u additions", sim_node_of(sim, owner), count);
    while (count > 0 && !sim_failed(sim)) {
        sim_counter_make_addition(sim, 32 + sim_counter.zeros++, 0);
        if (owner_under(former, former_n) == owner && owner_under(entry, sim->swarm.n) == owner)
            count -= sim_counter_demand(sim, ADD);
    }
}

/* Each replica but the owner may be the silent one. A slot holds fewer keys than come meanwhile. */
static void keep_busy_without_replica(struct sim *sim, const struct quo_entry *former,
                                      uint8_t former_n, const struct quo_entry *entry, uint8_t at)
{
    const uint64_t place =
        (at + sim_between(&sim_counter.rng, 1, sim->swarm.n - 1u)) % sim->swarm.n;
    const uint32_t silent = (uint32_t)sim_node_of(sim, entry->replicas[place]);
    sim_counter_isolate_node(sim, silent, true, false);
    keep_busy(sim, former, former_n, entry, entry->replicas[at], QUO_RING_KEYED_MAX + 1);
    sim_counter_isolate_node(sim, silent, false, false);
    sim_advance(sim, sim->now + 3 * SIM_S);
}

/* A key's new owner gets the former owner's slot from the proxies, but not the notes to which the
 * key is moved. It may refuse a repetition, but must not count it. */
static void repeat_without_notes(struct sim *sim, const struct quo_entry *former, uint8_t former_n,
                                 const struct quo_entry *entry, uint32_t number)
{
    sim_counter_make_addition(sim, number, 0);
    const uint64_t before = owner_under(former, former_n), now = owner_under(entry, sim->swarm.n);
    if (before == now || !quo_entry_has_replica_in_first_n(entry, before, sim->swarm.n))
        return;
    /* The two have to be found equal first, which a new key of theirs brings about. */
    do
        sim_counter_make_addition(sim, 32 + sim_counter.zeros++, 0);
    while (owner_under(former, former_n) != before || owner_under(entry, sim->swarm.n) != now);
    (void)sim_counter_demand(sim, ADD);
    sim_counter_cut_from_nodes(sim, (uint32_t)sim_node_of(sim, now), true);
    keep_busy(sim, former, former_n, entry, before, 20);
    sim_counter_make_addition(sim, number, 0);
    sim_counter.is_answered = false;
    if (sim_counter_submit(ADD) == QUO_OK) {
        sim_process_end_turn(sim_counter.proxy);
        (void)sim_await(sim, &sim_counter.is_answered, 3 * TIMEOUT_MS * SIM_MS);
    }
    sim_counter_cut_from_nodes(sim, (uint32_t)sim_node_of(sim, now), false);
    sim_advance(sim, sim->now + 3 * SIM_S);
    (void)sim_counter_send_addition(sim, number, 0);
}

/* Returns whether the counter has kept its replicas. Then the plan must make no difference. */
static bool play_plan(struct sim *sim, uint32_t partition)
{
    const struct quo_entry former = *sim_map_entry(sim, partition);
    const uint8_t former_n = sim->swarm.n;
    const uint64_t until = sim->now + 2 * SIM_S;
    sim_counter_add_some(sim, 4);
    sim_operator_plans(sim);
    while (sim_map_entry(sim, partition)->epoch == former.epoch && sim_advance_one(sim, until))
        continue;
    if (sim_map_entry(sim, partition)->state == QUO_ENTRY_JOINT &&
        sim_chance(&sim_counter.rng, 300))
        keep_busy_without_replica(sim, &former, former_n, &former, 0);
    sim_move_await(sim);
    const struct quo_entry entry = *sim_map_entry(sim, partition);
    if (sim->swarm.n == former_n &&
        memcmp(former.replicas, entry.replicas, former_n * sizeof *entry.replicas) == 0)
        return true;
    for (uint32_t number = 0; number < sim_counter.count; number++)
        repeat_without_notes(sim, &former, former_n, &entry, number);
    uint8_t at = 0;
    while (!quo_entry_has_replica_in_first_n(&former, entry.replicas[at], former_n))
        at++;
    /* After several moves a key's former owner is unknown, so the first new key needs all replicas
     * [J6]. */
    uint32_t moves = 0;
    for (int i = 0; i < QUO_MIN(former.n, entry.n); i++)
        moves += former.replicas[i] != entry.replicas[i];
    if (moves > 1)
        keep_busy(sim, &former, former_n, &entry, entry.replicas[at], 1);
    keep_busy_without_replica(sim, &former, former_n, &entry, at);
    sim_counter_check_sum(sim, "after a plan");
    return false;
}

void sim_deferred_play(struct sim *sim)
{
    const struct sim_swarm swarm = sim->swarm;
    const uint32_t id = quo_collection_ns(NAMESPACE, QUO_COLLECTION_COUNTER);
    memset(&sim_counter, 0, sizeof sim_counter);
    sim_rng_seed(&sim_counter.rng, sim->seed ^ 0x64656665);
    if (sim_failed(sim) || swarm.kind != QUO_KIND_CRDT || !swarm.mesh || swarm.boots ||
        swarm.reuses_name || QUO_MAX(swarm.rs, swarm.ws) >= swarm.n || swarm.grace_ms != 0 ||
        swarm.latency_max_us > 20 * SIM_MS || sim_has_lost_disk(sim))
        return;
    const uint32_t partition =
        quo_map_partition(sim->all, id, quo_slice(PREFIX, sizeof PREFIX - 1));
    /* The oracle knows only the keys of the other clients. */
    sim->is_oracle_off = true;
    sim_advance(sim, sim->now + 100 * SIM_MS);
    sim->swarm.keyed_max = (uint32_t)sim_between(&sim_counter.rng, 1, 3);
    sim->swarm.collect_every_ms = 500;
    sim->swarm.ops_max = 256;
    sim->swarm.retention_s = sim_chance(&sim_counter.rng, 300) ? 1 : QUO_RETENTION_DEFAULT_S;
    for (uint32_t i = 0; i < sim->map_count; i++)
        sim->maps[i]->map.namespaces[0].retention_s = sim->swarm.retention_s;
    /* Nothing is deferred for one retention after a move. */
    sim_counter_let_days_pass(sim);
    if (!swarm.move || sim->swarm.retention_s == 1 || sim_chance(&sim_counter.rng, 300) ||
        play_plan(sim, partition)) {
        play_outage(sim, sim_map_entry(sim, partition));
        if (!sim_failed(sim))
            play_rival(sim, sim_map_entry(sim, partition));
    }
    if (!sim_failed(sim) && sim_chance(&sim_counter.rng, 300))
        sim_erasure_play(sim, partition);
    sim->swarm = swarm;
}
