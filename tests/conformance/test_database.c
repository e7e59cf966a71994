/* The node's settings reach RocksDB, as do the options that avoid its known faults. */
#include "tests/conformance/bare_database.h"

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
