/* Whichever read or commit of a sweep fails, later sweeps drop exactly what has been cleared. */
#include "tests/unit/server/scripted.h"

enum { KEYS = 6 };

static void clear_up_to(uint64_t ms)
{
    send_floor(QUO_FLOOR_GATE, ms << 16);
    send_floor(QUO_FLOOR_SEAL, ms << 16);
    send_floor(QUO_FLOOR_DROP, ms << 16);
}

static void expect_left(uint64_t count)
{
    run_for_ms(UINT64_C(3) * QUO_COLLECT_EVERY_MS);
    assert_int_equal(quo_server_count_tombstones(h.server), count);
    assert_int_equal(STAT(&h, collected), KEYS - count);
    assert_false(quo_sweep_wanted(h.server, h.partition));
}

static void sweep_with_fault(bool has_index, struct quo_store_faults faults)
{
    static uint8_t key[QUO_KEY_MAX];

    serving_setup(NULL);
    struct quo_transport *mesh = h.mesh;
    if (!has_index) {
        h.mesh = NULL;
        crash_and_reopen();
    }
    /* The longest keys each fill a page of the index, and the others share one. */
    for (key[0] = 0; key[0] < KEYS; key[0]++)
        store_blind(NS_LWW, quo_slice(key, key[0] < 3 ? sizeof key : 1), 0,
                    (struct quo_record){.flags = QUO_RECORD_EXPIRES,
                                        .version = version_of(1),
                                        .ttl_ms = 10 + key[0] % 3});
    put_synced(&h, "lasting", 1);
    h.mesh = mesh;
    if (!has_index)
        crash_and_reopen();
    run_for_ms(10000);
    *quo_store_memory_faults(h.store) = faults;
    for (uint64_t i = 0; i < 3; i++) {
        clear_up_to(10 + i);
        expect_left(KEYS - 2 * (i + 1));
    }
    expect_shown(&h, "lasting", 1);
    scripted_teardown(NULL);
}

static void sweep_with_and_without_index(struct quo_store_faults faults)
{
    sweep_with_fault(false, faults);
    sweep_with_fault(true, faults);
}

TEST(a_read_fails)
{
    for (uint64_t nth = 1; nth <= 7; nth++) {
        sweep_with_and_without_index(
            (struct quo_store_faults){.load_in = nth, .load_status = QUO_IO_ERROR});
        sweep_with_and_without_index(
            (struct quo_store_faults){.load_in = nth, .load_status = QUO_CORRUPT});
    }
}

TEST(a_drop_cannot_read_its_record)
{
    for (uint64_t nth = 1; nth <= 4; nth++)
        sweep_with_and_without_index(
            (struct quo_store_faults){.get_in = nth, .get_status = QUO_IO_ERROR});
}

TEST(a_commit_fails)
{
    for (uint64_t nth = 1; nth <= 8; nth++)
        sweep_with_and_without_index(
            (struct quo_store_faults){.commit_in = nth, .commit_status = QUO_DISK_FULL});
}
