/* The proxy refuses requests that nodes of the first release cannot serve, and sends nothing. */
#include "tests/unit/service/collection_world.h"

#include "proxy/service/state.h"

static struct world w;

static uint32_t first_protocol(struct quo_transport *transport)
{
    (void)transport;
    return 1;
}

static int setup(void **state)
{
    (void)state;
    cw_init(&w, 1);
    w.services[0].service->oldest_node = first_protocol;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

TEST(an_addition_with_a_deadline_is_refused)
{
    struct quo_request add = world_request(&w, 0, QUO_REQUEST_ADD, "", NULL);
    struct kept_answer answer;

    add.key = quo_slice("\0\5likes", 7);
    add.consistency = cw_want(&w, QUO_LEVEL_EVENTUAL, true);
    add.collection = QUO_COLLECTION_COUNTER;
    add.consistency.period.not_after_ms = w.wall_ms + 1000;
    world_submit(&w, 0, &add, &answer);
    assert_int_equal(w.count, 0);
    assert_int_equal(answer.calls, 1);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_REFUSED);
    assert_int_equal(answer.response.refusal, QUO_BAD_KIND);
}

TEST(an_entry_with_a_given_id_is_refused)
{
    const struct quo_append_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("t"),
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, true),
        .id.version = {w.wall_ms << 16, 1},
    };
    struct cw_appended a = {0};

    assert_int_equal(
        quo_service_append(w.services[0].service, &request, cw_on_appended, &a, &a.job), QUO_OK);
    quo_service_run_queued(w.services[0].service);
    assert_int_equal(w.count, 0);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.verdict, QUO_VERDICT_REFUSED);
}
