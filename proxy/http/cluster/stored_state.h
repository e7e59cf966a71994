/* Every request that changes the cluster's state uses these steps. */
#ifndef QUORATE_HTTP_CLUSTER_STORED_STATE_H
#define QUORATE_HTTP_CLUSTER_STORED_STATE_H

#include "proxy/http/server/exchange.h"
#include "quorate/cluster_state.h"

/* If a service keeps the state, the nodes need one too, to name that service (handover.h). Calls
 * `done` once they have it, perhaps before it returns. */
void quo_http_prepare_state(struct quo_http *http, quo_updated_fn *done, void *context);

/* Sets the problem for a change that the store of the cluster's state did not confirm. */
void quo_problem_for_unstored_change(const struct quo_http *http, enum quo_update_result result,
                                     struct quo_problem *problem);

#endif
