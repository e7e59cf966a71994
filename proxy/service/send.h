/* Requests to replicas.
 */
#ifndef QUORATE_SERVICE_SEND_H
#define QUORATE_SERVICE_SEND_H

#include "proxy/service/state.h"

/* Returns the kind with QUO_KIND_SETTLES_REMOVED, if the node understands that. */
uint8_t quo_send_mark_removed(struct quo_service *service, uint32_t node, enum quo_kind kind);
/* The kind that a request of the operation to this node carries. */
static inline uint8_t quo_send_kind(struct quo_service *service, const struct quo_op *op,
                                    uint32_t node, enum quo_kind kind)
{
    return op->settles_removed ? quo_send_mark_removed(service, node, kind) : (uint8_t)kind;
}

/* Sends what a QUERY, STORE, PREP or ACC effect says; `record` is that of a STORE or ACC. Returns
 * false if nothing was sent: there is no connection, a limit is reached, or no record. */
bool quo_send(struct quo_service *service, struct quo_op *op, const struct quo_effect *effect,
              struct quo_slice record);

/* Notes that whoever still owes a reply to a query is at least this slow. */
void quo_send_blame_silent(struct quo_service *service, struct quo_op *op);

/* Whether this node's release knows EARLY_ACC. */
bool quo_send_takes_early(struct quo_service *service, uint32_t node);

#endif
