/* Parses requests for timelines and sets. */
#include "proxy/http/collections/collections.h"
#include "proxy/http/common/read_json.h"
#include "proxy/text/percent.h"

static bool parse_entry_id(struct quo_slice text, struct quo_parsed *ret,
                           struct quo_problem *problem)
{
    if (quo_entry_id_parse(text, &ret->entry))
        return true;
    return QUO_FAIL(problem, QUO_PROBLEM_NOT_FOUND,
                    "%s is not the id of an entry, which has 32 or 64 digits 0-9a-f.",
                    QUO_QUOTE(text));
}

static bool parse_element(struct quo_slice text, struct quo_parsed *ret,
                          struct quo_problem *problem)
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

bool quo_collection_parse_paging(const struct quo_query_string *query, struct quo_parsed *ret,
                                 struct quo_problem *problem)
{
    const struct quo_slice name = quo_slice(ret->key, ret->key_len);
    struct quo_entry_id before = {0}, after = {0};
    struct quo_paging paging;

    if (!quo_paging_parse_query(query, &paging, problem) ||
        !quo_paging_parse_values_option(query, &ret->wants_values, &ret->wants_bytes, problem))
        return false;
    if (quo_query_has(query, QUO_PARAMETER_VALUES) && !ret->wants_values)
        return quo_query_refuse_value(
            query, QUO_PARAMETER_VALUES,
            "entries are shown with their values, so 1 or bytes was expected", problem);
    ret->limit = paging.limit;
    if ((paging.before.len > 0 &&
         !quo_request_parse_entry_id(query, QUO_PARAMETER_BEFORE, &before, problem)) ||
        !quo_request_parse_entry_id(query, QUO_PARAMETER_AFTER, &after, problem))
        return false;
    ret->before = before.version;
    ret->newer_than = after.version;
    return paging.cursor.len == 0 || ret->route != QUO_ROUTE_SET ||
           quo_set_cursor_parse(paging.cursor, ret->ns->id, name, ret->after, &ret->after_len) ||
           quo_query_refuse_value(query, QUO_PARAMETER_CURSOR,
                                  "a cursor from a page of this set was expected", problem);
}

static uint64_t allowed_parameters(enum quo_route route)
{
    const unsigned of_all =
        QUO_PARAMETERS_OF_ASK | QUO_PARAMETER_BIT(WAIT) | QUO_PARAMETER_BIT(SNAPSHOT);

    switch (route) {
    case QUO_ROUTE_TIMELINE:
        return of_all | QUO_PARAMETER_BIT(LIMIT) | QUO_PARAMETER_BIT(BEFORE) |
               QUO_PARAMETER_BIT(AFTER) | QUO_PARAMETER_BIT(VALUES);
    case QUO_ROUTE_SET:
        return of_all | QUO_PARAMETER_BIT(LIMIT) | QUO_PARAMETER_BIT(CURSOR);
    default:
        return of_all;
    }
}

static bool parse_wait_time(const struct quo_query_string *query, struct quo_parsed *ret,
                            struct quo_problem *problem)
{
    if (!quo_query_has(query, QUO_PARAMETER_WAIT))
        return true;
    if (ret->route == QUO_ROUTE_ENTRY)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "An entry cannot be waited for: use wait with "
                        "its timeline, which answers when entries are added or removed.");
    return quo_ask_parse_long_poll_wait(query, &ret->wait_ms, problem);
}

static bool parse_read_request(struct quo_parsed *ret, struct quo_problem *problem)
{
    struct quo_query_string query;

    if (!quo_query_parse(ret->target.query, allowed_parameters(ret->route), &query, problem) ||
        !quo_collection_parse_paging(&query, ret, problem) ||
        !parse_wait_time(&query, ret, problem) || !quo_request_parse_options(&query, ret, problem))
        return false;
    return quo_request_set_scan_consistency(ret, problem);
}

bool quo_collection_check_write_headers(struct quo_parsed *ret, struct quo_problem *problem)
{
    const bool may_be_keyed = ret->route == QUO_ROUTE_TIMELINE;

    if (!quo_conditions_parse(ret->request, &ret->write, &ret->has_weak_tag, problem))
        return false;
    if (ret->write.condition != QUO_CONDITION_NONE)
        return QUO_FAIL(problem, QUO_PROBLEM_KIND_MISMATCH,
                        "The write has a condition, but writes to timelines and sets do not read "
                        "the existing data.");
    ret->write.has_opid = quo_request_header(ret->request, "idempotency-key") != NULL;
    if (!ret->write.has_opid || may_be_keyed)
        return !ret->write.has_opid ||
               quo_idempotency_parse(ret->request, &ret->write.opid, problem);
    return QUO_FAIL(problem, QUO_PROBLEM_KIND_MISMATCH,
                    "The write has an Idempotency-Key, but writes to %s take none: to repeat "
                    "one, send it again without.",
                    quo_route_collection_type(ret->route) == QUO_COLLECTION_SET ? "sets"
                                                                                : "an entry");
}

bool quo_collection_set_write_consistency(struct quo_parsed *ret, struct quo_problem *problem)
{
    char why[256];

    if (quo_consistency_resolve(ret->ns, &ret->ask, true, &ret->consistency, why, sizeof why) ==
        QUO_OK)
        return quo_kinds_check_level_fallback(ret, problem);
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
}

static bool parse_write_request(struct quo_parsed *ret, struct quo_problem *problem)
{
    struct quo_query_string query;
    const uint64_t id = ret->route == QUO_ROUTE_TIMELINE ? QUO_PARAMETER_BIT(ID) : 0;

    if (!quo_query_parse(ret->target.query, QUO_PARAMETERS_OF_ASK | QUO_PARAMETERS_OF_PERIOD | id,
                         &query, problem) ||
        !quo_request_parse_entry_id(&query, QUO_PARAMETER_ID, &ret->entry, problem) ||
        !quo_request_parse_options(&query, ret, problem) ||
        !quo_collection_check_write_headers(ret, problem) ||
        !quo_body_check_headers_and_size(ret, problem))
        return false;
    if ((ret->route == QUO_ROUTE_SET_ADD || ret->route == QUO_ROUTE_SET_REMOVE) &&
        !quo_json_check_type_and_size(ret->request,
                                      ret->route == QUO_ROUTE_SET_ADD ? ":add" : ":remove",
                                      QUO_SET_BODY_MAX, problem))
        return false;
    if (ret->write.has_opid)
        ret->write.digest = quo_idempotency_digest(ret, ret->request->body);
    return quo_collection_set_write_consistency(ret, problem);
}

bool quo_collection_parse_path(struct quo_parsed *ret, struct quo_problem *problem)
{
    if (!quo_request_find_namespace(ret, problem) || !quo_collection_check_kind(ret, problem) ||
        !quo_request_parse_key(ret, problem) || !quo_request_check_name_length(ret, problem))
        return false;
    if (ret->route == QUO_ROUTE_ENTRY || ret->route == QUO_ROUTE_COPY)
        return parse_entry_id(ret->target.captures[2], ret, problem);
    return ret->route != QUO_ROUTE_ELEMENT || parse_element(ret->target.captures[2], ret, problem);
}

bool quo_collection_request_parse(struct quo_parsed *ret, struct quo_problem *problem)
{
    if (!quo_collection_parse_path(ret, problem))
        return false;
    return quo_method_is_write(ret->method) ? parse_write_request(ret, problem)
                                            : parse_read_request(ret, problem);
}

struct elements {
    uint8_t *out;
    size_t room, len;
    uint32_t count;
};

static bool refuse_body_over_limit(struct quo_problem *problem, const char *what, size_t limit,
                                   size_t actual)
{
    return QUO_FAIL_FOR_SIZE(problem, actual, limit, QUO_PROBLEM_BAD_BODY,
                             "%s; at most %zu are allowed.", what, limit);
}

static bool append_set_element(void *context, struct quo_slice element, struct quo_problem *problem)
{
    struct elements *e = context;

    if (element.len == 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY, "An element is empty.");
    if (element.len > QUO_ELEMENT_MAX)
        return refuse_body_over_limit(problem, "An element has too many bytes", QUO_ELEMENT_MAX,
                                      element.len);
    if (e->count == QUO_ELEMENTS_MAX)
        return refuse_body_over_limit(problem, "There are too many elements", QUO_ELEMENTS_MAX,
                                      QUO_ELEMENTS_MAX + 1);
    QUO_INVARIANT(2 + element.len <= e->room - e->len);
    quo_put_u16(e->out + e->len, (uint16_t)element.len);
    memcpy(e->out + e->len + 2, element.data, element.len);
    e->len += 2 + element.len;
    e->count++;
    return true;
}

bool quo_set_body_parse(struct quo_slice body, uint8_t *out, uint32_t *ret_count, size_t *ret_len,
                        struct quo_problem *problem)
{
    struct elements e = {.out = out, .room = body.len};

    if (!quo_string_list_parse(body, "elements", append_set_element, &e, problem))
        return false;
    if (e.count == 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY, "There are no elements.");
    *ret_count = e.count;
    *ret_len = e.len;
    return true;
}
