/* A proxy whose clock is far behind those of the nodes, beside one whose clock is right: what it
 * writes for a time ends when that time is over. */
#include "tests/unit/service/world.h"

enum { RIGHT, SLOW, BEHIND_MS = 30000, TTL_MS = 20000 };

static struct world w; /* the map alone is 8 MB */
static struct quo_node_clocks clocks;
static struct kept_answer a;

static int setup(void **state)
{
    (void)state;
    memset(&clocks, 0, sizeof clocks);
    world_init(&w, 2, 1);
    quo_service_free(w.services[SLOW].service);
    w.services[SLOW].skew_ms = -BEHIND_MS;
    w.services[SLOW].clocks = &clocks;
    world_start(&w, SLOW, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void read_through(int service, int ns, enum quo_verdict verdict)
{
    struct quo_request get = world_request(&w, ns, QUO_REQUEST_GET, "lock", NULL);

    world_do(&w, service, &get, &a);
    assert_int_equal(a.response.verdict, verdict);
}

static void take_lock(int service, enum quo_verdict verdict)
{
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "lock", "mine");

    put.write.condition = QUO_CONDITION_ABSENT;
    put.write.ttl_ms = TTL_MS;
    world_do(&w, service, &put, &a);
    assert_int_equal(a.response.verdict, verdict);
}

TEST(a_lock_has_one_owner)
{
    take_lock(SLOW, QUO_VERDICT_WRITTEN);
    assert_in_range(a.response.left_ms, TTL_MS - 100, TTL_MS);
    take_lock(RIGHT, QUO_VERDICT_DECLINED);
    world_skip(&w, TTL_MS - 1000);
    take_lock(RIGHT, QUO_VERDICT_DECLINED);
    take_lock(SLOW, QUO_VERDICT_DECLINED);
    world_skip(&w, 1000);
    take_lock(RIGHT, QUO_VERDICT_WRITTEN);
}

TEST(a_blind_value_is_there_for_its_time)
{
    struct quo_request put = world_request(&w, 2, QUO_REQUEST_PUT, "lock", "mine");

    put.write.ttl_ms = TTL_MS;
    world_do(&w, SLOW, &put, &a);
    read_through(RIGHT, 2, QUO_VERDICT_FOUND);
    assert_in_range(a.response.left_ms, TTL_MS - 100, TTL_MS);
    read_through(SLOW, 2, QUO_VERDICT_FOUND);
    assert_in_range(a.response.left_ms, TTL_MS - 100, TTL_MS);
    world_skip(&w, TTL_MS);
    read_through(RIGHT, 2, QUO_VERDICT_ABSENT);
    read_through(SLOW, 2, QUO_VERDICT_ABSENT);
}

TEST(a_clock_that_was_set_counts_again)
{
    read_through(SLOW, 0, QUO_VERDICT_ABSENT);
    const struct quo_service *service = w.services[SLOW].service;
    assert_int_equal(quo_service_now_ms(service), w.wall_ms);
    w.services[SLOW].skew_ms = -1000;
    read_through(SLOW, 0, QUO_VERDICT_ABSENT);
    world_skip(&w, 10000);
    assert_int_equal(quo_service_now_ms(service), w.wall_ms - 1000);
}

static const uint16_t votes[] = {1, 1, 1, 1};

/* Requires that nodes 0 to 2 are ahead by this. */
static uint64_t zero_of(int64_t first, int64_t second, int64_t third)
{
    const int64_t ahead_ms[] = {first, second, third};
    struct quo_node_clocks heard = {0};

    for (uint64_t i = 0; i < 3; i++)
        quo_node_clocks_record_time(&heard, i, w.wall_ms + (uint64_t)ahead_ms[i], w.mono_us);
    return quo_node_clocks_base_ms_if_we_lag(&heard, 4, votes, w.wall_ms, w.mono_us);
}

TEST(most_clocks_decide)
{
    const uint64_t zero_ms = w.wall_ms - w.mono_us / 1000;
    struct quo_node_clocks none = {0};

    assert_int_equal(quo_node_clocks_base_ms_if_we_lag(&none, 3, votes, w.wall_ms, w.mono_us), 0);
    assert_int_equal(zero_of(0, 0, 3600000), 0);
    assert_int_equal(zero_of(QUO_SKEW_MAX_MS, QUO_SKEW_MAX_MS, 3600000), 0);
    assert_int_equal(zero_of(3600000, 30000, -30000), zero_ms + 30000);
    assert_int_equal(zero_of(30100, 3600000, 30000), zero_ms + 30000);
}

TEST(a_reply_that_was_held_up_makes_no_clock_seem_slow)
{
    struct quo_request get = world_request(&w, 0, QUO_REQUEST_GET, "lock", NULL);
    int64_t ahead_ms;

    w.services[SLOW].skew_ms = 0;
    read_through(SLOW, 0, QUO_VERDICT_ABSENT);
    get.consistency.timeout_ms = 20000;
    world_submit(&w, SLOW, &get, &a);
    world_run_but(&w, QUO_MESSAGE_REPLY);
    world_skip(&w, 8000);
    world_run(&w);
    assert_true(quo_node_clocks_get_offset(&clocks, 0, w.wall_ms, w.mono_us, &ahead_ms));
    assert_true(ahead_ms > -1000);
}
