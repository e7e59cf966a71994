/* The state of a request about a plan, which plans.c runs and plan_checks.c judges. */
#ifndef QUORATE_HTTP_CLUSTER_PLAN_WORK_H
#define QUORATE_HTTP_CLUSTER_PLAN_WORK_H

#include "proxy/cluster/inquiry.h"
#include "proxy/http/cluster/plans.h"
#include "proxy/http/server/exchange.h"

/* The work for one request. It lives until its last step has ended, even if the request is gone. */
struct quo_plan_work {
    struct quo_http *http;
    struct quo_http_exchange *exchange; /* NULL once nobody waits for the answer. */
    enum quo_route route;
    uint32_t number; /* The number of a plan that has begun; 0 if `spec` is a proposal. */
    char name[QUO_PLAN_NAME_MAX];
    struct quo_plan_spec spec;
    uint32_t greeted; /* The changes whose new nodes have been identified. */
    uint64_t guests[QUO_PLAN_CHANGES_MAX][QUO_GAUGE_COUNT]; /* The gauges of those nodes. */
    struct quo_inquiry inquiry;
    struct quo_map *next; /* The map with which the plan begins. */
    struct quo_plan_size size;
    struct quo_sample sample;
    enum quo_plan_fault fault;
    struct quo_safety safety;
    uint32_t joined;  /* A running plan that already makes this change; 0 if none. */
    bool grows;       /* The change of a namespace gives it more replicas, which takes a plan. */
    bool is_alone;    /* The plan begins without the stored state of the cluster. */
    uint32_t changed; /* The id of the namespace that `next` adds, sets or removes; 0 if none. */
    /* The map that was announced to the nodes before a namespace is added; epoch 0: none was. */
    uint32_t announced_epoch, announced_removals;
    char why[QUO_PROBLEM_DETAIL_MAX];
};

static inline bool quo_plan_is_namespace_only(const struct quo_plan_work *work)
{
    return work->spec.ns.verb != QUO_NAMESPACE_KEEP && !work->grows;
}

/* Returns whether the plan is wrong whatever the new nodes say, so that they need not be asked.
 * Sets `next`, `fault` and `why`. */
bool quo_plan_fails_local_checks(struct quo_plan_work *work);

/* Sets those and `size`. Requires that the new nodes were greeted, and the inquiry has ended. */
void quo_plan_check_proposal(struct quo_plan_work *work);

#endif
