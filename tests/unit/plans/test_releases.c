/* Who would not understand the map of a plan keeps it from beginning. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "proxy/cluster/rules/releases.h"
#include "quorate/own_namespace.h"
#include "quorate/rpc.h"
#include "tests/support/small_map.h"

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
    next.plan.replicas = 0;
    small_map_begin(&map, 3, 16, 101);
    small_map_begin(&next, 4, 16, 101);
    quo_map_place(&map);
    quo_map_place(&next);
    for (size_t i = 0; i < QUO_COUNT(known); i++)
        known[i] = QUO_PROTOCOL_ZONES;
    return 0;
}

static bool is_understood(void)
{
    fault = quo_releases_check(&map, &next, known, why, sizeof why);
    return fault == QUO_PLAN_FINE;
}

static void a_map_without_zones_is_for_all(void **state)
{
    (void)state;
    known[0] = QUO_GAUGE_UNKNOWN;
    known[1] = QUO_RELEASE_SAYS_NOTHING;
    known[2] = QUO_PROTOCOL_NOTES;
    assert_true(is_understood());
}

static void zones_are_for_those_who_know_them(void **state)
{
    (void)state;
    name_zones(&next);
    assert_true(is_understood());
    known[0] = QUO_PROTOCOL_NEWEST + 1;
    assert_true(is_understood());
    known[1] = QUO_PROTOCOL_NOTES;
    assert_false(is_understood());
    assert_non_null(strstr(why, "node-2 is connected with a proxy or node of a release without"));
    known[1] = quo_release_known(QUO_GAUGE_UNKNOWN, 1);
    assert_false(is_understood());
    assert_string_equal(why, "node-2 is of a release without zones.");
}

/* It may be one of an older release, which nobody needs to know once there are zones. */
static void who_is_away_holds_up_the_first_zones_alone(void **state)
{
    (void)state;
    name_zones(&next);
    known[2] = quo_release_known(QUO_GAUGE_UNKNOWN, QUO_GAUGE_UNKNOWN);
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

static void fallbacks_are_for_those_who_know_them(void **state)
{
    (void)state;
    small_map_add_namespace(&next, 1, "default", 3);
    assert_true(is_understood());
    next.namespaces[0].read_else = QUO_LEVEL_EVENTUAL;
    assert_true(is_understood());
    known[1] = QUO_RELEASE_SAYS_NOTHING;
    assert_false(is_understood());
    assert_string_equal(why, "node-2 is of a release without read_else and write_else.");
}

/* Earlier releases take all partitions to have as many replicas as the map says. */
static void a_changing_number_of_replicas_is_for_those_who_know_it(void **state)
{
    (void)state;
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
static void who_is_away_holds_up_no_return_to_fewer_replicas(void **state)
{
    (void)state;
    map.entries_digest = 1;
    small_map_add_namespace(&map, 1, QUO_CLUSTER_NAMESPACE, 3);
    next.entries[5].n = 4;
    known[0] = QUO_GAUGE_UNKNOWN;
    assert_false(is_understood());
    map.namespaces[0].n = 2;
    assert_true(is_understood());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_map_without_zones_is_for_all, setup),
        cmocka_unit_test_setup(zones_are_for_those_who_know_them, setup),
        cmocka_unit_test_setup(fallbacks_are_for_those_who_know_them, setup),
        cmocka_unit_test_setup(a_changing_number_of_replicas_is_for_those_who_know_it, setup),
        cmocka_unit_test_setup(who_is_away_holds_up_no_return_to_fewer_replicas, setup),
        cmocka_unit_test_setup(who_is_away_holds_up_the_first_zones_alone, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
