/* Parses requests for keys, counters, and the operations of keys. Pure. */
#include "proxy/change/merge_patch.h"
#include "proxy/http/common/names.h"
#include "proxy/http/common/read_json.h"
#include "proxy/http/keys/keys.h"
#include "proxy/text/json/text.h"

/* Tells a merge patch from a JSON Patch (RFC 6902), an array that may also come as
 * application/json. */
static bool is_json_object(struct quo_slice body)
{
    const struct quo_slice text = quo_json_strip_bom(body);
    size_t at = 0;

    while (at < text.len && memchr(" \t\r\n", text.data[at], 4) != NULL)
        at++;
    return at < text.len && text.data[at] == '{';
}

static bool check_merge_patch(const struct quo_parsed *parsed, struct quo_problem *problem)
{
    const struct quo_http_header *type = quo_request_header(parsed->request, "content-type");
    char why[256];
    const bool is_said = type != NULL && quo_is_media_type(type->value, QUO_PATCH_TYPE);

    if (type != NULL && !is_said && !quo_content_type_may_be_json(parsed->request))
        return QUO_FAIL(problem, QUO_PROBLEM_PATCH_TYPE_UNSUPPORTED,
                        "The Content-Type of a PATCH must be " QUO_PATCH_TYPE ", not %s.",
                        QUO_QUOTE(type->value));
    if (!quo_body_check_size(parsed->request, "patch", parsed->ns, problem))
        return false;
    switch (quo_json_check(parsed->request->body, why, sizeof why)) {
    case QUO_OK:
        if (is_said || is_json_object(parsed->request->body))
            return true;
        return QUO_FAIL(problem, QUO_PROBLEM_PATCH_TYPE_UNSUPPORTED,
                        "The patch is not a JSON object, and would replace the whole value. If you "
                        "intend that, send Content-Type: " QUO_PATCH_TYPE ", or use PUT.");
    case QUO_NO_MEMORY:
        return QUO_FAIL_FOR_MEMORY(problem);
    default:
        return quo_json_check_unicode(parsed->request->body, "patch", problem) &&
               QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY, "The patch is not JSON: %s", why);
    }
}

static bool check_body(struct quo_parsed *ret, struct quo_problem *problem)
{
    if (!quo_body_check_headers_and_size(ret, problem))
        return false;
    if (ret->method == QUO_METHOD_PATCH)
        return check_merge_patch(ret, problem);
    return ret->method != QUO_METHOD_POST ||
           (quo_json_check_type_and_size(ret->request, ":add", QUO_COUNTER_BODY_MAX, problem) &&
            quo_counter_body_parse(ret->request->body, &ret->write, problem));
}

/* Returns the level that is named, or the namespace's default; 0 if only numbers are given. */
static int requested_consistency_level(const struct quo_parsed *parsed, bool is_write)
{
    const struct quo_ask *ask = &parsed->ask;

    if (ask->has_level)
        return (int)ask->level;
    if (is_write ? ask->w >= 0 || ask->dw >= 0 : ask->r >= 0)
        return 0;
    return (int)(is_write ? parsed->ns->write_level : parsed->ns->read_level);
}

/* `decided` means that the request makes sense only by consensus or as a strong read, so a weaker
 * default level is raised. A write at level session is raised too, since stronger is always
 * allowed. */
static bool resolve_consistency(struct quo_parsed *parsed, bool decided,
                                struct quo_problem *problem)
{
    bool is_write = quo_method_is_write(parsed->method);
    int level = requested_consistency_level(parsed, is_write);
    bool is_raised = decided && is_write && level == QUO_LEVEL_SESSION;
    struct quo_ask ask = parsed->ask;
    char why[256];

    if (is_raised || (decided && !ask.has_level && level != 0)) {
        int least = is_write ? QUO_LEVEL_QUORUM : QUO_LEVEL_STRONG;

        ask.has_level = true;
        ask.level = level >= least ? (enum quo_level)level : QUO_LEVEL_STRONG;
    }
    if (quo_consistency_resolve(parsed->ns, &ask, is_write, &parsed->consistency, why,
                                sizeof why) == QUO_OK) {
        if (is_raised)
            parsed->consistency.level = QUO_LEVEL_SESSION;
        return true;
    }
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
}

static bool parse_idempotency_key(struct quo_parsed *ret, struct quo_problem *problem)
{
    ret->write.has_opid = quo_request_header(ret->request, "idempotency-key") != NULL;
    return !ret->write.has_opid || quo_idempotency_parse(ret->request, &ret->write.opid, problem);
}

static bool check_ns_kind_and_consistency(struct quo_parsed *parsed, struct quo_problem *problem)
{
    return quo_kinds_check_write(parsed, problem) &&
           resolve_consistency(
               parsed, quo_kinds_write_needs_consensus(parsed) || parsed->ns->kind == QUO_KIND_CAS,
               problem) &&
           quo_kinds_check_consistency(parsed, problem);
}

static bool parse_write_request(struct quo_parsed *ret, struct quo_problem *problem)
{
    bool has_slots = quo_route_is_crdt_counter(ret->ns, ret->route);

    if (!quo_conditions_parse(ret->request, &ret->write, &ret->has_weak_tag, problem) ||
        !parse_idempotency_key(ret, problem))
        return false;
    if (has_slots ? !quo_counter_check_crdt_request(ret, problem)
                  : !check_ns_kind_and_consistency(ret, problem))
        return false;
    if (!quo_kinds_check_level_fallback(ret, problem))
        return false;
    if (!check_body(ret, problem) || (has_slots && !quo_counter_check_crdt_body(ret, problem)))
        return false;
    ret->prefers_representation = quo_prefers_representation(ret->request);
    if (ret->write.has_opid)
        ret->write.digest = quo_idempotency_digest(ret, ret->request->body);
    return true;
}

static bool parse_operation_id(struct quo_slice id, struct quo_parsed *ret,
                               struct quo_problem *problem)
{
    QUO_INVARIANT(quo_operation_id_parse(id, &ret->operation)); /* The route has checked it. */
    if (ret->write.by != 0 && !quo_opid_is_atomic(&ret->operation.opid))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "This write is not an atomic batch, and only their outcome can be stated. "
                        "Leave out as.");
    if (!quo_kinds_check_operation_id(ret, problem) || !resolve_consistency(ret, true, problem))
        return false;
    if (!ret->consistency.strong || ret->consistency.fallback != 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY,
                        "What became of a write can be read only at levels strong and all.");
    ret->write.has_opid = true;
    ret->write.opid = ret->operation.opid;
    ret->write.since = ret->operation.since;
    return true;
}

static bool is_value_read(const struct quo_parsed *parsed)
{
    return (parsed->route == QUO_ROUTE_KEY || parsed->route == QUO_ROUTE_COUNTER) &&
           !quo_method_is_write(parsed->method);
}

/* Parses `as`, the outcome to assume for an atomic batch if the real one is no longer known. */
static bool parse_assumed_outcome(const struct quo_query_string *query, struct quo_parsed *ret,
                                  struct quo_problem *problem)
{
    if (!quo_query_has(query, QUO_PARAMETER_AS))
        return true;
    const struct quo_slice value = query->values[QUO_PARAMETER_AS];
    if (quo_slice_equals_string(value, "applied"))
        ret->write.by = 1;
    else if (quo_slice_equals_string(value, "not-applied"))
        ret->write.by = -1;
    else
        return quo_query_refuse_value(query, QUO_PARAMETER_AS,
                                      "applied or not-applied was expected", problem);
    return true;
}

/* Splits the query, and parses the parameters other than consistency: `as`, `wait` and `numbers`.
 */
static bool parse_query(struct quo_slice text, struct quo_parsed *ret,
                        struct quo_query_string *ret_query, struct quo_problem *problem)
{
    const uint64_t numbers = ret->route == QUO_ROUTE_KEY ? 0 : QUO_PARAMETER_BIT(NUMBERS);
    const uint64_t when =
        is_value_read(ret) ? QUO_PARAMETER_BIT(WAIT) | QUO_PARAMETER_BIT(SNAPSHOT) : 0;
    const uint64_t as = ret->route == QUO_ROUTE_RESOLVE ? QUO_PARAMETER_BIT(AS) : 0;
    const uint64_t period =
        quo_method_is_write(ret->method) && as == 0 ? QUO_PARAMETERS_OF_PERIOD : 0;

    if (!quo_query_parse(text, QUO_PARAMETERS_OF_ASK | numbers | when | as | period, ret_query,
                         problem) ||
        !parse_assumed_outcome(ret_query, ret, problem))
        return false;
    if (quo_query_has(ret_query, QUO_PARAMETER_WAIT) &&
        !quo_ask_parse_long_poll_wait(ret_query, &ret->wait_ms, problem))
        return false;
    return quo_request_parse_numbers(ret_query, ret, problem);
}

static bool check_read(struct quo_parsed *ret, bool is_counter, struct quo_problem *problem)
{
    if (is_counter && !quo_kinds_check_counter_support(ret, problem))
        return false;
    return quo_route_is_crdt_counter(ret->ns, ret->route)
               ? quo_counter_check_crdt_request(ret, problem)
               : resolve_consistency(ret, false, problem);
}

bool quo_key_parse_request(struct quo_parsed *ret, struct quo_problem *problem)
{
    struct quo_query_string query;

    if (!quo_request_find_namespace(ret, problem) || !quo_request_parse_key(ret, problem) ||
        !parse_query(ret->target.query, ret, &query, problem) ||
        !quo_request_parse_options(&query, ret, problem))
        return false;
    ret->write.ttl_ms = ret->ask.ttl_ms;
    if (ret->route == QUO_ROUTE_OPERATION || ret->route == QUO_ROUTE_RESOLVE)
        return parse_operation_id(ret->target.captures[2], ret, problem);
    if (quo_method_is_write(ret->method))
        return parse_write_request(ret, problem);
    return check_read(ret, ret->route == QUO_ROUTE_COUNTER, problem);
}

static bool parse_values(const struct quo_query_string *query, struct quo_parsed *ret,
                         struct quo_problem *problem)
{
    ret->wants_bytes = quo_query_has(query, QUO_PARAMETER_VALUES);
    return !ret->wants_bytes ||
           quo_slice_equals_string(query->values[QUO_PARAMETER_VALUES], "bytes") ||
           quo_query_refuse_value(query, QUO_PARAMETER_VALUES, "bytes was expected", problem);
}

bool quo_many_parse_request(struct quo_parsed *ret, struct quo_problem *problem)
{
    const bool is_counter = ret->route == QUO_ROUTE_MANY_COUNTERS;
    const uint64_t allowed = QUO_PARAMETERS_OF_ASK | QUO_PARAMETER_BIT(SNAPSHOT) |
                             (is_counter ? QUO_PARAMETER_BIT(NUMBERS) : QUO_PARAMETER_BIT(VALUES));
    struct quo_query_string query;

    /* The request is a POST only because the names need a body. Its receipt and problems are a
     * read's. */
    ret->method = QUO_METHOD_GET;
    return quo_request_find_namespace(ret, problem) &&
           quo_query_parse(ret->target.query, allowed, &query, problem) &&
           quo_request_parse_numbers(&query, ret, problem) && parse_values(&query, ret, problem) &&
           quo_request_parse_options(&query, ret, problem) &&
           check_read(ret, is_counter, problem) && quo_request_check_names(ret, problem);
}
