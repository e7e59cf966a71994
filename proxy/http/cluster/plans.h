/* Plans as JSON: plan_body.c parses them, and plan_answer.c writes them. */
#ifndef QUORATE_HTTP_CLUSTER_PLANS_H
#define QUORATE_HTTP_CLUSTER_PLANS_H

#include "proxy/cluster/rules/advice.h"
#include "proxy/cluster/rules/move.h"
#include "proxy/http/common/route.h"
#include "proxy/http/server/exchange.h"
#include "quorate/cluster_state.h"
#include "quorate/metrics.h"

/* The body of a request for a plan has one or more of these members:
 *
 *   {"replace": {"node-3": {"name": "node-4", "host": "10.0.0.14", "port": 7001}},
 *    "add": [{"name": "node-5", "host": "10.0.0.15", "port": 7001, "weight": 200}],
 *    "remove": ["node-2"], "weights": {"node-1": 50}, "zones": {"b": ["node-1", "node-6"]},
 *    "replicas": 5, "destroyed": false, "accept_loss": false}
 *
 * A new node may also have a "zone" and a "replica" id; without an id, the node is asked for it.
 * Alternatively the body changes one namespace, whose members are those of a map file:
 *
 *   {"add_namespace": {"name": "shop", "kind": "cas"}}
 *   {"set_namespace": {"name": "shop", "read": "session"}}
 *
 * Or it changes only addresses:
 *
 *   {"addresses": {"node-2": {"host": "10.0.0.22", "port": 7001}}, "remove_proxies": ["proxy-3"]}
 *
 * Parsing is pure, except that the JSON library allocates.
 */

/* Returns false with a BAD_BODY or VALUE_TOO_LARGE problem. */
bool quo_plan_body_parse(struct quo_slice body, struct quo_plan_spec *ret,
                         struct quo_problem *problem);

/* The name of a proposed plan encodes its whole body, so that any proxy can begin it. A plan that
 * has begun is named by a number. */
#define QUO_PLAN_BODY_ROOM (QUO_PLAN_BODY_MAX + 2u)
#define QUO_PLAN_NAME_MAX (QUO_PLAN_BODY_ROOM / 3u * 4u + 5u)
void quo_plan_encode_body_as_url_name(struct quo_slice body, char out[QUO_PLAN_NAME_MAX]);
/* Sets *ret_number, or sets it to 0 and decodes the body. Returns false for an invalid name. */
bool quo_plan_decode_url_name(struct quo_slice name, uint32_t *ret_number,
                              uint8_t out[QUO_PLAN_BODY_ROOM], size_t *ret_len);

/* Plans as JSON: what a proposal would move, and the progress of a running plan */

#define QUO_PLAN_WAITS_SHOWN 16u

/* Writes a proposed plan. `next` is the map that it would begin with. */
void quo_plan_render_proposal(const char *name, const struct quo_plan_spec *spec,
                              const struct quo_map *next, const struct quo_plan_size *size,
                              const struct quo_advice *advice, struct quo_text *text);

/* Adds members to the answer to a plan that has changed the namespace with this id: the nodes that
 * have not confirmed `next`, and after a removal whether they can still serve it. `informed`: by
 * index in `next`. */
void quo_plan_render_uninformed_nodes(const struct quo_map *next, uint32_t ns_id,
                                      const bool *informed, struct quo_text *text);

/* The status of a node that has not reported on its partitions. */
struct quo_plan_silence {
    bool is_starting; /* It runs, but does not serve yet. */
    bool catches_up;  /* It serves, but may not vote yet. */
    uint64_t seconds; /* If neither is true, the time for which it has not answered. */
};

/* Writes the progress of plan `id`, which is running or over. `service` names the service that
 * keeps the cluster's state, or is NULL; while that has trouble, the whole plan waits. `silences`
 * is indexed like the map's nodes. */
void quo_plan_render_progress(uint32_t id, const struct quo_map *map, const char *service,
                              const struct quo_state_trouble *trouble,
                              struct quo_move_reports *reports,
                              const struct quo_plan_silence *silences,
                              const struct quo_advice *advice, struct quo_text *text);

#endif
