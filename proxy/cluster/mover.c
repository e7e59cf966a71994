#include "proxy/cluster/mover.h"

#include <inttypes.h>
#include <stdio.h>

#include "proxy/cluster/rules/closing.h"
#include "proxy/cluster/rules/partition.h"
#include "quorate/log.h"

#define IDLE_US 500000u    /* The interval between checks for a plan. */
#define KEPT_US 10000000u  /* The interval between checks for a newer stored map. */
#define STEP_US 50000u     /* The pause after a step, before nodes are asked again. */
#define WAIT_US 200000u    /* The pause when there was no step to take. */
#define SETTLE_US 2500000u /* The time until all proxies know newly added nodes. */
/* A node that has never answered this mover counts as silent this soon: it was already down. */
#define AWAY_US 4000000u
/* A closing that has written nothing records no time, and keeps its prefix for this long. */
#define OPENED_US 600000000u
#define NOBODY "nobody"

static uint64_t monotonic_us(const struct quo_mover *mover)
{
    return quo_mono_us(mover->updates->env);
}

static void pause_mover(struct quo_mover *mover, uint64_t us)
{
    mover->is_busy = false;
    mover->next_us = monotonic_us(mover) + us;
}

/* Steps */

/* A node that is not yet in this proxy's own map has not been asked, so it is not silent. Otherwise
 * this mover would take back every move to it that another mover begins. */
static void mark_silent_nodes(struct quo_mover *mover, const struct quo_map *newest)
{
    const uint64_t now_us = monotonic_us(mover);

    for (uint32_t i = 0; i < newest->node_count; i++) {
        const int own = quo_map_node(mover->updates->map, newest->nodes[i].replica);
        const uint64_t heard_us = own >= 0 ? mover->heard_us[own] : 0;
        mover->reports.nodes[i].silent =
            own >= 0 && !mover->reports.nodes[i].answers &&
            (heard_us != 0 ? now_us - heard_us >= QUO_MOVE_SILENT_MS * UINT64_C(1000)
                           : now_us - mover->began_us >= AWAY_US);
    }
}

static bool holds_any_partition(const struct quo_map *map, uint64_t replica)
{
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (quo_entry_has_replica(&map->entries[i], replica))
            return true;
    }
    return false;
}

/* Removes the nodes that joined with a cancelled plan and received nothing. */
static bool remove_empty_leaving_nodes(const struct quo_mover *mover, const struct quo_map *map,
                                       struct quo_map *next)
{
    uint32_t count = 0;

    quo_map_copy(next, map);
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (!quo_move_may_node_leave(map, &mover->reports, i) ||
            holds_any_partition(map, map->nodes[i].replica))
            next->nodes[count++] = map->nodes[i];
    }
    next->node_count = count;
    next->epoch++;
    return count < map->node_count;
}

static bool decide_next_map(void *context, const struct quo_map *map, struct quo_map *next)
{
    struct quo_mover *mover = context;

    quo_inquiry_make_move_reports(&mover->inquiry, map, &mover->reports);
    mark_silent_nodes(mover, map);
    switch (quo_move_compute_next_map(map, &mover->reports, next)) {
    case QUO_MOVE_PUBLISH:
        /* The next growth would stop proxies that have not heard of this one's end [K10]. */
        if (map->entries[0].growth.from != 0 && next->entries[0].growth.ns != 0 &&
            next->entries[0].growth.from == 0)
            mover->began_us = monotonic_us(mover);
        return quo_move_is_step_due(map, next, monotonic_us(mover) - mover->stepped_us);
    case QUO_MOVE_WAIT:
        return false;
    case QUO_MOVE_DONE:
        return remove_empty_leaving_nodes(mover, map, next);
    }
    QUO_UNREACHABLE();
}

static void on_map_update_done(void *context, enum quo_update_result result, uint32_t epoch)
{
    struct quo_mover *mover = context;

    (void)epoch;
    if (result == QUO_UPDATE_DONE)
        mover->stepped_us = monotonic_us(mover);
    pause_mover(mover, result == QUO_UPDATE_DONE ? STEP_US : WAIT_US);
}

static void on_move_progress_reported(void *context)
{
    struct quo_mover *mover = context;
    const uint64_t now_us = monotonic_us(mover);

    for (uint32_t i = 0; i < mover->updates->map->node_count; i++) {
        if (mover->inquiry.nodes[i].answers)
            mover->heard_us[i] = now_us;
    }
    if (now_us - mover->began_us < SETTLE_US)
        pause_mover(mover, WAIT_US);
    else
        quo_update_begin(mover->updates, decide_next_map, on_map_update_done, mover);
}

static void ask_nodes_for_progress(struct quo_mover *mover)
{
    quo_inquiry_ask_about_moves(&mover->inquiry, mover->updates->service, mover->updates->map,
                                on_move_progress_reported, mover);
}

/* Choosing the proxy that drives the plan */

static void write_mover_lease(struct quo_mover *mover, const char *name, quo_state_fn *done)
{
    struct quo_cluster_state *state = mover->updates->state;

    state->ops->cas(state, QUO_STATE_MOVER, mover->seen, quo_slice_of(name), done, mover);
}

static void become_active_mover(struct quo_mover *mover, uint64_t now_us)
{
    if (mover->drives)
        return;
    quo_log(QUO_LOG_INFO, "plan.carried_out", "plan=%" PRIu32, mover->updates->map->plan.id);
    memset(mover->heard_us, 0, sizeof mover->heard_us);
    mover->began_us = now_us;
    mover->drives = true;
}

/* The counter that shows which mover is active cannot be read. Its partition may itself be waiting
 * for a move, while the map can still be changed. So after a while every proxy acts as a mover. */
static void run_mover_without_lease(struct quo_mover *mover, uint64_t now_us)
{
    if (mover->away_us == 0)
        mover->away_us = now_us;
    if (now_us - mover->away_us < QUO_MOVER_SILENT_US) {
        mover->drives = false;
        pause_mover(mover, IDLE_US);
        return;
    }
    become_active_mover(mover, now_us);
    mover->raised_us = now_us;
    ask_nodes_for_progress(mover);
}

static void on_lease_renewed(void *context, const struct quo_state_answer *answer)
{
    struct quo_mover *mover = context;
    const uint64_t now_us = monotonic_us(mover);

    if (answer->result == QUO_STATE_AWAY || answer->result == QUO_STATE_UNKNOWN) {
        run_mover_without_lease(mover, now_us);
        return;
    }
    mover->away_us = 0;
    if (answer->result != QUO_STATE_DONE) {
        mover->drives = false;
        pause_mover(mover, IDLE_US);
        return;
    }
    become_active_mover(mover, now_us);
    mover->seen = answer->version;
    mover->raised_us = now_us;
    ask_nodes_for_progress(mover);
}

static void renew_lease(struct quo_mover *mover)
{
    char name[64];

    snprintf(name, sizeof name, "%016" PRIx64 " %" PRIu64, mover->id, ++mover->count);
    write_mover_lease(mover, name, on_lease_renewed);
}

static void on_lease_read(void *context, const struct quo_state_answer *answer)
{
    struct quo_mover *mover = context;
    const uint64_t now_us = monotonic_us(mover);

    if (answer->result != QUO_STATE_DONE) {
        run_mover_without_lease(mover, now_us);
        return;
    }
    mover->away_us = 0;
    if (!quo_version_equal(answer->version, mover->seen)) {
        mover->seen = answer->version;
        mover->seen_us = now_us;
    }
    if (answer->bytes.len == 0 || quo_slice_equal(answer->bytes, quo_slice_of(NOBODY)) ||
        now_us - mover->seen_us >= QUO_MOVER_SILENT_US)
        renew_lease(mover);
    else
        pause_mover(mover, IDLE_US);
}

/* During a plan that accepts a loss, the cluster's state may be unavailable, so no mover can be
 * chosen through it. Then every proxy drives. */
static void run_plan_or_check_lease(struct quo_mover *mover, uint64_t mono_us)
{
    struct quo_cluster_state *state = mover->updates->state;

    if (mover->updates->map->plan.accept_loss && mover->updates->survivors != NULL) {
        become_active_mover(mover, mono_us);
        ask_nodes_for_progress(mover);
    } else if (!mover->drives)
        state->ops->get(state, QUO_STATE_MOVER, on_lease_read, mover);
    else if (mono_us - mover->raised_us >= QUO_MOVER_RAISE_US)
        renew_lease(mover);
    else
        ask_nodes_for_progress(mover);
}

static void on_lease_released(void *context, const struct quo_state_answer *answer)
{
    struct quo_mover *mover = context;

    (void)answer;
    mover->drives = false;
    pause_mover(mover, IDLE_US);
}

/* Without a plan */

/* [C18] */
static bool forget_old_prefixes(void *context, const struct quo_map *map, struct quo_map *next)
{
    struct quo_mover *mover = context;

    if (mover->noted_us == 0 || monotonic_us(mover) - mover->noted_us >= OPENED_US) {
        mover->noted_us = monotonic_us(mover);
        mover->settled_epoch = mover->noted_epoch;
        mover->noted_epoch = quo_closings_find_epoch(&map->closings);
    }
    return quo_closings_forget_prefixes(map, mover->settled_epoch,
                                        quo_service_now_ms(mover->updates->service), next);
}

static void on_stored_map_checked(void *context, enum quo_update_result result, uint32_t epoch)
{
    (void)result, (void)epoch;
    pause_mover(context, IDLE_US);
}

/* Returns whether the map has a plan, a leaving node, or a moving partition. */
static bool map_needs_mover(const struct quo_map *map)
{
    if (map->plan.id != 0)
        return true;
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port != 0 && map->nodes[i].leaving)
            return true;
    }
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (map->entries[i].state != QUO_ENTRY_NORMAL)
            return true;
    }
    return false;
}

uint64_t quo_mover_next_run_us(const struct quo_mover *mover)
{
    return mover->is_busy ? UINT64_MAX : mover->next_us;
}

void quo_mover_run_if_due(struct quo_mover *mover, uint64_t mono_us)
{
    const struct quo_map *map = mover->updates->map;

    if (mover->is_busy || mono_us < mover->next_us)
        return;
    mover->is_busy = true;
    if (mover->id == 0)
        mover->id = quo_random(mover->updates->env) | 1;
    if (map_needs_mover(map)) {
        run_plan_or_check_lease(mover, mono_us);
    } else if (mover->drives) {
        write_mover_lease(mover, NOBODY, on_lease_released);
    } else if (quo_updates_is_map_in_state_store(mover->updates) &&
               mono_us - mover->looked_us >= KEPT_US) {
        mover->looked_us = mono_us;
        quo_update_begin(mover->updates, forget_old_prefixes, on_stored_map_checked, mover);
    } else {
        pause_mover(mover, IDLE_US);
    }
}
