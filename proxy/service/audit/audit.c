#include "proxy/service/audit/audit.h"

#include "proxy/service/state.h"

#define TELL_EVERY_US UINT64_C(1000000)
#define ITEM_SIZE (8u + QUO_VERSION_SIZE)

static_assert(QUO_AUDIT_TOLD_MAX * ITEM_SIZE == 2400, "as messages.def has it");

void quo_audit_init(struct quo_service *service, const struct quo_audit_options *options)
{
    struct quo_audit *audit = &service->audit;

    audit->options = *options;
    if (audit->options.every == 0)
        audit->options.every = QUO_AUDIT_EVERY;
    if (audit->options.life_ms == 0)
        audit->options.life_ms = QUO_AUDIT_LIFE_MS;
    audit->tell_us = UINT64_MAX;
}

void quo_audit_on_map_change(struct quo_service *service)
{
    const struct quo_map_plan *plan = &service->map->plan;
    struct quo_audit *audit = &service->audit;

    audit->is_off = plan->id != 0 && plan->accept_loss;
    if (!audit->is_off)
        return;
    memset(audit->keys, 0, sizeof audit->keys);
    audit->news = 0;
    audit->tell_us = UINT64_MAX;
    audit->least_epoch = service->map->epoch;
}

/* Remembering */

static struct quo_audit_key *slot_of_key_hash(struct quo_audit *audit, uint64_t hash)
{
    return &audit->keys[(hash >> 32) % QUO_AUDIT_KEYS];
}

static bool is_observation_fresh(const struct quo_audit *audit, const struct quo_audit_shown *shown,
                                 uint64_t now_us)
{
    return shown->since_us != 0 &&
           now_us - shown->since_us < audit->options.life_ms * UINT64_C(1000);
}

/* Returns whether the version is newer than the one remembered. */
static bool remember_version(struct quo_audit *audit, uint64_t hash,
                             const struct quo_audit_shown *shown, bool is_news)
{
    struct quo_audit_key *key = slot_of_key_hash(audit, hash);
    const bool is_known =
        key->hash == hash && is_observation_fresh(audit, &key->newest, shown->since_us);

    if (is_known && quo_version_compare(key->newest.version, shown->version) >= 0)
        return false;
    audit->news += is_news;
    audit->news -= key->is_news;
    key->before = is_known ? key->newest : (struct quo_audit_shown){0};
    key->newest = *shown;
    key->hash = hash;
    key->is_news = is_news;
    return true;
}

/* Checking */

static void report_violation(struct quo_service *service, const struct quo_op *op,
                             enum quo_audit_kind kind, const struct quo_audit_shown *known,
                             const struct quo_outcome *outcome)
{
    const struct quo_audit_options *options = &service->audit.options;
    const struct quo_audit_finding finding = {
        .kind = kind,
        .ns = op->ns,
        .key = op->part[QUO_OP_KEY],
        .is_write = !quo_op_is_read(op),
        .receipt = &outcome->receipt,
        .expected = known->version,
        .expected_epoch = known->epoch,
        .ago_us = known->since_us != 0 ? quo_mono_us(service->env) - known->since_us : 0,
    };

    quo_count(&service->stats.audit_violations, 1);
    if (options->report != NULL)
        options->report(options->context, &finding);
}

/* Returns how stale an answer at this level may be: it must include any version that was shown
 * longer than this before the operation began [H2]. UINT64_MAX means no limit. */
static uint64_t allowed_staleness_us(const struct quo_op *op, enum quo_level level)
{
    if (level >= QUO_LEVEL_QUORUM)
        return 0;
    return level == QUO_LEVEL_BOUNDED ? op->want.stale_ms * UINT64_C(1000) : UINT64_MAX;
}

/* Returns the oldest version that the answer may show, or NULL if none is known. */
static const struct quo_audit_shown *
find_oldest_allowed_version(const struct quo_audit *audit, const struct quo_audit_key *key,
                            const struct quo_op *op, uint64_t allowed_us, uint64_t now_us)
{
    const struct quo_audit_shown *const shown[] = {&key->newest, &key->before};

    for (size_t i = 0; i < QUO_COUNT(shown); i++) {
        if (is_observation_fresh(audit, shown[i], now_us) && op->started_us > shown[i]->since_us &&
            op->started_us - shown[i]->since_us > allowed_us)
            return shown[i];
    }
    return NULL;
}

/* Returns whether the answer shows nothing because the version was deleted or has expired, and was
 * collected since. */
static bool is_absence_explained_by_gc(struct quo_version version,
                                       const struct quo_response *response)
{
    return quo_version_is_none(response->receipt.version) &&
           quo_version_compare(response->gate, version) >= 0;
}

static void check_staleness(struct quo_service *service, const struct quo_op *op,
                            const struct quo_audit_key *key, const struct quo_outcome *outcome,
                            const struct quo_response *response)
{
    const uint64_t allowed_us = allowed_staleness_us(op, outcome->receipt.level);
    const struct quo_audit_shown *least = find_oldest_allowed_version(
        &service->audit, key, op, allowed_us, quo_mono_us(service->env));

    if (least == NULL || (least->may_vanish && quo_version_is_none(outcome->receipt.version)) ||
        is_absence_explained_by_gc(least->version, response))
        return;
    quo_count(&service->stats.audit_checked, 1);
    if (quo_version_compare(outcome->receipt.version, least->version) < 0)
        report_violation(service, op, allowed_us == 0 ? QUO_AUDIT_WENT_BACK : QUO_AUDIT_TOO_OLD,
                         least, outcome);
}

/* Returns whether the answer's version is on a write quorum, or can never be missed [H1]. */
static bool is_version_on_quorum(const struct quo_op *op, const struct quo_outcome *outcome)
{
    const enum quo_level level = outcome->receipt.level;

    if (quo_op_is_read(op) && level == QUO_LEVEL_QUORUM)
        return outcome->receipt.stable;
    return level >= QUO_LEVEL_QUORUM;
}

/* Returns whether the version is known to belong to a value. A repeated write may find any record.
 * A failed write also makes a version, as does an intent, perhaps on a key without a value. */
static bool answer_shows_live_value(const struct quo_op *op, const struct quo_outcome *outcome,
                                    const struct quo_response *response)
{
    return outcome->verdict == QUO_VERDICT_FOUND ||
           (response->verdict == QUO_VERDICT_WRITTEN && op->type != QUO_REQUEST_DELETE &&
            op->type != QUO_REQUEST_RESOLVE && !quo_op_is_of_batch(op) &&
            !response->change.replayed &&
            quo_version_equal(response->change.changed, response->record.changed));
}

static void check_and_remember_version(struct quo_service *service, const struct quo_op *op,
                                       const struct quo_outcome *outcome,
                                       const struct quo_response *response)
{
    struct quo_audit *audit = &service->audit;
    const uint64_t hash =
        quo_name_of(QUO_AUDIT_SEED + audit->options.seed, op->ns, op->part[QUO_OP_KEY]).hash;
    const uint64_t now_us = quo_mono_us(service->env);

    if ((uint32_t)hash % audit->options.every != 0)
        return;
    const struct quo_audit_key *key = slot_of_key_hash(audit, hash);
    if (key->hash == hash)
        check_staleness(service, op, key, outcome, response);
    if (!is_version_on_quorum(op, outcome) || quo_version_is_none(outcome->receipt.version))
        return;
    const bool may_vanish = !answer_shows_live_value(op, outcome, response);
    /* Other loops and proxies are told only of values. */
    const bool is_news = service->seats.transport != NULL && !may_vanish;
    const struct quo_audit_shown shown = {
        .since_us = QUO_MAX(now_us, 1),
        .version = outcome->receipt.version,
        .epoch = outcome->receipt.epoch,
        .may_vanish = may_vanish,
    };
    if (remember_version(audit, hash, &shown, is_news) && is_news && audit->tell_us == UINT64_MAX)
        audit->tell_us = now_us + TELL_EVERY_US;
}

/* The session's token names the version that it has seen [H4]. */
static void check_session_guarantee(struct quo_service *service, const struct quo_op *op,
                                    const struct quo_outcome *outcome,
                                    const struct quo_response *response)
{
    const struct quo_audit_shown seen = {.version = op->fresh.least};

    if (quo_version_is_none(seen.version) || response->verdict > QUO_VERDICT_ABSENT ||
        is_absence_explained_by_gc(seen.version, response))
        return;
    quo_count(&service->stats.audit_checked, 1);
    /* A newer record on a write quorum may lack a change that never took effect. */
    const struct quo_version shown =
        response->receipt.stable ? response->stored : response->receipt.version;
    if (quo_version_compare(shown, seen.version) < 0)
        report_violation(service, op, QUO_AUDIT_LOST_SESSION, &seen, outcome);
}

/* A forwarded operation is audited by the proposer that ran it. */
static bool was_forwarded(const struct quo_op *op)
{
    return op->coordinator.type == QUO_COORDINATOR_RMW &&
           op->coordinator.rmw.phase == QUO_RMW_FORWARD;
}

void quo_audit_check_answer(struct quo_service *service, const struct quo_op *op,
                            const struct quo_outcome *outcome, const struct quo_response *response)
{
    const enum quo_level level = outcome->receipt.level;
    const bool is_read =
        outcome->verdict == QUO_VERDICT_FOUND || outcome->verdict == QUO_VERDICT_ABSENT;

    if ((!is_read && outcome->verdict != QUO_VERDICT_WRITTEN) || service->audit.is_off ||
        !op->is_started || op->type == QUO_REQUEST_SETTLE || was_forwarded(op) ||
        quo_collection_of(op->ns) != QUO_COLLECTION_NONE)
        return;
    if (level >= QUO_LEVEL_BOUNDED)
        check_and_remember_version(service, op, outcome, response);
    if (is_read && response->receipt.level == QUO_LEVEL_SESSION)
        check_session_guarantee(service, op, outcome, response);
}

/* How far behind reads are */

bool quo_audit_should_read_all(const struct quo_service *service, uint64_t seed)
{
    return !service->audit.is_off && (uint32_t)seed % QUO_AUDIT_LOOK_CHANCE == 0;
}

/* Returns when the operation began, by our wall clock. */
static uint64_t operation_start_wall_ms(const struct quo_service *service, const struct quo_op *op)
{
    return quo_wall_ms(service->env) - (quo_mono_us(service->env) - op->started_us) / 1000;
}

void quo_audit_record_read_staleness(struct quo_service *service, const struct quo_op *op)
{
    const struct quo_get *get = &op->coordinator.get;

    if (op->type != QUO_REQUEST_GET || op->coordinator.type != QUO_COORDINATOR_GET ||
        !get->options.look_at_all || get->outcome.verdict > QUO_VERDICT_ABSENT ||
        get->query.replies.yes != quo_plan_all(&get->plan))
        return;
    const enum quo_level level = get->outcome.receipt.level;
    const uint64_t newest_ms = quo_version_ms(get->query.newest),
                   began_ms = operation_start_wall_ms(service, op);
    const bool is_behind =
        quo_version_compare(get->query.newest, get->outcome.receipt.version) > 0 &&
        newest_ms < began_ms;
    if (is_behind)
        quo_histogram_record(&service->stats.behind[level], (began_ms - newest_ms) * 1000);
    else
        quo_count(&service->stats.not_behind[level], 1);
}

/* Other loops and proxies */

void quo_audit_on_frame(struct quo_service *service, const struct quo_frame *frame)
{
    struct quo_audit *audit = &service->audit;
    struct quo_msg_shown message;

    if (quo_msg_shown_decode(frame->body, &message) != QUO_OK || audit->is_off ||
        message.epoch < audit->least_epoch || message.items.len % ITEM_SIZE != 0)
        return;
    for (size_t at = 0; at < message.items.len; at += ITEM_SIZE) {
        const uint8_t *item = message.items.data + at;
        const struct quo_audit_shown shown = {
            .since_us = QUO_MAX(quo_mono_us(service->env), 1),
            .version = quo_version_decode(item + 8),
        };
        /* No clock produces this value, and no later version could exceed it. */
        if (shown.version.hlc != UINT64_MAX)
            remember_version(audit, quo_get_u64(item), &shown, false);
    }
}

/* Writes as many new versions as fit, and returns the length. The rest are dropped, because a
 * sample is enough. */
static size_t encode_new_versions(struct quo_audit *audit,
                                  uint8_t out[QUO_AUDIT_TOLD_MAX * ITEM_SIZE])
{
    size_t len = 0;

    for (uint32_t i = 0; i < QUO_AUDIT_KEYS && audit->news > 0; i++) {
        struct quo_audit_key *key = &audit->keys[i];
        if (!key->is_news)
            continue;
        key->is_news = false;
        audit->news--;
        if (len == QUO_AUDIT_TOLD_MAX * ITEM_SIZE)
            continue;
        quo_put_u64(out + len, key->hash);
        quo_version_encode(key->newest.version, out + len + 8);
        len += ITEM_SIZE;
    }
    return len;
}

uint64_t quo_audit_next_send_deadline(const struct quo_service *service)
{
    return service->audit.tell_us;
}

void quo_audit_send_versions_if_due(struct quo_service *service, uint64_t mono_us)
{
    const struct quo_seats *seats = &service->seats;
    uint8_t items[QUO_AUDIT_TOLD_MAX * ITEM_SIZE];

    if (mono_us < service->audit.tell_us)
        return;
    service->audit.tell_us = UINT64_MAX;
    const struct quo_msg_shown message = {
        .epoch = service->map->epoch,
        .items = quo_slice(items, encode_new_versions(&service->audit, items)),
    };
    for (uint32_t seat = 0; seat < seats->loops + service->map->proxy_count; seat++) {
        if (service->seat_up[seat])
            (void)quo_send_shown(service->seats.transport, seat, 0, &message);
    }
}
