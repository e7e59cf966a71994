/* Reads that must not show half of a write of several keys: strong reads that have met an intent,
 * and reads from a snapshot (api/protocol/atomic.md, X6). They look up at the deciding key whether
 * the intent has taken effect.
 */
#ifndef QUORATE_SERVICE_INTENTS_READING_H
#define QUORATE_SERVICE_INTENTS_READING_H

#include "proxy/service/ops.h"

/* Takes over the answer to a GET, and its ticket, if the response has an intent that matters.
 * Returns whether it has. */
bool quo_reading_take_over(struct quo_service *service, const struct quo_op *op,
                           quo_answer_fn *answer, const struct quo_response *response);

/* As quo_service_submit, of a GET that names a snapshot. */
enum quo_status quo_reading_submit(struct quo_service *service, const struct quo_request *request,
                                   quo_answer_fn *answer, void *context, quo_ticket *ret_ticket);

/* As quo_service_abandon. Does nothing to other tickets. */
void quo_reading_abandon(struct quo_service *service, quo_ticket ticket);

#endif
