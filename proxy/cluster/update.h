/*
 * Changes the cluster map: reads the newest one, lets a callback make the next, stores that by
 * compare-and-set, and sends it to all nodes. Other processes learn it from them.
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
    /* Replaces `state` while a plan accepts a loss (survivors.h). NULL if an external service keeps
     * the state. */
    struct quo_cluster_state *survivors;
    const struct quo_map *map;              /* the loop's own */
    struct quo_map_snapshot *const *newest; /* The newest map that it has adopted. */
    struct quo_update *waiting;             /* Updates that wait for the loop to adopt a map. */
    struct quo_update *running;             /* All updates that have not ended. */
    /* By index in `map`: the newest epoch that the node has confirmed when it was sent a map. */
    uint32_t node_epochs[QUO_NODES_MAX];
    uint32_t logged_epoch;  /* The epoch in force when an invalid map was last logged. */
    uint32_t untaken_epoch; /* The epoch in force when the nodes last proved not to have it. */
};

enum quo_update_result {
    QUO_UPDATE_DONE = 1,
    QUO_UPDATE_NOTHING, /* There was nothing to change. */
    QUO_UPDATE_AWAY,    /* The state is unreachable, a map is invalid, or memory ran out. */
    QUO_UPDATE_UNKNOWN, /* The same, but the change may have taken effect, or still may. */
};

/* Makes the successor of the newest map in `next`, which starts zeroed. Returns true if `next`,
 * with a higher epoch, is to replace the map. May be called again if other proxies change the
 * map. */
typedef bool quo_update_decide_fn(void *context, const struct quo_map *map, struct quo_map *next);
/* This decision changes nothing, so that the update only finds the newest map. */
quo_update_decide_fn quo_update_decide_no_change;
/* `epoch` is that of the newest map known at the end. */
typedef void quo_updated_fn(void *context, enum quo_update_result result, uint32_t epoch);

/* Calls `done` exactly once, perhaps before it returns. */
void quo_update_begin(struct quo_updates *updates, quo_update_decide_fn *decide,
                      quo_updated_fn *done, void *context);

/* Changes nothing, and sends the newest map to all nodes, so that `node_epochs` is up to date. */
void quo_update_send_map_to_nodes(struct quo_updates *updates, quo_updated_fn *done, void *context);

/* Sets, for each node of `map`, whether it has confirmed a map of this epoch or a newer one. */
void quo_updates_find_informed(const struct quo_updates *updates, const struct quo_map *map,
                               uint32_t epoch, bool ret[QUO_NODES_MAX]);

/* Returns whether the state holds the newest map. Without an external service, that is so only
 * after the first change. */
bool quo_updates_is_map_in_state_store(const struct quo_updates *updates);

/* Like quo_update_begin, but bypasses the state, which has lost its quorum. This starts a plan with
 * accept_loss. Requires `survivors`. */
void quo_update_begin_without_quorum(struct quo_updates *updates, quo_update_decide_fn *decide,
                                     quo_updated_fn *done, void *context);

/* Drops all updates without calling back. Neither the state nor the service may answer afterwards.
 */
void quo_updates_free(struct quo_updates *updates);

/* Returns when quo_updates_retry_waiting must next be called (monotonic us), or UINT64_MAX for
 * never. */
uint64_t quo_updates_next_retry_us(const struct quo_updates *updates);
void quo_updates_retry_waiting(struct quo_updates *updates, uint64_t mono_us);

#endif
