/* Entries of a map that names them, and what a node tells of partitions that move. */
#include "tests/unit/server/moves.h"

TEST(test_entries_of_a_map_are_taken_over)
{
    struct cluster c;
    cluster_start(&c, 1);
    assert_int_equal(moves_report(&c, 0).stage, 0);
    moves_publish(&c, QUO_ENTRY_JOINT);
    for (uint32_t i = 0; i < NODES; i++) {
        moves_follow(&c, i);
        /* It is not on disk yet. */
        assert_int_equal(moves_report(&c, i).stage, 0);
    }
    cluster_run(&c, 10000);
    for (uint32_t i = 0; i < NODES; i++) {
        const struct quo_moving item = moves_report(&c, i);
        assert_true(item.stage >= QUO_MOVING_ADOPTED);
        assert_int_equal(item.epoch, 2);
        assert_int_equal(item.waits, 0xfu & ~(1u << i));
        assert_int_equal(NODE_STAT(&c, i, adopted), 1);
    }
    /* What a map says of an entry that is older here changes nothing. */
    c.map->epoch++;
    c.map->entries[MOVED] = entry_of(1, SELF, SECOND, THIRD);
    moves_tell_all(&c);
    assert_int_equal(moves_report(&c, 0).epoch, 2);
    cluster_stop(&c);
}

static void send_moves(struct cluster *c, uint32_t node, size_t len)
{
    struct packet *packet = packet_new(c, len);
    client_send(c, node, QUO_MESSAGE_MOVES, packet);
    cluster_run(c, SECOND_US);
}

TEST(test_the_map_is_told_when_all_of_it_is_on_disk)
{
    struct cluster c;
    cluster_start(&c, 2);
    send_moves(&c, 0, 4);
    assert_int_equal(c.moving.status, QUO_OK);
    assert_int_equal(c.moving.epoch, 1);
    assert_int_equal(c.moving.digest, 0);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_follow(&c, 0);
    uint8_t items[QUO_MOVING_BYTES_MAX];
    struct quo_msg_moving report;
    quo_server_build_moves_report(c.nodes[0].server, 0, items, &report);
    assert_int_equal(report.epoch, 1);
    send_moves(&c, 0, 4);
    assert_int_equal(c.moving.epoch, 2);
    assert_int_equal(c.moving.digest, quo_map_digest_entries(c.map));
    assert_int_equal(c.moving.next, 0);
    send_moves(&c, 0, 3);
    assert_int_equal(c.moving.status, QUO_MALFORMED);
    assert_int_equal(c.movings, 3);
    cluster_stop(&c);
}

/* An entry that cannot be written is tried again, without a request that carries it. */
TEST(test_a_full_disk_only_delays_it)
{
    struct cluster c;
    cluster_start(&c, 3);
    struct quo_store_faults *faults = quo_store_memory_faults(c.nodes[0].store);
    faults->commit_in = 1;
    faults->commit_status = QUO_DISK_FULL;
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    assert_int_equal(moves_report(&c, 0).stage, 0);
    cluster_run(&c, 5 * SECOND_US);
    assert_int_equal(moves_report(&c, 0).epoch, 2);
    cluster_stop(&c);
}

/* It would go on taking writes under the old entry, after the new replica has found it equal. */
TEST(test_a_replica_that_cannot_store_the_entry_is_not_compared)
{
    struct cluster c;
    cluster_start(&c, 3);
    struct quo_store_faults *faults = quo_store_memory_faults(c.nodes[0].store);
    links_set(&c, true);
    moves_publish(&c, QUO_ENTRY_JOINT);
    for (int i = 0; i < 2000; i++) {
        faults->commit_in = 1;
        faults->commit_status = QUO_DISK_FULL;
        if (i == 0)
            moves_tell_all(&c);
        cluster_run(&c, SECOND_US / 200);
    }
    assert_int_equal(moves_report(&c, 0).stage, 0);
    assert_int_equal(moves_report(&c, COMER).waits, 1);
    cluster_stop(&c);
}

TEST(test_all_that_vote_are_compared)
{
    static const struct {
        enum quo_entry_state state;
        uint16_t gone;
    } cases[] = {{QUO_ENTRY_JOINT, 0}, {QUO_ENTRY_GONE, 1u << LEAVER}};
    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        struct cluster c;
        cluster_start(&c, 4 + i);
        client_put(&c, LEAVER, MOVED, NS_LWW, "leaver's", 1, quo_slice_of("v"));
        client_put(&c, 0, MOVED, NS_LWW, "mine", 2, quo_slice_of("v"));
        cluster_run(&c, 10000);
        moves_publish(&c, cases[i].state);
        moves_tell_all(&c);
        links_set(&c, true);
        cluster_run(&c, 4 * MINUTE_US);
        const uint32_t records = cases[i].gone != 0 ? 1 : 2;
        assert_int_equal(contents_of(&c.nodes[COMER]).records, records);
        assert_int_equal(contents_of(&c.nodes[0]).records, records);
        for (uint32_t node = 0; node < NODES; node++)
            if ((cases[i].gone >> node & 1) == 0)
                assert_int_equal(moves_report(&c, node).waits, 0);
        cluster_stop(&c);
    }
}
