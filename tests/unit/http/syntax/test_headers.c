#include "tests/support/test.h"
#include "tests/unit/http/header_lines.h"

enum { HEADERS_MAX = 8 };

TEST(lines_are_found)
{
    struct quo_http_header list[HEADERS_MAX];
    struct quo_http_request request = {.headers = list};

    request.header_count = split_headers("a: 1\nb: 2\na: 3", list);
    assert_true(quo_slice_equal(quo_request_header(&request, "a")->value, quo_slice_of("1")));
    assert_null(quo_request_header(&request, "c"));
    assert_int_equal(quo_request_header_count(&request, "a"), 2);
    assert_int_equal(quo_request_header_count(&request, "c"), 0);
}

#define TRACE "-4bf92f3577b34da6a3ce929d0e0e4736"
#define PARENT "-00f067aa0ba902b7"

TEST(only_a_valid_traceparent_counts)
{
    static const struct {
        const char *lines;
        size_t len;
    } cases[] = {
        {"traceparent: 00" TRACE PARENT "-01", 55},
        {"traceparent: 01" TRACE PARENT "-01-more", 55},
        {"traceparent: 01" TRACE PARENT "-01more", 0},
        {"traceparent: 00" TRACE PARENT "-01-more", 0},
        {"traceparent: ff" TRACE PARENT "-01", 0},
        {"traceparent: 00" TRACE PARENT "-0", 0},
        {"traceparent: 00" TRACE PARENT "-0A", 0},
        {"traceparent: 00" TRACE PARENT "001", 0},
        {"traceparent: 00" TRACE "-0000000000000000-01", 0},
        {"traceparent: 00-00000000000000000000000000000000" PARENT "-01", 0},
        {"traceparent: 00" TRACE PARENT "-01\ntraceparent: 00" TRACE PARENT "-00", 0},
    };
    struct quo_http_header list[HEADERS_MAX];
    struct quo_http_request request = {.headers = list};

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        request.header_count = split_headers(cases[i].lines, list);
        assert_int_equal(quo_request_traceparent(&request).len, cases[i].len);
    }
}

TEST(list_headers_are_joined)
{
    struct quo_http_header list[HEADERS_MAX];
    struct quo_http_request request = {.headers = list};
    char out[16] = "";

    request.header_count = split_headers("a: 1\nb: 2\na: 34\na: ", list);
    assert_int_equal(quo_request_join_header_values(&request, "a", out, sizeof out), 5);
    assert_memory_equal(out, "1,34,", 5);
    assert_int_equal(quo_request_join_header_values(&request, "a", out, 2), 5);
    assert_int_equal(quo_request_join_header_values(&request, "a", NULL, 0), 5);
    assert_int_equal(quo_request_join_header_values(&request, "c", out, sizeof out), 0);
}

TEST(media_types_are_compared)
{
    static const struct {
        const char *field;
        bool same;
    } rows[] = {
        {"a/b", true},   {"A/B", true}, {"a/b;c=d", true}, {"a/b \t; c=d", true}, {"a/b ", true},
        {"a/bc", false}, {"a/", false}, {"", false},       {"a/b c", false},      {"x/b", false},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (quo_is_media_type(quo_slice_of(rows[i].field), "a/b") != rows[i].same)
            fail_msg("%s", rows[i].field);
    }
    assert_false(quo_is_media_type(quo_slice(NULL, 0), "a/b"));
}
