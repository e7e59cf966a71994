/* Health and metrics of a node over HTTP or HTTPS: GET /livez, /readyz, /metrics. For operators and
 * their probes, not for strangers: bind it to a private address.
 *
 * Threads: everything in the loop's thread.
 */
#ifndef QUORATE_NODE_ADMIN_H
#define QUORATE_NODE_ADMIN_H

#include "quorate/loop.h"
#include "quorate/member_tls.h"
#include "quorate/metrics.h"
#include "quorate/net.h"
#include "quorate/tls.h"
#include "storage-node/background/background.h"

struct quo_admin;

struct quo_admin_options {
    struct quo_loop *loop;
    struct quo_listeners listeners;  /* the admin owns them once it is made */
    const struct quo_server *server; /* borrowed; these three outlive the admin */
    const char *build;               /* release and commit of the program */
    const struct quo_map *map;       /* likewise: for the names of nodes */
    uint64_t replica;                /* of this node */
    const struct quo_peers *peers;   /* the other nodes, by index in the map; outlive the admin */
    const struct quo_net_stats *net;
    const struct quo_member_tls *links; /* their TLS; outlives the admin; NULL: none */
    /* For this port, likewise; to be there when `links` is, and to take plain connections as that
     * does. Without them a certificate is needed for /metrics. */
    struct quo_tls *tls;
    bool open; /* strangers on other machines can use the port for proxies and nodes */
    const bool *was_removed; /* of a node that the map does not name: it did once; borrowed */
    /* What only the engine knows: its figures, and why it failed last ("" for nothing). */
    void (*engine_metrics)(void *context, struct quo_text *text);
    const char *(*engine_failure)(void *context);
    /* Adds what an operator has to do about the engine, if anything. */
    void (*engine_advice)(void *context, struct quo_text *text);
    void *context;
};

/* Returns NULL when out of memory. */
struct quo_admin *quo_admin_new(const struct quo_admin_options *options);
/* To be on_client of the options that `tls` is made with. */
void quo_admin_on_client(void *transport, struct x509_st *certificate, const char *fault,
                         int64_t until);
/* From here on /readyz says that the node is stopping. */
void quo_admin_drain(struct quo_admin *admin);
/* Hangs up on everybody, running turns of the loop for that, and frees. NULL is fine. */
void quo_admin_free(struct quo_admin *admin);

/* The pages, apart from HTTP. */

/* Whether the node should get requests, with a line that says why not; another line says what is
 * wrong with it though it serves. Always sets *ret_awaits, which tells programs what the node waits
 * for: "add", "catch-up" or NULL. */
bool quo_admin_ready(const struct quo_admin_options *options, bool draining, struct quo_text *text,
                     const char **ret_awaits);
void quo_admin_metrics(const struct quo_admin_options *options, struct quo_text *text);

/* What the node says of its voting: voting.c. */

/* Adds a clause that says why the node does not vote. Returns false, with nothing added, if it does
 * everywhere. */
bool quo_voting_explain_not_voting(const struct quo_server_voting *voting,
                                   const struct quo_map *map, struct quo_text *text);
void quo_voting_write_metrics(const struct quo_server *server, struct quo_text *text);

/* What was logged last. Zero-initialise. */
struct quo_voting_log {
    uint64_t look_us;
    enum quo_loss loss;
    uint64_t missing, met_twin, twins, last_twin;
};
/* Logs what has changed. Call in every turn. */
void quo_voting_log_changes(struct quo_voting_log *log, const struct quo_server *server,
                            const struct quo_map *map, uint64_t now_us);

#endif
