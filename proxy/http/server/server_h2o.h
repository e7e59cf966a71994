/* What the files of the server share. No other folder includes it, or h2o. */
#ifndef QUORATE_HTTP_SERVER_SERVER_H2O_H
#define QUORATE_HTTP_SERVER_SERVER_H2O_H

#include <h2o.h>

#include "proxy/http/server/exchange.h"
#include "quorate/log.h"

/* While stopping: time for requests that are on their way, and would be lost if connections were
 * ended at once (RFC 9113 section 6.8). */
#define QUO_HTTP_GAP_US 200000u

struct quo_http1;
struct quo_secure;
struct quo_credential;

struct st_h2o_http2_conn_t;
/* Takes one frame. Returns the bytes that it has, or an error of the library. */
typedef ssize_t quo_http2_decode_fn(struct st_h2o_http2_conn_t *conn, const uint8_t *bytes,
                                    size_t len, const char **err);

enum quo_http_version { QUO_HTTP_UNKNOWN = 0, QUO_HTTP_1 = 1, QUO_HTTP_2 = 2 };

struct quo_connection {
    struct quo_http *http;
    struct quo_secure *secure;         /* NULL: without TLS */
    struct quo_http1 *http1;           /* NULL: speaks something else, or nothing any more */
    struct quo_credential *credential; /* NULL: nobody has asked who it is */
    h2o_linklist_t link;               /* in http->server->connections */
    h2o_socket_t *socket;              /* until it is closed, when we go as well */
    bool *ret_closed;                  /* told when we go; may be NULL */
    enum quo_http_version version;
    bool cut;                          /* the socket was shut down: the end is near */
    bool is_extra;                     /* there was no room for it; see room_h2o.c */
    h2o_linklist_t extra;              /* in http->server->extras */
    uint32_t open;                     /* exchanges whose request still exists */
    uint32_t operations;               /* exchanges whose operation has not ended */
    struct quo_http_exchanges pending; /* those exchanges */
    uint64_t quiet_since;   /* mono us: opened, TLS agreed upon, or the last request ended */
    uint64_t partial_since; /* part of a request was first seen waiting; 0: none is */
    uint64_t read_us;       /* last sign of life, as far as it is noted */
    uint64_t taken;         /* while stopping: bytes that the client had taken lately */
    int kept_fd;            /* of the socket, for an end in stages; -1: none */

    /* HTTP/2 */
    struct quo_guard *guard;
    quo_http2_decode_fn *library_decode; /* what the library makes of the next frame */
    bool is_greeted;                     /* the client was sent our SETTINGS */
    size_t bytes_written;                /* at the last read */
    uint64_t held;                       /* of the memory for bodies */
    h2o_linklist_t attended;             /* in http->server->attended */
    uint64_t goodbye_us;                 /* when the end was announced; 0: it was not */
    bool takes_no_more;                  /* requests above last_stream */
    uint32_t last_stream;
    uint64_t refused_us; /* when a body was refused last */
};

/* head_h2o.c */

#define QUO_HEAD_NAMES 128u /* slots; answers have fewer than half as many different names */

/* What the library calls the names that answers have, found by where they stand: they are static.
 * Zero-initialise. Moves no more once it is in use. */
struct quo_head_names {
    struct quo_head_name {
        const uint8_t *at; /* NULL: a free slot */
        h2o_iovec_t text;
        h2o_iovec_t *name; /* the library's own, or `text` */
    } slots[QUO_HEAD_NAMES];
    uint32_t count;
};

/* Copies status, length and headers of an answer into the request. */
void quo_head_put(struct quo_head_names *names, h2o_req_t *request,
                  const struct quo_answer *answer);

/* An address that clients connect to. */
struct quo_http_listener {
    struct quo_http *http;
    h2o_socket_t *socket; /* NULL: no longer */
    bool secure;          /* they speak TLS */
    bool accepting;
};

/* What only the connections need of a loop's server. */
struct quo_http_server {
    struct quo_http http;
    h2o_globalconf_t config;
    h2o_context_t context;
    h2o_accept_ctx_t accept;
    uint32_t listener_count;
    struct quo_http_listener listeners[2 * QUO_ADDRESSES_MAX];
    uint64_t drain_us; /* since when it stops */
    struct quo_turn_hook turn;
    struct quo_timed sweep;
    uint64_t next_sweep_us;
    struct quo_timed look;
    uint64_t next_look_us;

    uint32_t connection_count;
    uint32_t extra_count;     /* of them, that wait for room */
    uint32_t lingering_count; /* sockets whose connection has ended */
    uint32_t handshakes;      /* of TLS, under way */
    h2o_linklist_t connections;
    h2o_linklist_t extras;            /* oldest first */
    h2o_linklist_t lingering;         /* oldest first */
    h2o_linklist_t attended;          /* HTTP/2 connections to be looked at when the turn ends */
    h2o_socket_cb library_read;       /* the library's reader of HTTP/2 */
    struct quo_http_exchanges unsent; /* answered and not yet taken by the client, oldest first */
    h2o_mem_recycle_t exchanges;
    uint64_t body_bytes; /* quo_guard_held() of all HTTP/2 connections */
    uint64_t id_base;    /* random; request ids count from it */
    uint64_t id_next;
    uint32_t access_table; /* how many there were */
    struct quo_log_gate flood_log, handshake_log, slow_log, refusal_log;
    struct quo_head_names names;
    struct quo_http_header
        headers[QUO_HTTP_HEADER_COUNT_MAX]; /* of the request that is being read */
};

/* connection_h2o.c */

/* Takes over a socket that the listener has accepted. */
void quo_connection_open(const struct quo_http_listener *listener, h2o_socket_t *socket);
struct quo_connection *quo_connection_of(h2o_req_t *request);
struct quo_connection *quo_connection_of_socket(h2o_socket_t *socket);
/* Goes on when it can be told which version of HTTP the client speaks. */
void quo_connection_await_first_bytes(struct quo_connection *connection);
/* Writes the client's address, "?" if there is none any more. Returns `out`. */
#define QUO_FROM_MAX 1025u
const char *quo_connection_from(const struct quo_connection *connection, char out[QUO_FROM_MAX]);
/* Ends a connection without regard to what it does; it is freed in a later turn. */
void quo_connection_cut(struct quo_connection *connection);
/* Ends it for a flood: counted and logged. */
void quo_connection_flooded(struct quo_connection *connection, enum quo_flood flood);
/* Called each second; the connection may be gone then. Returns the bytes that unfinished requests
 * hold. */
uint64_t quo_connection_sweep(struct quo_connection *connection, uint64_t now_us);
/* Called each second from when the client's certificate has ended: ends the connection as soon as
 * the requests that have come are answered. It may be gone then. */
void quo_connection_end_outlived(struct quo_connection *connection, uint64_t now_us);
/* Called often while the proxy stops, instead: ends the connection as soon as nothing is under way.
 */
void quo_connection_drain(struct quo_connection *connection, uint64_t now_us);

/* linger_h2o.c */

/* Closes the socket so that a client that still sends can read what it was told. */
void quo_connection_close_in_stages(struct quo_connection *connection);
/* Has the socket closed in stages when it is closed. */
void quo_connection_keep_for_stages(struct quo_connection *connection);
/* Does the rest with a duplicate of a socket that was closed, which it takes over. */
void quo_linger_begin(struct quo_http *http, int fd);
void quo_linger_sweep(struct quo_http *http, uint64_t now_us);

/* room_h2o.c */

void quo_room_open(struct quo_http *http, const struct quo_listeners *listeners, bool secure);
void quo_room_close(struct quo_http_listener *listener);
/* Accepts again where it was paused, if there is room. */
void quo_room_resume(struct quo_http *http);
/* Whether a request of the connection may be served now; if not, the problem when it must leave. */
bool quo_room_admits(const struct quo_connection *connection, struct quo_slice target);
void quo_room_problem(const struct quo_http *http, struct quo_problem *ret);
/* A connection has come; it has gone. */
void quo_room_enter(struct quo_connection *connection);
void quo_room_leave(struct quo_connection *connection);

/* http1_h2o.c */

/* Begins to serve HTTP/1; bytes may have come. The connection may be gone when it returns. */
void quo_http1_begin(struct quo_connection *connection);
/* Reads on, to see the end of a connection that was cut. */
void quo_http1_notice_end(struct quo_http1 *self);
/* Whether its request waits for room; then: there is room, or there is none for it. */
bool quo_http1_is_parked(const struct quo_http1 *self);
void quo_http1_unpark(struct quo_http1 *self);
void quo_http1_dismiss(struct quo_http1 *self);

/* http2_h2o.c */

/* Begins to serve HTTP/2; its first bytes have come. The connection may be gone when it returns. */
void quo_http2_begin(struct quo_connection *connection, struct timeval connected_at);
/* To be called when something was written to it: looks after it when the turn ends. No-op for
 * HTTP/1. */
void quo_http2_attend(struct quo_connection *connection);
void quo_http2_end_turn(struct quo_http *http);
/* The handler of every request of the library. */
int quo_http2_on_request(h2o_handler_t *handler, h2o_req_t *request);
/* One step towards the end of the connection. It may be gone when it returns. */
void quo_http2_drain(struct quo_connection *connection, uint64_t now_us);

/* streams_h2o.c */

/* Lets the client have QUO_HTTP_STREAMS_MAX requests under way. To be called before the library
 * has read anything from the connection. */
void quo_http2_raise_streams(struct quo_connection *connection, struct st_h2o_http2_conn_t *conn);

/* header_table_h2o.c */

/* Minds what the client keeps of heads; to be called before the request is answered. */
void quo_http2_mind_table(h2o_req_t *request);

/* secure_h2o.c */

/* Begins TLS on a new connection. */
void quo_secure_begin(struct quo_connection *connection);
/* Whether its handshake is under way. */
bool quo_secure_shaking(const struct quo_connection *connection);
/* What was agreed upon in the handshake; HTTP/1 if nothing was. */
enum quo_http_version quo_secure_version(const struct quo_connection *connection);
/* Ends an idle connection, with a word to the client. False: that was begun before. */
bool quo_secure_retire(struct quo_connection *connection);
/* A request of it has gone. */
void quo_secure_request_gone(struct quo_connection *connection);
/* Looks whether the client's certificate has ended; if so it does not count any more. Returns
 * whether that is new. */
bool quo_secure_look_at_date(struct quo_connection *connection, int64_t now_s);
/* Whether the client's certificate has ended since the connection began. */
bool quo_secure_has_outlived(const struct quo_connection *connection);
/* Fills in what is known of the client's certificate, if it has shown one. */
void quo_secure_show(const struct quo_connection *connection, struct quo_shown *ret);
/* Says whose the certificate is and what is wrong with it. Requires that there is one. Returns
 * `out`. */
const char *quo_secure_fault(const struct quo_connection *connection, char *out, size_t size);
/* The connection has closed. No-op without TLS. */
void quo_secure_free(struct quo_connection *connection);

/* access_h2o.c */

/* Has all clients identified again. Those that wait for a change are answered, and ask again. */
void quo_access_look_again(struct quo_http *http);
/* The connection has closed. */
void quo_credential_free(struct quo_connection *connection);

/* exchange_h2o.c */

/* Serves a request. `header_count`: how many fields it has, of which `input` shows no more than
 * QUO_HTTP_HEADER_COUNT_MAX. Nothing looks at `input` after the return. */
void quo_http_take(struct quo_http *http, h2o_req_t *request, const struct quo_http_request *input,
                   size_t header_count);
/* Answers a request with a problem without looking further into it. Of `input`, method and target
 * are set, as far as they are known. */
void quo_http_reject(struct quo_http *http, h2o_req_t *request,
                     const struct quo_http_request *input, const struct quo_problem *problem);
/* The client sends no more, and may be gone: what waits for a change waits no longer. */
void quo_http_exchange_hurry(struct quo_connection *connection);
/* The connection has closed: gives up the work of its requests. */
void quo_http_exchange_disown(struct quo_connection *connection);
/* The generator that marks a response as ours. */
extern h2o_generator_t quo_http_exchange_generator;

/* own_errors_h2o.c */

/* Makes problem documents of the errors that the library answers by itself. */
void quo_own_errors_register(struct quo_http *http, h2o_pathconf_t *path);

/* server_h2o.c */

/* Writes a new request id. */
void quo_http_make_id(struct quo_http *http, char out[QUO_REQUEST_ID_MAX + 1]);
/* Takes from the memory for bodies, or, when there is too little left, returns false. */
bool quo_http_hold(struct quo_http *http, uint64_t bytes);
/* Whether that would succeed now. */
bool quo_http_has_room(const struct quo_http *http, uint64_t bytes);
/* For what is there already. */
void quo_http_hold_anyway(struct quo_http *http, uint64_t bytes);
void quo_http_release(struct quo_http *http, uint64_t bytes);

struct quo_library_handler {
    h2o_handler_t super;
    struct quo_http *http;
};

#endif
