/*
 * Keeps the cluster's state in the cluster itself, as ordinary consensus keys in the namespace
 * QUO_CLUSTER_NAMESPACE, which clients cannot reach. So it is repaired and moved like all other
 * data.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_STATE_EMBEDDED_H
#define QUORATE_CLUSTER_STATE_EMBEDDED_H

#include "proxy/service/service.h"
#include "quorate/cluster_state.h"
#include "quorate/own_namespace.h"

/* A mark that is stored instead of the map, followed by the id of the external service in which
 * other proxies keep the state (handover.h). They renew it every QUO_STATE_RENEW_MS, and it expires
 * after QUO_STATE_FRESH_MS. */
#define QUO_STATE_ELSEWHERE "elsewhere"
#define QUO_STATE_FRESH_MS 30000u
#define QUO_STATE_RENEW_MS 10000u

/* All calls return AWAY while the map lacks that namespace. Reads of the map also do while other
 * proxies keep it elsewhere. */
struct quo_embedded_state {
    struct quo_cluster_state state;
    struct quo_env *env;
    struct quo_service *service;
    const struct quo_map *map; /* the service's */
    /* This proxy's own mark, or empty if it uses no service. Only other marks block it. */
    char mark[sizeof QUO_STATE_ELSEWHERE + 16];
    /* Until when (wall clock, ms) the state is known to be elsewhere. One loop finds that out, and
     * all report it to users. */
    _Atomic uint64_t *elsewhere_until_ms;
};

/* *elsewhere_until_ms starts at 0, and is shared by all loops of a proxy. */
void quo_embedded_state_init(struct quo_embedded_state *embedded, struct quo_env *env,
                             struct quo_service *service, const struct quo_map *map,
                             _Atomic uint64_t *elsewhere_until_ms);

#endif
