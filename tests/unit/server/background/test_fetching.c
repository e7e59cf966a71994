/* These tests check how a node fetches what it has missed, and what it does when a replica fails to
 * deliver. */
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

/* Returns the items of a page that names `count` keys without their records. */
static struct quo_slice items_of(uint32_t count, uint32_t size)
{
    enum { NAME_LEN = 8, KEY_LEN = QUO_STORAGE_KEY_PREFIX + NAME_LEN };
    const size_t len = QUO_MISSED_ITEM_OVERHEAD + KEY_LEN;
    uint8_t *items = take_bytes(count * len);
    for (uint32_t i = 0; i < count; i++) {
        quo_put_u16(items + i * len, KEY_LEN);
        quo_slice_copy(items + i * len + 2, key_of(NS_LWW, name_of(i, NAME_LEN)));
        quo_put_u32(items + i * len + 2 + KEY_LEN, size);
    }
    return quo_slice(items, count * len);
}

/* In our partition THIRD is asked first. */
static const struct scripted_frame *first_question(void)
{
    start_node();
    answer_to(put_synced(&h, "k", 1));
    set_link(SECOND, true);
    set_link(THIRD, true);
    return TAKE(THIRD, MISSED);
}

TEST(each_replica_is_asked_page_by_page_before_any_comparison)
{
    const struct quo_slice k = key_of(NS_LWW, "k");
    ANSWER(first_question(), missing, .more = 1, .wait_ms = 7, .upto = k);
    const struct scripted_frame *asked = TAKE_AFTER(7 * MS, THIRD, MISSED);
    assert_true(quo_slice_equal(asked->missed.after, k));
    assert_int_equal(quo_get_u32(asked->missed.leaves.data + 4 * (size_t)quo_tree_leaf(k)),
                     (uint32_t)asked->missed.root);
    assert_int_equal(ASK(tree, ROUTED, .replicas = 3)->tree_hashes.status, QUO_BUSY);
    ANSWER(asked, missing, .wait_ms = 7, .upto = k,
           .items = items_of(3, QUO_MISSED_WINDOW_BYTES / 2));
    assert_int_equal(SENT(THIRD, QUERY), 2);
    ANSWER(TAKE(THIRD, QUERY), reply, .record = record_of(1));
    ANSWER(TAKE(THIRD, QUERY), reply, .record = BYTES("no record"));
    ANSWER(TAKE(THIRD, QUERY), reply, .record = record_of(1));
    assert_true(STAT(&h, mends_pulled) == 2 && STAT(&h, differences) == 2);
    asked = TAKE(SECOND, MISSED);
    assert_int_equal(asked->missed.leaves.len + asked->missed.after.len, 0);
    ANSWER(asked, missing, .status = QUO_OK);
    assert_int_equal(SENT(THIRD, MISSED), 0);
    assert_int_equal(SENT(THIRD, TREE), 1);
    /* After being cut off, the node fetches again. */
    set_link(SECOND, false);
    set_link(THIRD, false);
    pass_us(0);
    set_link(SECOND, true);
    TAKE(SECOND, MISSED);
}

TEST(a_replica_that_fails_is_left_for_the_next)
{
    enum { CUT, FOREIGN_KEY, BAD_CURSOR, UNSENT, REFUSES, SILENT, DOWN, NO_ROOM, FAILURES };
    for (int failure = 0; failure < FAILURES; failure++, reset_node()) {
        const struct scripted_frame *asked = first_question();
        h.partition = failure == FOREIGN_KEY ? 0 : OURS;
        struct quo_slice items = items_of(2, QUO_RECORD_MAX);
        items.len -= failure == CUT;
        script.is_mesh_full = failure == UNSENT;
        ANSWER(asked, missing, .more = 1, .upto = zero_bytes(failure == BAD_CURSOR),
               .items = items);
        if (failure >= REFUSES)
            asked = TAKE(THIRD, QUERY);
        FAULTS(.commit_in = failure == NO_ROOM, .commit_status = QUO_DISK_FULL);
        if (failure == REFUSES || failure == NO_ROOM)
            ANSWER(asked, reply, .status = failure == REFUSES ? QUO_BUSY : QUO_OK,
                   .record = record_of(1));
        if (failure == DOWN)
            set_link(THIRD, false);
        if (failure == UNSENT)
            assert_false(quo_missed_is_fetch_pending(h.server, OURS));
        else
            TAKE_AFTER(failure == SILENT ? QUO_EXCHANGE_TIMEOUT_MS * MS : 0, SECOND, MISSED);
        assert_int_equal(SENT(THIRD, QUERY), 0);
        ANSWER(asked, reply, .record = record_of(1));
        assert_int_equal(STAT(&h, mends_pulled), 0);
    }
}

TEST(a_new_entry_lost_trees_or_a_stop_end_the_fetch)
{
    enum { NEW_ENTRY, LOST_TREES, STOP, CAUSES };
    for (int cause = 0; cause < CAUSES; cause++, reset_node()) {
        ANSWER(first_question(), missing, .items = items_of(QUO_MISSED_WINDOW, 1));
        /* The window opens only when records have proved to be small. */
        const size_t at_first = SENT(THIRD, QUERY);
        for (int i = 0; i < 3; i++)
            ANSWER(TAKE(THIRD, QUERY), reply, .record = record_of(1));
        assert_true(SENT(THIRD, QUERY) > at_first);
        if (cause == NEW_ENTRY)
            raise_epoch();
        else if (cause == LOST_TREES)
            quo_trees_invalidate_on_failure(h.server, OURS);
        else
            quo_server_drain(h.server);
        ANSWER(TAKE(THIRD, QUERY), reply, .record = record_of(1));
        assert_false(quo_missed_is_fetch_pending(h.server, OURS));
        assert_int_equal(STAT(&h, mends_pulled), 3);
        assert_int_equal(SENT(SECOND, MISSED), 0);
    }
}

TEST(fetching_waits_for_the_trees_and_keeps_the_rate)
{
    script.options.mend_rate = 10000;
    start_node();
    quo_trees_invalidate_on_failure(h.server, OURS);
    set_link(THIRD, true);
    const struct scripted_frame *asked = TAKE_AFTER(QUO_REBUILD_RETRY_US, THIRD, MISSED);
    ANSWER(asked, missing, .more = 1, .items = items_of(1, 1));
    assert_int_equal(SENT(THIRD, QUERY), 0);
    pass_us(50 * MS);
    ANSWER(TAKE(THIRD, QUERY), reply, .record = zero_bytes(10000));
    pass_us(900 * MS);
    assert_int_equal(SENT(THIRD, MISSED), 0);
    pass_us(200 * MS);
    TAKE(THIRD, MISSED);
}
