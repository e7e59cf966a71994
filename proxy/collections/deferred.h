/* Deferring an addition whose replica is silent, and folding it into that replica's slot later
 * (api/protocol/deferred.md). */
#ifndef QUORATE_COLLECTIONS_DEFERRED_H
#define QUORATE_COLLECTIONS_DEFERRED_H

#include "proxy/service/jobs.h"

/* Returns whether the request is an addition that can be deferred. If so, the caller submits it
 * with `may_be_deferred`, and passes the response to quo_service_try_defer_addition. */
bool quo_request_is_deferrable_addition(const struct quo_request *request);

/* If `first`, the response to `request`, says that the key's replica was silent or busy, or has no
 * room for what may be deferred already, starts a job and returns true. `answer` then gets the
 * response that replaces `first`, as from quo_service_submit. The request is copied. */
bool quo_service_try_defer_addition(struct quo_service *service, const struct quo_request *request,
                                    const struct quo_response *first, quo_answer_fn *answer,
                                    void *context, struct quo_job **ret_job);

/* [Q9] Returns whether the request is an addition that may repeat a deferred one from before a
 * restore. If so, the caller passes it to quo_service_check_and_add. `map` is the service's. */
bool quo_request_is_addition_to_check(const struct quo_service *service, const struct quo_map *map,
                                      const struct quo_request *request);
/* Starts a job that also defers the addition if need be. The contract is quo_service_submit's. */
enum quo_status quo_service_check_and_add(struct quo_service *service,
                                          const struct quo_request *request, quo_answer_fn *answer,
                                          void *context, struct quo_job **ret_job);

/* Folds the deferred record with this key, which has a type, into its slot. */
quo_upkeep_fn quo_service_fold_deferred_addition;

#endif
