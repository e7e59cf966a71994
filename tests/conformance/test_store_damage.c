/* A damaged block of a table: what is read is whole or an error, what is missing is told, and the
 * store goes on without the block. */
#include "api/shared/base/derived_keys.h"
#include "tests/conformance/engine_fixture.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/syscall.h>

#include "storage-node/engine/rocksdb/table_block.h"
#include "tests/conformance/old_tables.h"

#define WRITE_BUFFER (1u << 20)
#define VALUE 1000u
#define RECORDS 12000u /* so many that a level has several tables, whose keys do not overlap */
#define TABLES_MAX 64

#define HOLES_MAX 64
#define NOWHERE (-1)

/* A byte of tables whose sector the disk does not read. Not static, since the C library declares
 * pread as an inline function of everybody. */
_Atomic off_t unreadable = NOWHERE;

/* Stands before the C library's for RocksDB too. */
ssize_t pread(int fd, void *bytes, size_t len, off_t offset)
{
    off_t bad = atomic_load(&unreadable);
    char link[32], path[512];

    if (bad != NOWHERE && bad >= offset && bad < offset + (off_t)len) {
        snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
        ssize_t path_len = readlink(link, path, sizeof(path) - 1);
        path[path_len < 0 ? 0 : path_len] = '\0';
        if (strstr(path, ".sst") != NULL) {
            errno = EIO;
            return -1;
        }
    }
    return syscall(SYS_pread64, fd, bytes, len, offset);
}

/* Whether the disk refuses to overwrite a block. RocksDB itself only appends to its files. */
static _Atomic bool is_unwritable;

ssize_t pwrite(int fd, const void *bytes, size_t len, off_t offset)
{
    if (!atomic_load(&is_unwritable))
        return syscall(SYS_pwrite64, fd, bytes, len, offset);
    errno = EIO;
    return -1;
}

struct world {
    struct scratch scratch;
    struct pump pump;
    struct quo_store *store;
    struct quo_hole_watcher watcher;
    struct {
        uint64_t id;
        uint8_t lo[16], hi[16];
        size_t lo_len, hi_len;
    } holes[HOLES_MAX];
    uint32_t hole_count;
};

/* Values that do not compress. */
static void value_of(uint32_t number, uint8_t out[VALUE])
{
    uint32_t random = number * 2654435761u + 1;

    for (size_t i = 0; i < VALUE; i++) {
        random = random * 1664525 + 1013904223;
        out[i] = (uint8_t)(random >> 24);
    }
}

static void note_hole(struct quo_hole_watcher *watcher, uint64_t id, const struct quo_hole *hole)
{
    struct world *w = QUO_CONTAINER_OF(watcher, struct world, watcher);

    assert_in_range(w->hole_count, 0, HOLES_MAX - 1);
    assert_int_equal(hole->family, QUO_FAMILY_DATA);
    assert_in_range(hole->hi.len, 1, 16);
    w->holes[w->hole_count].id = id;
    memcpy(w->holes[w->hole_count].lo, hole->lo.data, hole->lo.len);
    memcpy(w->holes[w->hole_count].hi, hole->hi.data, hole->hi.len);
    w->holes[w->hole_count].lo_len = hole->lo.len;
    w->holes[w->hole_count++].hi_len = hole->hi.len;
}

static void open_store(struct world *w)
{
    w->store = must_open_rocksdb(&w->pump, w->scratch.store, WRITE_BUFFER);
}

static void open_and_watch(struct world *w)
{
    open_store(w);
    w->hole_count = 0;
    w->watcher.on_hole = note_hole;
    w->store->ops->watch_holes(w->store, &w->watcher);
}

static void close_store(struct world *w)
{
    w->store->ops->close(w->store);
    w->store = NULL;
}

static void write_records(struct world *w, uint32_t from, uint32_t to)
{
    struct quo_batch *batch = w->store->ops->batch_new(w->store);
    uint8_t key[4], value[VALUE];

    for (uint32_t number = from; number < to; number++) {
        quo_put_u32(key, number);
        value_of(number, value);
        w->store->ops->batch_put(w->store, batch, QUO_FAMILY_DATA, quo_slice(key, 4),
                                 quo_slice(value, VALUE));
        if (number % 100 == 99 || number + 1 == to) {
            assert_int_equal(commit_wait(&w->pump, w->store, batch, false), QUO_OK);
            w->store->ops->batch_clear(w->store, batch);
        }
    }
    w->store->ops->batch_free(w->store, batch);
}

static int setup(void **state)
{
    static struct world world;

    world = (struct world){0};
    scratch_make(&world.scratch);
    pump_init(&world.pump);
    *state = &world;
    open_store(&world);
    write_records(&world, 0, RECORDS);
    close_store(&world);
    return 0;
}

/* The tables are of an earlier release, and what is written from here on is of this one. */
static int setup_old(void **state)
{
    writes_old_tables = true;
    setup(state);
    writes_old_tables = false;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;

    atomic_store(&unreadable, NOWHERE);
    atomic_store(&is_unwritable, false);
    if (w->store != NULL)
        close_store(w);
    scratch_remove(&w->scratch);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static int is_table(const struct dirent *entry)
{
    const char *dot = strrchr(entry->d_name, '.');
    return dot != NULL && strcmp(dot, ".sst") == 0;
}

/* Returns how many there are. */
static int list_tables(const struct world *w, char names[TABLES_MAX][512])
{
    struct dirent **tables;
    int count = scandir(w->scratch.store, &tables, is_table, alphasort);

    assert_in_range(count, 3, TABLES_MAX);
    for (int i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "%s/%s", w->scratch.store, tables[i]->d_name);
        free(tables[i]);
    }
    free(tables);
    return count;
}

static void flip(const char *path, off_t at)
{
    uint8_t byte = 0;
    int fd = open(path, O_RDWR);

    assert_true(fd >= 0);
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= 0x10;
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

static enum quo_status count_in_range(struct world *w, struct quo_range range, uint32_t *ret)
{
    bool done = false;

    range.load = (struct quo_load){.family = QUO_FAMILY_DATA, .done = load_done, .context = &done};
    range.count_max = 2 * RECORDS;
    range.bytes_max = UINT32_MAX;
    range.value_max = 1;
    w->store->ops->range(w->store, &range);
    while (!done)
        pump_one(&w->pump);
    *ret = range.count;
    w->store->ops->range_release(w->store, &range);
    return range.load.status;
}

static enum quo_status count_records(struct world *w, uint32_t *ret)
{
    return count_in_range(w, (struct quo_range){.hi = quo_slice_of("\xff")}, ret);
}

#define TEST_ON_OLD_AND_NEW(test)                                                                  \
    TEST_BODY(test);                                                                               \
    TEST_CASE(#test, test, setup, teardown, NULL)                                                  \
    TEST_CASE(#test " (old tables)", test, setup_old, teardown, NULL)                              \
    TEST_BODY(test)

/* Also where the damage is in the first block of a table, which a scan enters from the one before.
 */
TEST(a_scan_is_whole_or_fails)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    uint32_t found, failed = 0;
    int count = list_tables(w, tables);

    for (int i = 0; i < count; i++) {
        flip(tables[i], 100);
        open_store(w);
        enum quo_status status = count_records(w, &found);
        if (status == QUO_OK)
            assert_int_equal(found, RECORDS);
        else
            assert_int_equal(status, QUO_CORRUPT);
        failed += status != QUO_OK;
        close_store(w);
        flip(tables[i], 100);
    }
    assert_true(failed >= 2);
}

static off_t size_of(const char *path)
{
    int fd = open(path, O_RDONLY);

    QUO_INVARIANT(fd >= 0);
    const off_t size = lseek(fd, 0, SEEK_END);
    close(fd);
    return size;
}

enum place { FIRST_BLOCK, LAST_BLOCK, INDEX };

/* A descending scan enters a table at its last block, and goes backwards through its index. */
static void expect_descending_scan_to_fail(struct world *w, enum place place)
{
    const struct quo_range range = {
        .heads = (const uint8_t *)"\0\0", .head_count = 1, .head_len = 2, .is_descending = true};
    char tables[TABLES_MAX][512];
    struct quo_table_facts facts;
    uint32_t found;

    list_tables(w, tables);
    assert_true(quo_table_read_metadata(AT_FDCWD, tables[1], &facts));
    const off_t offsets[] = {100, (off_t)facts.data_end - 100, size_of(tables[1]) - 2000};
    flip(tables[1], offsets[place]);
    flip(tables[1], offsets[place] + 1);
    open_store(w);
    assert_int_equal(count_in_range(w, range, &found), QUO_CORRUPT);
}

TEST(a_descending_scan_fails_at_the_first_block_of_a_table)
{
    expect_descending_scan_to_fail(*state, FIRST_BLOCK);
}

TEST(a_descending_scan_fails_at_the_last_block_of_a_table)
{
    expect_descending_scan_to_fail(*state, LAST_BLOCK);
}

TEST(a_descending_scan_fails_at_the_index_of_a_table)
{
    expect_descending_scan_to_fail(*state, INDEX);
}

static bool is_in(struct quo_slice key, const uint8_t *lo, size_t lo_len, const uint8_t *hi,
                  size_t hi_len)
{
    int above = memcmp(key.data, lo, QUO_MIN(key.len, lo_len));
    int below = memcmp(key.data, hi, QUO_MIN(key.len, hi_len));
    return (above > 0 || (above == 0 && key.len >= lo_len)) &&
           (below < 0 || (below == 0 && key.len < hi_len));
}

static bool is_in_hole(const struct world *w, uint32_t number)
{
    uint8_t key[4];

    quo_put_u32(key, number);
    for (uint32_t i = 0; i < w->hole_count; i++)
        if (is_in(quo_slice(key, 4), w->holes[i].lo, w->holes[i].lo_len, w->holes[i].hi,
                  w->holes[i].hi_len))
            return true;
    return false;
}

/* Returns the status of the read. What is found must be right. */
static enum quo_status read_record(struct world *w, uint32_t number)
{
    struct quo_pinned pinned = {0};
    uint8_t key[4], value[VALUE];
    enum quo_status status;

    quo_put_u32(key, number);
    value_of(number, value);
    status = read_wait(&w->pump, w->store, QUO_FAMILY_DATA, quo_slice(key, 4), &pinned);
    if (status == QUO_OK)
        assert_true(quo_slice_equal(pinned.bytes, quo_slice(value, VALUE)));
    w->store->ops->release(w->store, &pinned);
    return status;
}

/* Reads everything: what is missing is in a hole, and holes are of little else. */
static void expect_small_holes(struct world *w, uint32_t records)
{
    uint32_t missing = 0, covered = 0;

    for (uint32_t number = 0; number < records; number++) {
        enum quo_status status = read_record(w, number);
        bool is_covered = is_in_hole(w, number);
        assert_true(status == QUO_OK || (status == QUO_NOT_FOUND && is_covered));
        missing += status != QUO_OK;
        covered += is_covered;
    }
    assert_in_range(missing, 1, 10 * w->hole_count);
    assert_in_range(covered, missing, missing + 2 * w->hole_count);
}

static uint32_t first_unreadable(struct world *w)
{
    uint32_t number = 0;

    while (number < RECORDS && read_record(w, number) != QUO_CORRUPT)
        number++;
    assert_in_range(number, 0, RECORDS - 1);
    return number;
}

TEST_ON_OLD_AND_NEW(a_hole_is_told_and_the_rest_is_read)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    const off_t places[] = {100, size_of((list_tables(w, tables), tables[1])) / 2};
    uint32_t found;

    for (size_t i = 0; i < QUO_COUNT(places); i++) {
        flip(tables[1], places[i]);
        open_and_watch(w);
        assert_int_equal(w->hole_count, i);
        found = first_unreadable(w);
        assert_int_equal(w->hole_count, i + 1);
        assert_true(is_in_hole(w, found));
        expect_small_holes(w, RECORDS);
        assert_int_equal(count_records(w, &found), QUO_OK);
        assert_in_range(found, RECORDS - 10 * w->hole_count, RECORDS - 1);
        close_store(w);
    }
    open_and_watch(w);
    assert_int_equal(w->hole_count, 2);
    w->store->ops->close_hole(w->store, w->holes[0].id);
    w->store->ops->close_hole(w->store, w->holes[1].id);
    close_store(w);
    open_and_watch(w);
    assert_int_equal(w->hole_count, 0);
}

/* Changes a byte of the record's value, in whichever table has it. */
static void damage_record(struct world *w, uint32_t number)
{
    char tables[TABLES_MAX][512];
    uint8_t value[VALUE];
    int count = list_tables(w, tables), found = 0;

    value_of(number, value);
    for (int i = 0; i < count; i++) {
        const off_t size = size_of(tables[i]);
        const int fd = open(tables[i], O_RDONLY);
        uint8_t *bytes = malloc((size_t)size);
        assert_non_null(bytes);
        assert_int_equal(pread(fd, bytes, (size_t)size, 0), size);
        const uint8_t *at = memmem(bytes, (size_t)size, value, VALUE);
        if (at != NULL)
            flip(tables[i], at - bytes);
        found += at != NULL;
        free(bytes);
        close(fd);
    }
    assert_true(found > 0);
}

/* The second is where a search for the end of the first one's keys looks first. */
TEST(holes_are_told_apart)
{
    struct world *w = *state;
    uint32_t found;

    damage_record(w, 1000);
    damage_record(w, 0x2000);
    open_and_watch(w);
    assert_int_equal(read_record(w, 1000), QUO_CORRUPT);
    assert_int_equal(w->hole_count, 1);
    assert_false(is_in_hole(w, 1100));
    assert_int_equal(read_record(w, 0x2000), QUO_CORRUPT);
    assert_int_equal(w->hole_count, 2);
    expect_small_holes(w, RECORDS);
    assert_int_equal(count_records(w, &found), QUO_OK);
}

/* Writes some records again, so that they are in two tables. In both the block of one is damaged.
 */
static void damage_two_tables(struct world *w, uint32_t from, uint32_t damaged, uint32_t to)
{
    enum quo_status status = QUO_CORRUPT;
    uint32_t found;

    open_store(w);
    write_records(w, from, to);
    close_store(w);
    open_store(w); /* which writes a table of them */
    close_store(w);
    damage_record(w, damaged);
    open_and_watch(w);
    for (int i = 0; i < 4 && status == QUO_CORRUPT; i++)
        status = count_records(w, &found);
    assert_int_equal(status, QUO_OK);
    for (uint32_t number = 0; number < RECORDS; number++) {
        status = read_record(w, number);
        assert_true(status == QUO_OK || (status == QUO_NOT_FOUND && is_in_hole(w, number)));
    }
    close_store(w);
}

/* In the younger table the block begins with the record. In the older one it does not for at least
 * one of them: there a scan meets the older table first, and part of its block is hidden. */
TEST(holes_over_each_other_are_told)
{
    damage_two_tables(*state, 5000 - 48, 5000, 5000 + 2);
    damage_two_tables(*state, 5101 - 48, 5101, 5101 + 2);
}

/* In the younger table the record is alone. In the older one it is the last of its block for at
 * least one of them. */
TEST(two_blocks_may_end_with_the_same_key)
{
    for (uint32_t number = 5000; number < 5800; number += 101)
        damage_two_tables(*state, number, number, number + 1);
}

TEST(a_scan_finds_a_hole)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    uint32_t found;

    list_tables(w, tables);
    flip(tables[1], size_of(tables[1]) / 3);
    open_and_watch(w);
    assert_int_equal(count_records(w, &found), QUO_CORRUPT);
    assert_int_equal(w->hole_count, 1);
    assert_int_equal(count_records(w, &found), QUO_OK);
    expect_small_holes(w, RECORDS);
}

/* The scan fails long before it comes to the keys of that table. */
TEST(a_scan_finds_a_hole_at_the_beginning_of_a_table)
{
    const uint32_t first = 1u << 20;
    struct world *w = *state;
    uint32_t found;

    open_store(w);
    write_records(w, first, first + 2);
    close_store(w);
    open_store(w); /* which writes a table of them */
    close_store(w);
    damage_record(w, first);
    open_and_watch(w);
    assert_int_equal(count_records(w, &found), QUO_CORRUPT);
    assert_true(is_in_hole(w, first) && is_in_hole(w, first + 1));
    assert_false(is_in_hole(w, RECORDS - 1));
}

/* The hole is where the block is, and not where the run began. */
TEST(a_merge_finds_a_hole)
{
    struct world *w = *state;
    bool done = false;
    struct quo_range range = {
        .load = {.family = QUO_FAMILY_DATA, .done = load_done, .context = &done},
        .heads = (const uint8_t *)"\0\0",
        .head_count = 1,
        .head_len = 2,
        .count_max = RECORDS,
        .bytes_max = UINT32_MAX,
    };

    damage_record(w, 1000);
    open_and_watch(w);
    w->store->ops->range(w->store, &range);
    while (!done)
        pump_one(&w->pump);
    assert_int_equal(range.load.status, QUO_CORRUPT);
    w->store->ops->range_release(w->store, &range);
    assert_int_equal(w->hole_count, 1);
    assert_true(is_in_hole(w, 1000));
    expect_small_holes(w, RECORDS);
}

/* Writes everything again, so that tables are compacted. */
static void write_all_again(struct world *w)
{
    const struct timespec pause = {.tv_nsec = 10000000};
    uint8_t key[4], value[VALUE];
    uint32_t busy = 0;

    for (uint32_t number = 0; number < RECORDS; number++) {
        enum quo_status status;
        quo_put_u32(key, number);
        value_of(number, value);
        while ((status = put_wait(&w->pump, w->store, QUO_FAMILY_DATA, quo_slice(key, 4),
                                  quo_slice(value, VALUE), false)) == QUO_BUSY) {
            assert_in_range(++busy, 1, 3000);
            nanosleep(&pause, NULL);
        }
        assert_int_equal(status, QUO_OK);
    }
}

/* Blocks that nobody has met yet fail one scan each. */
static void expect_all_in_the_end(struct world *w)
{
    enum quo_status status = QUO_CORRUPT;
    uint32_t found = 0;

    for (int i = 0; i <= HOLES_MAX && status == QUO_CORRUPT; i++)
        status = count_records(w, &found);
    assert_int_equal(status, QUO_OK);
    assert_int_equal(found, RECORDS);
}

TEST_ON_OLD_AND_NEW(a_compaction_over_damage_stops_no_writes)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    int count = list_tables(w, tables);

    for (int i = 0; i < count; i++)
        flip(tables[i], size_of(tables[i]) / 2);
    open_and_watch(w);
    write_all_again(w);
    expect_all_in_the_end(w);
    close_store(w);
    open_and_watch(w);
    write_all_again(w);
    expect_all_in_the_end(w);
}

static uint64_t blocks_found(struct world *w)
{
    struct quo_store_figures figures;

    quo_store_rocksdb_get_metrics(w->store, &figures);
    return figures.damaged_blocks;
}

/* The index is the last large thing in a table. */
TEST_ON_OLD_AND_NEW(a_bit_of_an_index_is_set_right)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    uint32_t found;

    list_tables(w, tables);
    flip(tables[1], size_of(tables[1]) - 2000);
    open_and_watch(w);
    (void)count_records(w, &found);
    assert_int_equal(count_records(w, &found), QUO_OK);
    assert_int_equal(found, RECORDS);
    assert_int_equal(w->hole_count, 0);
    assert_int_equal(blocks_found(w), 1);
}

/* In every table, also in the newest, whose filter is read when the store is opened. */
TEST_ON_OLD_AND_NEW(a_damaged_filter_loses_nothing)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    struct quo_table_facts facts;

    open_store(w);
    close_store(w);
    for (int i = 0, count = list_tables(w, tables); i < count; i++) {
        assert_true(quo_table_read_metadata(AT_FDCWD, tables[i], &facts));
        for (off_t at = 0; at < 4; at++)
            flip(tables[i], (off_t)facts.data_end + at);
    }
    open_and_watch(w);
    for (uint32_t number = 0; number < RECORDS; number++)
        if (read_record(w, number) != QUO_OK)
            assert_int_equal(read_record(w, number), QUO_OK);
    assert_int_equal(w->hole_count, 0);
    write_all_again(w);
}

/* Nobody else has what a node keeps of itself. */
TEST(a_bit_of_what_only_the_node_has_is_set_right)
{
    struct world *w = *state;
    uint8_t value[VALUE];
    char tables[TABLES_MAX][512];

    value_of(RECORDS, value);
    open_store(w);
    assert_int_equal(put_wait(&w->pump, w->store, QUO_FAMILY_META, quo_slice_of("epoch"),
                              quo_slice(value, VALUE), true),
                     QUO_OK);
    close_store(w);
    open_store(w); /* which writes a table of it, the newest */
    close_store(w);
    flip(tables[list_tables(w, tables) - 1], 500);
    open_store(w);
    expect_read(&w->pump, w->store, QUO_FAMILY_META, quo_slice_of("epoch"),
                quo_slice(value, VALUE));
    assert_int_equal(blocks_found(w), 1);
}

TEST(a_block_of_the_journal_is_dropped_with_the_mark_that_makes_it_valid)
{
    struct world *w = *state;
    uint8_t value[VALUE];
    char tables[TABLES_MAX][512], key[32];

    open_store(w);
    for (uint32_t i = 0; i <= 200; i++) {
        value_of(i, value);
        snprintf(key, sizeof key, QUO_JOURNAL_PREFIX "%03u", i);
        assert_int_equal(put_wait(&w->pump, w->store, QUO_FAMILY_META,
                                  quo_slice_of(i > 0 ? key : QUO_TREES_MARK),
                                  quo_slice(value, VALUE), i == 200),
                         QUO_OK);
    }
    close_store(w);
    open_store(w);
    close_store(w);
    const char *table = tables[list_tables(w, tables) - 1];
    for (off_t at = 0; at < 4; at++)
        flip(table, size_of(table) / 2 + at);
    open_and_watch(w);
    assert_int_equal(blocks_found(w), 1);
    assert_false(w->store->ops->is_unrepairable(w->store));
    assert_int_equal(w->hole_count, 0);
    expect_read(&w->pump, w->store, QUO_FAMILY_META, quo_slice_of(key), quo_slice(value, VALUE));
    expect_missing(&w->pump, w->store, QUO_FAMILY_META, quo_slice_of(QUO_TREES_MARK));
}

static void put_displaced_writes(struct world *w, uint32_t first_value)
{
    uint8_t value[VALUE];
    char key[32];

    open_store(w);
    for (uint32_t i = 0; i <= 200; i++) {
        value_of(first_value + i, value);
        snprintf(key, sizeof key, QUO_DISPLACED_PREFIX "%03u", i);
        assert_int_equal(put_wait(&w->pump, w->store, QUO_FAMILY_META, quo_slice_of(key),
                                  quo_slice(value, VALUE - (first_value == 0)), i == 200),
                         QUO_OK);
    }
    close_store(w);
    open_store(w);
    close_store(w);
}

/* The older rows are one byte shorter. */
static bool count_newer_row(void *context, struct quo_slice key, struct quo_slice value)
{
    (void)key;
    assert_int_equal(value.len, VALUE);
    ++*(uint32_t *)context;
    return true;
}

TEST(a_block_of_displaced_writes_is_dropped_and_uncovers_no_older_ones)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    uint32_t left = 0;

    put_displaced_writes(w, 0);
    put_displaced_writes(w, 1);
    const char *table = tables[list_tables(w, tables) - 1];
    for (off_t at = 0; at < 4; at++)
        flip(table, size_of(table) / 2 + at);
    open_and_watch(w);
    assert_false(w->store->ops->is_unrepairable(w->store));
    assert_int_equal(w->store->ops->scan(w->store, QUO_FAMILY_META,
                                         quo_slice_of(QUO_DISPLACED_PREFIX), quo_slice_of("e"),
                                         count_newer_row, &left),
                     QUO_OK);
    assert_in_range(left, 100, 200);
}

/* As when memory was wrong and the disk is right. */
TEST(a_sound_block_stays)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512];
    off_t place = size_of((list_tables(w, tables), tables[1])) / 2;
    uint32_t found;

    flip(tables[1], place);
    open_store(w);
    first_unreadable(w);
    flip(tables[1], place);
    w->watcher.on_hole = note_hole;
    w->store->ops->watch_holes(w->store, &w->watcher);
    assert_int_equal(w->hole_count, 1);
    close_store(w);
    open_store(w);
    assert_int_equal(count_records(w, &found), QUO_OK);
    assert_int_equal(found, RECORDS);
}

TEST(a_table_that_cannot_be_mended_is_named)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512], advice[1024];
    uint32_t found;

    list_tables(w, tables);
    for (off_t i = 0; i < 4; i++)
        flip(tables[1], size_of(tables[1]) - 2000 + i);
    open_and_watch(w);
    quo_store_rocksdb_get_advice(w->store, advice, sizeof(advice));
    assert_string_equal(advice, "");
    assert_int_equal(count_records(w, &found), QUO_CORRUPT);
    quo_store_rocksdb_get_advice(w->store, advice, sizeof(advice));
    assert_non_null(strstr(advice, tables[1]));
    assert_non_null(strstr(advice, "move store/ aside only if"));
    assert_int_equal(w->hole_count, 0);
    write_all_again(w);
}

TEST(a_block_that_could_not_be_replaced_is_tried_again_at_each_start)
{
    struct world *w = *state;
    char tables[TABLES_MAX][512], advice[1024];
    uint32_t found;

    list_tables(w, tables);
    flip(tables[1], size_of(tables[1]) / 2);
    open_store(w);
    first_unreadable(w);
    close_store(w);
    for (int start = 0; start < 2; start++) {
        atomic_store(&is_unwritable, true);
        open_store(w);
        atomic_store(&is_unwritable, false);
        quo_store_rocksdb_get_advice(w->store, advice, sizeof(advice));
        assert_non_null(strstr(advice, "cannot be taken out"));
        close_store(w);
    }
    open_and_watch(w);
    assert_int_equal(w->hole_count, 1);
    assert_int_equal(count_records(w, &found), QUO_OK);
    expect_small_holes(w, RECORDS);
}

TEST(a_disk_that_does_not_read_is_named_and_takes_writes)
{
    struct world *w = *state;
    char advice[1024];
    uint32_t found;

    open_and_watch(w);
    atomic_store(&unreadable, 100000);
    assert_int_equal(count_records(w, &found), QUO_IO_ERROR);
    quo_store_rocksdb_get_advice(w->store, advice, sizeof(advice));
    assert_non_null(strstr(advice, "the disk does not read it"));
    write_all_again(w);
}
