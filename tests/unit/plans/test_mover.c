/* Changes of the map, and who carries out a plan: over a state in memory, and nodes that say
 * nothing of moves. */
#include "proxy/cluster/mover.h"
#include "tests/unit/plans/fake_state.h"
#include "tests/unit/service/world.h"

static const char text[] =
    "{\"cluster\": \"7\", \"epoch\": 1, \"replicas\": 3, \"partitions\": 4, \"nodes\": ["
    "{\"name\": \"a\", \"replica\": \"65\", \"host\": \"127.0.0.1\", \"port\": 1},"
    "{\"name\": \"b\", \"replica\": \"66\", \"host\": \"127.0.0.1\", \"port\": 2},"
    "{\"name\": \"c\", \"replica\": \"67\", \"host\": \"127.0.0.1\", \"port\": 3}],"
    "\"namespaces\": [{\"id\": 1, \"name\": \"_cluster\", \"kind\": \"cas\"}]}";

static struct world w;
static struct fake_state fake, left; /* the state, and what the nodes that are left keep */
static struct quo_map_snapshot *snapshot;
static struct quo_map *map;
static struct quo_updates updates;
static struct quo_mover movers[2];
static struct {
    int calls, decisions;
    enum quo_update_result result;
    uint32_t epoch;
} done;

static int setup(void **state)
{
    char why[200];

    (void)state;
    world_init(&w, 1, 1);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].is_down = true;
    fake_state_init(&fake);
    fake_state_init(&left);
    assert_int_equal(quo_map_snapshot_parse(quo_slice_of(text), &snapshot, why, sizeof why),
                     QUO_OK);
    map = quo_map_snapshot_copy_map(snapshot);
    updates = (struct quo_updates){.env = &w.services[0].env,
                                   .service = w.services[0].service,
                                   .state = &fake.state,
                                   .survivors = &left.state,
                                   .map = map,
                                   .newest = &snapshot};
    memset(movers, 0, sizeof movers);
    movers[0].updates = movers[1].updates = &updates;
    memset(&done, 0, sizeof done);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++)
        quo_inquiry_free(&movers[i].inquiry);
    world_free(&w);
    fake_state_free(&fake);
    fake_state_free(&left);
    quo_map_snapshot_release(snapshot);
    quo_map_free(map);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static bool raise_epoch(void *context, const struct quo_map *newest, struct quo_map *next)
{
    (void)context;
    done.decisions++;
    quo_map_copy(next, newest);
    next->epoch++;
    return true;
}

static void on_done(void *context, enum quo_update_result result, uint32_t epoch)
{
    (void)context;
    done.calls++;
    done.result = result;
    done.epoch = epoch;
}

static void change(void)
{
    done.calls = 0;
    quo_update_begin(&updates, raise_epoch, on_done, NULL);
    world_pass(&w, 1500);
    assert_int_equal(done.calls, 1);
}

TEST(a_change_takes_the_place_of_the_newest_map)
{
    change();
    assert_int_equal(done.result, QUO_UPDATE_DONE);
    assert_int_equal(done.epoch, 2);
    change();
    assert_int_equal(done.epoch, 3);
    assert_in_range(w.sent[QUO_MESSAGE_MAP], 6, 6);
}

TEST(a_change_of_unknown_outcome_is_made_once)
{
    fake.unknown = 1;
    change();
    assert_int_equal(done.result, QUO_UPDATE_DONE);
    assert_int_equal(done.epoch, 2);
    assert_int_equal(done.decisions, 1);
}

TEST(it_stays_unknown_when_the_state_goes_away)
{
    fake.unknown = 1;
    fake.goes = true;
    change();
    assert_int_equal(done.result, QUO_UPDATE_UNKNOWN);
}

/* The first attempt may be on its way, and the refusal of the second one does not stop it. */
TEST(it_stays_unknown_when_the_next_attempt_is_refused)
{
    fake.loses = true;
    change();
    assert_int_equal(done.decisions, 2);
    assert_int_equal(done.result, QUO_UPDATE_UNKNOWN);
}

TEST(a_service_needs_no_namespace)
{
    map->namespace_count = 0;
    assert_false(quo_updates_is_map_in_state_store(&updates));
    fake.state.service = "etcd";
    change();
    assert_int_equal(done.result, QUO_UPDATE_DONE);
}

TEST(a_change_fails_if_the_map_with_the_states_namespace_never_comes_back)
{
    map->namespace_count = snapshot->map.namespace_count = 0;
    quo_update_begin(&updates, raise_epoch, on_done, NULL);
    for (int i = 0; i < 400; i++) {
        world_pass(&w, 50);
        quo_updates_retry_waiting(&updates, w.mono_us);
    }
    assert_int_equal(done.calls, 1);
    assert_int_equal(done.result, QUO_UPDATE_AWAY);
}

static bool accept_loss(void *context, const struct quo_map *newest, struct quo_map *next)
{
    if (newest->plan.id != 0 || !raise_epoch(context, newest, next))
        return false;
    next->plan = (struct quo_map_plan){.id = next->epoch, .accept_loss = true};
    return true;
}

TEST(who_accepts_a_loss_does_without_the_state)
{
    fake.is_away = true;
    quo_update_begin_without_quorum(&updates, accept_loss, on_done, NULL);
    world_pass(&w, 1500);
    assert_int_equal(done.result, QUO_UPDATE_DONE);
    assert_in_range(done.epoch, 10000, 20000);
    /* Another operator at the same moment finds the plan. */
    const uint32_t epoch = done.epoch;
    quo_update_begin_without_quorum(&updates, accept_loss, on_done, NULL);
    world_pass(&w, 1500);
    assert_int_equal(done.result, QUO_UPDATE_NOTHING);
    assert_int_equal(done.epoch, epoch);
    assert_int_equal(fake.last, 0);
}

TEST(nothing_changes_while_the_state_is_away)
{
    fake.is_away = true;
    change();
    assert_int_equal(done.result, QUO_UPDATE_AWAY);
    assert_int_equal(w.sent[QUO_MESSAGE_MAP], 0);
}

/* Lets time go by for the movers from `first` on. */
static void pass(uint32_t ms, int first, int last)
{
    for (uint32_t i = 0; i < ms; i += 10) {
        world_pass(&w, 10);
        for (int at = first; at <= last; at++) {
            if (quo_mover_next_run_us(&movers[at]) <= w.mono_us)
                quo_mover_run_if_due(&movers[at], w.mono_us);
        }
    }
}

TEST(another_takes_over_from_one_that_is_dead)
{
    map->plan.id = 1;
    pass(1000, 0, 1);
    assert_int_equal(movers[0].drives + movers[1].drives, 1);
    const int dead = movers[0].drives ? 0 : 1, other = 1 - dead;
    pass(QUO_MOVER_SILENT_US / 1000 / 2, other, other);
    assert_false(movers[other].drives);
    pass(QUO_MOVER_SILENT_US / 1000 + 2000, other, other);
    assert_true(movers[other].drives);
    /* It was only slow: it sees that, and lets the other one do. */
    pass(QUO_MOVER_RAISE_US / 1000 + 1000, dead, dead);
    assert_false(movers[dead].drives);
}

/* As after a restore from copies that were made while that partition moved. */
TEST(a_plan_goes_on_when_nobody_can_say_who_drives)
{
    map->plan.id = 1;
    fake.knows_no_mover = true;
    pass(QUO_MOVER_SILENT_US / 1000 / 2, 0, 0);
    assert_false(movers[0].drives);
    pass(QUO_MOVER_SILENT_US / 1000 + 1000, 0, 0);
    assert_true(movers[0].drives);
    const uint64_t began_us = movers[0].began_us;
    pass(4 * QUO_MOVER_RAISE_US / 1000, 0, 0);
    assert_int_equal(movers[0].began_us, began_us); /* it does not begin anew each time */
    /* One of two drives as soon as that can be said. */
    pass(QUO_MOVER_SILENT_US / 1000 + 1000, 0, 1);
    assert_int_equal(movers[0].drives + movers[1].drives, 2);
    fake.knows_no_mover = false;
    pass(QUO_MOVER_SILENT_US / 1000, 0, 1);
    assert_int_equal(movers[0].drives + movers[1].drives, 1);
}

static bool add_node(void *context, const struct quo_map *newest, struct quo_map *next)
{
    raise_epoch(context, newest, next);
    struct quo_node_info *node = &next->nodes[next->node_count++];
    *node = newest->nodes[0];
    node->name[0] = 'd';
    node->replica = 68;
    node->port = 4;
    next->plan.id = next->epoch;
    return true;
}

TEST(a_node_that_the_proxy_cannot_ask_yet_is_not_silent)
{
    quo_update_begin(&updates, add_node, on_done, NULL);
    world_pass(&w, 1500);
    assert_int_equal(done.result, QUO_UPDATE_DONE);
    map->plan.id = done.epoch; /* The proxy's own map still has three nodes. */
    pass(8000, 0, 0);
    assert_true(movers[0].reports.nodes[0].silent);
    assert_false(movers[0].reports.nodes[3].silent);
    world_pass(&w, 3000); /* The mover's last update ends and is freed. */
}

TEST(the_next_plan_need_not_wait_for_the_last_ones_mover)
{
    map->plan.id = 1;
    pass(1000, 0, 0);
    assert_true(movers[0].drives);
    map->plan.id = 0;
    pass(3000, 0, 0);
    assert_false(movers[0].drives);
    map->plan.id = 2;
    pass(1500, 1, 1);
    assert_true(movers[1].drives);
}
