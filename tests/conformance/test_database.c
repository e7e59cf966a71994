/* The node's settings reach RocksDB, as do the options that avoid its known faults. Tables are
 * opened before requests need them. */
#include "tests/conformance/bare_database.h"

#include <errno.h>
#include <glob.h>
#include <sys/syscall.h>

#include "storage-node/engine/range.h"
#include "storage-node/engine/rocksdb/preload_rocksdb.h"
#include "storage-node/engine/rocksdb/scan_rocksdb.h"
#include "storage-node/engine/rocksdb/state_rocksdb.h"

TEST(rocksdb_is_held_to_the_memory_files_and_threads_that_were_set)
{
    for (uint32_t n = 0; n < 3; n++) {
        database = (struct quo_database){0};
        wanted = (struct quo_engine_options){.block_cache_bytes = MIB,
                                             .write_buffer_bytes = 4 * MIB,
                                             .open_tables_max = 30 * n,
                                             .compaction_threads = n};
        assert_int_equal(quo_database_build_options(&database, &wanted, why, sizeof why), QUO_OK);
        rocksdb_options_t *data = database.family_options[QUO_FAMILY_DATA];
        assert_int_equal(rocksdb_options_get_db_write_buffer_size(data), 4 * MIB);
        assert_int_equal(rocksdb_options_get_write_buffer_size(data), 2 * MIB);
        assert_int_equal(rocksdb_options_get_max_total_wal_size(data), 8 * MIB);
        assert_int_equal(rocksdb_options_get_max_open_files(data),
                         n > 0 ? 30 * n : QUO_ENGINE_OPEN_TABLES);
        assert_int_equal(rocksdb_options_get_max_background_compactions(data), QUO_MAX(n, 1u));
        /* Parallel flushes can reorder updates, and logging to a full disk can abort. */
        assert_int_equal(rocksdb_options_get_max_background_flushes(data), 1);
        assert_int_equal(rocksdb_options_get_stats_dump_period_sec(data), 0);
        quo_database_clear_block_cache(&database);
        assert_int_equal(rocksdb_cache_get_capacity(database.cache), MIB);
        quo_database_free(&database);
    }
}

static bool lacks_sync_ranges;

int sync_file_range(int fd, off64_t at, off64_t len, unsigned flags)
{
    errno = ENOSYS;
    return lacks_sync_ranges ? -1 : (int)syscall(SYS_sync_file_range, fd, at, len, flags);
}

TEST(tables_wait_for_each_piece_only_where_that_needs_no_sync)
{
    for (int lacks = 1; lacks >= 0; lacks--) {
        char pattern[sizeof folder.root + 16], options[1 << 16] = "";
        glob_t found;

        lacks_sync_ranges = lacks;
        database_setup();
        snprintf(pattern, sizeof pattern, "%s/OPTIONS-*", folder.root);
        assert_int_equal(glob(pattern, 0, NULL, &found), 0);
        const int fd = open(found.gl_pathv[0], O_RDONLY | O_CLOEXEC);
        assert_true(read(fd, options, sizeof options - 1) > 0);
        assert_int_equal(strstr(options, "strict_bytes_per_sync=true") == NULL, lacks);
        close(fd);
        globfree(&found);
        database_teardown();
    }
}

TEST(a_table_that_a_start_leaves_closed_is_preloaded_unless_the_store_is_closing)
{
    static struct rocks_store store = {.gate = PTHREAD_RWLOCK_INITIALIZER};

    database_setup();
    write_table(QUO_FAMILY_DATA, 100, 1200);
    rocksdb_compact_range_cf(database.db, database.families[QUO_FAMILY_DATA], NULL, 0, NULL, 0);
    for (uint32_t i = 0; i < 18; i++)
        write_table(QUO_FAMILY_DATA, i, i + 1);
    quo_database_close(&database);
    quo_database_clear_block_cache(&database);
    open_database();
    const size_t before = rocksdb_cache_get_usage(database.cache);
    store.database = database;
    store.stopping = true;
    quo_preload_tables(&store);
    assert_int_equal(rocksdb_cache_get_usage(database.cache), before);
    store.stopping = false;
    quo_preload_tables(&store);
    assert_in_range(rocksdb_cache_get_usage(database.cache) - before, 10000, 100000);
    database_teardown();
}

static thread_local uint32_t files_deleted;

int unlink(const char *path)
{
    files_deleted++;
    return unlinkat(AT_FDCWD, path, 0);
}

TEST(a_scan_on_the_loop_leaves_the_tables_that_it_outlived_to_another_thread)
{
    database_setup();
    for (int is_in_memory = 0; is_in_memory <= 1; is_in_memory++) {
        struct quo_short_scans scans = {.is_in_memory = is_in_memory};
        struct quo_range range = {.lo = quo_slice("", 0), .hi = quo_slice_of("z"), .count_max = 1};

        write_table(QUO_FAMILY_DATA, 0, 3);
        write_table(QUO_FAMILY_DATA, 0, 3);
        /* A scan from memory closes itself unless its blocks are there. */
        struct quo_short_scans warming = {.is_in_memory = false};
        quo_range_begin(&range);
        assert_true(quo_short_scans_read(&warming, &database, &range));
        quo_short_scans_close(&warming);
        assert_true(quo_short_scans_read(&scans, &database, &range));
        quo_range_free(&range);
        rocksdb_compact_range_cf(database.db, database.families[QUO_FAMILY_DATA], NULL, 0, NULL, 0);
        files_deleted = 0;
        quo_short_scans_close(&scans);
        assert_int_equal(files_deleted == 0, is_in_memory);
    }
    database_teardown();
}
