/* These tests check which maps a proxy publishes, where it stores them, and when: over nodes that
 * answer. */
#include "proxy/cluster/mover.h"
#include "quorate/collection.h"
#include "quorate/own_namespace.h"
#include "tests/unit/plans/fake_state.h"
#include "tests/unit/plans/nodes.h"

static struct fake_state usual, survivors; /* Where maps are stored with and without a quorum. */
static struct quo_updates updates;
static struct quo_mover mover;
static enum quo_update_result result;
static int published;

static void start_proxy(const char *service)
{
    fake_state_init(&usual);
    fake_state_init(&survivors);
    usual.state.service = service;
    adopt_own_map();
    fake_start(&f, 0, 0);
    updates = (struct quo_updates){.env = &f.env,
                                   .service = f.service,
                                   .state = &usual.state,
                                   .survivors = &survivors.state,
                                   .map = &f.map,
                                   .newest = &newest};
    memset(&mover, 0, sizeof mover);
    mover.updates = &updates;
    published = 0;
}

static int teardown(void **state)
{
    quo_inquiry_free(&mover.inquiry);
    quo_updates_free(&updates);
    fake_state_free(&usual);
    fake_state_free(&survivors);
    return nodes_teardown(state);
}

AROUND_EACH_TEST(nodes_setup, teardown);

/* What the first node is sent becomes `newest`. The proxy's own map does not follow it. */
static void answer_requests(void)
{
    struct quo_msg_map map;

    while (f.first < f.count) {
        const struct fake_frame *frame = &f.frames[f.first++];
        if (frame->type == QUO_MESSAGE_MOVES) {
            REPLY(MOVING, moving, .epoch = newest->map.epoch, .digest = newest->map.entries_digest);
        } else if (frame->type == QUO_MESSAGE_DEBT) {
            REPLY(DEBTS, debts, .status = QUO_OK);
        } else if (quo_msg_map_decode(quo_slice(frame->body, frame->body_len), &map) == QUO_OK) {
            published += frame->peer == 0;
            if (frame->peer == 0)
                adopt_text(map.text);
            REPLY(MAPPED, mapped, .epoch = map.epoch);
        }
    }
}

static void pass_ms(uint32_t ms)
{
    for (uint32_t i = 0; i < ms; i += 50) {
        f.mono_us += 50000;
        if (quo_updates_next_retry_us(&updates) <= f.mono_us)
            quo_updates_retry_waiting(&updates, f.mono_us);
        quo_mover_run_if_due(&mover, f.mono_us);
        answer_requests();
    }
}

static bool begin_plan(void *context, const struct quo_map *map, struct quo_map *next)
{
    (void)context;
    quo_map_copy(next, map);
    next->plan = (struct quo_map_plan){.id = ++next->epoch};
    return true;
}

static bool accept_loss(void *context, const struct quo_map *map, struct quo_map *next)
{
    begin_plan(context, map, next);
    next->plan.accept_loss = true;
    return true;
}

static void keep_result(void *context, enum quo_update_result outcome, uint32_t epoch)
{
    (void)context, (void)epoch;
    result = outcome;
    calls++;
}

TEST(the_first_changes_wait_for_a_namespace_that_keeps_the_state)
{
    f.map.namespaces[1].id = QUO_NAMESPACE_ID_MAX;
    start_proxy(NULL);
    pass_ms(11000);
    assert_int_equal(published + usual.last, 0);
    quo_update_begin(&updates, begin_plan, keep_result, NULL);
    quo_update_begin(&updates, begin_plan, keep_result, NULL);
    pass_ms(1000);
    assert_in_range(quo_updates_next_retry_us(&updates), f.mono_us + 1, f.mono_us + 1000000);
    f.map.namespaces[f.map.namespace_count++] = newest->map.namespaces[2];
    /* The state is away until the nodes serve the new namespace too. */
    usual.is_away = true;
    pass_ms(100);
    assert_int_equal(calls, 0);
    usual.is_away = false;
    pass_ms(100);
    assert_int_equal(calls, 2);
    assert_int_equal(newest->map.epoch, 4);
}

static void report_epochs(uint32_t first_is_ahead_by)
{
    for (const int end = f.count; f.first < end;) {
        const struct fake_frame *frame = &f.frames[f.first++];
        REPLY(MAPPED, mapped, .epoch = newest->map.epoch + (frame->peer == 0) * first_is_ahead_by);
    }
}

TEST(a_stored_map_that_cannot_be_read_is_replaced_unless_a_node_has_it)
{
    start_proxy("etcd");
    usual.values[QUO_STATE_MAP].bytes = calloc(1, 1);
    usual.values[QUO_STATE_MAP].len = 1;
    quo_update_begin(&updates, begin_plan, keep_result, NULL);
    report_epochs(1);
    assert_int_equal(calls, 1);
    assert_int_equal(result, QUO_UPDATE_AWAY);
    assert_int_equal(usual.last, 0);
    quo_update_begin(&updates, begin_plan, keep_result, NULL);
    report_epochs(0);
    answer_requests();
    assert_int_equal(result, QUO_UPDATE_DONE);
    assert_true(newest->map.epoch > 10000);
}

static bool clear_a_port(void *context, const struct quo_map *map, struct quo_map *next)
{
    begin_plan(context, map, next);
    next->nodes[0].port = 0;
    return true;
}

TEST(an_invalid_map_is_not_stored)
{
    start_proxy("etcd");
    quo_update_begin(&updates, clear_a_port, keep_result, NULL);
    answer_requests();
    assert_int_equal(calls, 1);
    assert_int_equal(result, QUO_UPDATE_AWAY);
    assert_int_equal(published + usual.last, 0);
}

TEST(a_stored_map_is_sent_again_only_if_the_proxy_has_an_older_one)
{
    start_proxy("etcd");
    quo_update_begin(&updates, begin_plan, keep_result, NULL);
    pass_ms(10000);
    assert_int_equal(published, 1);
    adopt_own_map();
    pass_ms(5000);
    assert_int_equal(published, 1);
    pass_ms(5000);
    assert_int_equal(published, 2);
    f.map.epoch = 7; /* An operator has loaded a newer file. */
    adopt_own_map();
    quo_update_begin(&updates, begin_plan, keep_result, NULL);
    answer_requests();
    assert_int_equal(newest->map.epoch, 8);
}

TEST(survivors_keep_the_maps_until_a_plan_that_accepts_a_loss_has_ended)
{
    start_proxy(NULL);
    usual.is_away = true;
    quo_update_begin_without_quorum(&updates, accept_loss, keep_result, NULL);
    answer_requests();
    assert_int_equal(newest->map.plan.id, 10002); /* Such a map skips 10,000 epochs [G3]. */
    quo_map_adopt_newer(&f.map, &newest->map);
    pass_ms(2000);
    assert_int_equal(published, 1);
    pass_ms(1000);
    assert_int_equal(newest->map.plan.id, 0);
    /* A proxy that has missed the end learns of it from the survivors. */
    adopt_own_map();
    quo_update_begin(&updates, begin_plan, keep_result, NULL);
    assert_int_equal(result, QUO_UPDATE_AWAY);
    assert_int_equal(survivors.last, 2);
}

TEST(without_a_plan_only_a_leaving_node_that_holds_nothing_is_removed)
{
    small_map_add_node(&f.map, 105, "node-5");
    f.map.nodes[2].leaving = f.map.nodes[3].leaving = true;
    start_proxy("etcd");
    pass_ms(4000);
    assert_int_equal(published, 1);
    assert_int_equal(newest->map.epoch, 2);
    assert_int_equal(newest->map.node_count, 4);
    assert_string_equal(newest->map.removed[0].name, "node-4");
    assert_in_range(f.count, 1, 200); /* The mover pauses between its inquiries. */
}

TEST(a_leaving_node_that_has_answered_is_given_up_only_after_a_long_silence)
{
    f.map.nodes[3].leaving = true;
    start_proxy("etcd");
    pass_ms(1000);
    lose_node(3);
    pass_ms(QUO_MOVE_SILENT_MS - 500);
    assert_int_equal(published, 0);
    assert_in_range(usual.last, 14, 17); /* The counter rises every two seconds. */
    pass_ms(1000);
    assert_int_equal(newest->map.node_count, 3);
}

TEST(a_move_without_a_plan_is_taken_back)
{
    f.map.entries[9] =
        (struct quo_entry){1, QUO_ENTRY_JOINT, 3, 3, {101, 102, 103}, {101, 102, 104}, {0}};
    start_proxy("etcd");
    pass_ms(3000);
    assert_int_equal(newest->map.entries[9].state, QUO_ENTRY_NORMAL);
}
