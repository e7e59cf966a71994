#include "proxy/http/common/ask.h"
#include "proxy/http/common/query.h"
#include "tests/support/test.h"

#define LISTING                                                                                    \
    (QUO_PARAMETERS_OF_ASK | QUO_PARAMETER_BIT(LIMIT) | QUO_PARAMETER_BIT(PREFIX) |                \
     QUO_PARAMETER_BIT(CURSOR))

static struct quo_paging paging;
static struct quo_problem problem;
static struct quo_query_string query;

static bool parse(const char *text, uint64_t allowed)
{
    return quo_query_parse(quo_slice_of(text), allowed, &query, &problem) &&
           quo_paging_parse_query(&query, &paging, &problem);
}

static void assert_prefix(const char *text, struct quo_slice expected)
{
    if (!parse(text, LISTING))
        fail_msg("%s: %s", text, problem.detail);
    if (!quo_slice_equal(quo_slice(paging.prefix, paging.prefix_len), expected))
        fail_msg("%s: %.*s", text, (int)paging.prefix_len, (const char *)paging.prefix);
}

TEST(all_of_a_query_is_read)
{
    struct quo_ask ask;

    assert_prefix("level=quorum&prefix=user%2Fx&limit=7&r=2&cursor=Zm9v", quo_slice_of("user/x"));
    assert_int_equal(paging.limit, 7);
    assert_true(quo_slice_equal(paging.cursor, quo_slice_of("Zm9v")));
    assert_int_equal(paging.before.len, 0);
    assert_true(quo_ask_parse_consistency_query(&query, &ask, &problem));
    assert_true(ask.level == QUO_LEVEL_QUORUM && ask.r == 2);
    assert_true(parse("before=01-02", QUO_PARAMETER_BIT(BEFORE)));
    assert_true(quo_slice_equal(paging.before, quo_slice_of("01-02")));
}

/* As forms and the libraries of most languages write it. */
TEST(a_plus_is_a_space)
{
    assert_prefix("prefix=old+stuff%2F", quo_slice_of("old stuff/"));
    assert_prefix("prefix=old%20stuff%2F", quo_slice_of("old stuff/"));
    assert_prefix("prefix=old%2Bstuff%2F", quo_slice_of("old+stuff/"));
}

TEST(nothing_means_the_defaults)
{
    static const char *const queries[] = {"", "&", "&&", "prefix=", "prefix", "cursor="};
    for (size_t i = 0; i < QUO_COUNT(queries); i++) {
        assert_prefix(queries[i], quo_slice(NULL, 0));
        assert_int_equal(paging.limit, QUO_PAGE_DEFAULT);
        assert_int_equal(paging.cursor.len, 0);
    }
}

TEST(limits_are_checked)
{
    static const char *const bad[] = {"limit=0",
                                      "limit=1001",
                                      "limit=",
                                      "limit",
                                      "limit=-1",
                                      "limit=1x",
                                      "limit=+1",
                                      "limit=1%2",
                                      "limit= 1",
                                      "limit=4294967297",
                                      "limit=18446744073709551617"};
    for (size_t i = 0; i < QUO_COUNT(bad); i++) {
        assert_false(parse(bad[i], LISTING));
        assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
        assert_non_null(strstr(problem.detail, "limit="));
    }
    assert_non_null(strstr(problem.detail, "1 to 1000"));
    assert_true(parse("limit=1000", LISTING));
    assert_int_equal(paging.limit, 1000);
    assert_true(parse("limit=%31", LISTING));
    assert_int_equal(paging.limit, 1);
}

TEST(names_are_checked)
{
    assert_false(parse("limt=7", LISTING));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
    assert_string_equal(problem.detail,
                        "There is no query parameter \"limt\" here; there are level, r, w, dw, "
                        "timeout, max-stale, sloppy, else, within, ttl, expires, limit, prefix, "
                        "cursor.");
    assert_false(parse("before=x", LISTING));
    assert_false(parse("prefix=x", QUO_PARAMETER_BIT(LIMIT)));
    assert_false(parse("=x", LISTING));
    assert_false(parse("x", UINT64_MAX >> (64 - QUO_PARAMETER_COUNT))); /* the longest list */
}

TEST(each_is_given_once)
{
    static const char *const twice[] = {"limit=7&limit=7", "prefix=&prefix=", "r=1&r=1",
                                        "cursor=a&level=all&cursor=a"};
    for (size_t i = 0; i < QUO_COUNT(twice); i++) {
        assert_false(parse(twice[i], LISTING));
        assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
        assert_non_null(strstr(problem.detail, " is given twice"));
    }
}

TEST(prefixes_are_keys)
{
    char text[3 * QUO_KEY_MAX + 16];
    assert_false(parse("prefix=a%2", LISTING));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_KEY);
    memset(text, 'x', sizeof text);
    memcpy(text, "prefix=", 7);
    text[7 + QUO_KEY_MAX] = 0;
    assert_true(parse(text, LISTING));
    assert_int_equal(paging.prefix_len, QUO_KEY_MAX);
    text[7 + QUO_KEY_MAX] = 'x';
    text[8 + QUO_KEY_MAX] = 0;
    assert_false(parse(text, LISTING));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
    assert_prefix("prefix=%00%ff", quo_slice("\0\xff", 2));
}

/* What leads to the next page asks the same. */
TEST(requests_are_written_as_they_are_read)
{
    static const char longest[] = "level=eventual&r=2147483647&timeout=4294967295&";
    char text[QUO_ASK_TEXT_MAX];
    struct quo_ask ask = {
        .has_level = true, .level = QUO_LEVEL_EVENTUAL, .r = INT32_MAX, .timeout_ms = UINT32_MAX};

    assert_int_equal(quo_ask_format_consistency_query(&ask, text), sizeof longest - 1);
    assert_string_equal(text, longest);
    ask = QUO_ASK_NOTHING;
    assert_int_equal(quo_ask_format_consistency_query(&ask, text), 0);
    assert_string_equal(text, "");
}
