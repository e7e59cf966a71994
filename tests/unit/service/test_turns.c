/* Turns of writes of several keys: which of them run side by side. */
#include "proxy/service/atomic/older_turns.h"
#include "tests/support/test.h"

static struct quo_atomic_turns turns;
static struct quo_atomic_turn list[20];
static int come[20], come_count;

static void note_come(struct quo_atomic_turn *turn)
{
    come[come_count++] = (int)(turn - list);
}

static void join_turns(int at, uint64_t first, uint64_t second)
{
    list[at] = (struct quo_atomic_turn){.count = 2, .keys = {first, second}, .come = note_come};
    quo_turns_queue_batch(&turns, &list[at]);
}

static int begin(void **state)
{
    (void)state;
    turns = (struct quo_atomic_turns){0};
    come_count = 0;
    return 0;
}

AROUND_EACH_TEST(begin, NULL);

static void expect_come(int count, int last)
{
    assert_int_equal(come_count, count);
    assert_int_equal(come[count - 1], last);
}

TEST(those_with_a_common_key_go_one_after_the_other)
{
    join_turns(0, 1, 2);
    join_turns(1, 2, 3);
    join_turns(2, 4, 5);
    expect_come(2, 2);
    quo_turns_remove_batch(&turns, &list[0]);
    expect_come(3, 1);
    quo_turns_remove_batch(&turns, &list[0]);
    expect_come(3, 1);
}

TEST(a_last_key_is_free_before_the_others)
{
    join_turns(0, 1, 2);
    join_turns(1, 2, 3);
    join_turns(2, 1, 4);
    expect_come(1, 0);
    quo_turns_release_last_key(&turns, &list[0]);
    expect_come(2, 1);
    quo_turns_remove_batch(&turns, &list[0]);
    expect_come(3, 2);
}

TEST(a_last_key_is_shared_until_a_batch_needs_it_for_an_intent)
{
    join_turns(0, 1, 9);
    join_turns(1, 2, 9);
    join_turns(2, 9, 10);
    expect_come(2, 1);
    quo_turns_release_last_key(&turns, &list[0]);
    expect_come(2, 1);
    quo_turns_release_last_key(&turns, &list[1]);
    expect_come(3, 2);
    join_turns(3, 3, 9);
    expect_come(3, 2);
}

TEST(one_that_waits_does_not_hold_up_others)
{
    join_turns(0, 1, 2);
    join_turns(1, 2, 3);
    join_turns(2, 3, 4);
    expect_come(2, 2);
    quo_turns_remove_batch(&turns, &list[0]);
    expect_come(2, 2);
    quo_turns_remove_batch(&turns, &list[2]);
    expect_come(3, 1);
}

TEST(nobody_is_overtaken_for_ever)
{
    join_turns(0, 1, 10);
    join_turns(1, 1, 2);
    /* There is always somebody who has one of the two. */
    for (int i = 2; i < 20; i++) {
        join_turns(i, i % 2 == 0 ? 2 : 1, 10 + (uint64_t)i);
        quo_turns_remove_batch(&turns, &list[i == 2 ? 0 : i - 1]);
    }
    assert_int_equal(come[QUO_OVERTAKEN_MAX], QUO_OVERTAKEN_MAX + 1);
    assert_int_equal(come[QUO_OVERTAKEN_MAX + 1], 1);
}

TEST(who_gives_up_is_not_waited_for)
{
    join_turns(0, 1, 2);
    join_turns(1, 2, 3);
    join_turns(2, 2, 4);
    quo_turns_remove_batch(&turns, &list[1]);
    quo_turns_remove_batch(&turns, &list[0]);
    expect_come(2, 2);
}
