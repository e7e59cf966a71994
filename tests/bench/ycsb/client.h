/* What the parts of quorate-bench-ycsb share: clients, which main.c keeps busy; their links to the
 * system (link.c); and a dialect for each system.
 */
#ifndef QUORATE_TESTS_BENCH_CLIENT_H
#define QUORATE_TESTS_BENCH_CLIENT_H

#include "judge.h"

#define BODY_BYTES 8192u
#define REPLY_BYTES 32768u
#define NAME_SIZE 40u
#define ACCOUNTS_MAX 16u
#define PAGE_KEYS 100u

enum step {
    STEP_READ,
    STEP_INSERT,
    STEP_WRITE,
    STEP_SWAP,
    STEP_COMMAND,
    /* Only Quorate and etcd have the following steps. */
    STEP_ADD,
    STEP_CREATE,   /* The key must not exist yet. */
    STEP_TRANSFER, /* All accounts change, or none does. */
    STEP_LIST,     /* The client's name is a prefix, whose first PAGE_KEYS keys are listed. */
    STEP_PAY,      /* Only Quorate has this one, which books into ledgers. */
};
/* A majority's reads may be stale; its writes are strong ones. Only Quorate has the last three. */
enum level {
    LEVEL_STRONG,
    LEVEL_MAJORITY,
    LEVEL_EVENTUAL,
    LEVEL_SESSION,
    LEVEL_BOUNDED,
    LEVEL_ALL
};
enum outcome { OUTCOME_DONE, OUTCOME_CONFLICT, OUTCOME_FAILED };

struct bytes {
    const uint8_t *at;
    size_t size;
};

struct account {
    char name[NAME_SIZE];
    int by; /* This amount is added to its balance. */
};

struct link;

struct client {
    struct link *link;

    /* What to ask. */
    enum step step;
    enum level level;
    char name[NAME_SIZE];      /* of the key */
    uint8_t value[VALUE_SIZE]; /* of INSERT, WRITE, SWAP and CREATE */
    uint64_t request_id;       /* for an Idempotency-Key; 0: none */
    const char *command;
    char tag[VALUE_HEAD + 16]; /* what the dialect keeps of a READ for the SWAP after it */
    struct account accounts[ACCOUNTS_MAX]; /* of TRANSFER and PAY; ADD has one */
    unsigned account_count;
    char payment[33];    /* This is the id of PAY, ... */
    const char *journal; /* ...and its journal, or NULL. */
    bool is_poor;        /* The first account must not fall below -1. */

    /* The link's and the dialect's. */
    uint8_t body[BODY_BYTES], reply[REPLY_BYTES];
    size_t body_size, body_sent, reply_size;
    int status, grpc_status;
    char session_token[512]; /* Only links of HTTP/2 keep it. */
    bool has_balances;       /* The etcd dialect has read the accounts, and now writes them. */
    int64_t first_balance;   /* It writes this into the first account. */

    /* The workload's. */
    bool is_busy, modifies;
    uint32_t key, write, count;
    uint64_t began, sent, floor, wake;
};

struct dialect {
    const char *name;
    bool is_http2; /* many clients share one link then */
    void (*ask)(struct client *client);
    /* Calls client_answered if the bytes begin with a whole answer, and returns its size; else 0.
     * Over HTTP/2 they are the body. */
    size_t (*take)(struct client *client, struct bytes bytes);
};
extern const struct dialect quorate_dialect, quorate_http2_dialect, etcd_dialect, mongodb_dialect,
    redis_dialect;

/* `value`: of READ, the value; of ADD, the sum's digits; of LIST and COMMAND, the reply. */
void client_answered(struct client *client, enum outcome outcome, struct bytes value);
/* A dialect asks this before it sends a further request for the same step. If the answer is false,
 * the measurement is over, and the dialect ends the step with OUTCOME_CONFLICT. */
bool client_may_continue(struct client *client);

/* For these clients, which have it from now on. It begins at the port with index `first`, and goes
 * to the next whenever it breaks. */
struct link *link_new(const struct dialect *dialect, const unsigned *ports, size_t port_count,
                      size_t first, struct client *clients, size_t count);
/* Queues bytes of a protocol other than HTTP/2. */
void link_send(struct link *link, const void *bytes, size_t size);
/* Queues a request of HTTP/2 with the client's body. `headers`: names and values in turns, at most
 * 16 of them, and NULL. The client gets the answer's status, ETag and session token. */
void link_request(struct client *client, const char *const *headers);
void link_flush(struct link *link);
bool link_is_open(const struct link *link);
/* Fails all its requests that are under way. */
void link_break(struct link *link);
/* Serves all links that have something to do, after waiting at most so long for one. */
void links_serve(int milliseconds);

#endif
