#include "proxy/coordinator/rmw/rmw_internal.h"

static void on_tagged(struct quo_rmw *rmw, const struct quo_event *event,
                      struct quo_effects *effects)
{
    rmw->ballot = rmw->warm ? rmw->options.warm : event->tag;
    if (rmw->options.piggyback && quo_rmw_may_use_warm_promises(rmw))
        rmw->next = rmw->warm ? event->tag : event->next;
    if (rmw->warm)
        quo_rmw_apply(rmw, effects);
    else if (rmw->options.forward_first && !rmw->forwarded)
        quo_rmw_forward_to_proposer(rmw, event->now_us, effects);
    else
        quo_rmw_begin_prepare(rmw, event->now_us, effects);
}

/* Whether the record found is on as many disks as the answer claims. Of a key without record, the
 * promises have seen to it that nothing completed can come to light. */
static bool is_held(const struct quo_rmw *rmw)
{
    return quo_version_is_none(rmw->promises.newest) ||
           quo_tally_would_win(rmw->plan.sets, quo_rmw_durable_holders_of_newest(rmw),
                               quo_rmw_ack_quorum_size(rmw)) == QUO_VOTE_WON;
}

bool quo_rmw_is_chosen(const struct quo_rmw *rmw)
{
    return rmw->warm || is_held(rmw) || quo_version_equal(rmw->promises.newest, rmw->chosen);
}

/* Whether a decision that changes nothing may be answered without an accept. Not if an ACC of this
 * very operation may be on some replica: it could still be chosen, after the answer said that
 * nothing was done [T1]. */
static bool may_skip_accept(const struct quo_rmw *rmw, enum quo_decision decision)
{
    bool is_write = rmw->options.purpose == QUO_RMW_WRITE;

    if (rmw->warm)
        return QUO_MUTANT(WARM_ANSWERS);
    if (QUO_MUTANT(NO_ACCEPT_AFTER_KEEP))
        return true;
    if (rmw->options.purpose == QUO_RMW_SETTLE && !QUO_MUTANT(SETTLE_IGNORES_PROMISE))
        return false;
    if (is_write && decision == QUO_DECISION_KEEP && rmw->sent &&
        !QUO_MUTANT(ACCEPT_SKIPPED_AFTER_SENT))
        return false;
    return is_held(rmw);
}

/* [W5] This is asked only once the change has been applied, so that a repeated write which took
 * effect in time still gets its first answer. */
static bool is_too_late(const struct quo_rmw *rmw, enum quo_decision decision)
{
    const bool is_new = decision == QUO_DECISION_WRITE || decision == QUO_DECISION_KEEP;

    return is_new && rmw->options.purpose == QUO_RMW_WRITE &&
           quo_period_is_over(rmw->options.want.period, quo_version_ms(rmw->ballot)) &&
           !QUO_MUTANT(LATE_WRITE_ACCEPTED);
}

static void on_applied(struct quo_rmw *rmw, const struct quo_event *event,
                       struct quo_effects *effects)
{
    enum quo_decision decision = event->decision;
    bool is_same = decision == QUO_DECISION_KEEP || decision == QUO_DECISION_FOUND;

    if (rmw->early.state == QUO_EARLY_APPLYING) {
        quo_rmw_send_early_accept(rmw, is_too_late(rmw, decision) ? QUO_DECISION_KEEP : decision,
                                  effects);
    } else if (is_too_late(rmw, decision)) {
        quo_rmw_refuse(rmw, QUO_TOO_LATE, effects);
    } else if (decision == QUO_DECISION_RECALL) {
        quo_rmw_recall_idempotency_notes(rmw, event->now_us, effects);
    } else if (decision == QUO_DECISION_NOTE) {
        quo_rmw_store_idempotency_notes(rmw, event->notes, event->now_us, effects);
    } else if (quo_rmw_lacks_overtaken(rmw)) {
        quo_rmw_adopt_overtaken(rmw, event->now_us, effects);
    } else if (rmw->options.purpose != QUO_RMW_WRITE &&
               quo_fetch_hides(&rmw->fetch, &rmw->promises, rmw->promises.eventual)) {
        quo_rmw_fetch_hidden(rmw, event->now_us, effects);
    } else if (is_same && may_skip_accept(rmw, decision)) {
        quo_rmw_succeed(rmw, effects);
    } else if (rmw->warm && decision != QUO_DECISION_WRITE) {
        QUO_PROBE(WARM_LOST);
        quo_rmw_begin_two_phase_ballot(rmw, effects);
    } else if (decision == QUO_DECISION_ELSEWHERE && !rmw->forwarded) {
        quo_rmw_forward_to_proposer(rmw, event->now_us, effects);
    } else if (decision == QUO_DECISION_HELD || decision == QUO_DECISION_ELSEWHERE) {
        quo_rmw_wait_for_held_key(rmw, event->now_us, effects);
    } else if (decision == QUO_DECISION_UNPROVABLE) {
        quo_rmw_on_outcome_unprovable(rmw, effects);
    } else {
        if (is_same)
            QUO_PROBE(KEEP_ACCEPTED);
        if (decision == QUO_DECISION_WRITE)
            quo_rmw_on_op_absent_from_history(rmw);
        quo_rmw_begin_accept(rmw, event->now_us, effects);
        rmw->chooses = decision == QUO_DECISION_CHOOSE;
    }
}

/* Promises and accepts of one ballot belong to one epoch: under another, its quorums need not meet
 * those that were prepared. */
static void on_newer_epoch(struct quo_rmw *rmw, const struct quo_event *event,
                           struct quo_effects *effects)
{
    bool is_accept = rmw->phase == QUO_RMW_ACC;

    if (!quo_rmw_is_awaiting_replica(rmw, event->member))
        return;
    if (is_accept)
        quo_rmw_take_ack(rmw, event->member, event->reply);
    if (!quo_rmw_prepare_retry(rmw, effects))
        return;
    rmw->plan = *event->newer;
    /* What was said in the old epoch, members of the new plan have not said. */
    rmw->promises = (struct quo_query){0};
    rmw->chosen = QUO_VERSION_NONE;
    rmw->acks = (struct quo_tally){0};
    rmw->doubt.silent = 0;
    if (rmw->warm)
        QUO_PROBE(WARM_LOST);
    if (is_accept && QUO_MUTANT(ACC_ACROSS_EPOCHS))
        quo_rmw_begin_accept(rmw, event->now_us, effects);
    else
        quo_rmw_begin_two_phase_ballot(rmw, effects);
}

static void on_reply(struct quo_rmw *rmw, const struct quo_event *event,
                     struct quo_effects *effects)
{
    if (rmw->phase == QUO_RMW_HELD)
        quo_rmw_on_poll_reply(rmw, event, effects);
    else if (event->reply->status == QUO_WRONG_EPOCH && event->newer != NULL)
        on_newer_epoch(rmw, event, effects);
    else if (rmw->phase == QUO_RMW_PREP)
        quo_rmw_on_promise(rmw, event, effects);
    else if (quo_rmw_is_in_note_phase(rmw))
        quo_rmw_on_note_reply(rmw, event, effects);
    else if (rmw->phase == QUO_RMW_ACC)
        quo_rmw_on_ack(rmw, event, effects);
    else if (rmw->phase == QUO_RMW_ADOPT)
        quo_rmw_on_hidden(rmw, event, effects);
}

/* No reply will come from these. */
static void on_failed(struct quo_rmw *rmw, const struct quo_event *event,
                      struct quo_effects *effects)
{
    quo_members members = quo_event_members(event) & quo_rmw_waiting(rmw);

    if (members == 0)
        return;
    if (rmw->phase == QUO_RMW_ADOPT) {
        quo_rmw_on_preempted(rmw, event->now_us, effects);
        return;
    }
    if (rmw->phase == QUO_RMW_ACC && event->type == QUO_EVENT_FAILED)
        rmw->maybe |= members;
    for (uint8_t i = 0; i < rmw->plan.count; i++) {
        if (!quo_members_has(members, i))
            continue;
        if (rmw->phase == QUO_RMW_ACC)
            quo_tally_unreachable(&rmw->acks, i);
        else if (quo_rmw_is_in_note_phase(rmw))
            quo_tally_unreachable(&rmw->noted, i);
        else if (quo_members_has(quo_fetch_waiting(&rmw->fetch), i))
            quo_fetch_end(&rmw->fetch, false);
        else
            quo_query_failed(&rmw->promises, &rmw->plan, i, effects);
    }
    if (rmw->phase == QUO_RMW_ACC)
        quo_rmw_judge_acks(rmw, event->now_us, effects);
    else if (quo_rmw_is_in_note_phase(rmw))
        quo_rmw_judge_note_replies(rmw, effects);
    else
        quo_rmw_judge_promises(rmw, event->now_us, effects);
}

/* Returns whether it begins another ballot at `wake_us`. */
static bool is_pausing(const struct quo_rmw *rmw)
{
    return rmw->phase == QUO_RMW_BACKOFF ||
           (rmw->phase == QUO_RMW_FORWARD && rmw->options.purpose == QUO_RMW_READ);
}

static void on_timer(struct quo_rmw *rmw, const struct quo_event *event,
                     struct quo_effects *effects)
{
    if (event->now_us >= rmw->deadline_us) {
        quo_rmw_time_out(rmw, effects);
        rmw->over = true;
    } else if (is_pausing(rmw) && event->now_us >= rmw->wake_us) {
        quo_rmw_begin_two_phase_ballot(rmw, effects);
    } else if (rmw->phase == QUO_RMW_HELD && event->now_us >= rmw->wake_us) {
        quo_rmw_poll_held_key(rmw, event->now_us, effects);
    } else if (rmw->phase == QUO_RMW_ADOPT && event->now_us >= rmw->wake_us) {
        quo_rmw_on_preempted(rmw, event->now_us, effects);
    } else if (rmw->phase == QUO_RMW_PREP) {
        if (event->now_us >= rmw->found_until_us)
            rmw->found_until_us = 0;
        quo_fetch_timer(&rmw->fetch, event->now_us);
        quo_rmw_judge_promises(rmw, event->now_us, effects);
    } else if (rmw->phase == QUO_RMW_ACC && rmw->split_until_us != 0) {
        quo_rmw_judge_acks(rmw, event->now_us, effects);
    }
}

/* Too few replicas can be reached: noticed in the accept phase, it would be on some of them by
 * then. Returns whether it has answered. */
static bool is_hopeless(struct quo_rmw *rmw, struct quo_effects *effects)
{
    struct quo_tally tally;

    quo_tally_init(&tally, rmw->plan.sets,
                   QUO_MAX(quo_rmw_promise_quorum_size(rmw), quo_rmw_ack_quorum_size(rmw)));
    tally.unreachable = quo_plan_all(&rmw->plan) & (quo_members)~rmw->plan.up;
    if (quo_tally_vote(&tally) != QUO_VOTE_LOST)
        return false;
    quo_rmw_fail(rmw, &tally, effects);
    return true;
}

/* A session and an adoption judge the rival's answer as they would the read's own [P20]. */
static void take_forwarded_read(struct quo_rmw *rmw, const struct quo_event *event)
{
    quo_rmw_receipt(rmw)->level = rmw->options.want.level;
    rmw->promises.newest = quo_rmw_receipt(rmw)->version;
    rmw->fetch.kept_changed = event->changed;
    rmw->has_adopted = false;
}

/* Another proposer has ended the operation, or is out of reach. */
static void on_forwarded(struct quo_rmw *rmw, const struct quo_event *event,
                         struct quo_effects *effects)
{
    uint8_t round_trips = quo_rmw_receipt(rmw)->round_trips;
    uint8_t restarts = rmw->outcome.restarts;

    if (event->outcome == NULL && rmw->options.purpose == QUO_RMW_READ) {
        quo_rmw_back_off(rmw, event->now_us);
        return;
    }
    if (event->outcome == NULL) {
        if (event->sent)
            quo_rmw_record_first_ballot(rmw, rmw->first_elsewhere);
        rmw->sent |= event->sent;
        rmw->doubt.silent = event->sent ? 0 : rmw->doubt.silent;
        /* A write that was forwarded at once has not yet checked that it can reach a quorum. */
        rmw->phase = QUO_RMW_TAG;
        if (!rmw->options.forward_first || !is_hopeless(rmw, effects))
            quo_rmw_begin_two_phase_ballot(rmw, effects);
        return;
    }
    rmw->outcome = *event->outcome;
    quo_receipt_count(&rmw->outcome.restarts, restarts);
    quo_receipt_count(&quo_rmw_receipt(rmw)->round_trips, round_trips);
    if (rmw->options.purpose == QUO_RMW_READ) {
        take_forwarded_read(rmw, event);
    } else if ((rmw->sent || rmw->passed_over) && rmw->outcome.effect == QUO_NOT_APPLIED &&
               rmw->outcome.verdict != QUO_VERDICT_DECLINED) {
        /* A failure there says nothing of the ACCs that left here. */
        rmw->outcome.verdict = QUO_VERDICT_TIMEOUT;
        rmw->outcome.effect = QUO_UNKNOWN;
    }
    rmw->answered = true;
    quo_effects_add(effects, QUO_EFFECT_ANSWER);
}

/* Nothing is decided any more, but who is awaited still counts, and who holds the record too. */
static void after_answer(struct quo_rmw *rmw, const struct quo_event *event)
{
    quo_members late = quo_event_members(event) & quo_rmw_waiting(rmw);

    if (event->type == QUO_EVENT_TIMER)
        rmw->over = event->now_us >= rmw->deadline_us;
    if (late == 0)
        return;
    if (event->type == QUO_EVENT_REPLY)
        QUO_PROBE(LATE_REPLY);
    if (quo_rmw_is_in_note_phase(rmw))
        rmw->noted.unreachable |= late;
    else if (rmw->phase != QUO_RMW_ACC)
        rmw->promises.replies.unreachable |= late;
    else if (event->type == QUO_EVENT_REPLY)
        quo_rmw_take_ack(rmw, event->member, event->reply);
    else
        rmw->acks.unreachable |= late;
}

static void start(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    rmw->phase = QUO_RMW_TAG;
    if (quo_rmw_is_over(rmw, now_us, effects) ||
        (!rmw->options.forward_first && is_hopeless(rmw, effects)))
        return;
    if (!quo_version_is_none(rmw->options.found) || !quo_version_is_none(rmw->options.hidden))
        rmw->found_until_us = now_us + (rmw->deadline_us - QUO_MIN(now_us, rmw->deadline_us)) / 2;
    rmw->warm = quo_rmw_may_use_warm_promises(rmw) &&
                quo_version_compare(rmw->options.warm, rmw->options.first) > 0;
    if (rmw->warm)
        rmw->seen = quo_version_max(rmw->seen, rmw->options.warm);
    if (quo_version_is_none(rmw->options.overtaken) || rmw->options.is_handed)
        quo_rmw_request_ballot_version(rmw, effects);
    else
        quo_rmw_let_rival_finish(rmw, now_us);
}

void quo_rmw_init(struct quo_rmw *rmw, const struct quo_plan *plan,
                  const struct quo_rmw_options *options)
{
    memset(rmw, 0, offsetof(struct quo_rmw, noted_by));
    rmw->plan = *plan;
    rmw->options = *options;
    rmw->deadline_us = options->now_us + options->want.timeout_ms * UINT64_C(1000);
    rmw->round = options->first_round;
    rmw->chance = options->seed;
    rmw->seen = quo_version_max(options->seen, options->first);
    rmw->rival = options->rival;
    quo_rmw_forget_earlier_accepts(rmw);
    rmw->outcome.restarts = options->restarts;
    rmw->outcome.receipt.round_trips = options->round_trips;
    rmw->outcome.receipt.hedges = options->hedges;
    quo_fetch_reset(&rmw->fetch);
}

static void step(struct quo_rmw *rmw, const struct quo_event *event, struct quo_effects *effects)
{
    switch (event->type) {
    case QUO_EVENT_START:
        QUO_REQUIRE(rmw->phase == 0);
        start(rmw, event->now_us, effects);
        return;
    case QUO_EVENT_REPLY:
        on_reply(rmw, event, effects);
        return;
    case QUO_EVENT_UNSENT:
    case QUO_EVENT_FAILED:
        on_failed(rmw, event, effects);
        return;
    case QUO_EVENT_TIMER:
        on_timer(rmw, event, effects);
        return;
    case QUO_EVENT_TAGGED:
        QUO_REQUIRE(rmw->phase == QUO_RMW_TAG);
        on_tagged(rmw, event, effects);
        return;
    case QUO_EVENT_APPLIED:
        QUO_REQUIRE(rmw->phase == QUO_RMW_APPLY);
        on_applied(rmw, event, effects);
        return;
    case QUO_EVENT_FORWARDED:
        QUO_REQUIRE(rmw->phase == QUO_RMW_FORWARD);
        on_forwarded(rmw, event, effects);
        return;
    case QUO_EVENT_HEDGE:
    case QUO_EVENT_REPAIR:
    case QUO_EVENT_HINTED:
    case QUO_EVENT_ADOPTED:
        break;
    }
    QUO_UNREACHABLE();
}

void quo_rmw_step(struct quo_rmw *rmw, const struct quo_event *event, struct quo_effects *effects)
{
    struct quo_event ack;

    effects->count = 0;
    effects->round = rmw->round;
    if (rmw->early.ack_round != 0 && event->round == rmw->early.round) {
        ack = *event;
        ack.round = rmw->early.ack_round;
        event = &ack;
    }
    if (!rmw->answered && (quo_rmw_handle_early_accept_reply(rmw, event, effects) ||
                           quo_rmw_handle_late_reply(rmw, event, effects)))
        return;
    if (quo_event_members(event) != 0 && event->round != rmw->round &&
        !quo_rmw_is_note_recall_reply(rmw, event) && !QUO_MUTANT(OLD_ROUND_COUNTS))
        return;
    if (rmw->answered)
        after_answer(rmw, event);
    else
        step(rmw, event, effects);
}

uint64_t quo_rmw_deadline(const struct quo_rmw *rmw)
{
    if (quo_rmw_finished(rmw))
        return UINT64_MAX;
    if (rmw->answered)
        return rmw->deadline_us;
    if (is_pausing(rmw) || rmw->phase == QUO_RMW_HELD || rmw->phase == QUO_RMW_ADOPT)
        return QUO_MIN(rmw->deadline_us, rmw->wake_us);
    if (rmw->split_until_us != 0)
        return QUO_MIN(rmw->deadline_us, rmw->split_until_us);
    if (rmw->phase != QUO_RMW_PREP)
        return rmw->deadline_us;
    return QUO_MIN(rmw->found_until_us != 0 ? rmw->found_until_us : rmw->deadline_us,
                   quo_fetch_deadline(&rmw->fetch));
}

quo_members quo_rmw_waiting(const struct quo_rmw *rmw)
{
    if (rmw->over)
        return 0;
    /* Answered after APPLY: the others' promises are still on their way. */
    if (rmw->phase == QUO_RMW_PREP || (rmw->phase == QUO_RMW_APPLY && rmw->answered))
        return quo_query_waiting(&rmw->promises) | quo_fetch_waiting(&rmw->fetch);
    if (quo_rmw_is_in_note_phase(rmw))
        return quo_plan_all(&rmw->plan) & (quo_members)~quo_tally_voted(&rmw->noted);
    if (rmw->phase == QUO_RMW_ACC)
        return rmw->asked & (quo_members)~quo_tally_voted(&rmw->acks);
    if (rmw->phase == QUO_RMW_DOUBT)
        return rmw->doubt.silent;
    if (rmw->phase == QUO_RMW_ADOPT && !rmw->answered)
        return QUO_MEMBER(rmw->promises.eventual_at);
    return 0;
}

bool quo_rmw_finished(const struct quo_rmw *rmw)
{
    return rmw->answered && quo_rmw_waiting(rmw) == 0;
}
