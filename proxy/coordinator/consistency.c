#include "proxy/coordinator/consistency.h"

#include "api/shared/map/sentence.h"
#include "proxy/coordinator/tally.h"
#include "quorate/testpoints.h"

/* Everything the rules below look at. */
struct resolver {
    const struct quo_namespace *ns;
    const struct quo_ask *ask;
    struct quo_sentence why;
};

static enum quo_status too_low(struct resolver *r, const char *name, int32_t value, uint32_t least)
{
    quo_sentence_text(&r->why, name);
    quo_sentence_text(&r->why, "=");
    quo_sentence_number(&r->why, (uint64_t)value);
    quo_sentence_text(&r->why, " is less than ");
    quo_sentence_number(&r->why, least);
    return QUO_INVALID;
}

static enum quo_status too_high(struct resolver *r, const char *name, int32_t value)
{
    quo_sentence_text(&r->why, name);
    quo_sentence_text(&r->why, "=");
    quo_sentence_number(&r->why, (uint64_t)value);
    quo_sentence_text(&r->why, " is more than the ");
    quo_sentence_number(&r->why, r->ns->n);
    quo_sentence_text(&r->why, " replicas of namespace ");
    quo_sentence_text(&r->why, r->ns->name);
    return QUO_INVALID;
}

/* "w=1 is less than the 2 replicas that level=strong means in namespace default" */
static enum quo_status contradicts(struct resolver *r, const char *name, int32_t value,
                                   const char *relation, uint32_t bound)
{
    quo_sentence_text(&r->why, name);
    quo_sentence_text(&r->why, "=");
    quo_sentence_number(&r->why, (uint64_t)value);
    quo_sentence_text(&r->why, relation);
    quo_sentence_number(&r->why, bound);
    quo_sentence_text(&r->why, " of ");
    quo_sentence_number(&r->why, r->ns->n);
    quo_sentence_text(&r->why, " replicas that level=");
    quo_sentence_text(&r->why, quo_level_name(r->ask->level));
    quo_sentence_text(&r->why, " asks for in namespace ");
    quo_sentence_text(&r->why, r->ns->name);
    return QUO_INVALID;
}

static enum quo_status disk_over_acks(struct resolver *r, int32_t dw, int32_t w)
{
    quo_sentence_text(&r->why, "dw=");
    quo_sentence_number(&r->why, (uint64_t)dw);
    quo_sentence_text(&r->why, " is more than w=");
    quo_sentence_number(&r->why, (uint64_t)w);
    quo_sentence_text(&r->why, ": an ack on disk is one of the acks");
    return QUO_INVALID;
}

/* Ranges, whether or not the number concerns this request. */
static enum quo_status check_ranges(struct resolver *r)
{
    const struct quo_ask *ask = r->ask;

    if (ask->r >= 0 && ask->r < 1)
        return too_low(r, "r", ask->r, 1);
    if (ask->r > r->ns->n)
        return too_high(r, "r", ask->r);
    if (ask->w >= 0 && ask->w < 1)
        return too_low(r, "w", ask->w, 1);
    if (ask->w > r->ns->n)
        return too_high(r, "w", ask->w);
    if (ask->dw > r->ns->n)
        return too_high(r, "dw", ask->dw);
    if (ask->w >= 0 && ask->dw > ask->w)
        return disk_over_acks(r, ask->dw, ask->w);
    return QUO_OK;
}

static enum quo_status check_timeout(struct resolver *r)
{
    uint32_t ms = r->ask->timeout_ms;

    if (ms == 0 || (ms >= QUO_TIMEOUT_MIN_MS && ms <= QUO_TIMEOUT_MAX_MS))
        return QUO_OK;
    quo_sentence_text(&r->why, "timeout=");
    quo_sentence_number(&r->why, ms);
    quo_sentence_text(&r->why, "ms is outside ");
    quo_sentence_number(&r->why, QUO_TIMEOUT_MIN_MS);
    quo_sentence_text(&r->why, "ms to ");
    quo_sentence_number(&r->why, QUO_TIMEOUT_MAX_MS);
    quo_sentence_text(&r->why, "ms");
    return QUO_INVALID;
}

static enum quo_status check_stale(struct resolver *r)
{
    uint32_t ms = r->ask->stale_ms;

    if (ms <= QUO_STALE_MAX_MS)
        return QUO_OK;
    quo_sentence_text(&r->why, "max-stale=");
    quo_sentence_number(&r->why, ms);
    quo_sentence_text(&r->why, "ms is more than ");
    quo_sentence_number(&r->why, QUO_STALE_MAX_MS);
    quo_sentence_text(&r->why, "ms");
    return QUO_INVALID;
}

/* "max-stale says nothing at level=strong: it belongs to level=bounded" */
static enum quo_status stale_elsewhere(struct resolver *r, enum quo_level level)
{
    quo_sentence_text(&r->why, "max-stale has no effect at level=");
    quo_sentence_text(&r->why, quo_level_name(level));
    quo_sentence_text(&r->why, ": use it with level=bounded");
    return QUO_INVALID;
}

/* How stale a read at level bounded may be, or one that may fall back that far. */
static enum quo_status resolve_stale(struct resolver *r, struct quo_consistency *c)
{
    const uint32_t asked = r->ask->stale_ms;
    const bool needs_one = c->level == QUO_LEVEL_BOUNDED || c->fallback == QUO_LEVEL_BOUNDED;
    const bool may_be = needs_one || (c->fallback != 0 && c->level > QUO_LEVEL_BOUNDED &&
                                      c->fallback < QUO_LEVEL_BOUNDED);

    if (!may_be)
        return asked != 0 ? stale_elsewhere(r, c->level) : QUO_OK;
    c->stale_ms = asked != 0 || !needs_one ? asked : r->ns->stale_ms;
    if (c->stale_ms != 0 || !needs_one)
        return QUO_OK;
    quo_sentence_text(&r->why, "level=bounded needs max-stale, as in max-stale=500ms: namespace ");
    quo_sentence_text(&r->why, r->ns->name);
    quo_sentence_text(&r->why, " has no default for it");
    return QUO_INVALID;
}

/* "else=strong is not weaker than level=quorum" */
static enum quo_status not_weaker(struct resolver *r, enum quo_level level)
{
    quo_sentence_text(&r->why, "else=");
    quo_sentence_text(&r->why, quo_level_name(r->ask->fallback));
    quo_sentence_text(&r->why, " is not weaker than level=");
    quo_sentence_text(&r->why, quo_level_name(level));
    quo_sentence_text(&r->why, ", which it is to stand in for");
    return QUO_INVALID;
}

static enum quo_status within_too_long(struct resolver *r, uint32_t timeout_ms)
{
    quo_sentence_text(&r->why, "within=");
    quo_sentence_number(&r->why, r->ask->within_ms);
    quo_sentence_text(&r->why, "ms leaves no time for else: it must be less than the timeout, ");
    quo_sentence_number(&r->why, timeout_ms);
    quo_sentence_text(&r->why, "ms");
    return QUO_INVALID;
}

/* Who asks for no level gets what the operator has chosen for an outage as well. */
static void take_default_fallback(const struct resolver *r, enum quo_level fallback,
                                  uint32_t default_ms, struct quo_consistency *c)
{
    const uint32_t within_ms = r->ask->within_ms != 0 ? r->ask->within_ms : default_ms;

    c->fallback = fallback;
    c->within_ms =
        within_ms != 0 && within_ms < c->timeout_ms ? within_ms : (c->timeout_ms + 1) / 2;
}

/* What else the answer may be, and when. */
static enum quo_status resolve_fallback(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;

    if (ask->fallback == 0 && ask->within_ms != 0) {
        quo_sentence_text(&r->why, "within says how long to try before a weaker level will do: say "
                                   "which one as well, as in else=eventual");
        return QUO_INVALID;
    }
    if (ask->fallback == 0)
        return QUO_OK;
    if (ask->fallback >= c->level)
        return not_weaker(r, c->level);
    if (ask->within_ms >= c->timeout_ms)
        return within_too_long(r, c->timeout_ms);
    c->fallback = ask->fallback;
    c->within_ms = ask->within_ms != 0 ? ask->within_ms : (c->timeout_ms + 1) / 2;
    return QUO_OK;
}

static enum quo_status resolve_read_fallback(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;

    if (ask->fallback != 0 || ask->has_level || ask->r >= 0 || r->ns->read_else == 0)
        return resolve_fallback(r, c);
    take_default_fallback(r, r->ns->read_else, r->ns->read_within_ms, c);
    return QUO_OK;
}

/* One ack from a disk is what a write can fall back to. */
static enum quo_status resolve_write_fallback(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;

    if (ask->fallback == 0 && !ask->has_level && ask->w < 0 && ask->dw < 0 &&
        r->ns->write_else != 0) {
        take_default_fallback(r, r->ns->write_else, r->ns->write_within_ms, c);
        return QUO_OK;
    }
    if (ask->fallback <= QUO_LEVEL_SESSION)
        return resolve_fallback(r, c);
    quo_sentence_text(&r->why, "else=");
    quo_sentence_text(&r->why, quo_level_name(ask->fallback));
    quo_sentence_text(&r->why, " is for reads: of a write, else is eventual or session");
    return QUO_INVALID;
}

/* Replies that a level means for a read. */
static uint8_t level_reads(const struct quo_namespace *ns, enum quo_level level)
{
    switch (level) {
    case QUO_LEVEL_EVENTUAL:
    case QUO_LEVEL_SESSION:
    case QUO_LEVEL_BOUNDED:
        return 1;
    case QUO_LEVEL_QUORUM:
    case QUO_LEVEL_STRONG:
        return ns->rs;
    case QUO_LEVEL_ALL:
        return ns->n;
    }
    QUO_UNREACHABLE();
}

/* Acks, all on disk, that a level means for a write. */
static uint8_t level_writes(const struct quo_namespace *ns, enum quo_level level)
{
    switch (level) {
    case QUO_LEVEL_EVENTUAL:
    case QUO_LEVEL_SESSION:
        return 1;
    case QUO_LEVEL_QUORUM:
    case QUO_LEVEL_STRONG:
        return ns->ws;
    case QUO_LEVEL_ALL:
        return ns->n;
    case QUO_LEVEL_BOUNDED:
        break;
    }
    QUO_UNREACHABLE();
}

static enum quo_status read_by_level(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;

    if (ask->r < 0)
        return QUO_OK;
    if (ask->r < c->r)
        return contradicts(r, "r", ask->r, " is less than the ", c->r);
    /* Without this, "eventual" would be claimed of what the namespace calls strong. One reply is
     * what the level itself means, even where one is a quorum. */
    if (c->level == QUO_LEVEL_EVENTUAL && ask->r > 1 && ask->r >= r->ns->rs)
        return contradicts(r, "r", ask->r, " reaches the strong quorum and is more than the ", 1);
    c->r = (uint8_t)ask->r;
    return QUO_OK;
}

static enum quo_status resolve_read(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;

    if (ask->sloppy) {
        quo_sentence_text(&r->why, "sloppy is for writes: hints are not read");
        return QUO_INVALID;
    }
    c->level = ask->has_level ? ask->level : r->ns->read_level;
    c->r = level_reads(r->ns, c->level);
    if (ask->has_level) {
        enum quo_status status = read_by_level(r, c);
        if (status != QUO_OK)
            return status;
    } else if (ask->r >= 0) {
        c->r = (uint8_t)ask->r;
        c->level = c->r >= r->ns->rs ? QUO_LEVEL_STRONG : QUO_LEVEL_EVENTUAL;
    }
    c->strong = c->level == QUO_LEVEL_STRONG || c->level == QUO_LEVEL_ALL;
    c->w = c->dw = c->strong ? level_writes(r->ns, c->level) : 0;
    const enum quo_status status = resolve_read_fallback(r, c);
    return status == QUO_OK ? resolve_stale(r, c) : status;
}

/* Fills in what was not said: dw follows w, w rises to dw. */
static void take_numbers(const struct quo_ask *ask, struct quo_consistency *c)
{
    if (ask->w >= 0)
        c->w = c->dw = (uint8_t)ask->w;
    if (ask->dw >= 0)
        c->dw = (uint8_t)ask->dw;
    c->w = QUO_MAX(c->w, c->dw);
}

static enum quo_status write_by_level(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;
    const uint8_t least = c->w;

    take_numbers(ask, c);
    if (c->level == QUO_LEVEL_EVENTUAL) {
        bool is_strong = c->w > 1 && c->w >= r->ns->ws && c->dw >= r->ns->ws;
        if (!is_strong)
            return QUO_OK;
        return contradicts(r, ask->w >= 0 ? "w" : "dw", ask->w >= 0 ? ask->w : ask->dw,
                           " reaches the strong quorum and is more than the ", 1);
    }
    if (c->w < least)
        return contradicts(r, "w", ask->w, " is less than the ", least);
    if (c->dw < least)
        return contradicts(r, "dw", ask->dw, " is less than the ", least);
    return QUO_OK;
}

/* What stands in for a replica is on no quorum of them: such a write claims to be eventual only,
 * however many acks it waits for. */
static enum quo_status resolve_sloppy(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;
    bool has_number = ask->w >= 0 || ask->dw >= 0;

    c->level = ask->has_level ? ask->level : has_number ? QUO_LEVEL_EVENTUAL : r->ns->write_level;
    if (r->ns->kind == QUO_KIND_CAS) {
        quo_sentence_text(&r->why, "sloppy is for eventual writes, and namespace ");
        quo_sentence_text(&r->why, r->ns->name);
        quo_sentence_text(&r->why, ", of kind cas, allows none");
        return QUO_INVALID;
    }
    if (c->level != QUO_LEVEL_EVENTUAL) {
        quo_sentence_text(&r->why, "sloppy belongs to level=eventual: at level=");
        quo_sentence_text(&r->why, quo_level_name(c->level));
        quo_sentence_text(&r->why, " only replicas count");
        return QUO_INVALID;
    }
    c->sloppy = true;
    c->w = c->dw = 1;
    take_numbers(ask, c);
    return QUO_OK;
}

static enum quo_status resolve_write(struct resolver *r, struct quo_consistency *c)
{
    const struct quo_ask *ask = r->ask;
    bool has_number = ask->w >= 0 || ask->dw >= 0;

    if (ask->sloppy)
        return resolve_sloppy(r, c);
    c->level = ask->has_level ? ask->level : r->ns->write_level;
    if (c->level == QUO_LEVEL_BOUNDED) {
        quo_sentence_text(&r->why, "level=bounded is for reads: a write has no bound");
        return QUO_INVALID;
    }
    c->w = c->dw = level_writes(r->ns, c->level);
    if (ask->has_level && has_number) {
        enum quo_status status = write_by_level(r, c);
        if (status != QUO_OK)
            return status;
    } else if (has_number) {
        take_numbers(ask, c);
        bool is_strong = c->w >= r->ns->ws && c->dw >= r->ns->ws;
        c->level = is_strong ? QUO_LEVEL_STRONG : QUO_LEVEL_EVENTUAL;
    }
    c->strong = c->level >= QUO_LEVEL_QUORUM;
    c->r = c->strong ? r->ns->rs : 0;
    return resolve_write_fallback(r, c);
}

enum quo_status quo_consistency_resolve(const struct quo_namespace *ns, const struct quo_ask *ask,
                                        bool is_write, struct quo_consistency *ret, char *why,
                                        size_t why_size)
{
    struct resolver r = {.ns = ns, .ask = ask, .why = quo_sentence(why, why_size)};
    struct quo_consistency c = {.n = ns->n,
                                .timeout_ms = ask->timeout_ms ? ask->timeout_ms : ns->timeout_ms,
                                .snapshot = ask->snapshot,
                                .period = ask->period};

    enum quo_status status = check_ranges(&r);
    if (status == QUO_OK)
        status = check_timeout(&r);
    if (status == QUO_OK)
        status = check_stale(&r);
    if (status == QUO_OK)
        status = is_write ? resolve_write(&r, &c) : resolve_read(&r, &c);
    if (status == QUO_OK)
        *ret = c;
    return status;
}

struct quo_consistency quo_strong_consistency(const struct quo_namespace *ns, uint32_t timeout_ms)
{
    return (struct quo_consistency){.level = QUO_LEVEL_STRONG,
                                    .strong = true,
                                    .n = ns->n,
                                    .r = ns->rs,
                                    .w = ns->ws,
                                    .dw = ns->ws,
                                    .timeout_ms = timeout_ms};
}

struct quo_consistency quo_consistency_fitted(struct quo_consistency want,
                                              const struct quo_namespace *ns)
{
    if (want.n == 0 || want.n >= ns->n || QUO_MUTANT(GROWTH_KEEPS_NUMBERS))
        return want;
    want.r = quo_need_widened(want.r, want.n, ns->n);
    want.w = quo_need_widened(want.w, want.n, ns->n);
    want.dw = quo_need_widened(want.dw, want.n, ns->n);
    want.n = ns->n;
    return want;
}

void quo_consistency_lower_page(struct quo_consistency *want, enum quo_level level)
{
    want->level = level;
    want->strong = want->proves_keys = false;
    want->r = 1;
    want->w = want->dw = 0;
    want->fallback = 0;
}

void quo_consistency_try_strong(struct quo_consistency *want, uint8_t rs, uint8_t ws)
{
    if (want->fallback == 0) {
        want->fallback = want->level;
        want->within_ms = (want->timeout_ms + 1) / 2;
    }
    want->level = QUO_LEVEL_STRONG;
    want->strong = true;
    want->r = QUO_MAX(want->r, rs);
    want->w = want->dw = ws;
}
