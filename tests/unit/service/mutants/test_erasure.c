/* The steps that erase a deleted counter, and what each of them waits for. */
#include "tests/unit/service/job_trials.h"

#include "quorate/testpoints.h"

enum { DAY_MS = 86400000, RETENTION_MS = 600000 };

AROUND_EACH_TEST(reset_jobs, NULL);

static void seal_at(uint64_t ms)
{
    EACH_REPLICA(r)
    {
        r->floor = r->sealed = quo_floor_of_ms(ms);
    }
}

static void let_days_pass(void)
{
    world_skip(&w, 2 * DAY_MS);
    seal_at(w.wall_ms - DAY_MS);
}

static int count_live_records(void)
{
    const struct replica *r = w.replicas;
    struct quo_record record;
    int count = 0;

    for (int k = 0; k < r->count; k++)
        count += quo_record_decode(replica_record(r->keys[k]), &record) == QUO_OK &&
                 (record.flags & QUO_RECORD_TOMBSTONE) == 0;
    return count;
}

/* Returns how many records the step has written. */
static int take_step(void)
{
    job_run(CALL(ERASE, .of = COUNTER));
    assert_int_equal(got.response.verdict, QUO_VERDICT_WRITTEN);
    return (int)w.sent[QUO_MESSAGE_STORE] / WORLD_REPLICAS;
}

static void plant_deleted_counter(void)
{
    PLANT_SLOT(101, 1, .added = 7, .op = 1, .at = 1, .by = 7);
    PLANT_SLOT(101, 2, .added = 0, .is_mark = true);
    plant_deferred(1, QUO_DEFERRED_CORRECTION, 7, 1);
    PLANT_SLOT(102, 1, .added = 3, .taken = 1);
    PLANT_SLOT(102, 2, .added = 3, .taken = 1, .is_mark = true);
}

TEST(three_steps_leave_no_record_and_never_show_the_counter)
{
    static const int written[] = {3, 4, 3}, left[] = {6, 3, 0};

    w.map.partition_count = 1;
    list_one_record_a_page();
    plant_deleted_counter();
    for (int step = 0; step < 3; step++) {
        assert_int_equal(take_step(), 0);
        let_days_pass();
        assert_int_equal(take_step(), written[step]);
        assert_int_equal(count_live_records(), left[step]);
        job_run(CALL(READ, .of = COUNTER));
        assert_string_equal(got.text, "absent");
        job_run(CALL(CLEAR, .of = COUNTER));
        assert_string_equal(got.text, "0");
        assert_int_equal(count_live_records(), left[step]);
    }
}

TEST(a_step_waits_for_the_seal)
{
    plant_deleted_counter();
    let_days_pass();
    assert_int_equal(take_step(), 3);
    assert_int_equal(take_step(), 0);
    quo_mutant_planted = QUO_MUTANT_ERASURE_UNSEALED;
    assert_int_equal(take_step(), 4);
    quo_mutant_planted = QUO_MUTANT_NONE;
}

TEST(a_slot_stays_while_its_keys_may_be_repeated)
{
    plant_deleted_counter();
    world_skip(&w, 2 * DAY_MS);
    seal_at(quo_version_ms(moment_version(RETENTION_MS)));
    assert_int_equal(take_step(), 0);
    seal_at(quo_version_ms(moment_version(RETENTION_MS + 1)));
    assert_int_equal(take_step(), 3);
}

TEST(a_blank_slot_has_forgotten_only_the_keys_that_it_had)
{
    plant_deleted_counter();
    let_days_pass();
    assert_int_equal(take_step(), 3);
    for (uint64_t owner = 101; owner <= 102; owner++) {
        uint8_t key[3 + QUO_SLOT_KEY_SUFFIX] = {0, 1, 'c'};
        struct quo_slot slot;
        quo_put_u64(key + 3, owner);
        const struct replica_key *held =
            replica_key(w.replicas, quo_collection_ns(1, COUNTER), quo_slice(key, sizeof key));
        assert_int_equal(quo_slot_of_record(replica_record(held), &slot), QUO_OK);
        assert_true(quo_slot_is_blank(&slot));
        assert_int_equal(slot.keyed_from.hlc, owner == 101 ? moment_version(1).hlc : 0);
    }
}

TEST(a_counter_that_one_replica_has_added_to_stays)
{
    plant_deleted_counter();
    let_days_pass();
    nodes.on = ON(2);
    PLANT_SLOT(103, 2 * DAY_MS, .added = 1);
    job_run(CALL(ERASE, .of = COUNTER));
    assert_int_equal(count_live_records(), 6); /* The scan has repaired the first replica. */
    job_run(CALL(READ, .of = COUNTER, .level = QUO_LEVEL_ALL));
    assert_string_equal(got.text, "1");
}

TEST(nothing_is_erased_without_all_replicas)
{
    plant_deleted_counter();
    let_days_pass();
    w.replicas[2].is_down = true;
    job_run(CALL(ERASE, .of = COUNTER));
    assert_string_equal(got.text, "failed");
    assert_int_equal(w.sent[QUO_MESSAGE_STORE], 0);
}

TEST(a_later_generation_has_its_own_marks_and_corrections)
{
    plant_deleted_counter();
    PLANT_SLOT(101, 9, .added = 5, .from = 8, .generation = 8, .op = 2, .at = 9, .by = 5);
    PLANT_SLOT(102, 9, .added = 2, .from = 8, .generation = 8);
    EXPECT("7", 1, READ, .of = COUNTER);
    EXPECT("1", 3, CLEAR, .of = COUNTER);
    EXPECT("absent", 1, READ, .of = COUNTER);
    PLANT_SLOT(102, 20, .added = 6, .from = 8, .generation = 8);
    EXPECT("4", 1, READ, .of = COUNTER);
}

/* The deletion has read the slot, and its mark meets the gate of days later. */
static void stall_after_reading(int trip)
{
    if (trip == 2)
        seal_at(w.wall_ms + 1);
}

static bool does_stalled_deletion_write(enum quo_mutant mutant)
{
    reset_jobs(NULL);
    PLANT_SLOT(101, 1, .added = 7);
    nodes.before_trip = stall_after_reading;
    quo_mutant_planted = mutant;
    job_run(CALL(CLEAR, .of = COUNTER));
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_int_equal(count_live_records(), has_failed() ? 1 : 2);
    return !has_failed();
}

TEST(a_mark_is_no_later_than_the_start_of_its_deletion)
{
    assert_false(does_stalled_deletion_write(QUO_MUTANT_NONE));
    assert_true(does_stalled_deletion_write(QUO_MUTANT_MARK_BY_CLOCK));
}

TEST(a_mark_that_is_too_old_for_the_gate_is_written_at_the_start_of_its_deletion)
{
    PLANT_SLOT(101, 1, .added = 7);
    seal_at(w.wall_ms - 1);
    job_run(CALL(CLEAR, .of = COUNTER));
    assert_string_equal(got.text, "1");
    EXPECT("absent", 1, READ, .of = COUNTER);
}
