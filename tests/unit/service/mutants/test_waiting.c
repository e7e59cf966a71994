/* Reads that wait for a change: when they read again, when they answer, and that no change comes
 * between a read and the wish to hear of one. */
#include "tests/unit/service/fake.h"

#include "proxy/service/wait/waits.h"
#include "quorate/testpoints.h"

#define WAIT_MS 60000u
#define NOTHING UINT64_C(1) /* the version that a client knows which has read nothing */

static struct fake f;
static struct kept_answer a;
static struct {
    uint64_t held;    /* what all replicas hold; 0: nothing */
    uint64_t known;   /* what the client knows */
    bool watched[4];  /* by peer */
    bool is_silent;   /* nobody answers */
    uint32_t ttl_ms;  /* of what is held; 0: it stays */
    unsigned queries; /* that came */
    unsigned values;  /* So many replies had the large value. */
    bool is_large, lacks_memory;
} w;

static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    fake_start(&f, 0, 0);
    memset(&w, 0, sizeof w);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static bool is_news(void *context, const struct quo_response *response)
{
    assert_ptr_equal(context, &a);
    return response->record.version.hlc != w.known ||
           (w.ttl_ms > 0 && response->verdict == QUO_VERDICT_ABSENT);
}

static void reply_with_ttl(const struct fake_frame *frame)
{
    const struct quo_record record = {.flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES,
                                      .version = {w.held, 9},
                                      .ttl_ms = w.ttl_ms,
                                      .value = quo_slice_of("v")};
    uint8_t bytes[64];
    const struct quo_msg_reply reply = {
        .flags = QUO_REPLY_DURABLE | QUO_REPLY_VALUE,
        .now_ms = f.wall_ms,
        .version = record.version,
        .record_size = (uint32_t)quo_record_size(&record),
        .record = quo_slice(bytes, quo_record_size(&record)),
    };

    assert_true(quo_record_size(&record) <= sizeof bytes);
    quo_record_encode(&record, bytes);
    fake_deliver(&f, frame->peer, frame->id, &reply);
}

static void reply_with_large_value(const struct fake_frame *frame)
{
    static char value[(1 << 20) + 1];
    struct quo_msg_query query;

    assert_int_equal(quo_msg_query_decode(quo_slice(frame->body, frame->body_len), &query), QUO_OK);
    const bool is_wanted = query.value_max > sizeof value;
    memset(value, 'v', sizeof value - 1);
    w.values += is_wanted;
    fake_reply_query(&f, frame, w.held, is_wanted ? value : NULL);
}

/* Replicas take what was sent, in its order. */
static void take_frames(void)
{
    while (f.first < f.count) {
        const struct fake_frame frame = f.frames[f.first++];
        if (frame.type == QUO_MESSAGE_WATCH)
            w.watched[frame.peer] = true;
        if (frame.type != QUO_MESSAGE_QUERY || w.is_silent)
            continue;
        w.queries++;
        if (w.ttl_ms > 0)
            reply_with_ttl(&frame);
        else if (w.is_large)
            reply_with_large_value(&frame);
        else
            fake_reply_query(&f, &frame, w.held, w.held != 0 ? "v" : NULL);
    }
}

static void tell(uint64_t peer, const char *key)
{
    const struct quo_msg_woken message = {.ns = 1, .key = quo_slice_of(key)};
    uint8_t body[64];

    assert_true(quo_msg_woken_size(&message) <= sizeof body);
    quo_msg_woken_encode(&message, body);
    const struct quo_frame frame = {QUO_MESSAGE_WOKEN, 0,
                                    quo_slice(body, quo_msg_woken_size(&message))};
    f.transport.events->on_frame(f.transport.receiver, peer, &frame);
}

/* All replicas take a write, and tell whoever watches them, once. */
static void change(uint64_t hlc)
{
    w.held = hlc;
    for (uint64_t peer = 0; peer < QUO_COUNT(w.watched); peer++) {
        if (w.watched[peer])
            tell(peer, "key");
        w.watched[peer] = false;
    }
}

/* Lets time go by and everything be done that is due. */
static void pass(uint32_t ms)
{
    for (uint32_t i = 0; i <= ms; i += 50) {
        quo_service_expire(f.service, f.mono_us);
        take_frames();
        f.mono_us += i < ms ? 50000 : 0;
        f.wall_ms += i < ms ? 50 : 0;
    }
}

static quo_ticket wait_for_change(uint64_t known, uint32_t wait_ms)
{
    const struct quo_request request = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_STRONG);
    quo_ticket ticket = 0;

    w.known = known;
    memset(&a, 0, sizeof a);
    assert_int_equal(
        quo_service_wait_for_key(f.service, &request, wait_ms, is_news, keep_answer, &a, &ticket),
        QUO_OK);
    quo_service_run_queued(f.service);
    return ticket;
}

TEST(news_is_answered_at_once)
{
    w.held = 7;
    wait_for_change(5, WAIT_MS);
    take_frames();
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.response.record.version.hlc, 7);
    assert_int_equal(quo_service_in_flight(f.service), 0);
}

TEST(a_change_is_answered_when_it_is_told)
{
    w.held = 7;
    wait_for_change(7, WAIT_MS);
    pass(3000);
    assert_int_equal(a.calls, 0);
    tell(0, "another key");
    pass(0);
    assert_int_equal(w.queries, 2);
    /* Told, but what changed is not visible: it reads, and goes on waiting. */
    change(7);
    pass(0);
    assert_int_equal(w.queries, 4);
    assert_int_equal(a.calls, 0);
    change(8);
    pass(0);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.response.record.version.hlc, 8);
}

/* The write comes when the read has just been answered and the client is not yet told. */
static bool hears_of_a_write_after_its_read(void)
{
    w.held = 7;
    wait_for_change(7, WAIT_MS);
    for (int queries = 0; queries < 2;) {
        const struct fake_frame frame = f.frames[f.first++];
        if (frame.type == QUO_MESSAGE_WATCH)
            w.watched[frame.peer] = true;
        if (frame.type != QUO_MESSAGE_QUERY)
            continue;
        queries++;
        fake_reply_query(&f, &frame, 7, "v");
    }
    change(8);
    pass(1000);
    return a.calls == 1;
}

TEST(no_change_is_missed)
{
    assert_true(hears_of_a_write_after_its_read());
}

TEST(who_watches_after_the_read_misses_one)
{
    quo_mutant_planted = QUO_MUTANT_WATCH_AFTER_READ;
    assert_false(hears_of_a_write_after_its_read());
    pass(QUO_WAIT_READ_MS);
    assert_int_equal(a.calls, 1);
}

TEST(it_reads_now_and_then_though_nobody_tells)
{
    w.held = 7;
    wait_for_change(7, WAIT_MS);
    pass(1000);
    w.held = 8;
    pass(QUO_WAIT_READ_MS - 2000);
    assert_int_equal(a.calls, 0);
    pass(2000);
    assert_int_equal(a.calls, 1);
}

/* One replica tells, and the others do not have it yet. */
static bool reads_again_soon(void)
{
    w.held = 7;
    wait_for_change(7, WAIT_MS);
    pass(100);
    tell(0, "key");
    pass(100);
    w.held = 8;
    pass(2000);
    return a.calls == 1;
}

TEST(what_was_told_and_not_seen_is_looked_for)
{
    assert_true(reads_again_soon());
    quo_mutant_planted = QUO_MUTANT_WAIT_SLEEPS_ON;
    assert_false(reads_again_soon());
}

/* No node notices that a value's time is over. */
static bool hears_that_the_value_is_gone(void)
{
    w.held = f.wall_ms << 16;
    w.ttl_ms = 2000;
    wait_for_change(w.held, WAIT_MS);
    pass(1500);
    assert_int_equal(a.calls, 0);
    pass(1000);
    return a.calls == 1;
}

TEST(the_end_of_a_value_is_a_change)
{
    assert_true(hears_that_the_value_is_gone());
    assert_int_equal(a.response.verdict, QUO_VERDICT_ABSENT);
    quo_mutant_planted = QUO_MUTANT_WAIT_OUTLIVES_VALUE;
    assert_false(hears_that_the_value_is_gone());
}

TEST(the_end_is_one_more_read)
{
    w.held = 7;
    wait_for_change(7, 2000);
    pass(1800);
    assert_int_equal(a.calls, 0);
    pass(400);
    assert_int_equal(w.queries, 4);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.response.record.version.hlc, 7);
    assert_int_equal(quo_service_deadline(f.service), UINT64_MAX);
}

TEST(a_failure_in_between_is_no_answer)
{
    w.held = 7;
    wait_for_change(7, WAIT_MS);
    pass(0);
    w.is_silent = true;
    pass(QUO_WAIT_READ_MS + 3000);
    assert_int_equal(a.calls, 0);
    w.is_silent = false;
    w.held = 8;
    pass(3000);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.response.verdict, QUO_VERDICT_FOUND);
    /* But whoever cannot even begin is told so. */
    w.is_silent = true;
    wait_for_change(8, WAIT_MS);
    pass(1500);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.response.verdict, QUO_VERDICT_TIMEOUT);
}

TEST(waits_can_be_ended)
{
    w.held = 7;
    quo_ticket ticket = wait_for_change(7, WAIT_MS);
    pass(500);
    quo_service_expire_wait(f.service, ticket);
    pass(0);
    assert_int_equal(a.calls, 1);

    ticket = wait_for_change(7, WAIT_MS);
    pass(500);
    quo_service_abandon(f.service, ticket);
    assert_int_equal(quo_service_in_flight(f.service), 0);
    change(8);
    pass(500);
    assert_int_equal(a.calls, 0);

    wait_for_change(8, WAIT_MS);
    pass(500);
    quo_service_expire_all_waits(f.service);
    pass(0);
    assert_int_equal(a.calls, 1);
}

TEST(so_many_wait_and_no_more)
{
    const struct quo_request request = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_EVENTUAL);
    quo_ticket ticket;

    w.known = NOTHING;
    w.held = NOTHING;
    for (uint32_t i = 0; i < QUO_WAITS_MAX; i++) {
        assert_int_equal(quo_service_wait_for_key(f.service, &request, WAIT_MS, is_news,
                                                  keep_answer, &a, &ticket),
                         QUO_OK);
        take_frames();
        while (f.count > 0)
            free(f.frames[--f.count].body);
        f.first = 0;
    }
    assert_int_equal(
        quo_service_wait_for_key(f.service, &request, WAIT_MS, is_news, keep_answer, &a, &ticket),
        QUO_BUSY);
}

static unsigned told;

static void count_told(void *context, const struct quo_response *response)
{
    (void)context;
    assert_int_equal(response->verdict, QUO_VERDICT_FOUND);
    assert_false(response->is_known && is_news(context, response));
    told++;
}

/* So many clients begin to wait for a change of a large value that they know. */
static void follow_large_value(uint32_t count)
{
    struct quo_request request = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_STRONG);
    quo_ticket ticket;

    request.consistency.timeout_ms = 10000;
    w.is_large = true;
    w.held = w.known = 5;
    told = w.values = 0;
    while (count-- > 0)
        assert_int_equal(quo_service_wait_for_key(f.service, &request, WAIT_MS, is_news, count_told,
                                                  &a, &ticket),
                         QUO_OK);
    pass(0);
}

TEST(a_crowd_reads_a_window_at_a_time_and_all_are_told)
{
    follow_large_value(64);
    assert_int_equal(w.values, 32);
    pass(0);
    assert_int_equal(w.values, 32 + 8);
    pass(200);
    change(6);
    pass(0);
    assert_int_equal(told, 32);
    pass(200);
    assert_int_equal(told, 64);
    quo_mutant_planted = QUO_MUTANT_WAITS_UNPACED;
    follow_large_value(64);
    assert_int_equal(w.values, 64);
}

TEST(reads_that_hang_hold_up_other_waits_only_briefly)
{
    w.is_silent = true;
    follow_large_value(80);
    pass(600);
    w.is_silent = false;
    follow_large_value(1);
    assert_int_equal(w.values, 1);
}

TEST(a_first_read_that_fails_in_a_crowd_is_tried_again)
{
    w.is_silent = true;
    follow_large_value(200);
    f.mono_us += 10000000;
    w.is_silent = w.is_large = false;
    w.held = 6;
    pass(1000);
    assert_int_equal(told, 200);
}

TEST(a_large_value_is_read_again_only_when_it_has_changed)
{
    follow_large_value(1);
    pass(3 * QUO_WAIT_READ_MS + 1000);
    assert_int_equal(w.values, 1);
    w.held = 6; /* No node reports this. */
    pass(QUO_WAIT_READ_MS);
    assert_int_equal(told, 1);
    quo_mutant_planted = QUO_MUTANT_WAIT_REREADS_VALUE;
    follow_large_value(1);
    pass(3 * QUO_WAIT_READ_MS + 1000);
    assert_int_equal(w.values, 4);
}

TEST(neither_the_last_read_nor_the_next_wait_fetches_the_value_again)
{
    w.is_large = true;
    w.held = 5;
    for (int i = 0; i < 3; i++) {
        wait_for_change(5, 1000);
        pass(1200);
        assert_int_equal(a.calls, 1);
        assert_int_equal(a.response.receipt.version.hlc, 5);
        assert_int_equal(a.response.receipt.level, QUO_LEVEL_STRONG);
    }
    assert_int_equal(w.values, 1);
}

TEST(a_client_that_is_behind_gets_the_value_although_the_loop_knows_its_version)
{
    follow_large_value(1);
    wait_for_change(NOTHING, WAIT_MS);
    pass(100);
    assert_int_equal(a.value_len, 1 << 20);
    quo_mutant_planted = QUO_MUTANT_NEWS_LACKS_VALUES;
    wait_for_change(NOTHING, WAIT_MS);
    pass(100);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.value_len, 0);
}

TEST(a_known_record_still_expires)
{
    struct quo_request request = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_STRONG);
    const struct quo_record bare = {
        .flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES, .version = {5, 9}, .ttl_ms = 1};
    uint8_t bytes[64];

    quo_record_encode(&bare, bytes);
    request.known = quo_slice(bytes, quo_record_size(&bare));
    w.is_large = true;
    w.held = 5;
    fake_submit(&f, &request, &a);
    pass(0);
    assert_int_equal(a.response.verdict, QUO_VERDICT_ABSENT);
    assert_int_equal(w.values, 0);
}

/* Only the replica that is asked first has the known version, so the read must pass it on. */
static void expect_value_to_be_passed_on(enum quo_level level)
{
    struct quo_request request = fake_request(&f, QUO_REQUEST_GET, "key", level);
    const struct quo_record bare = {.flags = QUO_RECORD_BLIND, .version = {5, 9}};
    uint8_t bytes[64];
    struct quo_msg_query query;
    struct quo_msg_store store;
    struct quo_record stored;

    quo_record_encode(&bare, bytes);
    request.known = quo_slice(bytes, quo_record_size(&bare));
    fake_submit(&f, &request, &a);
    const uint64_t holder = f.frames[f.first].peer;
    while (f.first < f.count && f.frames[f.first].type == QUO_MESSAGE_QUERY) {
        const struct fake_frame frame = fake_next(&f, QUO_MESSAGE_QUERY);

        assert_int_equal(quo_msg_query_decode(quo_slice(frame.body, frame.body_len), &query),
                         QUO_OK);
        fake_reply_query(&f, &frame, frame.peer == holder ? 5 : 0,
                         query.value_max == UINT32_MAX ? "whole" : NULL);
    }
    const struct fake_frame frame = fake_next(&f, QUO_MESSAGE_STORE);
    assert_int_equal(quo_msg_store_decode(quo_slice(frame.body, frame.body_len), &store), QUO_OK);
    assert_int_equal(quo_record_decode(store.record, &stored), QUO_OK);
    assert_true(quo_slice_equal(stored.value, quo_slice_of("whole")));
}

TEST(a_write_back_fetches_the_value_of_a_known_record)
{
    expect_value_to_be_passed_on(QUO_LEVEL_STRONG);
}

TEST(a_repair_fetches_the_value_of_a_known_record)
{
    expect_value_to_be_passed_on(QUO_LEVEL_QUORUM);
}

static bool has_room(void *context, size_t bytes)
{
    (void)context, (void)bytes;
    return !w.lacks_memory;
}

TEST(news_waits_for_memory_without_being_read_again_and_again)
{
    quo_waits_limit_answers(f.service, has_room);
    w.lacks_memory = true;
    follow_large_value(1);
    change(6);
    pass(WAIT_MS + 1000);
    assert_int_equal(told, 0);
    assert_int_equal(w.values, 2);
    w.lacks_memory = false;
    pass(100);
    assert_int_equal(told, 1);
}

/* The replica that is asked for the value replies shortly before the timeout, and the others at
 * once. Returns whether the read has succeeded. */
static bool takes_late_value(void)
{
    const struct quo_request request = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_STRONG);
    struct quo_msg_query query;

    f.first = f.count;
    memset(&a, 0, sizeof a);
    fake_submit(&f, &request, &a);
    const struct fake_frame first = fake_next(&f, QUO_MESSAGE_QUERY);
    for (int percent = 0; percent < 95; percent++) {
        while (f.first < f.count) {
            const struct fake_frame frame = fake_next(&f, QUO_MESSAGE_QUERY);

            assert_int_equal(quo_msg_query_decode(quo_slice(frame.body, frame.body_len), &query),
                             QUO_OK);
            if (query.value_max <= QUO_INLINE_VALUE_MAX)
                fake_reply_query(&f, &frame, 5, NULL);
        }
        f.mono_us += request.consistency.timeout_ms * UINT64_C(10);
        quo_service_expire(f.service, f.mono_us);
    }
    fake_reply_query(&f, &first, 5, "v");
    return a.calls == 1 && a.response.verdict == QUO_VERDICT_FOUND;
}

TEST(a_value_that_has_waited_at_its_link_still_counts)
{
    assert_true(takes_late_value());
    quo_mutant_planted = QUO_MUTANT_LATE_VALUE_IGNORED;
    assert_false(takes_late_value());
}
