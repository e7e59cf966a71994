/* Tells which nodes quorate join has started on one machine. It gives the second node a name that
 * ends in _n2, and so on up to _n8. Other nodes count as machines of their own even if they share a
 * host, as those of quorate try do. Pure. */
#ifndef QUORATE_API_CLUSTER_MACHINES_H
#define QUORATE_API_CLUSTER_MACHINES_H

#include "quorate/cluster.h"

/* Returns the ending of a further node's name, such as "_n2", or "" for a machine's first node. */
const char *quo_further_node_ending(const char *name);

/* A leaving node is apart from the staying ones, which may be its successors at that address. */
bool quo_same_machine(const struct quo_node_info *a, const struct quo_node_info *b);

/* Counts the machines of the staying nodes. */
uint32_t quo_map_count_machines(const struct quo_map *map);

/* Wherever most nodes decide, each machine has one vote, which its nodes divide. Otherwise one
 * large machine could outvote all others, or be missed by every majority. */
#define QUO_MACHINE_VOTE 840u /* Up to eight nodes divide this evenly. */
struct quo_votes {
    uint16_t of[QUO_NODES_MAX]; /* By index in the map. */
    uint32_t total;
};
struct quo_votes quo_map_divide_votes(const struct quo_map *map);
bool quo_map_has_divided_vote(const struct quo_map *map);
/* Returns whether these nodes have more than half as many votes as the staying ones. */
bool quo_map_is_majority(const struct quo_map *map, const bool agrees[static QUO_NODES_MAX]);

#define QUO_PROTOCOL_MACHINES 15u /* This is the first version that divides votes (rpc.h). */

#endif
