#include "proxy/http/common/parsed.h"
#include "tests/support/test.h"
#include "tests/unit/http/header_lines.h"

enum { HEADERS_MAX = 8 };

static bool parse(const char *headers, struct quo_opid *ret, struct quo_problem *problem)
{
    struct quo_http_header list[HEADERS_MAX];
    struct quo_http_request request = {.headers = list};

    request.header_count = split_headers(headers, list);
    problem->type = QUO_PROBLEM_NONE;
    return quo_idempotency_parse(&request, ret, problem);
}

TEST(keys_name_operations)
{
    static const struct {
        const char *header, *key;
    } rows[] = {
        {"idempotency-key: \"8e03978e-40d5-43dd-bc93-6894a57f9324\"",
         "8e03978e-40d5-43dd-bc93-6894a57f9324"},
        {"idempotency-key: 8e03978e-40d5-43dd-bc93-6894a57f9324",
         "8e03978e-40d5-43dd-bc93-6894a57f9324"},
        {"idempotency-key: once", "once"},
        {"idempotency-key: 1", "1"},
        {"idempotency-key: \"a b, \\\"c\\\\\"", "a b, \"c\\"},
    };
    struct quo_opid opid, want;
    struct quo_problem problem;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (!parse(rows[i].header, &opid, &problem))
            fail_msg("%s: %s", rows[i].header, problem.detail);
        want = quo_opid_of_key(quo_slice_of(rows[i].key));
        assert_true(quo_opid_equal(&opid, &want));
        assert_true(quo_opid_is_keyed(&opid));
    }
}

TEST(bad_keys_are_refused)
{
    static const char *const rows[] = {
        "idempotency-key: ",
        "idempotency-key: \"\"",
        "idempotency-key: \"x",
        "idempotency-key: a b",
        "idempotency-key: \"x\";p=1",
        "idempotency-key: \"x\" \"y\"",
        "idempotency-key: \"\xff\"",
        "idempotency-key: \xff",
        "idempotency-key: a,b",
        "idempotency-key: (a)",
        "idempotency-key: x\nidempotency-key: x",
    };
    struct quo_problem problem;
    struct quo_opid opid;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (parse(rows[i], &opid, &problem))
            fail_msg("accepted: %s", rows[i]);
        assert_int_equal(problem.type, QUO_PROBLEM_BAD_HEADER);
        assert_non_null(strstr(problem.detail, "Idempotency-Key"));
    }
}

TEST(the_length_is_limited)
{
    char header[1200];
    struct quo_problem problem;
    struct quo_opid opid, quoted;

    snprintf(header, sizeof header, "idempotency-key: %0*d", (int)QUO_IDEMPOTENCY_KEY_MAX, 0);
    assert_true(parse(header, &opid, &problem));
    snprintf(header, sizeof header, "idempotency-key: \"%0*d\"", (int)QUO_IDEMPOTENCY_KEY_MAX, 0);
    assert_true(parse(header, &quoted, &problem));
    assert_true(quo_opid_equal(&opid, &quoted));
    for (int quotes = 0; quotes < 2; quotes++) {
        snprintf(header, sizeof header, "idempotency-key: %s%0*d%s", quotes ? "\"" : "",
                 (int)QUO_IDEMPOTENCY_KEY_MAX + 1, 0, quotes ? "\"" : "");
        assert_false(parse(header, &opid, &problem));
        assert_int_equal(problem.limit, QUO_IDEMPOTENCY_KEY_MAX);
        assert_int_equal(problem.actual, QUO_IDEMPOTENCY_KEY_MAX + 1);
    }
    /* Escapes are not counted, but bound what is looked at. */
    memcpy(header, "idempotency-key: \"", 18);
    for (size_t i = 0; i < QUO_IDEMPOTENCY_KEY_MAX + 1; i++)
        memcpy(header + 18 + 2 * i, "\\\"", 2);
    memcpy(header + 18 + 2 * QUO_IDEMPOTENCY_KEY_MAX, "\"", 2);
    assert_true(parse(header, &opid, &problem));
    memcpy(header + 18 + 2 * QUO_IDEMPOTENCY_KEY_MAX, "\\\"\"", 4);
    assert_false(parse(header, &opid, &problem));
}

static struct quo_parsed parsed;

static uint64_t digest(const char *body)
{
    return quo_idempotency_digest(&parsed, quo_slice_of(body));
}

static void start_with(enum quo_method method)
{
    memset(&parsed, 0, sizeof parsed);
    parsed.method = method;
    parsed.write.content_type = quo_slice_of("a/b");
    parsed.write.by = 1;
}

static void assert_differs(uint64_t *digests, size_t *count, uint64_t next)
{
    for (size_t i = 0; i < *count; i++)
        assert_true(digests[i] != next);
    digests[(*count)++] = next;
}

TEST(digests_tell_requests_apart)
{
    uint64_t seen[32];
    size_t count = 0;

    start_with(QUO_METHOD_PUT);
    assert_differs(seen, &count, digest("x"));
    assert_differs(seen, &count, digest(""));
    assert_differs(seen, &count, digest("xy"));
    parsed.write.content_type = quo_slice_of("a/bx");
    assert_differs(seen, &count, digest(""));
    assert_differs(seen, &count, digest("x"));
    parsed.write.condition = QUO_CONDITION_PRESENT;
    assert_differs(seen, &count, digest("x"));
    parsed.write.condition = QUO_CONDITION_TAGS;
    assert_differs(seen, &count, digest("x"));
    parsed.write.tag_count = 1;
    assert_differs(seen, &count, digest("x"));
    parsed.write.tags[0].node = 1;
    assert_differs(seen, &count, digest("x"));
    parsed.ask.ttl_ms = 1;
    assert_differs(seen, &count, digest("x"));
    parsed.ask.ttl_ms = 2;
    assert_differs(seen, &count, digest("x"));
    parsed.ask.ttl_ms = 0;
    parsed.ask.expires_ms = 1766084409000;
    assert_differs(seen, &count, digest("x"));
    start_with(QUO_METHOD_DELETE);
    assert_differs(seen, &count, digest("x"));
    start_with(QUO_METHOD_PATCH);
    assert_differs(seen, &count, digest("x"));
    assert_differs(seen, &count, digest("y"));
    start_with(QUO_METHOD_POST);
    assert_differs(seen, &count, digest("x"));
    parsed.write.by = 2;
    assert_differs(seen, &count, digest("x"));
    parsed.write.has_min = true;
    assert_differs(seen, &count, digest("x"));
    parsed.write.min = 1;
    assert_differs(seen, &count, digest("x"));
    parsed.write.has_min = false;
    parsed.write.has_max = true;
    parsed.write.max = 1;
    assert_differs(seen, &count, digest("x"));
}

TEST(digests_see_nothing_else)
{
    uint64_t first;

    start_with(QUO_METHOD_DELETE);
    first = digest("x");
    parsed.write.content_type = quo_slice_of("other");
    parsed.consistency.w = 3;
    parsed.prefers_representation = true;
    assert_true(digest("y") == first);
    start_with(QUO_METHOD_POST);
    first = digest("{\"by\":1}");
    parsed.write.min = 7; /* not given */
    assert_true(digest("{ \"by\": 1 }") == first);
}

/* Records remember digests for days, across releases. */
TEST(digests_are_for_ever)
{
    start_with(QUO_METHOD_PUT);
    parsed.write.condition = QUO_CONDITION_TAGS;
    parsed.write.tag_count = 1;
    parsed.write.tags[0] = (struct quo_version){0xa00, 0xb00};
    assert_true(digest("value") == 0xccb3062eee011eaf);
    start_with(QUO_METHOD_POST);
    parsed.write.by = -5;
    parsed.write.has_min = true;
    assert_true(digest("") == 0x1715505831102c09);
}
