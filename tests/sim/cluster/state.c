/* The cluster's state, as an outside service would keep it (cluster_state.h), and the proxies'
 * updates and movers, which meet only there. A change may take effect late or never, and its proxy
 * may die before it has told any node. */
#include <stdlib.h>

#include "tests/sim/sim.h"

#define LOST_PERMILLE 30u

static struct sim_process *owner_of(struct quo_cluster_state *state)
{
    return QUO_CONTAINER_OF(state, struct sim_process, state);
}

/* ---- the values ---- */

static struct quo_state_answer read_value(const struct sim *sim, enum quo_state_key key)
{
    if (key == QUO_STATE_MAP)
        return (struct quo_state_answer){
            QUO_STATE_DONE, {sim->map_count, 1}, sim->maps[sim->map_count - 1]->text};
    return (struct quo_state_answer){QUO_STATE_DONE,
                                     {sim->mover_changes, 1},
                                     quo_slice_of(sim->has_mover ? "somebody" : "nobody")};
}

static void publish_step(struct sim *sim, struct quo_map_snapshot *next)
{
    static const char *const states[] = {"?", "rests", "moves", "moves without who is gone"};
    sim_zone_judge_step(sim, sim_map_newest(sim), &next->map);
    sim_growth_judge_step(sim, sim_map_newest(sim), &next->map);
    sim_map_publish(sim, next);
    sim_share_hurry(sim);
    for (uint32_t i = 0; i < sim->swarm.partitions; i++) {
        const struct quo_entry *entry = sim_map_entry(sim, i);
        if (entry->epoch == sim->map_count)
            sim_note(sim, "partition %u %s", i, states[entry->state]);
    }
}

void sim_state_publish_late(struct sim *sim, struct quo_map_snapshot *next)
{
    if (next->map.epoch == sim->map_count + 1)
        publish_step(sim, next);
}

static struct quo_state_answer change_value(struct sim *sim, enum quo_state_key key,
                                            struct quo_version version, struct quo_slice bytes)
{
    if (!quo_version_equal(version, read_value(sim, key).version))
        return (struct quo_state_answer){.result = QUO_STATE_CHANGED};
    if (key == QUO_STATE_MAP) {
        publish_step(sim, sim_map_parse(sim, bytes));
    } else {
        sim->mover_changes++;
        sim->has_mover = !quo_slice_equal(bytes, quo_slice_of("nobody"));
    }
    return read_value(sim, key);
}

/* ---- the port ---- */

static bool is_lost(struct sim *sim)
{
    return !sim->manual && !sim->healing && sim_chance(&sim->rng, LOST_PERMILLE);
}

static void answer_later(struct sim_process *p, struct sim_state_call call)
{
    struct sim *sim = sim_world;
    for (uint32_t i = 0; i < QUO_COUNT(p->calls); i++) {
        if (p->calls[i].done != NULL)
            continue;
        p->calls[i] = call;
        sim_at(sim, sim->now + 1 + sim_below(&sim->rng, sim->swarm.move_us / 20 + 1),
               SIM_EVENT_STATE, p, i, NULL);
        return;
    }
    call.done(call.context, &call.answer);
}

void sim_state_answer(struct sim_process *p, uint32_t index)
{
    const struct sim_state_call call = p->calls[index];
    p->calls[index].done = NULL;
    call.done(call.context, &call.answer);
}

static void get_value(struct quo_cluster_state *state, enum quo_state_key key, quo_state_fn *done,
                      void *context)
{
    const struct quo_state_answer away = {.result = QUO_STATE_AWAY};
    answer_later(owner_of(state),
                 (struct sim_state_call){done, context,
                                         is_lost(sim_world) ? away : read_value(sim_world, key)});
}

static void swap_value(struct quo_cluster_state *state, enum quo_state_key key,
                       struct quo_version version, struct quo_slice bytes, quo_state_fn *done,
                       void *context)
{
    struct sim *sim = sim_world;
    struct sim_state_call call = {done, context, {.result = QUO_STATE_UNKNOWN}};
    if (!is_lost(sim))
        call.answer = change_value(sim, key, version, bytes);
    else if (key == QUO_STATE_MAP && sim_chance(&sim->rng, 700))
        sim_at(sim, sim->now + sim_below(&sim->rng, sim->swarm.move_us), SIM_EVENT_CAS, NULL, 0,
               sim_map_parse(sim, bytes));
    if (key == QUO_STATE_MAP && !sim->healing &&
        sim_chance(&sim->rng, sim->swarm.mover_dies_permille))
        sim_at(sim, sim->now + sim_below(&sim->rng, sim->swarm.move_us / 4 + 1), SIM_EVENT_KILL,
               owner_of(state), 0, NULL);
    answer_later(owner_of(state), call);
}

/* ---- updates and movers ---- */

/* One mover has a proxy to itself, and another one shares it with clients. */
static bool has_mover(const struct sim_process *p)
{
    return !p->is_node && sim_world->swarm.move &&
           (p->number == SIM_MOVER || (p->number == 0 && !sim_world->manual));
}

void sim_state_start(struct sim_process *p)
{
    static const struct quo_cluster_state_ops ops = {.get = get_value, .cas = swap_value};
    p->state = (struct quo_cluster_state){.ops = &ops, .service = "the simulator"};
    p->updates = (struct quo_updates){.env = &p->paced_env,
                                      .service = p->service,
                                      .state = &p->state,
                                      .map = p->map,
                                      .newest = &p->newest};
    memset(p->calls, 0, sizeof p->calls);
    if (!has_mover(p))
        return;
    p->mover = calloc(1, sizeof *p->mover);
    QUO_REQUIRE(p->mover != NULL);
    p->mover->updates = &p->updates;
}

void sim_state_stop(struct sim_process *p)
{
    quo_updates_free(&p->updates);
    if (p->mover != NULL)
        quo_inquiry_free(&p->mover->inquiry);
    free(p->mover);
    p->mover = NULL;
}

static void ignore_update(void *context, enum quo_update_result result, uint32_t epoch)
{
    (void)context, (void)result, (void)epoch;
}

void sim_state_announce(struct sim_process *p)
{
    if (!p->alive || p->frozen)
        return;
    quo_update_send_map_to_nodes(&p->updates, ignore_update, NULL);
    sim_process_end_turn(p);
}
