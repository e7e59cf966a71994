/* What an atomic batch answers, line by line, and how the intents that it leaves are settled. */
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/intents/settle.h"
#include "proxy/service/state.h"
#include "tests/unit/heap.h"
#include "tests/unit/service/world.h"

enum { TIMEOUT_MS = 1000 };

static struct world w;
static struct quo_request lines[QUO_ATOMIC_MAX];
static struct quo_atomic_request request;
static struct quo_job *job;

static struct quo_atomic_answer ended; /* Its ending is 0 until the batch is answered. */
static struct kept_answer answers[QUO_ATOMIC_MAX], single;

static int setup(void **state)
{
    (void)state;
    world_init(&w, 1, 1);
    request = (struct quo_atomic_request){.lines = lines, .timeout_ms = TIMEOUT_MS};
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void keep_batch(void *context, const struct quo_atomic_answer *answer)
{
    assert_ptr_equal(context, &ended);
    assert_int_equal(ended.ending, 0);
    ended = *answer;
    for (uint8_t i = 0; i < answer->count; i++)
        keep_answer(&answers[i], answer->responses[i]);
}

/* Makes a new batch with a line for each character of `keys`. Additions add 1. */
static void make_batch(enum quo_request_type type, const char *keys)
{
    request.count = (uint8_t)strlen(keys);
    for (uint8_t i = 0; i < request.count; i++) {
        lines[i] = world_request(&w, 0, type, "", type == QUO_REQUEST_PUT ? "value" : NULL);
        lines[i].key = quo_slice(keys + i, 1);
        lines[i].write.by = type == QUO_REQUEST_ADD;
    }
    request.digest += 0x100;
    quo_put_u64(request.opid.bytes + 8, request.digest);
    quo_opid_make_atomic(&request.opid);
}

static void submit_batch(void)
{
    ended.ending = 0;
    assert_int_equal(
        (lines[0].type == QUO_REQUEST_GET ? quo_service_read_atomic : quo_service_write_atomic)(
            w.services[0].service, &request, keep_batch, &ended, &job),
        QUO_OK);
    quo_service_run_queued(w.services[0].service);
}

static void expect_ending(enum quo_atomic_ending ending)
{
    world_run(&w);
    for (int ms = 0; ended.ending == 0 && ms <= TIMEOUT_MS + 10; ms++)
        world_pass(&w, 1);
    assert_int_equal(ended.ending, ending);
}

static void run_batch(enum quo_atomic_ending ending)
{
    submit_batch();
    expect_ending(ending);
}

static int64_t add_to_key(const char *key, int64_t by)
{
    struct quo_request add = world_request(&w, 0, QUO_REQUEST_ADD, key, NULL);

    add.write.by = by;
    world_do(&w, 0, &add, &single);
    assert_int_equal(single.response.verdict, QUO_VERDICT_WRITTEN);
    return single.response.change.counter;
}

static bool has_intent(const char *key)
{
    struct quo_record record;

    return quo_record_decode(replica_record(world_key(&w, 0, 0, key)), &record) == QUO_OK &&
           record.intent.len > 0;
}

static void set_refusal(enum quo_status refusal)
{
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].refusal = refusal;
}

TEST(a_repeated_batch_says_so_in_every_line_and_changes_nothing)
{
    add_to_key("a", 10);
    make_batch(QUO_REQUEST_ADD, "cab");
    for (int is_repeated = 0; is_repeated < 2; is_repeated++) {
        run_batch(QUO_ATOMIC_WRITTEN);
        for (int i = 0; i < 3; i++) {
            assert_int_equal(answers[i].response.change.counter, i == 1 ? 11 : 1);
            assert_int_equal(answers[i].response.change.replayed, is_repeated);
            assert_int_equal(answers[i].response.since, QUO_SINCE_EVER);
            assert_false(quo_version_is_none(answers[i].response.change.changed));
        }
    }
    assert_int_equal(WORLD_COUNTED(&w, 0, atomic_written), 2);
    assert_int_equal(w.services[0].service->jobs.count, 0);
    request.digest += 0x100;
    submit_batch();
    world_run(&w);
    assert_int_equal(answers[ended.line].response.change.code, QUO_CHANGE_KEY_REUSED);
}

TEST(a_refusal_names_its_line_also_when_the_key_would_now_allow_it)
{
    for (uint8_t line = 0; line < 3; line++) {
        const char key[] = {"cab"[line], '\0'};
        const int64_t before = add_to_key(key, 5);
        make_batch(QUO_REQUEST_ADD, "cab");
        lines[line].write.has_max = true;
        lines[line].write.max = before;
        for (int is_repeated = 0; is_repeated < 2; is_repeated++) {
            run_batch(QUO_ATOMIC_REFUSED);
            assert_int_equal(ended.line, line);
            assert_int_equal(answers[line].response.verdict, QUO_VERDICT_DECLINED);
            assert_int_equal(answers[line].response.change.code, QUO_CHANGE_BOUND);
            assert_int_equal(answers[line].response.change.counter, before);
            assert_int_equal(answers[line].response.change.replayed, is_repeated);
            assert_false(has_intent("a") || has_intent("b"));
            assert_int_equal(add_to_key(key, -1), before - 1 - is_repeated);
        }
    }
    assert_int_equal(WORLD_COUNTED(&w, 0, atomic_refused), 6);
}

TEST(a_check_has_no_etag_and_no_operation)
{
    make_batch(QUO_REQUEST_PUT, "ab");
    lines[0] = world_request(&w, 0, QUO_REQUEST_CHECK, "a", NULL);
    lines[0].write.condition = QUO_CONDITION_ABSENT;
    run_batch(QUO_ATOMIC_WRITTEN);
    for (int i = 0; i < 2; i++) {
        const struct quo_response *response = &answers[i].response;
        assert_int_equal(response->is_consensus, i == 1);
        assert_int_equal(quo_opid_is_atomic(&response->opid), i == 1);
        assert_int_equal(quo_version_is_none(response->change.changed), i == 0);
    }
}

TEST(a_batch_keeps_its_own_copy_of_the_request)
{
    char keys[] = "ab", type[] = "a/b", value[] = "mine";

    make_batch(QUO_REQUEST_PUT, keys);
    lines[1].write.content_type = quo_slice_of(type);
    lines[1].write.value = quo_slice_of(value);
    submit_batch();
    keys[1] = type[0] = value[0] = '?';
    expect_ending(QUO_ATOMIC_WRITTEN);
    make_batch(QUO_REQUEST_GET, "abc");
    run_batch(QUO_ATOMIC_WRITTEN);
    world_expect_value(&answers[0], "value");
    world_expect_value(&answers[1], "mine");
    assert_string_equal(answers[1].content_type, "a/b");
    assert_int_equal(answers[1].response.record.ring.len, 0);
    assert_int_equal(answers[2].response.verdict, QUO_VERDICT_ABSENT);
    assert_int_equal(WORLD_COUNTED(&w, 0, atomic_read), 1);
    assert_int_equal(WORLD_COUNTED(&w, 0, atomic_looks), 2);
}

/* The last key decides, and is the only one that gets no intent. */
TEST(keys_are_ordered_by_namespace_bytes_and_length)
{
    static const char *const keys[] = {"b", "ba", "ab", "a"};
    struct quo_namespace *later = small_map_add_kind(&w.map, 9, QUO_KIND_CAS, 1000);

    w.has_older_nodes = true;
    for (uint8_t count = 3; count <= 4; count++) {
        make_batch(QUO_REQUEST_ADD, count == 3 ? "xyz" : "wxyz");
        for (uint8_t i = 0; i < count; i++)
            lines[i].key = quo_slice_of(keys[i]);
        lines[3].ns = later;
        submit_batch();
        while (!has_intent("b") || !has_intent("ab") || (count == 4 && !has_intent("ba"))) {
            assert_true(count == 4 || !has_intent("ba"));
            world_deliver(&w, 0);
        }
        expect_ending(QUO_ATOMIC_WRITTEN);
    }
}

TEST(a_batch_that_no_node_takes_was_not_applied)
{
    set_refusal(QUO_DISK_FULL);
    make_batch(QUO_REQUEST_ADD, "ba");
    run_batch(QUO_ATOMIC_UNDONE);
    assert_int_equal(ended.line, 1);
    assert_int_equal(answers[1].response.refusal, QUO_DISK_FULL);
    assert_int_equal(answers[1].response.outcome, QUO_NOT_APPLIED);
    assert_false(answers[1].response.is_consensus);
    make_batch(QUO_REQUEST_GET, "ba");
    run_batch(QUO_ATOMIC_UNDONE);
    assert_int_equal(ended.line, 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, atomic_failed), 2);
}

TEST(an_intent_without_an_answer_applies_nothing)
{
    make_batch(QUO_REQUEST_ADD, "ab");
    submit_batch();
    world_run_but(&w, QUO_MESSAGE_ACC);
    world_lose(&w, QUO_MESSAGE_ACC);
    world_wait(&w, TIMEOUT_MS);
    expect_ending(QUO_ATOMIC_UNDONE);
    assert_int_equal(answers[0].response.verdict, QUO_VERDICT_TIMEOUT);
    assert_int_equal(answers[0].response.outcome, QUO_NOT_APPLIED);
}

TEST(a_batch_that_is_decided_and_not_carried_out_in_time_is_applied)
{
    w.has_older_nodes = true;
    make_batch(QUO_REQUEST_ADD, "ab");
    submit_batch();
    while (quo_version_is_none(world_key(&w, 2, 0, "b")->held.version))
        world_deliver(&w, 0);
    set_refusal(QUO_DISK_FULL);
    expect_ending(QUO_ATOMIC_LATE);
    assert_int_equal(answers[ended.line].response.verdict, QUO_VERDICT_TIMEOUT);
    assert_int_equal(answers[ended.line].response.outcome, QUO_APPLIED);
    assert_int_equal(answers[1].response.since, QUO_SINCE_EVER);

    /* A read does not show half of it, and finishes it once it has waited long enough. */
    set_refusal(QUO_OK);
    make_batch(QUO_REQUEST_GET, "ab");
    request.timeout_ms = QUO_HELD_PATIENCE_MS / 2;
    run_batch(QUO_ATOMIC_LATE);
    assert_true(WORLD_COUNTED(&w, 0, atomic_looks) <= request.timeout_ms + 1);
    assert_true(has_intent("a"));
    request.timeout_ms = TIMEOUT_MS;
    run_batch(QUO_ATOMIC_WRITTEN);
    world_expect_value(&answers[0], "1");
    assert_int_equal(WORLD_COUNTED(&w, 0, settled), 1);
    assert_int_equal(w.services[0].service->settles.count, 0);
}

TEST(a_read_looks_again_until_nothing_has_changed)
{
    w.has_older_nodes = true;
    add_to_key("a", 1);
    make_batch(QUO_REQUEST_GET, "ab");
    submit_batch();
    while (w.sent[QUO_MESSAGE_QUERY] <= 4)
        world_deliver(&w, 0);
    const struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "a", "newer");
    world_submit(&w, 0, &put, &single);
    world_run_but(&w, QUO_MESSAGE_QUERY);
    expect_ending(QUO_ATOMIC_WRITTEN);
    world_expect_value(&answers[0], "newer");
    assert_int_equal(WORLD_COUNTED(&w, 0, atomic_looks), 3);
}

TEST(a_batch_whose_client_has_left_ends_without_an_answer)
{
    for (int is_read = 0; is_read < 2; is_read++) {
        make_batch(is_read ? QUO_REQUEST_GET : QUO_REQUEST_ADD, "ab");
        submit_batch();
        quo_job_abandon(job);
        world_run(&w);
        assert_int_equal(ended.ending, 0);
        assert_int_equal(w.services[0].service->jobs.count, 0);
    }
    assert_int_equal(add_to_key("a", 0), 1);
}

TEST(a_proxy_without_room_refuses)
{
    struct quo_service *service = w.services[0].service;

    service->jobs.count += QUO_JOBS_MAX;
    make_batch(QUO_REQUEST_ADD, "ab");
    assert_int_equal(quo_service_write_atomic(service, &request, keep_batch, &ended, &job),
                     QUO_BUSY);
    make_batch(QUO_REQUEST_GET, "ab");
    assert_int_equal(quo_service_read_atomic(service, &request, keep_batch, &ended, &job),
                     QUO_BUSY);
    quo_service_free(service);
    world_start(&w, 0, 1);
    for (int is_read = 0; is_read < 2; is_read++) {
        make_batch(is_read ? QUO_REQUEST_GET : QUO_REQUEST_ADD, "abcd");
        const struct quo_request other = world_request(&w, 0, QUO_REQUEST_GET, "x", NULL);
        world_submit(&w, 0, &other, &single);
        run_batch(QUO_ATOMIC_UNDONE);
        assert_int_equal(ended.line, 0);
        assert_int_equal(answers[0].response.refusal, QUO_BUSY);
        assert_int_equal(answers[0].response.receipt.level, QUO_LEVEL_STRONG);
    }
}

/* Returns how the batch has ended, or 0 if it was not taken. */
static enum quo_atomic_ending run_with_failure(uint64_t nth)
{
    ended.ending = 0;
    heap_fail(nth);
    heap.is_watched = true;
    const enum quo_status status =
        (lines[0].type == QUO_REQUEST_GET ? quo_service_read_atomic : quo_service_write_atomic)(
            w.services[0].service, &request, keep_batch, &ended, &job);
    quo_service_run_queued(w.services[0].service);
    heap.is_watched = false;
    world_pass(&w, 10);
    heap.fail_in = 0;
    assert_int_equal(status, ended.ending != 0 ? QUO_OK : QUO_NO_MEMORY);
    return ended.ending;
}

TEST(every_allocation_may_fail)
{
    int64_t sum = 0;

    heap_watch(&w.services[0].transport);
    for (uint64_t nth = 1; nth == 1 || heap.has_failed; nth++) {
        make_batch(QUO_REQUEST_ADD, "ab");
        const enum quo_atomic_ending ending = run_with_failure(nth);
        sum += ending == QUO_ATOMIC_WRITTEN || ending == QUO_ATOMIC_LATE;
        assert_int_equal(add_to_key("a", 0), sum);
        assert_int_equal(add_to_key("b", 0), sum);
    }
    for (uint64_t nth = 1; nth == 1 || heap.has_failed; nth++) {
        make_batch(QUO_REQUEST_GET, "ab");
        if (run_with_failure(nth) == QUO_ATOMIC_UNDONE)
            assert_int_equal(answers[ended.line].response.refusal, QUO_NO_MEMORY);
    }
    assert_int_equal(ended.ending, QUO_ATOMIC_WRITTEN);
}

TEST(a_batch_that_gets_no_turn_times_out_and_blocks_nobody)
{
    struct quo_atomic_turns *turns = &w.services[0].service->turns;

    w.has_older_nodes = true;
    make_batch(QUO_REQUEST_ADD, "ab");
    submit_batch();
    quo_job_abandon(job);
    make_batch(QUO_REQUEST_ADD, "ac");
    request.timeout_ms = 10;
    submit_batch();
    world_wait(&w, 10);
    expect_ending(QUO_ATOMIC_UNDONE);
    assert_int_equal(answers[ended.line].response.verdict, QUO_VERDICT_TIMEOUT);
    assert_null(turns->first);
    assert_int_equal(w.services[0].service->jobs.count, 0);
}

/* The batch takes the older steps. Its proxy dies when all keys but the last have their intents. */
static void abandon_intents(const char *keys)
{
    w.has_older_nodes = true;
    make_batch(QUO_REQUEST_ADD, keys);
    submit_batch();
    for (int i = 0; i < WORLD_REPLICAS; i++)
        while (replica_records(&w.replicas[i]) < request.count - 1)
            world_deliver(&w, 0);
    quo_service_free(w.services[0].service);
    w.services[0].service = NULL;
    while (w.count > 0)
        world_drop(&w, 0);
    world_skip(&w, 1);
    world_start(&w, 0, 0);
}

static uint32_t want_settled(const char *key, bool is_later)
{
    struct quo_record record;

    assert_int_equal(quo_record_decode(replica_record(world_key(&w, 0, 0, key)), &record), QUO_OK);
    (is_later ? quo_settle_schedule_intent_later : quo_settle_schedule_intent)(
        w.services[0].service, &w.map.namespaces[0], quo_slice_of(key), &record);
    return w.services[0].service->settles.count;
}

TEST(all_intents_that_are_wanted_are_settled_and_each_once)
{
    abandon_intents("abcz");
    add_to_key("x", 1);
    assert_int_equal(want_settled("x", false), 0);
    assert_int_equal(want_settled("a", false), 1);
    assert_int_equal(want_settled("a", false), 1);
    assert_int_equal(want_settled("b", false), 2);
    assert_int_equal(want_settled("c", true), 3);
    quo_settle_start_scheduled(w.services[0].service);
    world_pass(&w, 10);
    assert_false(has_intent("a") || has_intent("b"));
    assert_true(has_intent("c"));
    world_pass(&w, 2 * QUO_HELD_PATIENCE_MS + 1);
    assert_int_equal(WORLD_COUNTED(&w, 0, settled), 3);
    assert_null(w.services[0].service->settles.first);
    assert_int_equal(add_to_key("a", 0) + add_to_key("c", 0), 0);
}

TEST(an_intent_stays_while_its_decision_is_unknown)
{
    struct quo_settles *settles;

    abandon_intents("az");
    settles = &w.services[0].service->settles;
    settles->count += QUO_SETTLES_MAX;
    assert_int_equal(want_settled("a", false), QUO_SETTLES_MAX);
    settles->count -= QUO_SETTLES_MAX;
    for (int is_sent = 0; is_sent < 2; is_sent++) {
        assert_int_equal(want_settled("a", false), 1);
        set_refusal(is_sent ? QUO_OK : QUO_DISK_FULL);
        quo_settle_start_scheduled(w.services[0].service);
        world_run_but(&w, QUO_MESSAGE_ACC);
        assert_int_equal(world_lose(&w, QUO_MESSAGE_ACC), 3 * is_sent);
        world_wait(&w, QUO_TIMEOUT_DEFAULT_MS);
        assert_int_equal(settles->count + (uint32_t)w.count, 0);
    }
    assert_int_equal(want_settled("a", false), 1);
    w.map.namespaces[0].kind = QUO_KIND_LWW;
    quo_settle_start_scheduled(w.services[0].service);
    assert_int_equal(settles->count, 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, settled), 0);
    world_skip(&w, QUO_HELD_PATIENCE_MS);
    assert_int_equal(want_settled("a", true), 1); /* The service frees it. */
}

TEST(a_write_settles_an_intent_only_after_it_has_waited_for_it)
{
    const struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "a", "v");

    abandon_intents("az");
    world_submit(&w, 0, &put, &single);
    world_pass(&w, QUO_HELD_PATIENCE_MS - 10);
    assert_true(has_intent("a"));
    world_pass(&w, 2 * QUO_HELD_PATIENCE_MS);
    assert_int_equal(single.response.verdict, QUO_VERDICT_WRITTEN);
}

TEST(a_key_that_was_used_for_another_batch_takes_over_none_of_its_intents)
{
    abandon_intents("az");
    request.digest += 0x100;
    run_batch(QUO_ATOMIC_UNDONE);
    assert_int_equal(answers[ended.line].response.change.code, QUO_CHANGE_KEY_REUSED);
    assert_int_equal(add_to_key("z", 0), 0);
}
