/* These tests check when the space of deleted records and of old changes is taken back, step by
 * step. */
#include "tests/conformance/bare_database.h"

#include <sys/eventfd.h>

#include "quorate/limits.h"
#include "storage-node/engine/rocksdb/erase_rocksdb.h"
#include "storage-node/engine/rocksdb/reclaim_rocksdb.h"
#include "storage-node/engine/rocksdb/trim_rocksdb.h"

/* The milliseconds until the next step show what a step has done. */
enum { SLEEPS = -1, COMPACTS = 250, WAITS = 1000, FAILS = 12000 };
/* These lie on either side of a sixteenth of a span of 48 records. */
enum { TOO_FEW = 12200, ENOUGH = 12400, LEAST = 1024 };

static struct quo_reclaim reclaim;
static int bell;

static void start_reclaiming(void)
{
    reclaim = (struct quo_reclaim){0};
    wanted.write_buffer_bytes = UINT64_C(64) * LEAST;
    wanted.reclaim_every_ms = WAITS;
    assert_true(quo_reclaim_open(&reclaim, &wanted, &database, directory, bell));
}

static int setup(void **state)
{
    (void)state;
    database_setup();
    bell = eventfd(0, EFD_NONBLOCK);
    start_reclaiming();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_reclaim_free(&reclaim);
    close(bell);
    return database_teardown();
}

AROUND_EACH_TEST(setup, teardown);

#define EXPECT_STEPS(...)                                                                          \
    for (const int *step = (const int[]){__VA_ARGS__, 0}; *step != 0; step++)                      \
    assert_int_equal(quo_reclaim_compact_if_due(&reclaim, &database), *step)

static void delete_bytes(uint32_t partition, uint64_t bytes)
{
    quo_reclaim_count_deleted_bytes(&reclaim, QUO_FAMILY_DATA, key_of(partition), bytes);
}

static void delete_entries(enum quo_family family, int count)
{
    for (int i = 0; i < count; i++)
        quo_reclaim_count_deleted_bytes(&reclaim, family, key_of(0), 8);
}

static bool has_rung(void)
{
    return eventfd_read(bell, &(eventfd_t){0}) == 0;
}

static void expect_uncompacted(enum quo_family family, const char *count)
{
    char *tables = rocksdb_property_value_cf(database.db, database.families[family],
                                             "rocksdb.num-files-at-level0");
    assert_string_equal(tables, count);
    rocksdb_free(tables);
}

TEST(a_span_is_compacted_at_a_sixteenth_and_the_rest_once_deleting_has_ended)
{
    write_table(QUO_FAMILY_DATA, 0, 48);
    write_table(QUO_FAMILY_DATA, 48, 96);
    write_table(QUO_FAMILY_HINTS, 0, 16);
    delete_bytes(47, ENOUGH);
    delete_bytes(48, TOO_FEW - LEAST);
    EXPECT_STEPS(WAITS, COMPACTS, WAITS);
    expect_uncompacted(QUO_FAMILY_DATA, "1");
    delete_bytes(95, LEAST);
    EXPECT_STEPS(WAITS, COMPACTS, WAITS, SLEEPS);
    expect_uncompacted(QUO_FAMILY_DATA, "0");
    delete_bytes(0, TOO_FEW);
    EXPECT_STEPS(WAITS, SLEEPS);
    /* A pass that has begun goes on, however fast records are deleted. */
    delete_bytes(1, ENOUGH - TOO_FEW);
    EXPECT_STEPS(COMPACTS);
    write_table(QUO_FAMILY_DATA, 0, 1);
    delete_bytes(95, MIB);
    EXPECT_STEPS(COMPACTS);
    expect_uncompacted(QUO_FAMILY_DATA, "1");
    assert_int_equal(reclaim.total, 0);
}

#define DAY_MS UINT64_C(86400000)
#define TODAY_MS (20000 * DAY_MS)

/* Returns whether a pass was made. */
static bool erase_if_due(struct quo_erase *erase, uint64_t now_ms)
{
    const uint64_t newest = quo_reclaim_find_newest_table(&database);

    quo_erase_step(erase, &reclaim, &database, now_ms);
    for (int steps = 0; erase->begun_ms != 0; steps++) {
        assert_true(steps < 100);
        quo_reclaim_compact_if_due(&reclaim, &database);
        quo_erase_step(erase, &reclaim, &database, now_ms);
    }
    return quo_reclaim_find_newest_table(&database) > newest;
}

TEST(tables_are_rewritten_at_an_interval_that_restarts_and_wrong_clocks_do_not_stretch)
{
    const struct quo_erase started = {.every_ms = 7 * DAY_MS};
    struct quo_erase erase = started;

    write_table(QUO_FAMILY_DATA, 0, 4);
    assert_false(erase_if_due(&erase, TODAY_MS));
    erase = started;
    /* The first pass comes at a random time in the second half of the interval. */
    assert_false(erase_if_due(&erase, TODAY_MS + 7 * DAY_MS / 2 - 1));
    disk_free = 0;
    assert_false(erase_if_due(&erase, TODAY_MS + 7 * DAY_MS));
    disk_free = disk_size;
    assert_true(erase_if_due(&erase, TODAY_MS + 7 * DAY_MS));
    erase = started;
    assert_false(erase_if_due(&erase, TODAY_MS + 14 * DAY_MS - 1));
    assert_true(erase_if_due(&erase, TODAY_MS + 14 * DAY_MS));
    assert_true(erase_if_due(&erase, TODAY_MS + 1000 * DAY_MS));
    assert_true(erase_if_due(&erase, TODAY_MS + 9 * DAY_MS));
}

TEST(a_pass_goes_on_after_a_restart)
{
    const struct quo_erase started = {.every_ms = 7 * DAY_MS};
    struct quo_erase erase = started, restarted = started;

    write_table(QUO_FAMILY_DATA, 0, 4);
    assert_false(erase_if_due(&erase, TODAY_MS));
    quo_erase_step(&erase, &reclaim, &database, TODAY_MS + 7 * DAY_MS);
    write_table(QUO_FAMILY_DATA, 8, 12);
    quo_erase_step(&restarted, &reclaim, &database, TODAY_MS + 8 * DAY_MS);
    assert_int_equal(restarted.begun_ms, TODAY_MS + 7 * DAY_MS);
    assert_int_equal(restarted.last_old_table, erase.last_old_table);
    assert_true(erase_if_due(&restarted, TODAY_MS + 8 * DAY_MS));
    restarted = started;
    assert_false(erase_if_due(&restarted, TODAY_MS + 9 * DAY_MS));
}

static void add_change(uint64_t number, uint64_t ms)
{
    rocksdb_writeoptions_t *writing = rocksdb_writeoptions_create();
    uint8_t key[8], value[QUO_CHANGES_SECONDS_AT + 4] = {0};
    char *message = NULL;

    quo_put_u64(key, number);
    quo_put_u32(value + QUO_CHANGES_SECONDS_AT, (uint32_t)(ms / 1000));
    rocksdb_put_cf(database.db, writing, database.families[QUO_FAMILY_CHANGES], (const char *)key,
                   sizeof key, (const char *)value, sizeof value, &message);
    rocksdb_writeoptions_destroy(writing);
    assert_null(message);
}

static uint64_t first_change_after_step(struct quo_erase *erase, uint64_t now_ms)
{
    rocksdb_readoptions_t *reading = rocksdb_readoptions_create();
    size_t len;

    (void)erase_if_due(erase, now_ms);
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(database.db, reading, database.families[QUO_FAMILY_CHANGES]);
    rocksdb_iter_seek_to_first(at);
    assert_true(rocksdb_iter_valid(at));
    const uint64_t first = quo_get_u64((const uint8_t *)rocksdb_iter_key(at, &len));
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(reading);
    return first;
}

TEST(a_clock_that_was_far_ahead_neither_empties_the_list_of_changes_nor_keeps_it_for_good)
{
    struct quo_erase erase = {.every_ms = 7 * DAY_MS};

    add_change(1, TODAY_MS);
    add_change(2, TODAY_MS);
    assert_int_equal(first_change_after_step(&erase, TODAY_MS), 1);
    assert_int_equal(first_change_after_step(&erase, TODAY_MS + 1000 * DAY_MS), 1);
    add_change(3, TODAY_MS + 1000 * DAY_MS);
    add_change(4, TODAY_MS + 8 * DAY_MS);
    add_change(5, TODAY_MS + 8 * DAY_MS);
    add_change(6, TODAY_MS + 20 * DAY_MS);
    for (uint64_t day = 1; day < 29; day += 7)
        assert_int_equal(first_change_after_step(&erase, TODAY_MS + day * DAY_MS), 1);
    assert_int_equal(first_change_after_step(&erase, TODAY_MS + 36 * DAY_MS), 2);
    assert_int_equal(first_change_after_step(&erase, TODAY_MS + 43 * DAY_MS), 5);
}

TEST(the_bell_rings_once_when_enough_is_deleted_and_the_counts_outlive_a_restart)
{
    EXPECT_STEPS(SLEEPS);
    delete_entries(QUO_FAMILY_META, 100);
    delete_bytes(0, LEAST - 2);
    assert_false(has_rung());
    quo_reclaim_count_skipped_deletes(&reclaim, key_of(1), 1);
    assert_true(has_rung());
    delete_entries(QUO_FAMILY_HINTS, 100);
    assert_false(has_rung());
    EXPECT_STEPS(WAITS);
    /* A node that is killed keeps what its last step has saved. */
    struct quo_reclaim killed = reclaim;
    start_reclaiming();
    quo_reclaim_free(&killed);
    assert_int_equal(reclaim.total, LEAST);
    EXPECT_STEPS(WAITS, COMPACTS, WAITS, SLEEPS);
    delete_bytes(QUO_PARTITIONS_MAX - 1, 7);
    quo_reclaim_free(&reclaim);
    start_reclaiming();
    assert_int_equal(reclaim.total, 7);
    EXPECT_STEPS(SLEEPS);
}

TEST(the_counts_of_a_release_without_a_key_index_stay_with_their_partitions)
{
    uint8_t counts[5 + 49][8] = {{0}}; /* It had five families. */
    const int fd = openat(directory, "OUTDATED", O_WRONLY | O_CREAT, 0600);

    quo_put_u64(counts[5], 7);
    quo_put_u64(counts[5 + 48], ENOUGH);
    assert_int_equal(write(fd, counts, sizeof counts), sizeof counts);
    close(fd);
    write_table(QUO_FAMILY_DATA, 0, 48);
    write_table(QUO_FAMILY_DATA, 48, 96);
    for (int i = 0; i < 2; i++) {
        quo_reclaim_free(&reclaim);
        start_reclaiming();
        assert_int_equal(reclaim.total, 7 + ENOUGH);
        assert_int_equal(reclaim.accounts[QUO_FAMILY_ORDER], i);
        delete_entries(QUO_FAMILY_ORDER, 1);
    }
    EXPECT_STEPS(WAITS, COMPACTS);
    assert_int_equal(reclaim.total, 7);
}

TEST(another_family_is_compacted_at_a_quarter_of_its_entries_but_not_for_a_few)
{
    write_table(QUO_FAMILY_PROMISE, 0, 20);
    write_table(QUO_FAMILY_HINTS, 0, 80);
    delete_entries(QUO_FAMILY_PROMISE, 15);
    delete_entries(QUO_FAMILY_HINTS, 19);
    EXPECT_STEPS(SLEEPS, SLEEPS);
    delete_entries(QUO_FAMILY_HINTS, 1);
    EXPECT_STEPS(COMPACTS, WAITS, SLEEPS);
    expect_uncompacted(QUO_FAMILY_HINTS, "0");
    delete_entries(QUO_FAMILY_PROMISE, 1);
    EXPECT_STEPS(WAITS, COMPACTS, WAITS, SLEEPS);
    expect_uncompacted(QUO_FAMILY_PROMISE, "0");
    quo_reclaim_request_compaction(&reclaim, QUO_FAMILY_HINTS, key_of(0));
    assert_true(has_rung());
    EXPECT_STEPS(COMPACTS, WAITS, SLEEPS);
    assert_int_equal(reclaim.total, 0);
}

TEST(a_requested_compaction_waits_for_room_and_is_repeated_after_a_failure)
{
    write_table(QUO_FAMILY_DATA, 0, 48);
    delete_bytes(0, 24 * RECORD_BYTES);
    quo_reclaim_request_compaction(&reclaim, QUO_FAMILY_DATA, key_of(0));
    assert_int_equal(quo_reclaim_compact_if_due(&reclaim, NULL), WAITS);
    quo_database_close(&database);
    assert_int_equal(quo_database_open_read_only(&database, folder.root, why, sizeof why), QUO_OK);
    EXPECT_STEPS(FAILS);
    quo_database_close(&database);
    open_database();
    quo_reclaim_interrupt(&reclaim, &database);
    EXPECT_STEPS(WAITS);
    quo_reclaim_resume(&reclaim, &database);
    /* Only the half that stays needs room, besides what is flushed. */
    disk_free = 23 * RECORD_BYTES +
                quo_database_sum_property(&database, "rocksdb.cur-size-all-mem-tables") / 2;
    EXPECT_STEPS(WAITS);
    disk_free += 3 * RECORD_BYTES;
    EXPECT_STEPS(COMPACTS, WAITS, SLEEPS);
    expect_uncompacted(QUO_FAMILY_DATA, "0");
}

static uint64_t keys_after_trimming(struct quo_trim *trim, size_t written)
{
    quo_trim_change_list_if_due(trim, &database, directory, written);
    return quo_database_sum_property(&database, "rocksdb.live-sst-files-size") /
           (8 * RECORD_BYTES) * 8;
}

TEST(the_list_of_changes_keeps_within_its_limit_and_a_sixteenth_of_the_disk)
{
    for (uint32_t first = 0; first < 32; first += 8) {
        write_table(QUO_FAMILY_CHANGES, first, first + 8);
        rocksdb_compact_range_cf(database.db, database.families[QUO_FAMILY_CHANGES],
                                 (const char *)key_of(first).data, 8, NULL, 0);
    }
    struct quo_trim trim = {.bytes_max =
                                quo_database_sum_property(&database, "rocksdb.live-sst-files-size"),
                            .every_bytes = 100};
    write_table(QUO_FAMILY_DATA, 100, 108);
    assert_int_equal(keys_after_trimming(&trim, 1), 8 + 32);
    trim.bytes_max--;
    assert_int_equal(keys_after_trimming(&trim, 99), 8 + 32);
    assert_int_equal(keys_after_trimming(&trim, 1), 8 + 24);
    disk_size = 16 * RECORD_BYTES * 20;
    assert_int_equal(keys_after_trimming(&trim, 100), 8 + 16);
    disk_size = 1;
    assert_int_equal(keys_after_trimming(&trim, 100), 8 + 8);
}

static int count_tables(void)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(database.db);
    const int count = rocksdb_livefiles_count(files);

    rocksdb_livefiles_destroy(files);
    return count;
}

/* Moves each table out of level 0 as it is, as RocksDB does by itself after a while. */
static void write_ascending_tables(uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end; i++) {
        write_table(QUO_FAMILY_ORDER, i, i + 1);
        rocksdb_compact_range_cf(database.db, database.families[QUO_FAMILY_ORDER], NULL, 0, NULL,
                                 0);
    }
}

TEST(a_huge_write_buffer_makes_no_ordinary_table_small)
{
    const uint32_t records = MIB / RECORD_BYTES;

    reclaim.least = 160 * MIB;
    for (uint32_t i = 0; i < 8; i++) {
        write_table(QUO_FAMILY_DATA, i * records, (i + 1) * records);
        rocksdb_compact_range_cf(database.db, database.families[QUO_FAMILY_DATA], NULL, 0, NULL, 0);
    }
    EXPECT_STEPS(SLEEPS);
    assert_int_equal(count_tables(), 8);
}

TEST(small_tables_with_ascending_keys_are_merged)
{
    reclaim.least = MIB;
    write_ascending_tables(0, 7);
    EXPECT_STEPS(SLEEPS);
    assert_int_equal(count_tables(), 7);
    write_ascending_tables(7, 17);
    quo_reclaim_count_written_bytes(&reclaim, 63 * MIB);
    assert_false(has_rung());
    quo_reclaim_count_written_bytes(&reclaim, MIB);
    assert_true(has_rung());
    disk_free = 0;
    EXPECT_STEPS(WAITS);
    assert_int_equal(count_tables(), 17);
    disk_free = disk_size;
    EXPECT_STEPS(WAITS, WAITS, SLEEPS);
    assert_int_equal(count_tables(), 3);
    reclaim.least = LEAST;
    write_ascending_tables(17, 27);
    EXPECT_STEPS(SLEEPS);
}
