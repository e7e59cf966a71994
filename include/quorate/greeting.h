/* Asks a process that is not yet a peer for its identity, whether it accepts writes, and its disk
 * space: connects, reads its HELLO and GAUGES, and disconnects.
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_GREETING_H
#define QUORATE_GREETING_H

#include "quorate/gauge.h"
#include "quorate/loop.h"
#include "quorate/member_tls.h"

struct quo_greeting {
    struct quo_loop *loop;
    struct quo_member_tls *tls; /* as in quo_peers_options */
    uint64_t cluster;           /* the cluster that the process must belong to */
    uint32_t epoch;             /* the epoch of our map */
    const char *host;           /* copied */
    uint16_t port;
};

/* The result, borrowed during the callback. */
struct quo_greeted {
    uint64_t replica;                 /* its id; 0 if it was unreachable or unusable */
    const char *why;                  /* the reason for an id of 0, as a clause */
    uint64_t gauges[QUO_GAUGE_COUNT]; /* QUO_GAUGE_UNKNOWN where it reported nothing */
};

typedef void quo_greeted_fn(void *context, const struct quo_greeted *greeted);

/* Calls `done` exactly once, in a later turn of the loop and within seconds. Returns false when out
 * of memory, and then never calls it. */
bool quo_greet_node_for_id_and_gauges(const struct quo_greeting *greeting, quo_greeted_fn *done,
                                      void *context);

#endif
