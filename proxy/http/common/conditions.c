#include "proxy/http/common/parsed.h"
#include "proxy/http/syntax/etag.h"

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == ',';
}

static bool refuse_if_match(struct quo_slice field, const char *why, struct quo_problem *problem)
{
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER, "If-Match: %s %s.", QUO_QUOTE(field), why);
}

/* What a reader of If-Match has seen. */
struct reader {
    struct quo_write *write;
    bool any; /* "*" */
    bool has_weak_tag;
    size_t count;
};

static void add_tag(struct reader *reader, struct quo_slice tag, bool weak)
{
    struct quo_write *write = reader->write;

    reader->count++;
    reader->has_weak_tag |= weak;
    /* The comparison is strong (RFC 9110 section 13.1.1): a weak tag matches nothing. */
    if (!weak && reader->count <= QUO_CONDITIONS_MAX &&
        quo_etag_parse(tag, &write->tags[write->tag_count]))
        write->tag_count++;
}

/* One line of the header. */
static bool read_if_match(struct reader *reader, struct quo_slice field,
                          struct quo_problem *problem)
{
    struct quo_slice rest = field, tag;
    bool weak;

    while (rest.len > 0) {
        if (is_blank(rest.data[0]) || rest.data[0] == '*') {
            reader->any |= rest.data[0] == '*';
            rest = quo_slice(rest.data + 1, rest.len - 1);
            continue;
        }
        if (!quo_etag_take(&rest, &tag, &weak) || (rest.len > 0 && !is_blank(rest.data[0])))
            return refuse_if_match(
                field,
                "is not a list of entity tags: send an ETag as it came, with its own quotation "
                "marks",
                problem);
        add_tag(reader, tag, weak);
    }
    return true;
}

static bool parse_if_match(const struct quo_http_request *request, struct quo_write *ret,
                           bool *ret_has_weak_tag, struct quo_problem *problem)
{
    struct reader reader = {.write = ret};
    struct quo_slice field = {NULL, 0};

    for (size_t i = 0; i < request->header_count; i++) {
        if (!quo_slice_equals_string(request->headers[i].name, "if-match"))
            continue;
        field = request->headers[i].value;
        if (!read_if_match(&reader, field, problem))
            return false;
    }
    if (!reader.any && reader.count == 0)
        return refuse_if_match(field, "names no entity tag", problem);
    if (reader.any && reader.count > 0)
        return refuse_if_match(field, "names tags beside the '*', which is any", problem);
    if (reader.count > QUO_CONDITIONS_MAX)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "If-Match names %zu entity tags; at most %u are allowed.", reader.count,
                        QUO_CONDITIONS_MAX);
    *ret_has_weak_tag = reader.has_weak_tag;
    ret->condition = reader.any ? QUO_CONDITION_PRESENT : QUO_CONDITION_TAGS;
    return true;
}

/* The server has trimmed the spaces. */
static bool parse_if_none_match(const struct quo_http_request *request, struct quo_write *ret,
                                struct quo_problem *problem)
{
    const struct quo_http_header *header = quo_request_header(request, "if-none-match");

    if (quo_request_header_count(request, "if-none-match") > 1 ||
        !quo_slice_equals_string(header->value, "*"))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "If-None-Match: %s: a write can only have *, which requires that the key "
                        "has no value; entity tags are for If-Match.",
                        QUO_QUOTE(header->value));
    ret->condition = QUO_CONDITION_ABSENT;
    return true;
}

static bool refuse_others(const struct quo_http_request *request, struct quo_problem *problem)
{
    static const char *const others[] = {"if-unmodified-since", "if"};

    for (size_t i = 0; i < QUO_COUNT(others); i++) {
        if (quo_request_header(request, others[i]) == NULL)
            continue;
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "The write has the condition %s, which is not supported because values "
                        "have no dates; use If-Match with the ETag.",
                        others[i]);
    }
    return true;
}

bool quo_conditions_parse(const struct quo_http_request *request, struct quo_write *ret,
                          bool *ret_has_weak_tag, struct quo_problem *problem)
{
    bool match = quo_request_header(request, "if-match") != NULL;
    bool none_match = quo_request_header(request, "if-none-match") != NULL;

    ret->condition = QUO_CONDITION_NONE;
    ret->tag_count = 0;
    *ret_has_weak_tag = false;
    if (!refuse_others(request, problem))
        return false;
    if (match && none_match)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "If-Match requires that there is a value, and If-None-Match that there is "
                        "none; use one of them.");
    if (match)
        return parse_if_match(request, ret, ret_has_weak_tag, problem);
    return !none_match || parse_if_none_match(request, ret, problem);
}
