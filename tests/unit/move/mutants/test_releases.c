/* A map gets a member that the last release lacks only when no process of that release is left. */
#include "proxy/cluster/rules/judge.h"
#include "quorate/rpc.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"
#include "tests/unit/service/mutants/needed.h"

static struct quo_map map, next;
static struct quo_cluster_facts facts;
static char why[512];

static void begin_cluster(bool has_ledgers)
{
    small_map_begin(&map, 1, 16, 1);
    small_map_add_namespace(&map, 1, "bank", 3);
    quo_map_place(&map);
    map.has_ledgers = has_ledgers;
    for (facts.count = 0; facts.count < 4; facts.count++)
        facts.nodes[facts.count] = quo_facts_of_sound_node(facts.count + 1);
}

static enum quo_plan_fault judge_ledgers(void)
{
    quo_map_copy(&next, &map);
    next.has_ledgers = true;
    return quo_judge_releases(&map, &facts, &next, why, sizeof why);
}

TEST(the_first_ledger_waits_until_every_release_is_known_to_be_new)
{
    begin_cluster(false);
    assert_int_equal(judge_ledgers(), QUO_PLAN_FINE);
    facts.nodes[2].protocol = QUO_PROTOCOL_OLDEST;
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_MAP_AHEAD_OF_RELEASES, judge_ledgers() == QUO_PLAN_OLD_RELEASE);
    begin_cluster(false);
    facts.nodes[2].answers = false;
    assert_int_equal(judge_ledgers(), QUO_PLAN_SILENT_NODE);
}

TEST(later_maps_need_not_every_node)
{
    begin_cluster(true);
    facts.nodes[2].answers = false;
    assert_int_equal(judge_ledgers(), QUO_PLAN_FINE);
}

TEST(no_later_map_drops_the_ledgers)
{
    begin_cluster(true);
    quo_map_copy(&next, &map);
    next.epoch++;
    assert_int_equal(quo_map_check_successor(&map, &next, false, why, sizeof why), QUO_OK);
    next.has_ledgers = false;
    assert_int_equal(quo_map_check_successor(&map, &next, false, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "add \"ledgers\": true"));
}

static enum quo_plan_fault judge_new_node(void)
{
    static struct quo_plan_size size;
    struct quo_plan_spec spec = {
        .count = 1,
        .changes = {
            {.type = QUO_PLAN_ADD,
             .node = {.name = "node-4", .replica = 4, .host = "a", .port = 1, .weight = 100}}}};

    return quo_judge_request(&map, &facts, &spec, &next, &size, why, sizeof why);
}

TEST(an_old_node_cannot_join_a_cluster_with_ledgers)
{
    for (int has_ledgers = 0; has_ledgers <= 1; has_ledgers++) {
        begin_cluster(has_ledgers);
        assert_int_equal(judge_new_node(), QUO_PLAN_FINE);
        facts.nodes[3].protocol = QUO_PROTOCOL_OLDEST;
        assert_int_equal(judge_new_node(), has_ledgers ? QUO_PLAN_OLD_RELEASE : QUO_PLAN_FINE);
    }
}

static enum quo_plan_fault judge_second_node_of_machine(void)
{
    quo_map_copy(&next, &map);
    small_map_add_node(&next, 4, "node-1_n2");
    return quo_judge_releases(&map, &facts, &next, why, sizeof why);
}

TEST(no_machine_gets_a_second_node_while_an_old_release_counts_nodes)
{
    begin_cluster(false);
    facts.nodes[1] = (struct quo_node_facts){.replica = 2};
    assert_int_equal(judge_second_node_of_machine(), QUO_PLAN_FINE);
    facts.nodes[2].protocol = QUO_PROTOCOL_OLDEST;
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_VOTES_AHEAD_OF_RELEASES,
                        judge_second_node_of_machine() == QUO_PLAN_OLD_RELEASE);
    assert_int_equal(judge_new_node(), QUO_PLAN_FINE);
}
