#include "proxy/cluster/state/etcd/condition.h"

#define TRY_US 5000000u

/* Digits are skipped, because the same reason may name a different port or duration each time. */
static uint64_t hash_failure_reason(const char *why)
{
    uint64_t hash = UINT64_C(14695981039346656037); /* FNV-1a */

    for (; *why != '\0'; why++) {
        if (*why < '0' || *why > '9')
            hash = (hash ^ (uint8_t)*why) * UINT64_C(1099511628211);
    }
    return hash;
}

static bool remember_failure_reason_if_new(struct quo_etcd_condition *condition, const char *why)
{
    const uint64_t hash = hash_failure_reason(why);

    for (uint32_t i = 0; i < condition->reason_count; i++) {
        if (condition->reasons[i] == hash)
            return false;
    }
    if (condition->reason_count == QUO_ETCD_REASONS_MAX)
        return false;
    condition->reasons[condition->reason_count++] = hash;
    return true;
}

/* The text comes from outside and appears in our responses, so only printable ASCII is kept. */
static void store_printable_failure_reason(struct quo_etcd_condition *condition, const char *why)
{
    size_t len = 0;

    for (; why[len] != '\0' && len + 1 < sizeof condition->why; len++)
        condition->why[len] = (char)(why[len] >= ' ' && why[len] <= '~' ? why[len] : '?');
    condition->why[len] = '\0';
}

static enum quo_etcd_news note_successful_call(struct quo_etcd_condition *condition,
                                               const struct quo_etcd_end *end)
{
    /* A small change may fit in etcd's quota where a large one does not. */
    const bool is_well = end->change_size >= condition->change_size;

    if (condition->since_us == 0)
        return QUO_ETCD_NO_NEWS;
    if (is_well) {
        *condition = (struct quo_etcd_condition){0};
        return QUO_ETCD_IS_BACK;
    }
    if (!condition->answers)
        condition->tried_us = 0; /* It was unreachable, which may have been the only problem. */
    condition->answers = true;
    return QUO_ETCD_NO_NEWS;
}

enum quo_etcd_news quo_etcd_condition_record_call(struct quo_etcd_condition *condition,
                                                  const struct quo_etcd_end *end, uint64_t now_us)
{
    if (end->is_good)
        return note_successful_call(condition, end);
    if (condition->since_us == 0) {
        condition->since_us = now_us;
        condition->answers = end->was_answered;
    }
    if (end->change_size == 0) {
        condition->answers = false;
    } else {
        condition->change_size = QUO_MAX(condition->change_size, end->change_size);
        condition->tried_us = now_us;
    }
    store_printable_failure_reason(condition, end->why);
    if (!remember_failure_reason_if_new(condition, end->why))
        return QUO_ETCD_NO_NEWS;
    return condition->answers ? QUO_ETCD_TAKES_NO_CHANGES : QUO_ETCD_IS_AWAY;
}

size_t quo_etcd_condition_due_probe_size(const struct quo_etcd_condition *condition,
                                         uint64_t now_us)
{
    return condition->answers && now_us - condition->tried_us >= TRY_US ? condition->change_size
                                                                        : 0;
}

void quo_etcd_condition_describe(const struct quo_etcd_condition *condition, uint64_t now_us,
                                 struct quo_state_trouble *ret)
{
    *ret = (struct quo_state_trouble){
        .us = condition->since_us != 0 ? now_us - condition->since_us + 1 : 0,
        .answers = condition->answers,
    };
    memcpy(ret->why, condition->why, sizeof ret->why);
}
