#include "proxy/http/common/parsed.h"

#include <inttypes.h>

#include "proxy/coordinator/scan.h"
#include "proxy/http/common/ask.h"
#include "proxy/text/json/text.h"
#include "proxy/text/percent.h"
#include "proxy/text/utf8.h"

bool quo_request_find_namespace(struct quo_parsed *ret, struct quo_problem *problem)
{
    const struct quo_slice name = ret->target.captures[0];

    ret->ns = quo_map_namespace(ret->map, name);
    if (ret->ns != NULL)
        return true;
    return QUO_FAIL(problem, QUO_PROBLEM_NAMESPACE_NOT_FOUND, "There is no namespace %s.",
                    QUO_QUOTE(name));
}

bool quo_request_parse_key(struct quo_parsed *ret, struct quo_problem *problem)
{
    const struct quo_slice text = ret->target.captures[1];
    size_t at = 0;

    switch (quo_percent_decode(text, ret->key, sizeof ret->key, &ret->key_len, &at)) {
    case QUO_OK:
        break;
    case QUO_MALFORMED:
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_KEY,
                        "The percent-escape at offset %zu of the key is broken; "
                        "two hexadecimal digits must follow the '%%'.",
                        at);
    default:
        return QUO_FAIL_FOR_SIZE(problem, ret->key_len, QUO_KEY_MAX, QUO_PROBLEM_KEY_TOO_LONG,
                                 "The key has %zu bytes; at most %u are allowed.", ret->key_len,
                                 QUO_KEY_MAX);
    }
    if (ret->key_len == 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_KEY, "The key is empty.");
    return true;
}

bool quo_request_check_name_length(const struct quo_parsed *parsed, struct quo_problem *problem)
{
    return parsed->key_len <= QUO_COLLECTION_NAME_MAX ||
           QUO_FAIL_FOR_SIZE(problem, parsed->key_len, QUO_COLLECTION_NAME_MAX,
                             QUO_PROBLEM_KEY_TOO_LONG,
                             "The name has %zu bytes; in kind crdt, that of a timeline, set or "
                             "counter can have %u.",
                             parsed->key_len, QUO_COLLECTION_NAME_MAX);
}

bool quo_ledger_check_name(struct quo_slice name, struct quo_problem *problem)
{
    if (name.len > QUO_LEDGER_NAME_MAX)
        return QUO_FAIL_FOR_SIZE(problem, name.len, QUO_LEDGER_NAME_MAX, QUO_PROBLEM_KEY_TOO_LONG,
                                 "The name has %zu bytes; that of a ledger can have %u.", name.len,
                                 QUO_LEDGER_NAME_MAX);
    return quo_ledger_is_name(name) ||
           QUO_FAIL(
               problem, QUO_PROBLEM_BAD_KEY,
               "The name of a ledger cannot be empty, or contain %s, with which its keys go on.",
               QUO_QUOTE(quo_slice_of(QUO_LEDGER_SUFFIX)));
}

bool quo_request_check_bulk_delete(struct quo_parsed *ret, struct quo_problem *problem)
{
    char why[256];

    if (!quo_conditions_parse(ret->request, &ret->write, &ret->has_weak_tag, problem))
        return false;
    if (ret->write.condition != QUO_CONDITION_NONE ||
        quo_request_header(ret->request, "idempotency-key") != NULL)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "This DELETE takes no condition and no Idempotency-Key, because each "
                        "request deletes what it finds: leave them out.");
    if (ret->ask.fallback != 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY,
                        "This DELETE takes no else, because it needs a quorum: leave out else and "
                        "within.");
    return quo_consistency_resolve(ret->ns, &ret->ask, true, &ret->consistency, why, sizeof why) ==
               QUO_OK ||
           QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
}

bool quo_request_parse_numbers(const struct quo_query_string *query, struct quo_parsed *ret,
                               struct quo_problem *problem)
{
    if (!quo_query_has(query, QUO_PARAMETER_NUMBERS))
        return true;
    ret->numbers_are_text = quo_slice_equals_string(query->values[QUO_PARAMETER_NUMBERS], "text");
    return ret->numbers_are_text ||
           quo_query_refuse_value(query, QUO_PARAMETER_NUMBERS, "text was expected", problem);
}

bool quo_request_parse_entry_id(const struct quo_query_string *query, enum quo_parameter parameter,
                                struct quo_entry_id *ret, struct quo_problem *problem)
{
    return !quo_query_has(query, parameter) || quo_entry_id_parse(query->values[parameter], ret) ||
           quo_query_refuse_value(query, parameter, "the id of an entry was expected", problem);
}

static bool parse_consistency(const struct quo_http_request *request,
                              const struct quo_query_string *query, struct quo_ask *ret,
                              struct quo_problem *problem)
{
    const struct quo_http_header *header = quo_request_header(request, "consistency");

    if (!quo_ask_parse_consistency_query(query, ret, problem))
        return false;
    if (quo_period_has_any_bound(request->period) &&
        quo_method_is_write(quo_method_parse(request->method)))
        ret->period = quo_period_intersect(ret->period, request->period);
    if (header == NULL)
        return true;
    if (quo_request_header_count(request, "consistency") > 1)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER, "Consistency is given twice.");
    return quo_ask_add_consistency_header(header->value, query->given, ret, problem);
}

static bool writes_whole_value(const struct quo_parsed *parsed)
{
    return (parsed->route == QUO_ROUTE_KEY && parsed->method == QUO_METHOD_PUT) ||
           (parsed->route == QUO_ROUTE_TIMELINE && parsed->method == QUO_METHOD_POST);
}

static bool is_edit(const struct quo_parsed *parsed)
{
    return parsed->route == QUO_ROUTE_ENTRY && parsed->method == QUO_METHOD_PUT;
}

/* Only a value that is written has a time to live. */
static bool check_ttl(const struct quo_parsed *parsed, struct quo_problem *problem)
{
    if (is_edit(parsed) &&
        (parsed->ask.ttl_ms != 0 || parsed->ask.never_expires || parsed->ask.expires_ms != 0))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "An entry keeps its expiry when it is edited: leave out ttl and expires.");
    if (parsed->ask.never_expires && !writes_whole_value(parsed))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "ttl=none is only for PUT, and for appending to a timeline.");
    if ((parsed->ask.ttl_ms != 0 || parsed->ask.never_expires) && parsed->ask.expires_ms != 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "ttl and expires both say when the value ends: leave one of them out.");
    if ((parsed->ask.ttl_ms == 0 && parsed->ask.expires_ms == 0) || writes_whole_value(parsed) ||
        parsed->method == QUO_METHOD_PATCH || parsed->route == QUO_ROUTE_ADD)
        return true;
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                    "%s is only for requests that write a value: PUT, PATCH, adding to a counter, "
                    "and appending to a timeline.",
                    parsed->ask.ttl_ms != 0 ? "A ttl" : "expires");
}

/* A snapshot is read from the replicas that were counted when it was taken, a quorum [I4]. */
static bool parse_snapshot_id(const struct quo_query_string *query, struct quo_ask *ask,
                              struct quo_problem *problem)
{
    const struct quo_slice id = query->values[QUO_PARAMETER_SNAPSHOT];
    struct quo_ask meant = QUO_ASK_NOTHING;

    meant.timeout_ms = ask->timeout_ms;
    if (!quo_version_parse((const char *)id.data, id.len, &meant.snapshot) ||
        quo_version_is_none(meant.snapshot))
        return quo_query_refuse_value(query, QUO_PARAMETER_SNAPSHOT,
                                      "an id from POST /v1/snapshots was expected", problem);
    if (quo_query_has(query, QUO_PARAMETER_WAIT))
        return QUO_FAIL(
            problem, QUO_PROBLEM_BAD_QUERY,
            "A snapshot never changes, so there is nothing to wait for: leave out wait.");
    if (!quo_ask_is_same_consistency(ask, &meant))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY,
                        "A snapshot is always read from the same replicas: remove level, else, "
                        "r, w and dw from the request.");
    meant.has_level = true;
    meant.level = QUO_LEVEL_QUORUM;
    *ask = meant;
    return true;
}

bool quo_request_parse_options(const struct quo_query_string *query, struct quo_parsed *parsed,
                               struct quo_problem *problem)
{
    return parse_consistency(parsed->request, query, &parsed->ask, problem) &&
           check_ttl(parsed, problem) &&
           (!quo_query_has(query, QUO_PARAMETER_SNAPSHOT) ||
            parse_snapshot_id(query, &parsed->ask, problem));
}

bool quo_request_parse_timeout(const struct quo_query_string *query, uint32_t default_ms,
                               struct quo_parsed *parsed, struct quo_problem *problem)
{
    if (!quo_ask_parse_consistency_query(query, &parsed->ask, problem))
        return false;
    if (parsed->ask.timeout_ms == 0)
        parsed->ask.timeout_ms = default_ms;
    return true;
}

bool quo_request_set_scan_consistency(struct quo_parsed *parsed, struct quo_problem *problem)
{
    char why[256];

    return quo_scan_resolve(parsed->ns, &parsed->ask, &parsed->consistency, why, sizeof why) ==
               QUO_OK ||
           QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
}

void quo_consistency_deduct_wait(struct quo_consistency *want, uint64_t waited_us)
{
    want->timeout_ms -= (uint32_t)QUO_MIN(waited_us / 1000, want->timeout_ms - QUO_TIMEOUT_MIN_MS);
    if (want->within_ms >= want->timeout_ms)
        want->within_ms = (want->timeout_ms + 1) / 2;
}

bool quo_request_resolve_expiry_and_age(struct quo_parsed *parsed, uint64_t now_ms,
                                        struct quo_problem *problem)
{
    const uint64_t expires_ms = parsed->ask.expires_ms;

    if (parsed->route == QUO_ROUTE_OPERATION && parsed->method != QUO_METHOD_OPTIONS &&
        !parsed->operation.is_blind)
        parsed->operation.is_old =
            (parsed->operation.since >> 16) + 2 * quo_ring_keyed_ms(parsed->ns->retention_s) <
            now_ms;
    if ((parsed->route == QUO_ROUTE_TIMELINE || parsed->route == QUO_ROUTE_COPY) &&
        quo_version_ms(parsed->entry.version) > now_ms + QUO_SKEW_MAX_MS)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "The time of this id is still to come: id is for entries that existed "
                        "before. Leave it out, or correct the clocks.");
    if (parsed->consistency.period.not_before_ms >= now_ms + QUO_SKEW_MAX_MS &&
        quo_method_is_write(parsed->method))
        return QUO_FAIL(
            problem, QUO_PROBLEM_TOO_EARLY,
            "not-before is %" PRIu64 " s ahead of the cluster's clock; it must be less than %u.",
            (parsed->consistency.period.not_before_ms - now_ms) / 1000, QUO_SKEW_MAX_MS / 1000);
    /* This comes after the digest was made, so a retry is the same request though the default
     * changes. A patch or an addition gets the default only if it creates the key. */
    if (writes_whole_value(parsed) && parsed->ask.ttl_ms == 0 && !parsed->ask.never_expires)
        parsed->ask.ttl_ms = parsed->write.ttl_ms = parsed->ns->ttl_s * UINT64_C(1000);
    if (expires_ms == 0)
        return true;
    const uint64_t left_ms = expires_ms > now_ms ? expires_ms - now_ms : 1;
    if (left_ms > QUO_TTL_MAX_MS)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "expires is %" PRIu64 " days from now; it must be within %" PRIu64 ".",
                        left_ms / 86400000, (uint64_t)(QUO_TTL_MAX_MS / 86400000));
    parsed->ask.ttl_ms = parsed->write.ttl_ms = left_ms;
    parsed->write.ends_ms = expires_ms;
    return true;
}

bool quo_request_check_quota(struct quo_parsed *parsed, uint64_t bytes, struct quo_problem *problem)
{
    const bool is_copy = parsed->route == QUO_ROUTE_COPY && parsed->method == QUO_METHOD_POST;
    const bool adds_data = writes_whole_value(parsed) || is_edit(parsed) || is_copy ||
                           parsed->method == QUO_METHOD_PATCH || parsed->route == QUO_ROUTE_ADD ||
                           parsed->route == QUO_ROUTE_SET_ADD;

    if (!adds_data || bytes < parsed->ns->bytes_max)
        return true;
    parsed->write.only_replays = parsed->write.has_opid;
    parsed->bytes_held = bytes;
    quo_problem_quota(problem, parsed->ns, bytes);
    return parsed->write.only_replays || is_copy;
}

static enum quo_request_type service_request_type(const struct quo_parsed *parsed)
{
    switch (parsed->method) {
    case QUO_METHOD_PUT:
        return QUO_REQUEST_PUT;
    case QUO_METHOD_DELETE:
        return QUO_REQUEST_DELETE;
    case QUO_METHOD_PATCH:
        return QUO_REQUEST_PATCH;
    case QUO_METHOD_POST:
        return parsed->route == QUO_ROUTE_ADD ? QUO_REQUEST_ADD : QUO_REQUEST_RESOLVE;
    default:
        return QUO_REQUEST_GET;
    }
}

struct quo_request quo_request_from_parsed(const struct quo_parsed *parsed, struct quo_slice body)
{
    enum quo_request_type type = service_request_type(parsed);
    struct quo_request ret = {
        .type = type,
        .ns = parsed->ns,
        .key = quo_slice(parsed->key, parsed->key_len),
        .consistency = parsed->consistency,
        .write = parsed->write,
    };

    if (type == QUO_REQUEST_PUT)
        ret.write.value = body;
    else if (type == QUO_REQUEST_PATCH)
        ret.write.value = quo_json_strip_bom(body);
    if (quo_route_is_crdt_counter(parsed->ns, parsed->route)) {
        ret.collection = QUO_COLLECTION_COUNTER;
        ret.key = quo_slice(parsed->prefix, parsed->prefix_len);
    }
    return ret;
}

static bool is_valid_header_value(struct quo_slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        if ((text.data[i] < 0x20 && text.data[i] != '\t') || text.data[i] == 0x7f)
            return false;
    }
    return true;
}

static bool parse_content_type(struct quo_parsed *ret, struct quo_problem *problem)
{
    const struct quo_http_header *type = quo_request_header(ret->request, "content-type");

    if (type == NULL)
        return true;
    if (type->value.len > QUO_CONTENT_TYPE_MAX)
        return QUO_FAIL_FOR_SIZE(problem, type->value.len, QUO_CONTENT_TYPE_MAX,
                                 QUO_PROBLEM_BAD_HEADER,
                                 "Content-Type has %zu bytes; at most %u are kept.",
                                 type->value.len, QUO_CONTENT_TYPE_MAX);
    if (!is_valid_header_value(type->value))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER, "Content-Type holds a control character.");
    if ((ret->route == QUO_ROUTE_TIMELINE || is_edit(ret)) && !quo_utf8_is_valid(type->value))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "Content-Type holds bytes that are not UTF-8, and pages of the timeline "
                        "show it as text.");
    ret->write.content_type = type->value;
    return true;
}

/* Refuses encoded and partial bodies, which could be neither returned as sent nor read as JSON. */
static bool check_content_encoding(const struct quo_http_request *request,
                                   struct quo_problem *problem)
{
    const struct quo_http_header *encoding = quo_request_header(request, "content-encoding");

    if (encoding != NULL && !quo_slice_equals_string(encoding->value, "identity"))
        return QUO_FAIL(problem, QUO_PROBLEM_ENCODING_UNSUPPORTED,
                        "Content-Encoding %s is not kept with a value.",
                        QUO_QUOTE(encoding->value));
    if (quo_request_header(request, "content-range") != NULL)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "Content-Range: a value can only be written whole.");
    return true;
}

bool quo_body_check_size(const struct quo_http_request *request, const char *what,
                         const struct quo_namespace *ns, struct quo_problem *problem)
{
    return request->body.len <= ns->value_max ||
           QUO_FAIL_FOR_SIZE(problem, request->body.len, ns->value_max, QUO_PROBLEM_VALUE_TOO_LARGE,
                             "The %s has %zu bytes; namespace %s allows at most %u.", what,
                             request->body.len, ns->name, ns->value_max);
}

bool quo_body_check_headers_and_size(struct quo_parsed *ret, struct quo_problem *problem)
{
    const bool is_value = ret->method == QUO_METHOD_PUT || ret->route == QUO_ROUTE_TIMELINE;

    if (ret->method == QUO_METHOD_DELETE)
        return true;
    return check_content_encoding(ret->request, problem) &&
           (!is_value || (parse_content_type(ret, problem) &&
                          quo_body_check_size(ret->request, "value", ret->ns, problem)));
}
