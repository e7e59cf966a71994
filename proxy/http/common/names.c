#include "proxy/http/common/names.h"

#include "proxy/http/common/read_json.h"

static bool count_name(void *context, struct quo_slice name, struct quo_problem *problem)
{
    struct quo_parsed *parsed = context;
    const bool is_collection =
        parsed->route != QUO_ROUTE_MANY_KEYS && parsed->ns->kind == QUO_KIND_CRDT;
    const uint32_t number = ++parsed->name_count;
    const uint32_t max = is_collection ? QUO_COLLECTION_NAME_MAX : QUO_KEY_MAX;

    if (name.len == 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY, "Name number %u is empty.", number);
    return name.len <= max ||
           QUO_FAIL_FOR_SIZE(problem, name.len, max, QUO_PROBLEM_BAD_BODY,
                             "Name number %u has %zu bytes; at most %u are allowed.", number,
                             name.len, max);
}

bool quo_request_check_names(struct quo_parsed *ret, struct quo_problem *problem)
{
    const bool is_merge = ret->route == QUO_ROUTE_MERGED_PAGE;

    if (!quo_body_check_headers_and_size(ret, problem) ||
        !quo_json_check_content_type(ret->request, is_merge ? ":merge" : ":get", problem) ||
        !quo_string_list_parse(ret->request->body, "names", count_name, ret, problem))
        return false;
    if (ret->name_count == 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY, "There are no names: list at least one%s.",
                        is_merge ? " timeline" : "");
    return ret->name_count <= QUO_NAMES_MAX ||
           QUO_FAIL_FOR_SIZE(problem, ret->name_count, QUO_NAMES_MAX, QUO_PROBLEM_BAD_BODY,
                             "There are %u names; at most %u are allowed. Split them among several "
                             "requests%s.",
                             ret->name_count, QUO_NAMES_MAX,
                             is_merge ? ", and sort the entries by id" : "");
}

void quo_answer_for_unread_name(const struct quo_answer_case *of, struct quo_slice name,
                                struct quo_problem *problem, struct quo_answer *ret)
{
    const enum quo_route route = of->operation->route;
    const char *what = route == QUO_ROUTE_MERGED_PAGE ? "Timeline"
                       : route == QUO_ROUTE_MANY_KEYS ? "Key"
                                                      : "Counter";
    struct quo_problem named;

    quo_problem_set(&named, problem->type, "%s %s cannot be read. %s", what, QUO_QUOTE(name),
                    problem->detail);
    memcpy(problem->detail, named.detail, sizeof problem->detail);
    quo_answer_begin_with_receipt(ret, quo_problem_info(problem->type)->status, of);
    quo_answer_set_failure_body(ret, of, problem);
}
