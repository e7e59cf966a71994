/* yajl_tree_parse leaks whenever it fails, unless a distribution has mended it. Debian has, so no
 * leak check would notice. These tests demand that it is never given a text on which it fails. */
#include <yajl/yajl_tree.h>

#include "proxy/cluster/state/etcd/message.h"
#include "proxy/http/cluster/plans.h"
#include "tests/support/test.h"

/* The linker sends the product's calls here. */
yajl_val __real_yajl_tree_parse(const char *text, char *why, size_t why_size);
yajl_val __wrap_yajl_tree_parse(const char *text, char *why, size_t why_size);

static unsigned parsed;

yajl_val __wrap_yajl_tree_parse(const char *text, char *why, size_t why_size)
{
    yajl_val tree = __real_yajl_tree_parse(text, why, why_size);

    if (tree == NULL)
        fail_msg("yajl_tree_parse was given %s", text);
    parsed++;
    return tree;
}

static struct quo_plan_spec spec;
static struct quo_problem problem;

TEST(a_plan_that_is_cut_off_builds_no_tree)
{
    static const char body[] = "{\"remove\": [\"a\", \"b\"], \"weights\": {\"c\": 100}}";

    parsed = 0;
    for (size_t len = 0; len < strlen(body); len++) {
        assert_false(quo_plan_body_parse(quo_slice(body, len), &spec, &problem));
        assert_int_equal(problem.type, QUO_PROBLEM_BAD_BODY);
    }
    assert_false(quo_plan_body_parse(quo_slice_of("{\"add\": [1]} ["), &spec, &problem));
    assert_true(quo_plan_body_parse(quo_slice_of(body), &spec, &problem));
    assert_int_equal(parsed, 1);
}

TEST(a_deep_plan_is_refused)
{
    char body[2000];

    memset(body, '[', sizeof body / 2);
    memset(body + sizeof body / 2, ']', sizeof body / 2);
    assert_false(quo_plan_body_parse(quo_slice(body, sizeof body), &spec, &problem));
    assert_non_null(strstr(problem.detail, "nested more than 100 deep"));
}

TEST(an_answer_of_etcd_that_is_cut_off_builds_no_tree)
{
    char text[] = "{\"header\": {\"revision\": \"7\"}, \"succeeded\": true}";
    struct quo_etcd_value value;

    parsed = 0;
    assert_true(quo_etcd_parse_cas_response(text, &value));
    for (size_t len = strlen(text); len-- > 0;) {
        text[len] = '\0';
        assert_false(quo_etcd_parse_cas_response(text, &value));
    }
    assert_int_equal(parsed, 1);
}
