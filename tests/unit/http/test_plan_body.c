/* What somebody wants of the cluster, as it is written in JSON. */
#include "proxy/http/cluster/plans.h"
#include "tests/support/test.h"

static struct quo_plan_spec spec;
static struct quo_problem problem;

static void expect_refused(const char *body, const char *part)
{
    assert_false(quo_plan_body_parse(quo_slice_of(body), &spec, &problem));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_BODY);
    if (strstr(problem.detail, part) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", problem.detail, part);
}

TEST(zones_name_their_nodes)
{
    assert_true(quo_plan_body_parse(
        quo_slice_of(
            "{\"zones\": {\"a\": [\"node-1\", \"node-4\"], \"eu-west-1b\": [\"node-2\"]},"
            " \"add\": [{\"name\": \"n\", \"host\": \"h\", \"port\": 1, \"zone\": \"2\"}]}"),
        &spec, &problem));
    assert_int_equal(spec.count, 4);
    assert_int_equal(spec.changes[1].type, QUO_PLAN_NAME_ZONE);
    assert_string_equal(spec.changes[1].name, "node-4");
    assert_string_equal(spec.changes[1].node.zone, "a");
    assert_string_equal(spec.changes[2].node.zone, "eu-west-1b");
    assert_string_equal(spec.changes[3].node.zone, "2");
}

TEST(replicas_are_a_number)
{
    assert_true(quo_plan_body_parse(quo_slice_of("{\"replicas\": 5}"), &spec, &problem));
    assert_int_equal(spec.replicas, 5);
    assert_int_equal(spec.count, 0);
    expect_refused("{\"replicas\": 0}", "replicas must be a whole number from 1 to 7");
    expect_refused("{\"replicas\": 8}", "replicas must be a whole number from 1 to 7");
    expect_refused("{\"replicas\": \"5\"}", "replicas must be a whole number from 1 to 7");
}

TEST(what_is_no_zone_is_refused)
{
    expect_refused("{\"zones\": [\"a\"]}", "zones must be an object");
    expect_refused("{\"zones\": {\"a\": \"node-1\"}}", "A zone must be a list");
    expect_refused("{\"zones\": {\"a\": [1]}}", "A zone must be a list of names");
    expect_refused("{\"zones\": {\"Room 2\": [\"node-1\"]}}", "\"Room 2\" is not a zone name");
    expect_refused("{\"zones\": {\"a\": [\"node-1\"], \"b\": [\"node-1\"]}}",
                   "\"node-1\" is named twice in zones");
    expect_refused("{\"zones\": {\"a\": []}}", "The plan changes no node");
    expect_refused("{\"add\": [{\"name\": \"n\", \"host\": \"h\", \"port\": 1, \"zone\": \"\"}]}",
                   "is not a zone name");
}

/* All nodes of the largest cluster in one plan: else their data would move several times. */
TEST(all_nodes_have_room_in_one_plan)
{
    char body[QUO_PLAN_BODY_MAX] = "{\"zones\": {\"a\": [\"node-1\"";
    size_t len = strlen(body);
    for (unsigned i = 2; i <= QUO_NODES_MAX; i++)
        len += (size_t)snprintf(body + len, sizeof body - len, ",\"node-%u\"", i);
    snprintf(body + len, sizeof body - len, "]}}");
    assert_true(quo_plan_body_parse(quo_slice_of(body), &spec, &problem));
    assert_int_equal(spec.count, QUO_NODES_MAX);
}

TEST(a_bad_address_is_refused_as_that_of_a_node_or_a_proxy)
{
    expect_refused("{\"add_proxies\": {\"p\": {\"host\": \"h\", \"port\": 0}}}", "port of a proxy");
    expect_refused("{\"add_proxies\": {\"p\": {\"host\": 1, \"port\": 1}}}", "host of a proxy");
    expect_refused("{\"add_proxies\": {\"p\": {\"host\": \"h:1\", \"port\": 1}}}",
                   "A proxy's host must be without its port");
    expect_refused("{\"add_proxies\": {\"p\": {\"host\": \"h\", \"weight\": 1}}}",
                   "only host and port");
    expect_refused("{\"add_proxies\": {\"p\": \"h:1\"}}", "only host and port");
    expect_refused("{\"addresses\": {\"n\": {\"host\": \"h\", \"port\": 0}}}", "port of a node");
}
