#include "proxy/http/common/answer.h"

#include <stdarg.h>
#include <stdio.h>

#include "proxy/http/common/parsed.h"
#include "proxy/http/syntax/etag.h"
#include "proxy/text/digits.h"

#define RELATION ">; rel=\"/rels/operation\""

/* Returns room in answer->text for a value of at most `size` bytes. */
static char *reserve_header_value(struct quo_answer *answer, size_t size)
{
    QUO_INVARIANT(size <= QUO_ANSWER_TEXT_MAX - answer->text_len);
    return answer->text + answer->text_len;
}

static inline struct quo_slice add_header_with_reserved_value(struct quo_answer *answer,
                                                              const char *name, size_t len)
{
    struct quo_slice value = quo_slice(answer->text + answer->text_len, len);

    quo_answer_add_header(answer, name, value);
    answer->text_len += len;
    return value;
}

void quo_answer_add_header_copy(struct quo_answer *answer, const char *name, const char *value)
{
    size_t len = strlen(value);

    memcpy(reserve_header_value(answer, len), value, len);
    add_header_with_reserved_value(answer, name, len);
}

/* Writes the metric's name and the duration, in milliseconds with three decimals. */
static char *put_timing_metric(char *out, const char *metric, size_t metric_len, uint64_t us)
{
    memcpy(out, metric, metric_len);
    return out + metric_len + quo_put_thousandths(out + metric_len, us);
}

size_t quo_server_timing_format(const struct quo_answer_facts *facts, const uint64_t *quorum_us,
                                char out[QUO_TIMING_MAX])
{
    static const char total[] = "total;dur=", quorum[] = ", quorum;dur=", node[] = ", node;dur=",
                      name[] = ";desc=\"";
    char *end = put_timing_metric(out, total, sizeof total - 1, facts->total_us);

    if (quorum_us != NULL)
        end = put_timing_metric(end, quorum, sizeof quorum - 1, *quorum_us);
    if (facts->node != NULL) {
        end = put_timing_metric(end, node, sizeof node - 1, facts->node_us);
        memcpy(end, name, sizeof name - 1);
        end = stpcpy(end + sizeof name - 1, facts->node);
        *end++ = '"';
    }
    return (size_t)(end - out);
}

void quo_answer_add_server_timing(struct quo_answer *answer, const struct quo_answer_facts *facts,
                                  const uint64_t *quorum_us)
{
    char *out = reserve_header_value(answer, QUO_TIMING_MAX);

    add_header_with_reserved_value(answer, "server-timing",
                                   quo_server_timing_format(facts, quorum_us, out));
}

void quo_answer_add_cache_control(struct quo_answer *answer)
{
    quo_answer_add_header(answer, "cache-control", quo_slice_of("no-cache"));
}

void quo_answer_begin(struct quo_answer *answer, int status, const struct quo_answer_facts *facts)
{
    answer->status = status;
    answer->outcome = status < 400 ? QUO_APPLIED : QUO_NOT_APPLIED;
    answer->has_length = true;
    answer->has_document = answer->lacks_memory = false;
    answer->body = quo_slice(NULL, 0);
    answer->header_count = 0;
    answer->passing = 0;
    answer->text_len = 0;
    quo_answer_add_header_copy(answer, "request-id", facts->request_id);
}

static void add_consistency_receipt_header(struct quo_answer *answer,
                                           const struct quo_answer_case *of)
{
    size_t len = quo_receipt_format(of->response, &of->operation->consistency,
                                    quo_method_is_write(of->operation->method), of->operation->ns,
                                    of->map, reserve_header_value(answer, QUO_RECEIPT_MAX));

    add_header_with_reserved_value(answer, "consistency-receipt", len);
}

static void add_operation_id_header(struct quo_answer *answer, const struct quo_response *response)
{
    struct quo_operation_id id;
    size_t len;

    if (!response->is_consensus || !quo_operation_id_of(response, &id))
        return;
    len = quo_operation_id_format(&id, reserve_header_value(answer, QUO_OPERATION_ID_MAX + 1));
    add_header_with_reserved_value(answer, "operation-id", len);
}

void quo_answer_begin_with_receipt(struct quo_answer *answer, int status,
                                   const struct quo_answer_case *of)
{
    quo_answer_begin(answer, status, of->facts);
    quo_answer_add_server_timing(answer, of->facts, &of->response->elapsed_us);
    add_consistency_receipt_header(answer, of);
    const bool is_write = quo_method_is_write(of->operation->method);
    if (is_write)
        add_operation_id_header(answer, of->response);
    quo_answer_add_cache_control(answer);
    if (!is_write)
        quo_answer_add_header(answer, "vary", quo_slice_of(QUO_VARY_READS));
}

void quo_answer_add_ttl(struct quo_answer *answer, const struct quo_response *response)
{
    if (response->left_ms == 0)
        return;
    add_header_with_reserved_value(
        answer, "quorate-ttl",
        quo_put_thousandths(reserve_header_value(answer, QUO_DECIMAL_MAX + 1), response->left_ms));
}

const char *quo_answer_add_etag(struct quo_answer *answer, struct quo_version version)
{
    char *etag = reserve_header_value(answer, QUO_ETAG_SIZE + 1);

    quo_etag_format(version, etag);
    quo_answer_add_header(answer, "etag", quo_slice(etag, QUO_ETAG_SIZE));
    answer->text_len += QUO_ETAG_SIZE + 1;
    return etag;
}

const char *quo_answer_add_weak_etag(struct quo_answer *answer, struct quo_version version)
{
    char *etag = reserve_header_value(answer, 2 + QUO_ETAG_SIZE + 1);

    memcpy(etag, "W/", 2);
    quo_etag_format(version, etag + 2);
    quo_answer_add_header(answer, "etag", quo_slice(etag, 2 + QUO_ETAG_SIZE));
    answer->text_len += 2 + QUO_ETAG_SIZE + 1;
    return etag + 2;
}

void quo_answer_add_etag_and_ttl(struct quo_answer *answer, const struct quo_response *response)
{
    const struct quo_record *value = quo_response_get_live_record(response);
    struct quo_version changed = quo_response_written_version(response);

    if (!quo_version_is_none(changed))
        quo_answer_add_etag(answer, changed);
    /* If another write has replaced the value since, its time to live is not reported. */
    if (value != NULL && quo_version_equal(value->changed, changed))
        quo_answer_add_ttl(answer, response);
}

void quo_answer_add_location(struct quo_answer *answer, const struct quo_operation *operation)
{
    size_t len = quo_key_path(operation->ns->name, operation->key,
                              reserve_header_value(answer, QUO_OPERATION_PATH_MAX));

    add_header_with_reserved_value(answer, "content-location", len);
}

struct quo_slice quo_answer_add_operation_link(struct quo_answer *answer,
                                               const struct quo_operation *operation,
                                               const struct quo_operation_id *id)
{
    char *out = reserve_header_value(answer, QUO_OPERATION_PATH_MAX + sizeof RELATION);
    size_t len;

    out[0] = '<';
    len = quo_operation_path(operation->ns->name, operation->key, id, out + 1);
    memcpy(out + 1 + len, RELATION, sizeof RELATION - 1);
    add_header_with_reserved_value(answer, "link", 1 + len + sizeof RELATION - 1);
    return quo_slice(out + 1, len);
}

/* Returns whether browsers never render this type as a page, so that it needs no sandbox. */
static bool is_browser_safe_type(struct quo_slice type)
{
    return type.len == 0 || quo_is_media_type(type, "application/json") ||
           quo_is_media_type(type, "text/plain") ||
           quo_is_media_type(type, "application/octet-stream");
}

void quo_answer_set_value_body(struct quo_answer *answer, const struct quo_record *record)
{
    if (record->content_type.len > 0)
        quo_answer_add_borrowed_header(answer, "content-type", record->content_type);
    else
        quo_answer_add_header(answer, "content-type", quo_slice_of("application/octet-stream"));
    /* A client stored these bytes, so browsers must not guess that they are a page of this site. */
    quo_answer_add_header(answer, "x-content-type-options", quo_slice_of("nosniff"));
    /* Otherwise any page could load the value as an image or a script, which needs no CORS. */
    quo_answer_add_header(answer, "cross-origin-resource-policy", quo_slice_of("same-origin"));
    /* A stored page must not run scripts with the rights of its reader either. */
    if (!is_browser_safe_type(record->content_type))
        quo_answer_add_header(answer, "content-security-policy", quo_slice_of("sandbox"));
    answer->body = record->value;
}

void quo_answer_set_problem_body(struct quo_answer *answer, const struct quo_problem *problem,
                                 const struct quo_answer_facts *facts)
{
    const struct quo_problem_info *info = quo_problem_info(problem->type);

    answer->status = info->status;
    answer->outcome = problem->outcome;
    answer->problem = problem->type;
    const uint32_t retry_after_s =
        problem->retry_after_s != 0 ? problem->retry_after_s : info->retry_after_s;
    if (retry_after_s > 0)
        add_header_with_reserved_value(
            answer, "retry-after",
            quo_put_decimal(reserve_header_value(answer, QUO_DECIMAL_MAX), retry_after_s));
    quo_answer_add_header(answer, "content-type", quo_slice_of("application/problem+json"));
    answer->body = quo_slice(answer->document, quo_problem_render(problem, facts->request_id,
                                                                  facts->line, answer->document));
}

struct quo_version quo_response_written_version(const struct quo_response *response)
{
    return response->is_consensus || response->is_of_payment ? response->change.changed
                                                             : response->receipt.version;
}

const struct quo_record *quo_response_get_record(const struct quo_response *response)
{
    return quo_version_is_none(response->record.version) ? NULL : &response->record;
}

const struct quo_record *quo_response_get_live_record(const struct quo_response *response)
{
    const struct quo_record *record = quo_response_get_record(response);

    return record != NULL && (record->flags & QUO_RECORD_TOMBSTONE) == 0 ? record : NULL;
}

void quo_answer_set_json_body(struct quo_answer *answer, struct quo_slice json)
{
    quo_answer_add_header(answer, "content-type", quo_slice_of("application/json"));
    answer->body = json;
    answer->has_document = true;
    answer->lacks_memory = json.len == 0;
}

void quo_answer_printf_json_body(struct quo_answer *answer, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    const int len = vsnprintf(answer->document, sizeof answer->document, format, arguments);
    va_end(arguments);
    quo_answer_set_json_body(answer, quo_slice(answer->document, (size_t)len));
}

void quo_answer_for_problem(const struct quo_problem *problem, const struct quo_answer_facts *facts,
                            struct quo_answer *ret)
{
    quo_answer_begin(ret, quo_problem_info(problem->type)->status, facts);
    quo_answer_add_server_timing(ret, facts, NULL);
    quo_answer_add_cache_control(ret);
    if (problem->allowed != 0) {
        char list[QUO_ALLOW_MAX];

        quo_methods_format(problem->allowed, list);
        quo_answer_add_header_copy(ret, "allow", list);
    }
    if (problem->type == QUO_PROBLEM_PATCH_TYPE_UNSUPPORTED)
        quo_answer_add_header(ret, "accept-patch", quo_slice_of(QUO_PATCH_TYPE));
    if (problem->challenge != NULL)
        quo_answer_add_header(ret, "www-authenticate", quo_slice_of(problem->challenge));
    quo_answer_set_problem_body(ret, problem, facts);
}

void quo_answer_with_body(int status, const char *type, struct quo_slice body,
                          const struct quo_answer_facts *facts, struct quo_answer *ret)
{
    quo_answer_begin(ret, status, facts);
    quo_answer_add_header(ret, "content-type", quo_slice_of(type));
    quo_answer_add_cache_control(ret);
    ret->body = body;
}

void quo_answer_for_index_page(struct quo_slice body, const char *policy,
                               const struct quo_answer_facts *facts, struct quo_answer *ret)
{
    quo_answer_with_body(200,
                         policy != NULL ? "text/html; charset=utf-8" : "text/plain; charset=utf-8",
                         body, facts, ret);
    quo_answer_add_header(ret, "vary", quo_slice_of(QUO_VARY_INDEX));
    if (policy == NULL)
        return;
    quo_answer_add_header_copy(ret, "content-security-policy", policy);
    quo_answer_add_header(ret, "x-content-type-options", quo_slice_of("nosniff"));
    quo_answer_add_header(ret, "referrer-policy", quo_slice_of("no-referrer"));
}

void quo_answer_for_http_options(uint32_t allowed, const struct quo_answer_facts *facts,
                                 struct quo_answer *ret)
{
    char list[QUO_ALLOW_MAX];

    quo_answer_begin(ret, 204, facts);
    quo_answer_add_cache_control(ret);
    ret->has_length = false;
    quo_methods_format(allowed, list);
    quo_answer_add_header_copy(ret, "allow", list);
    if ((allowed & QUO_METHOD_PATCH) != 0)
        quo_answer_add_header(ret, "accept-patch", quo_slice_of(QUO_PATCH_TYPE));
}

struct quo_operation quo_operation_from_parsed(const struct quo_parsed *parsed)
{
    return (struct quo_operation){
        .route = parsed->route,
        .method = parsed->method,
        .consistency = parsed->consistency,
        .ns = parsed->ns,
        .condition = parsed->write.condition,
        .bytes_held = parsed->bytes_held,
        .has_weak_tag = parsed->has_weak_tag,
        .prefers_representation = parsed->prefers_representation,
        .numbers_are_text = parsed->numbers_are_text,
        .id = parsed->operation,
        .limit = parsed->limit,
        .newer_than = parsed->newer_than,
        .is_restore =
            parsed->route == QUO_ROUTE_TIMELINE && !quo_version_is_none(parsed->entry.version),
        .listed = parsed->listed,
        .ask = parsed->ask,
        .wants_values = parsed->wants_values,
        .wants_bytes = parsed->wants_bytes,
        .wants_lines = parsed->wants_lines,
        .partitions = parsed->partitions,
    };
}

/* A shared cache would otherwise hand one client's session token to other clients. */
static void set_cache_control_private(struct quo_answer *answer)
{
    for (size_t i = 0; i < answer->header_count; i++) {
        if (quo_slice_equals_string(answer->headers[i].name, "cache-control"))
            answer->headers[i].value = quo_slice_of("private, no-cache");
    }
}

void quo_answer_add_session_token(struct quo_answer *answer, const struct quo_token *token,
                                  const struct quo_token_secret *secret)
{
    char text[QUO_TOKEN_TEXT_MAX + 1];

    if (quo_token_encode(token, secret, text) != QUO_OK)
        return;
    quo_answer_add_header_copy(answer, "session-token", text);
    set_cache_control_private(answer);
}

void quo_answer_for_session_merge(const struct quo_token *token,
                                  const struct quo_token_secret *secret,
                                  const struct quo_answer_facts *facts, struct quo_answer *ret)
{
    char text[QUO_TOKEN_TEXT_MAX + 1];

    quo_answer_begin(ret, 200, facts);
    ret->lacks_memory = quo_token_encode(token, secret, text) != QUO_OK;
    if (ret->lacks_memory)
        return;
    quo_answer_add_server_timing(ret, facts, NULL);
    quo_answer_add_cache_control(ret);
    quo_answer_printf_json_body(ret, "{\"token\":\"%s\"}\n", text);
    quo_answer_add_header_copy(ret, "session-token", text);
    set_cache_control_private(ret);
}
