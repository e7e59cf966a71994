/* These tests check how a starting node detects lost writes, and when it may vote again. */
#include "storage-node/catch_up/boots.h"
#include "tests/support/test.h"

static struct quo_boot nth_boot(uint64_t number)
{
    return (struct quo_boot){.number = number, .random = 1000 + number};
}

static struct quo_boots boots_up_to(uint64_t number)
{
    struct quo_boots boots = {.count = 0};
    for (uint64_t i = 1; i <= number; i++)
        quo_boots_add(&boots, nth_boot(i));
    return boots;
}

static enum quo_loss judge(struct quo_mark mark, uint64_t stored, bool has_epochs)
{
    struct quo_boots boots = boots_up_to(stored);
    return quo_boots_detect_data_loss(&mark, &boots, has_epochs);
}

TEST(test_ordinary_starts_lose_nothing)
{
    const struct quo_mark none = {.is_there = false};
    const struct quo_mark made = {.is_there = true};
    /* New; stopped before it had served; of a release that did not number boots. */
    assert_int_equal(judge(none, 0, false), QUO_LOSS_NONE);
    assert_int_equal(judge(made, 0, false), QUO_LOSS_NONE);
    assert_int_equal(judge(none, 0, true), QUO_LOSS_NONE);
    /* The mark names the last boot, or after a crash one before it. */
    assert_int_equal(judge((struct quo_mark){true, false, nth_boot(3)}, 3, true), QUO_LOSS_NONE);
    assert_int_equal(judge((struct quo_mark){true, false, nth_boot(2)}, 3, true), QUO_LOSS_NONE);
    assert_int_equal(judge(made, 1, true), QUO_LOSS_NONE);
    /* A copy of a directory that has never served. */
    assert_int_equal(judge((struct quo_mark){.is_there = true, .is_copy = true}, 0, false),
                     QUO_LOSS_NONE);
}

TEST(test_what_is_missing_shows)
{
    assert_int_equal(judge((struct quo_mark){true, false, nth_boot(3)}, 0, false),
                     QUO_LOSS_EMPTIED);
    assert_int_equal(judge((struct quo_mark){true, true, nth_boot(3)}, 0, false), QUO_LOSS_EMPTIED);
    assert_int_equal(judge((struct quo_mark){true, true, nth_boot(3)}, 3, true), QUO_LOSS_COPIED);
    assert_int_equal(judge((struct quo_mark){true, false, nth_boot(3)}, 2, true),
                     QUO_LOSS_REPLACED);
    /* A store of an older release, or one that came without its mark. */
    assert_int_equal(judge((struct quo_mark){true, false, nth_boot(3)}, 0, true),
                     QUO_LOSS_REPLACED);
    assert_int_equal(judge((struct quo_mark){.is_there = false}, 2, true), QUO_LOSS_COPIED);
}

TEST(test_another_boot_of_the_same_number_is_another)
{
    struct quo_boots boots = boots_up_to(5);
    assert_true(quo_boots_has_seen(&boots, nth_boot(5)));
    assert_true(quo_boots_has_seen(&boots, QUO_BOOT_NONE));
    assert_false(quo_boots_has_seen(&boots, (struct quo_boot){5, 7}));
    assert_false(quo_boots_has_seen(&boots, nth_boot(6)));
    assert_false(quo_boots_has_seen(&boots, QUO_BOOT_UNNUMBERED));
}

TEST(test_a_boot_goes_on)
{
    struct quo_boots boots = boots_up_to(3), older = boots;
    struct quo_boot later = quo_boots_increment_number(&boots, nth_boot(3));
    assert_int_equal(boots.count, 3);
    assert_true(quo_boot_is_continued_by(nth_boot(3), later));
    assert_false(quo_boot_is_continued_by(later, nth_boot(3)));
    assert_true(quo_boots_has_seen(&boots, later));
    assert_true(quo_boots_has_seen(&boots, nth_boot(3)));
    assert_false(quo_boots_has_seen(&older, later));
    /* Somebody remembers it further on than the store that came back. */
    quo_boots_add(&older, later);
    assert_true(quo_boot_is_continued_by(later, quo_boots_increment_number(&older, nth_boot(3))));
}

TEST(test_the_latest_boots_are_remembered)
{
    static uint8_t bytes[QUO_BOOTS_MAX * QUO_BOOT_SIZE];
    struct quo_boots boots = boots_up_to(QUO_BOOTS_MAX + 2), again;
    assert_int_equal(boots.count, QUO_BOOTS_MAX);
    assert_false(quo_boots_has_seen(&boots, nth_boot(2)));
    assert_true(quo_boots_has_seen(&boots, nth_boot(3)));
    assert_true(quo_boot_equal(quo_boots_last(&boots), nth_boot(QUO_BOOTS_MAX + 2)));
    size_t len = quo_boots_encode(&boots, bytes);
    assert_int_equal(quo_boots_decode(quo_slice(bytes, len), &again), QUO_OK);
    assert_int_equal(again.count, boots.count);
    assert_memory_equal(again.at, boots.at, sizeof boots.at);
    assert_int_equal(quo_boots_decode(quo_slice(bytes, len - 1), &again), QUO_MALFORMED);
    assert_int_equal(quo_boots_decode(quo_slice(NULL, 0), &again), QUO_OK);
    assert_true(quo_boot_is_none(quo_boots_last(&again)));
}

TEST(test_what_is_settled_is_missed_by_nobody)
{
    struct quo_boots boots = boots_up_to(5);
    quo_boots_mark_seen_up_to(&boots, 4);
    assert_int_equal(boots.count, 2);
    assert_true(quo_boots_has_seen(&boots, (struct quo_boot){4, 7}));
    assert_true(quo_boots_has_seen(&boots, QUO_BOOT_UNNUMBERED));
    assert_true(quo_boots_has_seen(&boots, nth_boot(5)));
    assert_false(quo_boots_has_seen(&boots, (struct quo_boot){5, 7}));
    assert_false(quo_boots_has_seen(&boots, nth_boot(6)));
    assert_true(quo_boot_equal(quo_boots_last(&boots), nth_boot(5)));
    quo_boots_mark_seen_up_to(&boots, 5);
    assert_int_equal(boots.count, 1);
    assert_true(quo_boots_has_seen(&boots, nth_boot(5)));
}

TEST(test_it_votes_when_it_has_caught_up_with_all)
{
    struct quo_entry entry = {
        .epoch = 4, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {11, 22, 33}};
    struct quo_return at = {0};
    assert_false(quo_return_has_caught_up_with_all(&at, &entry, 22));
    quo_return_mark_caught_up_with(&at, &entry, 33);
    quo_return_mark_caught_up_with(&at, &entry, 33);
    quo_return_mark_caught_up_with(&at, &entry, 44); /* who is none of them does not count */
    assert_false(quo_return_has_caught_up_with_all(&at, &entry, 22));
    assert_true(quo_return_must_catch_up_with(&at, &entry, 11));
    assert_false(quo_return_must_catch_up_with(&at, &entry, 33));
    assert_false(quo_return_must_catch_up_with(&at, &entry, 44));
    quo_return_mark_caught_up_with(&at, &entry, 11);
    assert_true(quo_return_has_caught_up_with_all(&at, &entry, 22));
    assert_false(quo_return_has_caught_up_with_all(&at, &entry, 44));
    /* Under another epoch there may be others. */
    entry.epoch++;
    assert_false(quo_return_has_caught_up_with_all(&at, &entry, 22));
    quo_return_mark_caught_up_with(&at, &entry, 11);
    assert_true(quo_return_must_catch_up_with(&at, &entry, 33));
    quo_return_mark_caught_up_with(&at, &entry, 33);
    assert_true(quo_return_has_caught_up_with_all(&at, &entry, 22));
    entry.state = QUO_ENTRY_JOINT;
    assert_false(quo_return_has_caught_up_with_all(&at, &entry, 22));
}

TEST(test_the_only_replica_has_nobody_to_ask)
{
    const struct quo_entry entry = {
        .epoch = 1, .state = QUO_ENTRY_NORMAL, .n = 1, .replicas = {11}};
    assert_true(quo_return_has_caught_up_with_all(&(struct quo_return){0}, &entry, 11));
}
