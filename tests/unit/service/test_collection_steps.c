/* The steps of requests for timelines and sets: which are taken, and what a failure of each means.
 */
#include "tests/unit/service/job_trials.h"

#define PAGE READ, .of = TIMELINE

AROUND_EACH_TEST(reset_jobs, NULL);

static void plant_attempts(void)
{
    plant_entry(1, 0, 0, "plain");
    plant_entry(2, 1, 5, "restored");
    plant_entry(3, 1, 0, "early");
    plant_entry(4, 1, 0, "claimed");
    plant_entry(5, 1, 0, "late");
    plant_entry(6, 2, 0, "unclaimed");
    plant_claim(4, 1);
}

TEST(a_page_reads_each_claim_once_and_keeps_to_its_bounds)
{
    plant_attempts();
    ENDURE("claimed restored plain", 2, PAGE);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 2 * 2);
    assert_int_equal(WORLD_COUNTED(&w, 0, pages), 1);
    assert_true(quo_version_is_none(got.response.receipt.version));
    ENDURE("claimed restored ...", 5, PAGE, .limit = 2);
    EXPECT("restored", 2, PAGE, .before = 4, .after = 1);
    EXPECT("", 2, PAGE, .after = 4, .limit = 3);
    EACH_REPLICA(r)
    {
        r->sealed = moment_version(5);
    }
    ENDURE("claimed restored plain", 2, PAGE);
    assert_int_equal(count_lasting(), 7); /* The sealed leftovers still stand for their post. */
}

static void plant_claimed_after_scan(int trip)
{
    if (trip == 1)
        plant_entry(4, 1, 0, "claimed");
}

TEST(a_claimed_entry_that_the_scan_lacks_is_looked_for)
{
    plant_entry(1, 1, 0, "first");
    plant_entry(2, 1, 0, "second");
    plant_claim(4, 1);
    ENDURE("second", 3, PAGE, .before = 9);
    EXPECT("second ...", 3, PAGE, .limit = 1);
    nodes.before_trip = plant_claimed_after_scan;
    EXPECT("claimed", 5, PAGE);
    assert_int_equal(WORLD_COUNTED(&w, 0, pages_again), 1);
}

TEST(a_page_does_only_so_much_work)
{
    for (int at = 1; at <= (int)QUO_JOB_WINDOW + 1; at++)
        plant_entry(at, at, 0, "unclaimed");
    EXPECT("...", 2 * QUO_PAGE_SCANS_MAX, PAGE, .limit = 1);
    EXPECT("absent", 2 * (QUO_JOB_WINDOW + 1), EXISTS, .of = TIMELINE);
    job_run(CALL(PAGE));
    assert_int_equal(trial.widest, 2 * QUO_JOB_WINDOW);
}

TEST(the_id_of_an_attempt_names_the_claimed_entry_unless_it_was_restored)
{
    plant_attempts();
    ENDURE("claimed", 3, GET, .at = 3, .op = 1);
    EXPECT("restored", 2, GET, .at = 2, .op = 1, .level = QUO_LEVEL_EVENTUAL);
    assert_int_equal(got.response.receipt.replies, 1);
    ENDURE("absent", 2, GET, .at = 6, .op = 2);
    assert_true(quo_version_is_none(got.response.receipt.version));
    EXPECT("", 3, DELETE, .at = 6, .op = 2, .level = QUO_LEVEL_ALL);
    EXPECT("", 3, DELETE, .at = 2, .op = 1, .level = QUO_LEVEL_EVENTUAL);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 2 * 2);
    EXPECT("claimed plain", 2, PAGE);
    ENDURE("", 6, DELETE, .at = 5, .op = 1);
    EXPECT("", 3, DELETE, .at = 4, .op = 1);
    EXPECT("replayed", 1, APPEND, .op = 1);
    EXPECT("absent", 1, DELETE, .at = 10 * NOW);
    EXPECT("", 2, DELETE, .at = 1, .above = NOW + 2000);
    assert_true(got.response.receipt.version.hlc > moment_version(NOW + 2000).hlc);
}

TEST(a_keyed_append_is_new_replayed_or_declined)
{
    EXPECT("failed", 1, APPEND, .op = 1, .only_replays = true);
    assert_int_equal(got.response.change.code, QUO_CHANGE_IS_NEW);
    ENDURE("", 3, APPEND, .op = 1);
    ENDURE("replayed", 2, APPEND, .op = 1, .level = QUO_LEVEL_ALL);
    assert_int_equal(got.response.receipt.disk, 3);
    assert_int_equal(got.response.receipt.round_trips, 2);
    assert_int_equal(WORLD_COUNTED(&w, 0, appends), 1);
    assert_int_equal(WORLD_COUNTED(&w, 0, appends_replayed), 1);
    EXPECT("failed", 1, APPEND, .op = 1, .has_other_digest = true);
    EXPECT("failed", 2, APPEND, .op = 1, .has_other_digest = true, .at = 5);
    assert_int_equal(got.response.change.code, QUO_CHANGE_KEY_REUSED);
    w.replicas[1].is_down = w.replicas[2].is_down = true;
    EXPECT("failed", 0, APPEND, .op = 2, .level = QUO_LEVEL_EVENTUAL, .only_replays = true);
    assert_int_equal(got.response.verdict, QUO_VERDICT_UNAVAILABLE);
    EXPECT("", 2, APPEND, .op = 2, .level = QUO_LEVEL_EVENTUAL);
}

TEST(an_entry_that_only_has_a_claim_is_written_again)
{
    plant_claim(1, 1);
    plant_claim(2, 2);
    ENDURE("replayed", 3, APPEND, .op = 1);
    ENDURE("", 4, APPEND, .op = 2, .at = 5);
    assert_int_equal(got.response.receipt.round_trips, 4);
    EXPECT("new new", 2, PAGE);
}

TEST(a_set_is_changed_and_listed)
{
    EXPECT("0", 1, REMOVE);
    ENDURE("2", 1, ADD, .above = NOW + 5);
    assert_true(got.response.receipt.version.hlc > moment_version(NOW + 5).hlc);
    assert_int_equal(WORLD_COUNTED(&w, 0, set_changes), 1);
    for (int dot = 1; dot <= 3; dot++)
        plant_dot("a", dot, 1, true);
    plant_dot("c", 1, 1, true);
    ENDURE("a b ...", 2, READ, .of = SET, .limit = 2);
    assert_int_equal(WORLD_COUNTED(&w, 0, set_lists), 1);
    ENDURE("2", 2, REMOVE, .level = QUO_LEVEL_STRONG);
    EXPECT("c", 1, READ, .of = SET);
}

TEST(a_removal_with_a_period_deletes_each_common_dot_once_even_unseen)
{
    plant_dot("a", 0, 1, true);
    plant_dot("b", 1, 1, true);
    ENDURE("2", 3, REMOVE, .not_before = 50);
    assert_int_equal(w.sent[QUO_MESSAGE_STORE], 3 * 3);
    plant_dot("b", 0, 49, true);
    EXPECT("", 1, READ, .of = SET);
}

TEST(a_removal_takes_twice_as_many_dots_at_each_turn)
{
    for (int dot = 1; dot <= 3 * (int)QUO_DOTS_AT_ONCE; dot++)
        plant_dot("a", dot, 1, true);
    job_run(CALL(REMOVE));
    assert_int_equal(trial.trips, 4);
    assert_int_equal(count_lasting(), 0);
}

TEST(a_set_is_read_past_more_removed_elements_than_one_scan_passes)
{
    for (int dot = 1; dot <= 70; dot++)
        plant_dot("a", dot, 1, false);
    plant_dot("b", 1, 1, true);
    EACH_REPLICA(r)
    {
        r->page_max = r->passed_max = 1;
    }
    EXPECT("b", 71, READ, .of = SET);
    EXPECT("", 71, EXISTS, .of = SET);
}

static void refuse_after_scan(int trip)
{
    EACH_REPLICA(r)
    {
        r->refusal = trip > 0 ? QUO_BUSY : QUO_OK;
    }
}

/* A node that gives up among collected deletes ends its page with a delete under a made-up key. */
TEST(a_page_that_ends_at_a_made_up_key_says_that_more_may_follow)
{
    const struct quo_entry_id id = entry_id(5, 1);
    uint8_t key[QUO_TIMELINE_KEY_MAX];

    plant_record(TIMELINE, quo_slice(key, quo_entry_key(quo_slice_of("c"), &id, key) - 12), 5,
                 quo_slice_of(""));
    plant_entry(1, 0, 0, "old");
    nodes.before_trip = refuse_after_scan;
    job_run_on(restart_proxy(), CALL(PAGE, .limit = 1));
    assert_string_equal(got.text, "...");
}
