/* How much the nodes that are left have, where too few are: before which moment every write that
 * was completed is surely on them.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_SAFETY_H
#define QUORATE_CLUSTER_SAFETY_H

#include "proxy/service/service.h"

#define QUO_SAFETY_UNKNOWN UINT32_MAX

/* Zero-initialise. Nodes by index in the service's map. */
struct quo_safety {
    struct quo_service *service;
    const struct quo_map *map;
    void (*done)(void *context);
    void *context;
    uint32_t partition, ns; /* that is asked about */
    bool is_asking;
    uint32_t lost; /* partitions of which no replica answers */
    struct quo_safety_node {
        bool counts;     /* it holds a partition that lacks a quorum */
        uint32_t age_ms; /* of that moment; QUO_SAFETY_UNKNOWN: it cannot tell */
    } nodes[QUO_NODES_MAX];
};

/* Calls `done` once, perhaps before it returns. */
void quo_safety_begin(struct quo_safety *safety, struct quo_service *service,
                      const struct quo_map *map, void (*done)(void *context), void *context);

/* Says it in sentences, behind what `out` holds already; cuts off what has no room. */
void quo_safety_describe(const struct quo_safety *safety, uint64_t now_ms, char *out, size_t size);

#endif
