#include "proxy/http/common/route.h"
#include "tests/support/test.h"

#define ID "v0190000000000001000000000000000b"

TEST(routes_are_found)
{
    static const struct {
        const char *target;
        enum quo_route route;
    } rows[] = {
        {"/", QUO_ROUTE_INDEX},
        {"/?x=1", QUO_ROUTE_INDEX},
        {"/livez", QUO_ROUTE_LIVE},
        {"/readyz?verbose", QUO_ROUTE_READY},
        {"/metrics", QUO_ROUTE_METRICS},
        {"/openapi.yaml", QUO_ROUTE_OPENAPI},
        {"/problems/bad-key", QUO_ROUTE_PROBLEM},
        {"/v1/kv/default/k", QUO_ROUTE_KEY},
        {"http://host:80/livez", QUO_ROUTE_LIVE},
        {"https://host", QUO_ROUTE_INDEX},
        {"http://host?x=1", QUO_ROUTE_INDEX},
        {"HTTP://Host/livez", QUO_ROUTE_LIVE},
        {"ftp://host/livez", QUO_ROUTE_NONE},
        {"http://host/v1/kv/default/k?level=strong", QUO_ROUTE_KEY},
        {"/rels/operation", QUO_ROUTE_RELATION},
        {"/v1/kv/default/k:add", QUO_ROUTE_KEY},
        {"/v1/kv/default/operations", QUO_ROUTE_KEY},
        {"/v1/kv/default/k/operations", QUO_ROUTE_KEY},
        {"/v1/kv/default/replicas", QUO_ROUTE_KEY},
        {"/v1/kv/default/k%2Freplicas", QUO_ROUTE_KEY},
        {"/v1/kv/default/k/replicas", QUO_ROUTE_KEY},
        {"/v1/replicas/default/k/l?timeout=1s", QUO_ROUTE_REPLICAS},
        {"/v1/kv/default/k%2Foperations%2F" ID, QUO_ROUTE_KEY},
        {"/v1/kv/default/k/operations/", QUO_ROUTE_KEY},
        {"/v1/kv/default/k/operations/x:resolve", QUO_ROUTE_KEY},
        {"/v1/kv/default/k/operations/" ID "?level=all", QUO_ROUTE_OPERATION},
        {"/v1/kv/default/k/operations/" ID ":resolve", QUO_ROUTE_RESOLVE},
        {"/v1/kv/default/k/operations/" ID ":resolved", QUO_ROUTE_KEY},
        {"/v1/counters/default/k:add", QUO_ROUTE_ADD},
        {"/v1/batch", QUO_ROUTE_BATCH},
        {"/v1/counters/default/k:ad", QUO_ROUTE_COUNTER},
        {"/v1/counters/default/:add", QUO_ROUTE_ADD},
        {"/v1/counters/default/k", QUO_ROUTE_COUNTER},
        {"/v1/counters/default/k%3Aadd", QUO_ROUTE_COUNTER},
        {"/v1/counters/default:add", QUO_ROUTE_COUNTERS},
        {"/v1/counters/default", QUO_ROUTE_COUNTERS},
        {"/v1/timelines/social?limit=1", QUO_ROUTE_TIMELINES},
        {"/v1/sets/social", QUO_ROUTE_SETS},
        {"/v1/sets/social/", QUO_ROUTE_SET},
        {"/v1/kv/default", QUO_ROUTE_LIST},
        {"/v1/kv/default?prefix=a/b", QUO_ROUTE_LIST},
        {"/v1/kv/", QUO_ROUTE_LIST},
        {"/v1/kv/default/", QUO_ROUTE_KEY},
        {"/v1/kv", QUO_ROUTE_NONE},
        {"/livez/", QUO_ROUTE_NONE},
        {"", QUO_ROUTE_NONE},
        {"*", QUO_ROUTE_NONE},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_target target = quo_route_find(quo_slice_of(rows[i].target));

        if (target.route != rows[i].route)
            fail_msg("%s: %d", rows[i].target, target.route);
    }
}

TEST(captures_are_taken_as_they_stand)
{
    static const struct {
        const char *target, *captures[QUO_CAPTURES_MAX], *query;
    } rows[] = {
        {"/v1/kv/a/b%2Fc?x=/y", {"a", "b%2Fc", ""}, "x=/y"},
        {"/v1/kv/a/b/c", {"a", "b/c", ""}, ""},
        {"/v1/kv/a/b/operations/" ID "?", {"a", "b", ID}, ""},
        {"/v1/kv/a/b/operations/c/d:resolve", {"a", "b/operations/c/d:resolve", ""}, ""},
        {"/v1/counters/a/b:add:add", {"a", "b:add", ""}, ""},
        {"/v1/counters/a/b/c:add", {"a", "b/c", ""}, ""},
        {"http://h/problems/x", {"x", "", ""}, ""},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_target target = quo_route_find(quo_slice_of(rows[i].target));

        for (size_t k = 0; k < QUO_CAPTURES_MAX && rows[i].captures[k][0] != 0; k++)
            assert_true(quo_slice_equal(target.captures[k], quo_slice_of(rows[i].captures[k])));
        assert_true(quo_slice_equal(target.query, quo_slice_of(rows[i].query)));
    }
}

TEST(methods_are_known)
{
    static const char *const names[] = {"GET", "HEAD", "PUT", "DELETE", "PATCH", "POST", "OPTIONS"};
    char list[QUO_ALLOW_MAX];

    for (size_t i = 0; i < QUO_COUNT(names); i++) {
        enum quo_method method = quo_method_parse(quo_slice_of(names[i]));

        quo_methods_format(method, list);
        assert_string_equal(list, names[i]);
        assert_true(quo_method_is_write(method) == (i >= 2 && i <= 5));
    }
    assert_int_equal(quo_method_parse(quo_slice_of("get")), QUO_METHOD_OTHER);
    assert_int_equal(quo_method_parse(quo_slice_of("")), QUO_METHOD_OTHER);
    quo_methods_format(0, list);
    assert_string_equal(list, "");
}

TEST(data_has_a_namespace_and_a_key)
{
    assert_true(quo_route_has_key(QUO_ROUTE_KEY) && quo_route_has_key(QUO_ROUTE_ADD));
    assert_true(quo_route_has_key(QUO_ROUTE_OPERATION) && quo_route_has_key(QUO_ROUTE_RESOLVE));
    assert_false(quo_route_has_key(QUO_ROUTE_METRICS) || quo_route_has_key(QUO_ROUTE_LIST));
}

TEST(the_index_names_every_route)
{
    char page[8192];
    size_t len = quo_routes_page(page, sizeof page);

    assert_true(len < sizeof page);
#define QUO_ROUTE(name, pattern, methods, access, handler, text)                                   \
    assert_non_null(strstr(page, pattern));                                                        \
    assert_non_null(strstr(page, text));
#include "proxy/http/routes.def"
#undef QUO_ROUTE
}
