/*
 * Keeps the cluster's state in an external service such as etcd, and takes over any state that the
 * nodes have. That may date from before the service was configured, or come from a proxy that is
 * not configured for it.
 *
 * The nodes' copy of the map is then replaced by a mark, which must be renewed. While it is fresh,
 * proxies that keep the state in the nodes change nothing (embedded.h). Nor do proxies that use
 * another service, because the mark contains the service's id. All changes use compare-and-set, so
 * none is lost in the handover.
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
    uint64_t checked_us; /* When the nodes' state was last checked; 0 if never. */
};

/* `service` and `nodes` must outlive the handover, which needs exclusive use of `nodes`. */
void quo_handover_init(struct quo_handover *handover, struct quo_cluster_state *service,
                       struct quo_embedded_state *nodes);

#endif
