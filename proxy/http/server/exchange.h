/* One request, from its arrival to its answer, as the features see it.
 *
 * A handler either answers at once, or calls quo_http_exchange_wait, hands work to the service, and
 * calls quo_http_exchange_resume when that has ended. The client may be gone by then: the exchange
 * lives until both the request and the work have ended. Every request ends with quo_http_reply,
 * quo_http_reply_text or quo_http_refuse, after which the exchange may be gone.
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_HTTP_SERVER_EXCHANGE_H
#define QUORATE_HTTP_SERVER_EXCHANGE_H

#include <sys/queue.h>

#include "proxy/http/common/answer.h"
#include "proxy/http/server/server.h"
#include "proxy/service/jobs.h"

struct quo_http_exchange;

/* Serves the routes that name it in routes.def. */
struct quo_handler {
    /* Reads the rest of a wish whose request, map, target, method and route are set; pure. Returns
     * false with the problem. NULL: the route has no parameters. */
    bool (*parse)(struct quo_wish *wish, struct quo_problem *problem);
    /* Begins what exchange->http->wish asks for, which is valid until it returns or answers. */
    void (*begin)(struct quo_http_exchange *exchange);
};

/* Given to the server by dispatch.c. The lines of a batch are requests too. */
struct quo_http_ops {
    /* Parses a request and checks the rights of its sender. Returns false with the problem. */
    bool (*accept)(struct quo_http_exchange *exchange, const struct quo_http_request *request,
                   struct quo_wish *ret, struct quo_problem *problem);
    /* Does that, and begins what it asks for. */
    void (*serve)(struct quo_http_exchange *exchange, const struct quo_http_request *request);
};

/* What the requests of one loop share. */
struct quo_http {
    struct quo_http_server *server;
    struct quo_http_options options;
    const struct quo_http_ops *ops;
    struct quo_env *env;
    uint64_t began_us;
    bool draining;
    struct quo_pace pace; /* of the nodes, as this loop sees it */
    struct quo_http_stats stats;
    const struct quo_access *access; /* NULL: everybody may do everything */

    /* Of the request that is being read or answered. */
    struct quo_wish wish;
    const struct quo_identity *who; /* sends it; NULL: nobody has asked */
    struct quo_answer answer;
    struct quo_text text; /* for a long body; empty until the answer is made */
};

/* Who sends something, and what showed it. */
struct quo_caller {
    const struct quo_identity *who;
    uint32_t table; /* the server's access_table when it was found; 0: it was not */
    bool has_token;
    uint8_t sha256[QUO_SHA256_SIZE]; /* of the token */
};

/* What an answer that is sent in pieces is told. */
struct quo_pieces_ops {
    /* It is its turn: it was woken, or the client has taken the last piece. */
    void (*go_on)(struct quo_http_exchange *exchange, bool was_taken);
    /* One of its lines has its answer, in http->answer. */
    void (*answered)(struct quo_http_exchange *line);
    /* The request is gone. Returns whether the answer was not complete. */
    bool (*gone)(struct quo_http_exchange *exchange);
};

struct quo_http_exchange {
    struct quo_http *http;
    struct st_h2o_req_t *request;   /* NULL once it is gone, and with it all that is in its pool */
    struct quo_operation operation; /* its slices are in the pool */
    struct quo_answer_facts facts;
    struct quo_begun begun;
    void *kept;                        /* the handler's, in the pool */
    void *work;                        /* the handler's, freed with the exchange */
    struct quo_http_exchange **holder; /* for work that outlives it: set to NULL when it goes */
    void *line;           /* of a batch, whose request is `request`; NULL: it is no line */
    bool reads_lines;     /* of an atomic batch: what is read is one of its lines */
    bool takes_its_time;  /* it asked to wait for a change */
    bool in_session;      /* `token` and `session_key` say something */
    uint64_t session_key; /* what tokens name the key by */
    uint64_t started_us;

    /* The server's own */
    struct quo_connection *connection; /* valid while there is a request, or it is pending */
    TAILQ_ENTRY(quo_http_exchange) link;
    bool is_pending, is_unsent; /* it is in connection->pending, or in server->unsent */
    const struct quo_pieces_ops *pieces_ops; /* of an answer in pieces, and of its lines */
    struct quo_pieces *pieces;
    uint64_t answered_us;
    struct quo_slice method, target, identity, waited_for; /* in the pool, for the log */
    struct quo_slice origin; /* of the page that may read the answer; empty: of none */
    char request_id[QUO_REQUEST_ID_MAX + 1]; /* from here on it does not begin as zero */
    struct quo_token token;
    struct quo_caller caller; /* of a batch and its lines, where there is an access file */
};
TAILQ_HEAD(quo_http_exchanges, quo_http_exchange);

/* Beginning */

/* Memory, and a copy of bytes, in the pool of the request. */
void *quo_http_exchange_alloc(struct quo_http_exchange *exchange, size_t size);
struct quo_slice quo_http_exchange_keep(struct quo_http_exchange *exchange, struct quo_slice bytes);
/* Whether the connection has as many operations under way as it may. */
bool quo_http_exchange_is_full(const struct quo_http_exchange *exchange);
/* If it has, refuses the request and returns false. */
bool quo_http_exchange_has_room(struct quo_http_exchange *exchange);
/* For a request of data: checks that there is room, joins its session, and keeps as `operation`
 * what the answer will need but the key. Returns false if it has refused the request. */
bool quo_http_exchange_admit(struct quo_http_exchange *exchange);

/* Whether the namespace is one of users, and the sender of the request may read anything in it. */
bool quo_http_shows(const struct quo_http *http, const struct quo_namespace *ns);

/* Waiting */

/* To be called before the service gets the work, which it may answer at once. */
void quo_http_exchange_wait(struct quo_http_exchange *exchange);
/* To be called after that; refuses the request unless `status` is QUO_OK. If `begun` names no work,
 * it was answered, and the exchange is not touched. */
void quo_http_exchange_begun(struct quo_http_exchange *exchange, enum quo_status status,
                             const struct quo_begun *begun);
/* The work has ended. `receipt` tells the log who was waited for; it may be NULL. Returns false if
 * the request is gone by now, and so is the exchange. */
bool quo_http_exchange_resume(struct quo_http_exchange *exchange,
                              const struct quo_receipt *receipt);

/* Ending. Each requires that the request exists and nothing is awaited. */

/* What the answer says of its request, as of now. */
const struct quo_answer_facts *quo_http_exchange_facts(struct quo_http_exchange *exchange);
/* Sends http->answer, with the token of its session, and empties http->text. If either lacks
 * memory, it sends that problem. `seen`: the highest hlc that the client is shown, or 0; what its
 * session writes later is above it. */
void quo_http_reply(struct quo_http_exchange *exchange, uint64_t seen);
/* Sends http->text. `type` is static. */
void quo_http_reply_text(struct quo_http_exchange *exchange, int status, const char *type);
void quo_http_refuse(struct quo_http_exchange *exchange, const struct quo_problem *problem);
void quo_http_refuse_for_memory(struct quo_http_exchange *exchange);

/* An answer in pieces, for batches */

/* Sends a head with status 200, and wakes the exchange. `type` and `ops` are static. */
void quo_pieces_begin(struct quo_http_exchange *exchange, const char *type,
                      const struct quo_pieces_ops *ops);
/* It goes on in the next turn of the loop. */
void quo_pieces_wake(struct quo_http_exchange *exchange);
/* `bytes` stay as they are until the client has taken them. */
void quo_pieces_send(struct quo_http_exchange *exchange, struct quo_slice bytes, bool is_last);
/* Ends the connection: the answer cannot be completed. */
void quo_pieces_cut(struct quo_http_exchange *exchange);
/* An exchange for one line: to be served, and gone once it has answered. */
struct quo_http_exchange *quo_pieces_new_line(struct quo_http_exchange *exchange, void *line);

/* For dispatch.c and the pages about the proxy */

/* Makes a server that hands all requests to `ops`, static. Otherwise as quo_http_new. */
struct quo_http *quo_http_serve(const struct quo_http_options *options,
                                const struct quo_http_ops *ops);
/* Publishes how many partitions lack a quorum. */
void quo_http_look(struct quo_http *http);
/* Whether the nodes have said, since the start, that the map of this loop is not out of date. */
bool quo_http_knows_map(const struct quo_http *http);
/* [C10] Turns NAMESPACE_NOT_FOUND into MAP_OUTDATED unless the nodes have confirmed the map lately,
 * because the namespace may have been added since. Leaves other problems alone. */
void quo_http_doubt_namespace(const struct quo_http *http, struct quo_problem *problem);
/* Whether the sender of a request may have what it wants. Requires http->access. `wish`: NULL if
 * the request was not understood. If not, returns false with the problem, which is then the one to
 * be told: any other would tell of what is there. Sets http->who. */
bool quo_access_admits(struct quo_http_exchange *exchange, const struct quo_http_request *input,
                       const struct quo_wish *wish, struct quo_problem *problem);
/* A query that was not understood may hold a secret in the wrong place: it is not logged. */
void quo_http_exchange_forget_query(struct quo_http_exchange *exchange);

/* Whether the log may show what requests were for. */
static inline bool quo_http_logs_requests(const struct quo_http *http)
{
    return http->options.access_log || http->options.slow_us != 0;
}

#endif
