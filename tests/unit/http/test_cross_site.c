/* Which writes a browser may send for a page. */
#include "proxy/http/common/cors.h"
#include "tests/support/test.h"
#include "tests/unit/http/header_lines.h"

#define JSON "content-type: application/json\n"
#define TEXT "content-type: text/plain;charset=UTF-8\n"

struct row {
    const char *method, *headers;
};

static bool passes(const struct row *row, struct quo_problem *problem)
{
    struct quo_http_header fields[4];
    const struct quo_http_request request = {
        .method = quo_slice_of(row->method),
        .authority = quo_slice_of("kv.example:8080"),
        .headers = fields,
        .header_count = split_headers(row->headers, fields),
    };

    return quo_request_check_csrf(&request, problem);
}

TEST(pages_that_are_let_in_write)
{
    static struct quo_origins origins;
    struct quo_http_header fields[4];
    struct quo_http_request request = {
        .method = quo_slice_of("POST"),
        .headers = fields,
        .header_count =
            split_headers(TEXT "sec-fetch-site: cross-site\norigin: https://app.example", fields),
        .origins = &origins,
    };
    struct quo_problem problem;
    char why[100];

    assert_int_equal(quo_origins_parse("https://app.example", &origins, why, sizeof why), QUO_OK);
    assert_true(quo_request_check_csrf(&request, &problem));
    assert_int_equal(quo_origins_parse("https://other.example", &origins, why, sizeof why), QUO_OK);
    assert_false(quo_request_check_csrf(&request, &problem));
}

TEST(programs_and_own_pages_write)
{
    static const struct row rows[] = {
        {"POST", NULL},
        {"PUT", TEXT},
        {"POST", "sec-fetch-site: same-origin"},
        {"POST", TEXT "sec-fetch-site: none"},
        /* The browser has asked before, and somebody in front of the proxy has agreed. */
        {"PUT", "sec-fetch-site: same-site"},
        {"POST", JSON "sec-fetch-site: same-site"},
        {"PUT", "origin: https://app.example"},
        {"POST", JSON "origin: https://app.example"},
        /* Without TLS browsers say no more than this. */
        {"POST", TEXT "origin: http://KV.example:8080"},
        {"POST", TEXT "origin: http://app.example\nx-forwarded-host: app.example"},
    };
    struct quo_problem problem;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (!passes(&rows[i], &problem))
            fail_msg("%s %s: %s", rows[i].method, rows[i].headers, problem.detail);
    }
}

TEST(other_pages_do_not)
{
    static const struct row rows[] = {
        {"POST", "sec-fetch-site: cross-site"},
        {"POST", JSON "sec-fetch-site: cross-site"},
        {"PUT", "sec-fetch-site: cross-site"},
        {"DELETE", "sec-fetch-site: cross-site"},
        {"POST", TEXT "sec-fetch-site: same-site"},
        {"POST", "sec-fetch-site: same-site"},
        {"POST", "content-type: multipart/form-data; boundary=x\nsec-fetch-site: same-site"},
        {"POST", "sec-fetch-site: something-new\norigin: http://evil.example"},
        {"POST", "origin: http://kv.example"},
        {"POST", TEXT "origin: null"},
        {"POST", TEXT "origin: "},
        {"POST", TEXT "origin: http://evil.example\nx-forwarded-host: kv.example"},
    };
    struct quo_problem problem;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (passes(&rows[i], &problem))
            fail_msg("passed: %s %s", rows[i].method, rows[i].headers);
        assert_int_equal(problem.type, QUO_PROBLEM_CROSS_SITE);
        assert_non_null(strstr(problem.detail, "The browser says "));
    }
}

TEST(only_hosts_that_no_web_site_can_own_are_local)
{
    static const char *const local[] = {"",
                                        ":80",
                                        "localhost",
                                        "LocalHost.:8080",
                                        "app.localhost:1",
                                        "a.b.localhost.",
                                        "quorate",
                                        "127.0.0.1:8080",
                                        "10.0.0.1",
                                        "[::1]:8080",
                                        "[::ffff:127.0.0.1]"};
    static const char *const foreign[] = {
        "page.example",         "page.example.:80",  "example.",    "localhost.example",
        "127.0.0.1.example:80", "page.notlocalhost", "localhost..", "1.2.3.a"};

    for (size_t i = 0; i < QUO_COUNT(local); i++) {
        if (!quo_is_local_host(quo_slice_of(local[i])))
            fail_msg("refused: %s", local[i]);
    }
    for (size_t i = 0; i < QUO_COUNT(foreign); i++) {
        if (quo_is_local_host(quo_slice_of(foreign[i])))
            fail_msg("passed: %s", foreign[i]);
    }
}
