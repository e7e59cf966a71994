/* POST /v1/timelines/{ns}/{key}/entries/{id}:copy gives many timelines what this one has of an
 * entry. The size of the value is known only once it was read, so the quota and the rate of bytes
 * are checked between the read and the writes. */
#include "proxy/collections/post.h"
#include "proxy/http/collections/collections.h"
#include "proxy/http/common/names.h"
#include "proxy/http/common/session.h"
#include "proxy/http/server/exchange.h"

/* Admission is told of at most this many written bytes, which is a quarter of a loop's windows. */
#define CHARGED_BYTES_MAX (4u * 1024 * 1024)

/* It is kept in the request's pool. */
struct pending_copy {
    struct quo_http_exchange *exchange;
    struct quo_entry_id id;
    bool is_deleted;
    uint64_t read_us; /* The read of the original has taken this long. */
    uint32_t name_count;
    struct quo_slice names[];
};

static bool parse_copy(struct quo_parsed *ret, struct quo_problem *problem)
{
    const uint64_t allowed =
        (QUO_PARAMETERS_OF_ASK & ~(QUO_PARAMETER_BIT(TTL) | QUO_PARAMETER_BIT(EXPIRES))) |
        QUO_PARAMETER_BIT(NOT_AFTER);
    struct quo_query_string query;

    return quo_collection_parse_path(ret, problem) &&
           quo_query_parse(ret->target.query, allowed, &query, problem) &&
           quo_request_parse_options(&query, ret, problem) &&
           quo_collection_check_write_headers(ret, problem) &&
           quo_collection_set_write_consistency(ret, problem) &&
           quo_request_check_names(ret, problem);
}

static void answer_failure(const struct quo_answer_case *of, struct quo_slice name,
                           struct quo_answer *ret)
{
    struct quo_problem problem;

    quo_problem_from_failure(of, &problem);
    if (of->response->refusal == QUO_NACK) {
        quo_problem_set(&problem, QUO_PROBLEM_ENTRY_TOO_OLD,
                        "The entry has not changed for longer than deletes are kept.");
        problem.outcome = of->response->outcome;
    }
    quo_answer_for_unwritten_name(of, name, &problem, ret);
}

static void on_copied(void *context, const struct quo_copy_answer *copied)
{
    struct quo_http_exchange *exchange = context;
    struct quo_answer *answer = &exchange->http->answer;
    struct quo_response response = *copied->response;

    if (!quo_http_exchange_resume(exchange, &response.receipt))
        return;
    const struct pending_copy *pending = exchange->kept;
    const struct quo_answer_case of = {&exchange->operation, &response, exchange->http->options.map,
                                       quo_http_get_answer_facts(exchange)};
    response.elapsed_us += pending->read_us;
    if (response.verdict == QUO_VERDICT_WRITTEN) {
        quo_answer_begin_with_receipt(answer, 200, &of);
        quo_answer_printf_json_body(answer, "{\"deleted\":%s,\"skipped\":%u,\"too-old\":%s}\n",
                                    pending->is_deleted ? "true" : "false", copied->skipped,
                                    copied->is_too_old ? "true" : "false");
    } else {
        answer_failure(&of, copied->failed, answer);
    }
    if (exchange->in_session)
        quo_session_record_collection(&exchange->token, &response);
    quo_http_reply(exchange, response.receipt.version.hlc);
}

static void refuse_without_original(struct quo_http_exchange *exchange,
                                    const struct quo_response *response)
{
    struct quo_operation read = exchange->operation;
    const struct quo_answer_case of = {&read, response, exchange->http->options.map,
                                       quo_http_get_answer_facts(exchange)};
    struct quo_problem problem;

    read.consistency.level = QUO_LEVEL_STRONG;
    if (response->verdict == QUO_VERDICT_ABSENT) {
        quo_problem_set(&problem, QUO_PROBLEM_KEY_NOT_FOUND,
                        "Timeline %s has no entry with this id, and remembers no delete of one.",
                        QUO_QUOTE(read.key));
        quo_http_refuse(exchange, &problem);
        return;
    }
    quo_problem_from_failure(&of, &problem);
    quo_answer_for_unread_name(&of, read.key, &problem, &exchange->http->answer);
    quo_http_reply(exchange, 0);
}

/* A delete adds nothing, so it passes a full quota. */
static bool charge_for_bytes(struct quo_http_exchange *exchange, const struct pending_copy *pending,
                             size_t value_len, struct quo_problem *problem)
{
    const struct quo_operation *operation = &exchange->operation;
    const uint64_t bytes = (uint64_t)value_len * pending->name_count;

    if (!pending->is_deleted && pending->name_count > 0 && operation->bytes_held != 0) {
        quo_problem_quota(problem, operation->ns, operation->bytes_held);
        return false;
    }
    if (!quo_access_charge_bytes(exchange, bytes, problem))
        return false;
    exchange->admission.unsent_bytes = QUO_MIN(bytes, CHARGED_BYTES_MAX);
    return true;
}

static void on_original_read(void *context, const struct quo_original *original)
{
    struct quo_http_exchange *exchange = context;
    const struct quo_response *response = original->response;
    struct quo_problem problem;
    struct quo_begun begun = {0};

    if (!quo_http_exchange_resume(exchange, &response->receipt))
        return;
    if (!quo_original_has_record(original)) {
        refuse_without_original(exchange, response);
        return;
    }
    struct pending_copy *pending = exchange->kept;
    /* The libraries name no other timeline when they only ask whether there was such a post. */
    if (pending->name_count > 0 && quo_original_is_trimmed(original)) {
        quo_problem_set(&problem, QUO_PROBLEM_KEY_NOT_FOUND,
                        "This entry was trimmed from timeline %s, so there is nothing to copy. To "
                        "delete its copies too, DELETE the entry itself, and repeat this request.",
                        QUO_QUOTE(exchange->operation.key));
        quo_http_refuse(exchange, &problem);
        return;
    }
    pending->is_deleted = response->verdict == QUO_VERDICT_ABSENT;
    pending->read_us = response->elapsed_us;
    if (!charge_for_bytes(exchange, pending, response->record.value.len, &problem)) {
        quo_http_refuse(exchange, &problem);
        return;
    }
    struct quo_copy_request request = {
        .post = {exchange->operation.ns, exchange->operation.key, pending->id},
        .original = original,
        .names = pending->names,
        .name_count = pending->name_count,
        .consistency = exchange->operation.consistency,
    };
    quo_consistency_deduct_wait(&request.consistency, pending->read_us);
    quo_http_exchange_suspend(exchange);
    const enum quo_status status = quo_service_copy_original(
        exchange->http->options.service, &request, on_copied, exchange, &begun.job);
    quo_http_track_work_or_refuse(exchange, status, &begun);
}

static bool keep_name(void *context, struct quo_slice name, struct quo_problem *problem)
{
    struct pending_copy *pending = context;

    (void)problem;
    /* Authors often follow themselves, and their timeline has the original. */
    if (!quo_slice_equal(name, pending->exchange->operation.key))
        pending->names[pending->name_count++] =
            quo_http_exchange_copy_to_pool(pending->exchange, name);
    return true;
}

static void begin_copy(struct quo_http_exchange *exchange)
{
    const struct quo_parsed *parsed = &exchange->http->parsed;
    struct quo_problem problem;
    struct quo_begun begun = {0};

    if (!quo_http_exchange_admit(exchange))
        return;
    struct pending_copy *pending = quo_http_exchange_alloc(
        exchange, sizeof *pending + parsed->name_count * sizeof pending->names[0]);
    *pending = (struct pending_copy){.exchange = exchange, .id = parsed->entry};
    exchange->operation.key =
        quo_http_exchange_copy_to_pool(exchange, quo_slice(parsed->key, parsed->key_len));
    if (!quo_request_visit_names(parsed, keep_name, pending, &problem)) {
        quo_http_refuse(exchange, &problem);
        return;
    }
    exchange->kept = pending;
    const struct quo_post post = {parsed->ns, exchange->operation.key, parsed->entry};
    quo_http_exchange_suspend(exchange);
    const enum quo_status status = quo_service_read_original(
        exchange->http->options.service, &post, parsed->consistency.timeout_ms, on_original_read,
        exchange, &begun.job);
    quo_http_track_work_or_refuse(exchange, status, &begun);
}

const struct quo_handler quo_copy_handler = {parse_copy, begin_copy};
