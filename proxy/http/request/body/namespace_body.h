/* What a plan wants of a namespace, as JSON: its name, and members as a map file has them.
 *
 *   {"name": "shop", "kind": "cas", "read": "session"}
 */
#ifndef QUORATE_HTTP_NAMESPACE_BODY_H
#define QUORATE_HTTP_NAMESPACE_BODY_H

#include <yajl/yajl_tree.h>

#include "proxy/cluster/rules/namespace_wish.h"
#include "proxy/http/request/problem.h"

/* Returns false with a BAD_BODY problem. What numbers and levels say together is judged by
 * quo_namespace_change. */
bool quo_namespace_body_take(yajl_val value, enum quo_namespace_verb verb,
                             struct quo_namespace_wish *ret, struct quo_problem *problem);

#endif
