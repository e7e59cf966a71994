/* Scans through a service: rounds, failures, limits, repairs. */
#include "proxy/service/jobs.h"
#include "proxy/service/scan/scans.h"
#include "tests/unit/service/scan_nodes.h"

enum { LWW = 1, SET = 2 | QUO_COLLECTION_SET << 24 };

static struct scan_world w;
static struct scan_result result;

static int setup(void **state)
{
    (void)state;
    scan_world_init(&w);
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    scan_serve(&w);
    scan_world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void everywhere(const char *key, uint64_t hlc, const char *value)
{
    for (int i = 0; i < 3; i++)
        scan_put(&w.nodes[i], LWW, key, hlc, value, 0);
}

static void expect_keys(const char *keys)
{
    char got[512] = "";
    size_t len = 0;

    for (uint32_t i = 0; i < result.count; i++)
        len += (size_t)snprintf(got + len, sizeof got - len, "%s%s", i > 0 ? " " : "",
                                result.items[i].key);
    assert_string_equal(got, keys);
}

TEST(shows_live_keys_in_order)
{
    everywhere("b", 20, "two");
    everywhere("a", 10, "one");
    everywhere("c", 30, NULL);
    everywhere("d", 40, "four");
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_do(&w, &request, &result);
    assert_int_equal(result.verdict, QUO_VERDICT_FOUND);
    expect_keys("a b d");
    assert_string_equal(result.items[1].value, "two");
    assert_int_equal(result.items[2].hlc, 40);
    assert_int_equal(result.items[2].value_len, 4);
    assert_false(result.more);
    assert_int_equal(w.scans, 2);
    assert_int_equal(result.receipt.replies, 2);
    assert_int_equal(result.receipt.need, 2);
    assert_int_equal(result.receipt.acks, 2);
    assert_int_equal(result.receipt.round_trips, 1);
    assert_true(result.receipt.stable);
    assert_int_equal(result.receipt.level, QUO_LEVEL_QUORUM);
}

TEST(shows_no_records_unless_asked)
{
    everywhere("a", 10, "one");
    struct quo_scan_request request = scan_request(&w, "", 10);
    request.value_max = 0;
    scan_do(&w, &request, &result);
    expect_keys("a");
    assert_false(result.items[0].is_shown);
    assert_int_equal(result.items[0].value_len, 3);
}

TEST(nothing_is_an_answer)
{
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_do(&w, &request, &result);
    assert_int_equal(result.verdict, QUO_VERDICT_FOUND);
    assert_int_equal(result.count, 0);
    assert_false(result.more);
    assert_int_equal(result.receipt.acks, 2);
    assert_true(result.receipt.stable);
}

TEST(pages_go_on_where_the_last_one_ended)
{
    const char *keys[] = {"a", "b", "c", "d", "e"};
    for (int i = 0; i < 5; i++)
        everywhere(keys[i], 10, "x");
    struct quo_scan_request request = scan_request(&w, "", 2);
    scan_do(&w, &request, &result);
    expect_keys("a b");
    assert_true(result.more);
    uint8_t after[40];
    memcpy(after, result.upto, result.upto_len);
    request.after = quo_slice(after, result.upto_len);
    assert_true(quo_slice_equal(request.after, quo_slice_of("b")));
    scan_do(&w, &request, &result);
    expect_keys("c d");
    assert_true(result.more);
    request.after = quo_slice_of("d");
    scan_do(&w, &request, &result);
    expect_keys("e");
    assert_false(result.more);
}

TEST(prefix_limits_it)
{
    everywhere("a", 10, "x");
    everywhere("ab", 10, "x");
    everywhere("ac", 10, "x");
    everywhere("b", 10, "x");
    struct quo_scan_request request = scan_request(&w, "a", 10);
    scan_do(&w, &request, &result);
    expect_keys("a ab ac");
    request.after = quo_slice_of("ab");
    scan_do(&w, &request, &result);
    expect_keys("ac");
}

TEST(collections_are_apart)
{
    for (int i = 0; i < 3; i++)
        scan_put(&w.nodes[i], SET, "in the set", 10, "x", 0);
    scan_put(&w.nodes[0], 2, "plain", 10, "x", 0);
    struct quo_scan_request request = scan_request(&w, "", 10);
    request.ns = &w.f.map.namespaces[1];
    request.collection = QUO_COLLECTION_SET;
    scan_do(&w, &request, &result);
    expect_keys("in the set");
}

TEST(goes_on_past_the_deleted)
{
    char key[16];
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "k%02d", i);
        everywhere(key, 10, i < 97 ? NULL : "x");
    }
    struct quo_scan_request request = scan_request(&w, "", 2);
    scan_do(&w, &request, &result);
    expect_keys("k97 k98");
    assert_true(result.more);
    /* The second page leaves them out. */
    assert_int_equal(result.receipt.round_trips, 2);
    assert_int_equal(w.scans, 4);
    assert_true(result.receipt.stable);
}

/* Who counts the replicas that have a delete sees those of all pages. */
TEST(deletes_that_too_few_have_are_shown)
{
    char key[16];
    for (int i = 0; i < 60; i++) {
        snprintf(key, sizeof key, "k%02d", i);
        everywhere(key, 10, NULL);
    }
    scan_put(&w.nodes[0], LWW, "k50", 20, NULL, 0);
    struct quo_scan_request request = scan_request(&w, "", 2);
    request.consistency.r = 3;
    request.acks = 2;
    scan_do(&w, &request, &result);
    expect_keys("k50");
}

/* One replica has missed deletes, which others leave out: those keys are looked at with them. */
TEST(replicas_that_differ_about_deletes_are_asked_again)
{
    char key[16];
    for (int i = 0; i < 200; i++) {
        const bool is_missed = i == 100 || (i >= 120 && i < 150);
        snprintf(key, sizeof key, "k%03d", i);
        everywhere(key, 10, "x");
        for (int node = 0; node < 3 && i < 197; node++) {
            if (node != 1 || !is_missed)
                scan_put(&w.nodes[node], LWW, key, 20, NULL, 0);
        }
    }
    struct quo_scan_request request = scan_request(&w, "k", 3);
    request.consistency.r = 3;
    w.scans = 0;
    scan_do(&w, &request, &result);
    expect_keys("k197 k198 k199");
    assert_false(result.more);
    assert_in_range(result.receipt.round_trips, 4, 9);
    scan_serve(&w);
    /* They are repaired, as many as nobody notices. */
    assert_int_equal(w.stores, QUO_SCAN_REPAIRS_MAX);
}

TEST(expired_keys_are_left_out_by_the_latest_clock)
{
    const uint64_t now = w.f.wall_ms;
    for (int i = 0; i < 3; i++) {
        scan_put(&w.nodes[i], LWW, "soon", now << 16, "x", 500);
        scan_put(&w.nodes[i], LWW, "late", now << 16, "x", 5000);
    }
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_do(&w, &request, &result);
    expect_keys("late soon");
    assert_int_equal(result.now_ms, now);
    for (int i = 0; i < 3; i++)
        w.nodes[i].now_ms = now + 500;
    scan_do(&w, &request, &result);
    expect_keys("late");
    assert_int_equal(result.now_ms, now + 500);
}

TEST(sealed_is_the_smallest)
{
    for (int i = 0; i < 3; i++)
        w.nodes[i].sealed = (struct quo_version){100 - (uint64_t)i, 1};
    struct quo_scan_request request = scan_request(&w, "", 10);
    request.consistency.r = 3;
    scan_do(&w, &request, &result);
    assert_int_equal(result.sealed.hlc, 98);
}

TEST(newest_of_each_key_wins_and_differences_are_repaired)
{
    everywhere("a", 10, "old");
    everywhere("b", 10, "same");
    scan_put(&w.nodes[1], LWW, "a", 20, "new", 0);
    scan_put(&w.nodes[2], LWW, "c", 30, "only there", 0);
    scan_put(&w.nodes[0], LWW, "d", 40, NULL, 0);
    struct quo_scan_request request = scan_request(&w, "", 10);
    request.consistency.r = 3;
    scan_do(&w, &request, &result);
    expect_keys("a b c");
    assert_string_equal(result.items[0].value, "new");
    assert_int_equal(result.receipt.acks, 1);
    assert_false(result.receipt.stable);
    assert_false(result.receipt.repaired);
    scan_serve(&w);
    for (int i = 0; i < 3; i++) {
        struct quo_record record;
        assert_int_equal(quo_record_decode(scan_get(&w.nodes[i], LWW, "a"), &record), QUO_OK);
        assert_true(quo_slice_equal(record.value, quo_slice_of("new")));
        assert_true(scan_get(&w.nodes[i], LWW, "c").len > 0);
        assert_true(scan_get(&w.nodes[i], LWW, "d").len > 0);
    }
    assert_int_equal(w.stores, 2 + 2 + 2);
    assert_int_equal(quo_service_in_flight(w.f.service), 0);
    scan_do(&w, &request, &result);
    assert_true(result.receipt.stable);
    assert_int_equal(result.receipt.acks, 3);
}

TEST(deletes_that_are_being_collected_are_no_difference)
{
    scan_put(&w.nodes[0], LWW, "a", 10, NULL, 0);
    w.nodes[2].sealed = (struct quo_version){9, UINT64_MAX};
    struct quo_scan_request request = scan_request(&w, "", 10);
    request.consistency.r = 3;
    scan_do(&w, &request, &result);
    assert_int_equal(result.count, 0);
    assert_int_equal(result.receipt.acks, 1);
    assert_false(result.receipt.stable);
    assert_int_equal(quo_counted(&quo_service_stats(w.f.service)->scan_differences), 1);
    scan_serve(&w);
    replica_drop(replica_key(&w.nodes[1], LWW, quo_slice_of("a")));
    w.nodes[2].sealed = (struct quo_version){10, 9};
    scan_do(&w, &request, &result);
    assert_int_equal(result.receipt.acks, 3);
    assert_true(result.receipt.stable);
    assert_int_equal(quo_counted(&quo_service_stats(w.f.service)->scan_differences), 1);
}

TEST(repairs_records_of_collections_too)
{
    scan_put(&w.nodes[0], SET, "\1x", 10, "x", 0);
    struct quo_scan_request request = scan_request(&w, "\1", 10);
    request.ns = &w.f.map.namespaces[1];
    request.collection = QUO_COLLECTION_SET;
    request.consistency.r = 3;
    scan_do(&w, &request, &result);
    scan_serve(&w);
    assert_true(scan_get(&w.nodes[1], SET, "\1x").len > 0);
    assert_true(scan_get(&w.nodes[2], SET, "\1x").len > 0);
}

TEST(a_repair_needs_a_reachable_read_quorum)
{
    for (uint64_t node = 0; node < 2; node++) {
        w.f.transport.events->on_down(w.f.transport.receiver, node);
        quo_scan_repair_key(w.f.service, &w.f.map.namespaces[0], QUO_COLLECTION_NONE, 0,
                            quo_slice_of("a"));
        assert_int_equal(quo_service_in_flight(w.f.service), node == 0);
        scan_serve(&w);
    }
}

TEST(repairs_only_so_many)
{
    char key[16];
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "k%02d", i);
        scan_put(&w.nodes[0], LWW, key, 10, "x", 0);
    }
    struct quo_scan_request request = scan_request(&w, "", 200);
    request.consistency.r = 3;
    scan_do(&w, &request, &result);
    assert_int_equal(result.count, 100);
    scan_serve(&w);
    assert_int_equal(w.stores, 2 * QUO_SCAN_REPAIRS_MAX);
    assert_int_equal(quo_counted(&quo_service_stats(w.f.service)->scan_differences), 100);
}

TEST(whoever_refuses_is_replaced)
{
    everywhere("a", 10, "x");
    for (int bad = 0; bad < 3; bad++) {
        w.nodes[bad].refusal = QUO_CORRUPT;
        struct quo_scan_request request = scan_request(&w, "", 10);
        scan_do(&w, &request, &result);
        expect_keys("a");
        assert_int_equal(result.receipt.replies, 2);
        w.nodes[bad].refusal = QUO_OK;
    }
}

TEST(refusals_of_too_many_are_the_answer)
{
    w.nodes[0].refusal = w.nodes[1].refusal = w.nodes[2].refusal = QUO_BUSY;
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_do(&w, &request, &result);
    assert_int_equal(result.verdict, QUO_VERDICT_REFUSED);
    assert_int_equal(result.refusal, QUO_BUSY);
}

TEST(lies_are_refused)
{
    everywhere("a", 10, "x");
    everywhere("b", 10, "x");
    for (int i = 0; i < 3; i++)
        w.nodes[i].is_lying = true;
    struct quo_scan_request request = scan_request(&w, "b", 10);
    scan_do(&w, &request, &result);
    assert_int_equal(result.verdict, QUO_VERDICT_REFUSED);
    assert_int_equal(result.refusal, QUO_MALFORMED);
}

TEST(more_without_a_key_is_a_lie)
{
    struct quo_scan_request request = scan_request(&w, "", 10);
    request.consistency.r = 3;
    scan_start(&w, &request, &result);
    const struct quo_msg_scanned message = {.more = 1};
    uint8_t body[64];
    quo_msg_scanned_encode(&message, body);
    for (int i = 0; i < 3; i++) {
        struct fake_frame to = fake_next(&w.f, QUO_MESSAGE_SCAN);
        const struct quo_frame page = {QUO_MESSAGE_SCANNED, to.id,
                                       quo_slice(body, quo_msg_scanned_size(&message))};
        if (result.calls == 0)
            w.f.transport.events->on_frame(w.f.transport.receiver, to.peer, &page);
    }
    assert_int_equal(result.calls, 1);
    assert_int_equal(result.refusal, QUO_MALFORMED);
}

TEST(nobody_there_is_unavailable)
{
    w.f.refuse[0] = w.f.refuse[2] = QUO_UNAVAILABLE;
    struct quo_scan_request request = scan_request(&w, "", 10);
    memset(&result, 0, sizeof result);
    assert_int_equal(quo_service_scan(w.f.service, &request, scan_on_answer, &result), QUO_OK);
    quo_service_run_queued(w.f.service);
    assert_int_equal(result.calls, 1);
    assert_int_equal(result.verdict, QUO_VERDICT_UNAVAILABLE);
    assert_int_equal(result.receipt.need, 2);
}

TEST(eventual_asks_one)
{
    everywhere("a", 10, "x");
    struct quo_scan_request request = scan_request(&w, "", 10);
    request.consistency.level = QUO_LEVEL_EVENTUAL;
    request.consistency.r = 1;
    scan_do(&w, &request, &result);
    assert_int_equal(w.scans, 1);
    assert_false(result.receipt.stable);
    assert_int_equal(result.receipt.acks, 1);
}

TEST(slow_replicas_are_not_waited_for)
{
    everywhere("a", 10, "x");
    w.nodes[0].is_down = true;
    for (int i = 0; i < 3; i++) {
        /* Whoever is asked first, the silent one among them or not. */
        struct quo_scan_request request = scan_request(&w, "", 10);
        uint64_t began_us = w.f.mono_us;
        scan_do(&w, &request, &result);
        expect_keys("a");
        assert_true(w.f.mono_us - began_us <= (QUO_SCAN_PATIENCE_MS + 1) * UINT64_C(1000));
        assert_int_equal(result.receipt.hedges, w.f.mono_us > began_us);
    }
}

/* The log says whom slow requests have waited for. */
TEST(who_answers_last_is_named_last)
{
    struct fake *f = &w.f;

    for (int last = 0; last < 3; last++) {
        struct quo_scan_request request = scan_request(&w, "", 10);
        request.consistency.r = 3;
        scan_start(&w, &request, &result);
        assert_int_equal(f->count, 3);
        const uint64_t replica = f->map.nodes[f->frames[last].peer].replica;
        for (int i = 1; i <= 3; i++)
            scan_answer(&w, &f->frames[(last + i) % 3]);
        f->first = f->count;
        scan_serve(&w);
        assert_int_equal(result.receipt.replies, 3);
        assert_int_equal(result.receipt.answered[2], replica);
    }
}

TEST(of_several_steps_the_longest_names_them)
{
    const struct quo_receipt one = {.n = 3, .replies = 2, .answered = {1, 2}, .took_us = 5};
    const struct quo_receipt slow = {.n = 3, .replies = 2, .answered = {2, 1}, .took_us = 9};
    struct quo_receipt all = {.n = 0};

    quo_job_then(&all, &one);
    quo_job_then(&all, &slow);
    quo_job_then(&all, &one);
    assert_int_equal(all.answered[1], 1);
    assert_int_equal(all.took_us, 9);
}

TEST(silence_of_too_many_is_a_timeout)
{
    w.nodes[0].is_down = w.nodes[1].is_down = true;
    struct quo_scan_request request = scan_request(&w, "", 10);
    uint64_t began_us = w.f.mono_us;
    scan_do(&w, &request, &result);
    assert_int_equal(result.verdict, QUO_VERDICT_TIMEOUT);
    assert_int_equal(result.receipt.replies, 1);
    assert_int_equal(w.f.mono_us - began_us, request.consistency.timeout_ms * UINT64_C(1000));
    assert_int_equal(quo_service_deadline(w.f.service), UINT64_MAX);
}

TEST(what_was_found_before_a_failure_is_shown)
{
    char key[16];
    for (int i = 0; i < 20; i++) {
        snprintf(key, sizeof key, "k%02d", i);
        everywhere(key, 10, "x");
    }
    for (int i = 0; i < 3; i++)
        w.nodes[i].page_max = 5;
    struct quo_scan_request request = scan_request(&w, "", 100);
    scan_start(&w, &request, &result);
    for (int i = 0; i < 2; i++) {
        struct fake_frame frame = fake_next(&w.f, QUO_MESSAGE_SCAN);
        scan_answer(&w, &frame);
    }
    for (int i = 0; i < 3; i++)
        w.nodes[i].refusal = QUO_IO_ERROR;
    scan_serve(&w);
    assert_int_equal(result.calls, 1);
    assert_int_equal(result.verdict, QUO_VERDICT_FOUND);
    expect_keys("k00 k01 k02 k03 k04");
    assert_true(result.more);
    assert_memory_equal(result.upto, "k04", 3);
}

TEST(half_the_time_is_all_it_takes)
{
    char key[16];
    for (int i = 0; i < 20; i++) {
        snprintf(key, sizeof key, "k%02d", i);
        everywhere(key, 10, "x");
    }
    for (int i = 0; i < 3; i++)
        w.nodes[i].page_max = 5;
    struct quo_scan_request request = scan_request(&w, "", 100);
    scan_start(&w, &request, &result);
    w.f.mono_us += request.consistency.timeout_ms * UINT64_C(500);
    scan_serve(&w);
    assert_int_equal(result.calls, 1);
    assert_int_equal(result.count, 5);
    assert_true(result.more);
}

TEST(follows_a_newer_epoch)
{
    everywhere("a", 10, "x");
    for (int i = 0; i < SCAN_NODES; i++)
        w.nodes[i].epoch = 4;
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_do(&w, &request, &result);
    expect_keys("a");
    assert_int_equal(result.receipt.epoch, 4);
}

TEST(connections_that_break_are_noticed)
{
    everywhere("a", 10, "x");
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_start(&w, &request, &result);
    struct fake_frame first = fake_next(&w.f, QUO_MESSAGE_SCAN);
    w.f.transport.events->on_down(w.f.transport.receiver, first.peer);
    scan_serve(&w);
    assert_int_equal(result.calls, 1);
    expect_keys("a");
}

TEST(late_and_foreign_frames_change_nothing)
{
    everywhere("a", 10, "x");
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_start(&w, &request, &result);
    struct fake_frame frame = fake_next(&w.f, QUO_MESSAGE_SCAN);
    struct fake_frame other = frame;
    other.peer = 3; /* no replica, but it answers as if it were */
    w.nodes[3].id = w.nodes[0].id;
    scan_answer(&w, &other);
    other = frame;
    other.id++; /* another round */
    scan_answer(&w, &other);
    scan_answer(&w, &frame);
    scan_answer(&w, &frame); /* twice */
    assert_int_equal(result.calls, 0);
    scan_serve(&w);
    assert_int_equal(result.calls, 1);
    assert_int_equal(result.receipt.replies, 2);
    assert_int_equal(quo_counted(&quo_service_stats(w.f.service)->late_replies), 3);
}

TEST(only_so_many_at_once)
{
    struct quo_scan_request request = scan_request(&w, "", 10);
    static struct scan_result results[QUO_SCANS_MAX];
    request.consistency.r = 1;
    for (uint32_t i = 0; i < QUO_SCANS_MAX; i++)
        scan_start(&w, &request, &results[i]);
    assert_int_equal(quo_service_scan(w.f.service, &request, scan_on_answer, &result), QUO_BUSY);
    scan_serve(&w);
    scan_start(&w, &request, &results[7]);
    scan_serve(&w);
    for (uint32_t i = 0; i < QUO_SCANS_MAX; i++)
        assert_int_equal(results[i].calls, 1);
}

static struct scan_result chained;

static void scan_again(void *context, const struct quo_scan_answer *answer)
{
    (void)answer;
    assert_int_equal(quo_service_scan(w.f.service, context, scan_on_answer, &chained), QUO_OK);
    quo_service_run_queued(w.f.service);
}

TEST(an_answer_may_start_the_next_scan)
{
    everywhere("a", 10, "x");
    struct quo_scan_request request = scan_request(&w, "", 10);
    memset(&chained, 0, sizeof chained);
    assert_int_equal(quo_service_scan(w.f.service, &request, scan_again, &request), QUO_OK);
    quo_service_run_queued(w.f.service);
    scan_serve(&w);
    assert_int_equal(chained.calls, 1);
    assert_int_equal(chained.count, 1);
}

TEST(a_service_that_ends_drops_its_scans)
{
    everywhere("a", 10, "x");
    struct quo_scan_request request = scan_request(&w, "", 10);
    scan_start(&w, &request, &result);
    struct fake_frame frame = fake_next(&w.f, QUO_MESSAGE_SCAN);
    scan_answer(&w, &frame);
    w.f.first = w.f.count;
}

TEST(the_receipt_says_how_long_the_scan_took)
{
    const struct quo_scan_request request = scan_request(&w, "", 10);
    scan_start(&w, &request, &result);
    w.f.mono_us += 300;
    scan_serve(&w);
    assert_int_equal(result.receipt.took_us, 300);
}
