/* When a node compares a partition with a peer, and what it concludes from each answer. */
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

static void start_with_record(void)
{
    start_node();
    answer_to(put_synced(&s.h, "k", 5));
    meet_peer(SECOND);
}

static uint64_t equal_us(uint64_t replica)
{
    return quo_exchanges_equal_us(s.h.server, OURS, replica);
}

TEST(a_partition_is_compared_again_at_once_only_if_its_keys_were_mended)
{
    static const struct {
        uint8_t status, held, settled;
        bool is_mended;
    } rows[] = {{QUO_OK, 5, 0, true},           {QUO_SUPERSEDED, 6, 0, true},
                {QUO_NACK, 6, 0, true},         {QUO_NACK, 5, QUO_OK, true},
                {QUO_NACK, 5, QUO_BUSY, false}, {QUO_BUSY, 6, 0, false}};
    for (size_t i = 0; i < QUO_COUNT(rows); i++, reset_node()) {
        start_with_record();
        FAULTS(.get_would_block = true);
        play_difference(SECOND, 5);
        play_difference(SECOND, 4);
        ANSWER(TAKE(SECOND, STORE), reply, .status = rows[i].status,
               .version = version_of(rows[i].held));
        if (rows[i].status == QUO_NACK && rows[i].held == 5) {
            quo_send_mended(&s.requests, CALLER, TAKE(CALLER, MEND)->id,
                            &(struct quo_msg_mended){rows[i].settled});
            if (rows[i].is_mended)
                ANSWER(TAKE(SECOND, STORE), reply, .status = QUO_OK);
        }
        assert_int_equal(SENT(SECOND, TREE), rows[i].is_mended);
        assert_int_equal(STAT(&s.h, mends_failed), !rows[i].is_mended);
        assert_int_equal(STAT(&s.h, exchanges_mended), 2);
    }
}

TEST(a_record_that_cannot_be_read_or_fetched_fails_only_its_key)
{
    for (int i = 0; i < 6; i++, reset_node()) {
        start_with_record();
        FAULTS(.get_in = i == 5, .get_status = QUO_CORRUPT);
        play_difference(SECOND, i == 5 ? 4 : 6);
        const struct quo_msg_reply replies[] = {
            {.status = QUO_BUSY, .flags = QUO_REPLY_VALUE, .record = record_of(6)},
            {.record = record_of(6)},
            {.flags = QUO_REPLY_VALUE, .record = BYTES("no record")}};
        if (i < 3)
            quo_send_reply(&s.answers, 0, TAKE(SECOND, QUERY)->id, &replies[i]);
        if (i == 3)
            ANSWER(TAKE(SECOND, QUERY), pong, 0);
        pass_us(i == 4 ? QUO_EXCHANGE_TIMEOUT_MS * MS : 0);
        assert_true(STAT(&s.h, mends_failed) == 1 && STAT(&s.h, exchanges_mended) == 1);
    }
}

TEST(a_newer_entry_in_any_answer_is_adopted_and_ends_the_comparison)
{
    for (int i = 0; i < 3; i++, reset_node()) {
        const struct quo_slice newer = entry_bytes(entry_of(2, SELF, SECOND, THIRD));
        start_with_record();
        if (i == 0) {
            ANSWER(TAKE(SECOND, TREE), tree_hashes, QUO_WRONG_EPOCH, .entry = newer);
        } else {
            play_difference(SECOND, i == 1 ? 4 : 6);
            ANSWER(i == 1 ? TAKE(SECOND, STORE) : TAKE(SECOND, QUERY), reply, QUO_WRONG_EPOCH,
                   .entry = newer);
        }
        assert_true(STAT(&s.h, exchanges_given_up) == 1 && STAT(&s.h, mends_failed) == 0);
        assert_true(quo_slice_equal(answer_to(query(&s.h, "k"))->reply.entry, newer));
    }
}

TEST(a_comparison_that_is_given_up_is_repeated_after_a_pause)
{
    start_node();
    meet_peer(THIRD);
    const struct scripted_frame *asked = TAKE(THIRD, TREE);
    meet_peer(SECOND);
    set_link(THIRD, false);
    assert_int_equal(STAT(&s.h, exchanges_given_up), 1);
    ANSWER(asked, tree_hashes, .hashes = zero_bytes(8));
    pass_us(7 * MS);
    ANSWER(TAKE(SECOND, TREE), tree_hashes, QUO_BUSY, .hashes = zero_bytes(8));
    ANSWER(TAKE_AFTER(QUO_EXCHANGE_RETRY_US, SECOND, TREE), tree_hashes, .hashes = zero_bytes(16));
    s.is_mesh_full = true;
    pass_us(QUO_EXCHANGE_RETRY_US);
    s.is_mesh_full = false;
    asked = TAKE_AFTER(QUO_EXCHANGE_RETRY_US, SECOND, TREE);
    raise_epoch();
    pass_us(0);
    ANSWER(asked, tree_hashes, .hashes = zero_bytes(8));
    /* A new entry brings the regular turn forward. */
    asked = TAKE_AFTER(1000 * MS, SECOND, TREE);
    quo_trees_invalidate(s.h.server, OURS);
    ANSWER(asked, tree_hashes, .hashes = zero_bytes(8));
    pass_us(2 * QUO_EXCHANGE_RETRY_US);
    assert_int_equal(SENT(SECOND, TREE), 1);
    quo_server_drain(s.h.server);
    quo_exchanges_hurry(s.h.server, OURS, SECOND);
    assert_int_equal(SENT(SECOND, TREE), 1);
    assert_int_equal(STAT(&s.h, exchanges_given_up), 7);
    assert_int_equal(STAT(&s.h, exchanges_equal), 0);
}

TEST(a_pair_is_equal_from_the_first_look_until_it_differs_or_is_cut)
{
    start_with_record();
    const uint64_t began_us = s.h.mono_us;
    answer_tree(TAKE(SECOND, TREE), 1);
    answer_tree(TAKE_AFTER(200 * MS, SECOND, TREE), 0);
    assert_int_equal(TAKE(SECOND, EQUAL)->equal.since_us, began_us);
    assert_int_equal(STAT(&s.h, exchange_requests), 5); /* SUMS, MISSED, two TREEs and EQUAL */
    const struct quo_pairs_sum sum = quo_pairs_sum(s.h.server);
    assert_true(sum.pairs == 2 && sum.differing == 1 && sum.unequal_us == 200 * MS);
    assert_int_equal(quo_server_count_partitions_behind(s.h.server), 0);
    assert_true(quo_sums_may_skip_comparison(s.h.server, OURS, 0));
    quo_exchanges_hurry(s.h.server, OURS, SECOND);
    play_difference(SECOND, 5);
    play_difference(SECOND, 5);
    assert_int_equal(SENT(SECOND, TREE), 0);
    assert_int_equal(quo_server_differing(s.h.server), 2);
    assert_false(quo_sums_may_skip_comparison(s.h.server, OURS, 0));
    (void)TELL(equal, OUR_PARTITION, SECOND, s.h.mono_us - 1);
    assert_int_equal(quo_server_differing(s.h.server), 1);
    for (int is_up = 0; is_up < 2; is_up++) {
        set_link(SECOND, is_up);
        assert_int_equal(quo_server_differing(s.h.server), 2);
    }
    assert_false(quo_sums_may_skip_comparison(s.h.server, OURS, 0));
}

TEST(freshness_counts_only_plausible_reports_from_holders_of_the_namespace)
{
    static const struct {
        uint8_t n, rs;
        uint64_t fresh_us;
    } rows[] = {{3, 1, 1000000}, {3, 2, 200}, {3, 3, 100}, {2, 2, 100}, {1, 1, 0}};
    s.h.entry = entry_of(1, SECOND, SELF, THIRD);
    start_node();
    (void)TELL(equal, OUR_PARTITION, SELF, 1);
    (void)TELL(equal, OUR_PARTITION, STRANGER, 1);
    (void)TELL(equal, OUR_PARTITION, SECOND, s.h.mono_us + 1);
    (void)TELL(equal, OURS, entry_bytes(entry_of(1, SELF, SECOND, THIRD)), THIRD, 1);
    assert_int_equal(equal_us(SELF) + equal_us(STRANGER) + equal_us(SECOND) + equal_us(THIRD), 0);
    (void)TELL(equal, OUR_PARTITION, SECOND, 100);
    (void)TELL(equal, OUR_PARTITION, THIRD, 200);
    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        const struct quo_namespace ns = {.id = NS_LWW, .n = rows[i].n, .rs = rows[i].rs};
        assert_int_equal(quo_pairs_fresh_us(s.h.server, OURS, &ns), rows[i].fresh_us);
        assert_int_equal(quo_pairs_fresh_us(s.h.server, 0, &ns), 0);
    }
    raise_epoch();
    (void)TELL(equal, OUR_PARTITION, SECOND, 300);
    assert_int_equal(ASK(fresh, OUR_PARTITION, NS_LWW)->freshness.status, QUO_BUSY);
    assert_int_equal(equal_us(SECOND), 0);
    assert_false(quo_sums_may_skip_comparison(s.h.server, OURS, 0));
}

TEST(sums_cover_only_shared_partitions_that_can_be_compared)
{
    const uint64_t others = ~(UINT64_C(1) << OURS), every_us = QUO_EXCHANGE_EVERY_MS * MS / 4;
    start_node();
    pass_us(7 * MS);
    const struct quo_slice sums = ASK(sums, SECOND)->summed.sums;
    assert_true(quo_slice_equal(ASK(sums, STRANGER)->summed.sums, zero_bytes(QUO_SUMS_SIZE)));
    meet_peer(SECOND);
    ANSWER(TAKE(SECOND, SUMS), summed, 1, UINT64_MAX, quo_slice(sums.data, sums.len - 1));
    ANSWER(TAKE_AFTER(every_us, SECOND, SUMS), summed, 1, 0, sums);
    /* One shared partition is not worth asking for often. */
    pass_us(2 * every_us);
    assert_int_equal(SENT(SECOND, SUMS), 0);
    assert_int_equal(SENT(SECOND, ALIKE), 0);
    assert_int_equal(SENT(THIRD, SUMS), 0);
    const uint64_t entries = quo_entry_add_to_digest(0, OURS, &s.h.entry), now_us = s.h.mono_us;
    (void)TELL(alike, SELF, entries, UINT64_MAX, now_us);
    (void)TELL(alike, THIRD, entries, UINT64_MAX, now_us);
    (void)TELL(alike, THIRD, entries, UINT64_MAX, now_us + 1);
    quo_trees_invalidate(s.h.server, OURS);
    (void)TELL(alike, THIRD, entries, UINT64_MAX, 1);
    assert_true(equal_us(THIRD) == now_us && equal_us(SELF) == 0);
    assert_int_equal(quo_exchanges_equal_us(s.h.server, 0, THIRD), 0);
    assert_int_equal(ASK(sums, SECOND)->summed.known, others);
    pass_us(10 * MS);
    raise_epoch();
    assert_int_equal(ASK(sums, SECOND)->summed.known, others);
}

static bool is_node(struct quo_transport *transport, uint64_t peer)
{
    (void)transport;
    return peer != CALLER;
}

TEST(repair_rests_to_measure_the_latency_of_clients_but_not_of_nodes)
{
    s.options.is_node = is_node;
    start_node();
    for (s.caller = CALLER + 1; s.caller >= CALLER; s.caller--) {
        ASK(store, OUR_PARTITION, .ns = NS_LWW, .kind = QUO_KIND_LWW, .flags = QUO_STORE_SYNC,
            .key = BYTES("k"), .record = record_of(100 - s.caller));
        quo_exchanges_spend(s.h.server, 100000);
        pass_us(QUO_PACE_PERIOD_US);
        assert_int_equal(quo_exchanges_may_work(s.h.server), s.caller != CALLER);
    }
    set_link(SECOND, true);
    TAKE_AFTER(QUO_PACE_PERIOD_US, SECOND, MISSED);
}
