/* Keys that replicas cannot make equal among themselves: the record that one of them lacks is below
 * a promise it has given, to a proposer that may be gone. A consensus write that changes nothing
 * gets past it. Nodes ask any proxy for that, with MEND; and likewise to fold a deferred addition,
 * or to erase a deleted counter.
 *
 * A few keys are settled at once, and the others wait in a queue. A node that has many keys waits
 * for the answers (MENDED), so it does not overrun the queue. What is refused, it asks for again.
 */
#ifndef QUORATE_SERVICE_MEND_H
#define QUORATE_SERVICE_MEND_H

#include "proxy/service/later.h"
#include "quorate/limits.h"
#include "quorate/rpc.h"

struct quo_mend_request;
struct quo_service;

struct quo_mends {
    uint32_t under_way;
    struct quo_mend_request *first; /* of those */
    uint32_t waiting;
    struct quo_mend_request *oldest, *newest; /* of those */
    struct quo_later start;                   /* It starts waiting mends while there is room. */
    /* Recent keys, by the hash of quo_name. Keys that meet in a slot drive each other out. */
    struct {
        uint64_t hash, until_us;
    } recent[QUO_MEND_SLOTS];
};

/* Handles a MEND frame from this node, whose body is borrowed until the return. A malformed one is
 * ignored. */
void quo_mend_on_request(struct quo_service *service, uint64_t peer, const struct quo_frame *frame);
void quo_mends_free(struct quo_mends *mends);

struct quo_op;
/* [S11] Tells the replicas that this operation's record is chosen, so that none has to ask. */
void quo_mend_release_after_accept(struct quo_service *service, const struct quo_op *op);

#endif
