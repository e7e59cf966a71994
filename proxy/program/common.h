/* The state that all loops of the proxy share. The main thread fills it before they start. */
#ifndef QUORATE_PROGRAM_COMMON_H
#define QUORATE_PROGRAM_COMMON_H

#include "proxy/cluster/state/etcd/etcd.h"
#include "proxy/http/common/cors.h"
#include "proxy/http/server/server.h"
#include "proxy/program/ports.h"
#include "quorate/listen.h"

struct quo_proxy_common {
    struct quo_http_sources sources;
    struct quo_http_shared shared;
    struct quo_node_clocks node_clocks;
    struct quo_map_snapshot *map;   /* The map at startup. */
    uint32_t own;                   /* This proxy's index in the map, or UINT32_MAX. */
    struct quo_tls *tls;            /* NULL: no HTTPS */
    struct quo_member_tls *links;   /* TLS with nodes and other proxies; NULL: none */
    struct quo_etcd *etcd;          /* NULL if the nodes keep the cluster's state. */
    struct quo_access *access;      /* NULL if all clients may do everything. */
    struct quo_token_secret secret; /* For session tokens. */
    uint64_t audit_seed;            /* It is derived from that secret. */
    struct quo_origins origins, page_remote;
    struct quo_places places; /* The limits on client connections. */
    /* Each loop has its own listeners. */
    struct quo_listeners listeners[QUO_LOOPS_MAX], tls_listeners[QUO_LOOPS_MAX];
    struct quo_listeners peers_listeners[QUO_LOOPS_MAX]; /* For connections from other proxies. */
};

/* Returns whether the map lists this proxy, so that others hand it their writes. */
static inline bool quo_proxy_is_in_map(const struct quo_proxy_common *common)
{
    return common->own != UINT32_MAX;
}

#endif
