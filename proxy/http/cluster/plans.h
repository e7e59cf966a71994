/* Plans: plan_body.c parses, plans.c checks, begins and stops them, and plan_answer.c answers. */
#ifndef QUORATE_HTTP_CLUSTER_PLANS_H
#define QUORATE_HTTP_CLUSTER_PLANS_H

#include "proxy/cluster/rules/move.h"
#include "proxy/cluster/rules/plan.h"
#include "proxy/http/common/route.h"
#include "quorate/cluster_state.h"
#include "quorate/metrics.h"

/* The body that asks for a plan, with one or more of these members:
 *
 *   {"replace": {"node-3": {"name": "node-4", "host": "10.0.0.14", "port": 7001}},
 *    "add": [{"name": "node-5", "host": "10.0.0.15", "port": 7001, "weight": 200}],
 *    "remove": ["node-2"], "weights": {"node-1": 50}, "zones": {"b": ["node-1", "node-6"]},
 *    "replicas": 5, "destroyed": false, "accept_loss": false}
 *
 * A node that comes may have its "replica" id and its "zone" beside these; otherwise it is asked
 * for the former. Or with one of these, whose members are those of a map file:
 *
 *   {"add_namespace": {"name": "shop", "kind": "cas"}}
 *   {"set_namespace": {"name": "shop", "read": "session"}}
 *
 * Pure, but that the JSON library allocates.
 */

/* Returns false with a BAD_BODY or VALUE_TOO_LARGE problem. */
bool quo_plan_body_parse(struct quo_slice body, struct quo_plan_wish *ret,
                         struct quo_problem *problem);

/* The name of a plan that nobody has begun is its whole body, so that every proxy can begin it; of
 * one that was begun it is a number. */
#define QUO_PLAN_BODY_ROOM (QUO_PLAN_BODY_MAX + 2u)
#define QUO_PLAN_NAME_MAX (QUO_PLAN_BODY_ROOM / 3u * 4u + 5u)
void quo_plan_name_write(struct quo_slice body, char out[QUO_PLAN_NAME_MAX]);
/* Sets *ret_number, or writes the body with *ret_number 0. Returns false for what is no name. */
bool quo_plan_name_read(struct quo_slice name, uint32_t *ret_number,
                        uint8_t out[QUO_PLAN_BODY_ROOM], size_t *ret_len);

/* Plans as JSON: what one would move, and how far one is. */

#define QUO_PLAN_WAITS_SHOWN 16u

/* A plan that nobody has begun; `next` is the map that it would begin with. */
void quo_plan_render_proposal(const char *name, const struct quo_map *next,
                              const struct quo_plan_size *size, struct quo_text *text);

/* Adds members to the answer to a plan that has changed the namespace with this id: the nodes that
 * have not confirmed `next`, and after a removal whether they can still serve it. `informed`: by
 * index in `next`. */
void quo_plan_render_unreached(const struct quo_map *next, uint32_t ns_id, const bool *informed,
                               struct quo_text *text);

/* What is known of a node that has said nothing of its partitions. */
struct quo_plan_silence {
    bool is_starting; /* it runs, and does not serve yet... */
    bool catches_up;  /* ...or serves, and has no vote yet; else it has not answered... */
    uint64_t seconds; /* ...for so long */
};

/* The plan that is under way, or with map->plan.id 0 one that is over. `service`: keeps the state
 * of the cluster; while it has trouble, all of the plan waits. NULL: none does. `silences`: by
 * index in the map. */
void quo_plan_render_progress(uint32_t id, const struct quo_map *map, const char *service,
                              const struct quo_state_trouble *trouble,
                              struct quo_move_reports *reports,
                              const struct quo_plan_silence *silences, struct quo_text *text);

#endif
