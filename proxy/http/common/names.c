#include "proxy/http/common/names.h"

#include "proxy/text/base64.h"

#define BASE64_MEMBER "names-base64"

struct decoding {
    quo_string_take_fn *take;
    void *context;
};

static bool decode_name(void *context, struct quo_slice text, struct quo_problem *problem)
{
    const struct decoding *decoding = context;
    uint8_t name[QUO_BASE64_SIZE(QUO_COLLECTION_NAME_MAX)];
    size_t len;

    if (text.len > sizeof name || !quo_base64_decode(text, name, &len))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY,
                        "%s is not the base64 of a name of at most %u bytes.", QUO_QUOTE(text),
                        QUO_COLLECTION_NAME_MAX);
    return decoding->take(decoding->context, quo_slice(name, len), problem);
}

bool quo_request_visit_names(const struct quo_parsed *parsed, quo_string_take_fn *take,
                             void *context, struct quo_problem *problem)
{
    const struct quo_slice body = parsed->request->body;

    if (!parsed->names_are_base64)
        return quo_string_list_parse(body, "names", take, context, problem);
    return quo_string_list_parse(body, BASE64_MEMBER, decode_name,
                                 &(struct decoding){take, context}, problem);
}

/* The first string of a valid body is the name of its only member. */
static bool has_base64_member(struct quo_slice body)
{
    static const char member[] = BASE64_MEMBER "\"";

    (void)quo_slice_split_first(&body, '"');
    return body.len >= strlen(member) && memcmp(body.data, member, strlen(member)) == 0;
}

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
    const bool is_merge = ret->route == QUO_ROUTE_MERGED_PAGE,
               is_copy = ret->route == QUO_ROUTE_COPY;

    ret->names_are_base64 = is_copy && has_base64_member(ret->request->body);
    if (!quo_body_check_headers_and_size(ret, problem) ||
        !quo_json_check_content_type(ret->request,
                                     is_merge  ? ":merge"
                                     : is_copy ? ":copy"
                                               : ":get",
                                     problem) ||
        !quo_request_visit_names(ret, count_name, ret, problem))
        return false;
    if (ret->name_count == 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY, "There are no names: list at least one%s.",
                        is_merge || is_copy ? " timeline" : "");
    return ret->name_count <= QUO_NAMES_MAX ||
           QUO_FAIL_FOR_SIZE(problem, ret->name_count, QUO_NAMES_MAX, QUO_PROBLEM_BAD_BODY,
                             "There are %u names; at most %u are allowed. Split them among several "
                             "requests%s.",
                             ret->name_count, QUO_NAMES_MAX,
                             is_merge ? ", and sort the entries by id" : "");
}

static void answer_for_name(const struct quo_answer_case *of, struct quo_slice name,
                            const char *verb, struct quo_problem *problem, struct quo_answer *ret)
{
    const enum quo_route route = of->operation->route;
    const char *what = route == QUO_ROUTE_MANY_COUNTERS ? "Counter"
                       : route == QUO_ROUTE_MANY_KEYS   ? "Key"
                                                        : "Timeline";
    struct quo_problem named;

    quo_problem_set(&named, problem->type, "%s %s cannot be %s. %s", what, QUO_QUOTE(name), verb,
                    problem->detail);
    memcpy(problem->detail, named.detail, sizeof problem->detail);
    quo_answer_begin_with_receipt(ret, quo_problem_info(problem->type)->status, of);
    quo_answer_set_failure_body(ret, of, problem);
}

void quo_answer_for_unwritten_name(const struct quo_answer_case *of, struct quo_slice name,
                                   struct quo_problem *problem, struct quo_answer *ret)
{
    answer_for_name(of, name, "written", problem, ret);
}

void quo_answer_for_unread_name(const struct quo_answer_case *of, struct quo_slice name,
                                struct quo_problem *problem, struct quo_answer *ret)
{
    answer_for_name(of, name, "read", problem, ret);
}
