/* These tests check how the engine answers when RocksDB fails, falls behind or lacks room or cached
 * blocks. */
#include "tests/conformance/bare_database.h"

#include <dlfcn.h>

#include "storage-node/engine/rocksdb/full_disk_rocksdb.h"
#include "storage-node/engine/unindexed.h"

#define FULL_LOG "IO error: While appending to file: /s/7.log: " QUO_NO_SPACE
#define FULL_TABLE "IO error: While appending to file: /s/7.sst: " QUO_NO_SPACE
#define REAL(name) ((typeof(&(name)))(uintptr_t)dlsym(RTLD_NEXT, #name))

static struct pump loop;
static struct quo_store *engine;
static struct quo_batch *writes;
static const char *write_error, *open_error, *level0_tables;
static _Atomic int paused_families, failed_writes;

/* These four take the place of RocksDB's own. */
void rocksdb_write(rocksdb_t *db, const rocksdb_writeoptions_t *options,
                   rocksdb_writebatch_t *batch, char **errptr)
{
    if (write_error != NULL)
        *errptr = strdup(write_error);
    else
        REAL(rocksdb_write)(db, options, batch, errptr);
    failed_writes += *errptr != NULL;
}

rocksdb_t *rocksdb_open_column_families(const rocksdb_options_t *options, const char *name, int num,
                                        const char *const *names,
                                        const rocksdb_options_t *const *family_options,
                                        rocksdb_column_family_handle_t **handles, char **errptr)
{
    if (open_error == NULL)
        return REAL(rocksdb_open_column_families)(options, name, num, names, family_options,
                                                  handles, errptr);
    *errptr = strdup(open_error);
    return NULL;
}

char *rocksdb_property_value_cf(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                                const char *name)
{
    return level0_tables != NULL ? strdup(level0_tables)
                                 : REAL(rocksdb_property_value_cf)(db, family, name);
}

static void wake_test(struct quo_task *task)
{
    (void)task;
}

void rocksdb_set_options_cf(rocksdb_t *db, rocksdb_column_family_handle_t *handle, int count,
                            const char *const keys[], const char *const values[], char **errptr)
{
    static struct quo_task task = {.run = wake_test};
    static size_t calls;

    REAL(rocksdb_set_options_cf)(db, handle, count, keys, values, errptr);
    paused_families += *errptr == NULL && strcmp(values[0], "true") == 0 ? 1 : -1;
    if (++calls % QUO_COUNT(quo_database_record_families) == 0)
        pump_post(&loop.mailbox, &task);
}

static int setup(void **state)
{
    (void)state;
    write_error = open_error = level0_tables = NULL;
    database_setup();
    write_table(QUO_FAMILY_DATA, 0, 8);
    quo_database_close(&database);
    quo_unindexed_write_file(directory, (struct quo_unindexed){0, 0});
    pump_init(&loop);
    wanted.mailbox = &loop.mailbox;
    wanted.reader_threads = 1;
    wanted.disk_reserve_bytes = 3 * MIB;
    assert_int_equal(quo_store_rocksdb_open(&wanted, &engine, why, sizeof why), QUO_OK);
    writes = engine->ops->batch_new(engine);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    engine->ops->batch_free(engine, writes);
    engine->ops->close(engine);
    return database_teardown();
}

AROUND_EACH_TEST(setup, teardown);

static struct quo_commit put_bytes(size_t bytes)
{
    static uint8_t value[MIB];
    bool is_done = false;
    struct quo_commit commit = {.batch = writes, .done = commit_done, .context = &is_done};

    engine->ops->batch_clear(engine, writes);
    engine->ops->batch_put(engine, writes, QUO_FAMILY_DATA, key_of(9), quo_slice(value, bytes));
    engine->ops->commit(engine, &commit);
    while (!is_done)
        pump_one(&loop);
    commit.context = NULL;
    return commit;
}

static struct quo_store_figures get_figures(void)
{
    struct quo_store_figures all;

    quo_store_rocksdb_get_metrics(engine, &all);
    return all;
}

static void expect_range(struct quo_range *range, enum quo_status status)
{
    bool is_done = false;

    range->load.done = load_done;
    range->load.context = &is_done;
    range->hi = quo_slice_of("z");
    range->count_max = range->bytes_max = 1;
    engine->ops->range(engine, range);
    while (!is_done)
        pump_one(&loop);
    range->load.context = NULL;
    assert_int_equal(range->load.status, status);
    engine->ops->range_release(engine, range);
}

TEST(a_store_leaves_a_reserve_for_each_neighbour_on_its_disk)
{
    struct quo_store_space alone, shared;

    assert_true(engine->ops->space(engine, &alone));
    engine->ops->batch_free(engine, writes);
    engine->ops->close(engine);
    wanted.neighbours = 3;
    assert_int_equal(quo_store_rocksdb_open(&wanted, &engine, why, sizeof why), QUO_OK);
    writes = engine->ops->batch_new(engine);
    assert_true(engine->ops->space(engine, &shared));
    assert_true(alone.free - alone.room > wanted.disk_reserve_bytes);
    assert_int_equal(shared.free - shared.room, 4 * (alone.free - alone.room));
    assert_int_equal(shared.free - shared.spare, 4 * (alone.free - alone.spare));
}

TEST(a_write_that_may_have_been_stored_is_the_last)
{
    static const char *const unknown[] = {
        "IO error: While fdatasync: /s/7.log: " QUO_NO_SPACE,
        "IO error: While appending to file: /s/MANIFEST-7: " QUO_NO_SPACE,
        "IO error: While appending to file: /s/7.dbtmp: " QUO_NO_SPACE,
        "IO error: While appending to file: /s/7.log: Bad file descriptor",
        "Corruption: /s/7.sst is too short",
        QUO_NO_SPACE,
    };

    for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++)
        assert_int_equal(quo_classify_write_error(unknown[i]), QUO_ATTEMPT_UNKNOWN);
    assert_int_equal(quo_classify_write_error("While open a file: /s/7.log: " QUO_NO_SPACE),
                     QUO_ATTEMPT_LOG_BROKEN);
    write_error = FULL_TABLE;
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    write_error = unknown[0];
    assert_int_equal(commit_wait(&loop, engine, writes, true), QUO_IO_ERROR);
    write_error = NULL;
    assert_int_equal(put_bytes(1).status, QUO_IO_ERROR);
    assert_string_equal(quo_store_rocksdb_last_error(engine), unknown[0]);
    assert_int_equal(get_figures().commits + get_figures().syncs + get_figures().reopened, 0);
}

TEST(reopening_waits_for_pins_and_room_and_gives_up_the_snapshots)
{
    struct quo_store_snapshot *snapshots[3];
    struct quo_pinned pinned = {0};

    for (int i = 0; i < 3; i++)
        snapshots[i] = engine->ops->snapshot_new(engine);
    engine->ops->snapshot_free(engine, snapshots[1]);
    assert_int_equal(load_wait(&loop, engine, QUO_FAMILY_DATA, key_of(0), &pinned), QUO_OK);
    write_error = FULL_LOG;
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    write_error = NULL;
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    engine->ops->release(engine, &pinned);
    disk_free = 9 * MIB + get_figures().memtable_bytes - 1;
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    disk_free++;
    for (int i = 0; i < 3; i += 2) {
        assert_int_equal(put_bytes(1).status, QUO_OK);
        expect_range(&(struct quo_range){.snapshot = snapshots[i]}, QUO_GONE);
        engine->ops->snapshot_free(engine, snapshots[i]);
    }
    assert_int_equal(get_figures().reopened, 1);
    assert_int_equal(get_figures().loads, 3);
    assert_int_equal(get_figures().syncs, 0);
}

/* Each transfer's PREP pins a record until its commit has failed. */
TEST(a_broken_log_is_reopened_between_commits_but_only_once_a_second)
{
    struct quo_pinned pinned = {0};

    assert_int_equal(load_wait(&loop, engine, QUO_FAMILY_DATA, key_of(0), &pinned), QUO_OK);
    write_error = FULL_LOG;
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    write_error = NULL;
    engine->ops->end_turn(engine);
    assert_int_equal(get_figures().reopened, 0);
    engine->ops->release(engine, &pinned);
    open_error = FULL_LOG;
    engine->ops->end_turn(engine);
    open_error = NULL;
    int turns = 0;
    for (; get_figures().reopened == 0; pause_ms(1)) {
        assert_true(++turns < PATIENCE_S * 1000);
        engine->ops->end_turn(engine);
    }
    assert_true(turns > 1);
    assert_int_equal(load_wait(&loop, engine, QUO_FAMILY_DATA, key_of(0), &pinned), QUO_OK);
    assert_int_equal(put_bytes(1).status, QUO_OK);
    engine->ops->release(engine, &pinned);
}

TEST(a_store_that_could_not_be_reopened_fails_reads_and_acknowledges_no_dropped_write)
{
    /* The first round drops a put, and the second a delete. */
    for (int round = 0; round < 2; round++) {
        write_error = open_error = FULL_LOG;
        assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
        assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
        assert_int_equal(
            read_wait(&loop, engine, QUO_FAMILY_DATA, key_of(0), &(struct quo_pinned){0}),
            QUO_IO_ERROR);
        expect_range(&(struct quo_range){.load.family = QUO_FAMILY_PROMISE}, QUO_IO_ERROR);
        expect_range(&(struct quo_range){.heads = key_of(0).data, .head_count = 1, .head_len = 2},
                     QUO_IO_ERROR);
        assert_null(engine->ops->snapshot_new(engine));
        assert_int_equal(get_figures().keys, 0);
        write_error = open_error = NULL;
        engine->ops->batch_clear(engine, writes);
        engine->ops->batch_delete(engine, writes, QUO_FAMILY_DATA, key_of(0));
        assert_int_equal(round == 0 ? put_bytes(1).status
                                    : commit_wait(&loop, engine, writes, false),
                         QUO_DISK_FULL);
        assert_int_equal(put_bytes(1).status, QUO_OK);
    }
    write_error = FULL_LOG;
    open_error = "IO error: Permission denied";
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    assert_int_equal(put_bytes(1).status, QUO_IO_ERROR);
    assert_string_equal(quo_store_rocksdb_last_error(engine), open_error);
}

TEST(a_log_that_the_reindexer_has_broken_is_reopened_before_the_next_write)
{
    engine->ops->batch_free(engine, writes);
    engine->ops->close(engine);
    assert_true(quo_unindexed_remove_file(directory));
    write_error = FULL_LOG;
    failed_writes = 0;
    assert_int_equal(quo_store_rocksdb_open(&wanted, &engine, why, sizeof why), QUO_OK);
    writes = engine->ops->batch_new(engine);
    for (int ms = 0; failed_writes == 0; pause_ms(1))
        assert_true(++ms < PATIENCE_S * 1000);
    write_error = NULL;
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    assert_int_equal(put_bytes(1).status, QUO_OK);
    assert_int_equal(get_figures().reopened, 1);
    for (int ms = 0; get_figures().unindexed_partitions > 0; pause_ms(1))
        assert_true(++ms < PATIENCE_S * 1000);
}

TEST(a_backlog_is_noticed_within_a_megabyte_and_its_end_at_once)
{
    level0_tables = "14";
    assert_false(put_bytes(MIB / 2).is_behind);
    assert_true(put_bytes(MIB / 2).is_behind);
    assert_true(put_bytes(1).is_behind);
    level0_tables = "13";
    assert_false(put_bytes(1).is_behind);
    level0_tables = "14";
    assert_false(put_bytes(1).is_behind);
}

TEST(room_is_kept_for_a_compaction_and_compactions_pause_without_it)
{
    const struct quo_store_figures all = get_figures();
    struct quo_store_space space;

    assert_int_equal(all.disk_bytes, disk_size);
    assert_true(engine->ops->space(engine, &space));
    assert_int_equal(space.room, disk_free - 3 * MIB - all.table_bytes);
    assert_int_equal(space.spare, disk_free - 2 * MIB);
    assert_int_equal(space.held, all.live_bytes + all.memtable_bytes);
    for (disk_free = all.table_bytes - 1; disk_free <= all.table_bytes; disk_free++) {
        assert_true(engine->ops->space(engine, &space));
        assert_int_equal(space.room + space.spare, 0);
        pump_one(&loop);
        assert_int_equal(paused_families, disk_free < all.table_bytes ? 3 : 0);
    }
    assert_int_equal(put_bytes(1).status, QUO_DISK_FULL);
    assert_non_null(strstr(quo_store_rocksdb_last_error(engine), "kept in reserve"));
    disk_size = 0;
    assert_false(engine->ops->space(engine, &space));
}

TEST(the_loop_seldom_looks_for_records_while_most_are_on_the_disk)
{
    struct quo_pinned pinned = {0};
    int tried = 0;

    for (int i = 0; i < 500; i++)
        assert_int_equal(engine->ops->get(engine, QUO_FAMILY_DATA, key_of(4), &pinned),
                         QUO_WOULD_BLOCK);
    for (int i = 0; i < 8; i++) {
        assert_int_equal(engine->ops->get(engine, QUO_FAMILY_META, key_of(9), &pinned),
                         QUO_NOT_FOUND);
        tried += engine->ops->get(engine, QUO_FAMILY_DATA, key_of(9), &pinned) == QUO_NOT_FOUND;
    }
    assert_int_equal(tried, 1);
    for (int i = 0; i < 100; i++)
        tried += engine->ops->get(engine, QUO_FAMILY_DATA, key_of(9), &pinned) == QUO_NOT_FOUND;
    assert_in_range(tried, 50, 100);
}
