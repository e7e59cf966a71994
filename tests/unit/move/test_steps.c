/* One partition on its way, step by step, and why it waits. */
#include "cluster.h"

enum { A = 1, B, C, D, E };

static struct quo_map *map, *next;
static struct quo_move_reports *reports;

static int begin_test(void **state)
{
    (void)state;
    map = make_map(3, 3, 1);
    /* In an order that the tests can name. */
    for (uint8_t i = 0; i < 3; i++)
        map->entries[0].replicas[i] = (uint64_t)A + i;
    next = new_map();
    reports = calloc(1, sizeof *reports);
    assert_non_null(reports);
    return 0;
}

static int end_test(void **state)
{
    (void)state;
    free(map);
    free(next);
    free(reports);
    return 0;
}

AROUND_EACH_TEST(begin_test, end_test);

static void set_node(uint64_t replica, bool answers, bool silent)
{
    const int node = quo_map_node(map, replica);
    assert_true(node >= 0);
    reports->nodes[node].answers = answers;
    reports->nodes[node].silent = silent;
}

static void all_answer(void)
{
    for (uint32_t i = 0; i < map->node_count; i++)
        reports->nodes[i] = (struct quo_move_node){.answers = true, .epoch = map->epoch};
}

/* Publishes what the step says; expects it to be of this state. */
static const struct quo_entry *publishes(enum quo_entry_state state, uint64_t third)
{
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    assert_int_equal(next->epoch, map->epoch + 1);
    assert_true(quo_map_has_entries(next));
    quo_map_copy(map, next);
    const struct quo_entry *entry = &map->entries[0];
    assert_int_equal(entry->epoch, map->epoch);
    assert_int_equal(entry->state, state);
    assert_int_equal((state == QUO_ENTRY_NORMAL ? entry->replicas : entry->next)[2], third);
    return entry;
}

static void waits(enum quo_move_cause cause, uint64_t replica, uint64_t other)
{
    struct quo_move_progress progress;
    struct quo_move_wait wait = {0};
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_WAIT);
    assert_int_equal(quo_move_explain_progress(map, reports, &progress, &wait, 1), 1);
    assert_int_equal(wait.cause, cause);
    assert_int_equal(wait.replica, replica);
    assert_int_equal(wait.other, other);
}

static void say(uint64_t replica, enum quo_moving_stage stage, uint16_t missing)
{
    hear(reports, map, replica, 0, map->entries[0].epoch, stage, missing);
}

static void ends_without(uint64_t replica)
{
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    quo_map_copy(map, next);
    assert_true(quo_map_node(map, replica) < 0);
    assert_int_equal(map->plan.id, 0);
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_DONE);
}

static void resizes(enum quo_entry_state state, uint8_t n, uint8_t n_next)
{
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    quo_map_copy(map, next);
    assert_int_equal(map->entries[0].state, state);
    assert_int_equal(map->entries[0].n, n);
    assert_int_equal(map->entries[0].n_next, n_next);
}

TEST(test_more_replicas_come_together)
{
    add_node(map, D, 0);
    add_node(map, E, 0);
    plan_replicas(map, 5);
    all_answer();
    set_node(E, false, false);
    waits(QUO_MOVE_FOR_COMING, E, 0);
    all_answer();
    resizes(QUO_ENTRY_JOINT, 3, 5);
    assert_int_equal(map->replicas, 3);
    for (uint64_t replica = A; replica <= C; replica++)
        say(replica, QUO_MOVING_ADOPTED, 0);
    say(D, QUO_MOVING_READY, 0);
    say(E, QUO_MOVING_FILLING, 1);
    waits(QUO_MOVE_FOR_FILLING, E, A);
    say(E, QUO_MOVING_READY, 0);
    resizes(QUO_ENTRY_NORMAL, 5, 0);
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    assert_int_equal(next->replicas, 5);
    assert_int_equal(next->plan.id, 0);
    assert_int_equal(next->plan.replicas, 0);
}

/* After a disaster that is what lets a plan go on. */
TEST(test_fewer_replicas_wait_for_nobody)
{
    add_node(map, D, 0);
    add_node(map, E, 0);
    map->replicas = map->entries[0].n = 5;
    map->entries[0].replicas[3] = D;
    map->entries[0].replicas[4] = E;
    plan_replicas(map, 3);
    for (uint64_t replica = A; replica <= E; replica++)
        set_node(replica, false, true);
    resizes(QUO_ENTRY_JOINT, 5, 3);
    resizes(QUO_ENTRY_NORMAL, 3, 0);
}

TEST(test_a_replica_that_answers_is_replaced)
{
    struct quo_move_progress progress;
    plan(map, C, D);
    all_answer();
    assert_int_equal(quo_move_explain_progress(map, reports, &progress, NULL, 0), 0);
    const struct quo_entry *entry = publishes(QUO_ENTRY_JOINT, D);
    assert_int_equal(entry->replicas[2], C);
    waits(QUO_MOVE_FOR_ADOPTION, A, 0);
    say(A, QUO_MOVING_ADOPTED, 0);
    say(B, QUO_MOVING_ADOPTED, 0);
    waits(QUO_MOVE_FOR_ADOPTION, C, 0);
    say(C, QUO_MOVING_ADOPTED, 0);
    say(D, QUO_MOVING_EMPTYING, 7);
    waits(QUO_MOVE_FOR_EMPTYING, D, A);
    say(D, QUO_MOVING_FILLING, 4);
    waits(QUO_MOVE_FOR_FILLING, D, C);
    say(D, QUO_MOVING_READY, 0);
    publishes(QUO_ENTRY_NORMAL, D);
    /* Who keeps what others need stays until it has handed it on. */
    reports->nodes[quo_map_node(map, C)].owes = true;
    waits(QUO_MOVE_FOR_HINTS, C, 0);
    reports->nodes[quo_map_node(map, C)].owes = false;
    ends_without(C);
}

TEST(test_a_silent_replica_is_replaced_at_once)
{
    plan(map, C, D);
    all_answer();
    set_node(C, false, false);
    waits(QUO_MOVE_FOR_LEAVING, C, 0);
    set_node(C, false, true);
    set_node(D, false, true);
    waits(QUO_MOVE_FOR_COMING, D, 0);
    set_node(D, true, false);
    set_node(B, false, false);
    waits(QUO_MOVE_FOR_STAYING, B, 0);
    set_node(B, true, false);
    publishes(QUO_ENTRY_GONE, D);
    say(A, QUO_MOVING_ADOPTED, 0);
    say(B, QUO_MOVING_ADOPTED, 0);
    say(D, QUO_MOVING_READY, 0);
    publishes(QUO_ENTRY_NORMAL, D);
    ends_without(C);
}

TEST(test_who_leaves_falls_silent)
{
    plan(map, C, D);
    all_answer();
    publishes(QUO_ENTRY_JOINT, D);
    say(A, QUO_MOVING_ADOPTED, 0);
    say(B, QUO_MOVING_ADOPTED, 0);
    say(D, QUO_MOVING_FILLING, 4);
    set_node(C, false, false);
    waits(QUO_MOVE_FOR_LEAVING, C, 0);
    set_node(C, false, true);
    publishes(QUO_ENTRY_GONE, D);
    /* What was found under the earlier epoch does not count. */
    hear(reports, map, D, 0, map->epoch - 1, QUO_MOVING_READY, 0);
    waits(QUO_MOVE_FOR_ADOPTION, A, 0);
    say(A, QUO_MOVING_ADOPTED, 0);
    say(B, QUO_MOVING_ADOPTED, 0);
    waits(QUO_MOVE_FOR_ADOPTION, D, 0);
    say(D, QUO_MOVING_READY, 0);
    publishes(QUO_ENTRY_NORMAL, D);
}

/* Ready under the joint entry, and then who leaves is silent: nothing that it had is missing. */
TEST(test_who_is_ready_waits_for_nobody)
{
    plan(map, C, D);
    all_answer();
    publishes(QUO_ENTRY_JOINT, D);
    for (uint64_t replica = A; replica <= C; replica++)
        say(replica, QUO_MOVING_ADOPTED, 0);
    say(D, QUO_MOVING_READY, 0);
    set_node(C, false, true);
    publishes(QUO_ENTRY_NORMAL, D);
}

TEST(test_a_plan_is_taken_back)
{
    for (int silent = 0; silent < 2; silent++) {
        plan(map, C, silent ? E : D);
        all_answer();
        set_node(C, !silent, silent);
        publishes(silent ? QUO_ENTRY_GONE : QUO_ENTRY_JOINT, silent ? E : D);
        map->plan.id = 0;
        node_named(map, C)->leaving = false;
        publishes(QUO_ENTRY_NORMAL, C);
        assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_DONE);
        node_named(map, D)->leaving = true;
    }
}

/* Somebody who stays is away: the partition goes back, so that others have its place. */
TEST(test_a_partition_does_not_wait_for_the_silent)
{
    plan(map, C, D);
    all_answer();
    publishes(QUO_ENTRY_JOINT, D);
    set_node(A, false, false);
    waits(QUO_MOVE_FOR_STAYING, A, 0);
    set_node(A, false, true);
    publishes(QUO_ENTRY_NORMAL, C);
    waits(QUO_MOVE_FOR_STAYING, A, 0);
    set_node(A, true, false);
    /* It has to know that it came to nothing, or it would keep what it has got. */
    waits(QUO_MOVE_FOR_ADOPTION, D, 0);
    reports->nodes[quo_map_node(map, D)].epoch = map->epoch;
    publishes(QUO_ENTRY_JOINT, D);
}

/* It may come back with eventual writes that no other node has. */
TEST(test_a_node_that_only_gives_a_partition_away_is_waited_for)
{
    plan(map, C, D);
    node_named(map, C)->leaving = false;
    all_answer();
    set_node(C, false, true);
    waits(QUO_MOVE_FOR_STAYING, C, 0);
    set_node(C, true, false);
    publishes(QUO_ENTRY_JOINT, D);
    set_node(C, false, true);
    publishes(QUO_ENTRY_NORMAL, C);
    all_answer();
    set_node(C, false, true);
    waits(QUO_MOVE_FOR_STAYING, C, 0);
    map->plan.accept_loss = true;
    publishes(QUO_ENTRY_GONE, D);
}

TEST(test_too_few_would_be_left)
{
    node_named(map, B)->leaving = true;
    add_node(map, E, B);
    plan(map, C, D);
    all_answer();
    set_node(B, false, true);
    set_node(C, false, true);
    waits(QUO_MOVE_FOR_QUORUM, C, 0);
    map->plan.accept_loss = true;
    waits(QUO_MOVE_FOR_DESTRUCTION, C, 0);
    map->plan.destroyed = true;
    const struct quo_entry *entry = publishes(QUO_ENTRY_GONE, D);
    assert_int_equal(entry->next[1], E);
    say(A, QUO_MOVING_ADOPTED, 0);
    say(D, QUO_MOVING_READY, 0);
    say(E, QUO_MOVING_READY, 0);
    publishes(QUO_ENTRY_NORMAL, D);
}

/* With quorums that are no majorities one replica alone could serve who knows nothing of it all. */
TEST(test_a_single_replica_may_still_serve)
{
    map->namespaces[0].rs = 1;
    map->namespaces[0].ws = 3;
    plan(map, C, D);
    all_answer();
    set_node(C, false, true);
    waits(QUO_MOVE_FOR_QUORUM, C, 0);
    map->plan.accept_loss = true;
    waits(QUO_MOVE_FOR_DESTRUCTION, C, 0);
    map->plan.destroyed = true;
    publishes(QUO_ENTRY_GONE, D);
}

TEST(test_reports_are_checked)
{
    static const uint8_t partition[17] = {0, 1, [5] = 1, 1}, stage[17] = {[5] = 1, 5},
                         none[17] = {0};
    const struct quo_slice bad[] = {quo_slice(partition, 17), quo_slice(stage, 17),
                                    quo_slice(none, 17), quo_slice(stage, 16)};
    for (size_t i = 0; i < QUO_COUNT(bad); i++)
        assert_int_equal(quo_move_store_node_reports(reports, map, A, 1, bad[i]), QUO_MALFORMED);
    assert_int_equal(quo_move_store_node_reports(reports, map, A, 1, quo_slice(NULL, 0)), QUO_OK);
}

TEST(test_a_late_report_does_not_replace_a_newer_one)
{
    struct quo_move_progress progress;
    plan(map, C, D);
    all_answer();
    publishes(QUO_ENTRY_JOINT, D);
    for (uint64_t replica = A; replica <= D; replica++)
        say(replica, replica == D ? QUO_MOVING_READY : QUO_MOVING_ADOPTED, 0);
    hear(reports, map, D, 0, map->epoch - 1, QUO_MOVING_FILLING, 1);
    assert_int_equal(quo_move_explain_progress(map, reports, &progress, NULL, 0), 0);
    assert_true(progress.left == 1 && progress.moving == 1 && progress.records == 1000);
    /* Readiness under a later entry says nothing about this one. */
    hear(reports, map, D, 0, map->epoch + 1, QUO_MOVING_READY, 0);
    assert_int_equal(quo_move_explain_progress(map, reports, &progress, NULL, 0), 1);
}

/* The reports of the abandoned replicas must not crowd out those of the last one. */
TEST(test_a_move_is_taken_back_each_time_its_new_replica_is_replaced)
{
    uint64_t comer = D;
    plan(map, C, comer);
    for (;; comer++) {
        all_answer();
        publishes(QUO_ENTRY_JOINT, comer);
        for (uint64_t replica = A; replica <= C; replica++)
            say(replica, QUO_MOVING_ADOPTED, 0);
        say(comer, QUO_MOVING_READY, 0);
        if (comer == D + QUO_ENTRY_MEMBERS_MAX)
            break;
        plan(map, comer, comer + 1);
        publishes(QUO_ENTRY_NORMAL, C);
    }
    publishes(QUO_ENTRY_NORMAL, comer);
    /* The plan lasts as long as any leaving node has hints, but the others need not wait. */
    reports->nodes[quo_map_node(map, C)].owes = true;
    assert_int_equal(
        quo_move_explain_progress(map, reports, &(struct quo_move_progress){0}, NULL, 0), 1);
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    assert_true(next->node_count == 4 && next->plan.id == map->plan.id);
    quo_map_copy(map, next);
    waits(QUO_MOVE_FOR_HINTS, C, 0);
}

TEST(test_a_move_is_taken_back_if_a_quorum_needs_the_silent_leaver)
{
    map->namespaces[0].ws = 3;
    plan(map, C, D);
    all_answer();
    publishes(QUO_ENTRY_JOINT, D);
    set_node(C, false, true);
    publishes(QUO_ENTRY_NORMAL, C);
}

/* Only the last partition is on the silent E. The others all move to A, or to three nodes. */
TEST(test_moves_are_limited_and_those_from_a_silent_node_go_first)
{
    enum { COUNT = 512, LAST = COUNT - 1 };
    for (uint32_t takers = 1; takers <= 3; takers += 2) {
        struct quo_move_progress progress;
        struct quo_move_wait all[COUNT];
        free(map);
        map = make_map(7, 3, COUNT);
        plan(map, E, 0);
        for (uint32_t i = 0; i < COUNT; i++) {
            memcpy(map->entries[i].replicas, (uint64_t[]){6, 7, i < LAST ? D : E},
                   3 * sizeof(uint64_t));
            memcpy(map->wanted[i], (uint16_t[]){6, 7, (uint16_t)(A + i % takers)},
                   3 * sizeof(uint16_t));
        }
        all_answer();
        set_node(E, false, true);
        publishes(QUO_ENTRY_JOINT, A);
        assert_int_equal(map->entries[LAST].state, QUO_ENTRY_GONE);
        assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_WAIT);
        assert_int_equal(quo_move_explain_progress(map, reports, &progress, all, COUNT), COUNT);
        assert_int_equal(progress.moving, takers == 1 ? QUO_MOVES_NODE_MAX : QUO_MOVES_MAX);
        assert_true(all[LAST].cause == QUO_MOVE_FOR_ITS_TURN && all[LAST].partition == LAST - 1);
    }
}
