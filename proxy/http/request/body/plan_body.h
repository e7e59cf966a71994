/* The body that asks for a plan, with one or more of these members:
 *
 *   {"replace": {"node-3": {"name": "node-4", "host": "10.0.0.14", "port": 7001}},
 *    "add": [{"name": "node-5", "host": "10.0.0.15", "port": 7001, "weight": 200}],
 *    "remove": ["node-2"], "weights": {"node-1": 50}, "zones": {"b": ["node-1", "node-6"]},
 *    "replicas": 5, "destroyed": false, "accept_loss": false}
 *
 * A node that comes may have its "replica" id and its "zone" beside these; otherwise it is asked
 * for the former. Or with one of these (namespace_body.h):
 *
 *   {"add_namespace": {"name": "shop", "kind": "cas"}}
 *   {"set_namespace": {"name": "shop", "read": "session"}}
 *
 * Pure, but that the JSON library allocates.
 */
#ifndef QUORATE_HTTP_PLAN_BODY_H
#define QUORATE_HTTP_PLAN_BODY_H

#include "proxy/cluster/rules/plan.h"
#include "proxy/http/request/problem.h"

#define QUO_PLAN_BODY_MAX 4096u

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

#endif
