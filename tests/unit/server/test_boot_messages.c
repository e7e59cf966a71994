/* These tests check what a node tells and remembers of boots, and the steps by which it regains its
 * vote. */
#include "tests/unit/server/scripted.h"

enum { FORGOTTEN_MS = 1700 };

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

static void boot_node(void)
{
    script.options.mark = &script.mark;
    script.options.forgotten_ms = FORGOTTEN_MS;
    start_node();
}

static struct quo_server_voting voting_status(void)
{
    struct quo_server_voting status;
    quo_server_get_voting_status(h.server, &status);
    return status;
}

static uint8_t announce_boot(uint64_t replica, uint64_t number, uint64_t random)
{
    return ASK(boot, .replica = replica, .number = number, .random = random)->reply.status;
}

static void greet_peer(uint64_t replica, uint8_t status, uint64_t remembered)
{
    set_link(replica, true);
    ANSWER(TAKE(replica, BOOT), reply, .status = status, .version = {remembered, 9});
}

static uint8_t add_to_counter(void)
{
    return ASK(slot, ROUTED, .ns = NS_COUNTERS, .kind = QUO_KIND_CRDT, .by = 1, .opid_low = 1,
               .since = HLC(1), .key = BYTES("\0\1c"))
        ->reply.status;
}

TEST(a_boot_is_announced_again_soon_unless_the_answer_is_final)
{
    static const struct {
        uint8_t status;
        uint64_t ms, number; /* When the next BOOT follows, and the number in it. */
    } rows[] = {{QUO_OK, 60000, 2},
                {QUO_NOT_REPLICA, 60000, 3},
                {QUO_MALFORMED, 60000, 4},
                {QUO_BUSY, 500, 4},
                {QUO_DISK_FULL, 500, 4}};
    boot_node();
    set_link(SMALLER, true);
    const struct scripted_frame *told = TAKE(SMALLER, BOOT);
    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        ANSWER(told, reply, .status = rows[i].status);
        told = TAKE_AFTER(rows[i].ms * MS, SMALLER, BOOT);
        assert_int_equal(told->boot.number, rows[i].number);
    }
    ANSWER(told, pong, 0);
    TAKE_AFTER(5000 * MS, SMALLER, BOOT);
    /* The next number cannot be stored at first, and is not announced until it is. */
    greet_peer(SMALLER, QUO_OK, 0);
    FAULTS(.commit_in = 1, .commit_status = QUO_DISK_FULL);
    pass_us(54000 * MS);
    assert_int_equal(SENT(SMALLER, BOOT), 0);
    pass_us(5000 * MS);
    assert_int_equal(TAKE(SMALLER, BOOT)->boot.number, 5);
    boot_node();
    assert_int_equal(voting_status().boot.number, 6);
}

TEST(a_restarted_node_waits_for_the_answers_of_reachable_peers)
{
    boot_node();
    boot_node();
    pass_us(QUO_BOOT_ASK_MS * MS - 1);
    assert_true(voting_status().asks);
    pass_us(1);
    assert_false(voting_status().asks);
    set_link(THIRD, true);
    assert_int_equal(add_to_counter(), QUO_BUSY);
    ANSWER(TAKE(THIRD, BOOT), reply, .status = QUO_BUSY);
    pass_us(QUO_TWIN_PROVEN_US);
    assert_int_equal(voting_status().met_twin, THIRD);
    set_link(THIRD, false);
    assert_int_equal(add_to_counter(), QUO_OK);
    set_link(THIRD, true);
    assert_int_equal(add_to_counter(), QUO_BUSY);
}

TEST(a_peer_that_connects_late_gets_as_much_time_to_answer_but_only_once)
{
    boot_node();
    boot_node();
    pass_us(200 * MS);
    set_link(THIRD, true);
    pass_us(200 * MS);
    set_link(THIRD, false);
    set_link(THIRD, true);
    pass_us(QUO_BOOT_ASK_MS * MS - 200 * MS - 1);
    assert_true(voting_status().asks);
    pass_us(1);
    assert_false(voting_status().asks);
}

TEST(a_slow_disk_takes_nothing_from_the_time_to_answer)
{
    boot_node();
    assert_int_equal(try_start(), QUO_OK);
    set_link(THIRD, true);
    /* The first commit ends only when the tasks run, and these turns leave them out. */
    for (int turns = 0; turns < 3; turns++) {
        quo_server_end_turn(h.server);
        assert_true(voting_status().asks);
        h.mono_us += QUO_BOOT_ASK_MS * MS;
    }
    assert_int_equal(SENT(THIRD, BOOT), 1);
    pass_us(QUO_BOOT_ASK_MS * MS - 1);
    assert_true(voting_status().asks);
    pass_us(1);
    assert_false(voting_status().asks);
}

TEST(a_node_that_cannot_store_its_boot_still_answers_reads)
{
    boot_node();
    FAULTS(.commit_in = 1, .commit_status = QUO_DISK_FULL);
    boot_node();
    assert_true(voting_status().asks);
    assert_true(quo_boot_is_none(voting_status().boot));
    quo_server_end_turn(h.server);
    h.mono_us += QUO_BOOT_ASK_MS * MS;
    quo_server_end_turn(h.server);
    assert_false(voting_status().asks);
}

TEST(later_numbers_of_busy_peers_cost_one_commit_a_second_together)
{
    boot_node();
    assert_int_equal(announce_boot(SECOND, 1, 7), QUO_OK);
    assert_int_equal(announce_boot(THIRD, 1, 8), QUO_OK);
    const uint64_t commits = STAT(&h, commits);
    for (uint64_t number = 2; number <= 30; number++) {
        assert_int_equal(announce_boot(SECOND, number, 7), QUO_OK);
        assert_int_equal(announce_boot(THIRD, number, 8), QUO_OK);
        pass_us(100 * MS);
    }
    assert_in_range(STAT(&h, commits) - commits, 2, 4);
    pass_us(1000 * MS);
    boot_node();
    assert_int_equal(announce_boot(THIRD, 29, 8), QUO_NACK);
}

TEST(earlier_boots_are_settled_only_when_all_peers_have_answered)
{
    static const struct {
        bool have_all_answered, accepts_loss;
        uint64_t named;  /* The boot that peers remember after the third start. */
        uint64_t silent; /* How many partitions then lose their vote. */
    } rows[] = {{true, false, 1, 0}, {false, false, 1, 1}, {true, false, 2, 1}, {true, true, 2, 0}};
    for (size_t i = 0; i < QUO_COUNT(rows); i++, reset_node()) {
        script.options.accepts_loss = rows[i].accepts_loss;
        h.map->node_count = 3;
        boot_node();
        boot_node();
        greet_peer(SECOND, QUO_OK, 0);
        if (rows[i].have_all_answered)
            greet_peer(THIRD, QUO_OK, 0);
        assert_int_equal(voting_status().asks, !rows[i].have_all_answered);
        pass_us(1000 * MS);
        boot_node();
        greet_peer(SECOND, QUO_NACK, rows[i].named);
        assert_int_equal(voting_status().partitions, rows[i].silent);
        assert_int_equal(voting_status().wait_ms, rows[i].silent * FORGOTTEN_MS);
        const struct quo_msg_boot *next = &TAKE(SECOND, BOOT)->boot;
        assert_int_equal(next->known_number, rows[i].named);
        assert_int_equal(next->number, i == 0 ? 3 : 4);
        greet_peer(THIRD, QUO_NACK, rows[i].named);
        assert_int_equal(voting_status().boot.number, next->number);
    }
}

TEST(the_boot_of_a_peer_is_on_disk_before_it_is_confirmed)
{
    boot_node();
    assert_int_equal(announce_boot(SECOND, 1, 0), QUO_MALFORMED);
    assert_int_equal(announce_boot(99, 1, 7), QUO_NOT_REPLICA);
    assert_int_equal(
        ASK(boot, .replica = SECOND, .number = 4, .random = 7, .known_number = 3, .known_random = 6)
            ->reply.status,
        QUO_OK);
    FAULTS(.commit_in = 1, .commit_status = QUO_DISK_FULL);
    assert_int_equal(announce_boot(THIRD, 5, 8), QUO_DISK_FULL);
    assert_int_equal(announce_boot(THIRD, 5, 8), QUO_DISK_FULL);
    pass_us(5000 * MS);
    assert_int_equal(announce_boot(THIRD, 5, 8), QUO_OK);
    const uint64_t commits = STAT(&h, commits);
    assert_int_equal(announce_boot(THIRD, 5, 8), QUO_OK);
    pass_us(5000 * MS);
    assert_int_equal(STAT(&h, commits), commits);
    boot_node();
    greet_peer(SECOND, QUO_MALFORMED, 0);
    assert_int_equal(ASK(boot, .replica = SECOND, .number = 3, .random = 7)->reply.version.hlc, 4);
    assert_int_equal(announce_boot(THIRD, 4, 8), QUO_NACK);
}

TEST(only_another_boot_on_another_connection_is_a_twin)
{
    boot_node();
    assert_int_equal(announce_boot(SECOND, 1, 7), QUO_OK);
    assert_int_equal(announce_boot(SECOND, 2, 8), QUO_NACK);
    script.caller++;
    assert_int_equal(announce_boot(SECOND, 2, 7), QUO_OK);
    script.caller++;
    h.transport.events->on_down(h.transport.receiver, CALLER);
    assert_int_equal(announce_boot(SECOND, 3, 8), QUO_BUSY);
    pass_us(QUO_TWIN_PROVEN_US);
    assert_int_equal(announce_boot(SECOND, 3, 8), QUO_BUSY);
    assert_int_equal(voting_status().twins, 1);
    h.map->nodes[h.map->node_count++].replica = 99;
    quo_server_follow_map(h.server, h.map, 0);
    assert_int_equal(announce_boot(99, 1, 7), QUO_OK);
    assert_int_equal(announce_boot(SECOND, 3, 8), QUO_BUSY);
}

TEST(damaged_boots_keep_the_node_from_starting)
{
    static const uint8_t zeros[(QUO_BOOTS_MAX + 1) * QUO_BOOT_SIZE];
    const uint8_t unknown_loss[] = {QUO_LOSS_COUNT, 0};
    const struct quo_slice rows[][2] = {{BYTES("lives"), quo_slice(zeros, sizeof zeros)},
                                        {BYTES("returns"), quo_slice(zeros, 3)},
                                        {BYTES("returns"), quo_slice(unknown_loss, 2)},
                                        {BYTES("peer1234567"), quo_slice(zeros, 16)},
                                        {BYTES("peer12345678"), quo_slice(zeros, 15)}};
    for (size_t i = 0; i < QUO_COUNT(rows); i++, reset_node()) {
        boot_node();
        write_raw(QUO_FAMILY_META, rows[i][0], rows[i][1]);
        assert_int_equal(try_start(), QUO_CORRUPT);
    }
}

TEST(new_replicas_cost_the_vote_but_are_not_reported_as_lost_data)
{
    script.options.fixed_replicas = script.options.new_replicas = true;
    boot_node();
    assert_int_equal(voting_status().loss, QUO_LOSS_MAP);
    assert_true(quo_server_is_voting_in(h.server, OURS + 1));
    assert_int_equal(
        ASK(boot, .replica = SECOND, .number = 1, .random = 7)->reply.flags & QUO_REPLY_LOST, 0);
    greet_peer(THIRD, QUO_OK, 0);
    pass_us(700 * MS);
    greet_peer(SECOND, QUO_NACK, 8);
    assert_int_equal(voting_status().loss, QUO_LOSS_REMEMBERED);
    assert_int_equal(voting_status().wait_ms, 1000);
    ANSWER(TAKE(THIRD, BOOT), reply, .status = QUO_OK);
    TAKE_AFTER(500 * MS, THIRD, BOOT);
}

/* The floors of kind cas are asked for second, and are half as high. */
static void tell_floors(uint64_t replica, uint64_t sealed, uint8_t status, uint64_t gate)
{
    assert_int_equal(SENT(replica, SCAN), 1);
    ANSWER(TAKE(replica, SCAN), scanned, .sealed = version_of(sealed));
    ANSWER(TAKE(replica, SCAN), scanned, .sealed = version_of(sealed / 2));
    ANSWER(TAKE(replica, QUERY), reply, .status = QUO_BUSY);
    ANSWER(TAKE_AFTER(100 * MS, replica, QUERY), reply, .status = status,
           .floor = version_of(gate));
    ANSWER(TAKE(replica, QUERY), reply, .status = status, .floor = version_of(gate / 2));
}

TEST(a_copy_votes_after_it_has_the_floors_and_records_of_each_replica)
{
    h.entry = entry_of(1, SMALLER, SELF, THIRD);
    boot_node();
    answer_to(put_synced(&h, "k", 20));
    script.mark.is_copy = true;
    boot_node();
    meet_peer(THIRD);
    answer_tree(TAKE(THIRD, TREE), 0);
    assert_int_equal(voting_status().missing, SMALLER);
    ANSWER(TAKE_AFTER(FORGOTTEN_MS * MS, THIRD, SCAN), reply, .status = QUO_BUSY);
    assert_int_equal(SENT(SMALLER, SCAN), 0);
    meet_peer(SMALLER);
    answer_tree(TAKE(SMALLER, TREE), 0);
    pass_us(300 * MS);
    assert_int_equal(voting_status().missing + voting_status().wait_ms, 0);
    /* The record is above this replica's seal, so it is sent. A refusal does not cost the vote. */
    tell_floors(SMALLER, 19, QUO_OK, 30);
    play_difference(SMALLER, 0);
    ANSWER(TAKE(SMALLER, STORE), reply, .status = QUO_BUSY);
    tell_floors(THIRD, 20, QUO_CORRUPT, 0);
    play_difference(THIRD, 40);
    ANSWER(TAKE(THIRD, QUERY), reply, .status = QUO_BUSY);
    pass_us(100 * MS);
    assert_int_equal(voting_status().partitions, 1);
    assert_int_equal(SENT(SMALLER, TREE), 0);
    play_difference(THIRD, 0);
    const struct quo_msg_reply *shown = &answer_to(query(&h, "k"))->reply;
    assert_int_equal(shown->status, QUO_OK);
    assert_int_equal(shown->record_size, 0);
    assert_int_equal(shown->floor.hlc, HLC(30));
    assert_int_equal(quo_server_sealed_gc_floor(h.server, OURS, NS_LWW).hlc, HLC(20));
    assert_int_equal(quo_server_sealed_gc_floor(h.server, OURS, NS_CAS).hlc, HLC(10));
    assert_int_equal(h.server->partitions[OURS].floors[QUO_FLOORS_CAS].gate.hlc, HLC(15));
    /* Neither floors nor comparisons count after another loss. */
    script.frame_count = 0;
    greet_peer(STRANGER, QUO_NACK, 8);
    const struct scripted_frame *scan = TAKE_AFTER(FORGOTTEN_MS * MS, THIRD, SCAN);
    ANSWER(TAKE(SMALLER, SCAN), scanned, 0);
    raise_epoch();
    ANSWER(scan, scanned, 0);
    assert_int_equal(quo_peer_gc_floors_get(h.server, OURS, SMALLER).seals, 0);
    TAKE_AFTER(100 * MS, THIRD, SCAN);
}
