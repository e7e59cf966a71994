#include "proxy/cluster/mover.h"

#include <inttypes.h>
#include <stdio.h>

#include "proxy/cluster/rules/partition.h"
#include "quorate/log.h"

#define IDLE_US 500000u    /* The interval between checks for a plan. */
#define KEPT_US 10000000u  /* The interval between checks for a newer stored map. */
#define STEP_US 50000u     /* The pause after a step, before nodes are asked again. */
#define WAIT_US 200000u    /* The pause when there was no step to take. */
#define SETTLE_US 2500000u /* The time until all proxies know newly added nodes. */
/* A node that has never answered this mover counts as silent this soon: it was already down. */
#define AWAY_US 4000000u
#define NOBODY "nobody"

static uint64_t now(const struct quo_mover *mover)
{
    return quo_mono_us(mover->updates->env);
}

static void rest(struct quo_mover *mover, uint64_t us)
{
    mover->is_busy = false;
    mover->next_us = now(mover) + us;
}

/* Steps */

/* A node that is not yet in this proxy's own map has not been asked, so it is not silent. Otherwise
 * this mover would take back every move to it that another mover begins. */
static void report_silence(struct quo_mover *mover, const struct quo_map *newest)
{
    const uint64_t now_us = now(mover);

    for (uint32_t i = 0; i < newest->node_count; i++) {
        const int own = quo_map_node(mover->updates->map, newest->nodes[i].replica);
        const uint64_t heard_us = own >= 0 ? mover->heard_us[own] : 0;
        mover->reports.nodes[i].silent =
            own >= 0 && !mover->reports.nodes[i].answers &&
            (heard_us != 0 ? now_us - heard_us >= QUO_MOVE_SILENT_MS * UINT64_C(1000)
                           : now_us - mover->began_us >= AWAY_US);
    }
}

static bool holds_something(const struct quo_map *map, uint64_t replica)
{
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (quo_entry_has(&map->entries[i], replica))
            return true;
    }
    return false;
}

/* Removes the nodes that joined with a cancelled plan and received nothing. */
static bool send_away(const struct quo_mover *mover, const struct quo_map *map,
                      struct quo_map *next)
{
    uint32_t count = 0;

    quo_map_copy(next, map);
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (!quo_move_may_leave(map, &mover->reports, i) ||
            holds_something(map, map->nodes[i].replica))
            next->nodes[count++] = map->nodes[i];
    }
    next->node_count = count;
    next->epoch++;
    return count < map->node_count;
}

static bool take_step(void *context, const struct quo_map *map, struct quo_map *next)
{
    struct quo_mover *mover = context;

    quo_inquiry_report(&mover->inquiry, map, &mover->reports);
    report_silence(mover, map);
    switch (quo_move_step(map, &mover->reports, next)) {
    case QUO_MOVE_PUBLISH:
        /* The next growth would stop proxies that have not heard of this one's end [K10]. */
        if (map->entries[0].growth.from != 0 && next->entries[0].growth.ns != 0 &&
            next->entries[0].growth.from == 0)
            mover->began_us = now(mover);
        return quo_move_is_due(map, next, now(mover) - mover->stepped_us);
    case QUO_MOVE_WAIT:
        return false;
    case QUO_MOVE_DONE:
        return send_away(mover, map, next);
    }
    QUO_UNREACHABLE();
}

static void on_step(void *context, enum quo_update_result result, uint32_t epoch)
{
    struct quo_mover *mover = context;

    (void)epoch;
    if (result == QUO_UPDATE_DONE)
        mover->stepped_us = now(mover);
    rest(mover, result == QUO_UPDATE_DONE ? STEP_US : WAIT_US);
}

static void on_asked(void *context)
{
    struct quo_mover *mover = context;
    const uint64_t now_us = now(mover);

    for (uint32_t i = 0; i < mover->updates->map->node_count; i++) {
        if (mover->inquiry.nodes[i].answers)
            mover->heard_us[i] = now_us;
    }
    if (now_us - mover->began_us < SETTLE_US)
        rest(mover, WAIT_US);
    else
        quo_update_begin(mover->updates, take_step, on_step, mover);
}

static void ask_nodes(struct quo_mover *mover)
{
    quo_inquiry_begin(&mover->inquiry, mover->updates->service, mover->updates->map, on_asked,
                      mover);
}

/* Choosing the proxy that drives the plan */

static void write_name(struct quo_mover *mover, const char *name, quo_state_fn *done)
{
    struct quo_cluster_state *state = mover->updates->state;

    state->ops->cas(state, QUO_STATE_MOVER, mover->seen, quo_slice_of(name), done, mover);
}

static void take_over(struct quo_mover *mover, uint64_t now_us)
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
static void go_on_alone(struct quo_mover *mover, uint64_t now_us)
{
    if (mover->away_us == 0)
        mover->away_us = now_us;
    if (now_us - mover->away_us < QUO_MOVER_SILENT_US) {
        mover->drives = false;
        rest(mover, IDLE_US);
        return;
    }
    take_over(mover, now_us);
    mover->raised_us = now_us;
    ask_nodes(mover);
}

static void on_raised(void *context, const struct quo_state_answer *answer)
{
    struct quo_mover *mover = context;
    const uint64_t now_us = now(mover);

    if (answer->result == QUO_STATE_AWAY || answer->result == QUO_STATE_UNKNOWN) {
        go_on_alone(mover, now_us);
        return;
    }
    mover->away_us = 0;
    if (answer->result != QUO_STATE_DONE) {
        mover->drives = false;
        rest(mover, IDLE_US);
        return;
    }
    take_over(mover, now_us);
    mover->seen = answer->version;
    mover->raised_us = now_us;
    ask_nodes(mover);
}

static void raise(struct quo_mover *mover)
{
    char name[64];

    snprintf(name, sizeof name, "%016" PRIx64 " %" PRIu64, mover->id, ++mover->count);
    write_name(mover, name, on_raised);
}

static void on_seen(void *context, const struct quo_state_answer *answer)
{
    struct quo_mover *mover = context;
    const uint64_t now_us = now(mover);

    if (answer->result != QUO_STATE_DONE) {
        go_on_alone(mover, now_us);
        return;
    }
    mover->away_us = 0;
    if (!quo_version_equal(answer->version, mover->seen)) {
        mover->seen = answer->version;
        mover->seen_us = now_us;
    }
    if (answer->bytes.len == 0 || quo_slice_equal(answer->bytes, quo_slice_of(NOBODY)) ||
        now_us - mover->seen_us >= QUO_MOVER_SILENT_US)
        raise(mover);
    else
        rest(mover, IDLE_US);
}

/* During a plan that accepts a loss, the cluster's state may be unavailable, so no mover can be
 * chosen through it. Then every proxy drives. */
static void drive(struct quo_mover *mover, uint64_t mono_us)
{
    struct quo_cluster_state *state = mover->updates->state;

    if (mover->updates->map->plan.accept_loss && mover->updates->survivors != NULL) {
        take_over(mover, mono_us);
        ask_nodes(mover);
    } else if (!mover->drives)
        state->ops->get(state, QUO_STATE_MOVER, on_seen, mover);
    else if (mono_us - mover->raised_us >= QUO_MOVER_RAISE_US)
        raise(mover);
    else
        ask_nodes(mover);
}

static void on_left(void *context, const struct quo_state_answer *answer)
{
    struct quo_mover *mover = context;

    (void)answer;
    mover->drives = false;
    rest(mover, IDLE_US);
}

/* Without a plan */

static void on_compared(void *context, enum quo_update_result result, uint32_t epoch)
{
    (void)result, (void)epoch;
    rest(context, IDLE_US);
}

/* Returns whether the map has a plan, a leaving node, or a moving partition. */
static bool has_work(const struct quo_map *map)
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

uint64_t quo_mover_deadline(const struct quo_mover *mover)
{
    return mover->is_busy ? UINT64_MAX : mover->next_us;
}

void quo_mover_expire(struct quo_mover *mover, uint64_t mono_us)
{
    const struct quo_map *map = mover->updates->map;

    if (mover->is_busy || mono_us < mover->next_us)
        return;
    mover->is_busy = true;
    if (mover->id == 0)
        mover->id = quo_random(mover->updates->env) | 1;
    if (has_work(map)) {
        drive(mover, mono_us);
    } else if (mover->drives) {
        write_name(mover, NOBODY, on_left);
    } else if (quo_updates_keep_map(mover->updates) && mono_us - mover->looked_us >= KEPT_US) {
        mover->looked_us = mono_us;
        quo_update_begin(mover->updates, quo_update_nothing, on_compared, mover);
    } else {
        rest(mover, IDLE_US);
    }
}
