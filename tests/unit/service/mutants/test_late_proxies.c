/* These tests check when the second proxy forwards to a first one that is slow or far away. */
#include "proxy/service/forward/forward.h"
#include "tests/unit/service/batch_world.h"
#include "tests/unit/service/mutants/needed.h"

enum { FIRST_SEAT = 1, NEVER = 1000000 };

static struct quo_service *second;

AROUND_EACH_TEST(setup, teardown);

static void restart_with_nodes_away(uint32_t trip_ms)
{
    world_free(&w);
    init_batch_world(2, 1);
    second = w.services[1].service;
    second->liveness.zone = "b";
    for (int i = 0; i < WORLD_REPLICAS; i++) {
        second->liveness.lateness[i].least_us = trip_ms * UINT64_C(1000);
        quo_distance_record_round_trip(&second->liveness.peers[i].distance,
                                       trip_ms * UINT64_C(1000));
    }
}

/* For `ms`, writes are forwarded to the first proxy, which is awake once in each period. */
static bool stalls_within(uint32_t ms, uint32_t period_ms, bool decides)
{
    bool has_stalled = false;

    for (uint32_t i = 1; i <= ms; i++) {
        quo_proposer_on_write_sent(second, FIRST_SEAT);
        world_skip(&w, 1);
        if (i % period_ms == 0)
            world_run(&w);
        if (i % period_ms == 0 && decides)
            quo_proposer_on_write_decided(second, FIRST_SEAT);
        has_stalled |= quo_proposer_is_stalled(second, FIRST_SEAT);
    }
    return has_stalled;
}

static bool is_avoided_after_pauses(uint32_t count)
{
    restart_with_nodes_away(1);
    assert_false(stalls_within(100, 1, true));
    return stalls_within(350 * count, 350, true);
}

TEST(a_starved_proxy_is_avoided_until_it_recovers_but_a_paused_one_is_not)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_PROXY_PROPOSES, is_avoided_after_pauses(6));
    assert_true(stalls_within(8000, 1, true));
    assert_false(stalls_within(100, 1, true));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_PAUSED_PROXY_IS_LATE, !is_avoided_after_pauses(1));
}

static bool stalls_between_regions(uint32_t ms, uint32_t period_ms)
{
    restart_with_nodes_away(200);
    return stalls_within(ms, period_ms, false);
}

TEST(a_distant_proxy_gets_more_time_while_it_answers_pings)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FAR_IS_STALLED, !stalls_between_regions(4900, 200));
    assert_true(stalls_between_regions(5100, 200));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_SILENT_PROXY_AWAITED, stalls_between_regions(600, NEVER));
}

/* The first replica promises and shows a batch, and the others refuse. Returns the key's hash. */
static uint64_t preempt_write_after_batch(void)
{
    restart_with_nodes_away(200);
    make_batch(QUO_REQUEST_ADD, "ab");
    run_batch(QUO_ATOMIC_WRITTEN);
    world_skip(&w, 1000);
    const struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "a", "1");
    world_submit(&w, 1, &put, &single);
    world_deliver(&w, world_find(&w, QUO_MESSAGE_PREP));
    w.services[1].nack_preps = 2;
    world_skip(&w, 200);
    world_pass(&w, 100);
    assert_int_equal(single.response.verdict, QUO_VERDICT_WRITTEN);
    return quo_name_of(second->name_seed, put.ns->id, put.key).hash;
}

static bool write_follows_batches(void)
{
    const uint64_t hash = preempt_write_after_batch();

    return w.services[0].forwards_in == 1 &&
           quo_convoys_rival_of_key(second, hash) == QUO_RIVAL_PROXY &&
           !quo_contended_has(&second->contended, hash, w.mono_us);
}

TEST(a_write_that_loses_to_distant_batches_follows_them)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FAR_WRITE_STRAYS, write_follows_batches());
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FOLLOWER_STRAYS, write_follows_batches());
}

/* The second proxy is the key's own, so the write stays there after its first preemption. Only its
 * second ballot shows a batch. */
static bool write_leaves_own_proxy(void)
{
    static const bool all_up[] = {true, true};
    char keys[] = "az";

    restart_with_nodes_away(200);
    while (quo_affinity(&w.map, all_up, w.map.namespaces[0].id, quo_slice(keys, 1)) != 1)
        keys[0]++;
    make_batch(QUO_REQUEST_ADD, keys);
    run_batch(QUO_ATOMIC_WRITTEN);
    world_skip(&w, 1000);
    keys[1] = '\0';
    const struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, keys, "1");
    w.services[1].nack_preps = WORLD_REPLICAS;
    world_submit(&w, 1, &put, &single);
    world_run_but(&w, QUO_MESSAGE_REPLY);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        world_deliver(&w, world_find(&w, QUO_MESSAGE_REPLY));
    world_deliver(&w, world_find(&w, QUO_MESSAGE_PREP));
    w.services[1].nack_preps = 2;
    world_pass(&w, 900);
    assert_int_equal(single.response.verdict, QUO_VERDICT_WRITTEN);
    return w.services[0].forwards_in == 1;
}

TEST(a_write_follows_distant_batches_even_from_the_proxy_of_its_key)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_OWN_PROXY_KEEPS, write_leaves_own_proxy());
}
