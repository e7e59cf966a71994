/* Has a proposer look for its operation's note, and store notes (api/protocol/ring.md). */
#include "proxy/coordinator/rmw/rmw_internal.h"
#include "quorate/note.h"

/* Begins a phase that reads or writes notes. Outstanding promises belong to a round that is over,
 * so they are no longer awaited. */
static void begin_note_phase(struct quo_rmw *rmw, enum quo_rmw_phase phase, uint8_t need,
                             uint16_t count, struct quo_effects *effects)
{
    rmw->promises.replies.unreachable |= quo_query_waiting(&rmw->promises);
    quo_fetch_reset(&rmw->fetch);
    rmw->phase = phase;
    quo_rmw_begin_next_round(rmw, effects);
    quo_tally_init(&rmw->noted, rmw->plan.sets, need);
    memset(rmw->noted_by, 0, sizeof rmw->noted_by);
    for (uint8_t i = 0; i < rmw->plan.count; i++) {
        const uint8_t member = rmw->plan.order[i];
        rmw->unnoted[member] = count;
        quo_effects_add(effects, phase == QUO_RMW_RECALL ? QUO_EFFECT_RECALL : QUO_EFFECT_NOTE)
            ->member = member;
    }
}

static uint16_t count_notes_to_recall(const struct quo_rmw *rmw)
{
    return rmw->options.is_bundle ? rmw->options.keyed : 1;
}

void quo_rmw_recall_idempotency_notes(struct quo_rmw *rmw, uint64_t now_us,
                                      struct quo_effects *effects)
{
    if (rmw->warm && QUO_MUTANT(WARM_WITHOUT_RECALL)) {
        rmw->notes.recall = QUO_RECALL_NOTHING;
        quo_rmw_apply(rmw, effects);
        return;
    }
    if (quo_rmw_is_over(rmw, now_us, effects))
        return;
    QUO_PROBE(RMW_RECALLED);
    /* A "not found" reply does not name its note, so each lookup gets its own round number. */
    rmw->round += (uint16_t)(count_notes_to_recall(rmw) - 1);
    begin_note_phase(rmw, QUO_RMW_RECALL, rmw->plan.rs, count_notes_to_recall(rmw), effects);
}

bool quo_rmw_is_note_recall_reply(const struct quo_rmw *rmw, const struct quo_event *event)
{
    return rmw->phase == QUO_RMW_RECALL && event->type == QUO_EVENT_REPLY &&
           event->round <= rmw->round && rmw->round - event->round < count_notes_to_recall(rmw);
}

void quo_rmw_store_idempotency_notes(struct quo_rmw *rmw, uint16_t count, uint64_t now_us,
                                     struct quo_effects *effects)
{
    if (quo_rmw_is_over(rmw, now_us, effects))
        return;
    QUO_PROBE(RMW_NOTED);
    begin_note_phase(rmw, QUO_RMW_NOTE, QUO_MUTANT(NOTED_BY_ONE) ? 1 : rmw->plan.ws, count,
                     effects);
    /* Every candidate is too old to need a note, and leaves the ring without one. */
    if (count == 0) {
        rmw->noted.yes = quo_plan_all(&rmw->plan);
        quo_rmw_judge_note_replies(rmw, effects);
    }
}

/* Two refusals are harmless. A node that does not support notes refuses their namespace id, and
 * nodes up to release 0.2.0 refuse a note below their gate; those of 0.3.0 do not name one below
 * their seal, which counts as the same. Any other refusal would also apply to the ACC. */
static bool is_note_refusal_harmless(const struct quo_tally *noted)
{
    return quo_tally_blame(noted) == QUO_VERDICT_REFUSED &&
           (noted->refusal == QUO_BAD_KIND || noted->refusal == QUO_NACK);
}

void quo_rmw_judge_note_replies(struct quo_rmw *rmw, struct quo_effects *effects)
{
    const enum quo_vote vote = quo_tally_vote(&rmw->noted);
    const bool is_recall = rmw->phase == QUO_RMW_RECALL;

    if (vote == QUO_VOTE_OPEN)
        return;
    if (vote == QUO_VOTE_LOST && !is_note_refusal_harmless(&rmw->noted)) {
        quo_rmw_fail(rmw, &rmw->noted, effects);
        return;
    }
    if (is_recall)
        rmw->notes.recall = vote == QUO_VOTE_WON ? QUO_RECALL_NOTHING : QUO_RECALL_NOBODY;
    else
        rmw->notes.noting = vote == QUO_VOTE_WON ? QUO_NOTING_DONE : QUO_NOTING_REFUSED;
    quo_rmw_apply(rmw, effects);
}

/* A note never changes, so one reply that has it is enough. It is decoded without its operation's
 * id, which only the driver knows. */
static enum quo_status decode_recalled_note(struct quo_rmw *rmw, uint16_t question,
                                            const struct quo_msg_reply *reply)
{
    struct quo_record record;

    rmw->promises.floor = quo_version_max(rmw->promises.floor, reply->floor);
    if (quo_version_is_none(reply->version))
        return QUO_OK;
    if (rmw->options.is_bundle) {
        rmw->notes.found |= UINT32_C(1) << question;
        return QUO_OK;
    }
    if ((reply->flags & QUO_REPLY_VALUE) == 0 ||
        quo_record_decode(reply->record, &record) != QUO_OK ||
        quo_note_decode_record(&record, &(struct quo_opid){{0}}, &rmw->notes.entry) != QUO_OK)
        return QUO_CORRUPT;
    rmw->notes.recall = QUO_RECALL_FOUND;
    return QUO_OK;
}

/* Counts a replica's reply for a note once, even if it is repeated. Returns whether this was the
 * last reply that the replica owed. */
static bool count_note_reply(struct quo_rmw *rmw, uint8_t member, uint16_t note)
{
    uint8_t *noted = &rmw->noted_by[member][note / 8];
    const uint8_t bit = (uint8_t)(1u << note % 8);

    if ((*noted & bit) != 0)
        return false;
    *noted |= bit;
    return --rmw->unnoted[member] == 0;
}

void quo_rmw_on_note_reply(struct quo_rmw *rmw, const struct quo_event *event,
                           struct quo_effects *effects)
{
    const struct quo_msg_reply *reply = event->reply;
    const uint8_t member = event->member;
    const uint16_t note = quo_rmw_is_note_recall_reply(rmw, event)
                              ? (uint16_t)(rmw->round - event->round)
                              : event->note;
    enum quo_status status = quo_query_judge(reply);

    if (!quo_rmw_is_awaiting_replica(rmw, member))
        return;
    if (status == QUO_OK && (reply->flags & QUO_REPLY_DURABLE) == 0)
        status = QUO_IO_ERROR;
    if (status == QUO_OK && rmw->phase == QUO_RMW_RECALL)
        status = decode_recalled_note(rmw, note, reply);
    else if (status == QUO_OK && note >= QUO_RING_MAX)
        status = quo_version_is_none(reply->version) ? QUO_NACK : QUO_MALFORMED;
    if (rmw->notes.recall == QUO_RECALL_FOUND && rmw->phase == QUO_RMW_RECALL) {
        QUO_PROBE(RMW_FOUND_NOTED);
        quo_rmw_apply(rmw, effects);
        return;
    }
    if (status != QUO_OK)
        quo_tally_refused(&rmw->noted, member, status);
    else if (count_note_reply(rmw, member, note))
        quo_tally_yes(&rmw->noted, member);
    quo_rmw_judge_note_replies(rmw, effects);
}
