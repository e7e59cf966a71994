/* This file starts and cancels plans, by storing a new map. */
#include "proxy/http/cluster/copies.h"
#include "proxy/http/cluster/plan_work.h"
#include "proxy/http/cluster/stored_state.h"

/* [C9] Before a namespace is added, checks that enough nodes know of all earlier removals. A node
 * that has confirmed an older map does, unless a namespace was removed since. */
static enum quo_plan_fault check_nodes_know_ns_removals(struct quo_plan_work *work,
                                                        const struct quo_map *map)
{
    const bool is_announced =
        work->announced_epoch != 0 && work->announced_removals == quo_removal_count_removed_ns(map);
    bool informed[QUO_NODES_MAX];

    quo_updates_find_informed(work->http->options.updates, map,
                              is_announced ? work->announced_epoch : map->epoch, informed);
    return quo_removal_check_new_namespace(map, informed, work->why, sizeof work->why);
}

/* Returns the id of the namespace to which the request gives fewer than three copies, or 0. */
static uint32_t find_ns_given_few_copies(const struct quo_map *next,
                                         const struct quo_namespace_spec *spec)
{
    const struct quo_namespace *ns = quo_map_namespace(next, quo_slice_of(spec->ns.name));

    return ns != NULL && spec->ns.n != 0 && spec->ns.n < QUO_COPIES ? ns->id : 0;
}

static bool start_plan_in_map(void *context, const struct quo_map *map, struct quo_map *next)
{
    struct quo_plan_work *work = context;
    const bool is_immediate = quo_judge_is_immediate(map, &work->spec);

    /* The stored map may be newer than the one by which the proposal was judged. */
    work->fault = quo_judge_request(map, &work->facts, &work->spec, next, &work->size, work->why,
                                    sizeof work->why);
    work->joined = !is_immediate && next->plan.id == map->plan.id ? map->plan.id : 0;
    work->changed = 0;
    work->given = find_ns_given_few_copies(next, &work->spec.ns);
    if (work->fault != QUO_PLAN_FINE || next->epoch <= map->epoch)
        return false;
    if (!is_immediate || work->spec.ns.verb == QUO_NAMESPACE_KEEP)
        return true;
    const bool adds = work->spec.ns.verb == QUO_NAMESPACE_ADD;
    if (adds && (work->fault = check_nodes_know_ns_removals(work, map)) != QUO_PLAN_FINE) {
        quo_map_copy(work->next, map);
        return false;
    }
    work->changed = quo_map_namespace(adds ? next : map, quo_slice_of(work->spec.ns.ns.name))->id;
    quo_map_copy(work->next, next);
    return true;
}

static void on_plan_start_result(void *context, enum quo_update_result result, uint32_t epoch);

/* If the cluster's nodes keep its state, that state may itself have lost its quorum. */
static bool may_start_without_quorum(const struct quo_plan_work *work)
{
    return work->spec.accept_loss && work->size.lacking > 0 && !work->is_alone &&
           work->http->options.updates->survivors != NULL;
}

static void start_without_quorum(struct quo_plan_work *work)
{
    work->is_alone = true;
    quo_update_begin_without_quorum(work->http->options.updates, start_plan_in_map,
                                    on_plan_start_result, work);
}

static void on_ready_to_start_plan(void *context, enum quo_update_result result, uint32_t epoch)
{
    struct quo_plan_work *work = context;

    (void)result, (void)epoch;
    quo_update_begin(work->http->options.updates, start_plan_in_map, on_plan_start_result, work);
}

/* A node may seem uninformed only because this loop has not asked which map it has. */
static void announce_map_and_retry(struct quo_plan_work *work)
{
    work->announced_epoch = work->next->epoch;
    work->announced_removals = quo_removal_count_removed_ns(work->next);
    quo_update_send_map_to_nodes(work->http->options.updates, on_ready_to_start_plan, work);
}

static void on_given_copies_stored(void *context, bool is_confirmed)
{
    struct quo_plan_work *work = context;
    struct quo_problem problem;

    if (is_confirmed) {
        quo_plan_work_accept(work, work->accepted);
        return;
    }
    quo_problem_set(&problem, QUO_PROBLEM_OUTCOME_UNKNOWN,
                    "The change was made, but the cluster may not remember that n was chosen.");
    problem.advice = "Repeat the request, or the namespace may be given three copies later.";
    quo_plan_work_refuse(work, &problem);
}

static void on_unlisted_proxies_informed(void *context, const char *unheard)
{
    struct quo_plan_work *work = context;
    struct quo_problem problem;

    if (unheard == NULL) {
        quo_plan_work_accept(work, work->accepted);
        return;
    }
    quo_problem_set(&problem, QUO_PROBLEM_OUTCOME_UNKNOWN,
                    "The map was changed, but %s has not confirmed that, and may go on accepting "
                    "tokens that you revoke.",
                    unheard);
    problem.title = "A removed proxy has fallen silent";
    problem.advice = "Stop that proxy for good.";
    quo_plan_work_refuse(work, &problem);
}

static void on_plan_start_result(void *context, enum quo_update_result result, uint32_t epoch)
{
    struct quo_plan_work *work = context;

    work->accepted = work->joined != 0 ? work->joined : epoch;
    if (result == QUO_UPDATE_AWAY && may_start_without_quorum(work))
        start_without_quorum(work);
    else if (result == QUO_UPDATE_AWAY || result == QUO_UPDATE_UNKNOWN)
        quo_plan_work_refuse_unstored(work, result);
    else if (work->fault == QUO_PLAN_SILENT_NODE && work->spec.ns.verb == QUO_NAMESPACE_ADD &&
             work->announced_epoch == 0)
        announce_map_and_retry(work);
    else if (work->fault != QUO_PLAN_FINE)
        quo_plan_work_refuse_fault(work);
    else if (work->given != 0)
        quo_http_store_given_copies(work->http, work->given, on_given_copies_stored, work);
    else
        quo_unlisting_await_map(&work->unlisting, epoch, on_unlisted_proxies_informed);
}

/* The first change of a cluster creates its stored state, which also needs a quorum. */
void quo_plan_work_start(struct quo_plan_work *work)
{
    const struct quo_http_options *options = &work->http->options;

    if (may_start_without_quorum(work) &&
        (options->map->plan.accept_loss || !quo_updates_is_map_in_state_store(options->updates)))
        start_without_quorum(work);
    else
        quo_http_prepare_state(work->http, on_ready_to_start_plan, work);
}

static bool cancel_plan_in_map(void *context, const struct quo_map *map, struct quo_map *next)
{
    struct quo_plan_work *work = context;
    const bool is_running = quo_plan_cancel(map, work->number, next);

    work->fault =
        is_running ? quo_plan_check_cancel(next, work->why, sizeof work->why) : QUO_PLAN_FINE;
    return is_running && work->fault == QUO_PLAN_FINE;
}

static void on_plan_cancel_result(void *context, enum quo_update_result result, uint32_t epoch)
{
    struct quo_plan_work *work = context;

    (void)epoch;
    if (result == QUO_UPDATE_DONE)
        quo_plan_work_accept(work, work->number);
    else if (result == QUO_UPDATE_NOTHING && work->fault != QUO_PLAN_FINE)
        quo_plan_work_refuse_fault(work);
    else if (result == QUO_UPDATE_NOTHING)
        quo_plan_work_refuse_not_running(work);
    else
        quo_plan_work_refuse_unstored(work, result);
}

void quo_plan_work_cancel(struct quo_plan_work *work)
{
    struct quo_updates *updates = work->http->options.updates;

    if (quo_updates_is_map_in_state_store(updates))
        quo_update_begin(updates, cancel_plan_in_map, on_plan_cancel_result, work);
    else
        quo_plan_work_refuse_not_running(work);
}
