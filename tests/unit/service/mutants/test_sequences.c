/* [Z7] Writes that keep their order fail rather than take a way on which they could be overtaken.
 */
#include "tests/unit/service/world.h"

#include "quorate/testpoints.h"

static struct world w;
static struct kept_answer a;

static int setup(void **state)
{
    (void)state;
    world_init(&w, 2, 2);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* Loop 0 gets the request, and loop 1 owns the key. */
static enum quo_verdict put_in_order(int nth_key)
{
    struct quo_request put =
        world_request(&w, 0, QUO_REQUEST_PUT, world_key_of_loop(&w, 0, 1, nth_key), "v");

    put.keeps_order = quo_service_can_keep_order(w.services[0].service, &put);
    world_do(&w, 0, &put, &a);
    return a.response.verdict;
}

static int count_forwards_after_preemptions(int first_key)
{
    for (int key = first_key; key < first_key + 8; key++) {
        w.services[1].nack_preps = WORLD_REPLICAS * QUO_FORWARD_AFTER;
        assert_int_equal(put_in_order(key), QUO_VERDICT_WRITTEN);
    }
    return w.services[1].forwards;
}

TEST(a_contended_write_stays_on_the_loop_of_its_key)
{
    assert_int_equal(count_forwards_after_preemptions(0), 0);
    assert_int_equal(w.services[1].forwards_in, 8);
    quo_mutant_planted = QUO_MUTANT_ORDERED_WRITE_STRAYS;
    assert_true(count_forwards_after_preemptions(8) > 0);
}

TEST(a_write_that_cannot_reach_that_loop_is_refused)
{
    w.refuse_seat = QUO_UNAVAILABLE;
    assert_int_equal(put_in_order(0), QUO_VERDICT_REFUSED);
    assert_int_equal(a.response.outcome, QUO_NOT_APPLIED);
    quo_mutant_planted = QUO_MUTANT_ORDERED_WRITE_STRAYS;
    assert_int_equal(put_in_order(0), QUO_VERDICT_WRITTEN);
}

TEST(a_write_that_may_wait_or_start_again_cannot_keep_its_order)
{
    const struct quo_request plain = world_request(&w, 1, QUO_REQUEST_PUT, "k", "v");
    struct quo_request others[] = {plain, plain, plain};

    others[0].fresh.low_weak = 5;
    others[1].consistency.fallback = QUO_LEVEL_EVENTUAL;
    others[2].consistency.awaited_hlc = (w.wall_ms + 100) << 16;
    assert_true(quo_service_can_keep_order(w.services[0].service, &plain));
    for (size_t i = 0; i < QUO_COUNT(others); i++)
        assert_false(quo_service_can_keep_order(w.services[0].service, &others[i]));
}
