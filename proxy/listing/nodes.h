/* Whom a listing in the order of keys asks, and how both sides agree on who holds what. */
#ifndef QUORATE_LISTING_NODES_H
#define QUORATE_LISTING_NODES_H

#include "proxy/service/state.h"

/* Marks in `nodes`, by place in the map, as few as hold every partition in a quorum of r, the
 * near and fast ones if there is a choice; all that can be reached if `is_wide`. Returns false if
 * those are not enough.
 */
bool quo_list_choose_nodes(const struct quo_service *service, const struct quo_namespace *ns,
                           uint8_t r, bool is_wide, bool *nodes);

/* How many replicas of a partition are among the nodes, where there are fewest; 0 if that is no
 * quorum of r. */
uint8_t quo_list_count_least(const struct quo_service *service, const struct quo_namespace *ns,
                             uint8_t r, const bool *nodes);

/* Tells a receipt of the first partition that has no quorum of r among the nodes: who is there of
 * its replicas, if the nodes `have_answered`, and who is missing. Requires that there is one. */
void quo_list_note_shortage(struct quo_service *service, const struct quo_namespace *ns, uint8_t r,
                            const bool *nodes, bool have_answered, struct quo_receipt *receipt);

/* Of the entries that name the node. */
uint64_t quo_list_digest_entries(const struct quo_service *service, const struct quo_namespace *ns,
                                 uint32_t node);

/* A node has other entries in force: newer ones are learnt. Those that it lacks it learns from the
 * scans that a listing by partitions makes. */
void quo_list_learn_entries(struct quo_service *service, struct quo_slice entries);

#endif
