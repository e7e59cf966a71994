/* Who would not understand the map of a plan keeps it from beginning. */
#include "proxy/cluster/rules/releases.h"
#include "quorate/own_namespace.h"
#include "quorate/rpc.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map, next;
static uint64_t known[3];
static enum quo_plan_fault fault;
static char why[256];

static void name_zones(struct quo_map *of)
{
    for (uint32_t i = 0; i < of->node_count; i++)
        snprintf(of->nodes[i].zone, sizeof of->nodes[i].zone, "%u", (unsigned)i);
}

static int setup(void **state)
{
    (void)state;
    next.plan = (struct quo_map_plan){0};
    small_map_begin(&map, 3, 16, 101);
    small_map_begin(&next, 4, 16, 101);
    next.plan.id = 2;
    quo_map_place(&map);
    quo_map_place(&next);
    for (size_t i = 0; i < QUO_COUNT(known); i++)
        known[i] = QUO_PROTOCOL_ZONES;
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

static bool is_understood(void)
{
    fault = quo_releases_check_plan_support(&map, &next, known, why, sizeof why);
    return fault == QUO_PLAN_FINE;
}

TEST(a_map_without_zones_is_for_all)
{
    known[0] = QUO_GAUGE_UNKNOWN;
    known[1] = QUO_RELEASE_SAYS_NOTHING;
    known[2] = QUO_PROTOCOL_NOTES;
    assert_true(is_understood());
}

TEST(zones_are_for_those_who_know_them)
{
    name_zones(&next);
    assert_true(is_understood());
    known[0] = QUO_PROTOCOL_NEWEST + 1;
    assert_true(is_understood());
    known[1] = QUO_PROTOCOL_NOTES;
    assert_false(is_understood());
    assert_non_null(strstr(why, "node-2 is connected with a proxy or node of a release without"));
    known[1] = quo_release_oldest_peer_version(QUO_GAUGE_UNKNOWN, 1);
    assert_false(is_understood());
    assert_string_equal(why, "node-2 is of a release without zones.");
}

TEST(fallbacks_are_for_those_who_know_them)
{
    small_map_add_namespace(&next, 1, "default", 3);
    assert_true(is_understood());
    next.namespaces[0].read_else = QUO_LEVEL_EVENTUAL;
    assert_true(is_understood());
    known[1] = QUO_RELEASE_SAYS_NOTHING;
    assert_false(is_understood());
    assert_string_equal(why, "node-2 is of a release without read_else and write_else.");
}

TEST(weight_quota_and_ttl_wait_for_the_upgrade)
{
    struct quo_namespace *ns = small_map_add_namespace(&next, 1, "default", 3);

    known[1] = QUO_PROTOCOL_QUOTAS - 1;
    for (unsigned member = 0; member < 4; member++) {
        ns->weight = member == 0 ? 2 : 1;
        ns->bytes_max = member == 1;
        ns->ttl_s = member == 2;
        assert_int_equal(is_understood(), member == 3);
        assert_true(member == 3 || strstr(why, "without weight, bytes_max and ttl") != NULL);
    }
}

/* Earlier releases take all partitions to have as many replicas as the map says. */
TEST(a_changing_number_of_replicas_is_for_those_who_know_it)
{
    next.plan.replicas = 4;
    assert_true(is_understood());
    known[1] = QUO_RELEASE_SAYS_NOTHING;
    assert_false(is_understood());
    assert_string_equal(why, "node-2 is of a release without plans for more or fewer replicas.");
    next.plan.replicas = 0;
    assert_true(is_understood());
    next.entries[5].n = 4;
    assert_false(is_understood());
}

/* Nodes that are lost may be the reason why there are to be fewer. */
TEST(who_is_away_holds_up_no_return_to_fewer_replicas)
{
    map.entries_digest = 1;
    small_map_add_namespace(&map, 1, QUO_CLUSTER_NAMESPACE, 3);
    next.entries[5].n = 4;
    known[0] = QUO_GAUGE_UNKNOWN;
    assert_false(is_understood());
    map.namespaces[0].n = 2;
    assert_true(is_understood());
}

/* It may be one of an older release, which nobody needs to know once there are zones. */
TEST(who_is_away_holds_up_the_first_zones_alone)
{
    name_zones(&next);
    known[2] = quo_release_oldest_peer_version(QUO_GAUGE_UNKNOWN, QUO_GAUGE_UNKNOWN);
    assert_false(is_understood());
    assert_int_equal(fault, QUO_PLAN_SILENT_NODE);
    assert_non_null(strstr(why, "node-3 does not answer"));
    name_zones(&map);
    assert_false(is_understood());
    map.entries_digest = 1;
    assert_true(is_understood());
    known[0] = QUO_PROTOCOL_NOTES;
    assert_false(is_understood());
}

TEST(zones_of_a_map_file_do_not_keep_a_dead_node_from_leaving)
{
    name_zones(&next);
    known[2] = QUO_GAUGE_UNKNOWN;
    next.nodes[2].leaving = true;
    assert_false(is_understood());
    name_zones(&map);
    assert_true(is_understood());
    known[1] = QUO_GAUGE_UNKNOWN;
    assert_true(is_understood());
    next.nodes[2].leaving = false;
    assert_false(is_understood());
    map.epoch = 1;
    assert_true(is_understood());
}

/* The zones of a map file are no reason to refuse a removal. */
TEST(who_is_away_holds_up_the_first_removal_alone)
{
    name_zones(&map);
    name_zones(&next);
    quo_namespace_remove(small_map_add_namespace(&next, 1, "shop", 3));
    known[0] = known[1] = QUO_PROTOCOL_DELETIONS;
    known[2] = QUO_GAUGE_UNKNOWN;
    assert_false(is_understood());
    assert_non_null(strstr(why, "Before the cluster uses removed namespaces for the first time"));
    quo_namespace_remove(small_map_add_namespace(&map, 1, "shop", 3));
    small_map_add_namespace(&next, 2, "cache", 3)->read_else = QUO_LEVEL_EVENTUAL;
    quo_namespace_remove(small_map_add_namespace(&next, 3, "feed", 3));
    assert_true(is_understood());
}

TEST(a_growth_needs_every_node_to_confirm_it_once)
{
    known[0] = known[1] = quo_release_oldest_peer_version(QUO_PROTOCOL_GROWTH, 1);
    known[2] = QUO_GAUGE_UNKNOWN;
    next.plan.ns = 1;
    quo_namespace_remove(small_map_add_namespace(&map, 2, "shop", 3));
    assert_false(is_understood());
    map.entries[0].growth.needs_map = 2;
    assert_true(is_understood());
    assert_false(quo_releases_is_any_too_old(&map, known, why, sizeof why));
    known[1]--;
    assert_true(quo_releases_is_any_too_old(&map, known, why, sizeof why));
}
