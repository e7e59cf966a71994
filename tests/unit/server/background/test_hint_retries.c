/* These tests check when hints are tried again, and where they go after their target has left. */
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

static uint8_t send_hint(uint64_t target, const char *key, uint64_t n)
{
    return ASK(hint, .target = target, ROUTED, .ns = NS_LWW, .kind = QUO_KIND_LWW,
               .key = quo_slice_of(key), .record = record_of(n))
        ->reply.status;
}

static struct quo_server_hints only_target(void)
{
    struct quo_server_hints all[QUO_NODES_MAX];
    assert_int_equal(quo_server_hints(h.server, all), 1);
    return all[0];
}

TEST(each_kind_of_failure_doubles_the_pause_until_the_target_reconnects)
{
    const uint64_t pause_us = QUO_HINT_PAUSE_MS * MS;
    start_node();
    send_hint(THIRD, "k", 1);
    meet_peer(THIRD);
    step_off_beat();
    ANSWER(TAKE(THIRD, STORE), pong, 0);
    ANSWER(TAKE_AFTER(pause_us, THIRD, STORE), reply, .status = QUO_BUSY);
    TAKE_AFTER(2 * pause_us, THIRD, STORE);
    script.is_mesh_full = true;
    pass_us(QUO_HINT_TIMEOUT_MS * MS + 4 * pause_us);
    script.is_mesh_full = false;
    FAULTS(.load_in = 1, .load_status = QUO_CORRUPT);
    ANSWER(TAKE_AFTER((8 + 16) * pause_us, THIRD, STORE), reply, .status = QUO_BUSY);
    TAKE_AFTER(32 * pause_us, THIRD, STORE);
    set_link(THIRD, false);
    set_link(THIRD, true);
    ANSWER(TAKE(THIRD, STORE), reply, .status = QUO_BUSY);
    TAKE_AFTER(pause_us, THIRD, STORE);
    quo_server_drain(h.server);
    pass_us(0);
    set_link(THIRD, true);
    assert_int_equal(SENT(THIRD, STORE), 0);
}

TEST(the_hints_of_a_node_that_has_left_wait_for_a_reachable_holder)
{
    h.entry = entry_of(1, SMALLER, SECOND, SELF);
    h.map->namespaces[1].n = 2;
    start_node();
    send_hint(SMALLER, "k", 1);
    h.entry.replicas[0] = THIRD;
    raise_epoch();
    meet_peer(STRANGER);
    set_link(SECOND, true);
    ANSWER(TAKE_AFTER(QUO_HINT_PAUSE_MS * MS, SECOND, STORE), reply, .status = QUO_BUSY);
    /* A new node gets its place in the map only when the hints are gone. */
    h.map->nodes[index_of(SMALLER)].replica = 99;
    quo_server_follow_map(h.server, h.map, 0);
    ANSWER(TAKE_AFTER(QUO_HINT_PAUSE_MS * MS * 2, SECOND, STORE), reply, .status = QUO_OK);
    assert_int_equal(only_target().delivered, 1);
    quo_server_follow_map(h.server, h.map, 0);
    h.entry = entry_of(9, 99, SECOND, SELF);
    assert_int_equal(send_hint(99, "k", 2), QUO_OK);
}

TEST(hints_are_counted_in_several_reads_and_dropped_with_their_namespace)
{
    start_node();
    for (uint32_t n = 1; n <= 300; n++)
        send_hint(THIRD, name_of(n, QUO_KEY_MAX), n);
    h.map->namespaces[1].id = 9;
    start_node();
    assert_int_equal(only_target().count, 300);
    meet_peer(THIRD);
    pass_us(100 * MS);
    quo_server_follow_map(h.server, h.map, 0);
    assert_true(only_target().useless == 300 && only_target().count == 0);
}
