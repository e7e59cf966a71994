/* This file asks the nodes how they are, to judge a proposal or to report on a running plan. */
#include <stdlib.h>

#include "proxy/http/cluster/plan_work.h"

#define GAUGES_MS 1000u

static void answer_plan_progress(struct quo_plan_work *work)
{
    const struct quo_http *http = work->http;
    const struct quo_map *map = &(*http->options.snapshot)->map;
    struct quo_move_reports *reports = calloc(1, sizeof *reports);
    struct quo_cluster_state *state = http->options.updates->state;
    struct quo_state_trouble trouble = {0};
    struct quo_plan_silence silences[QUO_NODES_MAX] = {0};
    struct quo_advice advice;

    work->http->text.failed = !quo_http_advise(map, &work->facts, &advice) || reports == NULL;
    if (state->service != NULL)
        state->ops->describe_trouble(state, &trouble);
    if (reports != NULL) {
        quo_inquiry_make_move_reports(&work->inquiry, map, reports);
        for (uint32_t i = 0; i < map->node_count; i++) {
            const int own = quo_map_node(http->options.map, map->nodes[i].replica);
            reports->nodes[i].silent = !reports->nodes[i].answers;
            if (own < 0)
                continue;
            silences[i].is_starting = work->inquiry.nodes[own].is_starting;
            silences[i].catches_up = work->inquiry.nodes[own].catches_up;
            silences[i].seconds =
                quo_node_unreachable_seconds(&http->options.shared->sights, http->options.map,
                                             (uint32_t)own, quo_mono_us(http->env));
        }
        quo_plan_render_progress(work->number, map, state->service, &trouble, reports, silences,
                                 &advice, &work->http->text);
    }
    free(reports);
    quo_plan_work_send_answer(work, 200, "");
}

static void answer_proposal(struct quo_plan_work *work)
{
    struct quo_advice advice = {0};

    if (work->size.moving > 0)
        work->http->text.failed = !quo_http_advise(work->next, &work->facts, &advice);
    quo_plan_render_proposal(work->name, &work->spec, work->next, &work->size, &advice,
                             &work->http->text);
    quo_plan_work_send_answer(work, work->route == QUO_ROUTE_PLANS ? 201 : 200, work->name);
}

static void on_data_size_sampled(void *context)
{
    struct quo_plan_work *work = context;
    const struct quo_map *map = work->http->options.map;

    for (const struct quo_namespace *ns = map->namespaces;
         ns < map->namespaces + map->namespace_count; ns++)
        work->sample.raw +=
            quo_usages_get_namespace_size(&work->http->options.shared->usages, map, ns) * ns->n;
    quo_sample_estimate_plan_size(&work->sample, work->next->node_count, &work->size);
    answer_proposal(work);
}

static void on_data_loss_assessed(void *context)
{
    struct quo_plan_work *work = context;
    struct quo_env *env = work->http->options.updates->env;

    quo_safety_describe_data_loss(&work->safety, quo_wall_ms(env), work->why, sizeof work->why);
    quo_plan_work_refuse_fault(work);
}

/* Adds what the nodes have just said to this request. */
static void refresh_facts(struct quo_plan_work *work)
{
    struct quo_cluster_facts *facts = &work->facts;

    quo_http_gather_facts(work->http, facts);
    for (uint32_t i = 0; i < facts->count; i++)
        facts->nodes[i].is_busy |= !work->inquiry.nodes[i].answers;
    for (uint32_t i = 0; i < work->spec.count; i++) {
        if (work->guests[i].answers)
            facts->nodes[facts->count++] = work->guests[i];
    }
}

static void on_move_reports(void *context)
{
    struct quo_plan_work *work = context;
    const struct quo_http_options *options = &work->http->options;

    refresh_facts(work);
    if (work->route == QUO_ROUTE_PLAN && work->number != 0) {
        answer_plan_progress(work);
        return;
    }
    work->fault = quo_judge_request(quo_plan_work_map(work), &work->facts, &work->spec, work->next,
                                    &work->size, work->why, sizeof work->why);
    if (work->fault == QUO_PLAN_NO_QUORUM)
        quo_safety_assess_data_loss(&work->safety, options->service, options->map,
                                    on_data_loss_assessed, work);
    else if (work->fault != QUO_PLAN_FINE)
        quo_plan_work_refuse_fault(work);
    else if (work->route == QUO_ROUTE_PLAN_APPLY)
        quo_plan_work_start(work);
    else if (quo_judge_is_immediate(quo_plan_work_map(work), &work->spec))
        answer_proposal(work);
    else
        quo_sample_ask_partition_sizes(&work->sample, options->service, options->map, work->next,
                                       on_data_size_sampled, work);
}

static void ask_for_move_reports(struct quo_plan_work *work)
{
    const struct quo_http_options *options = &work->http->options;

    quo_inquiry_ask_about_moves(&work->inquiry, options->service, options->map, on_move_reports,
                                work);
}

static void on_node_gauges(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct quo_plan_work *work = context;

    quo_node_gauges_store_answers(&work->http->options.shared->gauges, answers, count);
    ask_for_move_reports(work);
}

void quo_plan_work_ask_nodes(struct quo_plan_work *work)
{
    const struct quo_http_options *options = &work->http->options;

    if (work->number != 0 || quo_gauges_ask_nodes(options->service, NULL, 0, GAUGES_MS,
                                                  on_node_gauges, work, NULL) != QUO_OK)
        ask_for_move_reports(work);
}
