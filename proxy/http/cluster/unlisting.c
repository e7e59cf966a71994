#include "proxy/http/cluster/unlisting.h"

#include <stdlib.h>

#include "proxy/http/cluster/tokens.h"
#include "proxy/http/server/traffic.h"

#define REPORTS_MS 2000u
#define POLL_US 250000u
/* A proxy reports every second, and the nodes forget a report after five. Two such waits fit into
 * the timeout of the command quorate. */
#define PATIENCE_US UINT64_C(10000000)

enum hearing { HEARD, AWAITED, SILENT };

/* A report outlasts its proxy by a few seconds, so only one that has changed is a sign of life. */
static bool has_report_changed(const struct quo_traffic_sum *first,
                               const struct quo_proxy_facts *report)
{
    for (uint32_t i = 0; i < first->proxy_count; i++) {
        if (first->facts[i].values[QUO_FACT_ID] == report->values[QUO_FACT_ID])
            return report->values[QUO_FACT_UPTIME_S] > first->facts[i].values[QUO_FACT_UPTIME_S];
    }
    return true;
}

/* Every report with the name counts. That of a run before a restart soon expires. */
static enum hearing hear_proxy(const struct quo_unlisting *unlisting,
                               const struct quo_traffic_sum *reports, const char *name)
{
    enum hearing hearing = unlisting->epoch == 0 ? SILENT : AWAITED;

    for (uint32_t i = 0; i < reports->proxy_count; i++) {
        const struct quo_proxy_facts *report = &reports->facts[i];

        if (strcmp(report->name, name) != 0)
            continue;
        if (unlisting->epoch == 0 ? !has_report_changed(unlisting->first, report)
                                  : report->values[QUO_FACT_EPOCH] < unlisting->epoch)
            return AWAITED;
        hearing = HEARD;
    }
    return hearing;
}

/* Returns the state of the removed proxy that is heard least, and its name unless it is heard. */
static enum hearing hear_proxies(const struct quo_unlisting *unlisting,
                                 const struct quo_traffic_sum *reports, const char **ret_name)
{
    enum hearing worst = HEARD;

    for (uint32_t i = 0; i < unlisting->spec->count; i++) {
        const struct quo_plan_change *change = &unlisting->spec->changes[i];

        if (change->type != QUO_PLAN_REMOVE_PROXY)
            continue;
        const enum hearing hearing =
            reports != NULL ? hear_proxy(unlisting, reports, change->name) : AWAITED;
        if (hearing > worst) {
            worst = hearing;
            *ret_name = change->name;
        }
    }
    return worst;
}

static void on_reports(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct quo_unlisting *unlisting = context;
    struct quo_http *http = unlisting->http;
    struct quo_traffic_sum *reports = quo_http_traffic_sum_reports(http, answers, count);
    const uint64_t now_us = quo_mono_us(http->env);
    const char *unheard = NULL;

    if (unlisting->first == NULL)
        unlisting->first = reports;
    const enum hearing hearing = hear_proxies(unlisting, reports, &unheard);
    if (reports != unlisting->first)
        free(reports);
    if (hearing == AWAITED && now_us < unlisting->end_us) {
        unlisting->next_us = now_us + POLL_US;
        quo_loop_add_timed(http->options.loop, &unlisting->timer);
        return;
    }
    free(unlisting->first);
    unlisting->first = NULL;
    unlisting->done(unlisting->context, unheard);
}

static void ask_for_reports(struct quo_unlisting *unlisting)
{
    quo_ticket ticket;

    if (quo_http_traffic_ask_for_reports(unlisting->http, REPORTS_MS, on_reports, unlisting,
                                         &ticket) != QUO_OK)
        on_reports(unlisting, NULL, 0);
}

static uint64_t find_next_poll_us(struct quo_timed *timer)
{
    return QUO_CONTAINER_OF(timer, struct quo_unlisting, timer)->next_us;
}

static void on_poll_due(struct quo_timed *timer, uint64_t)
{
    struct quo_unlisting *unlisting = QUO_CONTAINER_OF(timer, struct quo_unlisting, timer);

    quo_loop_remove_timed(unlisting->http->options.loop, timer);
    ask_for_reports(unlisting);
}

static void listen_if_needed(struct quo_unlisting *unlisting)
{
    unlisting->end_us = quo_mono_us(unlisting->http->env) + PATIENCE_US;
    if (unlisting->is_needed)
        ask_for_reports(unlisting);
    else
        unlisting->done(unlisting->context, NULL);
}

/* Revoked tokens count, because a proxy that is cut off has not heard of that. The nodes are asked
 * since this proxy may have no access file, and this proxy since they may have lost the list.
 * An outage must not keep a cluster without access control from removing a proxy. */
static void on_tokens_read(void *context, const struct quo_state_answer *stored)
{
    struct quo_unlisting *unlisting = context;
    const struct quo_access *access = unlisting->http->access;

    unlisting->is_needed =
        stored->result != QUO_STATE_DONE
            ? access != NULL
            : stored->bytes.len > 0 || (access != NULL && access->issued->count > 0);
    listen_if_needed(unlisting);
}

void quo_unlisting_check(struct quo_unlisting *unlisting, struct quo_http *http,
                         const struct quo_plan_spec *spec, quo_unlisting_fn *done, void *context)
{
    *unlisting = (struct quo_unlisting){
        .http = http,
        .spec = spec,
        .done = done,
        .context = context,
        .timer = {.deadline = find_next_poll_us, .expire = on_poll_due},
    };
    if (quo_plan_removes_proxies(spec) && !spec->destroyed)
        quo_tokens_read_stored(http, QUO_STATE_TOKENS, on_tokens_read, unlisting);
    else
        done(context, NULL);
}

void quo_unlisting_await_map(struct quo_unlisting *unlisting, uint32_t epoch,
                             quo_unlisting_fn *done)
{
    unlisting->epoch = epoch;
    unlisting->done = done;
    listen_if_needed(unlisting);
}
