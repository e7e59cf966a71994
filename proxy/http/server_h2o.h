/* What the files of the HTTP adapter share. Included by *_h2o.c only.
 *
 * Life of a request: the library owns h2o_req_t and may free it at any time; a quo_exchange stands
 * for it on our side. A chunk in the request's pool tells the exchange when the request is gone,
 * and the service tells it when the operation has ended; the exchange goes after both.
 */
#ifndef QUORATE_HTTP_SERVER_H2O_H
#define QUORATE_HTTP_SERVER_H2O_H

#include <h2o.h>

#include "proxy/http/answer/answer.h"
#include "proxy/http/head_h2o.h"
#include "proxy/http/server.h"
#include "proxy/service/jobs.h"

/* While stopping: time for requests that are on their way, and would be lost if connections were
 * ended at once (RFC 9113 section 6.8). */
#define QUO_HTTP_GAP_US 200000u

struct quo_http_exchange;
struct quo_http1;
struct quo_http_batch;
struct quo_line;
struct quo_secure;
struct quo_credential;

/* Who sends something, and what showed it. */
struct quo_caller {
    const struct quo_identity *who;
    uint32_t table; /* http->access_table when he was found; 0: he was not */
    bool has_token;
    uint8_t sha256[QUO_SHA256_SIZE]; /* of the token */
};

/* What an exchange tells the batch that it belongs to. */
struct quo_batch_ops {
    /* A line has its answer, in http->answer. */
    void (*answered)(struct quo_line *line);
    /* The request is gone, and so is the batch. Returns whether it had not ended. */
    bool (*gone)(struct quo_http_batch *batch);
};

/* Begins what a request wants. `header_count`: how many fields there are, of which the input shows
 * no more than QUO_HTTP_HEADER_COUNT_MAX. */
typedef void quo_dispatch_fn(struct quo_http_exchange *exchange,
                             const struct quo_http_request *input, size_t header_count);
/* What becomes of requests, told to the connections by whoever is above them. Of `input` nothing is
 * looked at after the return. */
struct quo_http_ops {
    /* Begins what a request wants. `header_count`: as above. */
    void (*take)(struct quo_http *http, h2o_req_t *request, const struct quo_http_request *input,
                 size_t header_count);
    /* Answers a request with a problem without looking further into it. Of `input`, method and
     * target are set, as far as they are known. */
    void (*refuse)(struct quo_http *http, h2o_req_t *request, const struct quo_http_request *input,
                   const struct quo_problem *problem);
};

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
    h2o_linklist_t link;               /* in http->connections */
    h2o_socket_t *socket;              /* until it is closed, when we go as well */
    bool *ret_closed;                  /* told when we go; may be NULL */
    enum quo_http_version version;
    bool cut;               /* the socket was shut down: the end is near */
    bool is_extra;          /* there was no room for it; see room_h2o.c */
    h2o_linklist_t extra;   /* in http->extras */
    uint32_t open;          /* exchanges whose request still exists */
    uint32_t operations;    /* exchanges whose operation has not ended */
    h2o_linklist_t pending; /* those exchanges */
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
    h2o_linklist_t attended;             /* in http->attended */
    uint64_t goodbye_us;                 /* when the end was announced; 0: it was not */
    bool takes_no_more;                  /* requests above last_stream */
    uint32_t last_stream;
    uint64_t refused_us; /* when a body was refused last */
};

struct quo_http_exchange {
    struct quo_http *http;
    struct quo_connection *connection;     /* valid while `request` or `pending` */
    h2o_req_t *request;                    /* NULL once it is gone */
    h2o_linklist_t link;                   /* in connection->pending or http->unsent */
    struct quo_slice body;                 /* good until the request was dispatched */
    struct quo_http_batch *batch;          /* NULL: the request has brought none */
    struct quo_line *line;                 /* of a batch, whose request is `request`; NULL: none */
    const struct quo_batch_ops *batch_ops; /* where there is a batch or a line */
    bool pending;                          /* the service has the operation */
    quo_ticket ticket;
    /* Called when the connection closes while it is pending. */
    void (*disown)(struct quo_http_exchange *exchange);
    /* Of work that is more than one operation of the service; called when nobody waits for it. */
    void (*abandon)(struct quo_http_exchange *exchange);
    void *work;
    void *kept; /* in the request's pool: what the answer will need besides */
    uint64_t started_us;
    uint64_t answered_us;
    struct quo_operation operation;  /* slices in the request's pool */
    struct quo_slice method, target; /* likewise; for the log only */
    struct quo_slice identity;       /* likewise */
    struct quo_slice waited_for;     /* likewise: names of replicas; empty: not known */
    bool takes_its_time;             /* it asked to wait for a change */
    bool reads_lines;                /* of an atomic batch: what is read is one of its lines */
    struct quo_slice origin;         /* of the page that may read the answer; empty: of none */
    bool in_session;                 /* `token` and `session_key` say something */
    uint64_t session_key;            /* what tokens name the key by */
    char request_id[QUO_REQUEST_ID_MAX + 1];
    struct quo_token token;
    struct quo_caller caller; /* of a batch and its lines, where there is an access file */
};

/* An address that clients connect to. */
struct quo_http_listener {
    struct quo_http *http;
    h2o_socket_t *socket; /* NULL: no longer */
    bool secure;          /* they speak TLS */
    bool accepting;
};

struct quo_http {
    struct quo_http_options options;
    const struct quo_http_ops *ops;
    struct quo_env *env;
    h2o_globalconf_t config;
    h2o_context_t context;
    h2o_accept_ctx_t accept;
    uint32_t listener_count;
    struct quo_http_listener listeners[2 * QUO_ADDRESSES_MAX];
    bool draining;
    uint64_t drain_us; /* since when */
    struct quo_turn_hook turn;
    struct quo_timed sweep;
    uint64_t next_sweep_us;
    uint64_t began_us;
    struct quo_timed look;
    uint64_t next_look_us;
    struct quo_pace pace; /* of the nodes, as this loop sees it */

    uint32_t connection_count;
    uint32_t extra_count;     /* of them, that wait for room */
    uint32_t lingering_count; /* sockets whose connection has ended */
    uint32_t handshakes;      /* of TLS, under way */
    h2o_linklist_t connections;
    h2o_linklist_t extras;      /* oldest first */
    h2o_linklist_t lingering;   /* likewise */
    h2o_linklist_t attended;    /* HTTP/2 connections to be looked at when the turn ends */
    h2o_socket_cb library_read; /* the library's reader of HTTP/2 */
    h2o_linklist_t unsent; /* exchanges answered and not yet taken by the client, oldest first */
    h2o_mem_recycle_t exchanges;
    uint64_t body_bytes;          /* quo_guard_held() of all HTTP/2 connections */
    uint64_t flood_logged_us;     /* floods are logged once a second at most */
    uint64_t handshake_logged_us; /* so are handshakes that failed */
    uint64_t handshakes_unlogged; /* since then */
    uint64_t id_base;             /* random; request ids count from it */
    uint64_t id_next;
    struct quo_http_stats stats;

    const struct quo_access *access; /* NULL: everybody may do everything */
    uint32_t access_table;           /* how many there were */
    uint64_t slow_logged_us;         /* so are slow requests, ... */
    uint64_t slow_unlogged;          /* ...these not since then */
    uint64_t refusal_logged_us;      /* refusals are logged once a second at most */
    uint64_t refusals_unlogged;      /* since then */

    struct quo_head_names names;

    /* Scratch of the request that is being read or answered. */
    struct quo_http_header headers[QUO_HTTP_HEADER_COUNT_MAX];
    struct quo_wish wish;
    const struct quo_identity *who; /* sends it; NULL: nobody has asked */
    struct quo_answer answer;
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
/* Whoever closes the socket next does so in stages. */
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

/* Whether whoever sends a request may have what it wants. Requires http->access. `wish`: NULL if
 * the request was not understood. If not, returns false with the problem, which is then the one to
 * be told: any other would tell of what is there. Sets http->who. */
bool quo_access_admits(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                       const struct quo_wish *wish, struct quo_problem *problem);
/* Has everybody show anew who he is: who waits for a change is answered, and asks again. */
void quo_access_look_again(struct quo_http *http);
/* The connection has closed. */
void quo_credential_free(struct quo_connection *connection);

/* exchange_h2o.c */

/* An exchange for a request that has come. `input` is good until it was dispatched. */
struct quo_http_exchange *quo_http_exchange_new(struct quo_http *http, h2o_req_t *request,
                                                const struct quo_http_request *input);
/* Copies text into the request's pool. */
struct quo_slice quo_http_exchange_keep(h2o_req_t *request, struct quo_slice text);
/* An exchange for one line of a batch: to be dispatched, and gone once it has answered. */
struct quo_http_exchange *quo_http_exchange_of_line(struct quo_http_exchange *batch,
                                                    struct quo_line *line);
/* Whether the connection may have one more operation under way; else this is the answer. */
bool quo_http_exchange_has_room(struct quo_http_exchange *exchange);
/* The client sends no more, and may be gone: what waits for a change waits no longer. */
void quo_http_exchange_hurry(struct quo_connection *connection);
/* Begins to wait for work that the service has. */
void quo_http_exchange_wait(struct quo_http_exchange *exchange);
/* The work has ended. Returns false if the request is gone by now, and so is the exchange. */
bool quo_http_exchange_resume(struct quo_http_exchange *exchange);
/* Whether the connection may have one more operation, and the session is understood. If not, the
 * exchange is answered. */
bool quo_http_exchange_admit(struct quo_http_exchange *exchange,
                             const struct quo_http_request *input, const struct quo_wish *wish);
/* The service has taken the work, or not, as `status` says. `job` or `ticket` names it until it is
 * answered; if neither does it was answered by now, and the exchange may be gone. */
void quo_http_exchange_begun(struct quo_http_exchange *exchange, enum quo_status status,
                             struct quo_job *job, quo_ticket ticket);
/* Ends the wait with a refusal: the service could not take the work. */
void quo_http_exchange_overloaded(struct quo_http_exchange *exchange, enum quo_status status);
/* Keeps If-Match and If-None-Match of a read for its answer. */
void quo_http_exchange_keep_conditions(struct quo_http_exchange *exchange,
                                       const struct quo_http_request *input);
struct quo_answer_facts quo_http_exchange_facts(const struct quo_http_exchange *exchange);
/* Sends http->answer; a problem instead. Both require that the request exists and nothing is
 * awaited. `allowed`: methods for Allow, 0 for none. */
void quo_http_exchange_respond(struct quo_http_exchange *exchange);
void quo_http_exchange_refuse(struct quo_http_exchange *exchange, const struct quo_problem *problem,
                              uint32_t allowed);
/* Whether the nodes have said, since the start, that the map of this loop is not out of date. */
bool quo_http_knows_map(const struct quo_http *http);
/* Until then a namespace that the map lacks may exist: turns the problem into one that says so. */
void quo_http_doubt_namespace(const struct quo_http *http, struct quo_problem *problem);
/* Begins a response of which http->answer is the head; the generator's maker sends the body. */
void quo_http_exchange_start(struct quo_http_exchange *exchange, h2o_generator_t *generator);
/* Whether the log may show what requests were for. */
static inline bool quo_http_logs_requests(const struct quo_http *http)
{
    return http->options.access_log || http->options.slow_us != 0;
}
/* Keeps who was waited for, if the log will say it. */
void quo_http_exchange_note(struct quo_http_exchange *exchange, const struct quo_receipt *receipt);
/* Writes into the log, where it is to be there: a request was answered. */
void quo_http_exchange_log(const struct quo_http_exchange *exchange, int status, uint64_t bytes);
/* The generator that marks a response as ours. */
extern h2o_generator_t quo_http_exchange_generator;

/* Notes that an answer, or part of it, has gone to the library at this moment, and that the client
 * has taken it. Who takes nothing for too long is cut. */
void quo_http_exchange_unsent(struct quo_http_exchange *exchange);
void quo_http_exchange_sent(struct quo_http_exchange *exchange);

/* batch_h2o.c */

/* Begins what a POST of lines wants; each line is dispatched as a request would be. */
void quo_batch_begin(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                     quo_dispatch_fn *dispatch);

/* atomic_h2o.c */

/* Likewise of an atomic one, whose lines are one operation. `timeout_ms`: 0: not said. */
void quo_atomic_begin(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                      uint32_t timeout_ms);

/* list_h2o.c */

/* Begins a listing. */
void quo_list_begin(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                    const struct quo_wish *wish);

/* collections_h2o.c */

/* Begins what a request for a timeline or a set wants. */
void quo_collections_begin(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                           const struct quo_wish *wish);

/* key_replicas_h2o.c */

/* Begins to ask each replica what it has of a key. The exchange may be over when it returns. */
void quo_key_replicas_begin(struct quo_http_exchange *exchange, const struct quo_wish *wish);

/* counter_h2o.c */

/* Begins to read a counter that is made of slots. The exchange may be over when it returns. */
void quo_counter_begin(struct quo_http_exchange *exchange, const struct quo_wish *wish);

/* notes_h2o.c */

/* Whether the operation that is asked about may be noted, where its key's record does not show it
 * (quorate/note.h). */
bool quo_notes_know(const struct quo_operation *operation, const struct quo_response *response);
/* Reads the note, and calls `answer` with the response as if the record showed what that says. */
void quo_notes_ask_for(struct quo_http_exchange *exchange, const struct quo_response *response,
                       quo_answer_fn *answer);

/* cluster_h2o.c */

/* Begins what is asked of several nodes. */
void quo_cluster_begin(struct quo_http_exchange *exchange, const struct quo_wish *wish);

/* plans_h2o.c */

/* Begins what is asked of plans to change the cluster. */
void quo_plans_begin(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                     const struct quo_wish *wish);

/* pages_h2o.c */

/* Answers everything that is not data, into http->answer. */
void quo_pages_answer(struct quo_http *http, const struct quo_wish *wish,
                      const struct quo_answer_facts *facts, struct quo_text *text);

/* own_errors_h2o.c */

/* Makes problem documents of the errors that the library answers by itself. */
void quo_own_errors_register(struct quo_http *http, h2o_pathconf_t *path);

/* server_h2o.c */

/* Makes a server that hands all requests to `ops`, static. Otherwise as quo_http_new. */
struct quo_http *quo_http_serve(const struct quo_http_options *options,
                                const struct quo_http_ops *ops);
/* Writes a new request id. */
void quo_http_make_id(struct quo_http *http, char out[QUO_REQUEST_ID_MAX + 1]);
/* Publishes how many partitions lack a quorum. */
void quo_http_look(struct quo_http *http);
/* Takes from the memory for bodies, or, when there is too little left, returns false. */
bool quo_http_hold(struct quo_http *http, uint64_t bytes);
/* Whether that would succeed now. */
bool quo_http_has_room(const struct quo_http *http, uint64_t bytes);
/* For what is there already. */
void quo_http_hold_anyway(struct quo_http *http, uint64_t bytes);
void quo_http_release(struct quo_http *http, uint64_t bytes);

struct quo_http_handler {
    h2o_handler_t super;
    struct quo_http *http;
};

#endif
