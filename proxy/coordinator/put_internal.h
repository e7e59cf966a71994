/* What the files of the blind write share. For put*.c only.
 */
#ifndef QUORATE_COORDINATOR_PUT_INTERNAL_H
#define QUORATE_COORDINATOR_PUT_INTERNAL_H

#include "proxy/coordinator/put.h"

/* put_answer.c */

static inline struct quo_receipt *quo_put_receipt(struct quo_put *put)
{
    return &put->outcome.receipt;
}

/* Whether the version may be, or may yet come, on some replica. */
bool quo_put_may_have_effect(const struct quo_put *put);
/* Ends it, once. */
void quo_put_send_answer(struct quo_put *put, enum quo_verdict verdict,
                         enum quo_effectuality effect, struct quo_effects *effects);
/* Likewise: the quorum of `tally` is out of reach; the deadline is. */
void quo_put_fail_without_quorum(struct quo_put *put, const struct quo_tally *tally,
                                 struct quo_effects *effects);
void quo_put_time_out(struct quo_put *put, struct quo_effects *effects);
/* Ends a write that has had no effect, for this reason. */
void quo_put_refuse(struct quo_put *put, enum quo_status why, struct quo_effects *effects);

/* put.c */

/* The first `need` of everybody's acks, none of which has come. */
void quo_put_init_tallies(struct quo_put *put);
void quo_put_next_round(struct quo_put *put, struct quo_effects *effects);
/* Whether another attempt is allowed; if not, it has answered. */
bool quo_put_may_try_again(struct quo_put *put, struct quo_effects *effects);
/* Nothing took effect: tries another version, if replicas' clocks were in the way. Returns whether
 * it did so. */
bool quo_put_try_other_clock(struct quo_put *put, struct quo_effects *effects);
/* Sends the record to whoever is not known to have it. */
void quo_put_begin_store(struct quo_put *put, struct quo_effects *effects);

/* put_overtaken.c */

/* Notes that a replica has refused the record for a promise. */
void quo_put_note_overtaken(struct quo_put *put, uint64_t now_us);
/* Returns when the write stops waiting for the other replicas, or UINT64_MAX. */
uint64_t quo_put_patience_us(const struct quo_put *put);
/* Returns whether a write whose vote is still open should wait no longer for the other replicas. */
bool quo_put_is_out_of_patience(const struct quo_put *put, uint64_t now_us);
/* Asks for a read that adopts the write, if that can help. Returns whether one is under way, or is
 * yet to come. */
bool quo_put_seek_adoption(struct quo_put *put, uint64_t now_us, struct quo_effects *effects);
/* Counts the replicas of an ADOPTED event as acks. */
void quo_put_take_adoption(struct quo_put *put, const struct quo_event *event);

/* put_slot.c */

/* Sends the addition to a slot, or answers that it cannot. */
void quo_put_begin_slot(struct quo_put *put, struct quo_effects *effects);
/* Both require that they are about somebody who is awaited. */
void quo_put_slot_reply(struct quo_put *put, const struct quo_event *event,
                        struct quo_effects *effects);
void quo_put_slot_failed(struct quo_put *put, const struct quo_event *event,
                         struct quo_effects *effects);
void quo_put_slot_timer(struct quo_put *put, uint64_t now_us, struct quo_effects *effects);

#endif
