/* Nodes that come back: nobody reads from one alone before it has caught up. */
#include "quorate/gauge.h"
#include "tests/unit/service/fake.h"

static struct fake f;
static uint64_t full_node = UINT64_MAX;

static void expire_timers(void)
{
    assert_true(quo_service_deadline(f.service) <= f.mono_us);
    quo_service_expire(f.service, f.mono_us);
}

/* Answers the next question: in how many partitions it is behind; `count`: of the gauges that its
 * release has. */
static void answer_question(uint64_t peer, uint64_t partitions, size_t count)
{
    const struct fake_frame asked = fake_next(&f, QUO_MESSAGE_GAUGE);
    uint8_t values[8 * QUO_GAUGE_COUNT] = {0}, body[sizeof values + 16];
    const struct quo_msg_gauges says = {.values = quo_slice(values, 8 * count)};

    assert_int_equal(asked.peer, peer);
    quo_put_u64(values + 8 * (size_t)QUO_GAUGE_BEHIND, partitions);
    quo_put_u64(values + 8 * (size_t)QUO_GAUGE_TAKES_WRITES, peer != full_node);
    quo_msg_gauges_encode(&says, body);
    struct quo_frame frame = {QUO_MESSAGE_GAUGES, asked.id,
                              quo_slice(body, quo_msg_gauges_size(&says))};
    f.transport.events->on_frame(f.transport.receiver, peer, &frame);
}

/* Who is asked by a read that one replica answers. */
static uint64_t read_weakly(void)
{
    struct kept_answer answer;
    const struct quo_request get = fake_request(&f, QUO_REQUEST_GET, "k", QUO_LEVEL_EVENTUAL);

    fake_submit(&f, &get, &answer);
    const struct fake_frame query = fake_next(&f, QUO_MESSAGE_QUERY);
    fake_expect_nothing(&f);
    fake_reply_query(&f, &query, 0, NULL);
    return query.peer;
}

/* Of four nodes that have caught up, node 1 goes away and comes back. */
static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    const struct quo_service_options options = {
        .env = &f.env, .transport = &f.transport, .map = &f.map, .asks_behind = true};
    f.service = quo_service_new(&options);
    for (uint64_t peer = 0; peer < 4; peer++)
        f.transport.events->on_up(f.transport.receiver, peer);
    expire_timers();
    for (uint64_t peer = 0; peer < 4; peer++)
        answer_question(peer, 0, QUO_GAUGE_COUNT);
    assert_int_equal(quo_service_deadline(f.service), UINT64_MAX);
    f.transport.events->on_down(f.transport.receiver, 1);
    f.transport.events->on_up(f.transport.receiver, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

TEST(others_are_read_until_it_has_caught_up)
{
    bool is_read = false;

    expire_timers();
    answer_question(1, 7, QUO_GAUGE_COUNT);
    for (int i = 0; i < 6; i++)
        assert_int_not_equal(read_weakly(), 1);
    assert_int_equal(quo_service_deadline(f.service), f.mono_us + 2000000);
    f.mono_us += 2000000;
    expire_timers();
    answer_question(1, 0, QUO_GAUGE_COUNT);
    for (int i = 0; i < 3; i++)
        is_read = is_read || read_weakly() == 1;
    assert_true(is_read);
}

/* A deletion that read from it would find the same records again and again. */
TEST(a_node_that_refuses_writes_is_avoided_until_it_takes_them)
{
    const struct quo_request put = fake_request(&f, QUO_REQUEST_PUT, "k", QUO_LEVEL_EVENTUAL);
    struct kept_answer answer;
    bool is_read = false;

    expire_timers();
    answer_question(1, 0, QUO_GAUGE_COUNT);
    fake_submit(&f, &put, &answer);
    for (int i = 0; i < 3; i++) {
        const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
        fake_reply_store(&f, &store, store.peer == 1 ? QUO_DISK_FULL : QUO_OK);
    }
    (void)fake_next(&f, QUO_MESSAGE_HINT);
    for (full_node = 1;; full_node = UINT64_MAX) {
        for (int i = 0; i < 3; i++)
            assert_int_not_equal(read_weakly(), 1);
        f.mono_us += 2000000;
        expire_timers();
        answer_question(1, 0, QUO_GAUGE_COUNT);
        if (full_node != 1)
            break;
    }
    for (int i = 0; i < 3; i++)
        is_read = is_read || read_weakly() == 1;
    assert_true(is_read);
}

TEST(an_earlier_release_says_nothing_and_is_read)
{
    bool is_read = false;

    expire_timers();
    answer_question(1, 0, QUO_GAUGE_BEHIND);
    for (int i = 0; i < 3; i++)
        is_read = is_read || read_weakly() == 1;
    assert_true(is_read);
}

/* Better old than nothing. */
TEST(it_is_read_when_nobody_else_is_left)
{
    expire_timers();
    answer_question(1, 7, QUO_GAUGE_COUNT);
    f.transport.events->on_down(f.transport.receiver, 0);
    f.transport.events->on_down(f.transport.receiver, 2);
    assert_int_equal(read_weakly(), 1);
}

/* It came back once more while the question about the time before was under way. */
TEST(what_it_said_before_does_not_count)
{
    f.transport.events->on_down(f.transport.receiver, 3);
    f.transport.events->on_up(f.transport.receiver, 3);
    expire_timers();
    answer_question(1, 0, QUO_GAUGE_COUNT); /* node 3 is still awaited */
    f.transport.events->on_down(f.transport.receiver, 1);
    f.transport.events->on_up(f.transport.receiver, 1);
    answer_question(3, 0, QUO_GAUGE_COUNT);
    for (int i = 0; i < 6; i++)
        assert_int_not_equal(read_weakly(), 1);
}
