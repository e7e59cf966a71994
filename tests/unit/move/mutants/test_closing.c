/* These tests check who may close and open what, when that is in force, and which maps follow. */
#include "proxy/cluster/rules/closing.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"
#include "tests/unit/service/mutants/needed.h"

enum { FIRST = 0x1111, SECOND = 0x2222, NOW_MS = 1000 };

static struct quo_map map, next;
static struct quo_closing_change change;

static void begin_map(void)
{
    small_map_begin(&map, 1, 1, 101);
    small_map_add_kind(&map, 1, QUO_KIND_CAS, 1000)->rs = 3;
    map.namespaces[0].ws = 3;
    map.entries[0] = (struct quo_entry){
        .epoch = 1, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {101, 102, 103}};
    map.closings.count = 0;
}

/* An empty command opens. Returns whether the change was accepted. */
static bool apply(uint64_t id, const char *command, const char *prefix, uint32_t after)
{
    struct quo_closing *range = &change.ranges.list[0];

    change.ranges.count = 1;
    change.after = after;
    *range = (struct quo_closing){.id = id, .ns = 1};
    snprintf(range->command, sizeof range->command, "%s", command);
    snprintf(range->prefix, sizeof range->prefix, "%s", prefix);
    quo_map_copy(&next, &map);
    if (quo_closing_apply_change(&change, NOW_MS, &next) != NULL)
        return false;
    quo_map_copy(&map, &next);
    return true;
}

static struct quo_closed look_up(const char *key)
{
    return quo_closings_look_up(&map.closings, 1, quo_slice_of(key));
}

static bool refuses_late_copy(void)
{
    begin_map();
    assert_true(apply(FIRST, "restore", "61", 0) && apply(FIRST, "restore", "61", 0));
    assert_true(apply(FIRST, "", "61", 0) && apply(FIRST, "", "61", 0));
    assert_int_equal(map.epoch, 3);
    return !apply(FIRST, "restore", "61", 0);
}

TEST(a_repetition_changes_nothing_and_never_closes_again)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_CLOSING_COUNTS, refuses_late_copy());
}

TEST(a_second_restore_takes_over_only_what_it_covers)
{
    begin_map();
    assert_true(apply(FIRST, "restore", "61", 0) && apply(FIRST, "restore", "62", 0));
    assert_false(apply(SECOND, "restore", "6161", map.epoch));
    assert_false(apply(SECOND, "mirror", "", map.epoch));
    assert_false(apply(SECOND, "", "61", 0));
    assert_true(apply(SECOND, "restore --replace", "", map.epoch));
    assert_false(apply(FIRST, "", "61", 0) || apply(FIRST, "restore", "61", 0));
    assert_int_equal(look_up("a").id, SECOND);
    assert_true(apply(SECOND, "", "", 0));
    assert_true(look_up("a").id == 0 && look_up("c").restored_ms == NOW_MS);
}

TEST(only_what_was_written_counts_as_restored)
{
    begin_map();
    assert_true(apply(FIRST, "restore", "61", 0) && apply(FIRST, "", "61", 0));
    change.is_unchanged = true;
    assert_true(apply(SECOND, "restore", "", map.epoch) && apply(SECOND, "", "", 0));
    change.is_unchanged = false;
    assert_true(look_up("ab").restored_ms == NOW_MS && look_up("b").restored_ms == 0);
}

TEST(a_full_list_gives_up_only_what_nobody_needs)
{
    char prefix[16];

    begin_map();
    for (unsigned i = 0; i < QUO_CLOSINGS_MAX - map.namespace_count; i++) {
        snprintf(prefix, sizeof prefix, "%04x", i);
        assert_true(apply(FIRST, "restore", prefix, 0));
    }
    assert_true(apply(FIRST, "", "0007", 0));
    assert_false(apply(SECOND, "restore", "ff", 0));
    assert_null(
        quo_closing_apply_change(&change, NOW_MS + 1 + 1000ull * QUO_RETENTION_MAX_S, &map));
    assert_string_equal(map.closings.list[7].prefix, "ff");
    /* The whole namespace has room all the same. */
    assert_true(apply(SECOND, "restore", "", map.epoch));
}

TEST(a_prefix_is_forgotten_after_a_week_but_its_epoch_and_time_stay)
{
    const uint64_t later_ms = NOW_MS + 1 + 1000ull * QUO_RETENTION_MAX_S;
    char prefix[16];

    for (unsigned count = 1; count < QUO_CLOSINGS_MAX; count += QUO_CLOSINGS_MAX - 3) {
        begin_map();
        assert_true(apply(SECOND, "restore", "62", 0));
        for (unsigned i = 0; i < count; i++) {
            snprintf(prefix, sizeof prefix, "61%04x", i);
            assert_true(apply(FIRST, "restore", prefix, 0) && apply(FIRST, "", prefix, 0));
        }
        assert_false(quo_closings_forget_prefixes(&map, map.epoch, later_ms - 1, &next));
        assert_false(quo_closings_forget_prefixes(&map, 3, later_ms, &next));
        assert_true(quo_closings_forget_prefixes(&map, map.epoch, later_ms, &next));
        assert_string_equal(next.closings.list[0].prefix, "62");
        for (uint32_t i = 1; i < next.closings.count; i++) {
            assert_null(quo_closing_find_fault(&next.closings.list[i]));
            assert_memory_not_equal(next.closings.list[i].prefix, "61", 2);
        }
        assert_int_equal(next.closings.list[count].epoch, map.epoch);
        assert_int_equal(next.closings.list[count].restored_ms, NOW_MS);
        /* Every release follows a map whose closings have a later epoch [C17]. */
        assert_true(next.epoch > map.epoch &&
                    quo_closings_find_epoch(&next.closings) == next.epoch);
        quo_map_copy(&map, &next);
        assert_false(quo_closings_forget_prefixes(&map, map.epoch, 2 * later_ms, &next));
    }
}

TEST(a_majority_must_know_whatever_the_strong_quorums_are)
{
    static const bool two[] = {true, false, true}, one[] = {true, false, false};

    begin_map();
    assert_true(apply(FIRST, "restore", "", 0) && quo_closing_is_in_force(&change, &map, two));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_CLOSED_TOO_EARLY, !quo_closing_is_in_force(&change, &map, one));
}

TEST(a_closing_leaves_no_read_quorum_behind_but_an_opening_may)
{
    static const bool all[] = {true, true, true}, two[] = {true, false, true};

    begin_map();
    map.namespaces[0].rs = 1;
    map.namespaces[0].ws = 3;
    assert_true(apply(FIRST, "restore", "", 0) && quo_closing_is_in_force(&change, &map, all));
    assert_false(quo_closing_is_in_force(&change, &map, two));
    assert_true(apply(FIRST, "", "", 0) && quo_closing_is_in_force(&change, &map, two));
}

TEST(a_copy_of_an_older_map_opens_nothing)
{
    char why[256];

    begin_map();
    assert_true(apply(FIRST, "restore", "", 0));
    next.epoch += 5;
    assert_int_equal(quo_map_check_successor(&map, &next, false, why, sizeof why), QUO_OK);
    next.closings.count = 0;
    assert_int_equal(quo_map_check_successor(&map, &next, false, why, sizeof why), QUO_INVALID);
    assert_string_equal(why, QUO_CLOSINGS_DIFFER_TEXT);
}
