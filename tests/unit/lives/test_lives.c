/* What a start finds out about what was forgotten, and when a partition may vote again. */
#include "storage-node/lives/lives.h"
#include "tests/support/test.h"

static struct quo_life life(uint64_t number)
{
    return (struct quo_life){.number = number, .random = 1000 + number};
}

static struct quo_lives lives_up_to(uint64_t number)
{
    struct quo_lives lives = {.count = 0};
    for (uint64_t i = 1; i <= number; i++)
        quo_lives_add(&lives, life(i));
    return lives;
}

static enum quo_loss judge(struct quo_mark mark, uint64_t stored, bool has_epochs)
{
    struct quo_lives lives = lives_up_to(stored);
    return quo_lives_judge(&mark, &lives, has_epochs);
}

TEST(test_ordinary_starts_lose_nothing)
{
    const struct quo_mark none = {.is_there = false};
    const struct quo_mark made = {.is_there = true};
    /* New; stopped before it had served; of a release that did not number lives. */
    assert_int_equal(judge(none, 0, false), QUO_LOSS_NONE);
    assert_int_equal(judge(made, 0, false), QUO_LOSS_NONE);
    assert_int_equal(judge(none, 0, true), QUO_LOSS_NONE);
    /* The mark names the last life, or after a crash one before it. */
    assert_int_equal(judge((struct quo_mark){true, false, life(3)}, 3, true), QUO_LOSS_NONE);
    assert_int_equal(judge((struct quo_mark){true, false, life(2)}, 3, true), QUO_LOSS_NONE);
    assert_int_equal(judge(made, 1, true), QUO_LOSS_NONE);
    /* A copy of a directory that has never served. */
    assert_int_equal(judge((struct quo_mark){.is_there = true, .is_copy = true}, 0, false),
                     QUO_LOSS_NONE);
}

TEST(test_what_is_missing_shows)
{
    assert_int_equal(judge((struct quo_mark){true, false, life(3)}, 0, false), QUO_LOSS_EMPTIED);
    assert_int_equal(judge((struct quo_mark){true, true, life(3)}, 0, false), QUO_LOSS_EMPTIED);
    assert_int_equal(judge((struct quo_mark){true, true, life(3)}, 3, true), QUO_LOSS_COPIED);
    assert_int_equal(judge((struct quo_mark){true, false, life(3)}, 2, true), QUO_LOSS_REPLACED);
    /* A store of an older release, or one that came without its mark. */
    assert_int_equal(judge((struct quo_mark){true, false, life(3)}, 0, true), QUO_LOSS_REPLACED);
    assert_int_equal(judge((struct quo_mark){.is_there = false}, 2, true), QUO_LOSS_COPIED);
}

TEST(test_another_life_of_the_same_number_is_another)
{
    struct quo_lives lives = lives_up_to(5);
    assert_true(quo_lives_has(&lives, life(5)));
    assert_true(quo_lives_has(&lives, QUO_LIFE_NONE));
    assert_false(quo_lives_has(&lives, (struct quo_life){5, 7}));
    assert_false(quo_lives_has(&lives, life(6)));
    assert_false(quo_lives_has(&lives, QUO_LIFE_UNNUMBERED));
}

TEST(test_a_life_goes_on)
{
    struct quo_lives lives = lives_up_to(3), older = lives;
    struct quo_life later = quo_lives_renew(&lives, life(3));
    assert_int_equal(lives.count, 3);
    assert_true(quo_life_goes_on(life(3), later));
    assert_false(quo_life_goes_on(later, life(3)));
    assert_true(quo_lives_has(&lives, later));
    assert_true(quo_lives_has(&lives, life(3)));
    assert_false(quo_lives_has(&older, later));
    /* Somebody remembers it further on than the store that came back. */
    quo_lives_add(&older, later);
    assert_true(quo_life_goes_on(later, quo_lives_renew(&older, life(3))));
}

TEST(test_the_latest_lives_are_remembered)
{
    static uint8_t bytes[QUO_LIVES_MAX * QUO_LIFE_SIZE];
    struct quo_lives lives = lives_up_to(QUO_LIVES_MAX + 2), again;
    assert_int_equal(lives.count, QUO_LIVES_MAX);
    assert_false(quo_lives_has(&lives, life(2)));
    assert_true(quo_lives_has(&lives, life(3)));
    assert_true(quo_life_equal(quo_lives_last(&lives), life(QUO_LIVES_MAX + 2)));
    size_t len = quo_lives_encode(&lives, bytes);
    assert_int_equal(quo_lives_decode(quo_slice(bytes, len), &again), QUO_OK);
    assert_int_equal(again.count, lives.count);
    assert_memory_equal(again.at, lives.at, sizeof lives.at);
    assert_int_equal(quo_lives_decode(quo_slice(bytes, len - 1), &again), QUO_MALFORMED);
    assert_int_equal(quo_lives_decode(quo_slice(NULL, 0), &again), QUO_OK);
    assert_true(quo_life_is_none(quo_lives_last(&again)));
}

TEST(test_what_is_settled_is_missed_by_nobody)
{
    struct quo_lives lives = lives_up_to(5);
    quo_lives_settle(&lives, 4);
    assert_int_equal(lives.count, 2);
    assert_true(quo_lives_has(&lives, (struct quo_life){4, 7}));
    assert_true(quo_lives_has(&lives, QUO_LIFE_UNNUMBERED));
    assert_true(quo_lives_has(&lives, life(5)));
    assert_false(quo_lives_has(&lives, (struct quo_life){5, 7}));
    assert_false(quo_lives_has(&lives, life(6)));
    assert_true(quo_life_equal(quo_lives_last(&lives), life(5)));
    quo_lives_settle(&lives, 5);
    assert_int_equal(lives.count, 1);
    assert_true(quo_lives_has(&lives, life(5)));
}

TEST(test_it_votes_when_it_has_caught_up_with_all)
{
    struct quo_entry entry = {
        .epoch = 4, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {11, 22, 33}};
    struct quo_return at = {0};
    assert_false(quo_return_is_over(&at, &entry, 22));
    quo_return_note(&at, &entry, 33);
    quo_return_note(&at, &entry, 33);
    quo_return_note(&at, &entry, 44); /* who is none of them does not count */
    assert_false(quo_return_is_over(&at, &entry, 22));
    assert_true(quo_return_needs(&at, &entry, 11));
    assert_false(quo_return_needs(&at, &entry, 33));
    assert_false(quo_return_needs(&at, &entry, 44));
    quo_return_note(&at, &entry, 11);
    assert_true(quo_return_is_over(&at, &entry, 22));
    assert_false(quo_return_is_over(&at, &entry, 44));
    /* Under another epoch there may be others. */
    entry.epoch++;
    assert_false(quo_return_is_over(&at, &entry, 22));
    quo_return_note(&at, &entry, 11);
    assert_true(quo_return_needs(&at, &entry, 33));
    quo_return_note(&at, &entry, 33);
    assert_true(quo_return_is_over(&at, &entry, 22));
    entry.state = QUO_ENTRY_JOINT;
    assert_false(quo_return_is_over(&at, &entry, 22));
}

TEST(test_the_only_replica_has_nobody_to_ask)
{
    const struct quo_entry entry = {
        .epoch = 1, .state = QUO_ENTRY_NORMAL, .n = 1, .replicas = {11}};
    assert_true(quo_return_is_over(&(struct quo_return){0}, &entry, 11));
}
