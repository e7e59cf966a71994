/* Sorted listings of keys and names: what they read besides, where they end, and their receipts. */
#include "proxy/listing/shared.h"
#include "tests/unit/service/job_trials.h"

AROUND_EACH_TEST(reset_jobs, NULL);

TEST(a_listing_goes_on_in_rounds_and_falls_back_if_it_may)
{
    plant_key(1, 9, "x");
    plant_key(2, 1, "y");
    list_one_record_a_page();
    ENDURE("c1 x c2 y", 2, READ, .value_max = 20000);
    assert_true(quo_version_equal(got.newest, moment_version(9)) && got.response.receipt.stable);
    assert_int_equal(WORLD_COUNTED(&w, 0, scan_differences), 0);
    EXPECT("c1 ...", 1, READ, .limit = 1, .fallback = QUO_LEVEL_EVENTUAL);
    assert_int_equal(got.response.receipt.level, QUO_LEVEL_QUORUM);
    for (int i = 0; i < 2; i++) {
        w.replicas[1 - i].refusal = QUO_BUSY;
        EXPECT("c1 ...", 2, READ, .limit = 1, .fallback = QUO_LEVEL_EVENTUAL);
        assert_int_equal(got.response.receipt.need, 2 - i);
        assert_int_equal(got.response.receipt.answered[0], 101 + 2 * i);
        assert_int_equal(got.response.receipt.peer[1 - i], 2);
        assert_int_equal(got.response.receipt.missing_count, 0);
    }
    w.replicas[0].is_down = w.replicas[1].is_down = true;
    EXPECT("c1 c2", 2, READ, .fallback = QUO_LEVEL_EVENTUAL);
    w.replicas[2].is_down = true;
    EXPECT("failed", 0, READ, .fallback = QUO_LEVEL_EVENTUAL);
}

static void adopt_write_after_first_trip(int trip)
{
    if (trip == 1)
        plant_key(1, 6, "adopted");
}

TEST(a_key_that_one_node_marks_is_read_separately)
{
    plant_key(1, 5, "old");
    w.map.namespaces[0].kind = QUO_KIND_MIXED;
    nodes.marked = "c1";
    nodes.before_trip = adopt_write_after_first_trip;
    job_run(CALL(READ, .level = QUO_LEVEL_ALL, .value_max = 20000));
    assert_string_equal(got.text, "c1 adopted");
}

TEST(a_deletion_repeats_the_delete_of_a_marked_key)
{
    plant_key(1, 5, "");
    w.map.namespaces[0].kind = QUO_KIND_MIXED;
    nodes.marked = "c1";
    job_run(CALL(CLEAR, .level = QUO_LEVEL_ALL));
    assert_string_equal(got.text, "0");
    assert_true(got.response.receipt.version.hlc >= moment_version(NOW).hlc);
}

TEST(a_page_ends_after_half_of_the_timeout_or_too_many_rounds)
{
    for (int i = 100; i < 170; i++)
        plant_key(i, 1, "x");
    list_one_record_a_page();
    EXPECT("...", 50, NAMES);
    assert_string_equal(got.after, "c149");
    nodes.trip_ms = 1;
    job_run(CALL(READ));
    assert_int_equal(got.count, QUO_SCAN_ROUNDS_MAX);
    EXPECT("", 70, NAMES);
}

TEST(the_newest_version_is_listed_and_repaired)
{
    for (int i = 1; i <= 4; i++)
        plant_key(i, 1, "old");
    nodes.on = ON(1);
    plant_key(1, 2, "new");
    plant_key(4, 2, "");
    w.replicas[0].page_max = w.replicas[2].page_max = 3;
    w.replicas[1].page_max = 2;
    EXPECT("c1 new c2 old c3 old", 3, READ, .level = QUO_LEVEL_ALL, .value_max = 100);
    assert_int_equal(got.response.receipt.acks, 1);
    assert_false(got.response.receipt.stable);
    assert_int_equal(WORLD_COUNTED(&w, 0, scan_differences), 2);
    assert_true(quo_version_equal(world_key(&w, 0, 0, "c1")->held.version, moment_version(2)));
}

static void change_keys_after_listing(int trip)
{
    if (trip != 1)
        return;
    nodes.on = ON_ALL;
    plant_key(1, 5, "new");
    plant_key(2, 5, "");
}

TEST(a_round_is_repeated_if_a_read_finds_another_value)
{
    plant_key(0, 1, "old");
    nodes.on = ON(0);
    plant_key(1, 1, "old");
    nodes.before_trip = change_keys_after_listing;
    job_run(CALL(READ, .level = QUO_LEVEL_ALL, .value_max = 100));
    assert_string_equal(got.text, "c0 old c1 new");
}

TEST(a_page_with_keys_outside_the_prefix_does_not_count)
{
    plant_key(1, 1, "x");
    plant_record(KEYS, quo_slice_of("d"), 1, quo_slice_of("x"));
    w.replicas[0].is_lying = true;
    EXPECT("failed", 2, READ, .level = QUO_LEVEL_ALL);
}

TEST(short_values_that_nodes_leave_out_are_read_one_by_one)
{
    plant_key(1, 1, "old");
    plant_key(2, 1, "old");
    plant_key(3, 1, "long");
    nodes.hides_values = true;
    nodes.before_trip = change_keys_after_listing;
    ENDURE("c1 new c3", 2, READ, .value_max = QUO_RECORD_OVERHEAD_MAX + 3);
    for (int i = 10; i < 50; i++)
        plant_key(i, 1, "1");
    job_run(CALL(READ, .value_max = 20000));
    assert_int_equal(trial.widest, 2 * QUO_JOB_WINDOW);
    job_run(CALL(NAMES));
    assert_int_equal(trial.widest, 2 * QUO_LIST_WINDOW);
}

TEST(a_page_is_eventual_if_the_read_of_an_uncertain_key_falls_back)
{
    nodes.on =
        ON(1) |
        ON(2); /* The key is on a write quorum, but not on the replica that keeps answering. */
    plant_key(1, 1, "x");
    w.replicas[1].is_down = true;
    trial.fault = TWO_SILENT;
    trial.from = 1;
    job_run(CALL(READ, .fallback = QUO_LEVEL_EVENTUAL));
    assert_int_equal(got.response.verdict, QUO_VERDICT_FOUND);
    assert_int_equal(got.response.receipt.level, QUO_LEVEL_EVENTUAL);
    assert_int_equal(got.response.receipt.replies, 1);
}

TEST(plain_keys_are_counters_if_their_values_are_numbers)
{
    plant_key(1, 1, "-9223372036854775808");
    plant_key(2, 9, "text");
    plant_key(3, 1, "3");
    plant_key(4, 1, "too long for a counter");
    EXPECT("c1 c3", 1, NAMES);
    assert_true(quo_version_equal(got.newest, moment_version(9)));
    EXPECT("c1 ...", 1, NAMES, .limit = 1);
    assert_string_equal(got.after, "c1");
    nodes.hides_values = true;
    ENDURE("c1 c3", 2, NAMES);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 3 * 2);
    assert_int_equal(got.response.receipt.round_trips, 2);
}

TEST(a_collection_is_read_only_if_its_first_record_leaves_a_doubt)
{
    for (int i = 0; i < 2; i++) {
        nodes.name = i == 0 ? "cb" : "c";
        plant_entry(1, 0, 0, "x");
        plant_dot("a", 1, 1, true);
        PLANT_SLOT(101, 1, .added = 1);
    }
    for (enum quo_collection of = TIMELINE; of <= SET; of++) {
        EXPECT("c ...", 1, NAMES, .of = of, .limit = 1);
        ENDURE("", 1, EXISTS, .of = of);
    }
    PLANT_SLOT(101, 1, .added = 1, .is_mark = true);
    ENDURE("cb", 3, NAMES, .of = COUNTER, .limit = 1);
    assert_int_equal(got.response.receipt.round_trips, 3);
    nodes.on = ON(1);
    plant_dot("a", 1, 2, false);
    EXPECT("cb", 2, NAMES, .of = SET, .level = QUO_LEVEL_ALL);
    nodes.on = ON_ALL;
    nodes.name = "ca";
    plant_entry(1, 1, 0, "unclaimed");
    ENDURE("c cb", 3, NAMES, .of = TIMELINE);
}

static size_t take_shared_keys(void *context, const struct quo_list_answer *list)
{
    take_keys(context, list);
    return 0;
}

TEST(only_equal_requests_share_a_listing)
{
    static struct quo_listener listeners[11];
    struct quo_service *service = restart_proxy();
    struct quo_list_request r[QUO_COUNT(listeners)];

    for (size_t i = 0; i < QUO_COUNT(r); i++)
        r[i] = (struct quo_list_request){
            .ns = w.map.namespaces, .limit = 5, .consistency = job_want(CALL(READ))};
    /* Only the last request equals the first. The second differs in wanting no values. */
    r[2].ns++;
    r[3].collection = SET;
    r[4].limit++;
    r[5].consistency.r++;
    r[6].consistency.timeout_ms++;
    r[7].consistency = job_want(CALL(READ, .fallback = QUO_LEVEL_EVENTUAL));
    r[8].prefix = r[9].after = quo_slice_of("c");
    for (size_t i = 0; i < QUO_COUNT(r); i++) {
        const int sent = w.count;
        listeners[i].answer = take_shared_keys;
        assert_int_equal(quo_service_list_shared(service, &r[i], i == 1 ? 0 : 100, &listeners[i]),
                         QUO_OK);
        world_end_turn(&w);
        assert_int_equal(w.count == sent, i == QUO_COUNT(r) - 1);
    }
}

TEST(a_separate_read_counts_only_in_its_own_round)
{
    plant_key(2, 1, "y");
    nodes.on = ON(0);
    plant_key(1, 1, "x");
    list_one_record_a_page();
    job_run(CALL(READ, .level = QUO_LEVEL_ALL));
    assert_string_equal(got.text, "c1 c2");
    assert_int_equal(got.response.receipt.round_trips, trial.trips);
}

static bool has_keys(void *context, const struct quo_list_answer *list)
{
    (void)context;
    return list->count > 0;
}

TEST(a_waiting_listing_keeps_its_own_copy_of_the_cursor)
{
    char after[] = "c1";
    const struct quo_list_request request = {.ns = w.map.namespaces,
                                             .after = quo_slice_of(after),
                                             .limit = 5,
                                             .consistency = job_want(CALL(READ))};
    quo_ticket ticket;

    plant_key(1, 1, "x");
    got = (struct job_result){.calls = 0};
    assert_int_equal(quo_service_wait_for_list_change(restart_proxy(), &request, 0, 5000, has_keys,
                                                      take_keys, NULL, &ticket),
                     QUO_OK);
    after[1] = '0';
    for (int trip = 0; got.calls == 0; trip++) {
        world_lose(&w, QUO_MESSAGE_WATCH);
        play_trip(CALL(READ), trip);
    }
    assert_string_equal(got.text, "");
}
