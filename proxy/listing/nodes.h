/* Chooses the nodes that a sorted listing asks, and checks that they have the proxy's entries. */
#ifndef QUORATE_LISTING_NODES_H
#define QUORATE_LISTING_NODES_H

#include "proxy/service/state.h"

/* Marks in `nodes`, by index in the map, a small set of nodes that includes a quorum of r for every
 * partition, preferring near and fast ones. If `is_wide`, it marks all reachable nodes. Returns
 * false if the reachable nodes are not enough. */
bool quo_list_choose_nodes(const struct quo_service *service, const struct quo_namespace *ns,
                           uint8_t r, bool is_wide, bool *nodes);

/* Returns the smallest number of replicas that any partition has among the nodes, or 0 if some
 * partition has no quorum of r. */
uint8_t quo_list_count_least(const struct quo_service *service, const struct quo_namespace *ns,
                             uint8_t r, const bool *nodes);

/* Describes in the receipt the first partition that has no quorum of r among the nodes: which
 * replicas answered (if `have_answered`), and which are missing. Requires that there is such a
 * partition. */
void quo_list_note_shortage(struct quo_service *service, const struct quo_namespace *ns, uint8_t r,
                            const bool *nodes, bool have_answered, struct quo_receipt *receipt);

/* Returns a digest of the entries in which the node holds the namespace. */
uint64_t quo_list_digest_entries(const struct quo_service *service, const struct quo_namespace *ns,
                                 uint32_t node);

/* Adopts the newer entries from a node whose entries differ from ours. The node learns those that
 * it lacks from the scans of a listing by partitions. */
void quo_list_learn_entries(struct quo_service *service, struct quo_slice entries);

#endif
