/* The steps of a request about a plan. plans.c parses it, plan_greeting.c identifies its new nodes,
 * plan_judging.c judges it, and plan_storing.c changes the map. Each step either calls the next
 * one, or ends the request through plan_work.c, which frees the work. */
#ifndef QUORATE_HTTP_CLUSTER_PLAN_WORK_H
#define QUORATE_HTTP_CLUSTER_PLAN_WORK_H

#include "proxy/cluster/inquiry.h"
#include "proxy/cluster/rules/removal.h"
#include "proxy/http/cluster/facts.h"
#include "proxy/http/cluster/plans.h"
#include "proxy/http/cluster/unlisting.h"

/* The work for one request. It lives until its last step has ended, even if the request is gone. */
struct quo_plan_work {
    struct quo_http *http;
    struct quo_http_exchange *exchange; /* NULL once nobody waits for the answer. */
    enum quo_route route;
    uint32_t number; /* The number of a plan that has begun; 0 if `spec` is a proposal. */
    char name[QUO_PLAN_NAME_MAX];
    struct quo_plan_spec spec;
    uint32_t greeted; /* The changes whose new nodes have been identified. */
    struct quo_node_facts guests[QUO_PLAN_CHANGES_MAX]; /* This is what they reported. */
    struct quo_cluster_facts facts;
    struct quo_inquiry inquiry;
    struct quo_map *next; /* The map with which the plan begins. */
    struct quo_plan_size size;
    struct quo_sample sample;
    enum quo_plan_fault fault;
    struct quo_safety safety;
    struct quo_unlisting unlisting;
    uint32_t joined;   /* A running plan that already makes this change; 0 if none. */
    bool is_alone;     /* The plan begins without the stored state of the cluster. */
    uint32_t changed;  /* The id of the namespace that `next` adds, sets or removes; 0 if none. */
    uint32_t given;    /* The id of a namespace to which the request gives too few copies, or 0. */
    uint32_t accepted; /* The number for the answer, while the request is being completed. */
    /* The map that was announced to the nodes before a namespace is added; epoch 0: none was. */
    uint32_t announced_epoch, announced_removals;
    char why[QUO_PROBLEM_DETAIL_MAX];
};

/* Returns the newest map that this proxy has. */
const struct quo_map *quo_plan_work_map(const struct quo_plan_work *work);

/* Steps */

void quo_plan_work_greet_new_nodes(struct quo_plan_work *work);
/* Asks the nodes how they are, and then reports on the plan, previews it or starts it. */
void quo_plan_work_ask_nodes(struct quo_plan_work *work);
void quo_plan_work_start(struct quo_plan_work *work);
void quo_plan_work_cancel(struct quo_plan_work *work);

/* Endings */

/* Sends http->text. Any status but 200 gets the plan's `name` as its location. */
void quo_plan_work_send_answer(struct quo_plan_work *work, int status, const char *name);
void quo_plan_work_accept(struct quo_plan_work *work, uint32_t id);
void quo_plan_work_refuse(struct quo_plan_work *work, const struct quo_problem *problem);
/* Refuses the request for work->fault and work->why. */
void quo_plan_work_refuse_fault(struct quo_plan_work *work);
void quo_plan_work_refuse_unstored(struct quo_plan_work *work, enum quo_update_result result);
void quo_plan_work_refuse_not_running(struct quo_plan_work *work);

#endif
