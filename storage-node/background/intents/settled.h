/* Learns up to when all atomic batches of the cluster are settled [X12]. Nothing newer may be
 * dropped, because an intent on any node may need a decision that is stored here. */
#ifndef QUORATE_NODE_SETTLED_H
#define QUORATE_NODE_SETTLED_H

#include "storage-node/background/ask.h"

struct quo_settled {
    struct quo_question question; /* One question goes to all other nodes. */
    uint64_t ms;                  /* The earliest answer of the last round that all answered. */
    uint64_t round_ms;            /* The earliest answer of the current round. */
    uint64_t done_us;             /* When the last round was completed; 0 if none was. */
    bool has_failed;              /* The last round that ended lacked an answer. */
};

/* Returns that time in ms of the wall clock, or UINT64_MAX if there can be no batches. Asks all
 * nodes again if the last round is older than `every_us`; later calls return its result. */
uint64_t quo_settled_in_cluster_ms(struct quo_server *server, uint64_t every_us);
/* Returns whether a round is under way, and there is no reason yet to doubt that all will answer.
 */
bool quo_settled_is_expected(const struct quo_server *server);

#endif
