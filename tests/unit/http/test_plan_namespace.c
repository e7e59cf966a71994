/* Namespaces that a plan adds or changes: with the next map, or not at all. */
#include "proxy/cluster/rules/growth.h"
#include "proxy/http/cluster/plans.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map, next;
static char why[400];

static int setup(void **state)
{
    (void)state;
    memset(&map, 0, sizeof map);
    memset(&next, 0, sizeof next);
    small_map_begin(&map, 3, 8, 101);
    small_map_add_namespace(&map, 1, "default", 3);
    quo_map_place(&map);
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

static enum quo_plan_fault start_plan(const char *body)
{
    struct quo_plan_spec spec;
    struct quo_problem problem;

    if (!quo_plan_body_parse(quo_slice_of(body), &spec, &problem))
        fail_msg("%s", problem.detail);
    return quo_plan_start(&map, &spec, &next, why, sizeof why);
}

static void assert_not_understood(const char *body, const char *detail)
{
    struct quo_plan_spec spec;
    struct quo_problem problem;

    assert_false(quo_plan_body_parse(quo_slice_of(body), &spec, &problem));
    if (strstr(problem.detail, detail) == NULL)
        fail_msg("%s is not in %s", detail, problem.detail);
}

TEST(a_new_one_comes_with_the_next_map)
{
    assert_int_equal(start_plan("{\"add_namespace\":{\"name\":\"shop\",\"kind\":\"cas\",\"ws\":3,"
                                "\"require_idempotency_key\":true}}"),
                     QUO_PLAN_FINE);
    assert_int_equal(next.epoch, 4);
    assert_int_equal(next.plan.id, 0);
    assert_int_equal(next.namespace_count, 2);
    const struct quo_namespace *shop = &next.namespaces[1];
    assert_string_equal(shop->name, "shop");
    assert_int_equal(shop->kind, QUO_KIND_CAS);
    assert_int_equal(shop->n, 3);
    assert_int_equal(shop->rs, 2);
    assert_int_equal(shop->ws, 3);
    assert_true(shop->require_idempotency_key);
    assert_int_equal(quo_map_check(&next, why, sizeof why), QUO_OK);
    assert_int_equal(quo_map_check_successor(&map, &next, false, why, sizeof why), QUO_OK);
}

/* What the one before has left on disks would be in the other. */
TEST(no_id_is_used_twice)
{
    assert_int_equal(start_plan("{\"add_namespace\":{\"name\":\"a\",\"kind\":\"lww\"}}"),
                     QUO_PLAN_FINE);
    const uint32_t first = next.namespaces[1].id;
    map.epoch = next.epoch; /* somebody has removed it from the map, with a restart of all */
    assert_int_equal(start_plan("{\"add_namespace\":{\"name\":\"b\",\"kind\":\"lww\"}}"),
                     QUO_PLAN_FINE);
    assert_int_not_equal(next.namespaces[1].id, first);
}

TEST(a_weaker_level_will_do_until_it_is_taken_back)
{
    assert_int_equal(
        start_plan("{\"set_namespace\":{\"name\":\"default\",\"read_else\":\"eventual\","
                   "\"read_within_ms\":50}}"),
        QUO_PLAN_FINE);
    assert_int_equal(next.namespaces[0].read_else, QUO_LEVEL_EVENTUAL);
    assert_int_equal(next.namespaces[0].read_within_ms, 50);
    map = next;
    assert_int_equal(
        start_plan("{\"set_namespace\":{\"name\":\"default\",\"read_else\":\"strong\"}}"),
        QUO_PLAN_FINE);
    assert_int_equal(next.namespaces[0].read_else, 0);
    assert_int_equal(next.namespaces[0].read_within_ms, 0);
}

/* Older releases refuse a map that names these members, so it must not name their defaults. */
TEST(weight_quota_and_ttl_are_in_the_map_only_while_they_are_set)
{
    const struct quo_map_members all = quo_namespace_setting_members();
    const char *const set[] = {"7", "5000000000000", "60"};
    char text[QUO_SETTING_TEXT_MAX];

    assert_int_equal(start_plan("{\"add_namespace\":{\"name\":\"feed\",\"kind\":\"lww\","
                                "\"weight\":7,\"bytes_max\":5000000000000,\"ttl\":60}}"),
                     QUO_PLAN_FINE);
    map = next;
    assert_int_equal(start_plan("{\"set_namespace\":{\"name\":\"feed\","
                                "\"weight\":1,\"bytes_max\":0,\"ttl\":0}}"),
                     QUO_PLAN_FINE);
    for (size_t i = 0; i < QUO_COUNT(set); i++) {
        const struct quo_map_member *member = &all.members[all.count - QUO_COUNT(set) + i];
        assert_true(quo_namespace_format_setting(&map.namespaces[1], member, text));
        assert_string_equal(text, set[i]);
        assert_false(quo_namespace_format_setting(&next.namespaces[1], member, text));
    }
    assert_int_equal(start_plan("{\"add_namespace\":{\"name\":\"shop\",\"kind\":\"cas\"}}"),
                     QUO_PLAN_FINE);
    assert_int_equal(next.namespaces[2].weight, 1);
    assert_not_understood("{\"set_namespace\":{\"name\":\"feed\",\"weight\":0}}",
                          "from 1 to 1000.");
    assert_not_understood("{\"set_namespace\":{\"name\":\"feed\",\"ttl\":\"1h\"}}",
                          "The ttl of a namespace must be a whole number from 0 to 315619200.");
}

TEST(the_same_once_more_changes_nothing)
{
    assert_int_equal(start_plan("{\"add_namespace\":{\"name\":\"default\",\"kind\":\"mixed\"}}"),
                     QUO_PLAN_FINE);
    assert_int_equal(next.epoch, 3);
    assert_int_equal(start_plan("{\"set_namespace\":{\"name\":\"default\",\"rs\":2}}"),
                     QUO_PLAN_FINE);
    assert_int_equal(next.epoch, 3);
}

TEST(only_some_of_it_can_change)
{
    assert_int_equal(start_plan("{\"set_namespace\":{\"name\":\"default\",\"read\":\"bounded\","
                                "\"max_stale_ms\":700}}"),
                     QUO_PLAN_FINE);
    assert_int_equal(next.epoch, 4);
    assert_int_equal(next.namespaces[0].read_level, QUO_LEVEL_BOUNDED);
    assert_int_equal(next.namespaces[0].stale_ms, 700);
    assert_int_equal(next.namespaces[0].id, 1);
    assert_int_equal(
        start_plan("{\"set_namespace\":{\"name\":\"default\",\"timeout_ms\":9,\"ws\":3}}"),
        QUO_PLAN_INVALID);
    assert_string_equal(why, "The ws of namespace default cannot change, since requests by the old "
                             "number and by the new one could miss each other. Add another "
                             "namespace, and copy the keys.");
    assert_int_equal(next.epoch, 3);
    assert_int_equal(next.namespaces[0].timeout_ms, QUO_TIMEOUT_DEFAULT_MS);
    assert_int_equal(start_plan("{\"set_namespace\":{\"name\":\"shop\",\"timeout_ms\":9}}"),
                     QUO_PLAN_NO_NAMESPACE);
}

TEST(only_its_settings_can_change_during_a_plan)
{
    map.plan.id = 3;
    assert_int_equal(start_plan("{\"set_namespace\":{\"name\":\"default\",\"timeout_ms\":9}}"),
                     QUO_PLAN_FINE);
    assert_int_equal(next.plan.id, 3);
    assert_int_equal(start_plan("{\"remove_namespace\":{\"name\":\"default\"}}"), QUO_PLAN_BUSY);
}

#define THREE_REPLICAS "{\"set_namespace\":{\"name\":\"few\",\"n\":3,\"timeout_ms\":9}}"

/* Nobody may follow a map whose n was raised by hand, but everybody follows the plan's last map. */
TEST(more_replicas_take_a_plan)
{
    small_map_add_namespace(&map, 2, "few", 1);
    assert_int_equal(start_plan(THREE_REPLICAS), QUO_PLAN_FINE);
    assert_int_equal(next.plan.id, 4);
    assert_int_equal(next.namespaces[1].timeout_ms, 9);
    assert_ptr_equal(quo_map_find_growing(&next), &next.namespaces[1]);
    map = next;
    assert_int_equal(start_plan(THREE_REPLICAS), QUO_PLAN_FINE);
    assert_int_equal(next.epoch, 4);
    assert_int_equal(start_plan("{\"set_namespace\":{\"name\":\"few\",\"n\":2}}"), QUO_PLAN_BUSY);

    next.epoch++;
    next.namespaces[1] = quo_namespace_resized(&map.namespaces[1], 3);
    assert_int_equal(quo_map_check_successor(&map, &next, true, why, sizeof why), QUO_INVALID);
    next.namespaces[1] = map.namespaces[1];
    for (uint32_t i = 0; i < map.partition_count; i++)
        next.entries[i].growth = quo_ns_growth_for_joint_entry(&map, &map.entries[i]);
    quo_ns_growth_commit_in_map(&next);
    assert_int_equal(next.namespaces[1].ws, 2);
    assert_null(quo_map_find_growing(&next));
    assert_int_equal(quo_map_check_successor(&map, &next, true, why, sizeof why), QUO_OK);
}

/* Nothing moves, so there is nothing to say of zones. */
TEST(it_is_proposed_in_a_cluster_with_zones)
{
    const struct quo_plan_size size = {.fewest = 3, .is_sampled = true};
    struct quo_text text = {0};

    for (uint32_t i = 0; i < map.node_count; i++)
        snprintf(map.nodes[i].zone, sizeof map.nodes[i].zone, "zone-%u", (unsigned)i);
    assert_int_equal(start_plan("{\"add_namespace\":{\"name\":\"shop\",\"kind\":\"cas\"}}"),
                     QUO_PLAN_FINE);
    quo_plan_render_proposal("name", &(struct quo_plan_spec){0}, &next, &size,
                             &(struct quo_advice){0}, &text);
    assert_non_null(strstr(text.data, "\"moving\":0,"));
    assert_null(strstr(text.data, "zone"));
    quo_text_free(&text);
}

TEST(what_is_no_spec_is_refused)
{
    assert_not_understood("{\"add_namespace\":{\"name\":\"shop\"}}", "needs a kind");
    assert_not_understood("{\"add_namespace\":{\"kind\":\"cas\"}}", "needs a name");
    assert_not_understood("{\"add_namespace\":{\"name\":\"shop\",\"id\":7,\"kind\":\"cas\"}}",
                          "no member \"id\" that a plan sets; it has name, kind, n, rs, ws, read");
    assert_not_understood("{\"set_namespace\":{\"name\":\"shop\",\"n\":257}}",
                          "n of a namespace must be a whole number from 1 to 7.");
    assert_not_understood("{\"set_namespace\":{\"name\":\"shop\",\"read\":\"best\"}}",
                          "default level read");
    assert_not_understood("{\"set_namespace\":{\"name\":\"shop\"}}", "Nothing");
    assert_not_understood("{\"remove\":[\"node-1\"],\"set_namespace\":{\"name\":\"shop\",\"n\":1}}",
                          "nodes or a namespace");
    assert_not_understood("{\"add_namespace\":{\"name\":\"a\",\"kind\":\"cas\"},"
                          "\"set_namespace\":{\"name\":\"shop\",\"n\":1}}",
                          "one namespace");
}
