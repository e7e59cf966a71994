#include "proxy/coordinator/coordinator.h"

#include "quorate/record.h"
#include "quorate/testpoints.h"

void quo_coordinator_get(struct quo_coordinator *c, const struct quo_plan *plan,
                         const struct quo_get_options *options)
{
    c->type = QUO_COORDINATOR_GET;
    quo_get_init(&c->get, plan, options);
}

void quo_coordinator_put(struct quo_coordinator *c, const struct quo_plan *plan,
                         const struct quo_put_options *options)
{
    c->type = QUO_COORDINATOR_PUT;
    quo_put_init(&c->put, plan, options);
}

void quo_coordinator_rmw(struct quo_coordinator *c, const struct quo_plan *plan,
                         const struct quo_rmw_options *options)
{
    c->type = QUO_COORDINATOR_RMW;
    quo_rmw_init(&c->rmw, plan, options);
}

/* Whether the newest record that the read found may be an eventual write. Any other record is on a
 * write quorum before it is acknowledged, so Rs promises show it if it matters. */
static bool may_be_eventual(const struct quo_get *get)
{
    return get->plan.kind == QUO_KIND_MIXED && !QUO_MUTANT(HOLDER_NOT_AWAITED) &&
           (!quo_fetch_is_done(&get->fetch, &get->query) ||
            (get->fetch.kept_flags & QUO_RECORD_BLIND) != 0);
}

static void step_rmw(struct quo_coordinator *c, const struct quo_event *event,
                     struct quo_effects *effects);

/* The read goes on as a read-modify-write, under the same deadline. What the step had to do so far
 * belongs to a round that is over. */
static void turn(struct quo_coordinator *c, uint64_t now_us, struct quo_effects *effects)
{
    const struct quo_get *get = &c->get;
    struct quo_plan plan = get->plan;
    struct quo_rmw_options options = {
        .purpose = get->options.settle ? QUO_RMW_SETTLE : QUO_RMW_READ,
        .want = get->options.want,
        .now_us = get->options.now_us,
        .round_trip_us = get->options.spread_us,
        .seed = get->options.seed,
        .first_round = get->round,
        .round_trips = get->outcome.receipt.round_trips,
        .hedges = get->outcome.receipt.hedges,
        .restarts = get->outcome.restarts,
        .fresh = get->options.fresh,
        .seen = get->query.seen,
        .may_forward = get->options.may_forward,
        .found = may_be_eventual(get) ? get->query.newest : QUO_VERSION_NONE,
        .hidden = quo_version_equal(get->query.eventual, get->query.newest) ? QUO_VERSION_NONE
                                                                            : get->query.eventual,
    };

    QUO_PROBE(READ_BECAME_RMW);
    quo_coordinator_rmw(c, &plan, &options);
    step_rmw(c, &(struct quo_event){.type = QUO_EVENT_START, .now_us = now_us}, effects);
}

/* Whether the read-modify-write can make way for something weaker: a write cannot once it may have
 * been accepted, since it could take effect twice. */
static bool may_fall_back(const struct quo_rmw *rmw)
{
    if (rmw->options.want.fallback == 0 || rmw->options.purpose == QUO_RMW_SETTLE)
        return false;
    return !quo_rmw_may_have_effect(rmw) || QUO_MUTANT(FALLBACK_AFTER_ACC);
}

/* Until when it tries for the level asked for; UINT64_MAX: to its end. */
static uint64_t patience_us(const struct quo_rmw *rmw)
{
    return !rmw->answered && may_fall_back(rmw)
               ? rmw->options.now_us + rmw->options.want.within_ms * UINT64_C(1000)
               : UINT64_MAX;
}

/* A read asks once more, for whatever its caller takes. What it has sent so far changes nothing
 * that anybody reads. */
static void become_get(struct quo_coordinator *c)
{
    const struct quo_rmw *rmw = &c->rmw;
    const struct quo_plan plan = rmw->plan;
    const struct quo_get_options options = {
        .want = rmw->options.want,
        .now_us = rmw->options.now_us,
        .hedge_us = UINT64_MAX,
        .spread_us = rmw->options.round_trip_us,
        .seed = rmw->options.seed,
        .fresh = rmw->options.fresh,
        .may_forward = rmw->options.may_forward,
        .first_round = rmw->round,
        .round_trips = rmw->outcome.receipt.round_trips,
        .hedges = rmw->outcome.receipt.hedges,
        .restarts = rmw->outcome.restarts,
        .hurried = true,
    };

    quo_coordinator_get(c, &plan, &options);
}

/* A write goes to whoever can be reached, above all that the promises have shown and above its own
 * ballot, which they would hold it to. */
static void become_put(struct quo_coordinator *c)
{
    const struct quo_rmw *rmw = &c->rmw;
    const struct quo_plan plan = rmw->plan;
    const struct quo_put_options options = {
        .want = rmw->options.want,
        .now_us = rmw->options.now_us,
        .hedge_us = UINT64_MAX,
        .seen = quo_version_max(rmw->seen, rmw->ballot),
        .first_round = rmw->round,
        .round_trips = rmw->outcome.receipt.round_trips,
        .restarts = rmw->outcome.restarts,
        .hurried = true,
    };

    quo_coordinator_put(c, &plan, &options);
}

static void fall_back(struct quo_coordinator *c, uint64_t now_us, struct quo_effects *effects)
{
    const struct quo_event start = {.type = QUO_EVENT_START, .now_us = now_us};

    if (c->rmw.options.purpose == QUO_RMW_READ) {
        QUO_PROBE(READ_FELL_BACK);
        become_get(c);
        quo_get_step(&c->get, &start, effects);
    } else {
        QUO_PROBE(WRITE_FELL_BACK);
        become_put(c);
        quo_put_step(&c->put, &start, effects);
    }
}

/* Whether it has just ended without what was asked for, and without any effect. */
static bool has_failed(const struct quo_rmw *rmw)
{
    switch (rmw->outcome.verdict) {
    case QUO_VERDICT_FOUND:
    case QUO_VERDICT_ABSENT:
    case QUO_VERDICT_WRITTEN:
    case QUO_VERDICT_DECLINED:
        return false;
    default:
        return rmw->outcome.effect == QUO_NOT_APPLIED;
    }
}

/* Whether a read has settled on less than its session may have seen: the promises need not include
 * the replica that has more. */
static bool lacks_session(const struct quo_rmw *rmw)
{
    const struct quo_freshness *fresh = &rmw->options.fresh;
    const struct quo_version newest = rmw->promises.newest;
    const struct quo_version changed =
        quo_version_is_none(newest) && !rmw->has_adopted ? newest : rmw->fetch.kept_changed;

    if (rmw->options.purpose != QUO_RMW_READ || !quo_read_keeps_session(&rmw->options.want) ||
        has_failed(rmw) || (rmw->phase == QUO_RMW_FORWARD && QUO_MUTANT(RIVAL_READS_FOR_SESSION)))
        return false;
    return quo_version_compare(changed, fresh->least) < 0 ||
           (fresh->low_weak != 0 && changed.hlc <= fresh->low_weak);
}

static void step_rmw(struct quo_coordinator *c, const struct quo_event *event,
                     struct quo_effects *effects)
{
    const bool is_in_time = event->now_us < c->rmw.deadline_us, was_answered = c->rmw.answered;

    if (is_in_time && event->type == QUO_EVENT_TIMER && event->now_us >= patience_us(&c->rmw)) {
        fall_back(c, event->now_us, effects);
        return;
    }
    quo_rmw_step(&c->rmw, event, effects);
    if (was_answered || !c->rmw.answered)
        return;
    if ((is_in_time && has_failed(&c->rmw) && may_fall_back(&c->rmw)) || lacks_session(&c->rmw))
        fall_back(c, event->now_us, effects);
}

void quo_coordinator_step(struct quo_coordinator *c, const struct quo_event *event,
                          struct quo_effects *effects)
{
    switch (c->type) {
    case QUO_COORDINATOR_GET:
        quo_get_step(&c->get, event, effects);
        if (c->get.turned)
            turn(c, event->now_us, effects);
        return;
    case QUO_COORDINATOR_PUT:
        quo_put_step(&c->put, event, effects);
        return;
    case QUO_COORDINATOR_RMW:
        step_rmw(c, event, effects);
        return;
    }
    QUO_UNREACHABLE();
}

uint64_t quo_coordinator_deadline(const struct quo_coordinator *c)
{
    switch (c->type) {
    case QUO_COORDINATOR_GET:
        return quo_get_deadline(&c->get);
    case QUO_COORDINATOR_PUT:
        return quo_put_deadline(&c->put);
    case QUO_COORDINATOR_RMW:
        return QUO_MIN(quo_rmw_deadline(&c->rmw), patience_us(&c->rmw));
    }
    QUO_UNREACHABLE();
}

bool quo_coordinator_answered(const struct quo_coordinator *c)
{
    switch (c->type) {
    case QUO_COORDINATOR_GET:
        return c->get.answered;
    case QUO_COORDINATOR_PUT:
        return c->put.answered;
    case QUO_COORDINATOR_RMW:
        return c->rmw.answered;
    }
    QUO_UNREACHABLE();
}

quo_members quo_coordinator_waiting(const struct quo_coordinator *c)
{
    switch (c->type) {
    case QUO_COORDINATOR_GET:
        return quo_get_waiting(&c->get);
    case QUO_COORDINATOR_PUT:
        return quo_put_waiting(&c->put);
    case QUO_COORDINATOR_RMW:
        return quo_rmw_waiting(&c->rmw);
    }
    QUO_UNREACHABLE();
}

bool quo_coordinator_finished(const struct quo_coordinator *c)
{
    return quo_coordinator_answered(c) && quo_coordinator_waiting(c) == 0;
}

bool quo_coordinator_listens(const struct quo_coordinator *c)
{
    return c->type == QUO_COORDINATOR_GET && quo_get_listens(&c->get);
}

uint16_t quo_coordinator_round(const struct quo_coordinator *c)
{
    switch (c->type) {
    case QUO_COORDINATOR_GET:
        return c->get.round;
    case QUO_COORDINATOR_PUT:
        return c->put.round;
    case QUO_COORDINATOR_RMW:
        return c->rmw.round;
    }
    QUO_UNREACHABLE();
}

const struct quo_plan *quo_coordinator_plan(const struct quo_coordinator *c)
{
    switch (c->type) {
    case QUO_COORDINATOR_GET:
        return &c->get.plan;
    case QUO_COORDINATOR_PUT:
        return &c->put.plan;
    case QUO_COORDINATOR_RMW:
        return &c->rmw.plan;
    }
    QUO_UNREACHABLE();
}

const struct quo_outcome *quo_coordinator_outcome(const struct quo_coordinator *c)
{
    QUO_REQUIRE(quo_coordinator_answered(c));
    switch (c->type) {
    case QUO_COORDINATOR_GET:
        return &c->get.outcome;
    case QUO_COORDINATOR_PUT:
        return &c->put.outcome;
    case QUO_COORDINATOR_RMW:
        return &c->rmw.outcome;
    }
    QUO_UNREACHABLE();
}
