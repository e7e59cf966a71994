/* These tests check what answers and metrics say about levels, missing replicas, and jobs of
 * several steps. */
#include "proxy/service/jobs.h"
#include "tests/unit/service/batch_world.h"

enum { CAS, MIXED, LWW };

AROUND_EACH_TEST(setup, teardown);

static struct quo_request or_else_eventual(enum quo_request_type type)
{
    struct quo_request asked = world_request(&w, MIXED, type, "key", "value");

    asked.consistency.fallback = QUO_LEVEL_EVENTUAL;
    asked.consistency.within_ms = 10;
    return asked;
}

TEST(only_answers_at_a_weaker_level_count_as_fallbacks)
{
    static const enum quo_request_type types[] = {QUO_REQUEST_PUT, QUO_REQUEST_GET,
                                                  QUO_REQUEST_DELETE, QUO_REQUEST_GET};

    for (int i = 0; i < 8; i++) {
        const struct quo_request asked = or_else_eventual(types[i % 4]);
        w.replicas[1].is_down = w.replicas[2].is_down = i >= 4;
        world_do(&w, 0, &asked, &single);
        assert_int_equal(single.response.receipt.level,
                         i < 4 ? QUO_LEVEL_STRONG : QUO_LEVEL_EVENTUAL);
        assert_int_equal(single.response.receipt.took_us, i < 4 ? 0 : 10000);
        assert_int_equal(single.response.receipt.missing_count, 0);
    }
    assert_int_equal(WORLD_COUNTED(&w, 0, fallbacks[QUO_LEVEL_STRONG][QUO_LEVEL_EVENTUAL]), 4);
    assert_int_equal(WORLD_COUNTED(&w, 0, fallbacks[QUO_LEVEL_STRONG][QUO_LEVEL_STRONG]), 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, sloppy) + WORLD_COUNTED(&w, 0, additions) +
                         WORLD_COUNTED(&w, 0, unknown_outcomes),
                     0);
}

TEST(a_write_with_a_fallback_stops_waiting_for_its_turn)
{
    const struct quo_request first = world_request(&w, MIXED, QUO_REQUEST_PUT, "key", "first");
    const struct quo_request second = or_else_eventual(QUO_REQUEST_PUT);

    world_submit(&w, 0, &first, answers);
    world_lose(&w, QUO_MESSAGE_PREP);
    world_do(&w, 0, &second, &single);
    assert_int_equal(single.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(single.response.receipt.level, QUO_LEVEL_EVENTUAL);
    assert_false(single.response.is_consensus);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], 0);
}

TEST(a_write_that_needs_consensus_is_strong_whatever_was_asked)
{
    struct quo_request add = world_request(&w, MIXED, QUO_REQUEST_ADD, "key", NULL);

    add.consistency =
        (struct quo_consistency){.level = QUO_LEVEL_EVENTUAL, .n = 3, .w = 1, .timeout_ms = 100};
    world_do(&w, 0, &add, &single);
    assert_int_equal(single.response.receipt.level, QUO_LEVEL_STRONG);
    assert_int_equal(single.response.receipt.disk, 2);
}

TEST(a_failure_names_the_missing_replicas)
{
    const struct quo_request put = world_request(&w, CAS, QUO_REQUEST_PUT, "key", "value");
    const struct quo_transport *t = &w.services[0].transport;

    w.replicas[0].is_down = w.replicas[1].is_down = w.replicas[2].is_down = true;
    for (int is_known = 0; is_known < 2; is_known++) {
        world_do(&w, 0, &put, &single);
        assert_int_equal(single.response.verdict,
                         is_known ? QUO_VERDICT_UNAVAILABLE : QUO_VERDICT_TIMEOUT);
        assert_int_equal(single.response.receipt.missing_count, 3);
        assert_int_equal(single.response.receipt.is_down[0], is_known);
        for (uint64_t node = 0; node < WORLD_REPLICAS; node++)
            t->events->on_down(t->receiver, node);
    }
}

TEST(a_partition_counts_as_refused_until_its_replicas_serve_a_request)
{
    static const enum quo_status refusals[] = {QUO_NOT_REPLICA, QUO_WRONG_CLUSTER, QUO_WRONG_EPOCH};

    for (int i = 0; i < 3; i++) {
        const struct quo_request asked =
            world_request(&w, LWW, i == 1 ? QUO_REQUEST_PUT : QUO_REQUEST_GET, "key", "value");
        const enum quo_status steps[] = {refusals[i], QUO_IO_ERROR, QUO_OK};
        for (int k = 0; k < 3; k++) {
            set_refusal(steps[k]);
            world_do(&w, 0, &asked, &single);
            assert_int_equal(WORLD_COUNTED(&w, 0, map_refused), k < 2);
        }
    }
}

TEST(the_receipt_of_a_job_claims_only_what_is_true_of_every_step)
{
    const struct quo_receipt steps[] = {
        {.level = QUO_LEVEL_QUORUM,
         .n = 3,
         .replies = 2,
         .acks = 2,
         .disk = 2,
         .need = 2,
         .hedges = 1,
         .stable = true,
         .epoch = 5,
         .version = {8, 1},
         .took_us = 9},
        {.level = QUO_LEVEL_EVENTUAL,
         .n = 3,
         .replies = 1,
         .acks = 1,
         .hedges = 2,
         .repaired = true,
         .peer = {2}},
    };

    for (int first = 0; first < 2; first++) {
        struct quo_consistency want = {
            .level = QUO_LEVEL_QUORUM, .r = 2, .fallback = QUO_LEVEL_EVENTUAL};
        struct quo_receipt all = {.n = 0};
        assert_int_equal(quo_job_level(&want, &all), QUO_LEVEL_QUORUM);
        quo_job_then(&all, &steps[first]);
        quo_job_beside(&all, &steps[1 - first]);
        assert_true(all.replies == 1 && all.peer[0] == 2 && all.acks == 1 && all.disk == 0);
        assert_true(all.need == 2 && all.hedges == 3 && all.epoch == 5 && all.version.hlc == 8);
        assert_true(all.repaired && !all.stable);
        quo_job_lower(&want, &all);
        assert_true(want.level == QUO_LEVEL_EVENTUAL && want.r == 1 && want.fallback == 0);
    }
}

TEST(jobs_may_hold_exactly_their_limit_and_an_overload_is_counted)
{
    for (size_t later = 0; later < 3; later++) {
        assert_int_equal(
            quo_job_new(w.services[0].service, sizeof *job, QUO_JOBS_BYTES_MAX - later, 1, &job),
            QUO_OK);
        assert_true(quo_job_hold(job, later));
        assert_false(quo_job_hold(job, 1));
        quo_job_end(job);
    }
    assert_int_equal(WORLD_COUNTED(&w, 0, overloads), 3);
}
