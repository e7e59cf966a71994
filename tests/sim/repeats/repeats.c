/* The course of a world of repetitions: periods of work, between which seconds or days pass. At the
 * end, whatever nobody may repeat any more has to leave the disks. */
#include "tests/sim/repeats/repeats.h"

#include "tests/sim/shops/shops.h"

#define PERIODS 5u
#define COLLECT_EVERY_MS 1000u
#define COLLECTED_US (4 * SIM_S) /* Most partitions have been collected by then. */
#define PATIENCE_US (200 * SIM_S)
#define SLACK_MS 600000u /* Deletes may stay this much longer than they must. */

/* Network, disks and faults are those of the shops. Settings range over all that is permitted. */
struct sim_swarm sim_repeats_draw(uint64_t seed)
{
    static const uint32_t retentions_s[] = {120, 600, 600, 600, 7200, 86400, 604800};
    struct sim_swarm s = sim_shops_draw(seed, true);
    struct sim_rng rng;

    sim_rng_seed(&rng, seed ^ 0x72657065);
    s.features = s.changes_max = 0;
    s.repeats = true;
    s.grows = s.resizes = sim_chance(&rng, 200);
    s.retention_s = retentions_s[sim_below(&rng, QUO_COUNT(retentions_s))];
    s.grace_ms = QUO_MAX(3 * REPEAT_HOUR_MS, 2000 * s.retention_s) + 1;
    if (sim_chance(&rng, 500))
        s.grace_ms = QUO_MAX(s.grace_ms, REPEAT_DAY_MS);
    s.collect_every_ms = COLLECT_EVERY_MS;
    s.skew_ms = sim_chance(&rng, 300) ? 1000 : s.skew_ms;
    return s;
}

static void skip_time(struct sim *sim, uint64_t ms)
{
    sim_note(sim, "repeats: %llu ms pass", (unsigned long long)ms);
    sim->skipped_ms += ms;
    for (uint32_t i = 0; i < SIM_PROCESSES_MAX; i++)
        sim->processes[i].wall_offset_ms =
            (int64_t)sim_below(&sim->rng, 2 * sim->swarm.skew_ms + 1) - sim->swarm.skew_ms;
    shop_restart_processes(sim, true);
    sim_advance(sim, sim->now + COLLECTED_US);
}

/* Half of the pauses end just before a write may be forgotten. */
static uint64_t draw_pause_ms(struct sim *sim)
{
    const uint64_t left_ms = repeat_aim_at_write(sim);
    const uint64_t work_ms = COLLECTED_US / SIM_MS + sim_between(&sim->rng, 1000, 20000);

    if (sim_chance(&sim->rng, 500))
        return left_ms - QUO_MIN(left_ms, work_ms);
    return sim_below(&sim->rng, (left_ms >> sim_below(&sim->rng, 7)) + 1);
}

static uint32_t draw_write_count(struct sim *sim)
{
    return (uint32_t)sim_below(&sim->rng, sim_chance(&sim->rng, 300) ? 4 : 80);
}

/* Healing has cleared the network's error rates, so they are taken from the world as it was drawn.
 */
static void resume_faults(struct sim *sim, const struct sim_swarm *drawn)
{
    sim->healing = false;
    sim->swarm.loss_permille = drawn->loss_permille;
    sim->swarm.double_permille = drawn->double_permille;
    sim->swarm.cut_permille = drawn->cut_permille;
    sim->swarm.busy_permille = drawn->busy_permille;
    sim_at(sim, sim->now, SIM_EVENT_FAULT, NULL, 0, NULL);
}

static void play_period(struct sim *sim, const struct sim_swarm *drawn, bool is_busy)
{
    if (is_busy)
        repeat_write_new(sim, 2000);
    if (sim_chance(&sim->rng, 250))
        sim_operator_plans(sim);
    if (sim_chance(&sim->rng, 300))
        resume_faults(sim, drawn);
    for (uint32_t i = 0; i < 2; i++) {
        repeat_write_new(sim, draw_write_count(sim) / 2);
        repeat_write_again(sim, 16);
    }
    if (!sim->healing)
        sim_nemesis_heal_all(sim);
    sim_move_await(sim);
    repeat_audit(sim);
}

static bool is_member(const struct sim *sim, uint32_t node)
{
    const int at = quo_map_node(sim_map_newest(sim), sim->all->nodes[node].replica);

    return at >= 0 && !sim_map_newest(sim)->nodes[at].leaving;
}

/* Returns a node of the cluster that is not among these replicas, or NULL. */
static struct sim_process *find_bystander(struct sim *sim, const struct quo_entry *entry)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (is_member(sim, n) &&
            !quo_entry_has_replica_in_first_n(entry, sim->all->nodes[n].replica, entry->n))
            return sim_node(sim, n);
    return NULL;
}

/* A node that is away must not keep back a delete that has nothing to do with it or with batches.
 */
static void demand_collection_beside_absent_node(struct sim *sim)
{
    const struct quo_slice key = repeat_delete_key(sim);
    const uint32_t partition = quo_map_partition(sim->all, REPEAT_MIXED, key);
    const struct quo_entry *entry = sim_map_entry(sim, partition);
    const struct sim_disk *disk = &sim->disks[sim_node_of(sim, entry->replicas[0])];
    struct sim_process *bystander = find_bystander(sim, entry);

    if (bystander == NULL || sim_failed(sim))
        return;
    sim_process_stop(bystander);
    skip_time(sim, (uint64_t)sim->swarm.grace_ms + SLACK_MS);
    const uint64_t until = sim->now + PATIENCE_US;
    while (sim_disk_record(disk, partition, REPEAT_MIXED, key).len > 0 && !sim_failed(sim)) {
        if (sim->now > until)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a delete waits for an unrelated node");
        sim_advance(sim, sim->now + SIM_S);
    }
    sim_process_start(bystander, sim->map_count);
    sim_advance(sim, sim->now + COLLECTED_US);
    repeat_write_again(sim, 16);
}

/* A replica that has left a partition keeps its data for an hour, so that does not count. */
static bool has_note(const struct sim *sim, uint32_t node)
{
    const struct sim_disk *disk = &sim->disks[node];

    for (const struct sim_cell *cell = disk->cells; cell < disk->cells + disk->cell_count; cell++)
        if (cell->family == QUO_FAMILY_DATA && cell->visible != NULL &&
            quo_get_u32(cell->key->bytes + 2) ==
                quo_collection_ns(REPEAT_CAS, QUO_COLLECTION_NOTES) &&
            quo_entry_has_replica_in_first_n(sim_map_entry(sim, quo_get_u16(cell->key->bytes)),
                                             sim->all->nodes[node].replica, sim->swarm.n))
            return true;
    return false;
}

static void demand_collection_of_notes(struct sim *sim)
{
    skip_time(sim, (uint64_t)QUO_MAX(sim->swarm.grace_ms, REPEAT_DAY_MS) + SLACK_MS);
    const uint64_t until = sim->now + PATIENCE_US;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        while (has_note(sim, n) && !sim_failed(sim)) {
            if (sim->now > until)
                sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "node%u keeps a note for ever", n);
            sim_advance(sim, sim->now + SIM_S);
        }
    }
}

void sim_repeats_play(struct sim *sim)
{
    const struct sim_swarm drawn = sim->swarm;
    const uint64_t busy_period = sim_below(&sim->rng, 20 * PERIODS);

    sim->is_oracle_off = true;
    sim_nemesis_heal_all(sim);
    sim_slow_movers(sim, 1);
    repeat_writes_reset();
    sim_advance(sim, sim->now + SIM_S);
    for (uint32_t period = 0; period < PERIODS && !sim_failed(sim); period++) {
        if (period > 0)
            skip_time(sim, draw_pause_ms(sim));
        play_period(sim, &drawn, period == busy_period);
    }
    demand_collection_beside_absent_node(sim);
    demand_collection_of_notes(sim);
    repeat_audit(sim);
}
