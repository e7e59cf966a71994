/* Spreads newer maps among running processes: proxies and nodes ask the nodes for maps, and send
 * them their own. A node considers every map that arrives, but a proxy only one that most nodes use
 * [C5].
 *
 * This module sits between a program's transports and their receivers. It handles the messages
 * about maps and passes on all others. Threads: the loop's.
 */
#ifndef QUORATE_MAP_SHARING_H
#define QUORATE_MAP_SHARING_H

#include "quorate/loop.h"
#include "quorate/map_snapshot.h"
#include "quorate/transport.h"

/* The ids of map requests, and no others, begin with this byte. The rest of the id is the time of
 * the request, which the reply thus carries back. */
#define QUO_MAP_SHARING_ID (UINT64_C(0xff) << 56)
/* How often one node is asked. A new map, or a node that comes up, triggers a request at once. */
#define QUO_MAP_SHARING_US 1000000u
/* The shorter interval during a plan, when an outdated map sends requests to the wrong replicas. */
#define QUO_MAP_SHARING_PLAN_US 50000u
/* For how long after on_current a proxy may say that a namespace does not exist. `quorate namespace
 * add` waits this long before it reports success [C10]. */
#define QUO_MAP_LEASE_US (2 * QUO_MAP_SHARING_US)

struct quo_map_sharing_options {
    struct quo_env *env;
    struct quo_transport *nodes; /* to the map's nodes, by index; its receiver is already set */
    struct quo_transport *asked; /* the same for incoming connections; NULL in a proxy */
    const struct quo_map *map;   /* the loop's own copy; borrowed, like the transports */
    struct quo_map_snapshot *const *newest; /* the newest map that the loop follows; borrowed */
    /* Called with a newer map, borrowed during the call. The callee must adopt it now or never.
     * `in_force` means that most nodes have it. */
    void (*on_map)(void *context, struct quo_map_snapshot *map, const char *from, bool in_force);
    /* Called when some node uses exactly our newest map, or most nodes have adopted it. May be
     * NULL. */
    void (*on_shared)(void *context);
    /* At least half of the nodes have said that they have no newer map that could be followed, so
     * no newer one was in force at `asked_us`, by the monotonic clock. Called again and again. May
     * be NULL; otherwise all nodes are asked every QUO_MAP_SHARING_US. */
    void (*on_current)(void *context, uint64_t asked_us);
    /* Called in a proxy with a newer map, before it is known to be in force. May be NULL. */
    void (*on_candidate)(const struct quo_map *map);
    void *context;
};

struct quo_map_sharing {
    struct quo_timed timed; /* the owner adds this to the loop */
    struct quo_map_sharing_options options;
    struct quo_map_receiver {
        const struct quo_transport_events *events;
        void *receiver;
    } of_nodes, of_asked;
    uint64_t next_us;
    uint64_t confirm_us;                /* when to ask all nodes again, for on_current */
    uint64_t compare_us;                /* when to check whether others have the same map */
    uint32_t told;                      /* the epoch last announced to all nodes */
    uint32_t received;                  /* the last epoch that came from another process, ... */
    uint64_t received_us;               /* ...and when */
    uint32_t fetched;                   /* the last epoch whose text was asked for, ... */
    uint64_t fetched_us;                /* ...and when */
    uint64_t refused_digest;            /* of the last text that was refused, and our epoch then */
    struct quo_map_snapshot *candidate; /* in a proxy: a map that too few nodes use yet, or NULL */
    uint32_t candidate_node;            /* the node that sent it, ... */
    uint64_t candidate_us;              /* ...and when */
    struct {
        bool up;
        bool deaf;         /* the node does not support the MAP message */
        uint32_t offered;  /* the last epoch sent to the node */
        uint32_t has;      /* the last epoch that the node reported */
        uint64_t asked_us; /* when the request for that report was sent */
        uint32_t refused;  /* the last epoch that was refused on this connection */
        uint32_t compared; /* the last epoch whose text was compared on this connection */
        uint32_t differs;  /* the epoch for which the node had another map than ours, or 0 */
    } nodes[QUO_NODES_MAX];
};

/* Returns whether no node is known to have our newest map, which may then come from a file that the
 * nodes did not accept. */
bool quo_map_sharing_is_ahead_of_nodes(const struct quo_map_sharing *sharing);

/* Returns the replica id of a node whose map has our epoch but says something else, or 0. */
uint64_t quo_map_sharing_find_differing_node(const struct quo_map_sharing *sharing);

/* Requires that `sharing` is zeroed. */
void quo_map_sharing_open(struct quo_map_sharing *sharing,
                          const struct quo_map_sharing_options *options);

#endif
