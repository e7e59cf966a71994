/* Reads that must not show half of an atomic batch: those above level eventual that found an intent
 * [X10], and all GETs from a snapshot. They ask the deciding key whether it has taken effect. */
#ifndef QUORATE_SERVICE_READS_READING_H
#define QUORATE_SERVICE_READS_READING_H

#include "proxy/service/ops.h"

/* If a GET's response has an intent that matters, takes over the answer and the ticket, and returns
 * true. */
bool quo_reading_try_look_up_intent_outcome(struct quo_service *service, const struct quo_op *op,
                                            quo_answer_fn *answer,
                                            const struct quo_response *response);

/* Like quo_service_submit, for a GET that names a snapshot. */
enum quo_status quo_reading_submit_snapshot_get(struct quo_service *service,
                                                const struct quo_request *request,
                                                quo_answer_fn *answer, void *context,
                                                quo_ticket *ret_ticket);

/* Like quo_service_abandon. Ignores tickets that are not this file's. */
void quo_reading_abandon(struct quo_service *service, quo_ticket ticket);

#endif
