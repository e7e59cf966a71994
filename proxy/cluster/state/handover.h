/* The state of the cluster in a service such as etcd, taken over from the nodes where they have
 * one: from before the settings named the service, or from a proxy whose settings do not name it.
 *
 * In the place of their map the nodes then get a mark, which has to be renewed. While it is fresh,
 * proxies that keep the state in the nodes change nothing (embedded.h), nor do those whose settings
 * name another service: the mark has its id. All are changed by compare-and-set, so no change gets
 * lost between them.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_STATE_HANDOVER_H
#define QUORATE_CLUSTER_STATE_HANDOVER_H

#include "proxy/cluster/state/embedded.h"

struct quo_handover {
    struct quo_cluster_state state;
    struct quo_cluster_state *service;
    struct quo_embedded_state *nodes;
    uint64_t checked_us; /* when the mark was fresh, or the nodes had no state; 0: never */
};

/* Both live as long as it. `nodes` is used by nobody else. */
void quo_handover_init(struct quo_handover *handover, struct quo_cluster_state *service,
                       struct quo_embedded_state *nodes);

#endif
