/* Drives one operation: feeds its coordinator an event, carries out the effects, feeds what they
 * bring, answers, and lets go of it when it is over.
 */
#ifndef QUORATE_SERVICE_DRIVE_H
#define QUORATE_SERVICE_DRIVE_H

#include "proxy/service/state.h"

/* Makes the plan for an operation under the newest entry known. */
void quo_drive_plan(struct quo_service *service, uint16_t partition, const struct quo_namespace *ns,
                    struct quo_plan *ret);

/* Likewise, for one that is under way. */
void quo_drive_plan_of(struct quo_service *service, const struct quo_op *op, struct quo_plan *ret);

/* Has the operation ask a slow replica besides, if it is time to see whether that one still is
 * slow. Nobody waits for its reply. */
void quo_drive_probe(struct quo_service *service, struct quo_plan *plan);

/* Requires that it is started. After this call the operation may be over and its slot free;
 * `answer` may have been called. */
void quo_drive(struct quo_service *service, struct quo_op *op, const struct quo_event *event);
/* Likewise, with a FORWARDED event and the record that came with it; empty: none. */
void quo_drive_forwarded(struct quo_service *service, struct quo_op *op,
                         const struct quo_event *event, struct quo_slice record);

/* Ends an operation that awaits nothing but late replies, as if its time were over. */
void quo_drive_give_up(struct quo_service *service, struct quo_op *op);
/* Ends an operation, whatever it waits for. Requires that it is answered. */
void quo_drive_end(struct quo_service *service, struct quo_op *op);

/* A random id for our versions, new and never 0. */
uint64_t quo_drive_fresh_node(struct quo_service *service);

/* Sets `early` and `far_us` of a plan by what has been measured so far. */
void quo_drive_judge_distance(struct quo_service *service, struct quo_plan *plan);

/* Puts a home that was slow or late first again, unless it is stalled now or a quorum is near. What
 * a session reads elsewhere keeps it away from home for minutes. Requires `far_us`. */
void quo_drive_favour_home(const struct quo_service *service, struct quo_plan *plan);

#endif
