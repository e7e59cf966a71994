/* Reads that wait for a change: when they read again, when they answer, and that no change comes
 * between a read and the wish to hear of one. */
#include "tests/unit/service/fake.h"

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
