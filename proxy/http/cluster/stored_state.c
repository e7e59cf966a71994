/* This file prepares the store of the cluster's state, and explains why it did not take a change.
 */
#include "proxy/http/cluster/stored_state.h"

#include <stdio.h>

/* Sets the problem for a change that the service with the cluster's state did not take. */
static void set_state_store_problem(struct quo_cluster_state *state, struct quo_problem *problem)
{
    struct quo_state_trouble trouble;

    state->ops->describe_trouble(state, &trouble);
    if (trouble.us == 0) /* The trouble is over, or this proxy had no room to ask. */
        snprintf(trouble.why, sizeof trouble.why, "try again");
    quo_problem_set(problem, QUO_PROBLEM_QUORUM_UNAVAILABLE,
                    "%s, which keeps the state of the cluster, %s, and nothing was changed: %s.",
                    state->service,
                    trouble.answers ? "takes no changes of it" : "does not serve this proxy",
                    trouble.why);
    problem->title = "The cluster cannot be changed now";
    problem->advice = "Correct what the detail names, then try again. Reads and writes go on.";
}

static void set_stale_file_problem(struct quo_problem *problem)
{
    quo_problem_set(problem, QUO_PROBLEM_MAP_OUTDATED,
                    "No node has taken this proxy's map, so nothing was changed.");
    problem->advice = "If its map file is stale, restart it with a copy of the file MAP in a "
                      "node's data directory.";
}

void quo_problem_for_unstored_change(const struct quo_http *http, enum quo_update_result result,
                                     struct quo_problem *problem)
{
    struct quo_cluster_state *state = http->options.updates->state;
    const char *service = state->service;

    if (result == QUO_UPDATE_UNKNOWN)
        quo_problem_set(problem, QUO_PROBLEM_OUTCOME_UNKNOWN,
                        "%s stopped answering meanwhile: the change may still take effect. "
                        "GET /v1/cluster names the plan that is under way.",
                        service != NULL ? service : "The nodes that keep the cluster's state");
    else if (quo_state_do_peers_use_other_store(state))
        quo_problem_set(problem, QUO_PROBLEM_STATE_ELSEWHERE,
                        "Other proxies keep the state of this cluster in %s.",
                        service != NULL ? "another etcd than this one"
                                        : "etcd, and this one does not");
    else if (http->options.updates->untaken_epoch == (*http->options.snapshot)->map.epoch)
        set_stale_file_problem(problem);
    else if (service != NULL)
        set_state_store_problem(state, problem);
    else
        quo_problem_set(
            problem, QUO_PROBLEM_QUORUM_UNAVAILABLE,
            "The state of the cluster, which is kept by its own nodes, lacks a quorum.");
}

void quo_http_prepare_state(struct quo_http *http, quo_updated_fn *done, void *context)
{
    if (quo_updates_is_map_in_state_store(http->options.updates) &&
        !quo_updates_is_map_in_state_store(http->options.nodes_updates))
        quo_update_begin(http->options.nodes_updates, quo_update_decide_no_change, done, context);
    else
        done(context, QUO_UPDATE_NOTHING, 0);
}
