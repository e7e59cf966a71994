#include "proxy/http/common/parsed.h"
#include "proxy/http/dispatch.h"
#include "proxy/http/listings/listings.h"
#include "tests/support/test.h"
#include "tests/unit/http/header_lines.h"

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
    map->namespace_count = 1;
    map->namespaces[0] = (struct quo_namespace){.id = 1,
                                                .name = "default",
                                                .kind = QUO_KIND_LWW,
                                                .n = 3,
                                                .rs = 2,
                                                .ws = 2,
                                                .read_level = QUO_LEVEL_STRONG,
                                                .write_level = QUO_LEVEL_STRONG,
                                                .timeout_ms = 1000,
                                                .value_max = 1000};
    return 0;
}

static int free_map(void **state)
{
    (void)state;
    free(map);
    return 0;
}

AROUND_ALL_TESTS(make_map, free_map);

static bool parse(const char *target, const char *headers)
{
    struct quo_http_header list[4];
    struct quo_http_request request = {
        .method = quo_slice_of("GET"),
        .target = quo_slice_of(target),
        .headers = list,
        .header_count = split_headers(headers, list),
    };

    problem.type = QUO_PROBLEM_NONE;
    return quo_request_parse(&request, map, &parsed, &problem);
}

TEST(nothing_said_is_all_of_it)
{
    assert_true(parse("/v1/kv/default", NULL));
    assert_int_equal(parsed.route, QUO_ROUTE_LIST);
    assert_string_equal(parsed.ns->name, "default");
    assert_int_equal(parsed.limit, QUO_PAGE_DEFAULT);
    assert_int_equal(parsed.key_len, 0);
    assert_int_equal(parsed.place.partition, 0);
    assert_int_equal(parsed.place.after_len, 0);
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_QUORUM);
    assert_int_equal(parsed.consistency.r, 2);
    assert_int_equal(parsed.consistency.timeout_ms, 1000);
}

TEST(levels_come_from_either_side)
{
    assert_true(parse("/v1/kv/default?prefix=a%2F%00&limit=7&level=eventual&timeout=2s", NULL));
    assert_int_equal(parsed.limit, 7);
    assert_true(quo_slice_equal(quo_slice(parsed.key, parsed.key_len), quo_slice("a/\0", 3)));
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_EVENTUAL);
    assert_int_equal(parsed.consistency.timeout_ms, 2000);
    assert_true(parse("/v1/kv/default?limit=7", "consistency: all;timeout=30"));
    assert_int_equal(parsed.consistency.level, QUO_LEVEL_ALL);
    assert_int_equal(parsed.consistency.r, 3);
    assert_int_equal(parsed.consistency.timeout_ms, 30);
    assert_false(parse("/v1/kv/default?level=all", "consistency: eventual"));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_CONSISTENCY);
}

TEST(cursors_are_for_their_listing)
{
    char cursor[QUO_LIST_CURSOR_MAX], target[QUO_LIST_CURSOR_MAX + 64];
    const struct quo_list_scope scope = {map, 1, quo_slice_of("a/"), false};
    const struct quo_slice after = quo_slice_of("a/b");
    const uint16_t partition = quo_map_partition(map, 1, after);
    int len = (int)quo_list_cursor_format(&scope, partition, after, cursor);

    snprintf(target, sizeof target, "/v1/kv/default?cursor=%.*s&prefix=a%%2F", len, cursor);
    assert_true(parse(target, NULL));
    assert_int_equal(parsed.place.partition, partition);
    assert_true(quo_slice_equal(quo_slice(parsed.place.after, parsed.place.after_len), after));
    snprintf(target, sizeof target, "/v1/kv/default?cursor=%.*s&prefix=a", len, cursor);
    assert_false(parse(target, NULL));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_CURSOR);
    snprintf(target, sizeof target, "/v1/kv/default?cursor=%.*s", len, cursor);
    assert_false(parse(target, NULL));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_CURSOR);
}

TEST(a_cursor_may_come_with_its_own_bounds)
{
    static const struct {
        const char *query;
        bool is_descending, is_valid;
    } rows[] = {
        {"after=a&before=z", false, true},
        {"after=m", false, true},
        {"before=z", false, true},
        {"after=n&before=z", false, false},
        {"after=a&before=y", false, false},
        {"order=key-desc&after=a&before=z", true, true},
        {"order=key-desc&after=a&before=l", true, false},
    };
    char cursor[QUO_LIST_CURSOR_MAX], target[QUO_LIST_CURSOR_MAX + 64];

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        const struct quo_list_scope scope = {map, 1, {NULL, 0}, rows[i].is_descending};
        const int len = (int)quo_list_cursor_format_sorted(
            &scope, quo_slice_of("m"), quo_slice_of(rows[i].is_descending ? "a" : "z"), cursor);

        snprintf(target, sizeof target, "/v1/kv/default?%s&cursor=%.*s", rows[i].query, len,
                 cursor);
        assert_int_equal(parse(target, NULL), rows[i].is_valid);
        assert_int_equal(problem.type,
                         rows[i].is_valid ? QUO_PROBLEM_NONE : QUO_PROBLEM_BAD_CURSOR);
        assert_int_equal(parsed.place.after[0], 'm');
    }
}

TEST(names_are_listed_in_kinds_that_have_them)
{
    map->namespaces[0].kind = QUO_KIND_MIXED;
    assert_false(parse("/v1/timelines/default", NULL));
    assert_int_equal(problem.type, QUO_PROBLEM_KIND_MISMATCH);
    assert_true(parse("/v1/counters/default", NULL));
    assert_int_equal(parsed.listed, QUO_COLLECTION_NONE);
    map->namespaces[0].kind = QUO_KIND_CRDT;
    assert_true(parse("/v1/counters/default", NULL));
    assert_int_equal(parsed.listed, QUO_COLLECTION_COUNTER);
    assert_true(parse("/v1/sets/default", NULL));
    assert_int_equal(parsed.listed, QUO_COLLECTION_SET);
    assert_true(parse("/v1/timelines/default?prefix=a&after=ab&limit=3", NULL));
    assert_int_equal(parsed.listed, QUO_COLLECTION_TIMELINE);
    assert_true(parsed.place.is_sorted);
    assert_true(
        quo_slice_equal(quo_slice(parsed.place.after, parsed.place.after_len), quo_slice_of("ab")));
    assert_false(parse("/v1/timelines/default?values=1", NULL));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
    assert_false(parse("/v1/timelines/default?wait=1s", NULL));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
    assert_non_null(strstr(problem.detail, "use wait with a listing of these keys"));
    /* A cursor is of what gave it. */
    char cursor[QUO_LIST_CURSOR_MAX], target[QUO_LIST_CURSOR_MAX + 64];
    const struct quo_list_scope scope = {
        map, quo_collection_ns(1, QUO_COLLECTION_SET), {NULL, 0}, false};
    const int len =
        (int)quo_list_cursor_format_sorted(&scope, quo_slice_of("x"), quo_slice(NULL, 0), cursor);
    snprintf(target, sizeof target, "/v1/sets/default?cursor=%.*s", len, cursor);
    assert_true(parse(target, NULL));
    snprintf(target, sizeof target, "/v1/timelines/default?cursor=%.*s", len, cursor);
    assert_false(parse(target, NULL));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_CURSOR);
    map->namespaces[0].kind = QUO_KIND_MIXED;
}

TEST(an_order_can_be_asked_for)
{
    static const struct {
        const char *query;
        bool is_sorted, wants_order, wants_values;
        const char *after;
    } rows[] = {
        {"", false, false, false, ""},
        {"prefix=a", true, false, false, ""},
        {"order=key", true, true, false, ""},
        {"values=1", true, true, true, ""},
        {"values=bytes", true, true, true, ""},
        {"values=0&prefix=a", true, false, false, ""},
        {"after=b%2F", true, true, false, "b/"},
        {"prefix=a&after=ab", true, true, false, "ab"},
        {"after=a&before=a", true, true, false, "a"},
        {"prefix=a/&after=a/b%252F", true, true, false, "a/b%2F"},
        {"before=b", true, true, false, ""},
        {"order=key-desc&after=a&before=b", true, true, false, "b"},
        {"wait=1s", true, true, false, ""},
    };
    char target[100];

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        snprintf(target, sizeof target, "/v1/kv/default?%s", rows[i].query);
        assert_true(parse(target, NULL));
        assert_int_equal(parsed.place.is_sorted, rows[i].is_sorted);
        assert_int_equal(parsed.wants_order, rows[i].wants_order);
        assert_int_equal(parsed.wants_values, rows[i].wants_values);
        assert_int_equal(parsed.wants_bytes, strcmp(rows[i].query, "values=bytes") == 0);
        assert_true(quo_slice_equal(quo_slice(parsed.place.after, parsed.place.after_len),
                                    quo_slice_of(rows[i].after)));
    }
}

TEST(what_is_wrong_has_its_problem)
{
    static const struct {
        const char *target, *headers;
        enum quo_problem_type type;
        const char *word;
    } rows[] = {
        {"/v1/kv/", NULL, QUO_PROBLEM_NAMESPACE_NOT_FOUND, "\"\""},
        {"/v1/kv/defualt", NULL, QUO_PROBLEM_NAMESPACE_NOT_FOUND, "\"defualt\""},
        {"/v1/kv/default?limit=0", NULL, QUO_PROBLEM_BAD_QUERY, "1 to 1000"},
        {"/v1/kv/default?before=x&partitions=0", NULL, QUO_PROBLEM_BAD_QUERY, "sorted"},
        {"/v1/kv/default?before=%2", NULL, QUO_PROBLEM_BAD_QUERY, "broken percent-escape"},
        {"/v1/kv/default?prefix=a/&after=a%252Fb", NULL, QUO_PROBLEM_BAD_QUERY, "encoded twice"},
        {"/v1/kv/default?prefix=a/&before=a%252F", NULL, QUO_PROBLEM_BAD_QUERY, "encoded twice"},
        {"/v1/kv/default?prefix=a/&after=2027", NULL, QUO_PROBLEM_BAD_QUERY, "whole key"},
        {"/v1/kv/default?prefix=a/&before=a", NULL, QUO_PROBLEM_BAD_QUERY, "whole key"},
        {"/v1/kv/default?after=b&before=a", NULL, QUO_PROBLEM_BAD_QUERY, "Swap"},
        {"/v1/kv/default?after=ab&before=a&order=key-desc", NULL, QUO_PROBLEM_BAD_QUERY, "Swap"},
        {"/v1/kv/default?order=size", NULL, QUO_PROBLEM_BAD_QUERY, "key or key-desc was expected"},
        {"/v1/kv/default?values=2", NULL, QUO_PROBLEM_BAD_QUERY, "1, bytes or 0"},
        {"/v1/kv/default?wait=6m", NULL, QUO_PROBLEM_BAD_QUERY, "5m at most"},
        {"/v1/kv/default?ttl=5s", NULL, QUO_PROBLEM_BAD_QUERY, "ttl"},
        {"/v1/kv/default?prefix=%2", NULL, QUO_PROBLEM_BAD_KEY, "offset 0"},
        {"/v1/kv/default?level=strong&r=2", NULL, QUO_PROBLEM_BAD_CONSISTENCY, "strong"},
        {"/v1/kv/default", "consistency: bounded", QUO_PROBLEM_BAD_CONSISTENCY, "bounded"},
        {"/v1/kv/default?r=4", NULL, QUO_PROBLEM_BAD_CONSISTENCY, "r=4"},
        {"/v1/kv/default?cursor=AAAA", NULL, QUO_PROBLEM_BAD_CURSOR, "damaged"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        assert_false(parse(rows[i].target, rows[i].headers));
        assert_int_equal(problem.type, rows[i].type);
        assert_non_null(strstr(problem.detail, rows[i].word));
    }
}
