/* What reads of timelines, sets and merging counters may show, by what was done before and beside
 * them. They are of many records and of no single moment, so each is judged by itself. */
#include "tests/sim/sim.h"

/* ---- what a write means to a read ---- */

/* From here on the read has to show what was there. One that says after a wait that nothing has
 * changed has looked again when the time was over. */
static uint64_t begin_of(const struct sim_collection_op *read)
{
    return read->is_news ? read->call
                         : QUO_MAX(read->call, read->called_at + read->wait_ms * (uint64_t)SIM_MS);
}

/* Whether a write quorum has it, and had answered by then. */
static bool is_sure(const struct sim_collection_op *write, uint64_t by)
{
    return write->outcome == QUO_HISTORY_OK && write->ret < by &&
           (write->consistency.level >= QUO_LEVEL_QUORUM || write->deed == SIM_DELETE);
}

/* Whether it may have had an effect before that. */
static bool may_show(const struct sim_collection_op *write, uint64_t before)
{
    return write->outcome != QUO_HISTORY_NOT_APPLIED && write->call < before;
}

/* Whether it had no effect any more from then on. */
static bool is_over(const struct sim_collection_op *write, uint64_t by)
{
    return write->outcome != QUO_HISTORY_UNKNOWN && write->ret < by;
}

/* ---- what a read may show ---- */

struct sight {
    struct sim *sim;
    const struct sim_collection_op *read;
    uint64_t begin;
    bool sees_all; /* that a write quorum had when it began */
};

__attribute__((format(printf, 2, 3))) static void wrong(const struct sight *s, const char *format,
                                                        ...)
{
    char text[256];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    sim_violate(s->sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "operation %u on collections: %s",
                s->read->id, text);
}

/* The next write to what was read, after the one given or the first; NULL: that was the last. */
static const struct sim_collection_op *next_write(const struct sight *s,
                                                  const struct sim_collection_op *after)
{
    const struct sim_collection_op *end = s->sim->collection_ops + s->sim->collection_count;
    const struct sim_collection_op *at = after == NULL ? s->sim->collection_ops : after + 1;
    while (at < end && (at->deed == SIM_READ || at->collection != s->read->collection))
        at++;
    return at < end ? at : NULL;
}

/* Whether the deletion is meant for what was added. Where that is not known: `in_doubt`. */
static bool is_meant(const struct sight *s, const struct sim_collection_op *deletion,
                     const struct sim_collection_op *add, bool in_doubt)
{
    uint32_t newer = 0;
    if (deletion->timeline != add->timeline)
        return false;
    if (!quo_version_is_none(deletion->version))
        return quo_version_compare(add->version, deletion->version) < 0;
    for (const struct sim_collection_op *w = NULL; in_doubt && (w = next_write(s, w)) != NULL;)
        newer +=
            w->deed == SIM_ADD && w->timeline == add->timeline && may_show(w, deletion->ret) &&
            (quo_version_is_none(w->version) || quo_version_compare(w->version, add->version) > 0);
    return newer >= deletion->keep;
}

/* Whether `is` holds of any attempt of the addition. */
static bool any_attempt(const struct sight *s, const struct sim_collection_op *add, uint64_t when,
                        bool (*is)(const struct sim_collection_op *, uint64_t))
{
    for (const struct sim_collection_op *w = add; w != NULL; w = next_write(s, w))
        if (w->of == add->id && is(w, when))
            return true;
    return false;
}

/* Nothing comes back, and nothing is lost that came after a deletion or was not meant. */
static void judge_addition(const struct sight *s, const struct sim_collection_op *add,
                           bool is_shown)
{
    bool has_to_stay =
        s->sees_all && !s->read->shown.is_partial && any_attempt(s, add, s->begin, is_sure);
    if (is_shown && !any_attempt(s, add, s->read->ret, may_show))
        wrong(s, "shows addition %u, which was not there", add->id);
    for (const struct sim_collection_op *d = NULL; (d = next_write(s, d)) != NULL;) {
        if (d->deed != SIM_DELETE)
            continue;
        if (may_show(d, s->read->ret) && d->ret > add->call && is_meant(s, d, add, true))
            has_to_stay = false;
        if (is_shown && s->sees_all && is_sure(d, s->begin) &&
            any_attempt(s, add, d->call, is_sure) && is_meant(s, d, add, false))
            wrong(s, "shows addition %u, which operation %u has deleted", add->id, d->id);
    }
    if (!is_shown && has_to_stay)
        wrong(s, "lacks addition %u", add->id);
}

static void judge_timeline(const struct sight *s)
{
    const struct sim_shown *shown = &s->read->shown;
    struct sim_shown known = {0};
    for (const struct sim_collection_op *w = NULL; (w = next_write(s, w)) != NULL;) {
        if (w->deed != SIM_ADD || (!s->read->is_merged && w->timeline != s->read->timeline))
            continue;
        known.items[w->id / 64] |= UINT64_C(1) << w->id % 64;
        judge_addition(s, w, sim_shows(shown, w->id));
    }
    for (uint32_t i = 0; i < QUO_COUNT(known.items); i++)
        if ((shown->items[i] & ~known.items[i]) != 0)
            wrong(s, "shows what nobody has appended");
}

/* Where counters are deleted, each addition has a bit of its own, and the next one stays clear. */
static void judge_bits(const struct sight *s)
{
    int64_t rest = s->read->shown.sum;
    for (const struct sim_collection_op *w = NULL; (w = next_write(s, w)) != NULL;) {
        if (w->deed != SIM_ADD || w->of != w->id)
            continue;
        judge_addition(s, w, (rest & w->by) != 0);
        rest &= ~w->by;
    }
    if (rest != 0)
        wrong(s, "shows %llx, in which an addition counts twice or is subtracted",
              (long long)s->read->shown.sum);
}

static void judge_counter(const struct sight *s)
{
    int64_t least = 0, most = 0;
    for (const struct sim_collection_op *w = NULL; (w = next_write(s, w)) != NULL;) {
        bool is_there = s->sees_all && is_sure(w, s->begin);
        if (!may_show(w, s->read->ret))
            continue;
        least += is_there ? w->by : QUO_MIN(w->by, 0);
        most += is_there ? w->by : QUO_MAX(w->by, 0);
    }
    if (s->read->shown.sum < least || s->read->shown.sum > most)
        wrong(s, "shows %lld, which is not from %lld to %lld", (long long)s->read->shown.sum,
              (long long)least, (long long)most);
}

static bool removes(const struct sim_collection_op *write, uint32_t element)
{
    return write->deed == SIM_DELETE || (write->deed == SIM_REMOVE && write->element == element);
}

/* Whether the addition is there until the read ends: nobody may have removed it since. */
static bool stays(const struct sight *s, const struct sim_collection_op *add)
{
    for (const struct sim_collection_op *w = NULL; (w = next_write(s, w)) != NULL;)
        if (removes(w, add->element) && may_show(w, s->read->ret) && !is_over(w, add->call))
            return false;
    return true;
}

/* Whether the element is gone until the read ends: the removal has met all that was added. */
static bool is_removed(const struct sight *s, const struct sim_collection_op *removal,
                       uint32_t element)
{
    for (const struct sim_collection_op *w = NULL; (w = next_write(s, w)) != NULL;)
        if (w->deed == SIM_ADD && w->element == element && may_show(w, s->read->ret) &&
            !is_sure(w, removal->call))
            return false;
    return true;
}

static void judge_set(const struct sight *s)
{
    for (const struct sim_collection_op *w = NULL; (w = next_write(s, w)) != NULL;) {
        bool is_shown = sim_shows(&s->read->shown, w->element);
        if (!s->sees_all || s->read->shown.is_partial || !is_sure(w, s->begin))
            continue;
        if (w->deed == SIM_ADD && !is_shown && stays(s, w))
            wrong(s, "lacks element %u, which operation %u has added", w->element, w->id);
        for (uint32_t element = 0; s->read->shown.items[0] >> element != 0; element++)
            if (removes(w, element) && sim_shows(&s->read->shown, element) &&
                is_removed(s, w, element))
                wrong(s, "shows element %u, which operation %u has removed", element, w->id);
    }
}

void sim_collection_verdict(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->collection_count; i++) {
        const struct sim_collection_op *read = &sim->collection_ops[i];
        const struct sight sight = {.sim = sim,
                                    .read = read,
                                    .begin = begin_of(read),
                                    .sees_all = read->consistency.level >= QUO_LEVEL_QUORUM};
        if (read->deed != SIM_READ || read->outcome != QUO_HISTORY_OK)
            continue;
        if (read->collection == QUO_COLLECTION_TIMELINE)
            judge_timeline(&sight);
        else if (read->collection == QUO_COLLECTION_COUNTER)
            (sim->swarm.deletes_collections ? judge_bits : judge_counter)(&sight);
        else
            judge_set(&sight);
    }
}

void sim_collection_judge_answers(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->collection_count; i++) {
        const struct sim_collection_op *op = &sim->collection_ops[i];
        const struct sim_process *proxy = sim_proxy(sim, op->proxy);
        if (op->ret == QUO_HISTORY_NEVER && proxy->alive && proxy->incarnation == op->proxy_life)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                        "operation %u on collections was never answered", op->id);
    }
}
