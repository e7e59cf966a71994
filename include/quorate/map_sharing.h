/* How running processes learn of a newer map: proxies and nodes ask the nodes, and tell them. A
 * node looks at every map that comes, a proxy at those that most nodes have in force.
 *
 * It stands between a program's transports and their receivers, takes out what concerns maps and
 * hands everything else on. Threads: the loop's.
 */
#ifndef QUORATE_MAP_SHARING_H
#define QUORATE_MAP_SHARING_H

#include "quorate/loop.h"
#include "quorate/map_snapshot.h"
#include "quorate/transport.h"

/* Ids of questions about maps begin with this byte; no other asker's do. The rest of an id is the
 * time of the question, which the answer brings back. */
#define QUO_MAP_SHARING_ID (UINT64_C(0xff) << 56)
/* How often some node is asked. A new map, and a node that comes up, do not wait for that. */
#define QUO_MAP_SHARING_US 1000000u
/* The same while a plan makes one map after the other: who has an old one asks replicas in vain. */
#define QUO_MAP_SHARING_PLAN_US 50000u
/* For how long after on_current a proxy may say that a namespace does not exist. `quorate namespace
 * add` waits this long before it reports success [C10]. */
#define QUO_MAP_LEASE_US (2 * QUO_MAP_SHARING_US)

struct quo_map_sharing_options {
    struct quo_env *env;
    struct quo_transport *nodes; /* to the nodes of the map, by their numbers; has its receiver */
    struct quo_transport *asked; /* likewise, from those who ask this node; NULL: a proxy */
    const struct quo_map *map;   /* the loop's own; borrowed, as the transports are */
    struct quo_map_snapshot *const *newest; /* the newest that the loop has followed; likewise */
    /* There is a newer map. It is followed before the return or never will be. Borrowed until then.
     * `in_force`: most nodes have it. */
    void (*on_map)(void *context, struct quo_map_snapshot *map, const char *from, bool in_force);
    /* Some node has the newest map in force, word for word, or most nodes have taken it up. May be
     * NULL. */
    void (*on_shared)(void *context);
    /* At least half of the nodes have said that they have no newer map that could be followed, so
     * no newer one was in force at `asked_us`, by the monotonic clock. Called again and again. May
     * be NULL; otherwise all nodes are asked every QUO_MAP_SHARING_US. */
    void (*on_current)(void *context, uint64_t asked_us);
    void *context;
};

struct quo_map_sharing {
    struct quo_timed timed; /* to be added to the loop */
    struct quo_map_sharing_options options;
    struct quo_map_receiver {
        const struct quo_transport_events *events;
        void *receiver;
    } of_nodes, of_asked;
    uint64_t next_us;
    uint64_t confirm_us;                /* when to ask all nodes again, for on_current */
    uint64_t compare_us;                /* when to look whether others have the same map */
    uint32_t told;                      /* the epoch that all nodes were told of */
    uint32_t refused;                   /* the last epoch that was not followed */
    struct quo_map_snapshot *candidate; /* of a proxy: not in force yet; NULL: none */
    struct {
        bool up;
        bool deaf;         /* it does not know of maps that change */
        uint32_t offered;  /* the last epoch that it was sent */
        uint32_t has;      /* the last that it has named */
        uint64_t asked_us; /* when it was asked for that */
    } nodes[QUO_NODES_MAX];
};

/* Whether no node is known to have the newest map: it may be from a file that they did not take. */
bool quo_map_sharing_is_alone(const struct quo_map_sharing *sharing);

/* Zero-initialise. */
void quo_map_sharing_open(struct quo_map_sharing *sharing,
                          const struct quo_map_sharing_options *options);

#endif
