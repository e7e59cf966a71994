#include "proxy/http/request/collection_request.h"

#include "proxy/coordinator/scan.h"
#include "proxy/http/request/ask.h"
#include "proxy/http/request/body/body.h"
#include "proxy/http/request/idempotency.h"
#include "proxy/http/request/kinds.h"
#include "proxy/http/request/paging.h"
#include "proxy/http/request/request_parts.h"
#include "proxy/text/percent.h"

enum quo_collection quo_route_collection(enum quo_route route)
{
    const bool is_timeline =
        route == QUO_ROUTE_TIMELINE || route == QUO_ROUTE_ENTRY || route == QUO_ROUTE_TIMELINES;

    return is_timeline ? QUO_COLLECTION_TIMELINE : QUO_COLLECTION_SET;
}

bool quo_collection_check_kind(const struct quo_wish *wish, struct quo_problem *problem)
{
    const struct quo_namespace *ns = wish->ns;
    const bool is_timeline = quo_route_collection(wish->route) == QUO_COLLECTION_TIMELINE;

    if (ns->kind == QUO_KIND_CRDT)
        return true;
    quo_problem_set(problem, QUO_PROBLEM_KIND_MISMATCH,
                    "Namespace %s is of kind %s; %s are there in kind crdt only.", ns->name,
                    quo_kind_name(ns->kind), is_timeline ? "timelines" : "sets");
    return false;
}

static bool check_name(const struct quo_wish *wish, struct quo_problem *problem)
{
    if (wish->key_len <= QUO_COLLECTION_NAME_MAX)
        return true;
    quo_problem_set(problem, QUO_PROBLEM_KEY_TOO_LONG,
                    "The name has %zu bytes; of a timeline or set at most %u are allowed.",
                    wish->key_len, QUO_COLLECTION_NAME_MAX);
    problem->limit = QUO_COLLECTION_NAME_MAX;
    problem->actual = (int64_t)wish->key_len;
    return false;
}

static bool parse_entry(struct quo_slice text, struct quo_wish *ret, struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX];

    if (quo_entry_id_parse(text, &ret->entry))
        return true;
    quo_problem_set(problem, QUO_PROBLEM_NOT_FOUND,
                    "%s is not the id of an entry, which has 32 or 64 digits 0-9a-f.",
                    quo_problem_quote(text, quoted));
    return false;
}

static bool parse_element(struct quo_slice text, struct quo_wish *ret, struct quo_problem *problem)
{
    size_t at = 0;
    const enum quo_status status =
        quo_percent_decode(text, ret->element, sizeof ret->element, &ret->element_len, &at);

    if (status == QUO_OK && ret->element_len > 0)
        return true;
    if (status == QUO_TOO_LARGE) {
        quo_problem_set(problem, QUO_PROBLEM_KEY_TOO_LONG,
                        "The element has %zu bytes; at most %u are allowed.", ret->element_len,
                        QUO_ELEMENT_MAX);
        problem->limit = QUO_ELEMENT_MAX;
        problem->actual = (int64_t)ret->element_len;
    } else if (status == QUO_OK) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_KEY, "The element is empty.");
    } else {
        quo_problem_set(problem, QUO_PROBLEM_BAD_KEY,
                        "The percent-escape at offset %zu of the element is broken.", at);
    }
    return false;
}

/* Where a page starts, and of how many it is. */
static bool parse_page(const struct quo_query_string *query, struct quo_wish *ret,
                       struct quo_problem *problem)
{
    const struct quo_slice name = quo_slice(ret->key, ret->key_len);
    struct quo_entry_id id;
    struct quo_paging paging;

    if (!quo_paging_of_query(query, &paging, problem) ||
        !quo_paging_values(query, &ret->wants_values, &ret->wants_bytes, problem))
        return false;
    if (quo_query_has(query, QUO_PARAMETER_VALUES) && !ret->wants_values)
        return quo_query_refuse(QUO_PARAMETER_VALUES, query->values[QUO_PARAMETER_VALUES],
                                "entries are shown with their values, so 1 or bytes was expected",
                                problem);
    ret->limit = paging.limit;
    if (paging.before.len > 0) {
        if (!quo_entry_id_parse(paging.before, &id))
            return quo_query_refuse(QUO_PARAMETER_BEFORE, paging.before,
                                    "the id of an entry was expected", problem);
        ret->before = id.version;
    }
    return paging.cursor.len == 0 ||
           quo_set_cursor_parse(paging.cursor, ret->ns->id, name, ret->after, &ret->after_len) ||
           quo_query_refuse(QUO_PARAMETER_CURSOR, paging.cursor,
                            "a cursor from a page of this set was expected", problem);
}

static unsigned parameters_of(enum quo_route route)
{
    const unsigned of_all = QUO_PARAMETERS_OF_ASK | QUO_PARAMETER_BIT(WAIT);

    switch (route) {
    case QUO_ROUTE_TIMELINE:
        return of_all | QUO_PARAMETER_BIT(LIMIT) | QUO_PARAMETER_BIT(BEFORE) |
               QUO_PARAMETER_BIT(VALUES);
    case QUO_ROUTE_SET:
        return of_all | QUO_PARAMETER_BIT(LIMIT) | QUO_PARAMETER_BIT(CURSOR);
    default:
        return of_all;
    }
}

static bool parse_wait(const struct quo_query_string *query, struct quo_wish *ret,
                       struct quo_problem *problem)
{
    if (!quo_query_has(query, QUO_PARAMETER_WAIT))
        return true;
    if (ret->route == QUO_ROUTE_ENTRY) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY,
                        "An entry never changes, so there is nothing to wait for: use wait with "
                        "its timeline, which answers when entries are added or removed.");
        return false;
    }
    return quo_ask_wait_of_query(query, &ret->wait_ms, problem);
}

static bool parse_read(const struct quo_http_request *request, const struct quo_target *target,
                       struct quo_wish *ret, struct quo_problem *problem)
{
    struct quo_query_string query;
    char why[256];

    if (!quo_query_parse(target->query, parameters_of(ret->route), &query, problem) ||
        !parse_page(&query, ret, problem) || !parse_wait(&query, ret, problem) ||
        !quo_request_parse_ask(request, &query, &ret->ask, problem) ||
        !quo_request_check_ttl(ret, problem))
        return false;
    if (quo_scan_resolve(ret->ns, &ret->ask, &ret->consistency, why, sizeof why) == QUO_OK)
        return true;
    quo_problem_set(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
    return false;
}

/* Entries and elements are there or not; a write cannot ask for more. */
static bool check_conditions(const struct quo_http_request *request, struct quo_wish *ret,
                             struct quo_problem *problem)
{
    const bool may_be_keyed = ret->route == QUO_ROUTE_TIMELINE;

    if (!quo_conditions_parse(request, &ret->write, &ret->has_weak_tag, problem))
        return false;
    if (ret->write.condition != QUO_CONDITION_NONE) {
        quo_problem_set(problem, QUO_PROBLEM_KIND_MISMATCH,
                        "The write has a condition, but writes to timelines and sets do not read "
                        "the existing data.");
        return false;
    }
    ret->write.has_opid = quo_request_header(request, "idempotency-key") != NULL;
    if (!ret->write.has_opid || may_be_keyed)
        return !ret->write.has_opid || quo_idempotency_parse(request, &ret->write.opid, problem);
    quo_problem_set(problem, QUO_PROBLEM_KIND_MISMATCH,
                    "The write has an Idempotency-Key, but writes to sets take none: to repeat "
                    "one, send it again without.");
    return false;
}

static bool parse_write(const struct quo_http_request *request, const struct quo_target *target,
                        struct quo_wish *ret, struct quo_problem *problem)
{
    struct quo_query_string query;
    char why[256];

    if (!quo_query_parse(target->query, QUO_PARAMETERS_OF_ASK, &query, problem) ||
        !quo_request_parse_ask(request, &query, &ret->ask, problem) ||
        !quo_request_check_ttl(ret, problem) || !check_conditions(request, ret, problem) ||
        !quo_body_check(request, ret, problem))
        return false;
    if (ret->write.has_opid)
        ret->write.digest = quo_idempotency_digest(ret, request->body);
    if (quo_consistency_resolve(ret->ns, &ret->ask, true, &ret->consistency, why, sizeof why) ==
        QUO_OK)
        return quo_kinds_check_fallback(ret, problem);
    quo_problem_set(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
    return false;
}

bool quo_collection_request_parse(const struct quo_http_request *request, const struct quo_map *map,
                                  const struct quo_target *target, struct quo_wish *ret,
                                  struct quo_problem *problem)
{
    if (!quo_request_find_namespace(target->captures[0], map, ret, problem) ||
        !quo_collection_check_kind(ret, problem) ||
        !quo_request_parse_key(target->captures[1], ret, problem) || !check_name(ret, problem))
        return false;
    if (ret->route == QUO_ROUTE_ENTRY && !parse_entry(target->captures[2], ret, problem))
        return false;
    if (ret->route == QUO_ROUTE_ELEMENT && !parse_element(target->captures[2], ret, problem))
        return false;
    return quo_method_is_write(ret->method) ? parse_write(request, target, ret, problem)
                                            : parse_read(request, target, ret, problem);
}
