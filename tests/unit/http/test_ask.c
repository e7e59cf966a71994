#include "proxy/http/common/ask.h"
#include "tests/support/test.h"

enum { OK = QUO_PROBLEM_NONE, QUERY = QUO_PROBLEM_BAD_QUERY };
enum { HEADER = QUO_PROBLEM_BAD_HEADER, CONSISTENCY = QUO_PROBLEM_BAD_CONSISTENCY };

static bool parse_query(const char *text, struct quo_ask *ret, struct quo_problem *problem)
{
    struct quo_query_string query;

    return quo_query_parse(quo_slice_of(text), QUO_PARAMETERS_OF_ASK, &query, problem) &&
           quo_ask_parse_consistency_query(&query, ret, problem);
}

TEST(queries_are_read)
{
    struct quo_problem problem;
    struct quo_ask ask;

    assert_true(parse_query("", &ask, &problem));
    assert_true(quo_ask_is_consistency_unset(&ask));
    assert_true(parse_query("&&", &ask, &problem));
    assert_true(quo_ask_is_consistency_unset(&ask));
    assert_true(parse_query("level=all&r=0&w=12&dw=3&timeout=2s", &ask, &problem));
    assert_true(ask.has_level && ask.level == QUO_LEVEL_ALL);
    assert_int_equal(ask.r, 0);
    assert_int_equal(ask.w, 12);
    assert_int_equal(ask.dw, 3);
    assert_int_equal(ask.timeout_ms, 2000);
    assert_true(parse_query("timeout=250ms&level=str%6Fng", &ask, &problem));
    assert_int_equal(ask.timeout_ms, 250);
    assert_int_equal(ask.level, QUO_LEVEL_STRONG);
    assert_int_equal(ask.r, -1);
    assert_true(parse_query("timeout=60000&r=007", &ask, &problem));
    assert_int_equal(ask.timeout_ms, 60000);
    assert_int_equal(ask.r, 7);
    assert_true(parse_query("level=bounded&max-stale=2s", &ask, &problem));
    assert_int_equal(ask.level, QUO_LEVEL_BOUNDED);
    assert_int_equal(ask.stale_ms, 2000);
    assert_true(parse_query("level=strong&else=eventual&within=1s", &ask, &problem));
    assert_int_equal(ask.fallback, QUO_LEVEL_EVENTUAL);
    assert_int_equal(ask.within_ms, 1000);
}

static void expect_refused(const char *query, int type, const char *word)
{
    struct quo_ask ask = {.r = 55};
    struct quo_problem problem = {0};

    if (parse_query(query, &ask, &problem))
        fail_msg("accepted: %s", query);
    assert_int_equal(problem.type, type);
    if (strstr(problem.detail, word) == NULL)
        fail_msg("%s: %s", query, problem.detail);
    assert_int_equal(problem.outcome, QUO_NOT_APPLIED);
    assert_int_equal(ask.r, 55);
}

TEST(bad_queries_are_refused)
{
    static const struct {
        const char *query;
        int type;
        const char *word; /* in the detail */
    } rows[] = {
        {"level=strnog", CONSISTENCY,
         "\"strnog\"; the levels are eventual, session, bounded, quorum, strong and all"},
        {"level=", CONSISTENCY, "\"\""},
        {"level", CONSISTENCY, "\"\""},
        {"level=STRONG", CONSISTENCY, "STRONG"},
        {"level=strong%00", CONSISTENCY, "\\x00"},
        {"level=%zz", QUERY, "escape"},
        {"level=aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", QUERY, "too long"},
        {"levle=strong", QUERY,
         "\"levle\" here; there are level, r, w, dw, timeout, max-stale, sloppy, else, within, "
         "ttl, expires"},
        {"=1", QUERY, "\"\""},
        {"Level=strong", QUERY, "Level"},
        {"r=2&r=2", QUERY, "r is given twice"},
        {"level=strong&level=strong", QUERY, "level is given twice"},
        {"r=", QUERY, "r="},
        {"r=-1", QUERY, "-1"},
        {"r=+1", QUERY, "+1"},
        {"r=0x2", QUERY, "0x2"},
        {"r=2.0", QUERY, "2.0"},
        {"r= 2", QUERY, "decimal"},
        {"r=two", QUERY, "two"},
        {"r=1000000000", QUERY, "1000000000"},
        {"w=99999999999999999999", QUERY, "not so many"},
        {"dw=1%202", QUERY, "decimal"},
        {"timeout=", QUERY, "250ms"},
        {"timeout=ms", QUERY, "250ms"},
        {"timeout=s", QUERY, "250ms"},
        {"timeout=1h", QUERY, "1h"},
        {"timeout=1.5s", QUERY, "1.5s"},
        {"timeout=-1s", QUERY, "-1s"},
        {"timeout=0", CONSISTENCY, "0 ms"},
        {"timeout=0s", CONSISTENCY, "0 ms"},
        {"timeout=61s", CONSISTENCY, "61000 ms is not allowed; it must be from 1 to 60000"},
        {"timeout=999999999s", CONSISTENCY, "999999999000"},
        {"timeout=99999999999", CONSISTENCY, "99999999999 ms is not allowed"},
        {"max-stale=99999999999999999999", CONSISTENCY, "A max-stale of at least 18446744073709"},
        {"max-stale=0", CONSISTENCY, "0 ms is not allowed; it must be from 1 to 86400000"},
        {"max-stale=86401s", CONSISTENCY, "86401000"},
        {"max-stale=1441m", CONSISTENCY, "86460000"},
        {"max-stale=soon", QUERY, "250ms"},
        {"max-stale=1s&max-stale=1s", QUERY, "max-stale is given twice"},
        {"sloppy", QUERY, "1 or 0"},
        {"sloppy=yes", QUERY, "1 or 0"},
        {"sloppy=1&sloppy=1", QUERY, "sloppy is given twice"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++)
        expect_refused(rows[i].query, rows[i].type, rows[i].word);
}

TEST(times_to_live_are_read)
{
    static const struct {
        const char *query;
        uint64_t ms;
    } rows[] = {
        {"ttl=1ms", 1},
        {"ttl=30s", 30000},
        {"ttl=5m", 300000},
        {"ttl=12h", 43200000},
        {"ttl=30d", 2592000000},
        {"ttl=2592000000ms", 2592000000},
        {"ttl=3653d", QUO_TTL_MAX_MS},
    };
    struct quo_problem problem;
    struct quo_ask ask;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        assert_true(parse_query(rows[i].query, &ask, &problem));
        assert_int_equal(ask.ttl_ms, rows[i].ms);
        assert_true(quo_ask_is_consistency_unset(&ask)); /* of consistency */
    }
}

TEST(bad_times_to_live_are_refused)
{
    static const struct {
        const char *query, *word;
    } rows[] = {
        {"ttl=", "30s"},
        {"ttl=30", "30s"},
        {"ttl=s", "30s"},
        {"ttl=1.5s", "30s"},
        {"ttl=5y", "5y"},
        {"ttl=0s", "0 ms is not allowed; it must be from 1ms to 3653d"},
        {"ttl=3654d", "315705600000 ms"},
        {"ttl=99999999999999999999ms", "at least 18446744073709551615 ms is not allowed"},
        {"ttl=9999999999999999999d", "at least 18446744073709551615 ms is not allowed"},
        {"ttl=1s&ttl=1s", "ttl is given twice"},
        {"expires=", "2026-12-18T19:00:09.828Z was expected"},
        {"expires=1h", "a moment like"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++)
        expect_refused(rows[i].query, QUERY, rows[i].word);
}

TEST(an_end_is_a_moment)
{
    struct quo_problem problem;
    struct quo_ask ask;

    assert_true(parse_query("expires=2025-12-18T19%3A00:09.828Z", &ask, &problem));
    assert_true(ask.expires_ms == 1766084409828);
    assert_true(parse_query("expires=2025-12-18T20:00:09.828123456+01:00", &ask, &problem));
    assert_true(ask.expires_ms == 1766084409828);
    assert_true(parse_query("expires=1970-01-01T00:00:00Z", &ask, &problem));
    assert_true(ask.expires_ms != 0); /* which would be for ever */
    assert_true(quo_ask_is_consistency_unset(&ask));
}

static bool parse_header(const char *field, struct quo_ask *ret, struct quo_problem *problem)
{
    *ret = QUO_ASK_NOTHING;
    return quo_ask_add_consistency_header(quo_slice_of(field), 0, ret, problem);
}

TEST(headers_are_read)
{
    struct quo_problem problem;
    struct quo_ask header, query;

    assert_true(parse_header("strong;timeout=250;r=2;w=2;dw=1", &header, &problem));
    assert_true(parse_query("dw=1&w=2&r=2&timeout=250ms&level=strong", &query, &problem));
    assert_true(quo_ask_is_same_consistency(&header, &query));
    assert_true(parse_header("bounded;max-stale=500", &header, &problem));
    assert_int_equal(header.stale_ms, 500);
    query = header;
    query.stale_ms = 400;
    assert_false(quo_ask_is_same_consistency(&header, &query));
    assert_true(parse_header("strong;else=session;within=50", &header, &problem));
    assert_true(parse_query("level=strong&else=session&within=50ms", &query, &problem));
    assert_true(quo_ask_is_same_consistency(&header, &query));
    query.fallback = QUO_LEVEL_EVENTUAL;
    assert_false(quo_ask_is_same_consistency(&header, &query));
    assert_true(parse_header("eventual;w=2;sloppy", &header, &problem));
    assert_true(parse_query("level=eventual&w=2&sloppy=1", &query, &problem));
    assert_true(header.sloppy);
    assert_true(quo_ask_is_same_consistency(&header, &query));
    assert_true(parse_header("eventual;w=2;sloppy=?0", &header, &problem));
    assert_false(quo_ask_is_same_consistency(&header, &query));
    assert_true(parse_header(" eventual ", &header, &problem));
    assert_int_equal(header.level, QUO_LEVEL_EVENTUAL);
    assert_false(quo_ask_is_same_consistency(&header, &query));
}

TEST(bad_headers_are_refused)
{
    static const struct {
        const char *field;
        int type;
        const char *word;
    } rows[] = {
        {"", HEADER, "offset 0"},
        {"strong;", HEADER, "offset 7"},
        {"\"strong\"", HEADER, "begin with a level"},
        {"2", HEADER, "begin with a level"},
        {"(strong)", HEADER, "offset 0"},
        {"strong, eventual", HEADER, "offset 6"},
        {"strnog", CONSISTENCY, "strnog"},
        {"strong;x=1", HEADER, "\"x\"; there are r, w, dw, timeout"},
        {"strong;level=all", HEADER, "level"},
        {"strong;ttl=1", HEADER, "\"ttl\"; there are r, w, dw, timeout"},
        {"=2", HEADER, "offset 0"},
        {"r=", HEADER, "offset 2"},
        {"r=2;r=2", HEADER, "given twice"},
        {"r=2;strong", HEADER, "no parameter \"strong\""},
        {"r=2&w=2", HEADER, "offset 3"},
        {"level=strong", HEADER, "level"},
        {"strong;r", HEADER, "whole number of replicas"},
        {"strong;r=two", HEADER, "whole number"},
        {"strong;r=\"2\"", HEADER, "whole number"},
        {"strong;r=-1", HEADER, "whole number"},
        {"strong;r=1000000000", HEADER, "whole number"},
        {"strong;r=2;r=2", HEADER, "\"r\" of Consistency is given twice"},
        {"strong;timeout=1.5", HEADER, "whole number"},
        {"strong;timeout=0", CONSISTENCY, "0 ms"},
        {"strong;timeout=60001", CONSISTENCY, "60001"},
        {"strong;timeout=99999999999", CONSISTENCY, "99999999999 ms is not allowed"},
        {"eventual;sloppy=1", HEADER, "no value"},
        {"strong;else=weak", CONSISTENCY, "weak"},
        {"strong;else=1", HEADER, "must be a level"},
        {"strong;else=eventual;within=0", CONSISTENCY, "0 ms"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_ask ask = {.r = 55};
        struct quo_problem problem = {0};

        if (quo_ask_add_consistency_header(quo_slice_of(rows[i].field), 0, &ask, &problem))
            fail_msg("accepted: %s", rows[i].field);
        if (problem.type != (enum quo_problem_type)rows[i].type ||
            strstr(problem.detail, rows[i].word) == NULL)
            fail_msg("%s: %s", rows[i].field, problem.detail);
        assert_int_equal(ask.r, 55);
    }
}

TEST(the_header_and_the_query_add_up_unless_they_contradict_each_other)
{
    static const struct {
        const char *header, *query, *sum, *conflict;
    } rows[] = {
        {"r=2", "", "r=2", NULL},
        {"w=2; dw=1", "timeout=2s", "w=2&dw=1&timeout=2s", NULL},
        {"all", "timeout=20s", "level=all&timeout=20s", NULL},
        {"max-stale=500", "level=bounded", "level=bounded&max-stale=500", NULL},
        {"strong;timeout=250", "level=strong&timeout=250ms", "level=strong&timeout=250", NULL},
        {"eventual", "level=strong", NULL, "level"},
        {"r=1", "r=2", NULL, "r"},
        {"w=1", "w=2", NULL, "w"},
        {"dw=1", "dw=0", NULL, "dw"},
        {"all;timeout=5", "timeout=5s", NULL, "timeout"},
        {"max-stale=5", "max-stale=5s", NULL, "max-stale"},
        {"w=2;sloppy", "sloppy=0", NULL, "sloppy"},
        {"w=2;sloppy=?0", "sloppy=1", NULL, "sloppy"},
        {"else=session", "else=eventual", NULL, "else"},
        {"within=5", "within=6", NULL, "within"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_query_string query;
        struct quo_problem problem;
        struct quo_ask ask, sum;
        char words[40];

        assert_true(
            quo_query_parse(quo_slice_of(rows[i].query), QUO_PARAMETERS_OF_ASK, &query, &problem));
        assert_true(quo_ask_parse_consistency_query(&query, &ask, &problem));
        assert_int_equal(quo_ask_add_consistency_header(quo_slice_of(rows[i].header), query.given,
                                                        &ask, &problem),
                         rows[i].sum != NULL);
        if (rows[i].sum != NULL) {
            assert_true(parse_query(rows[i].sum, &sum, &problem));
            assert_true(quo_ask_is_same_consistency(&ask, &sum));
        } else {
            snprintf(words, sizeof words, "about %s;", rows[i].conflict);
            assert_non_null(strstr(problem.detail, words));
        }
    }
}
