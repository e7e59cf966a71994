/* A change of the cluster map: reads the newest one, has somebody decide on it, puts the next in
 * its place by compare-and-set, and tells all nodes. Processes learn it from them.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_UPDATE_H
#define QUORATE_CLUSTER_UPDATE_H

#include "proxy/service/service.h"
#include "quorate/cluster_state.h"
#include "quorate/map_snapshot.h"

struct quo_update;

/* One for each loop of a proxy. Set the options, zero the rest. */
struct quo_updates {
    struct quo_env *env;
    struct quo_service *service;
    struct quo_cluster_state *state;
    struct quo_cluster_state *survivors; /* in its place while a plan accepts a loss (survivors.h);
                                          * NULL: a service keeps the state */
    const struct quo_map *map;           /* the loop's own */
    struct quo_map_snapshot *const *newest; /* the newest that it has followed */
    struct quo_update *waiting;             /* for a map to be taken up */
    /* By index in `map`: the newest epoch that the node has confirmed when it was sent a map. */
    uint32_t node_epochs[QUO_NODES_MAX];
};

enum quo_update_result {
    QUO_UPDATE_DONE = 1,
    QUO_UPDATE_NOTHING, /* nothing was to be changed */
    QUO_UPDATE_AWAY,    /* the state of the cluster cannot be reached, or memory was short */
    QUO_UPDATE_UNKNOWN, /* likewise, but the change may take effect, or have done so */
};

/* Decides what becomes of the newest map. Returns true if `next`, zeroed before, is to take its
 * place; its epoch is higher then. May be asked more than once, when others change the map as well.
 */
typedef bool quo_update_decide_fn(void *context, const struct quo_map *map, struct quo_map *next);
/* `epoch`: of the map that is the newest now, as far as it is known. */
typedef void quo_updated_fn(void *context, enum quo_update_result result, uint32_t epoch);

/* Calls `done` exactly once, perhaps before it returns. */
void quo_update_begin(struct quo_updates *updates, quo_update_decide_fn *decide,
                      quo_updated_fn *done, void *context);

/* Changes nothing, and sends the newest map to all nodes, so that `node_epochs` is up to date. */
void quo_update_announce(struct quo_updates *updates, quo_updated_fn *done, void *context);

/* Whether the newest map is kept where changes are made; without a service only from the first
 * change on. */
bool quo_updates_keep_map(const struct quo_updates *updates);

/* Likewise, without the state, whose quorum is lost: for a change that begins a plan with
 * accept_loss. Requires `survivors`. */
void quo_update_begin_alone(struct quo_updates *updates, quo_update_decide_fn *decide,
                            quo_updated_fn *done, void *context);

/* The next moment (monotonic us) at which quo_updates_expire wants to be called; UINT64_MAX: none.
 */
uint64_t quo_updates_deadline(const struct quo_updates *updates);
void quo_updates_expire(struct quo_updates *updates, uint64_t mono_us);

#endif
