/* One loop's HTTP server: HTTP/1.1, and HTTP/2 over cleartext with prior knowledge or over TLS by
 * ALPN.
 *
 * Threads: everything in the loop's thread, except quo_http_stats.
 */
#ifndef QUORATE_HTTP_SERVER_SERVER_H
#define QUORATE_HTTP_SERVER_SERVER_H

#include "proxy/access/access.h"
#include "proxy/cluster/update.h"
#include "proxy/http/health/health.h"
#include "proxy/session/token.h"
#include "quorate/listen.h"
#include "quorate/loop.h"
#include "quorate/map_snapshot.h"
#include "quorate/tls.h"

struct quo_http;

/* What the servers of all loops have in common. Zero but for `bodies_max` when they are made. */
struct quo_http_shared {
    /* Bytes of the bodies of requests that are coming or being served. Small ones are not counted:
     * they are bounded by the number of connections. */
    uint64_t bodies_max;
    _Atomic uint64_t bodies_held;
    /* The proxy will stop: /readyz says so, all requests are served as before. */
    _Atomic bool stopping;
    /* Every partition has had a quorum since the start. */
    _Atomic bool complete;
    /* The nodes have confirmed that there was no newer map than that of this epoch at this moment,
     * by the monotonic clock. Epoch 0: they have not yet. The epoch is written first. */
    _Atomic uint32_t current_epoch;
    _Atomic uint64_t current_us;
    struct quo_sights sights;
    struct quo_node_gauges gauges;
    /* When /readyz said "ready" last, and when it last did so for somebody who asks regularly; mono
     * us. */
    _Atomic uint64_t ready_us, watched_us;
};

/* For so long after its start a proxy is not ready without all quorums: it is still connecting. */
#define QUO_HTTP_CONNECT_US 3000000u
/* Who asks again within this time asks regularly. */
#define QUO_HTTP_WATCH_US 30000000u

/* All pointers are borrowed for the life of the server. */
struct quo_http_options {
    struct quo_loop *loop;
    struct quo_service *service;
    const struct quo_peers *nodes; /* that the service asks */
    const struct quo_map *map;
    /* Where the newest map is that this loop has followed. */
    struct quo_map_snapshot *const *snapshot;
    struct quo_updates *updates;            /* of the cluster map */
    struct quo_updates *nodes_updates;      /* as if the nodes kept the state */
    struct quo_member_tls *links;           /* as quo_peers_options has it */
    const struct quo_http_sources *sources; /* for /metrics */
    const struct quo_token_secret *secret;  /* of the session tokens */
    struct quo_listeners listeners;         /* which the server owns */
    struct quo_listeners tls_listeners;     /* the same, with TLS */
    struct quo_tls *tls;                    /* NULL: there are no tls_listeners */
    const struct quo_origins *origins;      /* whose pages may use the API; NULL: nobody's */
    const struct quo_access *access;        /* who may do what; NULL: everybody everything */
    struct quo_http_shared *shared;
    uint32_t connections_max;    /* above it others wait, unless they ask how the proxy is */
    uint32_t extras_max;         /* of these others; 1 to QUO_HTTP_EXTRA_MAX */
    uint32_t lingering_max;      /* sockets whose client may still be sending */
    uint32_t idle_timeout_ms;    /* without any request */
    uint32_t request_timeout_ms; /* for a request, or a TLS handshake, to arrive whole */
    uint32_t write_timeout_ms;   /* for a response to be taken */
    bool http1_only;
    bool access_log;  /* a line per response */
    uint64_t slow_us; /* a line for responses that take longer; 0: none */
};

/* Starts to serve in the next turn. Returns NULL when out of memory. The server lives as long as
 * the process: the library's contexts cannot be disposed of while connections exist. */
struct quo_http *quo_http_new(const struct quo_http_options *options);

const struct quo_http_stats *quo_http_stats(const struct quo_http *http);

/* Judges by another table from now on. Nothing looks at the one before any more. Requires that
 * there was one. */
void quo_http_set_access(struct quo_http *http, const struct quo_access *access);

/* To be on_end and on_client of the options that `tls` is made with. */
void quo_secure_on_end(void *transport);
void quo_secure_on_client(void *transport, struct x509_st *certificate, const char *fault,
                          int64_t until);

/* Stops accepting, closes idle connections, and lets the others end with their current requests. */
void quo_http_drain(struct quo_http *http);
/* Whether the last connection has ended. */
bool quo_http_drained(const struct quo_http *http);

#endif
