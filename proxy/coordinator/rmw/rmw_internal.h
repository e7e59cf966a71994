/* Declares what the files of the read-modify-write share.
 *
 *   rmw.c          events, and what is decided about the record found
 *   rmw_ballot.c   a ballot begins, is lost, gives way
 *   rmw_prepare.c  phase one: promises, and the bytes of the newest record
 *   rmw_early.c    phase two at one replica, before phase one has ended
 *   rmw_notes.c    between them, if operations of the key are noted: what is known of this one
 *   rmw_adopt.c    between them, what eventual writes of the key call for
 *   rmw_accept.c   phase two
 *   rmw_doubt.c    whether an ACC that was lost may be on some replica
 *   rmw_answer.c   how it ends
 *
 * A function that may answer says so. After it has, that step must leave the operation alone.
 */
#ifndef QUORATE_COORDINATOR_RMW_INTERNAL_H
#define QUORATE_COORDINATOR_RMW_INTERNAL_H

#include "proxy/coordinator/rmw/rmw.h"
#include "quorate/record.h"
#include "quorate/testpoints.h"

static inline struct quo_receipt *quo_rmw_receipt(struct quo_rmw *rmw)
{
    return &rmw->outcome.receipt;
}

static inline uint8_t quo_rmw_promise_quorum_size(const struct quo_rmw *rmw)
{
    return QUO_MAX(rmw->options.want.r, rmw->plan.rs);
}

static inline uint8_t quo_rmw_ack_quorum_size(const struct quo_rmw *rmw)
{
    return QUO_MAX(rmw->options.want.w, rmw->plan.ws);
}

/* A promise that is older than the operation is of use only where no blind write can have come in
 * between [T12]. */
static inline bool quo_rmw_may_use_warm_promises(const struct quo_rmw *rmw)
{
    return rmw->plan.kind == QUO_KIND_CAS || QUO_MUTANT(WARM_IN_MIXED);
}

/* Returns whether the proposer competes from afar with a known rival. A read always does, since it
 * becomes a proposer only after it has met one. */
static inline bool quo_rmw_has_far_rival_proposer(const struct quo_rmw *rmw)
{
    return rmw->plan.far_us != 0 && (rmw->preempted > 0 || rmw->options.purpose == QUO_RMW_READ);
}

static inline bool quo_rmw_is_awaiting_replica(const struct quo_rmw *rmw, uint8_t member)
{
    return quo_members_has(quo_rmw_waiting(rmw), member);
}

/* Returns the members that showed the newest record, and have it on disk. */
static inline quo_members quo_rmw_durable_holders_of_newest(const struct quo_rmw *rmw)
{
    return quo_query_holders(&rmw->promises, rmw->promises.newest) & rmw->promises.durable;
}

/* The next ballot must be above what a reply shows. */
static inline void quo_rmw_raise_seen_version(struct quo_rmw *rmw,
                                              const struct quo_msg_reply *reply)
{
    rmw->seen = quo_version_max(rmw->seen, quo_query_highest(reply));
}

/* rmw_ballot.c */

/* Asks for the version that the ballot needs: a cold ballot itself, or what follows a warm one. */
void quo_rmw_request_ballot_version(struct quo_rmw *rmw, struct quo_effects *effects);
/* Begins a ballot with both phases, starting at TAG, without an earlier promise. */
void quo_rmw_begin_two_phase_ballot(struct quo_rmw *rmw, struct quo_effects *effects);
/* Begins a phase, whose messages get the next round number. */
void quo_rmw_begin_next_round(struct quo_rmw *rmw, struct quo_effects *effects);
/* Notes that ACCs of the operation may be sent, here or elsewhere, from this ballot on. */
void quo_rmw_record_first_ballot(struct quo_rmw *rmw, struct quo_version ballot);
/* Returns whether the operation may try another ballot; if not, it has been answered. Remembers
 * whether some replica may have accepted the present ballot. */
bool quo_rmw_prepare_retry(struct quo_rmw *rmw, struct quo_effects *effects);
/* Hands the operation on. May answer. */
void quo_rmw_forward_to_proposer(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
/* Waits, or forwards the operation, after another proposer has preempted it. May answer. */
void quo_rmw_on_preempted(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
/* Waits for a random time before the next ballot. */
void quo_rmw_back_off(struct quo_rmw *rmw, uint64_t now_us);
/* Waits before the first ballot, so that a proposer which has its promises is not preempted. */
void quo_rmw_let_rival_finish(struct quo_rmw *rmw, uint64_t now_us);
/* Returns whether the vote of PREP or ACC is won. If it is lost, or split and not worth waiting
 * for, the ballot is given up. May answer unless it is won. */
bool quo_rmw_judge_vote(struct quo_rmw *rmw, const struct quo_tally *tally, uint64_t now_us,
                        struct quo_effects *effects);
/* Returns how long a vote that is split waits for the remaining replicas. */
uint64_t quo_rmw_split_vote_wait_us(const struct quo_rmw *rmw);
/* Remembers why a member refused, in case the quorum is lost. */
void quo_rmw_record_replica_refusal(struct quo_rmw *rmw, uint8_t member,
                                    const struct quo_msg_reply *reply, enum quo_status status);

/* rmw_prepare.c. Each may answer. */

void quo_rmw_begin_prepare(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
void quo_rmw_on_promise(struct quo_rmw *rmw, const struct quo_event *event,
                        struct quo_effects *effects);
void quo_rmw_judge_promises(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
/* Has the change applied to the record that the promises showed or, in a warm start, to the one
 * that the driver remembers. */
void quo_rmw_apply(struct quo_rmw *rmw, struct quo_effects *effects);

/* rmw_early.c */

/* Decides whether this ballot may have an early ACC. Call it just before the round of PREP. */
void quo_rmw_plan_early_accept(struct quo_rmw *rmw);
/* Returns whether the promises so far call for an early ACC [P7]. */
bool quo_rmw_is_early_accept_due(const struct quo_rmw *rmw);
/* Sends the early ACC if the decision is to write. Any other decision waits for a quorum. */
void quo_rmw_send_early_accept(struct quo_rmw *rmw, enum quo_decision decision,
                               struct quo_effects *effects);
/* Judges the promises while an early ACC is out [P9] [P10]. May answer. */
void quo_rmw_judge_early_accept_promises(struct quo_rmw *rmw, uint64_t now_us,
                                         struct quo_effects *effects);
/* Returns whether the event was about the early ACC alone, and has been handled. May answer. */
bool quo_rmw_handle_early_accept_reply(struct quo_rmw *rmw, const struct quo_event *event,
                                       struct quo_effects *effects);

/* rmw_adopt.c */

/* [S8] Returns the base's last change if that record is on a write quorum, and otherwise none. */
struct quo_version quo_rmw_firm_base(const struct quo_rmw *rmw);
/* [S13] Returns the version up to which a blind base may have erased operations. */
struct quo_version quo_rmw_erased_upto(struct quo_rmw *rmw);
/* [S9] These ask for the hidden write that the promises name, and adopt it. Both may answer. */
void quo_rmw_fetch_hidden(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
void quo_rmw_on_hidden(struct quo_rmw *rmw, const struct quo_event *event,
                       struct quo_effects *effects);
/* [S14] Returns whether the write that the read is to adopt is later than all that the promises
 * show. The second adopts it then, and may answer. */
bool quo_rmw_lacks_overtaken(const struct quo_rmw *rmw);
void quo_rmw_adopt_overtaken(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);

/* rmw_held.c */

/* Waits while a transaction holds the key. May answer. */
void quo_rmw_wait_for_held_key(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
/* Asks the replicas whether the key is still held. May answer. */
void quo_rmw_poll_held_key(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
/* Takes a replica's answer to that question. The write begins again unless the answer shows that
 * nothing has changed. */
void quo_rmw_on_poll_reply(struct quo_rmw *rmw, const struct quo_event *event,
                           struct quo_effects *effects);

/* rmw.c */

/* Returns whether the record that the change is applied to is known to be on a write quorum. */
bool quo_rmw_is_chosen(const struct quo_rmw *rmw);

/* rmw_notes.c. Each may answer. */

static inline bool quo_rmw_is_in_note_phase(const struct quo_rmw *rmw)
{
    return rmw->phase == QUO_RMW_RECALL || rmw->phase == QUO_RMW_NOTE;
}

void quo_rmw_recall_idempotency_notes(struct quo_rmw *rmw, uint64_t now_us,
                                      struct quo_effects *effects);
/* Returns whether the event answers one of the questions that RECALL has asked. */
bool quo_rmw_is_note_recall_reply(const struct quo_rmw *rmw, const struct quo_event *event);
/* Stores the notes of `count` entries, each of which gets its own reply. */
void quo_rmw_store_idempotency_notes(struct quo_rmw *rmw, uint16_t count, uint64_t now_us,
                                     struct quo_effects *effects);
void quo_rmw_on_note_reply(struct quo_rmw *rmw, const struct quo_event *event,
                           struct quo_effects *effects);
void quo_rmw_judge_note_replies(struct quo_rmw *rmw, struct quo_effects *effects);

/* rmw_accept.c. All but quo_rmw_open_accept and quo_rmw_take_ack may answer. */

/* Prepares for the first ACC of this ballot. */
void quo_rmw_open_accept(struct quo_rmw *rmw);
void quo_rmw_begin_accept(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
void quo_rmw_on_ack(struct quo_rmw *rmw, const struct quo_event *event,
                    struct quo_effects *effects);
void quo_rmw_take_ack(struct quo_rmw *rmw, uint8_t member, const struct quo_msg_reply *reply);
void quo_rmw_judge_acks(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);

/* rmw_doubt.c */

/* Forgets the ACCs that this proposer sent under earlier ballots. */
void quo_rmw_forget_earlier_accepts(struct quo_rmw *rmw);
/* Remembers, for a ballot that is given up, whether a replica may have accepted its ACC, or may yet
 * do so. */
void quo_rmw_record_accept_in_doubt(struct quo_rmw *rmw);
/* Handles a reply to an ACC of an earlier ballot, or its loss. Returns false, and does nothing, if
 * the event is neither. May answer. */
bool quo_rmw_handle_late_reply(struct quo_rmw *rmw, const struct quo_event *event,
                               struct quo_effects *effects);
/* The record found has a complete history, and the operation is not in it. If that record is
 * chosen, all later ones follow from it, and no earlier ACC of the operation can take effect any
 * more. */
void quo_rmw_on_op_absent_from_history(struct quo_rmw *rmw);
/* Handles a record that does not show whether the earlier ACCs took effect. May answer. */
void quo_rmw_on_outcome_unprovable(struct quo_rmw *rmw, struct quo_effects *effects);

/* rmw_answer.c */

/* Returns whether some replica may have accepted an ACC of this ballot, or may yet do so. */
bool quo_rmw_may_be_accepted(const struct quo_rmw *rmw);
/* Returns whether it is too late to send anything; if so, the operation has been answered. */
bool quo_rmw_is_over(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects);
/* Each of the following functions answers the operation. */
void quo_rmw_time_out(struct quo_rmw *rmw, struct quo_effects *effects);
/* Fails because the quorum of `tally` is out of reach. */
void quo_rmw_fail(struct quo_rmw *rmw, const struct quo_tally *tally, struct quo_effects *effects);
/* The operation is not for this ballot. */
void quo_rmw_refuse(struct quo_rmw *rmw, enum quo_status why, struct quo_effects *effects);
/* Answers that the operation may or may not have taken effect. */
void quo_rmw_answer_unknown(struct quo_rmw *rmw, struct quo_effects *effects);
/* Answers with the decision, once the record that shows it is on a write quorum. */
void quo_rmw_succeed(struct quo_rmw *rmw, struct quo_effects *effects);

#endif
