/*
 * A bundle takes the queued writes of one key through consensus together (api/protocol/bundles.md).
 *
 * The bundle is an unkeyed operation of its own, at the head of the key's queue. Its change applies
 * its writes one after the other. They stay in the queue, and have neither coordinator nor deadline
 * until the bundle ends. Forwarded reads join it too, as writes that change nothing.
 */
#ifndef QUORATE_SERVICE_BUNDLES_BUNDLE_H
#define QUORATE_SERVICE_BUNDLES_BUNDLE_H

#include "proxy/service/state.h"

/* Returns the operation to start now: a new bundle that begins with `first` [Z1], or `first` itself
 * if it has to go alone. */
struct quo_op *quo_bundle_gather_writes(struct quo_service *service, struct quo_op *first);

/* As quo_apply_change, for a bundle. Each write that is decided gets its result and its record. */
enum quo_decision quo_bundle_apply_writes(struct quo_service *service, struct quo_op *bundle,
                                          const struct quo_effect *effect, struct quo_slice base);

/* Call when the bundle's coordinator has answered. Answers the writes that it has decided; the
 * others wait for their turn again. */
void quo_bundle_answer_or_requeue(struct quo_service *service, struct quo_op *bundle);

/* Returns `first` of struct quo_rmw_options, for a write that may have been in a bundle. */
struct quo_version quo_bundle_first_ballot_of(const struct quo_op *write);

#endif
