/* A world in which a restore closes a prefix, rewrites it and opens it, while clients go on writing
 * through proxies that may have missed all of that (api/protocol/closing.md).
 *
 *   closings.c         the restore, the faults, and what must hold at each of its steps
 *   closing_clients.c  requests, and what their answers may say
 */
#ifndef QUORATE_SIM_CLOSINGS_H
#define QUORATE_SIM_CLOSINGS_H

#include "tests/sim/sim.h"

#define CLOSING_NAMESPACE 1u
#define CLOSING_CALLS_MAX 4096u
#define CLOSING_TIMEOUT_MS 400u

enum closing_deed {
    CLOSING_GET,
    CLOSING_PUT,
    CLOSING_DELETE,
    CLOSING_DELETE_PREFIX,
    CLOSING_TRANSFER, /* It moves 1 from the account that it names to two others. */
    CLOSING_ADD,      /* This and the following are for kind crdt. */
    CLOSING_SUM,
    CLOSING_DELETE_COUNTER,
    CLOSING_APPEND,
    CLOSING_INSERT,
    CLOSING_REMOVE,
};

/* The names of all accounts. The first two are in the prefix that is closed. */
#define CLOSING_ACCOUNTS 4u
extern const char *const closing_accounts[CLOSING_ACCOUNTS];

struct closing_call {
    enum closing_deed deed;
    const char *name;
    uint32_t proxy;
    uint64_t closing; /* The restore's own requests have its id. */
    uint64_t key;     /* This is its Idempotency-Key, or 0. */
    int64_t by;
    bool is_weak; /* It names level eventual. Otherwise it has the namespace's default. */

    /* closing_send sets the rest. */
    bool is_in_range, is_answered;
    uint64_t called; /* This is a stamp. */
    struct quo_request addition;
    uint8_t prefix[32];
    struct quo_response response;
    int64_t number; /* A read has found this. A put writes its own index in `calls`. */
};

struct closing_history {
    struct closing_call calls[CLOSING_CALLS_MAX];
    uint32_t count;
    /* The closing has returned at this stamp. It is 0 from the moment that the opening is sent. */
    uint64_t closed;
};
extern struct closing_history closing_history;

/* Sends a copy of the request, and returns that. It counts as refused if its proxy does not run, or
 * keeps it out. */
struct closing_call *closing_send(struct sim *sim, struct closing_call call);
/* Sends any write that the namespace's kind allows, or repeats a recent one. */
void closing_send_any_write(struct sim *sim, uint32_t proxy);

#endif
