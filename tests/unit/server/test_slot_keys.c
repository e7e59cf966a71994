/* These tests check how long a slot keeps Idempotency-Keys, and how it moves them to notes
 * (api/protocol/collections.md). */
#include "tests/unit/server/scripted.h"

enum { MANY = QUO_RING_KEYED_WANTED + 1, NOTED = MANY - QUO_RING_KEYED_WANTED / 2 };
#define TO_COUNTER                                                                                 \
    ROUTED, .ns = NS_COUNTERS, .kind = QUO_KIND_CRDT, .key = BYTES("\0\1c"), .since = HLC(0),      \
        .by = 1

AROUND_EACH_TEST(serving_setup, scripted_teardown);

static uint64_t add_once(uint64_t key)
{
    return TELL(slot, TO_COUNTER, .opid_high = UINT64_C(1) << 63, .opid_low = key);
}

static struct quo_slot await_slot(uint64_t id)
{
    const struct quo_msg_reply *reply = await_reply(id, QUO_OK);
    struct quo_slot slot;

    assert_int_equal(reply->record_size, reply->record.len);
    assert_int_equal(quo_slot_of_record(reply->record, &slot), QUO_OK);
    return slot;
}

static void fill_slot(uint64_t keys, uint32_t peers)
{
    static const uint64_t others[] = {SECOND, THIRD, STRANGER};

    script.kept_type = QUO_MESSAGE_STORE;
    for (uint32_t peer = 0; peer < peers; peer++)
        set_link(others[peer], true);
    for (uint64_t key = 1; key < keys; key++)
        add_once(key);
    await_slot(add_once(keys));
}

/* Answers all that the peer was sent since the last call, and returns how many records that was. */
static uint32_t answer_stores(uint64_t peer, enum quo_status status)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < script.frame_count; i++) {
        if (frame_at(i)->to != peer)
            continue;
        const struct quo_msg_store store = frame_at(i)->store;
        assert_int_equal(store.flags,
                         QUO_STORE_SYNC | (store.ns == NS_COUNTERS ? QUO_STORE_WRITEBACK : 0));
        ANSWER_WITHOUT_TURN(frame_at(i), reply, .status = (uint8_t)status);
        script.frames[i].to = 0;
        count++;
    }
    run_for_ms(0);
    return count;
}

TEST(keys_leave_the_slot_after_a_quorum_has_it_and_their_notes_and_still_count_once)
{
    fill_slot(MANY - 1, 2);
    assert_int_equal(script.frame_count, 0);
    await_slot(add_once(MANY));
    assert_int_equal(answer_stores(THIRD, QUO_BUSY), 1);
    assert_int_equal(answer_stores(SECOND, QUO_SUPERSEDED), 1);
    assert_int_equal(quo_ring_count(await_slot(add_once(1)).ring), MANY);
    assert_int_equal(answer_stores(THIRD, QUO_OK), NOTED);
    assert_int_equal(answer_stores(THIRD, QUO_OK), 1);
    assert_int_equal(answer_stores(THIRD, QUO_OK), 0);
    assert_int_equal(quo_ring_count(await_slot(add_once(1)).ring), MANY - NOTED + 1);
    quo_store_memory_faults(h.store)->get_would_block = true;
    assert_int_equal(await_slot(add_once(1)).added, MANY);
    FAULTS(.get_in = 2, .get_status = QUO_IO_ERROR);
    await_reply(add_once(1), QUO_IO_ERROR);
    lose_keys(BYTES("\0\3\4"), BYTES("\0\3\5"));
    await_reply(add_once(1), QUO_CORRUPT); /* Its note may have been in the hole. */
}

TEST(a_full_slot_is_busy_only_while_notes_can_be_made)
{
    fill_slot(QUO_RING_KEYED_MAX, 0);
    await_reply(add_once(0), QUO_RING_FULL);
    set_link(SECOND, true);
    await_reply(add_once(0), QUO_BUSY);
    run_for_ms(999);
    await_reply(add_once(0), QUO_BUSY);
    run_for_ms(1000); /* The copy times out after a second, and as long a pause follows. */
    await_reply(add_once(0), QUO_RING_FULL);
    h.mono_us += 1000;
    await_reply(add_once(0), QUO_BUSY);
    await_reply(add_once(0), QUO_BUSY);
    script.is_cut[index_of(SECOND)] = true; /* The notes cannot be sent. */
    assert_int_equal(answer_stores(SECOND, QUO_OK), 2);
    await_reply(add_once(0), QUO_RING_FULL);
}

TEST(no_notes_are_made_by_a_clock_that_is_ahead)
{
    h.wall_ms += QUO_SKEW_MAX_MS + 1;
    fill_slot(MANY, 1);
    assert_int_equal(answer_stores(SECOND, QUO_OK), 1);
    assert_int_equal(script.frame_count, 1);
}

TEST(during_a_move_each_step_needs_the_old_and_the_new_quorum)
{
    h.entry = (struct quo_entry){.epoch = 2,
                                 .state = QUO_ENTRY_JOINT,
                                 .n = 3,
                                 .n_next = 3,
                                 .replicas = {SELF, SECOND, THIRD},
                                 .next = {SELF, SECOND, STRANGER}};
    fill_slot(MANY, 3);
    assert_int_equal(answer_stores(THIRD, QUO_OK), 1);
    assert_int_equal(answer_stores(STRANGER, QUO_OK), 1);
    assert_int_equal(answer_stores(STRANGER, QUO_OK), NOTED);
    assert_int_equal(answer_stores(THIRD, QUO_OK), NOTED);
    assert_int_equal(answer_stores(THIRD, QUO_OK), 1);
}

TEST(keys_age_only_up_to_the_last_time_that_all_replicas_were_equal)
{
    await_slot(add_once(1));
    run_for_ms(RETENTION_S * UINT64_C(2000));
    report_equal(SECOND);
    assert_int_equal(quo_ring_count(await_slot(add_once(2)).ring), 2);
    run_for_ms(RETENTION_S * UINT64_C(500));
    report_equal(SECOND);
    report_equal(THIRD);
    assert_int_equal(quo_ring_count(await_slot(add_once(3)).ring), 2);
}

TEST(an_addition_counts_only_within_its_period)
{
    await_reply(TELL(slot_until, TO_COUNTER, .not_after_ms = START_MS - 1), QUO_TOO_LATE);
    assert_int_equal(await_slot(TELL(slot_until, TO_COUNTER, .not_after_ms = START_MS + 1)).added,
                     1);
    assert_int_equal(await_slot(TELL(slot_until, TO_COUNTER, .only_raises = 1)).added, 1);
}
