/* The state of the cluster in the cluster itself: ordinary keys under consensus, in the namespace
 * QUO_CLUSTER_NAMESPACE, which no client reaches. So it is repaired, and moves, as all data do.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_STATE_EMBEDDED_H
#define QUORATE_CLUSTER_STATE_EMBEDDED_H

#include "proxy/service/service.h"
#include "quorate/cluster_state.h"
#include "quorate/own_namespace.h"

/* In the place of the map: other proxies keep the state in a service (handover.h), whose id
 * follows. They renew this as often as the second figure says, and after the first one they are
 * taken to be gone. */
#define QUO_STATE_ELSEWHERE "elsewhere"
#define QUO_STATE_FRESH_MS 30000u
#define QUO_STATE_RENEW_MS 10000u

/* Every call is answered with AWAY while the map has no such namespace, and reads of the map while
 * other proxies keep it elsewhere. */
struct quo_embedded_state {
    struct quo_cluster_state state;
    struct quo_env *env;
    struct quo_service *service;
    const struct quo_map *map; /* the service's */
    /* What this proxy itself puts there; empty: it uses no service. Only that of others is heeded.
     */
    char mark[sizeof QUO_STATE_ELSEWHERE + 16];
    /* Until when (wall clock, ms) the state is surely kept elsewhere. One loop looks, all tell
     * users. */
    _Atomic uint64_t *elsewhere_until_ms;
};

/* `elsewhere_until_ms`: 0 at first, and the same for all loops of a proxy. */
void quo_embedded_state_init(struct quo_embedded_state *embedded, struct quo_env *env,
                             struct quo_service *service, const struct quo_map *map,
                             _Atomic uint64_t *elsewhere_until_ms);

#endif
