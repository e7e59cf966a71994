/* Where nodes are said to listen, before the map in force says so. A link that fails tries that
 * address too, which is safe because HELLO proves who answers. Threads: any. */
#ifndef QUORATE_RUNTIME_ADDRESS_HINTS_H
#define QUORATE_RUNTIME_ADDRESS_HINTS_H

#include "quorate/cluster.h"

struct quo_address_hint {
    uint64_t replica;
    uint16_t port;
    char host[QUO_HOST_MAX + 1];
};

/* Replaces the node's hint. Beyond QUO_NODES_MAX nodes, the oldest one's is forgotten. */
void quo_address_hints_add(const struct quo_node_info *node);
/* Returns whether there is a hint for the replica. */
bool quo_address_hints_find(uint64_t replica, struct quo_address_hint *ret);

#endif
