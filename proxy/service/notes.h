/* Looks up a consensus write's own note, and stores notes for the operations that leave its key's
 * ring (quorate/note.h). Notes are ordinary records, sent in ordinary messages. */
#ifndef QUORATE_SERVICE_NOTES_H
#define QUORATE_SERVICE_NOTES_H

#include "proxy/service/ops.h"

/* Returns how many ring entries of the new record are to become notes. */
uint16_t quo_notes_count_due(const struct quo_service *service, const struct quo_op *op);
/* Returns the ring index of the one among them with this version, or QUO_RING_MAX if none. */
uint16_t quo_notes_find_ring_index(const struct quo_service *service, const struct quo_op *op,
                                   struct quo_version at);
/* Both return whether all their requests were sent. */
bool quo_notes_send_recall(struct quo_service *service, const struct quo_op *op,
                           const struct quo_effect *effect);
bool quo_notes_store(struct quo_service *service, const struct quo_op *op,
                     const struct quo_effect *effect);

#endif
