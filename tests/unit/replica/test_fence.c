#include "storage-node/replica/replica.h"
#include "tests/support/test.h"

enum { A = 11, B = 22, C = 33, D = 44 };

static struct quo_entry normal(uint32_t epoch, uint64_t a, uint64_t b, uint64_t c)
{
    return (struct quo_entry){
        .epoch = epoch, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {a, b, c}};
}

static struct quo_entry joint(struct quo_entry from, struct quo_entry to, uint32_t epoch)
{
    from.epoch = epoch;
    from.state = QUO_ENTRY_JOINT;
    from.n_next = to.n;
    memcpy(from.next, to.replicas, sizeof to.replicas);
    return from;
}

static void expect(struct quo_entry mine, struct quo_entry carried, uint64_t self,
                   enum quo_status status, bool adopt)
{
    struct quo_fence_verdict verdict = quo_replica_fence(&mine, &carried, self);
    assert_int_equal(verdict.status, status);
    assert_int_equal(verdict.adopt, adopt);
}

TEST(test_equal_epoch_passes_members_only)
{
    expect(normal(5, A, B, C), normal(5, A, B, C), A, QUO_OK, false);
    expect(normal(5, A, B, C), normal(5, A, B, C), C, QUO_OK, false);
    expect(normal(5, A, B, C), normal(5, A, B, C), D, QUO_NOT_REPLICA, false);
}

TEST(test_older_epoch_is_refused_first)
{
    expect(normal(5, A, B, C), normal(4, A, B, C), A, QUO_WRONG_EPOCH, false);
    /* also when the requester is wrong about more than the epoch */
    expect(normal(5, A, B, C), normal(4, B, C, D), A, QUO_WRONG_EPOCH, false);
    expect(normal(5, B, C, D), normal(4, A, B, C), A, QUO_WRONG_EPOCH, false);
}

TEST(test_newer_epoch_is_adopted)
{
    expect(normal(5, A, B, C), normal(6, A, B, C), A, QUO_OK, true);
    expect(normal(5, A, B, C), normal(9, A, B, C), A, QUO_OK, true);
}

TEST(test_epoch_that_leaves_us_out_is_adopted_and_refused)
{
    expect(normal(5, A, B, C), normal(7, B, C, D), A, QUO_NOT_REPLICA, true);
}

TEST(test_joint_members_of_both_sides_pass)
{
    struct quo_entry both = joint(normal(5, A, B, C), normal(5, B, C, D), 6);
    expect(normal(5, A, B, C), both, A, QUO_OK, true);
    expect(both, both, D, QUO_OK, false);
    expect(both, both, 55, QUO_NOT_REPLICA, false);
}

TEST(test_same_epoch_other_content_is_another_cluster)
{
    expect(normal(5, A, B, C), normal(5, A, B, D), A, QUO_WRONG_CLUSTER, false);
    expect(normal(5, A, B, C), normal(5, B, A, C), A, QUO_WRONG_CLUSTER, false);
    struct quo_entry both = joint(normal(5, A, B, C), normal(5, B, C, D), 5);
    expect(normal(5, A, B, C), both, A, QUO_WRONG_CLUSTER, false);
}

TEST(test_replicas_that_change_without_joint_are_refused)
{
    expect(normal(5, A, B, C), normal(6, B, C, D), B, QUO_WRONG_CLUSTER, false);
    expect(normal(5, A, B, C), normal(6, B, C, D), A, QUO_WRONG_CLUSTER, false);
    /* what lies between is unknown */
    expect(normal(5, A, B, C), normal(7, B, C, D), B, QUO_OK, true);
}

static void check_follow(struct quo_entry entry, struct quo_entry next, bool expected)
{
    assert_int_equal(quo_replica_may_follow(&entry, &next), expected);
}

TEST(test_history_of_an_entry)
{
    struct quo_entry abc = normal(5, A, B, C);
    struct quo_entry bcd = normal(6, B, C, D);
    struct quo_entry move = joint(abc, bcd, 6);

    check_follow(abc, abc, true);
    check_follow(abc, normal(4, A, B, C), false);
    check_follow(abc, normal(6, A, B, C), true);
    check_follow(abc, normal(6, A, C, B), false);
    check_follow(abc, move, true);
    check_follow(abc, joint(bcd, abc, 6), false);

    check_follow(move, normal(7, A, B, C), true);
    check_follow(move, normal(7, B, C, D), true);
    check_follow(move, normal(7, A, C, D), false);
    check_follow(move, joint(abc, bcd, 7), true);
    check_follow(move, joint(abc, normal(0, A, C, D), 7), false);
    check_follow(move, joint(bcd, abc, 7), false);
    check_follow(move, joint(bcd, abc, 8), true);
}

TEST(test_fewer_replicas_are_other_replicas)
{
    struct quo_entry two = normal(6, A, B, 0);
    two.n = 2;
    check_follow(normal(5, A, B, C), two, false);
}

TEST(test_highest_epoch)
{
    expect(normal(UINT32_MAX, A, B, C), normal(UINT32_MAX, A, B, C), A, QUO_OK, false);
    expect(normal(1, A, B, C), normal(UINT32_MAX, B, C, D), B, QUO_OK, true);
    expect(normal(UINT32_MAX, A, B, C), normal(1, A, B, C), A, QUO_WRONG_EPOCH, false);
}

/* A partition that arrives is emptied first, which must not happen twice in one move. */
TEST(test_only_the_same_move_goes_on_when_its_leaver_is_gone)
{
    const struct quo_entry before = joint(normal(1, A, B, C), normal(1, A, B, D), 2);
    struct quo_entry gone = before, others[] = {before, before, before, before, before};

    gone.state = QUO_ENTRY_GONE;
    assert_false(quo_replica_must_start_empty(&before, &gone, D));
    assert_true(quo_replica_must_start_empty(&before, &before, D));
    assert_false(quo_replica_must_start_empty(&before, &before, A));
    assert_false(quo_replica_must_start_empty(&before, &before, 55));
    others[0].state = QUO_ENTRY_GONE;
    others[1].n++;
    others[2].n_next++;
    others[3].replicas[2]++;
    others[4].next[0]++;
    for (size_t i = 0; i < QUO_COUNT(others); i++)
        assert_true(quo_replica_must_start_empty(&others[i], &gone, D));
}
