/* The port to the store of the cluster's own state: a few small values, each changed by
 * compare-and-set, so that only one of two concurrent changes takes effect. There is one instance
 * per thread, and all calls and callbacks run in that thread. */
#ifndef QUORATE_CLUSTER_STATE_H
#define QUORATE_CLUSTER_STATE_H

#include "quorate/base.h"
#include "quorate/version.h"

enum quo_state_key {
    QUO_STATE_MAP = 0, /* the newest cluster map, as the text of a map file */
    QUO_STATE_MOVER,   /* the proxy that carries out the current plan */
    QUO_STATE_ID,      /* only in an external service: its id, chosen by its first user */
    QUO_STATE_TOKENS,  /* only in the nodes: the list of the cluster's tokens */
    QUO_STATE_BACKUPS, /* only in the nodes: what the jobs that make backups have reported */
    QUO_STATE_COPIES,  /* only in the nodes: where operators have chosen fewer than three copies */
    QUO_STATE_INSTANCES, /* only in the nodes: the proxies that a revocation waits for */
};

enum quo_state_result {
    QUO_STATE_DONE = 1,
    QUO_STATE_CHANGED, /* cas only: the value has another version, so nothing was done */
    QUO_STATE_UNKNOWN, /* cas only: read the value to learn whether it took effect */
    QUO_STATE_AWAY,    /* the state cannot be reached; nothing was done */
};

struct quo_state_answer {
    enum quo_state_result result;
    struct quo_version version; /* with DONE: the value's version, or none if there is no value */
    struct quo_slice bytes;     /* the value after a get with DONE; borrowed during the callback */
};
/* Called exactly once, possibly before `get` or `cas` returns. */
typedef void quo_state_fn(void *context, const struct quo_state_answer *answer);

/* Describes a current failure of the external service that stores the state. */
#define QUO_STATE_WHY_MAX 128u
struct quo_state_trouble {
    uint64_t us;  /* how long the failure has lasted; 0 if there is none */
    bool answers; /* the service answers reads, but accepts no changes */
    char why[QUO_STATE_WHY_MAX];
};

struct quo_cluster_state;

struct quo_cluster_state_ops {
    void (*get)(struct quo_cluster_state *state, enum quo_state_key key, quo_state_fn *done,
                void *context);
    /* Replaces the value with a copy of `bytes`, if the value has this version. */
    void (*cas)(struct quo_cluster_state *state, enum quo_state_key key, struct quo_version version,
                struct quo_slice bytes, quo_state_fn *done, void *context);
    /* NULL if no external service is used. */
    void (*describe_trouble)(struct quo_cluster_state *state, struct quo_state_trouble *ret);
    /* Returns whether other proxies keep the state in an external service that this one does not
     * use. May be NULL, which means no. */
    bool (*is_elsewhere)(struct quo_cluster_state *state);
};

struct quo_cluster_state {
    const struct quo_cluster_state_ops *ops;
    /* The name by which operators know the external service. NULL if the cluster stores the state
     * itself, in a reserved namespace. */
    const char *service;
};

static inline bool quo_state_do_peers_use_other_store(struct quo_cluster_state *state)
{
    return state->ops->is_elsewhere != NULL && state->ops->is_elsewhere(state);
}

#endif
