/* These tests check how a node restores the keys of a hole from what the other replicas list. */
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

/* SECOND lists version 6 of the key, and THIRD an older one. */
static void list_after(uint64_t us, struct quo_slice key)
{
    ANSWER(TAKE_AFTER(us, SECOND, LEAF), leaf_keys, .upto = key, .keys = listing_of(key, 6));
    ANSWER(TAKE(THIRD, LEAF), leaf_keys, .keys = listing_of(key, 5));
}

TEST(a_page_is_repeated_until_the_newest_listed_record_is_stored)
{
    const struct quo_slice k = key_of(NS_LWW, "k");
    const struct quo_msg_reply useless[] = {
        {.status = QUO_BUSY, .flags = QUO_REPLY_VALUE, .record = record_of(6)},
        {.record = record_of(6)},
        {.flags = QUO_REPLY_VALUE, .record = record_of(5)}};
    start_node();
    step_off_beat();
    lose_keys(key_of(NS_LWW, "a"), BYTES("\0\11"));
    write_raw(QUO_FAMILY_DATA, key_of(NS_LWW, "only here"), record_of(2));
    write_raw(QUO_FAMILY_DATA, key_of(9, "of no namespace"), record_of(2));
    list_after(QUO_HEAL_AFTER_MS * MS, k);
    assert_false(quo_trees_are_ready(h.server, OURS));
    ANSWER(TAKE(SECOND, QUERY), pong, 0);
    for (size_t i = 0; i < QUO_COUNT(useless); i++) {
        list_after(QUO_HEAL_PAUSE_US, k);
        answer_with_reply(TAKE(SECOND, QUERY), &useless[i]);
    }
    FAULTS(.commit_in = 1, .commit_status = QUO_DISK_FULL);
    for (int i = 0; i < 2; i++) {
        list_after(QUO_HEAL_PAUSE_US, k);
        ANSWER(TAKE(SECOND, QUERY), reply, .flags = QUO_REPLY_VALUE, .record = record_of(6));
    }
    assert_int_equal(answer_to(query(&h, "k"))->reply.version.hlc, HLC(6));
    /* Lists from before a change of the entry do not count. */
    raise_epoch();
    for (uint64_t i = 0; i < 2; i++) {
        assert_int_equal(answer_to(query(&h, "only here"))->reply.status, QUO_CORRUPT);
        ANSWER(TAKE_AFTER(i * QUO_HEAL_PAUSE_US, SECOND, LEAF), leaf_keys, .status = QUO_OK);
        ANSWER(TAKE(THIRD, LEAF), leaf_keys, .status = QUO_OK);
    }
    assert_int_equal(answer_to(query(&h, "only here"))->reply.version.hlc, HLC(2));
    assert_true(STAT(&h, healed) == 1 && STAT(&h, holes) == 1 && STAT(&h, holes_healed) == 1);
}

TEST(only_holders_of_the_damaged_namespace_count)
{
    const struct quo_slice k = key_of(NS_LWW, "k");
    h.map->namespaces[1].n = 2;
    h.entry = entry_of(1, SELF, THIRD, SECOND);
    start_node();
    lose_keys(k, key_of(NS_LWW, "z"));
    ANSWER(TAKE_AFTER(QUO_HEAL_AFTER_MS * MS, THIRD, LEAF), leaf_keys, .status = QUO_BUSY);
    ANSWER(TAKE(SECOND, LEAF), leaf_keys, .status = QUO_OK);
    list_after(QUO_HEAL_PAUSE_US, k);
    ANSWER(TAKE(THIRD, QUERY), reply, .flags = QUO_REPLY_VALUE, .record = record_of(5));
    ANSWER(TAKE(SECOND, LEAF), leaf_keys, .status = QUO_BUSY);
    ANSWER(TAKE(THIRD, LEAF), leaf_keys, .status = QUO_OK);
    assert_int_equal(STAT(&h, holes_healed), 1);
}

/* Keys begin with be16 partition | be32 namespace. Namespace 2 has only one replica. */
TEST(a_hole_is_healable_if_others_hold_all_its_namespaces)
{
    const struct {
        struct quo_slice lo, hi;
        bool is_healable;
    } rows[] = {{BYTES("\0\3"), BYTES("\0\3\0\0\0\2"), true},
                {BYTES("\0\3"), BYTES("\0\3\0\0\0\2k"), false},
                {BYTES("\0\3\0\0\0\3"), BYTES("\0\3\0\0\0\4"), true},
                {BYTES("\0\3\0\0\0\2k"), BYTES("\0\3\0\0\0\4"), false},
                {BYTES("\0\2"), BYTES("\0\2\0\0\0\2"), false},
                {BYTES("\0\4"), BYTES("\377"), false}};
    for (size_t i = 0; i < QUO_COUNT(rows); i++, reset_node()) {
        h.map->namespaces[3] = quo_namespace_resized(&h.map->namespaces[3], 1);
        start_node();
        lose_keys(rows[i].lo, rows[i].hi);
        lose_keys(BYTES("\0\0"), BYTES("\0\1"));
        assert_int_equal(quo_holes_has_healable(h.server), rows[i].is_healable);
        assert_int_equal(quo_trees_are_ready(h.server, OURS), rows[i].lo.data[1] != OURS);
    }
}

TEST(emptying_a_partition_ends_its_healing)
{
    start_node();
    lose_keys(key_of(NS_LWW, "a"), key_of(NS_LWW, "z"));
    list_after(QUO_HEAL_AFTER_MS * MS, key_of(NS_LWW, "k"));
    lose_keys(BYTES("\0\0"), BYTES("\0\1"));
    quo_holes_forget_partition(h.server, OURS);
    assert_false(quo_holes_has_any_in_partition(h.server, 2));
    ANSWER(TAKE(SECOND, QUERY), reply, .flags = QUO_REPLY_VALUE, .record = record_of(6));
    assert_true(STAT(&h, healed) == 0 && STAT(&h, holes_healed) == 1);
}

TEST(a_key_that_keeps_its_record_refuses_ballots_from_before_the_damage)
{
    start_node();
    lose_keys(key_of(NS_CAS, "a"), key_of(NS_CAS, "z"));
    write_raw(QUO_FAMILY_DATA, key_of(NS_CAS, "k"), record_of(2));
    ANSWER(TAKE_AFTER(QUO_HEAL_AFTER_MS * MS, SECOND, LEAF), leaf_keys, .status = QUO_OK);
    ANSWER(TAKE(THIRD, LEAF), leaf_keys, .status = QUO_OK);
    assert_int_equal(answer_to(acc(&h, "k", 3))->reply.status, QUO_NACK);
}
