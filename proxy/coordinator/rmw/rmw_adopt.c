/* A proposer handles eventual writes in kind mixed here (api/protocol/eventual.md). */
#include "proxy/coordinator/rmw/rmw_internal.h"

static bool is_base_blind(const struct quo_rmw *rmw)
{
    return !quo_version_is_none(rmw->promises.newest) &&
           (rmw->fetch.kept_flags & QUO_RECORD_BLIND) != 0;
}

struct quo_version quo_rmw_firm_base(const struct quo_rmw *rmw)
{
    const bool knows_last_change = !quo_version_is_none(rmw->promises.newest) && !rmw->has_adopted;

    return rmw->plan.kind == QUO_KIND_MIXED && knows_last_change &&
                   (quo_rmw_is_chosen(rmw) || QUO_MUTANT(ANY_BASE_IS_FIRM))
               ? rmw->fetch.kept_changed
               : QUO_VERSION_NONE;
}

bool quo_rmw_may_release(const struct quo_rmw *rmw)
{
    return rmw->phase == QUO_RMW_ACC && rmw->options.purpose != QUO_RMW_SETTLE &&
           (quo_tally_vote(&rmw->acks) == QUO_VOTE_WON || QUO_MUTANT(RELEASED_UNCHOSEN)) &&
           quo_version_compare(rmw->promises.eventual, quo_rmw_firm_base(rmw)) > 0;
}

struct quo_version quo_rmw_erased_upto(struct quo_rmw *rmw)
{
    const struct quo_query *promises = &rmw->promises;
    const uint8_t need = (uint8_t)(rmw->plan.n - rmw->plan.rs + 1);

    if (!is_base_blind(rmw))
        return QUO_VERSION_NONE;
    /* The result is remembered, because a later ballot would be told of this one's promises. */
    if (!quo_version_equal(rmw->erased.by, promises->newest))
        rmw->erased.by = rmw->erased.upto = promises->newest;
    const struct quo_version before = quo_version_max(promises->before, promises->floor);
    if (quo_version_compare(before, rmw->erased.upto) < 0 &&
        quo_tally_would_win(rmw->plan.sets, promises->told_before, need) == QUO_VOTE_WON)
        rmw->erased.upto = before;
    return rmw->erased.upto;
}

void quo_rmw_fetch_hidden(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    if (quo_rmw_is_over(rmw, now_us, effects))
        return;
    rmw->phase = QUO_RMW_ADOPT;
    rmw->wake_us = now_us + (rmw->deadline_us - QUO_MIN(now_us, rmw->deadline_us)) / 4;
    quo_rmw_begin_next_round(rmw, effects);
    struct quo_effect *effect = quo_effects_add(effects, QUO_EFFECT_QUERY);
    effect->member = rmw->promises.eventual_at;
    effect->flags = QUO_KIND_DISPLACED;
    effect->value_max = UINT32_MAX;
}

static void adopt_write(struct quo_rmw *rmw, struct quo_version write, uint8_t flags,
                        uint64_t now_us, struct quo_effects *effects)
{
    rmw->has_adopted = true;
    rmw->fetch.kept_flags = flags & (uint8_t)~QUO_RECORD_BLIND;
    rmw->fetch.kept_changed = write;
    quo_effects_add(effects, QUO_EFFECT_ADOPT);
    quo_rmw_begin_accept(rmw, now_us, effects);
}

void quo_rmw_on_hidden(struct quo_rmw *rmw, const struct quo_event *event,
                       struct quo_effects *effects)
{
    struct quo_record write;

    if (!quo_rmw_is_awaiting_replica(rmw, event->member))
        return;
    quo_rmw_raise_seen_version(rmw, event->reply);
    /* If the replica has anything else by now, somebody has written the key since the promises. */
    if (event->reply->status != QUO_OK ||
        quo_record_decode(event->reply->record, &write) != QUO_OK ||
        (write.flags & QUO_RECORD_BLIND) == 0 ||
        !quo_version_equal(write.version, rmw->promises.eventual) ||
        quo_version_compare(write.version, rmw->ballot) >= 0) {
        rmw->seen = quo_version_max(rmw->seen, rmw->promises.eventual);
        quo_rmw_on_preempted(rmw, event->now_us, effects);
        return;
    }
    QUO_PROBE(HIDDEN_ADOPTED);
    adopt_write(rmw, write.version, write.flags, event->now_us, effects);
}

bool quo_rmw_lacks_overtaken(const struct quo_rmw *rmw)
{
    const struct quo_version write = rmw->options.overtaken;

    if (quo_version_is_none(write) || QUO_MUTANT(ADOPTED_OVER_LATER))
        return !quo_version_is_none(write);
    return quo_version_compare(write, rmw->promises.eventual) >= 0 &&
           (quo_version_is_none(rmw->promises.newest) ||
            quo_version_compare(write, rmw->fetch.kept_changed) > 0);
}

void quo_rmw_adopt_overtaken(struct quo_rmw *rmw, uint64_t now_us, struct quo_effects *effects)
{
    /* A later delete may have been collected, and the write would bring its key back. */
    if (quo_version_compare(rmw->options.overtaken, rmw->promises.floor) <= 0 &&
        !QUO_MUTANT(ADOPTED_BELOW_FLOOR)) {
        quo_rmw_refuse(rmw, QUO_NACK, effects);
        return;
    }
    QUO_PROBE(OVERTAKEN_ADOPTED);
    adopt_write(rmw, rmw->options.overtaken, rmw->options.overtaken_flags, now_us, effects);
}
