/* Begins a proposer's ballots, and backs off or forwards the write when one is lost. */
#include "proxy/coordinator/backoff.h"
#include "proxy/coordinator/rmw/rmw_internal.h"

/* The backoff doubles at most this many times if some replica may have accepted the operation. */
#define SENT_TIMES_MAX 3u
/* The backoff doubles at most this many times if the quorum is far away, where a timeout lasts few
 * round trips. */
#define FAR_TIMES_MAX 2u
/* A split vote waits for the remaining replicas for so many typical round trips. */
#define SPLIT_ROUND_TRIPS 4u
/* From afar, a forwarded read needs the way, the rest of the rival's ballot, and the next ballot.
 */
#define FORWARDED_READ_TRIPS 6u

void quo_rmw_begin_next_round(struct quo_rmw *rmw, struct quo_effects *effects)
{
    rmw->round++;
    effects->round = rmw->round;
    quo_receipt_count(&quo_rmw_receipt(rmw)->round_trips, 1);
    rmw->contending = 0;
    rmw->awaiting = 0;
    rmw->rival = QUO_VERSION_NONE;
    rmw->clocks.behind = 0;
}

bool quo_rmw_prepare_retry(struct quo_rmw *rmw, struct quo_effects *effects)
{
    rmw->split_until_us = 0;
    if (rmw->outcome.restarts >= QUO_ATTEMPTS_MAX) {
        quo_rmw_time_out(rmw, effects);
        return false;
    }
    quo_rmw_record_accept_in_doubt(rmw);
    rmw->early.state = QUO_EARLY_NONE;
    quo_receipt_count(&rmw->outcome.restarts, 1);
    return true;
}

void quo_rmw_request_ballot_version(struct quo_rmw *rmw, struct quo_effects *effects)
{
    rmw->phase = QUO_RMW_TAG;
    struct quo_effect *effect = quo_effects_add(effects, QUO_EFFECT_TAG);
    effect->version = rmw->seen;
    /* A ballot from afar would again arrive older than that of a writer near the quorum [P12]. */
    if (quo_rmw_has_far_rival_proposer(rmw) && !QUO_MUTANT(FAR_BALLOT_LAGS))
        effect->clock_ms = rmw->plan.far_us / 1000;
}

void quo_rmw_begin_two_phase_ballot(struct quo_rmw *rmw, struct quo_effects *effects)
{
    rmw->warm = false;
    rmw->next = QUO_VERSION_NONE;
    rmw->notes.noting = QUO_NOTING_NOT_TRIED;
    /* A note that was found stays true. If none was found, one may be made before the new promises
     * arrive, so the proposer has to ask again [N3]. */
    if (rmw->notes.recall != QUO_RECALL_FOUND && !QUO_MUTANT(RECALL_BEFORE_PROMISES))
        rmw->notes.recall = QUO_RECALL_NOT_ASKED;
    quo_rmw_request_ballot_version(rmw, effects);
}

/* History must be complete from the lowest ballot on under which the operation may have taken
 * effect. */
void quo_rmw_record_first_ballot(struct quo_rmw *rmw, struct quo_version ballot)
{
    if (quo_version_is_none(rmw->first) || quo_version_compare(ballot, rmw->first) < 0)
        rmw->first = ballot;
}

/* Below every ballot that another proposer may use from now on: one that it holds the promise of
 * may be as old as a promise is kept. */
static struct quo_version lowest_foreign_ballot(const struct quo_rmw *rmw)
{
    const uint64_t margin =
        quo_rmw_may_use_warm_promises(rmw) ? (uint64_t)QUO_WARM_IDLE_MS << 16 : 0;
    uint64_t hlc = rmw->ballot.hlc > margin ? rmw->ballot.hlc - margin : 1;

    return (struct quo_version){.hlc = hlc};
}

/* [P20] Returns until when a read waits for the proposer that it is forwarded to. */
static uint64_t awaits_rival_until_us(const struct quo_rmw *rmw, uint64_t now_us)
{
    const uint64_t near_us =
        QUO_MIN((rmw->deadline_us - now_us) / 4, QUO_STALLED_MS * UINT64_C(1000));
    const uint64_t far_us = FORWARDED_READ_TRIPS * (uint64_t)rmw->plan.far_us;

    return rmw->options.is_handed || QUO_MUTANT(READ_AWAITS_RIVAL)
               ? rmw->deadline_us
               : QUO_MIN(now_us + QUO_MAX(near_us, far_us), rmw->deadline_us);
}

void quo_rmw_forward_to_proposer(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    if (quo_rmw_is_over(rmw, now_us, effects))
        return;
    rmw->forwarded = true;
    rmw->first_elsewhere = lowest_foreign_ballot(rmw);
    rmw->phase = QUO_RMW_FORWARD;
    if (rmw->options.purpose == QUO_RMW_READ)
        rmw->wake_us = awaits_rival_until_us(rmw, now_us);
    struct quo_effect *effect = quo_effects_add(effects, QUO_EFFECT_FORWARD);
    /* If an ACC may have been accepted, the other proposer is told its first ballot. It must not
     * start from an older promise, and needs the key's history only from that ballot on. */
    effect->first = rmw->sent ? rmw->first : rmw->first_elsewhere;
    effect->sent = rmw->sent;
}

static uint64_t round_trip_us(const struct quo_rmw *rmw)
{
    return rmw->plan.far_us != 0 ? rmw->plan.far_us : rmw->options.round_trip_us;
}

uint64_t quo_rmw_split_vote_wait_us(const struct quo_rmw *rmw)
{
    return QUO_MAX(SPLIT_ROUND_TRIPS * round_trip_us(rmw), QUO_SLOW_MIN_US);
}

/* An operation that some replica may have accepted must not wait long, or other writes would push
 * its entry out of the ring. A rival that is about to send its ACC gets one more round trip, or its
 * next ballot would preempt ours in turn. */
static uint64_t backoff_us(struct quo_rmw *rmw)
{
    uint32_t times = rmw->sent ? QUO_MIN(rmw->preempted, SENT_TIMES_MAX) : rmw->preempted;

    if (rmw->plan.far_us != 0)
        times = QUO_MIN(times, FAR_TIMES_MAX);
    return quo_backoff_us(&rmw->chance, times, round_trip_us(rmw)) +
           (rmw->awaiting != 0 ? round_trip_us(rmw) : 0);
}

void quo_rmw_let_rival_finish(struct quo_rmw *rmw, uint64_t now_us)
{
    rmw->phase = QUO_RMW_BACKOFF;
    rmw->wake_us = now_us + round_trip_us(rmw);
}

bool quo_rmw_is_contended(const struct quo_rmw *rmw)
{
    return rmw->preempted >= (rmw->plan.far_us != 0 ? 1 : QUO_FORWARD_AFTER);
}

void quo_rmw_back_off(struct quo_rmw *rmw, uint64_t now_us)
{
    rmw->phase = QUO_RMW_BACKOFF;
    rmw->wake_us = now_us + backoff_us(rmw);
}

/* A read has met a promise before its first ballot, so one preemption shows a rival at work. */
static bool should_leave(const struct quo_rmw *rmw)
{
    if (rmw->options.purpose == QUO_RMW_READ && !rmw->options.is_handed)
        return rmw->options.may_forward && rmw->contending != 0;
    return rmw->options.may_forward && !rmw->forwarded && quo_rmw_is_contended(rmw);
}

void quo_rmw_on_preempted(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    QUO_PROBE(RMW_PREEMPTED);
    if (!quo_rmw_prepare_retry(rmw, effects))
        return;
    rmw->preempted++;
    const bool leaves = should_leave(rmw);
    if (leaves && !rmw->options.is_bundle) {
        quo_rmw_forward_to_proposer(rmw, now_us, effects);
        return;
    }
    quo_rmw_back_off(rmw, now_us);
    if (leaves && !quo_rmw_may_have_effect(rmw))
        quo_rmw_refuse(rmw, QUO_BUSY, effects);
}

/* A warm start that only finds that somebody wrote the key since has met no contention yet. */
static void retry_when_outbid(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    if (rmw->warm)
        QUO_PROBE(WARM_LOST);
    if (!rmw->warm || rmw->awaiting != 0)
        quo_rmw_on_preempted(rmw, now_us, effects);
    else if (quo_rmw_prepare_retry(rmw, effects))
        quo_rmw_begin_two_phase_ballot(rmw, effects);
}

/* Returns whether the vote would not be lost if these replicas had not refused. */
static bool is_vote_lost_due_to_refusals(const struct quo_tally *tally, quo_members refused)
{
    struct quo_tally without = *tally;

    without.refused &= (quo_members)~refused;
    return quo_tally_vote(&without) != QUO_VOTE_LOST;
}

/* Returns whether the remaining replies are worth waiting for, although the quorum is lost. If all
 * replies so far are refusals, the rest may prove that no replica has accepted. */
static bool may_all_still_refuse(const struct quo_rmw *rmw)
{
    quo_members silent = rmw->asked & (quo_members)~quo_tally_voted(&rmw->acks);

    return rmw->phase == QUO_RMW_ACC && !rmw->sent && (rmw->acks.yes | rmw->maybe) == 0 &&
           rmw->acks.refused != 0 && silent != 0;
}

/* The quorum of this phase is lost: to another proposer, to clocks, or for good. */
static void on_quorum_lost(struct quo_rmw *rmw, const struct quo_tally *tally, uint64_t now_us,
                           struct quo_effects *effects)
{
    uint8_t need = QUO_MAX(quo_rmw_promise_quorum_size(rmw), quo_rmw_ack_quorum_size(rmw));
    uint64_t clock_ms;

    if (is_vote_lost_due_to_refusals(tally, rmw->contending)) {
        retry_when_outbid(rmw, now_us, effects);
    } else if (is_vote_lost_due_to_refusals(tally, rmw->contending | rmw->clocks.behind) &&
               quo_clocks_choose(&rmw->clocks, need, rmw->seen, &clock_ms)) {
        if (!quo_rmw_prepare_retry(rmw, effects))
            return;
        struct quo_effect *effect = quo_effects_add(effects, QUO_EFFECT_CORRECT_CLOCK);
        effect->clock_ms = clock_ms;
        effect->version = rmw->ballot;
        quo_rmw_begin_two_phase_ballot(rmw, effects);
    } else if (!may_all_still_refuse(rmw)) {
        quo_rmw_fail(rmw, tally, effects);
    }
}

/* Some fast replicas have promised another ballot, and only slow ones could still make up for it. A
 * higher ballot needs none of the slow ones. */
static bool needs_slow_replicas(const struct quo_rmw *rmw, const struct quo_tally *tally)
{
    return rmw->contending != 0 && (rmw->plan.prompt & ~quo_tally_voted(tally)) == 0 &&
           quo_tally_would_win(tally->sets, rmw->plan.prompt, tally->need) == QUO_VOTE_WON;
}

/* Returns whether the replicas that have answered an open vote could all agree to a higher ballot.
 * The others may be silent without being known as slow: only reads measure that. */
static bool is_vote_split(const struct quo_rmw *rmw, const struct quo_tally *tally)
{
    return !QUO_MUTANT(SPLIT_VOTE_AWAITED) &&
           quo_tally_would_win(tally->sets, tally->yes | rmw->contending, tally->need) ==
               QUO_VOTE_WON;
}

bool quo_rmw_judge_vote(struct quo_rmw *rmw, const struct quo_tally *tally, uint64_t now_us,
                        struct quo_effects *effects)
{
    const enum quo_vote vote = quo_tally_vote(tally);

    if (vote != QUO_VOTE_OPEN)
        rmw->split_until_us = 0;
    else if (rmw->split_until_us == 0 && is_vote_split(rmw, tally))
        rmw->split_until_us = now_us + quo_rmw_split_vote_wait_us(rmw);
    if (vote == QUO_VOTE_LOST)
        on_quorum_lost(rmw, tally, now_us, effects);
    else if (vote == QUO_VOTE_OPEN && (needs_slow_replicas(rmw, tally) ||
                                       (rmw->split_until_us != 0 && now_us >= rmw->split_until_us)))
        retry_when_outbid(rmw, now_us, effects);
    return vote == QUO_VOTE_WON;
}

/* [P19] A promise may be that of another read that is losing. In kind cas, the record's version is
 * a ballot that has won, though perhaps long ago. So the two are tried in turn. */
static struct quo_version find_rival(const struct quo_rmw *rmw, const struct quo_msg_reply *reply)
{
    return rmw->plan.kind == QUO_KIND_CAS && rmw->preempted % 2 == 0 ? reply->version
                                                                     : quo_query_highest(reply);
}

void quo_rmw_record_replica_refusal(struct quo_rmw *rmw, uint8_t member,
                                    const struct quo_msg_reply *reply, enum quo_status status)
{
    if (status == QUO_NACK) {
        rmw->contending |= QUO_MEMBER(member);
        rmw->rival = quo_version_max(rmw->rival, find_rival(rmw, reply));
    }
    if (status == QUO_NACK && quo_version_compare(reply->version, rmw->ballot) < 0)
        rmw->awaiting |= QUO_MEMBER(member);
    if (status == QUO_SKEW)
        quo_clocks_take(&rmw->clocks, member, rmw->ballot, reply->now_ms);
}
