/* Which bodies are batches, and what their lines are. */
#include "proxy/http/batches/batches.h"
#include "tests/support/test.h"
#include "tests/unit/http/header_lines.h"

static struct quo_problem problem;
static struct quo_slice lines;

static bool check(const char *target, const char *headers, struct quo_slice body)
{
    struct quo_http_header fields[4];
    const struct quo_http_request request = {
        .method = quo_slice_of("POST"),
        .target = quo_slice_of(target),
        .headers = fields,
        .header_count = split_headers(headers, fields),
        .body = body,
    };

    return quo_batch_body_check(&request, false, &lines, &problem);
}

static void assert_lines(const char *body, const char *const *expected, size_t count)
{
    struct quo_slice line;

    assert_true(check("/v1/batch", NULL, quo_slice_of(body)));
    for (size_t i = 0; i < count; i++) {
        assert_true(quo_batch_next_line(&lines, &line));
        if (!quo_slice_equal(line, quo_slice_of(expected[i])))
            fail_msg("%.*s is not %s", (int)line.len, (const char *)line.data, expected[i]);
    }
    assert_false(quo_batch_next_line(&lines, &line));
}

TEST(lines_end_as_any_system_ends_them)
{
    static const char *const ab[] = {"{a}", "{b}"};

    assert_lines("", ab, 0);
    assert_lines("\r\n \n\t\n", ab, 0);
    assert_lines("{a}\n{b}\n", ab, 2);
    assert_lines("{a}\r\n\r\n{b}", ab, 2);
    assert_lines("\xef\xbb\xbf{a}\r\n\t{b} \r\n", ab, 2);
}

TEST(any_name_for_json_is_taken)
{
    static const char *const types[] = {
        "content-type: application/x-ndjson",
        "content-type: application/ndjson",
        "content-type: application/json;charset=utf-8",
        "content-type: application/x-www-form-urlencoded",
        "content-type: text/plain;charset=UTF-8",
        "content-type: application/octet-stream",
    };

    for (size_t i = 0; i < QUO_COUNT(types); i++)
        assert_true(check("/v1/batch", types[i], quo_slice_of("{}")));
}

TEST(other_bodies_are_refused)
{
    static const struct {
        const char *target, *headers;
        enum quo_problem_type type;
        const char *word;
    } rows[] = {
        {"/v1/batch", "content-type: text/csv", QUO_PROBLEM_BODY_TYPE_UNSUPPORTED, "text/csv"},
        {"/v1/batch", "if-match: *", QUO_PROBLEM_BAD_HEADER, "if-match is for single requests"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        assert_false(check(rows[i].target, rows[i].headers, quo_slice_of("{}")));
        assert_int_equal(problem.type, rows[i].type);
        assert_non_null(strstr(problem.detail, rows[i].word));
    }
    assert_false(check("/v1/batch", NULL, quo_slice("\xff\xfe{\0}\0\n\0", 8)));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_BODY);
    assert_non_null(strstr(problem.detail, "UTF-16"));
}

TEST(sizes_are_limited)
{
    char *body = malloc(QUO_HTTP_BATCH_BODY_MAX + 1);

    assert_non_null(body);
    memset(body, ' ', QUO_HTTP_BATCH_BODY_MAX + 1);
    assert_true(check("/v1/batch", NULL, quo_slice(body, QUO_HTTP_BATCH_BODY_MAX)));
    assert_false(check("/v1/batch", NULL, quo_slice(body, QUO_HTTP_BATCH_BODY_MAX + 1)));
    assert_int_equal(problem.type, QUO_PROBLEM_VALUE_TOO_LARGE);
    for (size_t i = 0; i <= QUO_HTTP_BATCH_LINES_MAX; i++)
        memcpy(body + 2 * i, "x\n", 2);
    assert_true(check("/v1/batch", NULL, quo_slice(body, 2 * QUO_HTTP_BATCH_LINES_MAX)));
    assert_false(check("/v1/batch", NULL, quo_slice(body, 2 * QUO_HTTP_BATCH_LINES_MAX + 2)));
    assert_int_equal(problem.type, QUO_PROBLEM_VALUE_TOO_LARGE);
    free(body);
}

static bool is_array(const char *headers, const char *body)
{
    struct quo_http_header fields[4];
    const struct quo_http_request request = {.headers = fields,
                                             .header_count = split_headers(headers, fields)};

    return quo_batch_is_array(&request, quo_slice_of(body));
}

TEST(a_body_is_an_array_unless_its_type_says_that_it_has_lines)
{
    assert_true(is_array(NULL, "\r\n []"));
    assert_true(is_array("content-type: application/json", "[{}]"));
    assert_false(is_array("content-type: application/json", "{}"));
    assert_false(is_array("content-type: application/x-ndjson", "[{}]"));
}

TEST(each_element_becomes_one_line)
{
    const struct quo_slice array =
        quo_slice_of("[\r\n {\"a\":\n\"}],{\\\"\"},{\"b\":[{},[1]]}\n]\n");
    struct quo_slice line;
    char *text = NULL;

    assert_true(quo_batch_array_to_lines(array, &text, &problem));
    lines = quo_slice(text, array.len);
    assert_true(quo_batch_next_line(&lines, &line));
    assert_true(quo_slice_equals_string(line, "{\"a\": \"}],{\\\"\"}"));
    assert_true(quo_batch_next_line(&lines, &line));
    assert_true(quo_slice_equals_string(line, "{\"b\":[{},[1]]}"));
    assert_false(quo_batch_next_line(&lines, &line));
    free(text);
}

TEST(an_array_with_any_mistake_is_refused_whole)
{
    static const char *const rows[][2] = {
        {"[", "cut off after 0"},
        {"[{},{}", "cut off after 2"},
        {"[{},{\"a\":\"b", "does not end"},
        {"[{},]", "not valid JSON"},
        {"[{} {}]", "not valid JSON"},
        {"[{},{\"a\":}]", "not valid JSON"},
        {"[{}]\n{}", "not valid JSON"},
        {"[{}]\n\"", "does not end"},
        {"[{}] tru", "not valid JSON near byte 8"},
        {"[{},7]", "Element 2"},
        {"[[{}]]", "Element 1"},
        {"[{},{},null]", "Element 3"},
        {"[{\"key\":\"\\ud800\"}]", "in the member"},
    };
    char *text = NULL;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (quo_batch_array_to_lines(quo_slice_of(rows[i][0]), &text, &problem))
            fail_msg("%s is accepted", rows[i][0]);
        assert_int_equal(problem.type, QUO_PROBLEM_BAD_BODY);
        if (strstr(problem.detail, rows[i][1]) == NULL)
            fail_msg("%s: %s", rows[i][0], problem.detail);
    }
}
