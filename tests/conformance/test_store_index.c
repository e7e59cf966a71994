/* The key index and the family of large records: what they save, how an earlier release's store
 * gets them, and how they recover from damage. */

/* With this, the C library defines a pread that clashes with the one below. */
#undef _FORTIFY_SOURCE
#include "tests/conformance/modelled_store.h"

#include <sys/statvfs.h>
#include <sys/syscall.h>

#include "quorate/testpoints.h"
#include "storage-node/engine/unindexed.h"

#define MIB (UINT64_C(1) << 20)
#define BLOCK UINT64_C(4096)

static _Atomic uint64_t bytes_read, disk_free, disk_looks;
static atomic_bool holds_steps, is_step_waiting, holds_pins, is_pin_held;

ssize_t pread(int fd, void *bytes, size_t len, off_t offset)
{
    char thread[16] = "";

    pthread_getname_np(pthread_self(), thread, sizeof thread);
    if (strncmp(thread, "rocksdb:", 8) != 0) /* Compactions do not count. */
        bytes_read += len;
    return syscall(SYS_pread64, fd, bytes, len, offset);
}

int fstatvfs(int fd, struct statvfs *ret)
{
    *ret = (struct statvfs){.f_frsize = 1, .f_bavail = disk_free, .f_blocks = MIB * MIB};
    disk_looks++;
    return fd >= 0 ? 0 : -1;
}

/* No power fails here, and syncs would take most of the time. */
int fsync(int fd)
{
    return fd >= 0 ? 0 : -1;
}

int fdatasync(int fd)
{
    return fsync(fd);
}

void rocksdb_pinnableslice_destroy(rocksdb_pinnableslice_t *pinned)
{
    for (; holds_pins; pause_ms(1))
        is_pin_held = true;
    ((void (*)(rocksdb_pinnableslice_t *))(uintptr_t)dlsym(RTLD_NEXT, __func__))(pinned);
}

/* A store that is closing makes this call just before it waits for the reindexer. */
void rocksdb_disable_manual_compaction(rocksdb_t *db)
{
    holds_pins = false;
    ((void (*)(rocksdb_t *))(uintptr_t)dlsym(RTLD_NEXT, __func__))(db);
}

/* Every tenth record is large. */
static int setup(void **state)
{
    (void)state;
    scratch_make(&folder);
    disk_free = MIB * MIB;
    for (uint32_t i = 0; i < KEYS; i++)
        model[i] = STATE(1, i % 10 == 0 ? LARGE : PLAIN);
    write_model_as_earlier_release();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    holds_steps = false;
    if (engine != NULL)
        close_store();
    scratch_remove(&folder);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static struct quo_store_figures read_figures(void)
{
    struct quo_store_figures figures;

    quo_store_rocksdb_get_metrics(engine, &figures);
    return figures;
}

static void migrate_store(void)
{
    open_store(10);
    TURN_UNTIL(is_indexed() && read_figures().outdated_bytes < MIB / 4);
    close_store();
    open_bare();
    for (size_t i = 0; i < QUO_COUNT(quo_database_record_families); i++)
        rocksdb_compact_range_cf(bare.db, bare.families[quo_database_record_families[i]], NULL, 0,
                                 NULL, 0);
    quo_database_free(&bare);
}

static void write_keys(uint32_t from, uint32_t to, uint32_t state)
{
    struct quo_batch *batch = engine->ops->batch_new(engine);

    for (uint32_t i = from; i < to; i++) {
        add_write(batch, i, state);
        model[i] = state;
    }
    commit_and_free(batch);
}

static struct query live_names(uint32_t from, uint32_t to)
{
    return (struct query){.from = from,
                          .to = to,
                          .count_max = 100,
                          .value_max = QUO_RECORD_OVERHEAD_MAX,
                          .passed_max = 100000};
}

static uint64_t cold_listing_bytes(struct query query, bool may_use_index)
{
    open_store(0);
    bytes_read = 0;
    expect_listing(query, may_use_index);
    const uint64_t bytes = bytes_read;
    close_store();
    return bytes;
}

static void expect_whole_and_tidy(void)
{
    TURN_UNTIL((heal_holes(), is_indexed()));
    assert_true(compare_all_records());
    close_store();
    expect_tidy_families();
}

TEST(a_listing_reads_neither_other_partitions_nor_large_values_nor_dead_records)
{
    migrate_store();
    assert_in_range(cold_listing_bytes(live_names(10, 11), true), 1, 4 * BLOCK);
    assert_in_range(cold_listing_bytes(live_names(10, 11), false), 20 * BLOCK, 70 * BLOCK);
    assert_in_range(cold_listing_bytes(live_names(0, KEYS_PER_NS), true), 1, 100 * BLOCK);
    open_store(0);
    write_keys(1, 200, STATE(2, EXPIRED));
    close_store();
    assert_in_range(cold_listing_bytes(live_names(0, 200), true), 1, 8 * BLOCK);
}

TEST(overwriting_a_permanent_record_writes_nothing_else)
{
    uint64_t writes[2];

    migrate_store();
    for (uint32_t i = 0; i < 2; i++) {
        open_store(0);
        write_keys(1, 10, STATE(2 + i, HELD * i));
        close_store();
        open_bare();
        writes[i] = rocksdb_get_latest_sequence_number(bare.db);
        quo_database_free(&bare);
    }
    assert_int_equal(writes[1] - writes[0], 9);
}

/* This is what an atomic batch does to a new key. */
TEST(carrying_out_an_intent_needs_a_new_entry_only_if_the_key_is_dead)
{
    static const uint32_t traits[] = {DELETED | HELD, PLAIN, DELETED | HELD, DELETED};
    uint64_t writes[QUO_COUNT(traits)];

    migrate_store();
    for (uint32_t i = 0; i < QUO_COUNT(traits); i++) {
        open_store(0);
        write_keys(1, 10, STATE(2 + i, traits[i]));
        assert_true(compare_all_records());
        close_store();
        open_bare();
        writes[i] = rocksdb_get_latest_sequence_number(bare.db);
        quo_database_free(&bare);
    }
    assert_int_equal(writes[2] - writes[0], 2 * 9);
    assert_int_equal(writes[3] - writes[2], 2 * 9);
}

static bool count_whole_record(void *count, struct quo_slice key, struct quo_slice record)
{
    expect_entry_of_model(&(struct quo_range_entry){key, record, (uint32_t)record.len}, ALL_BYTES);
    return ++*(uint32_t *)count > 0;
}

TEST(a_stopped_store_can_be_inspected_before_and_after_its_migration)
{
    for (int i = 0; i < 2; i++) {
        uint32_t count = 0;
        char why[512];
        assert_int_equal(quo_store_rocksdb_open_read_only(folder.store, &engine, why, sizeof why),
                         QUO_OK);
        assert_int_equal(engine->ops->scan(engine, QUO_FAMILY_DATA, quo_slice_of(""),
                                           quo_slice_of("\xff"), count_whole_record, &count),
                         QUO_OK);
        assert_int_equal(count, KEYS);
        close_store();
        migrate_store();
    }
}

TEST(short_ranges_and_snapshots_show_large_records_whole)
{
    uint8_t bound[16] = {0};
    const struct quo_slice key = quo_slice_copy(bound, key_of(KEYS - 10));
    struct quo_range_entry entry = {.key = key};

    migrate_store();
    open_store(0);
    struct quo_store_snapshot *snapshot = engine->ops->snapshot_new(engine);
    for (int i = 0; i < 4; i++) {
        struct quo_range range = {.is_short = i < 2,
                                  .snapshot = i < 2 ? NULL : snapshot,
                                  .lo = key,
                                  .hi = quo_slice(bound, key.len + 1),
                                  .count_max = 1,
                                  .value_max = i % 2 == 0 ? ALL_BYTES : QUO_RECORD_OVERHEAD_MAX};
        if (i == 2)
            write_keys(KEYS - 10, KEYS - 9, 0);
        model[KEYS - 10] = STATE(1, LARGE);
        assert_true(try_read_range(&range) && quo_range_next(&range, &(size_t){0}, &entry));
        expect_entry_of_model(&entry, range.value_max);
        engine->ops->range_release(engine, &range);
    }
    engine->ops->snapshot_free(engine, snapshot);
}

TEST(a_migration_waits_for_room_and_an_earlier_snapshot_never_uses_its_index)
{
    struct query query = live_names(0, KEYS_PER_NS);

    disk_free = 8 * MIB;
    disk_looks = 0;
    open_store(0);
    TURN_UNTIL(disk_looks >= 2);
    write_keys(0, 5, STATE(2, LARGE));
    expect_listing(query, true);
    assert_int_equal(read_figures().unindexed_partitions, PARTITIONS);
    query.snapshot = engine->ops->snapshot_new(engine);
    disk_free = MIB * MIB;
    TURN_UNTIL(is_indexed());
    expect_listing(query, true);
    engine->ops->snapshot_free(engine, query.snapshot);
    expect_whole_and_tidy();
}

static void hold_step(void)
{
    is_step_waiting = true;
    while (holds_steps)
        pause_ms(1);
}

TEST(a_step_of_the_migration_undoes_no_write_that_overtakes_it)
{
    before_step_is_written = hold_step;
    holds_steps = true;
    open_store(0);
    TURN_UNTIL(is_step_waiting);
    write_keys(0, KEYS_PER_NS, 0);
    write_keys(KEYS_PER_NS, 2 * KEYS_PER_NS, STATE(2, EXPIRING));
    holds_steps = false;
    expect_whole_and_tidy();
}

TEST(a_store_can_be_closed_while_the_reindexer_reads_a_record)
{
    const int directory = open(folder.store, O_RDONLY | O_DIRECTORY);

    migrate_store();
    assert_true(quo_unindexed_remove_file(directory));
    close(directory);
    holds_pins = true;
    open_store(0);
    TURN_UNTIL(is_pin_held);
    close_store();
    open_store(0);
    expect_whole_and_tidy();
}

TEST(moved_and_shrunk_records_give_their_space_back)
{
    open_store(10);
    const uint64_t before = read_figures().table_bytes;
    TURN_UNTIL(is_indexed() && read_figures().outdated_bytes < MIB / 4);
    TURN_UNTIL(read_figures().table_bytes < before + before / 8);
    /* Garbage is counted before its batch is committed, so a reclaimer that checks every 10 ms
     * could compact too early. This write therefore gets one that hardly ever checks. */
    close_store();
    open_store(PATIENCE_S * 1000);
    write_keys(0, KEYS, STATE(2, PLAIN));
    close_store();
    open_store(10);
    TURN_UNTIL(read_figures().table_bytes < before / 4);
    expect_whole_and_tidy();
}

TEST(a_listing_gets_past_many_deletion_marks_in_the_index)
{
    struct query query = live_names(0, KEYS_PER_NS);

    migrate_store();
    open_store(0);
    write_keys(20, KEYS_PER_NS - 20, 0);
    query.other_partitions = ~0xffu;
    query.count_max = 3;
    expect_listing(query, true);
}

/* Leaves 5 MB of deletion marks in the index, behind three of the keys. */
static void write_index_marks(void)
{
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    uint8_t name[40];
    unsigned seed = 1;

    open_bare();
    quo_put_u32(name, ns_of(0));
    for (uint32_t i = 0; i < 120000; i++) {
        quo_put_u32(name + 4, 20 + i % 3);
        for (size_t at = 8; at < sizeof name; at++)
            name[at] = (uint8_t)rand_r(&seed);
        quo_database_delete(&bare, batch, QUO_FAMILY_ORDER, quo_slice(name, sizeof name));
    }
    write_and_close_bare(batch);
}

static bool wants_all(const struct quo_range_filter *filter, struct quo_slice value)
{
    (void)filter, (void)value;
    return true;
}

/* Lists the first namespace, and returns how many pages have ended with a stand-in. The name of
 * the first one goes to `invented`. */
static uint32_t list_all_pages(uint8_t invented[QUO_KEY_MAX], size_t *invented_len)
{
    const struct quo_range_filter filter = {.is_wanted = wants_all, .stand_in = quo_slice_of("-")};
    uint8_t heads[PARTITIONS][QUO_STORAGE_KEY_PREFIX], lo[QUO_KEY_MAX + 1];
    struct quo_range range = {.more = true};
    struct quo_range_entry entry;
    uint32_t listed = 0, stand_ins = 0;

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        quo_put_u16(heads[i], (uint16_t)i);
        quo_put_u32(heads[i] + 2, ns_of(0));
    }
    for (size_t lo_len = 0; range.more;) {
        engine->ops->range_release(engine, &range);
        range = (struct quo_range){.lo = quo_slice(lo, lo_len),
                                   .heads = heads[0],
                                   .head_count = PARTITIONS,
                                   .head_len = QUO_STORAGE_KEY_PREFIX,
                                   .may_use_index = true,
                                   .filter = &filter,
                                   .count_max = 30,
                                   .bytes_max = ALL_BYTES,
                                   .value_max = QUO_RECORD_OVERHEAD_MAX};
        bytes_read = 0;
        assert_true(try_read_range(&range));
        assert_in_range(bytes_read, 0, 3 * MIB);
        for (size_t at = 0; quo_range_next(&range, &at, &entry); lo[lo_len++] = 0) {
            lo_len = entry.key.len - QUO_STORAGE_KEY_PREFIX;
            memcpy(lo, entry.key.data + QUO_STORAGE_KEY_PREFIX, lo_len);
            if (!quo_slice_equal(entry.value, filter.stand_in))
                assert_int_equal(expect_entry_of_model(&entry, range.value_max), listed++);
            else if (stand_ins++ == 0)
                *invented_len = quo_slice_copy(invented, quo_slice(lo, lo_len)).len;
        }
    }
    engine->ops->range_release(engine, &range);
    assert_int_equal(listed, KEYS_PER_NS);
    return stand_ins;
}

TEST(a_listing_passes_the_marks_of_the_index_in_stretches_and_misses_no_key)
{
    uint8_t first[QUO_STORAGE_KEY_MAX] = {0}, second[QUO_KEY_MAX];
    uint8_t *name = first + QUO_STORAGE_KEY_PREFIX;
    size_t first_len = 0, second_len = 0;

    migrate_store();
    write_index_marks();
    open_store(0);
    assert_in_range(list_all_pages(name, &first_len), 1, 5);
    /* No stand-in takes the name of a key that the index has. */
    struct quo_batch *batch = engine->ops->batch_new(engine);
    quo_put_u16(first, PARTITIONS);
    quo_put_u32(first + 2, ns_of(0));
    engine->ops->batch_put(engine, batch, QUO_FAMILY_DATA,
                           quo_slice(first, QUO_STORAGE_KEY_PREFIX + first_len),
                           record_of(1, model[1]));
    commit_and_free(batch);
    (void)list_all_pages(second, &second_len);
    assert_false(quo_slice_equal(quo_slice(name, first_len), quo_slice(second, second_len)));
#if defined(QUO_TESTPOINTS) && QUO_TESTPOINTS
    quo_mutant_planted = QUO_MUTANT_MARKS_SPOIL_INDEX;
    assert_int_equal(list_all_pages(second, &second_len), 0);
    quo_mutant_planted = QUO_MUTANT_NONE;
#endif
}

TEST(a_damaged_large_record_is_a_hole_of_one_key_even_if_nobody_reads_it_again)
{
    struct quo_replaced replaced;
    uint32_t lost = 0;

    migrate_store();
    damage_table(QUO_FAMILY_LARGE, 0, MIB);
    open_store(0);
    while (try_read(lost, &replaced))
        assert_true(++lost < KEYS);
    TURN_UNTIL(holes.count > 0);
    close_store();
    open_store(0);
    assert_int_equal(holes.count, 1);
    for (uint32_t i = 0; i < KEYS; i++)
        assert_int_equal(hole_has(&holes.first->hole, i), i == lost);
    expect_whole_and_tidy();
}

TEST(a_damaged_index_fails_no_listing_and_is_rebuilt)
{
    struct query query = live_names(0, KEYS_PER_NS);

    migrate_store();
    damage_table(QUO_FAMILY_ORDER, 0, 100);
    open_store(0);
    while (query.from < query.to)
        assert_true(try_list_page(&query, true));
    assert_int_equal(read_figures().damaged_blocks, 1);
    expect_whole_and_tidy();
}

TEST(large_records_that_come_back_with_a_lost_delete_are_removed)
{
    migrate_store();
    open_store(0);
    write_keys(0, KEYS - 20, STATE(2, PLAIN));
    close_store();
    damage_table(QUO_FAMILY_LARGE, 0, 10);
    open_store(10);
    write_keys(0, 20, STATE(3, LARGE));
    write_keys(0, 20, STATE(4, PLAIN));
    TURN_UNTIL((write_keys(0, 1, 0), read_figures().damaged_blocks > 0));
    TURN_UNTIL((heal_holes(), read_figures().holes == 0));
    expect_whole_and_tidy();
}

/* The batch has no entry for its key, and the damage brings the key's tombstone back. */
TEST(reindexing_waits_for_a_batch_that_relied_on_a_lost_record)
{
    struct quo_replaced replaced;

    migrate_store();
    for (uint32_t i = 0; i < 2; i++) {
        open_store(0);
        write_keys(1, 2, STATE(2 + i, i == 0 ? DELETED : PLAIN));
        close_store();
    }
    damage_table(QUO_FAMILY_DATA, 0, 10);
    open_store(0);
    struct quo_batch *batch = engine->ops->batch_new(engine);
    quo_store_note_replaced(engine, batch, (struct quo_replaced){400, .is_permanent = true});
    engine->ops->batch_put(engine, batch, QUO_FAMILY_DATA, key_of(1), record_of(1, model[1]));
    assert_false(try_read(1, &replaced));
    disk_looks = 0;
    TURN_UNTIL(disk_looks >= 4 || is_indexed());
    assert_false(is_indexed());
    commit_and_free(batch);
    expect_whole_and_tidy();
}

TEST(a_comparison_finds_a_missing_entry_and_has_the_index_rebuilt)
{
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();

    migrate_store();
    open_bare();
    quo_database_delete(&bare, batch, QUO_FAMILY_ORDER, quo_slice(key_of(7).data + 2, 8));
    write_and_close_bare(batch);
    open_store(0);
    assert_false(compare_all_records());
    expect_listing(live_names(0, 10), true);
    expect_whole_and_tidy();
}
