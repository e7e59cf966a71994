/* Works out what the replies received so far prove for a read. */
#include "proxy/coordinator/get_internal.h"
#include "quorate/record.h"
#include "quorate/testpoints.h"

bool quo_get_is_time_within_stale_bound(const struct quo_get *get, uint64_t moment_us)
{
    const uint64_t bound_us = get->options.want.stale_ms * UINT64_C(1000);

    return moment_us != 0 &&
           (moment_us >= get->options.now_us || get->options.now_us - moment_us <= bound_us);
}

static bool has_read_quorum(const struct quo_get *get)
{
    return quo_tally_would_win(get->plan.sets, get->query.replies.yes, get->plan.rs) ==
           QUO_VOTE_WON;
}

uint64_t quo_get_proven_fresh_at_us(const struct quo_get *get)
{
    const struct quo_proofs *proofs = &get->options.proofs;
    const quo_members replied = get->query.replies.yes;
    uint64_t moment_us = 0;

    if (has_read_quorum(get))
        return get->options.now_us;
    if (quo_version_compare(get->query.newest, proofs->version) >= 0 ||
        QUO_MUTANT(BOUND_IGNORES_VERSION))
        moment_us = proofs->key_us;
    for (uint8_t i = 0; i < get->plan.count; i++) {
        if (quo_members_has(replied, i))
            moment_us = QUO_MAX(moment_us, proofs->member_us[i]);
    }
    return QUO_MIN(moment_us, get->options.now_us);
}

bool quo_get_meets_stale_bound(const struct quo_get *get)
{
    return quo_get_is_time_within_stale_bound(get, quo_get_proven_fresh_at_us(get)) ||
           QUO_MUTANT(BOUND_NOT_PROVEN);
}

quo_members quo_get_durable_holders_of_newest(const struct quo_get *get)
{
    quo_members holders = quo_query_holders(&get->query, get->query.newest);

    return QUO_MUTANT(NON_DURABLE_COUNTS) ? holders : holders & get->query.durable;
}

bool quo_get_has_durable_quorum(const struct quo_get *get, uint8_t need)
{
    return quo_tally_would_win(get->plan.sets, quo_get_durable_holders_of_newest(get), need) ==
           QUO_VOTE_WON;
}

/* The writes of a bundle have versions just below its ballot [Z4]. */
static bool is_made_by_ballot(struct quo_version changed, struct quo_version ballot)
{
    return changed.hlc == ballot.hlc && ballot.node - changed.node <= QUO_BUNDLE_MAX;
}

/* In kind mixed, a record of consensus may repeat an eventual write. If that record is never
 * chosen, the write survives only where it was stored itself. */
quo_members quo_get_lasting_holders(const struct quo_get *get)
{
    const struct quo_version changed = get->fetch.kept_changed;

    if (get->plan.kind != QUO_KIND_MIXED || is_made_by_ballot(changed, get->query.newest) ||
        QUO_MUTANT(REWRITE_HAS_HOLDER))
        return quo_get_durable_holders_of_newest(get);
    return !quo_version_is_none(changed) && quo_version_equal(get->query.eventual, changed)
               ? QUO_MEMBER(get->query.eventual_at)
               : 0;
}

struct quo_version quo_get_spare_limit(const struct quo_get *get, uint8_t member)
{
    const quo_members then = quo_get_durable_holders_of_newest(get) | QUO_MEMBER(member);
    const struct quo_version changed = get->fetch.kept_changed;

    if (get->plan.kind != QUO_KIND_MIXED ||
        (quo_tally_would_win(get->plan.sets, then, get->plan.ws) != QUO_VOTE_WON &&
         !QUO_MUTANT(ANY_WRITE_BACK_IS_CHOSEN)))
        return QUO_VERSION_NONE;
    /* An ACC can name only a version below its own, so this is the highest with an earlier hlc. */
    if (quo_version_equal(changed, get->query.newest))
        return (struct quo_version){changed.hlc - 1, UINT64_MAX};
    return changed;
}

/* Returns how many replies must have the same version to make a write-back unnecessary. Rs are not
 * enough: with Rs < Ws they prove no write quorum [T3]. Level all needs every replica. */
static uint8_t agreeing_replies_needed(const struct quo_get *get)
{
    uint8_t need = QUO_MAX(get->plan.rs, get->options.want.w);

    if (QUO_MUTANT(FAST_READ_RS_ONLY))
        need = get->plan.rs;
    if (QUO_MUTANT(READ_QUORUM_MINUS_ONE) && need > 1)
        need--;
    return need;
}

bool quo_get_may_skip_write_back(const struct quo_get *get)
{
    return quo_get_has_durable_quorum(get, agreeing_replies_needed(get));
}

/* Returns the version by which a session knows the newest value: that of its last change, if the
 * record is available. Under consensus, a newer record may restore the value from before a change
 * that one replica showed but that was never chosen. */
static struct quo_version newest_change_version(const struct quo_get *get)
{
    bool is_known =
        quo_fetch_is_done(&get->fetch, &get->query) && !QUO_MUTANT(SESSION_SHOWN_UNDONE);

    return is_known ? get->fetch.kept_changed : get->query.newest;
}

/* Returns whether the home's reply, with the others, covers all that the session has seen. */
static bool home_replica_covers_session(const struct quo_get *get)
{
    const struct quo_freshness *fresh = &get->options.fresh;
    const quo_members heard = QUO_MUTANT(HOME_UNHEARD) ? get->plan.home : get->query.replies.yes;

    if ((heard & get->plan.home) == 0 || fresh->placement != get->plan.placement)
        return false;
    if (fresh->low_away == 0 || newest_change_version(get).hlc > fresh->low_away)
        return true;
    return (!fresh->is_away_weak || QUO_MUTANT(AWAY_IS_FIRM)) && has_read_quorum(get);
}

/* Returns whether the replies include every weak version of the session. Other replicas that are up
 * are awaited too while there is time, in case a holder has lost data. */
static bool have_holders_replied(const struct quo_get *get)
{
    const struct quo_tally *replies = &get->query.replies;
    const quo_members unheard = quo_plan_all(&get->plan) & (quo_members)~replies->yes;
    const quo_members awaited = get->plan.up & (quo_members)~quo_tally_voted(replies);

    return unheard == 0 ||
           ((unheard & quo_plan_find_holders(&get->plan, get->options.fresh.holders)) == 0 &&
            has_read_quorum(get) && (awaited == 0 || get->hurried));
}

/* Returns whether the version that the session has seen has ended in a delete that was collected.
 * A gate alone does not prove that its replica ever had the version, so enough must lack it. */
static bool was_seen_version_removed_by_gc(const struct quo_get *get)
{
    const struct quo_freshness *fresh = &get->options.fresh;

    return quo_version_is_none(newest_change_version(get)) &&
           quo_version_compare(get->query.floor, fresh->least) >= 0 &&
           (fresh->is_firm ? has_read_quorum(get) : have_holders_replied(get));
}

/* Returns whether the newest record is newer than the one that the session has seen, and no replica
 * has a later write. Without an intent, a change that this record lacks is gone for good as soon as
 * a write quorum has it. */
static bool is_seen_version_overruled(const struct quo_get *get)
{
    /* In kind mixed, the version may be an acknowledged write that a silent replica still has. */
    if (get->plan.kind == QUO_KIND_MIXED && !get->options.fresh.is_firm &&
        !have_holders_replied(get) && !QUO_MUTANT(SESSION_GIVES_UP_EARLY))
        return false;
    return quo_version_compare(get->query.newest, get->options.fresh.least) > 0 &&
           (get->plan.up & (quo_members)~quo_tally_voted(&get->query.replies)) == 0 &&
           (get->fetch.kept_flags & QUO_RECORD_INTENT) == 0 && !QUO_MUTANT(SESSION_STAYS_STUCK);
}

static bool finds_hidden_write(const struct quo_get *get)
{
    return quo_fetch_hides(&get->fetch, &get->query, get->query.eventual);
}

static bool may_session_know_hidden_write(const struct quo_get *get)
{
    const struct quo_freshness *fresh = &get->options.fresh;

    if (!finds_hidden_write(get) || QUO_MUTANT(HIDDEN_FROM_SESSIONS))
        return false;
    const struct quo_version changed = newest_change_version(get);
    return quo_version_compare(changed, fresh->least) < 0 ||
           (fresh->low_weak != 0 && changed.hlc <= fresh->low_weak);
}

bool quo_get_must_adopt(const struct quo_get *get)
{
    return finds_hidden_write(get) &&
           (get->options.settle || may_session_know_hidden_write(get) ||
            (get->options.want.r > get->plan.rs && !QUO_MUTANT(HIDDEN_FROM_READS)));
}

bool quo_get_is_fresh_for_session(const struct quo_get *get)
{
    const struct quo_freshness *fresh = &get->options.fresh;
    const uint64_t low = QUO_MAX(fresh->low_firm, fresh->low_weak);
    const struct quo_version newest = newest_change_version(get);

    if (QUO_MUTANT(SESSION_NOT_ESCALATED))
        return true;
    if (may_session_know_hidden_write(get))
        return false;
    if (!quo_version_is_none(fresh->least))
        return quo_version_compare(newest, fresh->least) >= 0 ||
               (is_seen_version_overruled(get) && quo_get_has_durable_quorum(get, get->plan.ws)) ||
               was_seen_version_removed_by_gc(get);
    if (low == 0 || newest.hlc > low || home_replica_covers_session(get))
        return true;
    /* A version that is not on a write quorum may be on a single replica. */
    if (fresh->low_weak != 0 && newest.hlc <= fresh->low_weak)
        return have_holders_replied(get);
    return has_read_quorum(get);
}

bool quo_get_would_write_back_satisfy_session(const struct quo_get *get)
{
    return !quo_version_is_none(get->options.fresh.least) && has_read_quorum(get) &&
           !may_session_know_hidden_write(get) && is_seen_version_overruled(get);
}

bool quo_get_shows_firm_version(const struct quo_get *get)
{
    const struct quo_version least = get->options.fresh.least, shown = get->fetch.kept_changed;

    /* A token has only the top 16 bits of a version's node. */
    return quo_fetch_is_done(&get->fetch, &get->query) && shown.hlc == least.hlc &&
           shown.node >> 48 == least.node >> 48;
}

/* Falling back */

/* Returns whether `need` replicas of each set are known to show what these replies show: the newest
 * version, or nothing. */
static bool do_enough_replicas_agree(const struct quo_get *get, uint8_t need)
{
    const quo_members shown = quo_version_is_none(get->query.newest)
                                  ? get->query.replies.yes
                                  : quo_get_durable_holders_of_newest(get);

    return quo_tally_would_win(get->plan.sets, shown, need) == QUO_VOTE_WON;
}

static bool replies_prove_consistency_level(const struct quo_get *get, enum quo_level level)
{
    const struct quo_consistency *want = &get->options.want;

    /* Even an answer at a higher level must not show less than the session has seen. */
    if (level > QUO_LEVEL_EVENTUAL && quo_read_keeps_session(want) &&
        (!quo_get_is_fresh_for_session(get) ||
         quo_members_count(get->query.replies.yes) < want->session.r))
        return false;
    switch (level) {
    case QUO_LEVEL_EVENTUAL:
        return true;
    case QUO_LEVEL_SESSION:
        return want->fallback == QUO_LEVEL_SESSION || want->session.r != 0;
    case QUO_LEVEL_BOUNDED:
        return want->stale_ms != 0 && quo_get_meets_stale_bound(get);
    case QUO_LEVEL_QUORUM:
        return has_read_quorum(get);
    case QUO_LEVEL_STRONG:
        return has_read_quorum(get) &&
               do_enough_replicas_agree(get, QUO_MAX(get->plan.rs, get->plan.ws));
    case QUO_LEVEL_ALL:
        return do_enough_replicas_agree(get, get->plan.n) && !finds_hidden_write(get);
    }
    QUO_UNREACHABLE();
}

enum quo_level quo_get_proven_consistency_level(const struct quo_get *get)
{
    const struct quo_consistency *want = &get->options.want;

    /* A replica that is still being filled would show any key as absent. */
    if ((get->query.replies.yes & get->plan.sets.of[0]) == 0)
        return 0;
    for (int level = (int)want->level; level >= (int)want->fallback; level--) {
        if (replies_prove_consistency_level(get, (enum quo_level)level))
            return (enum quo_level)level;
    }
    return 0;
}
