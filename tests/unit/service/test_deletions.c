/* Deletions of many records: what they take, what they count, and where they stop. */
#include "tests/unit/service/job_trials.h"

enum { RETENTION_MS = 600000 };

AROUND_EACH_TEST(reset_jobs, NULL);

TEST(a_timeline_is_trimmed_by_count_or_by_age)
{
    for (int at = 1; at <= 5; at++)
        plant_entry(at, 0, 0, (char[]){(char)('0' + at), 0});
    EXPECT("0", 1, CLEAR, .of = TIMELINE, .keep = 6);
    EXPECT("1", 2, CLEAR, .of = TIMELINE, .before = 2, .level = QUO_LEVEL_EVENTUAL);
    assert_int_equal(got.response.receipt.level, QUO_LEVEL_QUORUM);
    assert_true(got.response.receipt.version.hlc < moment_version(NOW).hlc);
    assert_int_equal(got.response.receipt.version.node, 0);
    ENDURE("2", 3, CLEAR, .of = TIMELINE, .keep = 2);
    assert_int_equal(got.response.receipt.round_trips, 3);
    EXPECT("5 4", 1, READ, .of = TIMELINE);
    EXPECT("0", 2, CLEAR, .of = TIMELINE, .keep = 2, .level = QUO_LEVEL_STRONG);
    assert_int_equal(got.response.receipt.level, QUO_LEVEL_STRONG);
    nodes.trip_ms = 1000;
    EXPECT("failed", 1, CLEAR, .of = TIMELINE, .keep = 1);
    assert_int_equal(got.response.verdict, QUO_VERDICT_TIMEOUT);
}

TEST(only_the_claim_of_a_deleted_entry_is_closed)
{
    plant_entry(1, 2, 0, "unclaimed");
    plant_entry(2, 1, 0, "leftover");
    plant_entry(3, 1, 0, "claimed");
    plant_claim(3, 1);
    EXPECT("2", 3, CLEAR, .of = TIMELINE, .before = 3);
    ENDURE("1", 5, CLEAR, .of = TIMELINE);
    assert_int_equal(count_lasting(), 0);
}

TEST(a_claim_is_simply_deleted_once_the_retention_is_over)
{
    plant_entry(NOW - RETENTION_MS - 2 * (int)QUO_SKEW_MAX_MS, 1, 0, "old");
    plant_claim(NOW - RETENTION_MS - 2 * (int)QUO_SKEW_MAX_MS, 1);
    EXPECT("1", 4, CLEAR, .of = TIMELINE);
    assert_int_equal(replica_records(w.replicas), 2);
    plant_entry(-900000, 0, 0, "older");
    EXPECT("1", 2, CLEAR, .of = TIMELINE);
    assert_true(got.response.receipt.version.hlc >= moment_version(NOW - RETENTION_MS).hlc);
}

TEST(versions_that_replicas_refuse_as_too_old_are_taken_from_the_clock)
{
    plant_entry(1, 1, 0, "old");
    plant_claim(1, 1);
    EACH_REPLICA(r)
    {
        r->floor = moment_version(100);
    }
    EXPECT("1", 7, CLEAR, .of = TIMELINE);
    assert_int_equal(count_lasting(), 0);
}

TEST(an_element_counts_once_and_a_half_written_delete_not_at_all)
{
    plant_dot("a", 1, 1, true);
    plant_dot("a", 2, 2, true);
    plant_dot("b", 1, 1, true);
    plant_dot("c", 1, 1, true);
    nodes.on = ON(1);
    plant_dot("c", 1, 2, false);
    EXPECT("2", 2, CLEAR, .of = SET, .level = QUO_LEVEL_ALL);
    assert_int_equal(count_lasting(), 0);
    nodes.on = ON_ALL;
    plant_dot("d", 1, 1, true);
    ENDURE("1", 3, CLEAR, .of = SET, .not_before = 50);
    assert_true(got.response.receipt.version.hlc >= moment_version(50).hlc);
}

TEST(keys_are_deleted_by_name_or_by_prefix)
{
    plant_key(1, 1, "x");
    plant_key(2, 1, "x");
    plant_record(KEYS, quo_slice_of("c"), 1, quo_slice_of("x"));
    plant_record(KEYS, quo_slice_of("d"), 1, quo_slice_of("x"));
    ENDURE("1", 3, CLEAR, .is_one_key = true);
    EXPECT("0", 3, CLEAR, .is_one_key = true);
    ENDURE("2", 3, CLEAR);
    assert_int_equal(count_lasting(), 1);
    EXPECT("0", 1, CLEAR);
    nodes.on = ON(1);
    plant_key(3, 1, "");
    EXPECT("0", 3, CLEAR, .level = QUO_LEVEL_ALL);
    assert_int_equal(replica_records(w.replicas), 5);
}

TEST(deletes_go_in_windows_for_half_of_the_timeout)
{
    for (int at = 1; at <= 3 * 128 + 1; at++)
        plant_entry(at, 0, 0, "x");
    nodes.trip_ms = 250;
    EXPECT("128 ...", 2, CLEAR, .of = TIMELINE);
    nodes.trip_ms = 500; /* The first window is always sent. */
    EXPECT("128 ...", 2, CLEAR, .of = TIMELINE);
    nodes.trip_ms = 10;
    EXPECT("129", 3, CLEAR, .of = TIMELINE);
}

TEST(the_search_goes_on_until_it_has_found_something)
{
    const int rounds = QUO_SCAN_ROUNDS_MAX;

    for (int at = 1; at <= 2 * rounds + 1; at++)
        plant_entry(at, 0, 1, at <= 2 ? "x" : "");
    EACH_REPLICA(r)
    {
        r->page_max = r->passed_max = 1;
    }
    EXPECT("0 ...", 50, CLEAR, .of = TIMELINE);
    nodes.trip_ms = 1;
    EXPECT("1 ...", 2 * rounds + 1, CLEAR, .of = TIMELINE);
}

TEST(a_counter_gets_a_mark_for_each_slot_that_has_grown)
{
    EXPECT("0", 1, CLEAR, .of = COUNTER);
    PLANT_SLOT(101, 1, .added = 7, .taken = 2);
    PLANT_SLOT(102, 1, .added = 3);
    ENDURE("1", 3, CLEAR, .of = COUNTER);
    EXPECT("absent", 1, READ, .of = COUNTER);
    EXPECT("0", 1, CLEAR, .of = COUNTER);
    PLANT_SLOT(102, 2, .added = 5);
    PLANT_SLOT(102, 9, .added = 4, .is_mark = true);
    EXPECT("1", 3, CLEAR, .of = COUNTER);
    assert_int_equal(w.sent[QUO_MESSAGE_STORE], 3);
    assert_int_equal(got.response.receipt.version.hlc, moment_version(9).hlc + 1);
    EXPECT("absent", 1, READ, .of = COUNTER);
    PLANT_SLOT(103, 1, .is_damaged = true);
    EXPECT("failed", 2, CLEAR, .of = COUNTER);
    assert_int_equal(got.response.refusal, QUO_CORRUPT);
}

TEST(a_mark_on_too_few_replicas_is_written_again_unchanged)
{
    PLANT_SLOT(101, 1, .added = 7);
    nodes.on = ON(0) | ON(1);
    PLANT_SLOT(101, 2, .added = 7, .is_mark = true);
    job_run(CALL(CLEAR, .of = COUNTER, .level = QUO_LEVEL_ALL));
    assert_string_equal(got.text, "0");
    assert_true(quo_version_equal(got.response.receipt.version, moment_version(2)));
}

TEST(a_deferred_addition_is_replaced_by_a_void)
{
    plant_deferred(1, QUO_DEFERRED_ADDITION, 5, 1);
    plant_deferred(2, QUO_DEFERRED_ADDITION, 6, 1);
    PLANT_SLOT(102, 1, .added = 3);
    ENDURE("1", 5, CLEAR, .of = COUNTER);
    assert_int_equal(count_lasting(), 5); /* the slot, two marks and two voids */
    EXPECT("0", 1, CLEAR, .of = COUNTER);
    PLANT_SLOT(101, 2, .added = 5, .op = 1, .at = 2, .by = 5);
    EXPECT("absent", 1, READ, .of = COUNTER);
}

TEST(with_a_period_every_replica_raises_its_slot_first)
{
    ENDURE("0", 5, CLEAR, .of = COUNTER, .not_before = 50);
    assert_int_equal(w.sent[QUO_MESSAGE_SLOT_UNTIL], 3);
    PLANT_SLOT(101, NOW + 40, .added = 7);
    EXPECT("1", 5, CLEAR, .of = COUNTER, .not_before = 50);
    w.replicas[2].is_down = true;
    EXPECT("failed", 0, CLEAR, .of = COUNTER, .not_before = 50);
    assert_int_equal(got.response.outcome, QUO_NOT_APPLIED);
}
