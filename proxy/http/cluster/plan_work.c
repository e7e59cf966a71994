/* This file answers or refuses a request about a plan, and frees its work. */
#include "proxy/http/cluster/plan_work.h"

#include <stdio.h>
#include <stdlib.h>

#include "proxy/http/cluster/stored_state.h"

#define PATH "/v1/cluster/plans/"

const struct quo_map *quo_plan_work_map(const struct quo_plan_work *work)
{
    return &(*work->http->options.snapshot)->map;
}

static void free_plan_request(struct quo_plan_work *work)
{
    quo_inquiry_free(&work->inquiry);
    quo_map_free(work->next);
    free(work);
}

/* Frees the work. Returns the exchange to answer, or NULL if nobody waits any more. */
static struct quo_http_exchange *end_plan_request(struct quo_plan_work *work)
{
    struct quo_http_exchange *exchange = work->exchange;

    free_plan_request(work);
    return exchange != NULL && quo_http_exchange_resume(exchange, NULL) ? exchange : NULL;
}

void quo_plan_work_refuse(struct quo_plan_work *work, const struct quo_problem *problem)
{
    struct quo_http_exchange *exchange = end_plan_request(work);

    if (exchange != NULL)
        quo_http_refuse(exchange, problem);
}

void quo_plan_work_send_answer(struct quo_plan_work *work, int status, const char *name)
{
    struct quo_http *http = work->http;
    char location[sizeof PATH + QUO_PLAN_NAME_MAX];

    snprintf(location, sizeof location, PATH "%s", name);
    struct quo_http_exchange *exchange = end_plan_request(work);
    if (exchange == NULL) {
        quo_text_free(&http->text);
        return;
    }
    quo_answer_with_body(status, "application/json", quo_slice(http->text.data, http->text.size),
                         quo_http_get_answer_facts(exchange), &http->answer);
    if (status != 200)
        quo_answer_add_header_copy(&http->answer, "location", location);
    quo_http_reply(exchange, 0);
}

/* Missing nodes are the likely cause of this problem, so it gets the advice of the status. */
static void refuse_with_next_step(struct quo_plan_work *work, struct quo_problem problem)
{
    struct quo_advice advice;

    quo_http_advise(quo_plan_work_map(work), &work->facts, &advice);
    if (advice.step != QUO_ADVICE_NONE)
        problem.advice = advice.sentence;
    quo_plan_work_refuse(work, &problem);
}

void quo_plan_work_refuse_fault(struct quo_plan_work *work)
{
    static const enum quo_problem_type types[] = {
        [QUO_PLAN_BUSY] = QUO_PROBLEM_PLAN_UNDER_WAY,
        [QUO_PLAN_NO_NODE] = QUO_PROBLEM_NODE_UNKNOWN,
        [QUO_PLAN_NO_NAMESPACE] = QUO_PROBLEM_NAMESPACE_NOT_FOUND,
        [QUO_PLAN_TOO_FEW] = QUO_PROBLEM_TOO_FEW_REPLICAS,
        [QUO_PLAN_NO_ROOM] = QUO_PROBLEM_TOO_LITTLE_ROOM,
        [QUO_PLAN_NO_QUORUM] = QUO_PROBLEM_TOO_FEW_REPLICAS,
        [QUO_PLAN_SILENT_NODE] = QUO_PROBLEM_NODE_UNREACHABLE,
        [QUO_PLAN_OLD_RELEASE] = QUO_PROBLEM_RELEASE_TOO_OLD,
        [QUO_PLAN_MUST_FINISH] = QUO_PROBLEM_PLAN_UNDER_WAY,
        [QUO_PLAN_INVALID] = QUO_PROBLEM_BAD_BODY,
    };
    struct quo_problem problem;

    quo_problem_set(&problem, types[work->fault], "%s", work->why);
    if (work->fault == QUO_PLAN_INVALID) {
        problem.title = "The cluster cannot be changed in this way";
        problem.advice = work->spec.ns.verb != QUO_NAMESPACE_KEEP
                             ? "Correct what the detail names. quorate namespace list shows what "
                               "there is."
                             : "Correct what the detail names. quorate status lists the nodes.";
    }
    if (work->fault == QUO_PLAN_SILENT_NODE) {
        problem.title = "A node does not answer";
        problem.advice = "Try again when quorate status shows that it is up.";
    }
    if (work->fault == QUO_PLAN_MUST_FINISH) {
        problem.title = "The plan has to finish";
        problem.advice = "Let it finish.";
    }
    if (work->fault == QUO_PLAN_TOO_FEW)
        problem.advice = work->facts.is_joined
                             ? "Add a machine first with quorate join, or put one in its place "
                               "with quorate join --replace."
                             : "Add a node first, or put a new one in its place: quorate replace.";
    quo_http_blame_unconfirmed_map(work->http, &problem);
    if (problem.type == QUO_PROBLEM_PLAN_UNDER_WAY ||
        problem.type == QUO_PROBLEM_TOO_FEW_REPLICAS || work->fault == QUO_PLAN_SILENT_NODE)
        refuse_with_next_step(work, problem);
    else
        quo_plan_work_refuse(work, &problem);
}

void quo_plan_work_accept(struct quo_plan_work *work, uint32_t id)
{
    const struct quo_map *map = quo_plan_work_map(work);
    bool informed[QUO_NODES_MAX];
    char name[16];

    snprintf(name, sizeof name, "%u", (unsigned)id);
    quo_text_add(&work->http->text, "{\"id\":%u,\"state\":\"%s\",\"partitions\":%u", (unsigned)id,
                 work->route == QUO_ROUTE_PLAN_CANCEL ? "cancelled" : "running",
                 (unsigned)map->partition_count);
    if (work->changed != 0) {
        quo_updates_find_informed(work->http->options.updates, work->next, id, informed);
        quo_plan_render_uninformed_nodes(work->next, work->changed, informed, &work->http->text);
    }
    quo_text_add(&work->http->text, "}\n");
    quo_plan_work_send_answer(work, 202, name);
}

void quo_plan_work_refuse_unstored(struct quo_plan_work *work, enum quo_update_result result)
{
    const char *service = work->http->options.updates->state->service;
    struct quo_problem problem;

    quo_problem_for_unstored_change(work->http, result, &problem);
    if (problem.type == QUO_PROBLEM_QUORUM_UNAVAILABLE && service == NULL)
        refuse_with_next_step(work, problem);
    else
        quo_plan_work_refuse(work, &problem);
}

void quo_plan_work_refuse_not_running(struct quo_plan_work *work)
{
    struct quo_problem problem;

    quo_problem_set(&problem, QUO_PROBLEM_PLAN_NOT_FOUND, "Plan %u is not under way.",
                    (unsigned)work->number);
    quo_plan_work_refuse(work, &problem);
}
