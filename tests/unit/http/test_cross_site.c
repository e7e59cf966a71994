/* Which writes a browser may send for a page. */
#include "proxy/http/common/cors.h"
#include "proxy/http/common/hosts.h"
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
                                        "host.docker.internal:8080",
                                        "quorate.default.svc.cluster.local.",
                                        "127.0.0.1:8080",
                                        "10.0.0.1",
                                        "[::1]:8080",
                                        "[::ffff:127.0.0.1]"};
    static const char *const foreign[] = {
        "page.example",         "page.example.:80",  "example.",    "localhost.example",
        "127.0.0.1.example:80", "page.notlocalhost", "localhost..", "1.2.3.a",
        "internal.example",     "printer.local"};

    for (size_t i = 0; i < QUO_COUNT(local); i++) {
        if (!quo_is_local_host(quo_slice_of(local[i])))
            fail_msg("refused: %s", local[i]);
    }
    for (size_t i = 0; i < QUO_COUNT(foreign); i++) {
        if (quo_is_local_host(quo_slice_of(foreign[i])))
            fail_msg("passed: %s", foreign[i]);
    }
}

TEST(what_a_web_server_forwards_is_judged_by_its_sender_and_its_host)
{
    static const struct {
        const char *headers;
        bool as_local, as_direct;
    } rows[] = {
        {"x-forwarded-for: 127.0.0.1, ::1,::ffff:127.0.0.1", true, true},
        {"forwarded: for=\"[::1]:4711\";host=\"localhost:5173\";proto=http", true, true},
        {"x-forwarded-host: DB.example.com:443", true, true},
        {"x-forwarded-for: 127.0.0.1, 203.0.113.7", false, true},
        {"x-forwarded-for: 127.0.0.1\nx-forwarded-for: 127.0.0.1.example", false, true},
        {"x-real-ip: 2001:db8::1", false, true},
        {"forwarded: for=127.0.0.1, For=unknown", false, true},
        {"forwarded: host=page.example", false, false},
        {"x-forwarded-host: localhost, a.db.example.com", false, false},
    };

    for (size_t i = 0; i < 2 * QUO_COUNT(rows); i++) {
        const bool is_local = i % 2 == 0;
        const struct quo_host_rules rules = {true, is_local, quo_slice_of("a.b, db.example.com")};
        struct quo_http_header list[4];
        const struct quo_http_request request = {.authority = quo_slice_of("a.b:80"),
                                                 .headers = list,
                                                 .header_count =
                                                     split_headers(rows[i / 2].headers, list)};
        struct quo_problem problem;

        if (quo_request_check_host(&request, &rules, &problem) !=
            (is_local ? rows[i / 2].as_local : rows[i / 2].as_direct))
            fail_msg("as %s: %s", is_local ? "local" : "direct", rows[i / 2].headers);
    }
    assert_false(quo_host_names_are_valid("*.example.com"));
    assert_false(quo_host_names_are_valid("db.example.com:80"));
}
