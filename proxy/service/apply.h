/* The change of a consensus write, applied to the record found.
 */
#ifndef QUORATE_SERVICE_APPLY_H
#define QUORATE_SERVICE_APPLY_H

#include "proxy/service/state.h"

/* Carries out an APPLY effect: makes QUO_OP_RECORD and the operation's result from `base` (the
 * bytes kept; empty: there is no record, or no memory to keep it). Without memory nothing is made
 * and the decision is to keep what is there: no ACC can be sent then. */
enum quo_decision quo_apply_change(struct quo_service *service, struct quo_op *op,
                                   const struct quo_effect *effect, struct quo_slice base);

/* What such a change is told. */
struct quo_change_context quo_apply_context(const struct quo_service *service,
                                            const struct quo_op *op,
                                            const struct quo_effect *effect);
/* Encodes the record into QUO_OP_RECORD. Returns false when out of memory. */
bool quo_apply_keep(struct quo_service *service, struct quo_op *op, const struct quo_record *made);

/* Decodes the record that an APPLY is about, with what the promises say of its history [S13]. */
struct quo_record quo_apply_decode_base(struct quo_slice base, const struct quo_effect *effect);
/* Gives the record that was made the value of this hidden write. Without memory, none is left. */
void quo_apply_adopt(struct quo_service *service, struct quo_op *op, struct quo_slice hidden);

#endif
