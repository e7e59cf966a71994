/* These tests check when a node is late, who avoids it, and what probes make of it. */
#include "proxy/service/nodes/cover.h"
#include "proxy/service/nodes/probe.h"
#include "tests/unit/service/mutants/needed.h"
#include "tests/unit/service/scripted_nodes.h"

enum { NODES = 4, NEVER = 1000000 };

#define MS(...) ((const uint32_t[NODES]){__VA_ARGS__})

static int stop_service(void **state)
{
    (void)state;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(start_nodes, stop_service);

static struct quo_lateness *lateness_of(uint32_t index)
{
    return &f.service->liveness.lateness[index];
}

/* For `ms`, each node gets one request after the other, and takes so long for each. */
static void keep_asking(uint32_t ms, const uint32_t *takes_ms)
{
    for (; ms > 0; ms--) {
        for (uint32_t i = 0; i < NODES; i++)
            quo_lateness_on_request(lateness_of(i), 7, f.mono_us);
        f.mono_us += 1000;
        for (uint32_t i = 0; i < NODES; i++) {
            if (f.mono_us >= lateness_of(i)->asked_us + takes_ms[i] * UINT64_C(1000))
                quo_lateness_on_frame(lateness_of(i), &(struct quo_frame){.id = 7}, f.mono_us);
        }
        quo_lateness_judge(f.service);
    }
}

static void restart_at_distances(const uint32_t *trips_ms)
{
    fake_stop(&f);
    start_nodes(NULL);
    keep_asking(1000, trips_ms);
}

static bool is_first_late(const uint32_t *trips_ms, const uint32_t *takes_ms)
{
    restart_at_distances(trips_ms);
    keep_asking(2000, takes_ms);
    return lateness_of(0)->is_late;
}

static void make_first_late(void)
{
    assert_true(is_first_late(MS(0), MS(100)));
}

TEST(neither_distance_nor_a_load_on_all_makes_a_node_late)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FAR_IS_LATE, !is_first_late(MS(200), MS(400)));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_AMONG_EQUALS, !is_first_late(MS(0), MS(300, 100, 100)));
    assert_false(is_first_late(MS(0), MS(40)));
    assert_true(is_first_late(MS(200), MS(NEVER)));
}

TEST(lateness_counts_for_operators_if_it_lasts_and_ends_by_itself)
{
    make_first_late();
    assert_false(lateness_of(0)->stays_late);
    keep_asking(3000, MS(100));
    assert_true(quo_service_stats(f.service)->node_stays_late[0]);
    keep_asking(4000, MS(0));
    assert_true(lateness_of(0)->is_late);
    keep_asking(2000, MS(0));
    assert_false(lateness_of(0)->is_late || lateness_of(0)->stays_late);
}

static bool is_late_behind_answers(size_t bytes_per_ms)
{
    const struct quo_frame other = {.id = 8, .body.len = 10 * bytes_per_ms};

    restart_at_distances(MS(0));
    for (int i = 0; i < 200; i++) {
        keep_asking(10, MS(NEVER));
        quo_lateness_on_frame(lateness_of(0), &other, f.mono_us);
    }
    return lateness_of(0)->is_late;
}

TEST(a_line_that_is_busy_makes_no_node_late_but_a_thin_one_does)
{
    assert_false(is_late_behind_answers(100000));
    assert_true(is_late_behind_answers(2000));
}

TEST(one_lost_request_raises_no_alarm)
{
    restart_at_distances(MS(0));
    quo_lateness_on_request(lateness_of(0), 7, f.mono_us);
    for (int second = 0; second < 9; second++) {
        pass_ms(1000);
        quo_lateness_judge(f.service);
        assert_false(lateness_of(0)->stays_late);
    }
    assert_false(lateness_of(0)->is_late);
}

static bool was_first_spared(void)
{
    quo_service_run_queued(f.service);
    assert_true(f.count > 0);
    for (int i = 0; i < f.count; i++) {
        if (f.frames[i].peer == 0)
            return false;
    }
    return true;
}

static bool reads_spare_first(enum quo_level level)
{
    make_first_late();
    const struct quo_request get = fake_request(&f, QUO_REQUEST_GET, "key", level);
    for (int i = 0; i < 3; i++)
        fake_submit(&f, &get, &a);
    return was_first_spared();
}

static bool additions_spare_first(bool has_quorum_without_it)
{
    struct quo_request add = {
        .type = QUO_REQUEST_ADD,
        .ns = f.map.namespaces,
        .collection = QUO_COLLECTION_COUNTER,
        .consistency = {.level = QUO_LEVEL_EVENTUAL, .n = 3, .w = 1, .dw = 1, .timeout_ms = 1000},
        .may_be_deferred = true,
        .write = {.by = 1, .has_opid = true}};

    make_first_late();
    f.map.namespaces[0].kind = QUO_KIND_CRDT;
    f.service->liveness.peers[2].up = has_quorum_without_it;
    for (uint8_t i = 1; i < 30; i++) {
        const uint8_t name[] = {0, 1, i};

        add.key = quo_slice(name, sizeof name);
        add.write.opid = quo_opid_of_key(quo_slice(&i, 1));
        fake_submit(&f, &add, &a);
    }
    return was_first_spared();
}

static bool listings_spare_first(void)
{
    bool nodes[QUO_NODES_MAX] = {false};

    make_first_late();
    f.service->liveness.near[0] = true;
    assert_true(quo_cover_choose_nodes(f.service, f.map.namespaces, 2, false, nodes));
    return !nodes[0];
}

static bool snapshots_spare_first(uint32_t wait_ms)
{
    const struct quo_snapshot_request request = {.step = QUO_SNAPSHOT_PAUSE, .timeout_ms = 9000};
    struct quo_job *job;
    bool is_paused = false;

    make_first_late();
    quo_hedge_observe(&f.service->phases, 100);
    assert_int_equal(quo_service_submit_snapshot_request(f.service, &request, NULL, NULL, &job),
                     QUO_OK);
    for (; wait_ms > 0; wait_ms--)
        pass_ms(1);
    for (int i = 0; i < f.count; i++)
        is_paused |= f.frames[i].peer == 0 && f.frames[i].body[0] == QUO_SNAPSHOT_PAUSE;
    return !is_paused;
}

TEST(a_late_node_is_asked_only_if_it_is_needed)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_IS_ASKED, reads_spare_first(QUO_LEVEL_EVENTUAL));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_SLOT_AWAITED, additions_spare_first(true));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_IS_LISTED, listings_spare_first());
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_IN_SNAPSHOT, snapshots_spare_first(1));
    assert_false(reads_spare_first(QUO_LEVEL_ALL));
    assert_false(additions_spare_first(false));
    assert_false(snapshots_spare_first(60));
}

static void keep_first_verdict(void *verdict, const struct quo_probe_verdicts *found)
{
    *(int *)verdict = found->of[0];
}

/* Returns the verdict on the first node. Its later probes take `then_ms`. */
static int probe_first(uint8_t presumption, const uint32_t *takes_ms, uint32_t then_ms)
{
    const struct quo_probe_verdicts presumed = {
        {presumption, QUO_KEEPS_UP, QUO_KEEPS_UP, QUO_KEEPS_UP}};
    uint32_t due_ms[NODES] = {0};
    uint64_t id = 0;
    int verdict = -1;
    struct quo_job *job;

    assert_int_equal(
        quo_probe_nodes(f.service, &presumed, 0, 2500, keep_first_verdict, &verdict, &job), QUO_OK);
    quo_service_run_queued(f.service);
    for (uint32_t ms = 0; verdict < 0 && ms <= 2500; ms++) {
        while (f.first < f.count) {
            const struct fake_frame frame = f.frames[f.first++];

            if (frame.type != QUO_MESSAGE_PROBE)
                continue;
            id = frame.id;
            due_ms[frame.peer] = ms + (ms > 0 && frame.peer == 0 ? then_ms : takes_ms[frame.peer]);
        }
        for (uint32_t i = 0; i < NODES; i++) {
            if (due_ms[i] == ms)
                fake_deliver(&f, i, id, &(struct quo_msg_reply){.status = QUO_OK});
        }
        pass_ms(1);
    }
    return verdict;
}

TEST(only_several_probes_change_a_verdict)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_ONE_PROBE_DECIDES,
                        probe_first(QUO_KEEPS_UP, MS(200), 1) == QUO_KEEPS_UP);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_ONE_PROBE_DECIDES,
                        probe_first(QUO_LAGS, MS(1), 200) == QUO_LAGS);
    assert_int_equal(probe_first(QUO_KEEPS_UP, MS(NEVER), NEVER), QUO_LAGS);
    assert_int_equal(probe_first(QUO_LAGS, MS(1), 1), QUO_KEEPS_UP);
}

TEST(probes_allow_for_distance_and_for_equal_disks_within_reason)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_NO_ALARM_IS_PROOF,
                        probe_first(QUO_KEEPS_UP, MS(600, 600, 600), 600) == QUO_UNPROVEN);
    assert_int_equal(probe_first(QUO_KEEPS_UP, MS(90, 90, 90), 90), QUO_KEEPS_UP);
    restart_at_distances(MS(200));
    assert_int_equal(probe_first(QUO_KEEPS_UP, MS(650), 650), QUO_KEEPS_UP);
}
