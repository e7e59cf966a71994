/* [Z8] Keeps the blind writes of a sequence in order. They form a list, and wait while one of them
 * runs. Then only the last one is sent, since it would replace the others at once. Those are
 * skipped: they get versions just below its own, and succeed if it does. */
#ifndef QUORATE_SERVICE_BUNDLES_BLIND_H
#define QUORATE_SERVICE_BUNDLES_BLIND_H

#include "proxy/service/state.h"

/* Appends a write to the list of the one that it follows. Returns false if there is none to wait
 * for, so that it may start. */
bool quo_blind_join_sequence(struct quo_service *service, struct quo_op *op, quo_ticket follows);

/* Requires the first write of a list. Returns the write that is to be sent in its place. That
 * write takes over the highest `above` of those that it skips, and starts no earlier than `first`.
 */
struct quo_op *quo_blind_choose_last(struct quo_op *first);

/* Makes the versions of the writes that `op` skips. Its own has to be made afterwards. */
void quo_blind_tag_skipped(struct quo_service *service, struct quo_op *op,
                           struct quo_version above);

/* Requires that `op` has its outcome. Answers the writes that it has skipped, and starts those that
 * have waited for it. */
void quo_blind_end_turn(struct quo_service *service, struct quo_op *op);

#endif
