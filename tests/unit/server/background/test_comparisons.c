/* These tests check when a node compares a partition with a peer, and what it concludes from each
 * answer. */
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

static void start_with_record(void)
{
    start_node();
    answer_to(put_synced(&h, "k", 5));
    meet_peer(SECOND);
}

static uint64_t equal_us(uint64_t replica)
{
    return quo_exchanges_equal_us(h.server, OURS, replica);
}

TEST(a_partition_is_compared_again_at_once_only_if_its_keys_were_mended)
{
    static const struct {
        uint8_t status, held; /* The peer's reply to our version 5, and the version it holds. */
        uint8_t settled;      /* The proxy's answer, if it is asked to mend the key. */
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
            (void)quo_send_mended(&script.requests, CALLER, TAKE(CALLER, MEND)->id,
                                  &(struct quo_msg_mended){rows[i].settled});
            if (rows[i].is_mended)
                ANSWER(TAKE(SECOND, STORE), reply, .status = QUO_OK);
        }
        assert_int_equal(SENT(SECOND, TREE), rows[i].is_mended);
        assert_int_equal(STAT(&h, mends_failed), !rows[i].is_mended);
        assert_int_equal(STAT(&h, exchanges_mended), 2);
    }
}

TEST(a_record_that_cannot_be_read_or_fetched_fails_only_its_key)
{
    enum { REFUSED, NO_VALUE, NO_RECORD, WRONG_TYPE, SILENT, UNREADABLE, FAILURES };
    for (int i = 0; i < FAILURES; i++, reset_node()) {
        start_with_record();
        FAULTS(.get_in = i == UNREADABLE, .get_status = QUO_CORRUPT);
        play_difference(SECOND, i == UNREADABLE ? 4 : 6);
        const struct quo_msg_reply replies[] = {
            {.status = QUO_BUSY, .flags = QUO_REPLY_VALUE, .record = record_of(6)},
            {.record = record_of(6)},
            {.flags = QUO_REPLY_VALUE, .record = BYTES("no record")}};
        if (i < WRONG_TYPE)
            answer_with_reply(TAKE(SECOND, QUERY), &replies[i]);
        if (i == WRONG_TYPE)
            ANSWER(TAKE(SECOND, QUERY), pong, 0);
        pass_us(i == SILENT ? QUO_EXCHANGE_TIMEOUT_MS * MS : 0);
        assert_true(STAT(&h, mends_failed) == 1 && STAT(&h, exchanges_mended) == 1);
    }
}

TEST(a_newer_entry_in_any_answer_is_adopted_and_ends_the_comparison)
{
    enum { TO_TREE, TO_STORE, TO_QUERY, ANSWERS };
    for (int i = 0; i < ANSWERS; i++, reset_node()) {
        const struct quo_slice newer = entry_bytes(entry_of(2, SELF, SECOND, THIRD));
        start_with_record();
        if (i == TO_TREE) {
            ANSWER(TAKE(SECOND, TREE), tree_hashes, .status = QUO_WRONG_EPOCH, .entry = newer);
        } else {
            play_difference(SECOND, i == TO_STORE ? 4 : 6);
            ANSWER(i == TO_STORE ? TAKE(SECOND, STORE) : TAKE(SECOND, QUERY), reply,
                   .status = QUO_WRONG_EPOCH, .entry = newer);
        }
        assert_true(STAT(&h, exchanges_given_up) == 1 && STAT(&h, mends_failed) == 0);
        assert_true(quo_slice_equal(answer_to(query(&h, "k"))->reply.entry, newer));
    }
}

TEST(a_comparison_that_is_given_up_is_repeated_after_a_pause)
{
    start_node();
    meet_peer(THIRD);
    const struct scripted_frame *asked = TAKE(THIRD, TREE);
    meet_peer(SECOND);
    set_link(THIRD, false);
    assert_int_equal(STAT(&h, exchanges_given_up), 1);
    ANSWER(asked, tree_hashes, .hashes = zero_bytes(8));
    step_off_beat();
    ANSWER(TAKE(SECOND, TREE), tree_hashes, .status = QUO_BUSY, .hashes = zero_bytes(8));
    ANSWER(TAKE_AFTER(QUO_EXCHANGE_RETRY_US, SECOND, TREE), tree_hashes, .hashes = zero_bytes(16));
    script.is_mesh_full = true;
    pass_us(QUO_EXCHANGE_RETRY_US);
    script.is_mesh_full = false;
    asked = TAKE_AFTER(QUO_EXCHANGE_RETRY_US, SECOND, TREE);
    raise_epoch();
    pass_us(0);
    ANSWER(asked, tree_hashes, .hashes = zero_bytes(8));
    /* A new entry brings the regular turn forward. */
    asked = TAKE_AFTER(1000 * MS, SECOND, TREE);
    quo_trees_invalidate(h.server, OURS);
    ANSWER(asked, tree_hashes, .hashes = zero_bytes(8));
    pass_us(2 * QUO_EXCHANGE_RETRY_US);
    assert_int_equal(SENT(SECOND, TREE), 1);
    quo_server_drain(h.server);
    quo_exchanges_hurry(h.server, OURS, SECOND);
    assert_int_equal(SENT(SECOND, TREE), 1);
    assert_int_equal(STAT(&h, exchanges_given_up), 7);
    assert_int_equal(STAT(&h, exchanges_equal), 0);
}

TEST(a_pair_is_equal_from_the_first_look_until_it_differs_or_is_cut)
{
    start_with_record();
    const uint64_t began_us = h.mono_us;
    answer_tree(TAKE(SECOND, TREE), 1);
    answer_tree(TAKE_AFTER(200 * MS, SECOND, TREE), 0);
    assert_int_equal(TAKE(SECOND, EQUAL)->equal.since_us, began_us);
    assert_int_equal(STAT(&h, exchange_requests), 5); /* SUMS, MISSED, two TREEs and EQUAL */
    const struct quo_pairs_sum sum = quo_pairs_sum(h.server);
    assert_true(sum.pairs == 2 && sum.differing == 1 && sum.unequal_us == 200 * MS);
    assert_int_equal(quo_server_count_partitions_behind(h.server), 0);
    assert_true(quo_sums_may_skip_comparison(h.server, OURS, 0));
    quo_exchanges_hurry(h.server, OURS, SECOND);
    play_difference(SECOND, 5);
    play_difference(SECOND, 5);
    assert_int_equal(SENT(SECOND, TREE), 0);
    assert_int_equal(quo_server_differing(h.server), 2);
    assert_false(quo_sums_may_skip_comparison(h.server, OURS, 0));
    TELL(equal, ROUTED, .replica = SECOND, .since_us = h.mono_us - 1);
    assert_int_equal(quo_server_differing(h.server), 1);
    for (int is_up = 0; is_up < 2; is_up++) {
        set_link(SECOND, is_up);
        assert_int_equal(quo_server_differing(h.server), 2);
    }
    assert_false(quo_sums_may_skip_comparison(h.server, OURS, 0));
}

TEST(freshness_counts_only_plausible_reports_from_holders_of_the_namespace)
{
    static const struct {
        uint8_t n, rs;
        uint64_t fresh_us;
    } rows[] = {{3, 1, 1000000}, {3, 2, 200}, {3, 3, 100}, {2, 2, 100}, {1, 1, 0}};
    h.entry = entry_of(1, SECOND, SELF, THIRD);
    start_node();
    TELL(equal, ROUTED, .replica = SELF, .since_us = 1);
    TELL(equal, ROUTED, .replica = STRANGER, .since_us = 1);
    TELL(equal, ROUTED, .replica = SECOND, .since_us = h.mono_us + 1);
    TELL(equal, .partition = OURS, .entry = entry_bytes(entry_of(1, SELF, SECOND, THIRD)),
         .replica = THIRD, .since_us = 1);
    assert_int_equal(equal_us(SELF) + equal_us(STRANGER) + equal_us(SECOND) + equal_us(THIRD), 0);
    TELL(equal, ROUTED, .replica = SECOND, .since_us = 100);
    TELL(equal, ROUTED, .replica = THIRD, .since_us = 200);
    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        const struct quo_namespace ns = {.id = NS_LWW, .n = rows[i].n, .rs = rows[i].rs};
        assert_int_equal(quo_pairs_fresh_us(h.server, OURS, &ns), rows[i].fresh_us);
        assert_int_equal(quo_pairs_fresh_us(h.server, 0, &ns), 0);
    }
    raise_epoch();
    TELL(equal, ROUTED, .replica = SECOND, .since_us = 300);
    assert_int_equal(ASK(fresh, ROUTED, .ns = NS_LWW)->freshness.status, QUO_BUSY);
    assert_int_equal(equal_us(SECOND), 0);
    assert_false(quo_sums_may_skip_comparison(h.server, OURS, 0));
}

TEST(sums_cover_only_shared_partitions_that_can_be_compared)
{
    const uint64_t others = ~(UINT64_C(1) << OURS), every_us = QUO_EXCHANGE_EVERY_MS * MS / 4;
    start_node();
    step_off_beat();
    const struct quo_slice sums = ASK(sums, .replica = SECOND)->summed.sums;
    assert_true(
        quo_slice_equal(ASK(sums, .replica = STRANGER)->summed.sums, zero_bytes(QUO_SUMS_SIZE)));
    meet_peer(SECOND);
    ANSWER(TAKE(SECOND, SUMS), summed, .now_us = 1, .known = UINT64_MAX,
           .sums = quo_slice(sums.data, sums.len - 1));
    ANSWER(TAKE_AFTER(every_us, SECOND, SUMS), summed, .now_us = 1, .known = 0, .sums = sums);
    /* One shared partition is not worth asking for often. */
    pass_us(2 * every_us);
    assert_int_equal(SENT(SECOND, SUMS), 0);
    assert_int_equal(SENT(SECOND, ALIKE), 0);
    assert_int_equal(SENT(THIRD, SUMS), 0);
    const uint64_t entries = quo_entry_add_to_digest(0, OURS, &h.entry), now_us = h.mono_us;
    TELL(alike, .replica = SELF, .entries = entries, .equal = UINT64_MAX, .since_us = now_us);
    TELL(alike, .replica = THIRD, .entries = entries, .equal = UINT64_MAX, .since_us = now_us);
    TELL(alike, .replica = THIRD, .entries = entries, .equal = UINT64_MAX, .since_us = now_us + 1);
    quo_trees_invalidate(h.server, OURS);
    TELL(alike, .replica = THIRD, .entries = entries, .equal = UINT64_MAX, .since_us = 1);
    assert_true(equal_us(THIRD) == now_us && equal_us(SELF) == 0);
    assert_int_equal(quo_exchanges_equal_us(h.server, 0, THIRD), 0);
    assert_int_equal(ASK(sums, .replica = SECOND)->summed.known, others);
    pass_us(10 * MS);
    raise_epoch();
    assert_int_equal(ASK(sums, .replica = SECOND)->summed.known, others);
}

static bool is_node(struct quo_transport *transport, uint64_t peer)
{
    (void)transport;
    return peer != CALLER;
}

TEST(repair_rests_to_measure_the_latency_of_clients_but_not_of_nodes)
{
    script.options.is_node = is_node;
    start_node();
    for (script.caller = CALLER + 1; script.caller >= CALLER; script.caller--) {
        ASK(store, ROUTED, .ns = NS_LWW, .kind = QUO_KIND_LWW, .flags = QUO_STORE_SYNC,
            .key = BYTES("k"), .record = record_of(100 - script.caller));
        quo_exchanges_spend(h.server, 100000);
        pass_us(QUO_PACE_PERIOD_US);
        assert_int_equal(quo_exchanges_may_work(h.server), script.caller != CALLER);
    }
    set_link(SECOND, true);
    TAKE_AFTER(QUO_PACE_PERIOD_US, SECOND, MISSED);
}
