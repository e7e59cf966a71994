/* Operations of ours that another proposer runs: FORWARD goes out, FORWARDED comes back.
 */
#ifndef QUORATE_SERVICE_FORWARD_FORWARD_H
#define QUORATE_SERVICE_FORWARD_FORWARD_H

#include "proxy/change/change.h"
#include "proxy/service/state.h"
#include "quorate/cluster.h"
#include "quorate/rpc.h"

enum quo_forwarding {
    QUO_FORWARDING_GOES_ON = 0, /* sooner or later it is driven on */
    QUO_FORWARDING_STUCK,       /* it must go on here, now */
    QUO_FORWARDING_REFUSED,     /* the loop that it belongs to has no room */
};
/* Carries out a FORWARD effect. */
enum quo_forwarding quo_forward(struct quo_service *service, struct quo_op *op,
                                const struct quo_effect *effect);

/* What it came to when the loop it belongs to has no room: nothing was done. */
struct quo_outcome quo_forward_refused(const struct quo_op *op);

/* Requires an operation that came back, and has its turn now or need not wait for it. */
void quo_forward_go_on(struct quo_service *service, struct quo_op *op);

/* A FORWARDED frame came from this seat. */
void quo_forward_on_frame(struct quo_service *service, uint64_t seat,
                          const struct quo_frame *frame);
void quo_forward_on_down(struct quo_service *service, uint64_t seat);

/* Which proxy a key's writes go to when proposers get in each other's way.
 */

/* The proxy of the map with the highest rendezvous score for this key (Thaler & Ravishankar 1998),
 * of those that are up: all proxies that see the same ones choose the same one. UINT32_MAX: none is
 * up. `is_up` is by number, [map->proxy_count]. */
uint32_t quo_affinity(const struct quo_map *map, const bool *is_up, uint32_t ns,
                      struct quo_slice key);

/* How a FORWARD message carries what a write is to do. Pure.
 */

#define QUO_FORWARD_TAGS_SIZE (QUO_CONDITIONS_MAX * QUO_VERSION_SIZE)

/* Puts a write into a message whose other members are set. `tags` has to live as long as that;
 * other slices are borrowed from the write. */
void quo_forward_put_write(const struct quo_write *write, uint8_t tags[QUO_FORWARD_TAGS_SIZE],
                           struct quo_msg_forward *ret);

/* Reads it again; slices borrow from the message. `type` is left to whoever submits it. Requires
 * that the message was found sound. */
struct quo_write quo_forward_read_write(const struct quo_msg_forward *message);

/* Likewise what is special about a part of a write of several keys. `forward` is left to whoever
 * sends it. */
struct quo_msg_forward_part quo_forward_part_message(const struct quo_part *part);
struct quo_part quo_forward_read_part(const struct quo_msg_forward_part *message);

/* Operations of others that this proposer runs: FORWARD comes in, FORWARDED goes back.
 */

/* A FORWARD or FORWARD_PART frame came from this peer: runs the operation, or answers at once that
 * it was not taken. */
void quo_handed_on_frame(struct quo_service *service, uint64_t peer, const struct quo_frame *frame);

/* Answers whoever handed the operation on; `record` are the bytes of the response's record. */
void quo_handed_answer(struct quo_service *service, const struct quo_op *op,
                       const struct quo_response *response, struct quo_slice record);

/* Which proposer a consensus write belongs to: within a proxy the loop that owns the partition, and
 * of a key that proxies fight over the one with the highest score.
 */

/* The seat of the loop. Requires that there are seats. */
uint32_t quo_proposer_owner(const struct quo_service *service, const struct quo_op *op);
/* The seat of the key's own proxy, of those that can be reached and are not stalled; UINT32_MAX:
 * that is this one, or nobody is there. Requires that there are seats. */
uint32_t quo_proposer_affine(const struct quo_service *service, const struct quo_op *op);
/* A write was forwarded to this seat, or was decided there. A proxy that has decided none for
 * QUO_STALLED_MS after getting one is stalled, for QUO_STALLED_AVOIDED_MS or until it does. */
void quo_proposer_note_sent(struct quo_service *service, uint32_t seat);
void quo_proposer_note_decided(struct quo_service *service, uint32_t seat);

/* Where a consensus write should start, as far as those seats can be reached. */
enum quo_proposer quo_proposer_choose(const struct quo_service *service, const struct quo_op *op);
/* Whether there may be anybody to hand it to after it was preempted. */
bool quo_proposer_may_change(const struct quo_service *service, const struct quo_op *op);

#endif
