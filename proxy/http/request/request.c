#include "proxy/http/request/request.h"

#include <inttypes.h>

#include "proxy/http/request/ask.h"
#include "proxy/http/request/body/body.h"
#include "proxy/http/request/cluster_request.h"
#include "proxy/http/request/collection_request.h"
#include "proxy/http/request/counter.h"
#include "proxy/http/request/cross_site.h"
#include "proxy/http/request/idempotency.h"
#include "proxy/http/request/kinds.h"
#include "proxy/http/request/method_advice.h"
#include "proxy/http/request/preferences.h"
#include "proxy/http/request/request_parts.h"
#include "proxy/text/json/text.h"
#include "proxy/text/percent.h"

static bool check_headers_size(const struct quo_http_request *request, struct quo_problem *problem)
{
    size_t total = 0;

    for (size_t i = 0; i < request->header_count; i++)
        total += request->headers[i].name.len + request->headers[i].value.len;
    if (total <= QUO_HTTP_HEADERS_MAX)
        return true;
    quo_problem_set(problem, QUO_PROBLEM_HEADERS_TOO_LARGE,
                    "The header fields hold %zu bytes; at most %u are allowed.", total,
                    QUO_HTTP_HEADERS_MAX);
    problem->limit = QUO_HTTP_HEADERS_MAX;
    problem->actual = (int64_t)total;
    return false;
}

bool quo_request_find_namespace(struct quo_slice name, const struct quo_map *map,
                                struct quo_wish *ret, struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX];

    ret->ns = quo_map_namespace(map, name);
    ret->ns_name = name;
    if (ret->ns != NULL)
        return true;
    quo_problem_set(problem, QUO_PROBLEM_NAMESPACE_NOT_FOUND, "There is no namespace %s.",
                    quo_problem_quote(name, quoted));
    return false;
}

bool quo_request_parse_key(struct quo_slice text, struct quo_wish *ret, struct quo_problem *problem)
{
    const uint8_t *slash = text.len > 0 ? memchr(text.data, '/', text.len) : NULL;
    size_t at = 0;

    if (slash != NULL) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_KEY,
                        "There is a '/' at offset %zu of the key; write it as %%2F.",
                        (size_t)(slash - text.data));
        return false;
    }
    switch (quo_percent_decode(text, ret->key, sizeof ret->key, &ret->key_len, &at)) {
    case QUO_OK:
        break;
    case QUO_MALFORMED:
        quo_problem_set(problem, QUO_PROBLEM_BAD_KEY,
                        "The percent-escape at offset %zu of the key is broken; "
                        "two hexadecimal digits must follow the '%%'.",
                        at);
        return false;
    default:
        quo_problem_set(problem, QUO_PROBLEM_KEY_TOO_LONG,
                        "The key has %zu bytes; at most %u are allowed.", ret->key_len,
                        QUO_KEY_MAX);
        problem->limit = QUO_KEY_MAX;
        problem->actual = (int64_t)ret->key_len;
        return false;
    }
    if (ret->key_len == 0) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_KEY, "The key is empty.");
        return false;
    }
    return true;
}

bool quo_request_parse_ask(const struct quo_http_request *request,
                           const struct quo_query_string *query, struct quo_ask *ret,
                           struct quo_problem *problem)
{
    const struct quo_http_header *header = quo_request_header(request, "consistency");
    struct quo_ask from_header;

    if (!quo_ask_of_query(query, ret, problem))
        return false;
    if (header == NULL)
        return true;
    if (quo_request_header_count(request, "consistency") > 1) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_HEADER, "Consistency is given twice.");
        return false;
    }
    if (!quo_ask_parse_header(header->value, &from_header, problem))
        return false;
    if (!quo_ask_is_nothing(ret) && !quo_ask_equal(ret, &from_header)) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_CONSISTENCY,
                        "The Consistency header and the query string say different things; "
                        "use one of them.");
        return false;
    }
    from_header.ttl_ms = ret->ttl_ms;
    from_header.expires_ms = ret->expires_ms;
    *ret = from_header;
    return true;
}

/* The level that is asked for: by name, or as nothing else is said. 0: numbers ask for another one.
 */
static int asked_level(const struct quo_wish *wish, bool is_write)
{
    const struct quo_ask *ask = &wish->ask;

    if (ask->has_level)
        return (int)ask->level;
    if (is_write ? ask->w >= 0 || ask->dw >= 0 : ask->r >= 0)
        return 0;
    return (int)(is_write ? wish->ns->write_level : wish->ns->read_level);
}

/* `decided`: the request makes sense by consensus, or as a strong read, only; it is so unless it
 * says something else. A write of a session is always allowed to be more. */
static bool resolve_consistency(struct quo_wish *wish, bool decided, struct quo_problem *problem)
{
    bool is_write = quo_method_is_write(wish->method);
    int level = asked_level(wish, is_write);
    bool is_raised = decided && is_write && level == QUO_LEVEL_SESSION;
    struct quo_ask ask = wish->ask;
    char why[256];

    if (is_raised || (decided && !ask.has_level && level != 0)) {
        int least = is_write ? QUO_LEVEL_QUORUM : QUO_LEVEL_STRONG;

        ask.has_level = true;
        ask.level = level >= least ? (enum quo_level)level : QUO_LEVEL_STRONG;
    }
    if (quo_consistency_resolve(wish->ns, &ask, is_write, &wish->consistency, why, sizeof why) ==
        QUO_OK) {
        if (is_raised)
            wish->consistency.level = QUO_LEVEL_SESSION;
        return true;
    }
    quo_problem_set(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
    return false;
}

static bool parse_idempotency(const struct quo_http_request *request, struct quo_wish *ret,
                              struct quo_problem *problem)
{
    ret->write.has_opid = quo_request_header(request, "idempotency-key") != NULL;
    return !ret->write.has_opid || quo_idempotency_parse(request, &ret->write.opid, problem);
}

static bool check_write(struct quo_wish *wish, struct quo_problem *problem)
{
    return quo_kinds_check_write(wish, problem) &&
           resolve_consistency(
               wish, quo_kinds_needs_consensus(wish) || wish->ns->kind == QUO_KIND_CAS, problem) &&
           quo_kinds_check_consistency(wish, problem);
}

static bool parse_write(const struct quo_http_request *request, struct quo_wish *ret,
                        struct quo_problem *problem)
{
    bool has_slots = quo_counter_has_slots(ret->ns, ret->route);

    if (!quo_conditions_parse(request, &ret->write, &ret->has_weak_tag, problem) ||
        !parse_idempotency(request, ret, problem))
        return false;
    if (has_slots ? !quo_counter_check(ret, problem) : !check_write(ret, problem))
        return false;
    if (!quo_kinds_check_fallback(ret, problem))
        return false;
    if (!quo_body_check(request, ret, problem) ||
        (has_slots && !quo_counter_check_body(ret, problem)))
        return false;
    ret->prefers_representation = quo_prefers_representation(request);
    if (ret->write.has_opid)
        ret->write.digest = quo_idempotency_digest(ret, request->body);
    return true;
}

static bool parse_operation(struct quo_slice id, struct quo_wish *ret, struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX];

    if (!quo_operation_id_parse(id, &ret->operation)) {
        quo_problem_set(problem, QUO_PROBLEM_NOT_FOUND,
                        "%s is not the id of a write, which has 48 digits 0-9a-f, or a v and 32.",
                        quo_problem_quote(id, quoted));
        return false;
    }
    if (ret->write.by != 0 && !quo_opid_is_atomic(&ret->operation.opid)) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY,
                        "This write is no atomic batch: only of these can be said what they came "
                        "to. Leave out as.");
        return false;
    }
    if (!quo_kinds_check_operation(ret, problem) || !resolve_consistency(ret, true, problem))
        return false;
    if (!ret->consistency.strong || ret->consistency.fallback != 0) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_CONSISTENCY,
                        "What became of a write can be read only at levels strong and all.");
        return false;
    }
    ret->write.has_opid = true;
    ret->write.opid = ret->operation.opid;
    ret->write.since = ret->operation.since;
    return true;
}

bool quo_request_check_ttl(const struct quo_wish *wish, struct quo_problem *problem)
{
    bool is_value = wish->route == QUO_ROUTE_KEY &&
                    (wish->method == QUO_METHOD_PUT || wish->method == QUO_METHOD_PATCH);
    bool is_entry = wish->route == QUO_ROUTE_TIMELINE && wish->method == QUO_METHOD_POST;

    if (wish->ask.ttl_ms != 0 && wish->ask.expires_ms != 0) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY,
                        "ttl and expires both say when the value ends: leave one of them out.");
        return false;
    }
    if ((wish->ask.ttl_ms == 0 && wish->ask.expires_ms == 0) || is_value || is_entry)
        return true;
    quo_problem_set(
        problem, QUO_PROBLEM_BAD_QUERY,
        "%s is only for requests that write a value: PUT, PATCH, and appending to a timeline.",
        wish->ask.ttl_ms != 0 ? "A ttl" : "expires");
    return false;
}

bool quo_request_date(struct quo_wish *wish, uint64_t now_ms, struct quo_problem *problem)
{
    const uint64_t expires_ms = wish->ask.expires_ms;

    if (wish->route == QUO_ROUTE_OPERATION && wish->method != QUO_METHOD_OPTIONS &&
        !wish->operation.is_blind)
        wish->operation.is_old =
            (wish->operation.since >> 16) + 2 * quo_ring_keyed_ms(wish->ns->retention_s) < now_ms;
    if (expires_ms == 0)
        return true;
    const uint64_t left_ms = expires_ms > now_ms ? expires_ms - now_ms : 1;
    if (left_ms > QUO_TTL_MAX_MS) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY,
                        "expires is %" PRIu64 " days from now; it must be within %" PRIu64 ".",
                        left_ms / 86400000, (uint64_t)(QUO_TTL_MAX_MS / 86400000));
        return false;
    }
    wish->ask.ttl_ms = wish->write.ttl_ms = left_ms;
    wish->write.ends_ms = expires_ms;
    return true;
}

/* Whether there is something whose change can be waited for. */
static bool may_wait(const struct quo_wish *wish)
{
    return (wish->route == QUO_ROUTE_KEY || wish->route == QUO_ROUTE_COUNTER) &&
           !quo_method_is_write(wish->method);
}

/* What to take for true of an atomic batch, should nobody know what became of it. */
static bool parse_as(const struct quo_query_string *query, struct quo_wish *ret,
                     struct quo_problem *problem)
{
    if (!quo_query_has(query, QUO_PARAMETER_AS))
        return true;
    const struct quo_slice value = query->values[QUO_PARAMETER_AS];
    if (quo_slice_equal(value, quo_slice_of("applied")))
        ret->write.by = 1;
    else if (quo_slice_equal(value, quo_slice_of("not-applied")))
        ret->write.by = -1;
    else
        return quo_query_refuse(QUO_PARAMETER_AS, value, "applied or not-applied was expected",
                                problem);
    return true;
}

/* How numbers are to be shown and for how long to wait, besides what is said of consistency. */
static bool parse_query(struct quo_slice text, struct quo_wish *ret,
                        struct quo_query_string *ret_query, struct quo_problem *problem)
{
    const unsigned numbers = ret->route == QUO_ROUTE_KEY ? 0 : QUO_PARAMETER_BIT(NUMBERS);
    const unsigned wait = may_wait(ret) ? QUO_PARAMETER_BIT(WAIT) : 0;
    const unsigned as = ret->route == QUO_ROUTE_RESOLVE ? QUO_PARAMETER_BIT(AS) : 0;

    if (!quo_query_parse(text, QUO_PARAMETERS_OF_ASK | numbers | wait | as, ret_query, problem) ||
        !parse_as(ret_query, ret, problem))
        return false;
    if (quo_query_has(ret_query, QUO_PARAMETER_WAIT) &&
        !quo_ask_wait_of_query(ret_query, &ret->wait_ms, problem))
        return false;
    if (!quo_query_has(ret_query, QUO_PARAMETER_NUMBERS))
        return true;
    const struct quo_slice value = ret_query->values[QUO_PARAMETER_NUMBERS];
    ret->numbers_are_text = quo_slice_equal(value, quo_slice_of("text"));
    return ret->numbers_are_text ||
           quo_query_refuse(QUO_PARAMETER_NUMBERS, value, "text was expected", problem);
}

static bool parse_data(const struct quo_http_request *request, const struct quo_map *map,
                       const struct quo_target *target, struct quo_wish *ret,
                       struct quo_problem *problem)
{
    struct quo_query_string query;

    if (!quo_request_find_namespace(target->captures[0], map, ret, problem) ||
        !quo_request_parse_key(target->captures[1], ret, problem) ||
        !parse_query(target->query, ret, &query, problem) ||
        !quo_request_parse_ask(request, &query, &ret->ask, problem) ||
        !quo_request_check_ttl(ret, problem))
        return false;
    ret->write.ttl_ms = ret->ask.ttl_ms;
    if (ret->route == QUO_ROUTE_OPERATION || ret->route == QUO_ROUTE_RESOLVE)
        return parse_operation(target->captures[2], ret, problem);
    if (quo_method_is_write(ret->method))
        return parse_write(request, ret, problem);
    if (ret->route == QUO_ROUTE_COUNTER && !quo_kinds_check_counter(ret, problem))
        return false;
    return quo_counter_has_slots(ret->ns, ret->route) ? quo_counter_check(ret, problem)
                                                      : resolve_consistency(ret, false, problem);
}

/* Of each replica for itself there is no level. */
static bool parse_replicas(const struct quo_map *map, const struct quo_target *target,
                           struct quo_wish *ret, struct quo_problem *problem)
{
    struct quo_query_string query;

    if (!quo_request_find_namespace(target->captures[0], map, ret, problem) ||
        !quo_request_parse_key(target->captures[1], ret, problem) ||
        !quo_query_parse(target->query, QUO_PARAMETER_BIT(TIMEOUT), &query, problem) ||
        !quo_ask_of_query(&query, &ret->ask, problem))
        return false;
    if (ret->ask.timeout_ms == 0)
        ret->ask.timeout_ms = ret->ns->timeout_ms;
    return true;
}

static bool parse_ready(struct quo_slice text, struct quo_wish *ret, struct quo_problem *problem)
{
    struct quo_query_string query;

    if (!quo_query_parse_one(text, QUO_PARAMETER_QUORUM, &query, problem))
        return false;
    if (!quo_query_has(&query, QUO_PARAMETER_QUORUM))
        return true;
    const struct quo_slice value = query.values[QUO_PARAMETER_QUORUM];
    ret->needs_quorum = quo_slice_equal(value, quo_slice_of("1"));
    return ret->needs_quorum || quo_slice_equal(value, quo_slice_of("0")) ||
           quo_query_refuse(QUO_PARAMETER_QUORUM, value, "1 or 0 was expected", problem);
}

/* For routes that have no parameters. */
static bool check_no_query(const struct quo_target *target, struct quo_problem *problem)
{
    struct quo_query_string query;

    return !quo_route_reads_query(target->route) ||
           quo_query_parse(target->query, 0, &query, problem);
}

/* What is said of all lines together. */
static bool parse_batch(struct quo_slice text, struct quo_wish *ret, struct quo_problem *problem)
{
    const unsigned allowed = QUO_PARAMETER_BIT(ATOMIC) | QUO_PARAMETER_BIT(TIMEOUT);
    struct quo_query_string query;

    if (!quo_query_parse(text, allowed, &query, problem)) {
        quo_problem_set(
            problem, QUO_PROBLEM_BAD_QUERY,
            "A batch has the query parameter atomic and, with atomic=1, timeout. If you "
            "mean others, say them in its lines.");
        return false;
    }
    if (quo_query_has(&query, QUO_PARAMETER_ATOMIC)) {
        const struct quo_slice value = query.values[QUO_PARAMETER_ATOMIC];
        ret->is_atomic = quo_slice_equal(value, quo_slice_of("1"));
        if (!ret->is_atomic && !quo_slice_equal(value, quo_slice_of("0")))
            return quo_query_refuse(QUO_PARAMETER_ATOMIC, value, "1 or 0 was expected", problem);
    }
    if (ret->is_atomic || !quo_query_has(&query, QUO_PARAMETER_TIMEOUT))
        return quo_ask_of_query(&query, &ret->ask, problem);
    quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY,
                    "Only an atomic batch has a timeout; say it in the lines of others.");
    return false;
}

/* Only browsers name this type; others take anything, or nothing in particular. */
static bool accepts_pages(const struct quo_http_request *request)
{
    static const char type[] = "text/html";
    const struct quo_http_header *accept = quo_request_header(request, "accept");

    return accept != NULL &&
           memmem(accept->value.data, accept->value.len, type, sizeof type - 1) != NULL;
}

static bool reject_path(struct quo_slice path, struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX];

    quo_problem_set(problem, QUO_PROBLEM_NOT_FOUND, "There is nothing at %s.",
                    quo_problem_quote(path, quoted));
    return false;
}

static bool reject_method(const struct quo_http_request *request, const struct quo_wish *wish,
                          struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX], list[QUO_ALLOW_MAX];

    quo_methods_format(wish->allowed, list);
    quo_problem_set(problem, QUO_PROBLEM_METHOD_NOT_ALLOWED, "%s is not one of %s.%s",
                    quo_problem_quote(request->method, quoted), list,
                    quo_method_advice(wish->route, wish->method));
    return false;
}

bool quo_request_parse(const struct quo_http_request *request, const struct quo_map *map,
                       struct quo_wish *ret, struct quo_problem *problem)
{
    struct quo_target target = quo_route_find(request->target);

    /* All but the key, which is large and knows its length. */
    memset(ret, 0, offsetof(struct quo_wish, key));
    ret->method = quo_method_parse(request->method);
    ret->route = target.route;
    ret->allowed = quo_route_methods(ret->route) | QUO_METHOD_OPTIONS;
    if (!check_headers_size(request, problem))
        return false;
    if (ret->method == QUO_METHOD_OPTIONS && quo_slice_equal(target.path, quo_slice_of("*"))) {
        ret->allowed = QUO_METHOD_OTHER - 1;
        return true;
    }
    if (ret->route == QUO_ROUTE_NONE)
        return reject_path(target.path, problem);
    if ((ret->allowed & ret->method) == 0)
        return reject_method(request, ret, problem);
    if (ret->method == QUO_METHOD_OPTIONS)
        return true;
    if (quo_method_is_write(ret->method) && !quo_cross_site_check(request, problem))
        return false;
    if (quo_route_is_data(ret->route))
        return parse_data(request, map, &target, ret, problem);
    if (ret->route == QUO_ROUTE_REPLICAS)
        return parse_replicas(map, &target, ret, problem);
    if (quo_route_is_listing(ret->route))
        return quo_request_parse_list(request, map, &target, ret, problem);
    if (quo_route_is_collection(ret->route))
        return quo_collection_request_parse(request, map, &target, ret, problem);
    if (quo_route_is_cluster(ret->route))
        return quo_cluster_parse(target.query, map, ret, problem);
    if (ret->route == QUO_ROUTE_READY)
        return parse_ready(target.query, ret, problem);
    if (ret->route == QUO_ROUTE_BATCH)
        return parse_batch(target.query, ret, problem);
    ret->wants_page = ret->route == QUO_ROUTE_INDEX && accepts_pages(request);
    ret->slug = target.captures[0];
    return check_no_query(&target, problem);
}

static enum quo_request_type submission_type(const struct quo_wish *wish)
{
    switch (wish->method) {
    case QUO_METHOD_PUT:
        return QUO_REQUEST_PUT;
    case QUO_METHOD_DELETE:
        return QUO_REQUEST_DELETE;
    case QUO_METHOD_PATCH:
        return QUO_REQUEST_PATCH;
    case QUO_METHOD_POST:
        return wish->route == QUO_ROUTE_ADD ? QUO_REQUEST_ADD : QUO_REQUEST_RESOLVE;
    default:
        return QUO_REQUEST_GET;
    }
}

struct quo_request quo_wish_submission(const struct quo_wish *wish, struct quo_slice body)
{
    enum quo_request_type type = submission_type(wish);
    struct quo_request ret = {
        .type = type,
        .ns = wish->ns,
        .key = quo_slice(wish->key, wish->key_len),
        .consistency = wish->consistency,
        .write = wish->write,
    };

    if (type == QUO_REQUEST_PUT)
        ret.write.value = body;
    else if (type == QUO_REQUEST_PATCH)
        ret.write.value = quo_json_text(body);
    if (quo_counter_has_slots(wish->ns, wish->route)) {
        ret.collection = QUO_COLLECTION_COUNTER;
        ret.key = quo_slice(wish->prefix, wish->prefix_len);
    }
    return ret;
}

bool quo_request_id_usable(struct quo_slice id)
{
    return quo_is_token(id, QUO_REQUEST_ID_MAX);
}
