/* A node deletes a partition's old data completely, whatever interrupts it [J1, J4]. */
#include "storage-node/background/internal.h"
#include "tests/unit/server/moves.h"

static struct cluster c;
static struct node *const comer = &c.nodes[COMER];

/* The last node gets `count` keys, and then leaves the partition. */
static void leave_keys(uint32_t count)
{
    cluster_prepare(&c, 1);
    c.options.leave_keep_us = SECOND_US;
    moves_set_normal(&c, STRANGER);
    cluster_open(&c);
    for (uint32_t i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "%u", (unsigned)i);
        client_store(&c, COMER, MOVED, NS_LWW, quo_slice_of(key), 1, quo_slice_of("v"));
    }
    cluster_run(&c, 2 * SECOND_US);
    moves_set_normal(&c, THIRD);
    moves_tell_all(&c);
}

TEST(later_maps_do_not_postpone_it_and_pages_are_deleted_with_pauses)
{
    leave_keys(QUO_EMPTYING_ENTRIES_MAX + 1);
    const uint64_t due_us = c.mono_us - 10000 + SECOND_US; /* Telling the nodes took 10 ms. */
    moves_set_normal(&c, THIRD);
    moves_tell_all(&c);
    cluster_run(&c, due_us + QUO_EMPTYING_PAUSE_US / 2 - c.mono_us);
    assert_int_equal(contents_of(comer).records, 1);
    cluster_run(&c, SECOND_US);
    assert_int_equal(contents_of(comer).records, 0);
    assert_int_equal(NODE_STAT(&c, COMER, io_errors), 0);
    cluster_stop(&c);
}

TEST(a_new_replica_serves_only_when_it_is_empty_whichever_read_or_commit_fails)
{
    /* One of the first four commits fails, then one of the first four reads in two ways. */
    for (uint64_t i = 0; i < 12; i++) {
        leave_keys(2);
        struct quo_store_faults *faults = quo_store_memory_faults(comer->store);
        *(i < 4 ? &faults->commit_in : &faults->load_in) = 1 + i % 4;
        faults->commit_status = QUO_DISK_FULL;
        faults->load_status = i < 8 ? QUO_IO_ERROR : QUO_CORRUPT;
        moves_publish(&c, QUO_ENTRY_JOINT);
        moves_tell_all(&c);
        assert_true(moves_reach(&c, QUO_MOVING_FILLING));
        assert_int_equal(contents_of(comer).records, 0);
        if (i == 4)
            assert_int_equal(NODE_STAT(&c, COMER, io_errors), 1);
        /* What it stores from now on is no leftover, even after a restart. */
        *faults = (struct quo_store_faults){0};
        cluster_run(&c, 2 * SECOND_US);
        client_put(&c, COMER, MOVED, NS_LWW, "new", 2, quo_slice_of("v"));
        cluster_run(&c, 10000);
        node_close(comer);
        node_open(comer);
        cluster_run(&c, SECOND_US);
        assert_int_equal(contents_of(comer).records, 1);
        cluster_stop(&c);
    }
}
