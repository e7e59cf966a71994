/* Whose web pages may use the API, and how a wrong setting is refused. */
#include "proxy/http/common/cors.h"
#include "tests/support/test.h"
#include "tests/unit/http/header_lines.h"

static struct quo_origins origins;
static char why[200];

static struct quo_slice page(const char *headers)
{
    struct quo_http_header fields[4];
    const struct quo_http_request request = {
        .headers = fields,
        .header_count = split_headers(headers, fields),
        .origins = &origins,
    };

    return quo_request_allowed_origin(&request);
}

TEST(those_that_are_named_are_found)
{
    static const char *const found[] = {
        "origin: https://app.example.com",
        "origin: http://localhost:3000",
        "origin: http://[::1]:8080",
        "origin: chrome-extension://abcdef",
        "origin: https://xn--bcher-kva.example",
    };
    static const char *const strangers[] = {
        NULL,
        "origin: null",
        "origin: https://app.example.co",
        "origin: https://app.example.com.evil.example",
        "origin: http://app.example.com",
        "origin: http://localhost:30000",
        "referer: https://app.example.com",
    };

    assert_int_equal(quo_origins_parse("HTTPS://App.example.com, http://localhost:3000  "
                                       "http://[::1]:8080,chrome-extension://abcdef,"
                                       "https://xn--bcher-kva.example,",
                                       &origins, why, sizeof why),
                     QUO_OK);
    assert_int_equal(origins.count, QUO_COUNT(found));
    for (size_t i = 0; i < QUO_COUNT(found); i++)
        assert_true(quo_slice_equal(page(found[i]), quo_slice_of(found[i] + strlen("origin: "))));
    for (size_t i = 0; i < QUO_COUNT(strangers); i++)
        assert_int_equal(page(strangers[i]).len, 0);
}

TEST(nobody_is_let_in_by_nothing)
{
    assert_int_equal(quo_origins_parse(" , ", &origins, why, sizeof why), QUO_OK);
    assert_int_equal(origins.count, 0);
    assert_int_equal(page("origin: https://app.example.com").len, 0);
}

TEST(what_browsers_never_say_is_refused)
{
    static const struct {
        const char *text, *why;
    } rows[] = {
        {"*", "'*' would let every page in"},
        {"https://a.example, null", "'null' would let every page in"},
        {"app.example.com", "'app.example.com' is not an origin; write it like https://"},
        {"://app.example.com", "is not an origin"},
        {"https:app.example.com", "is not an origin"},
        {"https://", "has no host"},
        {"https://*.example.com", "has no host"},
        {"https://b\303\274cher.example", "in ASCII"},
        {"https://app.example.com/", "leave out the path"},
        {"https://me@app.example.com", "has no host"},
        {"https://[::1", "has no host"},
        {"https://app.example.com:", "has no port"},
        {"https://app.example.com:80x", "has no port"},
        {"https://app.example.com:443", "the port that browsers leave out"},
        {"http://app.example.com:80", "the port that browsers leave out"},
    };
    char many[QUO_ORIGINS_TEXT_MAX + 1] = "";

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        assert_int_equal(quo_origins_parse(rows[i].text, &origins, why, sizeof why), QUO_INVALID);
        if (strstr(why, rows[i].why) == NULL)
            fail_msg("%s: %s", rows[i].text, why);
    }
    for (uint32_t i = 0; i <= QUO_ORIGINS_MAX; i++)
        memcpy(many + 9 * i, "http://a ", 10);
    assert_int_equal(quo_origins_parse(many, &origins, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "more than 32 origins"));
    memset(many, ' ', sizeof many - 1);
    many[sizeof many - 1] = '\0';
    assert_int_equal(quo_origins_parse(many, &origins, why, sizeof why), QUO_INVALID);
    assert_string_equal(why, "is longer than 4095 bytes");
}
