/* The answers for keys, counters, and the operations of keys. Pure. */
#include <inttypes.h>

#include "proxy/change/counter.h"
#include "proxy/http/common/write_json.h"
#include "proxy/http/keys/keys.h"

static void add_counter_json(const struct quo_answer_case *of, struct quo_answer *ret,
                             int64_t value)
{
    const char *quote = of->operation->numbers_are_text ? "\"" : "";
    quo_answer_printf_json_body(ret, "{\"value\":%s%" PRId64 "%s}\n", quote, value, quote);
}

static void answer_counter_addition(const struct quo_answer_case *of, struct quo_answer *ret)
{
    const struct quo_response *response = of->response;

    quo_answer_begin_with_receipt(ret, 200, of);
    quo_answer_mark_if_replayed(ret, response);
    if (response->change.has_counter) {
        quo_answer_add_etag_and_ttl(ret, response);
        add_counter_json(of, ret, response->change.counter);
        return;
    }
    /* No value can be shown. In kind crdt, the additions at other replicas are not known here. And
     * when an atomic batch is sent again, a line's key may have forgotten it. */
    ret->status = 204;
    ret->has_length = false;
}

/* Answers with `value`, or with a problem if `fault` gives the reason why there is no number. */
static void answer_counter_value(const struct quo_answer_case *of, const char *fault, int64_t value,
                                 struct quo_version tag, struct quo_answer *ret)
{
    struct quo_problem problem;

    quo_answer_begin_with_receipt(ret, 200, of);
    if (fault != NULL) {
        quo_problem_set(&problem, QUO_PROBLEM_NOT_A_COUNTER, "%s", fault);
        quo_answer_set_problem_body(ret, &problem, of->facts);
        return;
    }
    const char *etag = quo_answer_add_etag(ret, tag);
    quo_answer_add_ttl(ret, of->response);
    if (quo_answer_check_preconditions(of, etag, ret))
        add_counter_json(of, ret, value);
}

/* Answers a read of a counter that is an ordinary key. */
static void answer_plain_counter_read(const struct quo_answer_case *of, struct quo_answer *ret)
{
    const struct quo_record *record = &of->response->record;
    int64_t value = 0;

    if (of->response->verdict != QUO_VERDICT_FOUND) {
        quo_answer_for_key_read(of, ret);
        return;
    }
    const bool is_number = quo_counter_parse(record->value, &value);
    answer_counter_value(of, is_number ? NULL : QUO_COUNTER_IS_NO_NUMBER, value, record->changed,
                         ret);
}

/* No single version identifies the sum of all slots, so the ETag is made from the number. */
static struct quo_version etag_of_counter(const struct quo_operation *operation, int64_t value)
{
    return (struct quo_version){operation->numbers_are_text, (uint64_t)value};
}

bool quo_counter_sum_is_new_to_client(const struct quo_operation *operation,
                                      const struct quo_response *response,
                                      const struct quo_slot_sum *sum)
{
    const bool is_there = response->verdict == QUO_VERDICT_FOUND;
    int64_t value = 0;

    return (is_there && !quo_slot_sum_value(sum, &value)) ||
           quo_etag_is_new_to_client(operation, is_there, etag_of_counter(operation, value));
}

void quo_answer_for_counter_sum(const struct quo_operation *operation,
                                const struct quo_response *response, const struct quo_slot_sum *sum,
                                const struct quo_map *map, const struct quo_answer_facts *facts,
                                struct quo_answer *ret)
{
    const struct quo_answer_case of = {operation, response, map, facts};
    int64_t value = 0;

    if (response->verdict != QUO_VERDICT_FOUND) {
        quo_answer_for_key_operation(operation, response, map, facts, ret);
        return;
    }
    const bool fits = quo_slot_sum_value(sum, &value);
    answer_counter_value(&of, fits ? NULL : QUO_COUNTER_OVERFLOWS, value,
                         etag_of_counter(operation, value), ret);
}

/* The outcome of a write, as it is reported to the client. */
struct story {
    enum quo_operation_state state;
    bool has_code; /* The write was decided by consensus. */
    enum quo_change_code code;
    struct quo_version changed; /* Its ETag, if it was applied. */
    bool has_value;
    int64_t value; /* The value of a counter that refused the addition. */
};

/* A blind write is recognised by its version. After a later change, the write can never become
 * visible, and nobody can tell whether it ever was. */
static struct story outcome_of_blind_write(const struct quo_record *record,
                                           struct quo_version version)
{
    struct story ret = {.state = QUO_OPERATION_IN_FLIGHT, .changed = version};

    if (record != NULL && quo_version_equal(record->changed, version))
        ret.state = QUO_OPERATION_APPLIED;
    else if (record != NULL && quo_version_compare(record->changed, version) > 0)
        ret.state = QUO_OPERATION_EXPIRED;
    return ret;
}

/* Returns whether a write that the record does not show is certainly no longer running. An id with
 * QUO_SINCE_EVER was given out after the write was decided: its record may have been collected
 * since, or it is a batch that another key refused. Any other write is over once it is old, unless
 * the key still has an intent. */
static bool is_write_certainly_over(const struct quo_operation_id *id,
                                    const struct quo_record *record)
{
    if (id->since == QUO_SINCE_EVER)
        return record == NULL || quo_opid_is_atomic(&id->opid);
    return id->is_old && (record == NULL || (record->flags & QUO_RECORD_INTENT) == 0);
}

static struct story outcome_from_record(const struct quo_answer_case *of)
{
    const struct quo_operation *operation = of->operation;
    const struct quo_record *record = quo_response_get_record(of->response);
    struct quo_ring_entry entry = {0};
    struct story ret = {0};

    const uint64_t restored_ms =
        quo_closings_look_up(&of->map->closings, operation->ns->id, operation->key).restored_ms;

    if (operation->id.is_blind &&
        quo_closed_may_have_undone(restored_ms, operation->id.version.hlc))
        return (struct story){.state = QUO_OPERATION_EXPIRED};
    if (operation->id.is_blind)
        return outcome_of_blind_write(record, operation->id.version);
    ret.state = quo_change_state(record, &operation->id.opid, operation->id.since,
                                 operation->ns->retention_s, &entry);
    if (ret.state == QUO_OPERATION_IN_FLIGHT && is_write_certainly_over(&operation->id, record))
        ret.state = QUO_OPERATION_EXPIRED;
    if (ret.state == QUO_OPERATION_APPLIED && quo_closed_may_have_undone(restored_ms, entry.at.hlc))
        ret.state = QUO_OPERATION_EXPIRED;
    ret.has_code = ret.state == QUO_OPERATION_APPLIED || ret.state == QUO_OPERATION_NOT_APPLIED;
    ret.code = entry.code;
    ret.changed = entry.at;
    ret.has_value = ret.has_code && entry.code == QUO_CHANGE_BOUND;
    ret.value = entry.result;
    return ret;
}

/* Returns whether a resolution decided nothing, so that the client must first remove the cause. */
static bool is_write_resolution_undecided(enum quo_change_code code)
{
    return code == QUO_CHANGE_RING_FULL || code == QUO_CHANGE_NO_MEMORY ||
           code == QUO_CHANGE_KEY_REUSED;
}

static struct story outcome_from_write_resolution(const struct quo_change_result *change)
{
    if (change->code == QUO_CHANGE_HISTORY_LOST)
        return (struct story){.state = QUO_OPERATION_EXPIRED};
    return (struct story){
        .state =
            change->code == QUO_CHANGE_DONE ? QUO_OPERATION_APPLIED : QUO_OPERATION_NOT_APPLIED,
        .has_code = true,
        .code = change->code,
        .changed = change->changed,
        .has_value = change->has_counter && change->code == QUO_CHANGE_BOUND,
        .value = change->counter,
    };
}

static const char *operation_state_name(enum quo_operation_state state)
{
    switch (state) {
    case QUO_OPERATION_APPLIED:
        return "applied";
    case QUO_OPERATION_NOT_APPLIED:
        return "not-applied";
    case QUO_OPERATION_IN_FLIGHT:
        return "in-flight";
    case QUO_OPERATION_EXPIRED:
        break;
    }
    return "unknown";
}

static const char *write_result_code_name(enum quo_change_code code)
{
    return code == QUO_CHANGE_DONE ? "done"
                                   : quo_problem_info(quo_declined_write_problem_type(code))->slug;
}

void quo_counter_put_json_value(struct quo_json_writer *w, const struct quo_operation *operation,
                                int64_t value)
{
    if (operation->numbers_are_text)
        quo_json_printf(w, "value", "%" PRId64, value);
    else
        quo_json_int64(w, "value", value);
}

static void put_outcome_json(const struct quo_operation *operation, const struct story *story,
                             struct quo_answer *ret)
{
    char path[QUO_OPERATION_PATH_MAX];
    struct quo_json_writer writer, *w = &writer;

    quo_json_begin_in_buffer(w, ret->document, sizeof ret->document);
    quo_json_utf8_string(w, "operation",
                         quo_slice(path, quo_operation_path(operation->ns->name, operation->key,
                                                            &operation->id, path)));
    quo_json_string(w, "state", operation_state_name(story->state));
    if (story->has_code)
        quo_json_string(w, "code", write_result_code_name(story->code));
    if (story->state == QUO_OPERATION_APPLIED && !quo_version_is_none(story->changed))
        quo_json_etag(w, "etag", story->changed);
    if (story->has_value)
        quo_counter_put_json_value(w, operation, story->value);
    quo_answer_set_json_body(ret, quo_slice(ret->document, quo_json_finish_document(w, "\n")));
}

static void answer_write_outcome(const struct quo_answer_case *of, struct quo_answer *ret)
{
    const struct quo_response *response = of->response;
    bool is_read = of->operation->route == QUO_ROUTE_OPERATION;
    struct story story;

    if (!is_read && is_write_resolution_undecided(response->change.code)) {
        quo_answer_for_declined_write(of, ret);
        return;
    }
    story = is_read ? outcome_from_record(of) : outcome_from_write_resolution(&response->change);
    quo_answer_begin_with_receipt(ret, 200, of);
    put_outcome_json(of->operation, &story, ret);
}

/* Returns whether a resolution found that the write's outcome can no longer be determined. */
static bool is_write_outcome_unknowable(const struct quo_answer_case *of)
{
    return of->operation->route == QUO_ROUTE_RESOLVE &&
           of->response->verdict == QUO_VERDICT_TIMEOUT &&
           of->response->change.code == QUO_CHANGE_HISTORY_LOST;
}

void quo_answer_for_key_operation(const struct quo_operation *operation,
                                  const struct quo_response *response, const struct quo_map *map,
                                  const struct quo_answer_facts *facts, struct quo_answer *ret)
{
    const struct quo_answer_case of = {operation, response, map, facts};
    bool is_key = operation->route != QUO_ROUTE_OPERATION && operation->route != QUO_ROUTE_RESOLVE;

    switch (response->verdict) {
    case QUO_VERDICT_FOUND:
    case QUO_VERDICT_ABSENT:
        if (operation->route == QUO_ROUTE_COUNTER)
            answer_plain_counter_read(&of, ret);
        else
            (is_key ? quo_answer_for_key_read : answer_write_outcome)(&of, ret);
        break;
    case QUO_VERDICT_WRITTEN:
        if (operation->route == QUO_ROUTE_ADD)
            answer_counter_addition(&of, ret);
        else
            (is_key ? quo_answer_for_applied_write : answer_write_outcome)(&of, ret);
        break;
    case QUO_VERDICT_DECLINED:
        (is_key ? quo_answer_for_declined_write : answer_write_outcome)(&of, ret);
        break;
    case QUO_VERDICT_UNAVAILABLE:
    case QUO_VERDICT_TIMEOUT:
    case QUO_VERDICT_REFUSED:
    case QUO_VERDICT_UNSATISFIED:
        (is_write_outcome_unknowable(&of) ? answer_write_outcome : quo_answer_for_failure)(&of,
                                                                                           ret);
        break;
    }
}
