/* Checks which newer maps a running process takes, and which it refuses. */
#include "quorate/cluster.h"
#include "quorate/own_namespace.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map, newer;

static void fill(struct quo_map *to, uint32_t epoch)
{
    small_map_begin(to, epoch, 16, 11);
    small_map_add_namespace(to, 5, "default", 3);
    small_map_add_namespace(to, 6, "bank", 3);
    quo_map_place(to);
}

static int fresh_maps(void **state)
{
    (void)state;
    fill(&map, 1);
    fill(&newer, 2);
    return 0;
}

AROUND_EACH_TEST(fresh_maps, NULL);

static void expect_refused(const char *sentence)
{
    char why[300] = "";
    quo_map_place(&newer);
    assert_int_equal(quo_map_check_successor(&map, &newer, false, why, sizeof why), QUO_INVALID);
    if (strstr(why, sentence) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", why, sentence);
    fresh_maps(NULL);
}

static void follow(bool in_force)
{
    char why[300] = "";
    quo_map_place(&newer);
    if (quo_map_check_successor(&map, &newer, in_force, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    quo_map_adopt_newer(&map, &newer);
}

TEST(each_unsafe_change_is_refused)
{
    newer.cluster++;
    expect_refused("cluster: the map is for a different cluster");
    newer.epoch = 1;
    expect_refused("epoch: must be above that of the map in force, 1; raise it");
    map.epoch = 9;
    expect_refused("epoch: the map is older than the one in force, 9; take the newest");
    newer.partition_count = 32;
    expect_refused("partitions: must stay 16");
    newer.replicas = 2;
    expect_refused("replicas: must stay 3");
    newer.namespace_count = 1;
    expect_refused("namespaces: bank is missing, and running");
    quo_namespace_remove(&map.namespaces[1]);
    expect_refused("namespaces: bank was removed");
    newer.namespaces[0].kind = QUO_KIND_CAS;
    expect_refused("namespaces: kind of default cannot change");
    newer.namespaces[0].n = 1;
    expect_refused("namespaces: n of default cannot change");
    newer.namespaces[1].rs = 3;
    expect_refused("namespaces: rs of bank cannot change");
    newer.namespaces[1].ws = 3;
    expect_refused("namespaces: ws of bank cannot change");
    newer.namespaces[1].retention_s++;
    expect_refused("namespaces: idempotency_retention of bank cannot be raised");
    newer.namespaces[1].retention_s -= 2;
    expect_refused("namespaces: idempotency_retention of bank cannot change");
    newer.nodes[1].replica = 99;
    snprintf(newer.nodes[1].name, sizeof newer.nodes[1].name, "node-4");
    expect_refused(
        "nodes: the map gives partitions to other replicas (without: node-2; new: node-4");
    newer.nodes[1].weight = 100000;
    expect_refused("(without: none; new: none)");
    small_map_add_node(&newer, 14, "node-4")->weight = 100000;
    expect_refused("new: node-4");
}

/* A node of so little weight that it gets no partition. */
TEST(a_node_that_holds_nothing_may_come_and_not_go)
{
    small_map_add_node(&newer, 14, "idle")->weight = 1;
    follow(false);
    assert_int_equal(map.node_count, 4);
    fill(&newer, 3);
    char why[300];
    assert_int_equal(quo_map_check_successor(&map, &newer, false, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "nodes: idle is missing"));
}

TEST(what_was_there_keeps_its_index)
{
    const struct quo_namespace *bank = &map.namespaces[1];
    newer.node_count = newer.namespace_count = 0;
    small_map_add_node(&newer, 13, "third");
    small_map_add_node(&newer, 14, "idle")->weight = 1;
    small_map_add_node(&newer, 12, "node-2");
    small_map_add_node(&newer, 11, "node-1");
    newer.nodes[2].port = 9000;
    small_map_add_namespace(&newer, 7, "new", 3);
    small_map_add_namespace(&newer, 6, "money", 3);
    small_map_add_namespace(&newer, 5, "default", 3);
    newer.namespaces[1].timeout_ms = 77;
    follow(false);
    assert_int_equal(map.epoch, 2);
    assert_int_equal(map.nodes[0].replica, 11);
    assert_int_equal(map.nodes[1].port, 9000);
    assert_string_equal(map.nodes[2].name, "third");
    assert_int_equal(map.nodes[3].replica, 14);
    assert_string_equal(bank->name, "money");
    assert_int_equal(bank->timeout_ms, 77);
    assert_ptr_equal(quo_map_namespace(&map, quo_slice_of("new")), &map.namespaces[2]);
    assert_null(quo_map_namespace(&map, quo_slice_of("bank")));
}

TEST(entries_stay_where_replicas_do)
{
    follow(false);
    for (uint32_t i = 0; i < map.partition_count; i++)
        assert_int_equal(map.entries[i].epoch, 1);
}

/* The nodes were started with a map that has another node in the place of one that was lost. */
TEST(a_proxy_follows_what_is_in_force)
{
    newer.nodes[1].replica = 99;
    follow(true);
    assert_int_equal(map.node_count, 4);
    assert_int_equal(map.nodes[1].replica, 12);
    assert_int_equal(map.nodes[1].port, 0);
    assert_int_equal(map.nodes[3].replica, 99);
    assert_int_equal(map.entries[0].epoch, 2);
    assert_true(quo_entry_has_replica(&map.entries[0], 99));
    fill(&newer, 3); /* and back */
    follow(true);
    assert_int_equal(map.node_count, 4);
    assert_int_equal(map.nodes[1].port, 7012);
    assert_int_equal(map.nodes[3].port, 0);
}

/* `newer` names its entries; partition 3 has node-4 in the place of node-2. */
static void move_one(uint32_t epoch)
{
    fill(&newer, epoch);
    small_map_add_node(&newer, 14, "node-4");
    for (uint32_t i = 0; i < map.partition_count; i++)
        newer.entries[i].epoch = 1;
    newer.entries[3] = (struct quo_entry){
        .epoch = epoch, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {11, 14, 13}};
    newer.entries_digest = quo_map_digest_entries(&newer);
}

static void expect_entries_refused(const char *sentence)
{
    char why[300] = "";
    assert_int_equal(quo_map_check_successor(&map, &newer, true, why, sizeof why), QUO_INVALID);
    if (strstr(why, sentence) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", why, sentence);
}

TEST(moved_entries_are_taken_over)
{
    char why[300];
    const struct quo_entry before = map.entries[5];
    move_one(4);
    if (quo_map_check_successor(&map, &newer, false, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    quo_map_adopt_newer(&map, &newer);
    assert_true(quo_entry_equal(&map.entries[3], &newer.entries[3]));
    assert_true(quo_entry_equal(&map.entries[5], &before));
    assert_true(quo_map_has_entries(&map));
    /* An older copy whose epoch was raised by hand; and the file of the first day likewise. */
    move_one(3);
    newer.epoch = 5;
    newer.entries[3].replicas[1] = 12;
    expect_entries_refused("partitions have moved since this map was made");
    fill(&newer, 6);
    expect_entries_refused("does not say where partitions have moved");
}

TEST(a_plan_changes_the_number_of_replicas)
{
    char why[300];
    move_one(4);
    newer.replicas = 2;
    if (quo_map_check_successor(&map, &newer, false, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    quo_map_adopt_newer(&map, &newer);
    assert_int_equal(map.replicas, 2);
}

/* Its epoch was raised: it lacks a namespace too, and to restart all with it would not help. */
TEST(the_file_of_the_first_day_gets_no_bad_advice)
{
    move_one(4);
    small_map_add_namespace(&newer, 9, "_cluster", 3);
    newer.entries_digest = quo_map_digest_entries(&newer);
    quo_map_adopt_newer(&map, &newer);
    fill(&newer, 5);
    expect_entries_refused("does not say where partitions have moved; take the newest");
    move_one(5);
    newer.entries[3] = map.entries[3];
    newer.entries_digest = quo_map_digest_entries(&newer);
    expect_entries_refused(
        "namespaces: _cluster is missing, where the cluster keeps its own state");
}

/* Whoever is to leave is marked first. */
TEST(only_who_was_removed_may_go)
{
    char why[300] = "";
    move_one(4);
    quo_map_adopt_newer(&map, &newer);
    move_one(5);
    newer.node_count = 3;
    newer.entries[3] = map.entries[5];
    newer.entries[3].epoch = 5;
    assert_int_equal(quo_map_check_successor(&map, &newer, false, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "quorate remove node-4"));
    map.nodes[3].leaving = true;
    assert_int_equal(quo_map_check_successor(&map, &newer, false, why, sizeof why), QUO_OK);
    /* Who has missed a map cannot know. */
    map.nodes[3].leaving = false;
    newer.epoch++;
    assert_int_equal(quo_map_check_successor(&map, &newer, false, why, sizeof why), QUO_OK);
}

/* A proxy was away while all nodes of its map were replaced. */
TEST(moves_among_strangers_are_deferred)
{
    const struct quo_entry joint = {.epoch = 8,
                                    .state = QUO_ENTRY_JOINT,
                                    .n = 3,
                                    .n_next = 3,
                                    .replicas = {21, 22, 23},
                                    .next = {21, 22, 24}};
    fill(&newer, 9);
    for (uint64_t replica = 21; replica < 25; replica++) {
        char name[16];
        snprintf(name, sizeof name, "node-%u", (unsigned)replica);
        small_map_add_node(&newer, replica, name);
    }
    newer.entries[3] = newer.entries[4] = joint;
    newer.entries[4].replicas[2] = 13; /* which was there before */
    newer.entries_digest = quo_map_digest_entries(&newer);
    quo_map_adopt_newer(&map, &newer);
    quo_map_defer_unconfirmed_moves(&map);
    assert_int_equal(map.entries[3].state, QUO_ENTRY_NORMAL);
    assert_int_equal(map.entries[3].epoch, 7);
    assert_memory_equal(map.entries[3].replicas, joint.replicas, 3 * sizeof *joint.replicas);
    assert_true(quo_entry_equal(&map.entries[4], &newer.entries[4]));
    /* With the next map they are no strangers any more. */
    newer.epoch = 10;
    quo_map_adopt_newer(&map, &newer);
    quo_map_defer_unconfirmed_moves(&map);
    assert_true(quo_entry_equal(&map.entries[3], &joint));
}

TEST(a_new_node_takes_the_index_of_the_one_that_left_first)
{
    char why[300];
    for (uint32_t epoch = 2; epoch < 1002; epoch++) {
        fill(&newer, epoch);
        newer.nodes[1].replica = 1000 + epoch;
        quo_map_place(&newer);
        assert_int_equal(quo_map_check_successor(&map, &newer, true, why, sizeof why), QUO_OK);
        quo_map_adopt_newer(&map, &newer);
        assert_int_not_equal(map.nodes[quo_map_node(&map, 1000 + epoch)].port, 0);
    }
    assert_int_equal(map.node_count, QUO_NODES_MAX);
    assert_int_equal(quo_map_node(&map, newer.nodes[0].replica), 0);
    assert_int_equal(quo_map_node(&map, newer.nodes[2].replica), 2);
    for (uint32_t age = 0; age < QUO_NODES_MAX - 2; age++)
        assert_true(quo_map_node(&map, 2001 - age) >= 0);
}

TEST(a_step_of_a_plan_changes_entries_alone)
{
    memset(&map, 0, sizeof map);
    memset(&newer, 0, sizeof newer);
    fill(&map, 2);
    fill(&newer, 3);
    map.entries_digest = 7;
    newer.entries_digest = 8;
    assert_false(quo_map_is_step_of_same_plan(&map, &newer));
    map.plan.id = newer.plan.id = 2;
    assert_true(quo_map_is_step_of_same_plan(&map, &newer));
    newer.nodes[1].leaving = true;
    assert_false(quo_map_is_step_of_same_plan(&map, &newer));
    newer.nodes[1].leaving = false;
    newer.plan.id = 3;
    assert_false(quo_map_is_step_of_same_plan(&map, &newer));
}

TEST(a_copy_is_the_same)
{
    static struct quo_map copy;
    quo_map_copy(&copy, &map);
    assert_int_equal(copy.node_count, map.node_count);
    assert_true(quo_entry_equal(&copy.entries[15], &map.entries[15]));
    assert_int_equal(copy.entries[16].epoch, 0);
}

TEST(a_namespace_grows_only_if_the_entries_tell_of_it)
{
    /* Each is {ns, needs_map, from, to}. The first names this growth, the second a later one. */
    static const struct quo_growth growths[] = {
        {5, 0, 0, 3}, {6, 2, 2, 3}, {6, 1, 0, 3}, {5, 0, 2, 3}, {5, 0, 0, 2}};
    char why[300];
    map.namespaces[0].n = 2;
    for (size_t i = 0; i < QUO_COUNT(growths); i++) {
        newer.entries[0].growth = growths[i];
        assert_int_equal(quo_map_check_successor(&map, &newer, true, why, sizeof why),
                         i < 2 ? QUO_OK : QUO_INVALID);
    }
    newer.entries[0].growth = growths[1];
    newer.namespaces[1].n = 2;
    expect_entries_refused("n of bank cannot change");
}

TEST(an_entry_cannot_change_within_its_epoch)
{
    move_one(4);
    map.entries[3] = (struct quo_entry){4, QUO_ENTRY_JOINT, 3, 3, {11, 12, 13}, {11, 12, 14}, {0}};
    for (int i = 0; i < 3; i++) {
        newer.entries[3] = map.entries[3];
        newer.entries[3].state += i == 0;
        newer.entries[3].n_next += i == 1;
        newer.entries[3].next[2] += i == 2;
        expect_entries_refused("partitions have moved");
    }
}
