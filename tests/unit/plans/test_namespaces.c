/* Requests that add, change or grow a namespace, and the maps that they lead to. */
#include "proxy/cluster/rules/plan.h"
#include "quorate/own_namespace.h"
#include "tests/unit/move/cluster.h"

static struct quo_map *map, next;
static struct quo_plan_spec spec;
static char why[400];

static int setup(void **state)
{
    (void)state;
    map = make_map(5, 5, 4);
    small_map_add_namespace(map, 2, "shop", 3);
    small_map_add_namespace(map, 3, "reads", 3)->ws = 3;
    small_map_add_namespace(map, 4, "all", 3);
    map->namespaces[3].rs = map->namespaces[3].ws = 3;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    free(map);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* The request names the settings that are not 0. If it is granted, its map replaces `map`. */
static enum quo_plan_fault request_change(enum quo_namespace_verb verb,
                                          const struct quo_namespace *ns)
{
    const struct quo_map_members all = quo_namespace_setting_members();
    const uint64_t zero = 0;

    spec.ns = (struct quo_namespace_spec){.verb = verb, .ns = *ns};
    for (size_t i = 0; i < all.count; i++)
        if (memcmp((const char *)ns + all.members[i].offset, &zero, all.members[i].size) != 0)
            spec.ns.said |= 1u << i;
    const enum quo_plan_fault fault = quo_plan_start(map, &spec, &next, why, sizeof why);
    if (fault == QUO_PLAN_FINE)
        quo_map_copy(map, &next);
    return fault;
}
#define EXPECT(fault, verb, ...)                                                                   \
    assert_int_equal(                                                                              \
        request_change(QUO_NAMESPACE_##verb, &(struct quo_namespace){.name = __VA_ARGS__}),        \
        QUO_PLAN_##fault)
#define REFUSED(words, ...)                                                                        \
    do {                                                                                           \
        EXPECT(INVALID, __VA_ARGS__);                                                              \
        assert_non_null(strstr(why, words));                                                       \
    } while (0)

TEST(each_refusal_says_why)
{
    REFUSED("The name of a namespace must be", ADD, QUO_CLUSTER_NAMESPACE, .kind = QUO_KIND_CAS);
    REFUSED("shop already, with another n.", ADD, "shop", .n = 5);
    REFUSED("n must be at most 5", ADD, "new", .kind = QUO_KIND_LWW, .n = 6);
    REFUSED("Of namespace shop, read must not be", SET, "shop", .read_level = QUO_LEVEL_BOUNDED);
    REFUSED("written by its rules", SET, "shop", .kind = QUO_KIND_LWW);
    REFUSED("to a smaller number", SET, "shop", .n = 2);
    REFUSED("could miss each other", SET, "shop", .ws = 3);
    REFUSED("while the cluster runs", SET, "shop", .retention_s = 7);
    REFUSED("can have at most 5 replicas", SET, "shop", .n = 6);
    REFUSED("not both a majority", SET, "reads", .n = 5);
    REFUSED("not both a majority", SET, "all", .n = 5);
    REFUSED("become 3", SET, "shop", .n = 5, .rs = 2);
    REFUSED("become 3", SET, "shop", .n = 5, .ws = 4);
    EXPECT(NO_NAMESPACE, REMOVE, "none");
    assert_string_equal(why, "The cluster has no namespace none.");
    map->namespace_count = QUO_NAMESPACES_MAX;
    REFUSED("the most. Share one by key prefixes, or take", ADD, "new", .kind = QUO_KIND_LWW);
}

TEST(only_a_request_that_changes_something_makes_a_new_map)
{
    const struct quo_namespace *ns = &map->namespaces[4];

    for (int i = 0; i < 2; i++)
        EXPECT(FINE, ADD, "new", .kind = QUO_KIND_LWW, .read_else = QUO_LEVEL_STRONG);
    EXPECT(FINE, ADD, "new", .kind = QUO_KIND_LWW);
    assert_true(map->epoch == 2 && ns->n == 5 && ns->weight == 1 && ns->read_else == 0);
    for (int i = 0; i < 2; i++)
        EXPECT(FINE, SET, "new", .read_else = QUO_LEVEL_SESSION, .write_else = QUO_LEVEL_SESSION);
    assert_true(map->epoch == 3 && ns->read_else != 0 && ns->write_else != 0);
    for (int i = 0; i < 2; i++)
        EXPECT(FINE, SET, "new", .write_else = QUO_LEVEL_STRONG);
    assert_true(map->epoch == 4 && map->plan.id == 0 && ns->write_else == 0);
    REFUSED("with another read_else", ADD, "new", .read_else = QUO_LEVEL_STRONG);
}

TEST(a_growth_is_a_plan_that_only_the_same_request_joins)
{
    small_map_add_namespace(map, 5, "other", 3);
    EXPECT(FINE, SET, "shop", .n = 5, .rs = 3, .ws = 3, .ttl_s = 9);
    assert_true(map->plan.id == 2 && map->plan.ns == 2 && map->plan.n == 5);
    assert_true(map->namespaces[1].n == 3 && map->namespaces[1].ttl_s == 9);
    assert_int_equal(map->entries_digest, quo_map_digest_entries(map));
    EXPECT(FINE, SET, "shop", .n = 5);
    assert_int_equal(map->epoch, 2);
    EXPECT(BUSY, SET, "shop", .n = 4);
    EXPECT(BUSY, SET, "other", .n = 5);
    EXPECT(BUSY, REMOVE, "other");
    EXPECT(FINE, SET, "other", .ttl_s = 9);
}

TEST(a_growth_copies_to_its_new_replicas_and_can_lose_nothing)
{
    static const bool up[QUO_NODES_MAX];
    struct quo_plan_size size;

    map->partition_count = 1;
    map->namespaces[0].n = 3;
    EXPECT(FINE, SET, "shop", .n = 4);
    assert_int_equal(quo_plan_count_and_check_moves(map, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(size.copies[i], map->nodes[i].replica == map->entries[0].replicas[3]);
        assert_int_equal(size.gives[i], 0);
    }
}

TEST(cancelling_a_growth_renews_only_the_entries_that_it_had_reached)
{
    static struct quo_move_reports reports;
    struct quo_entry before[2] = {map->entries[0], map->entries[1]};

    EXPECT(FINE, SET, "shop", .n = 4);
    /* The growth begins only when every member has the present entry. */
    for (uint32_t i = 0; i < 5; i++)
        reports.nodes[i].answers = true;
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(quo_move_compute_next_map(map, &reports, &next), QUO_MOVE_WAIT);
        reports.nodes[i].epoch = 2;
    }
    assert_int_equal(quo_move_compute_next_map(map, &reports, &next), QUO_MOVE_PUBLISH);
    next.entries[1] = before[1];
    assert_true(quo_plan_cancel(&next, 2, map));
    before[0].epoch = map->epoch;
    for (int i = 0; i < 2; i++)
        assert_true(quo_entry_equal(&map->entries[i], &before[i]));
    assert_int_equal(map->entries_digest, quo_map_digest_entries(map));
    assert_false(quo_plan_cancel(map, 0, &next));
}
