/* These tests check when a node takes deferred additions, and how it has them folded
 * (api/protocol/collections.md).
 */
#include "api/shared/rpc/deferred.h"
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(serving_setup, scripted_teardown);

static uint64_t defer_addition(uint64_t owner, uint8_t number, uint8_t flags)
{
    uint8_t key[QUO_DEFERRED_KEY_MAX];
    struct quo_opid opid = {.bytes = {0x80, [15] = number}};

    while (quo_slot_choose(quo_get_u64(opid.bytes), h.entry.replicas, 3) != owner)
        opid.bytes[7]++;
    return store_blind(
        NS_COUNTERS,
        quo_deferred_add_encode_key(quo_slice_of("c"), &opid, QUO_DEFERRED_ADDITION, key), 0,
        (struct quo_record){.flags = flags, .version = version_of(h.last_id + 1)});
}

TEST(the_owner_has_its_additions_folded_a_few_at_a_time_once_all_replicas_are_up)
{
    for (uint8_t i = 0; i <= QUO_MENDS_MAX; i++)
        defer_addition(SELF, i, 0);
    defer_addition(SECOND, 0, 0);
    h.partition++;
    defer_addition(SELF, 0, 0);
    crash_and_reopen();
    set_link(SECOND, true);
    run_for_ms(900);
    assert_int_equal(h.other_count, 0);
    set_link(THIRD, true);
    run_for_ms(1000);
    assert_int_equal(h.other_count, QUO_MENDS_MAX);
    for (size_t i = 0; i < h.other_count && i < 100; i++) {
        DELIVER(&script.requests, CALLER, h.others[i].id, mended, QUO_OK);
        run_for_ms(100);
    }
    assert_int_equal(h.other_count, QUO_MENDS_MAX + 2);
    run_for_ms(500); /* They are still there, so the next pass finds them again. */
    assert_int_equal(h.other_count, 2 * QUO_MENDS_MAX + 2);
    assert_int_equal(quo_server_count_deferring_partitions(h.server), 2);
}

TEST(a_partition_is_not_sealed_until_a_timeout_after_its_last_addition_was_folded)
{
    set_link(SECOND, true);
    set_link(THIRD, true);
    defer_addition(SECOND, 0, 0);
    quo_store_memory_faults(h.store)->load_status = QUO_IO_ERROR;
    quo_store_memory_faults(h.store)->load_in = 2; /* A pass that fails proves nothing. */
    run_for_ms(2000);
    report_equal(SECOND);
    report_equal(THIRD);
    assert_int_equal(quo_deferred_add_all_done_at_us(h.server, h.partition), UINT64_MAX);
    await_reply(send_floor(QUO_FLOOR_GATE, 1), QUO_OK);
    defer_addition(SECOND, 0, QUO_RECORD_TOMBSTONE);
    run_for_ms(QUO_TIMEOUT_MAX_MS - 1);
    await_reply(send_floor(QUO_FLOOR_READY, 0), QUO_BUSY);
    run_for_ms(2000);
    await_reply(send_floor(QUO_FLOOR_READY, 0), QUO_OK);
    defer_addition(SECOND, 1, QUO_RECORD_TOMBSTONE);
    crash_and_reopen();
    assert_int_equal(quo_server_count_deferring_partitions(h.server), 0);
}

TEST(after_a_move_none_is_taken_and_the_oldest_is_remembered)
{
    await_reply(defer_addition(SECOND, 0, 0), QUO_OK);
    h.last_id += 1 << 16; /* The next version is a millisecond newer. */
    await_reply(defer_addition(SECOND, 1, 0), QUO_OK);
    crash_and_reopen();
    assert_int_equal(quo_deferred_add_oldest_moved_ms(h.server, h.partition), UINT64_MAX);
    h.entry = entry_of(3, SELF, SECOND, STRANGER);
    await_reply(defer_addition(SECOND, 2, 0), QUO_BUSY);
    await_reply(defer_addition(SECOND, 2, QUO_RECORD_TOMBSTONE), QUO_OK);
    assert_int_equal(quo_deferred_add_oldest_moved_ms(h.server, h.partition), START_MS);
    h.entry = entry_of(1, SELF, SECOND, THIRD);
    await_reply(defer_addition(SECOND, 3, 0), QUO_WRONG_EPOCH);
}
