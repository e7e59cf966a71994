#include "proxy/http/collections/collections.h"
#include "proxy/http/dispatch.h"
#include "tests/support/test.h"
#include "tests/unit/http/header_lines.h"

#define ID "0192f0000000000a000000000000000b"

static struct quo_map *map;
static struct quo_parsed parsed;
static struct quo_problem problem;

static int make_map(void **state)
{
    (void)state;
    map = calloc(1, sizeof *map);
    if (map == NULL)
        return 1;
    map->partition_count = 8;
    map->namespace_count = 2;
    for (uint32_t i = 0; i < 2; i++)
        map->namespaces[i] = (struct quo_namespace){.id = i + 1,
                                                    .kind = i == 0 ? QUO_KIND_CRDT : QUO_KIND_MIXED,
                                                    .n = 3,
                                                    .rs = 2,
                                                    .ws = 2,
                                                    .read_level = QUO_LEVEL_STRONG,
                                                    .write_level = QUO_LEVEL_EVENTUAL,
                                                    .timeout_ms = 1000,
                                                    .value_max = 1000};
    snprintf(map->namespaces[0].name, QUO_NAME_MAX, "social");
    snprintf(map->namespaces[1].name, QUO_NAME_MAX, "default");
    return 0;
}

static int free_map(void **state)
{
    (void)state;
    free(map);
    return 0;
}

AROUND_ALL_TESTS(make_map, free_map);

static bool parse(const char *method, const char *target, const char *headers, const char *body)
{
    struct quo_http_header list[4];
    struct quo_http_request request = {
        .method = quo_slice_of(method),
        .target = quo_slice_of(target),
        .headers = list,
        .header_count = split_headers(headers, list),
        .body = quo_slice_of(body),
    };

    problem.type = QUO_PROBLEM_NONE;
    return quo_request_parse(&request, map, &parsed, &problem);
}

TEST(pages_of_timelines)
{
    assert_true(parse("GET", "/v1/timelines/social/a%2Fb", NULL, ""));
    assert_int_equal(parsed.route, QUO_ROUTE_TIMELINE);
    assert_int_equal(quo_route_collection_type(parsed.route), QUO_COLLECTION_TIMELINE);
    assert_true(quo_slice_equal(quo_slice(parsed.key, parsed.key_len), quo_slice_of("a/b")));
    assert_int_equal(parsed.limit, QUO_PAGE_DEFAULT);
    assert_true(quo_version_is_none(parsed.before));
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_QUORUM);
    assert_true(parse("GET", "/v1/timelines/social/a?level=all&limit=7&before=" ID "&timeout=2s",
                      NULL, ""));
    assert_int_equal(parsed.limit, 7);
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_ALL);
    assert_int_equal(parsed.consistency.r, 3);
    assert_int_equal(parsed.consistency.timeout_ms, 2000);
    assert_true(parsed.before.node == 11);
    assert_true(parse("GET", "/v1/timelines/social/a?before=", NULL, ""));
    assert_true(quo_version_is_none(parsed.before));
}

TEST(appends)
{
    uint64_t digest;

    assert_true(parse("POST", "/v1/timelines/social/a?level=strong&ttl=1h",
                      "content-type: text/plain", "hello"));
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_STRONG);
    assert_true(quo_slice_equal(parsed.write.content_type, quo_slice_of("text/plain")));
    assert_true(parsed.ask.ttl_ms == 3600000);
    assert_false(parsed.write.has_opid);
    assert_true(parse("POST", "/v1/timelines/social/a", "idempotency-key: \"k\"", "hello"));
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_EVENTUAL);
    assert_true(parsed.write.has_opid);
    assert_true(quo_opid_is_keyed(&parsed.write.opid));
    digest = parsed.write.digest;
    /* Whatever is appended is part of it. */
    assert_true(parse("POST", "/v1/timelines/social/a", "idempotency-key: \"k\"", "hello"));
    assert_true(parsed.write.digest == digest);
    assert_true(parse("POST", "/v1/timelines/social/a", "idempotency-key: \"k\"", "hellp"));
    assert_true(parsed.write.digest != digest);
    assert_true(parse("POST", "/v1/timelines/social/a?ttl=1s", "idempotency-key: \"k\"", "hello"));
    assert_true(parsed.write.digest != digest);
    assert_true(parse("POST", "/v1/timelines/social/a", "idempotency-key: \"k\"\ncontent-type: a/b",
                      "hello"));
    assert_true(parsed.write.digest != digest);
}

TEST(entries_and_elements)
{
    assert_true(parse("GET", "/v1/timelines/social/a/entries/" ID "?r=1", NULL, ""));
    assert_int_equal(parsed.route, QUO_ROUTE_ENTRY);
    assert_false(parsed.entry.is_keyed);
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_EVENTUAL);
    assert_true(parse("DELETE", "/v1/timelines/social/a/entries/" ID ID, NULL, ""));
    assert_true(parsed.entry.is_keyed);
    assert_true(parse("GET", "/v1/sets/social/s/elements/x%3Aadd%00", NULL, ""));
    assert_int_equal(parsed.route, QUO_ROUTE_ELEMENT);
    assert_int_equal(quo_route_collection_type(parsed.route), QUO_COLLECTION_SET);
    assert_true(
        quo_slice_equal(quo_slice(parsed.element, parsed.element_len), quo_slice("x:add\0", 6)));
    assert_true(parse("POST", "/v1/sets/social/s:add", NULL, "{}"));
    assert_int_equal(parsed.route, QUO_ROUTE_SET_ADD);
    assert_true(parse("POST", "/v1/sets/social/s:remove?w=2&dw=0", NULL, "{}"));
    assert_int_equal(parsed.route, QUO_ROUTE_SET_REMOVE);
    assert_true(parse("GET", "/v1/sets/social/s", NULL, ""));
    assert_int_equal(parsed.route, QUO_ROUTE_SET);
}

TEST(a_cursor_is_read_back)
{
    char target[64 + QUO_SET_CURSOR_MAX], text[QUO_SET_CURSOR_MAX + 1];
    const struct quo_slice tail = quo_slice("\0\1abc", 5);

    quo_set_cursor_format(1, quo_slice_of("s"), tail, text);
    snprintf(target, sizeof target, "/v1/sets/social/s?cursor=%s", text);
    assert_true(parse("GET", target, NULL, ""));
    assert_true(quo_slice_equal(quo_slice(parsed.after, parsed.after_len), tail));
    snprintf(target, sizeof target, "/v1/sets/social/t?cursor=%s", text);
    assert_false(parse("GET", target, NULL, ""));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
}

TEST(what_can_be_waited_for)
{
    static const char *const targets[] = {
        "/v1/timelines/social/a?wait=50s",
        ("/v1/timelines/social/a?wait=50s&limit=7&before=" ID),
        "/v1/sets/social/s?level=all&wait=50s",
        "/v1/sets/social/s/elements/x?wait=50s",
        "/v1/counters/social/c?wait=50s&level=eventual",
    };

    for (size_t i = 0; i < QUO_COUNT(targets); i++) {
        if (!parse("GET", targets[i], NULL, "") || parsed.wait_ms != 50000)
            fail_msg("%s: %s", targets[i], problem.detail);
        assert_true(parse("HEAD", targets[i], NULL, ""));
    }
    assert_true(parse("GET", "/v1/timelines/social/a", NULL, ""));
    assert_int_equal(parsed.wait_ms, 0);
    assert_false(parse("GET", "/v1/timelines/social/a/entries/" ID "?wait=1s", NULL, ""));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
    assert_non_null(strstr(problem.detail, "use wait with its timeline"));
    assert_false(parse("GET", "/v1/sets/social/s?wait=6m", NULL, ""));
    assert_non_null(strstr(problem.detail, "5m at most"));
}

TEST(what_means_nothing_is_refused)
{
    static const struct {
        const char *method, *target, *headers;
        enum quo_problem_type type;
    } rows[] = {
        {"GET", "/v1/timelines/default/a", NULL, QUO_PROBLEM_KIND_MISMATCH},
        {"GET", "/v1/sets/default/a", NULL, QUO_PROBLEM_KIND_MISMATCH},
        {"GET", "/v1/timelines/nowhere/a", NULL, QUO_PROBLEM_NAMESPACE_NOT_FOUND},
        {"GET", "/v1/timelines/social/", NULL, QUO_PROBLEM_BAD_KEY},
        {"GET", "/v1/timelines/social/a?level=strong", NULL, QUO_PROBLEM_BAD_CONSISTENCY},
        {"GET", "/v1/timelines/social/a?level=bounded", NULL, QUO_PROBLEM_BAD_CONSISTENCY},
        {"GET", "/v1/timelines/social/a?cursor=00", NULL, QUO_PROBLEM_BAD_QUERY},
        {"GET", "/v1/timelines/social/a?before=00", NULL, QUO_PROBLEM_BAD_QUERY},
        {"GET", "/v1/timelines/social/a?limit=0", NULL, QUO_PROBLEM_BAD_QUERY},
        {"GET", "/v1/timelines/social/a?ttl=1s", NULL, QUO_PROBLEM_BAD_QUERY},
        {"POST", "/v1/timelines/social/a?limit=1", NULL, QUO_PROBLEM_BAD_QUERY},
        {"POST", "/v1/timelines/social/a", "if-match: *", QUO_PROBLEM_KIND_MISMATCH},
        {"POST", "/v1/timelines/social/a", "content-type: text/plain; name=caf\xe9",
         QUO_PROBLEM_BAD_HEADER},
        {"POST", "/v1/timelines/social/a", "content-encoding: gzip",
         QUO_PROBLEM_ENCODING_UNSUPPORTED},
        {"GET", "/v1/timelines/social/a/entries/12", NULL, QUO_PROBLEM_NOT_FOUND},
        {"DELETE", "/v1/timelines/social/a/entries/" ID, "idempotency-key: \"k\"",
         QUO_PROBLEM_KIND_MISMATCH},
        {"PUT", "/v1/timelines/social/a", NULL, QUO_PROBLEM_METHOD_NOT_ALLOWED},
        {"POST", "/v1/sets/social/s:add", "idempotency-key: \"k\"", QUO_PROBLEM_KIND_MISMATCH},
        {"POST", "/v1/sets/social/s:add", "content-type: text/html",
         QUO_PROBLEM_BODY_TYPE_UNSUPPORTED},
        {"POST", "/v1/sets/social/s:add?ttl=1s", NULL, QUO_PROBLEM_BAD_QUERY},
        {"POST", "/v1/sets/social/s:add?wait=1s", NULL, QUO_PROBLEM_BAD_QUERY},
        {"POST", "/v1/timelines/social/a?wait=1s", NULL, QUO_PROBLEM_BAD_QUERY},
        {"GET", "/v1/sets/social/s/elements/", NULL, QUO_PROBLEM_BAD_KEY},
        {"GET", "/v1/sets/social/s/elements/%zz", NULL, QUO_PROBLEM_BAD_KEY},
        {"GET", "/v1/sets/social/s?before=" ID, NULL, QUO_PROBLEM_BAD_QUERY},
        {"GET", "/v1/sets/social/s?cursor=0011", NULL, QUO_PROBLEM_BAD_QUERY},
        {"POST", "/v1/sets/social/s:remove?level=bounded&max-stale=1s", NULL,
         QUO_PROBLEM_BAD_CONSISTENCY},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (parse(rows[i].method, rows[i].target, rows[i].headers, "x"))
            fail_msg("taken: %s %s", rows[i].method, rows[i].target);
        if (problem.type != rows[i].type)
            fail_msg("%s %s: %s", rows[i].method, rows[i].target, problem.detail);
    }
}

TEST(names_have_a_limit)
{
    char target[64 + QUO_COLLECTION_NAME_MAX + 2];

    for (size_t len = QUO_COLLECTION_NAME_MAX; len <= QUO_COLLECTION_NAME_MAX + 1; len++) {
        const int at = snprintf(target, sizeof target, "/v1/timelines/social/");
        memset(target + at, 'x', len);
        target[(size_t)at + len] = 0;
        assert_int_equal(parse("GET", target, NULL, ""), len == QUO_COLLECTION_NAME_MAX);
    }
    assert_int_equal(problem.type, QUO_PROBLEM_KEY_TOO_LONG);
    const int at = snprintf(target, sizeof target, "/v1/sets/social/s/elements/");
    memset(target + at, 'x', QUO_ELEMENT_MAX + 1);
    target[at + (int)QUO_ELEMENT_MAX + 1] = 0;
    assert_false(parse("GET", target, NULL, ""));
    assert_int_equal(problem.type, QUO_PROBLEM_KEY_TOO_LONG);
    assert_int_equal(problem.actual, QUO_ELEMENT_MAX + 1);
}
