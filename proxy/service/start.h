/* The start of operations: after the current event, or when it is their turn.
 */
#ifndef QUORATE_SERVICE_START_H
#define QUORATE_SERVICE_START_H

#include "proxy/service/state.h"

/* Queues the start of an operation that is complete, or lets it wait for its turn. QUO_BUSY: too
 * many wait; nothing has happened. */
enum quo_status quo_start(struct quo_service *service, struct quo_op *op);

/* Queues the start of an operation that has nothing left to wait for. */
void quo_start_after_event(struct quo_service *service, struct quo_op *op);

/* Ends the turn of an operation that is answered, or that no longer waits for it. */
void quo_start_pass_on(struct quo_service *service, struct quo_op *op);

/* A part of a write of several keys is answered: if it has released its key, others can have it. */
void quo_start_released(struct quo_service *service, const struct quo_op *op);

/* Starts those whose turn has come. */
void quo_start_ready(struct quo_service *service);

/* The deadline of an operation that has not begun yet has passed, or its time for the level asked
 * for: then it goes on as a blind write. One that waited for its key to be released, or for the
 * clock, begins. */
void quo_start_give_up(struct quo_service *service, struct quo_op *op);

#endif
