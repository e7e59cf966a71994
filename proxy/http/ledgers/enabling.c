/* [X39] The cluster's first booking makes the map say that there are ledgers. Nodes then turn away
 * every proxy that could not read them. */
#include <stdlib.h>

#include "proxy/http/cluster/facts.h"
#include "proxy/http/cluster/stored_state.h"
#include "proxy/http/ledgers/ledgers.h"

constexpr uint32_t GAUGES_MS = 1000;
constexpr uint32_t WAIT_STEP_MS = 10;
/* A proxy takes up a new map only about once a second, which the usual timeout does not allow for.
 */
constexpr uint32_t WAIT_DEFAULT_MS = 5000;
/* A failure answers all bookings for so long, so that they do not each ask every node. */
constexpr uint64_t FAILURE_KEPT_US = 500'000;

static void end_attempt(struct quo_http *http, bool has_failed)
{
    http->enabling.is_running = false;
    http->enabling.failed_until_us = has_failed ? quo_mono_us(http->env) + FAILURE_KEPT_US : 0;
}

/* Returns false with the problem in http->enabling. */
static bool make_next_map(struct quo_http *http, const struct quo_map *map, struct quo_map *next)
{
    struct quo_problem *problem = &http->enabling.problem;
    struct quo_cluster_facts *facts = calloc(1, sizeof *facts);
    char why[QUO_PROBLEM_DETAIL_MAX];

    if (facts == NULL)
        return QUO_FAIL_FOR_MEMORY(problem);
    quo_map_copy(next, map);
    next->has_ledgers = true;
    next->epoch++;
    quo_http_gather_facts(http, facts);
    const enum quo_plan_fault fault = quo_judge_releases(map, facts, next, why, sizeof why);
    free(facts);
    if (fault != QUO_PLAN_SILENT_NODE)
        return fault == QUO_PLAN_FINE || QUO_FAIL(problem, QUO_PROBLEM_RELEASE_TOO_OLD, "%s", why);
    quo_problem_set(problem, QUO_PROBLEM_QUORUM_UNAVAILABLE, "This is the first booking. %s", why);
    problem->advice = "Retry once that node is back, or has been replaced. Later bookings need "
                      "only a quorum.";
    return false;
}

static bool decide(void *context, const struct quo_map *map, struct quo_map *next)
{
    struct quo_http *http = context;

    http->enabling.is_refused = !map->has_ledgers && !make_next_map(http, map, next);
    return !map->has_ledgers && !http->enabling.is_refused;
}

static void on_map_changed(void *context, enum quo_update_result result, uint32_t)
{
    struct quo_http *http = context;
    const bool is_unstored = result == QUO_UPDATE_AWAY || result == QUO_UPDATE_UNKNOWN;

    /* Whatever became of the map, the booking was not made. */
    if (is_unstored)
        quo_problem_for_unstored_change(http, QUO_UPDATE_AWAY, &http->enabling.problem);
    end_attempt(http, is_unstored || http->enabling.is_refused);
}

static void on_state_prepared(void *context, enum quo_update_result, uint32_t)
{
    struct quo_http *http = context;

    quo_update_begin(http->options.updates, decide, on_map_changed, http);
}

static void on_node_gauges(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct quo_http *http = context;

    quo_node_gauges_store_answers(&http->options.shared->gauges, answers, count);
    quo_http_prepare_state(http, on_state_prepared, http);
}

static bool has_just_failed(const struct quo_http *http)
{
    return quo_mono_us(http->env) < http->enabling.failed_until_us;
}

void quo_http_enable_ledgers(struct quo_http *http)
{
    if (http->options.map->has_ledgers || http->enabling.is_running || has_just_failed(http))
        return;
    http->enabling.is_running = true;
    if (quo_gauges_ask_nodes(http->options.service, NULL, 0, GAUGES_MS, on_node_gauges, http,
                             NULL) == QUO_OK)
        return;
    (void)QUO_FAIL_FOR_MEMORY(&http->enabling.problem);
    end_attempt(http, true);
}

bool quo_http_await_ledgers(struct quo_http_exchange *exchange, const struct quo_namespace *ns,
                            uint32_t timeout_ms)
{
    struct quo_http *http = exchange->http;
    const uint32_t limit_ms =
        http->parsed.ask.timeout_ms != 0 ? timeout_ms : QUO_MAX(timeout_ms, WAIT_DEFAULT_MS);
    struct quo_problem problem;

    if (http->options.map->has_ledgers)
        return true;
    quo_http_enable_ledgers(http);
    if (has_just_failed(http)) {
        quo_http_refuse(exchange, &http->enabling.problem);
    } else if (exchange->admission.early_us / 1000 + WAIT_STEP_MS >= limit_ms) {
        quo_problem_set(&problem, QUO_PROBLEM_OVERLOADED,
                        "This is the first booking, and the cluster is still changing its map to "
                        "allow ledgers.");
        quo_http_refuse(exchange, &problem);
    } else {
        http->parsed.ns = ns;
        http->parsed.consistency.timeout_ms = timeout_ms;
        quo_admission_put_off(exchange, WAIT_STEP_MS);
    }
    return false;
}
