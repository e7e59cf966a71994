/* Tables take turns at a disk that writes a piece when somebody waits for it. */
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#include "quorate/testpoints.h"
#include "storage-node/table_turns.h"
#include "tests/support/test.h"

#define MIB (1 << 20)
#define AS_ROCKSDB (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE)

enum { FLUSH, COMPACTION, TABLES };

static atomic_bool has_piece_queued[TABLES];
static atomic_int calls, pile_ups, whole_files;

static int write_to_disk(int table, off64_t at, off64_t len, unsigned flags)
{
    calls++;
    whole_files += at == 0 && len == 0;
    has_piece_queued[table] = (flags & SYNC_FILE_RANGE_WRITE) != 0;
    sched_yield(); /* The other table gets its chance to come between. */
    pile_ups += has_piece_queued[FLUSH] && has_piece_queued[COMPACTION];
    if ((flags & SYNC_FILE_RANGE_WAIT_AFTER) != 0)
        has_piece_queued[table] = false;
    return 0;
}

static int fail_once(int table, off64_t at, off64_t len, unsigned flags)
{
    (void)table, (void)at, (void)len, (void)flags;
    errno = EIO;
    return calls++ == 0 ? -1 : 0;
}

static void *write_table(void *table)
{
    for (int piece = 1; piece <= 20; piece++)
        (void)quo_table_turns_hand_over(write_to_disk, *(int *)table, 0, (off64_t)piece * MIB,
                                        AS_ROCKSDB);
    return NULL;
}

/* Returns how often the disk had pieces of both. */
static int write_two_tables(bool are_turns_needed)
{
    pthread_t other;

    calls = pile_ups = whole_files = 0;
    has_piece_queued[FLUSH] = has_piece_queued[COMPACTION] = false;
    quo_table_turns_set_needed(are_turns_needed);
    assert_int_equal(pthread_create(&other, NULL, write_table, &(int){COMPACTION}), 0);
    write_table(&(int){FLUSH});
    pthread_join(other, NULL);
    return pile_ups;
}

TEST(the_disk_has_one_piece_at_a_time_and_nothing_is_left_for_the_final_sync)
{
    assert_int_equal(write_two_tables(true), 0);
    assert_int_equal(whole_files, 40);
    quo_mutant_planted = QUO_MUTANT_TABLES_PILE_UP;
    assert_int_not_equal(write_two_tables(true), 0);
    quo_mutant_planted = QUO_MUTANT_NONE;
}

/* A piece that takes its turn needs two calls. */
TEST(pieces_take_no_turns_at_a_disk_whose_time_is_mostly_latency)
{
    quo_table_turns_set_sync_time(60000000);
    write_two_tables(true);
    assert_int_equal(calls, 40);
    assert_int_equal(whole_files, 40);
    quo_table_turns_set_sync_time(1000);
    assert_int_equal(write_two_tables(true), 0);
    assert_int_equal(calls, 80);
}

TEST(no_table_waits_while_nobody_needs_the_disk)
{
    assert_int_not_equal(write_two_tables(false), 0);
    assert_int_equal(calls, 40);
}

TEST(a_call_that_writes_nothing_takes_no_turn)
{
    calls = 0;
    quo_table_turns_set_needed(true);
    assert_int_equal(quo_table_turns_hand_over(write_to_disk, FLUSH, 0, 0, 0), 0);
    assert_int_equal(calls, 1);
}

TEST(an_error_that_the_kernel_reports_once_reaches_rocksdb)
{
    calls = 0;
    quo_table_turns_set_needed(true);
    assert_int_equal(quo_table_turns_hand_over(fail_once, FLUSH, 0, MIB, AS_ROCKSDB), -1);
    assert_int_equal(errno, EIO);
}
