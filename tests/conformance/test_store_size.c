/* What shows only in a large store, on small data with small caches: a read costs the same at every
 * size, no range holds a reader, and space comes back. Everything is counted, nothing is timed. */
#include "tests/conformance/engine_fixture.h"

#include <dirent.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "quorate/collection.h"
#include "quorate/limits.h"
#include "tests/conformance/old_tables.h"

#define PARTITIONS 64u
#define KEY 10u /* be16 partition | be64 number */
#define VALUE_MAX 1000u
#define MIB (1u << 20)

/* Not static, since the C library declares pread as an inline function of everybody. */
_Atomic uint64_t bytes_read;

/* Stands before the C library's for RocksDB too. */
ssize_t pread(int fd, void *bytes, size_t len, off_t offset)
{
    atomic_fetch_add(&bytes_read, len);
    return syscall(SYS_pread64, fd, bytes, len, offset);
}

static struct {
    struct scratch scratch;
    struct pump pump;
    struct quo_engine_options options;
    struct quo_store *store;
    enum quo_family family;
    enum quo_collection collection;
    uint32_t value_len;
    uint8_t unused_bits; /* of each byte of a value */
    uint8_t heads[PARTITIONS][2];
} w;

static int setup(void **state)
{
    (void)state;
    memset(&w, 0, sizeof w);
    scratch_make(&w.scratch);
    pump_init(&w.pump);
    w.options = (struct quo_engine_options){.path = w.scratch.store,
                                            .mailbox = &w.pump.mailbox,
                                            .block_cache_bytes = MIB,
                                            .write_buffer_bytes = MIB,
                                            .reader_threads = 1};
    w.value_len = VALUE_MAX;
    for (uint16_t i = 0; i < PARTITIONS; i++)
        quo_put_u16(w.heads[i], i);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    writes_old_tables = false;
    if (w.store != NULL)
        w.store->ops->close(w.store);
    scratch_remove(&w.scratch);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* With the options as they are now. What was in memory is in a table afterwards. */
static void open_anew(void)
{
    char why[512];

    if (w.store != NULL)
        w.store->ops->close(w.store);
    w.store = NULL;
    if (quo_store_rocksdb_open(&w.options, &w.store, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
}

static struct quo_store_figures read_figures(void)
{
    struct quo_store_figures figures;

    quo_store_rocksdb_get_metrics(w.store, &figures);
    return figures;
}

#define WAIT_UNTIL(condition)                                                                      \
    for (int looks = 0; !(condition); looks++) {                                                   \
        assert_in_range(looks, 0, 5 * PATIENCE_S * 100);                                           \
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);                                  \
    }

static struct quo_slice key_of(uint32_t number, uint8_t out[KEY])
{
    quo_put_u16(out, (uint16_t)(number % PARTITIONS));
    quo_put_u64(out + 2, number);
    out[2] = (uint8_t)w.collection;
    return quo_slice(out, KEY);
}

/* Values that LZ4 cannot compress. */
static struct quo_slice value_of(uint32_t number, uint8_t out[VALUE_MAX])
{
    uint32_t random = number * 2654435761u + 1;

    for (size_t i = 0; i < w.value_len; i++) {
        random = random * 1664525 + 1013904223;
        out[i] = (uint8_t)(random >> (24 + w.unused_bits));
    }
    out[0] = 0; /* A value that looks like a record would get an entry in the key index. */
    return quo_slice(out, w.value_len);
}

enum change { PUT, DELETE, SHRINK /* to a tombstone, as the server deletes */ };

static void change_records(enum change change, uint32_t from, uint32_t to)
{
    const struct quo_store_ops *ops = w.store->ops;
    struct quo_batch *batch = ops->batch_new(w.store);
    uint8_t bytes[KEY], value[VALUE_MAX];

    for (uint32_t number = from; number < to; number++) {
        const struct quo_slice key = key_of(number, bytes);
        if (change == DELETE)
            ops->batch_delete(w.store, batch, w.family, key);
        else
            ops->batch_put(w.store, batch, w.family, key,
                           change == PUT ? value_of(number, value) : quo_slice_of("gone"));
        if (change != PUT && w.family == QUO_FAMILY_DATA)
            quo_store_outdate(w.store, key, w.value_len);
        if (number % 200 == 199 || number + 1 == to) {
            assert_int_equal(commit_wait(&w.pump, w.store, batch, false), QUO_OK);
            ops->batch_clear(w.store, batch);
        }
    }
    ops->batch_free(w.store, batch);
}

static void expect_record(uint32_t number)
{
    uint8_t key[KEY], value[VALUE_MAX];

    expect_read(&w.pump, w.store, w.family, key_of(number, key), value_of(number, value));
}

/* Reads of keys */

/* What one costs, of keys below `count` that are far from each other. */
static uint64_t bytes_of_a_read(uint32_t count)
{
    enum { READS = 300 };

    expect_record(0); /* which opens the table */
    const uint64_t before = atomic_load(&bytes_read);
    for (uint32_t i = 0; i < READS; i++)
        expect_record(i * 2654435761u % count);
    return (atomic_load(&bytes_read) - before) / READS;
}

/* Index and filter are larger than the cache, as they are of tens of millions of keys. */
TEST(a_read_loads_three_blocks_also_of_what_an_earlier_release_wrote)
{
    enum { RECORDS = 60000, GOAL = 3 * 4500 };

    w.value_len = 100;
    w.options.write_buffer_bytes = 64 * MIB;
    w.options.block_cache_bytes = 32768;
    writes_old_tables = true;
    open_anew();
    change_records(PUT, 0, RECORDS);
    open_anew();
    assert_int_equal(read_figures().old_tables, 1);

    writes_old_tables = false;
    w.options.reclaim_every_ms = 10;
    open_anew();
    WAIT_UNTIL(read_figures().old_tables == 0);
    assert_in_range(bytes_of_a_read(RECORDS), 4000, GOAL);
    open_anew();
    assert_int_equal(read_figures().old_tables, 0);
    assert_in_range(bytes_of_a_read(RECORDS), 4000, GOAL);
}

static void expect_in_snapshot(struct quo_store_snapshot *snapshot, uint32_t number, bool exists)
{
    uint8_t key[KEY + 1] = {0}, value[VALUE_MAX];
    bool is_done = false;
    struct quo_range range = {.load = {.done = load_done, .context = &is_done},
                              .snapshot = snapshot,
                              .lo = key_of(number, key),
                              .hi = quo_slice(key, KEY + 1),
                              .count_max = 1,
                              .value_max = VALUE_MAX};
    struct quo_range_entry entry = {0};
    size_t at = 0;

    w.store->ops->range(w.store, &range);
    while (!is_done)
        pump_one(&w.pump);
    assert_int_equal(range.load.status, QUO_OK);
    assert_int_equal(quo_range_next(&range, &at, &entry), exists);
    assert_true(!exists || quo_slice_equal(entry.value, value_of(number, value)));
    w.store->ops->range_release(w.store, &range);
}

TEST(a_key_of_a_snapshot_is_read_from_one_table_of_several)
{
    enum { TABLES = 3, EACH = 2000, READS = 300 };

    w.options.write_buffer_bytes = 64 * MIB;
    open_anew();
    for (uint32_t i = 0; i < TABLES; i++) {
        change_records(PUT, i * EACH, (i + 1) * EACH);
        open_anew();
    }
    struct quo_store_snapshot *snapshot = w.store->ops->snapshot_new(w.store);
    change_records(DELETE, 0, EACH);
    change_records(PUT, TABLES * EACH, TABLES * EACH + 1);
    expect_in_snapshot(snapshot, TABLES * EACH, false);
    const uint64_t before = atomic_load(&bytes_read);
    for (uint32_t i = 0; i < READS; i++)
        expect_in_snapshot(snapshot, i * 2654435761u % (TABLES * EACH), true);
    assert_in_range((atomic_load(&bytes_read) - before) / READS, 1000, 7000);
    w.store->ops->snapshot_free(w.store, snapshot);
}

static void count_done(struct quo_load *load)
{
    ++*(uint32_t *)load->context;
    w.store->ops->release(w.store, &load->value);
}

TEST(loads_of_one_turn_come_back_together)
{
    enum { LOADS = 20 };
    struct quo_load loads[LOADS];
    uint8_t keys[LOADS][KEY];
    uint32_t done = 0;

    w.options.has_turns = true;
    w.options.reader_threads = 4;
    open_anew();
    change_records(PUT, 0, LOADS);
    for (uint32_t i = 0; i < LOADS; i++) {
        loads[i] =
            (struct quo_load){.key = key_of(i, keys[i]), .done = count_done, .context = &done};
        w.store->ops->load(w.store, &loads[i]);
    }
    quo_store_end_turn(w.store);
    pump_one(&w.pump);
    assert_int_equal(done, LOADS);
}

/* Ranges */

/* Reads the first `count` partitions in one turn, as short ranges, and expects `records` in each.
 * Returns how often the loop was woken. */
static uint32_t read_short_ranges(uint32_t count, uint32_t records)
{
    struct quo_range ranges[PARTITIONS];
    uint32_t done = 0, wakes = 0;

    for (uint32_t i = count; i-- > 0;) {
        ranges[i] = (struct quo_range){.load = {.done = count_done, .context = &done},
                                       .is_short = true,
                                       .lo = quo_slice(w.heads[i], 2),
                                       .hi = quo_slice(w.heads[i + 1], 2),
                                       .count_max = records,
                                       .bytes_max = MIB};
        w.store->ops->range(w.store, &ranges[i]);
    }
    quo_store_end_turn(w.store);
    while (done < count) {
        pump_one(&w.pump);
        wakes++;
    }
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(ranges[i].load.status, QUO_OK);
        assert_int_equal(ranges[i].count, records);
        assert_false(ranges[i].more);
        w.store->ops->range_release(w.store, &ranges[i]);
    }
    return wakes;
}

TEST(short_ranges_come_back_together_and_show_the_latest_commit)
{
    w.options.has_turns = true;
    w.options.reader_threads = 4;
    open_anew();
    change_records(PUT, 0, PARTITIONS);
    assert_int_equal(read_short_ranges(20, 1), 1);
    change_records(PUT, PARTITIONS, 2 * PARTITIONS);
    read_short_ranges(20, 2);
}

TEST(a_short_range_among_many_deletion_marks_is_read_on_its_own)
{
    w.options.has_turns = true;
    w.options.write_buffer_bytes = 16 * MIB;
    open_anew();
    change_records(PUT, 0, PARTITIONS);
    change_records(DELETE, PARTITIONS, 300 * PARTITIONS);
    change_records(PUT, 300 * PARTITIONS, 301 * PARTITIONS);
    assert_true(read_short_ranges(3, 2) > 1);
}

/* A range over all partitions, whose filter can keep the reader waiting at the first entry. */
struct listing {
    struct quo_range range;
    struct quo_range_filter filter;
    struct quo_slice known; /* If set, this key is looked up, and the runs begin at `lo`. */
    struct quo_slice lo;
    sem_t reached, released;
    bool waits, wants, is_done;
    uint32_t looks;
};

static bool look_at(const struct quo_range_filter *filter, struct quo_slice value)
{
    struct listing *listing = QUO_CONTAINER_OF(filter, struct listing, filter);

    (void)value;
    if (listing->looks++ == 0 && listing->waits) {
        sem_post(&listing->reached);
        sem_wait(&listing->released);
    }
    return listing->wants;
}

static void start_listing(struct listing *listing, uint32_t count_max)
{
    sem_init(&listing->reached, 0, 0);
    sem_init(&listing->released, 0, 0);
    listing->filter = (struct quo_range_filter){.is_wanted = look_at,
                                                .passed_max = UINT32_MAX,
                                                .keys = &listing->known,
                                                .key_count = listing->known.len > 0};
    listing->range = (struct quo_range){
        .load = {.done = load_done, .context = &listing->is_done},
        .lo = listing->lo,
        .heads = w.heads[0],
        .head_count = PARTITIONS,
        .head_len = 2,
        .filter = &listing->filter,
        .count_max = count_max,
        .bytes_max = UINT32_MAX,
    };
    w.store->ops->range(w.store, &listing->range);
    if (listing->waits)
        sem_wait(&listing->reached);
}

static enum quo_status finish_listing(struct listing *listing)
{
    sem_post(&listing->released);
    while (!listing->is_done)
        pump_one(&w.pump);
    w.store->ops->range_release(w.store, &listing->range);
    return listing->range.load.status;
}

static enum quo_status list_once(void)
{
    struct listing listing = {.wants = true};

    start_listing(&listing, 100);
    return finish_listing(&listing);
}

TEST(a_key_is_read_while_a_range_holds_every_reader)
{
    struct listing listing = {.waits = true};
    struct quo_pinned pinned = {0};
    uint8_t key[KEY];

    open_anew();
    change_records(PUT, 0, 1);
    start_listing(&listing, 1);
    assert_int_equal(load_wait(&w.pump, w.store, w.family, key_of(0, key), &pinned), QUO_OK);
    w.store->ops->release(w.store, &pinned);
    assert_int_equal(finish_listing(&listing), QUO_OK);
}

TEST(an_abandoned_range_stops)
{
    struct listing running = {.waits = true}, waiting = {0};

    w.value_len = 1;
    open_anew();
    change_records(PUT, 0, 10 * PARTITIONS);
    start_listing(&running, 1);
    start_listing(&waiting, 1);
    running.range.is_abandoned = waiting.range.is_abandoned = true;
    assert_int_equal(finish_listing(&running), QUO_BUSY);
    assert_int_equal(finish_listing(&waiting), QUO_BUSY);
    assert_int_equal(running.looks, 10);
    assert_int_equal(waiting.looks, 0);
    assert_int_equal(read_figures().ranges_stopped, 2);
}

TEST(a_long_range_gives_way_only_when_another_waits)
{
    enum { RECORDS = 6400, BUDGET = 1000 };
    struct listing first = {.waits = true}, second = {0};

    w.value_len = 1;
    w.options.range_steps_max = BUDGET;
    open_anew();
    change_records(PUT, 0, RECORDS);
    start_listing(&first, 1);
    start_listing(&second, 1);
    assert_int_equal(finish_listing(&first), QUO_BUSY);
    assert_in_range(first.looks, BUDGET - PARTITIONS, BUDGET + RECORDS / PARTITIONS);
    assert_int_equal(finish_listing(&second), QUO_OK);
    assert_int_equal(second.looks, RECORDS);
}

TEST(a_page_looks_at_few_entries_that_it_does_not_show)
{
    enum { PAGE = 640 };
    struct listing listing = {.wants = true};

    w.value_len = 1;
    open_anew();
    change_records(PUT, 0, 20 * PAGE);
    start_listing(&listing, PAGE);
    assert_int_equal(finish_listing(&listing), QUO_OK);
    assert_in_range(listing.looks, PAGE, 3 * PAGE / 2);
}

/* The budget applies because a second listing waits, and it is too small for a seek in each run. */
TEST(a_page_that_lookups_have_filled_stops_at_the_first_run_with_more)
{
    uint8_t known[KEY], next[KEY];
    struct listing page = {.waits = true, .wants = true}, second = {.wants = true};

    w.value_len = 1;
    w.options.range_steps_max = PARTITIONS / 8;
    open_anew();
    change_records(PUT, 0, 2 * PARTITIONS);
    page.known = key_of(0, known);
    page.lo = quo_slice(key_of(1, next).data + 2, KEY - 2);
    start_listing(&page, 1);
    start_listing(&second, 1);
    const enum quo_status status = finish_listing(&page);
    assert_int_equal(finish_listing(&second), QUO_OK);
    assert_int_equal(status, QUO_OK);
    assert_int_equal(page.looks, 1);
    assert_true(page.range.more);
}

/* Leaves a table of deletion marks. */
static void delete_many(uint32_t count)
{
    w.value_len = 1;
    w.options.write_buffer_bytes = 16 * MIB;
    w.options.block_cache_bytes = 1;
    open_anew();
    change_records(DELETE, 0, count);
    open_anew();
}

TEST(a_listing_passes_each_deletion_mark_once)
{
    delete_many(1000 * PARTITIONS);
    const uint64_t before = atomic_load(&bytes_read);
    assert_int_equal(list_once(), QUO_OK);
    assert_in_range(atomic_load(&bytes_read) - before, 1, 4 * read_figures().table_bytes);
}

/* Reads a page of the keys from `lo` on, and moves that past it. Returns whether more follow. The
 * numbers of real keys go to `numbers`. */
static bool read_page(uint8_t *lo, size_t *lo_len, uint64_t *numbers, size_t *count)
{
    struct listing listing = {.wants = true};
    struct quo_range *range = &listing.range;
    struct quo_range_entry entry;

    listing.filter =
        (struct quo_range_filter){.is_wanted = look_at, .stand_in = quo_slice_of("stand-in")};
    *range = (struct quo_range){
        .load = {.done = load_done, .context = &listing.is_done},
        .lo = quo_slice(lo, *lo_len),
        .heads = w.heads[0],
        .head_count = PARTITIONS,
        .head_len = 2,
        .filter = &listing.filter,
        .count_max = 20,
        .bytes_max = UINT32_MAX,
        .value_max = VALUE_MAX, /* More would take a snapshot, whose end has the marks compacted. */
    };
    w.store->ops->range(w.store, range);
    while (!listing.is_done)
        pump_one(&w.pump);
    assert_int_equal(range->load.status, QUO_OK);
    for (size_t at = 0; quo_range_next(range, &at, &entry);) {
        if (quo_slice_equal(entry.value, listing.filter.stand_in))
            assert_true(at == range->len && range->more);
        else
            numbers[(*count)++] = quo_get_u64(entry.key.data + entry.key.len - 8);
        *lo_len = quo_slice_copy(lo, quo_slice(entry.key.data + 2, entry.key.len - 2)).len;
        lo[(*lo_len)++] = 0;
    }
    const bool more = range->more;
    w.store->ops->range_release(w.store, range);
    return more;
}

TEST(a_page_ends_among_many_marks_and_misses_no_key)
{
    enum { MARKS = 6000 * PARTITIONS, RUN = 30 };
    static const uint32_t runs[] = {0, MARKS / 2 + 7, MARKS - RUN};
    uint64_t numbers[QUO_COUNT(runs) * RUN + 20];
    uint8_t lo[QUO_KEY_MAX + 1];
    size_t lo_len = 0, count = 0, pages = 1;

    delete_many(MARKS);
    for (size_t i = 0; i < QUO_COUNT(runs); i++)
        change_records(PUT, runs[i], runs[i] + RUN);
    for (; read_page(lo, &lo_len, numbers, &count); pages++)
        assert_true(pages < 40 && count <= QUO_COUNT(runs) * RUN);
    assert_int_equal(count, QUO_COUNT(runs) * RUN);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(numbers[i], runs[i / RUN] + i % RUN);
    /* Five would hold the keys. */
    assert_true(pages > 5);
}

/* No key can be made up between keys that are as long as any, and differ only at their ends. */
TEST(marks_of_the_longest_keys_are_passed_all_the_same)
{
    enum { MARKS = 3000 };
    uint8_t key[2 + QUO_KEY_MAX] = {0}, lo[QUO_KEY_MAX + 1] = {0};
    size_t lo_len = 0, count = 0;
    uint64_t numbers[20];

    open_anew();
    struct quo_batch *batch = w.store->ops->batch_new(w.store);
    for (uint32_t i = 0; i < MARKS; i++) {
        w.store->ops->batch_delete(w.store, batch, w.family, quo_slice(key, sizeof key));
        quo_put_u64(key + sizeof key - 8, i + 1);
    }
    w.store->ops->batch_put(w.store, batch, w.family, quo_slice(key, sizeof key),
                            quo_slice_of("v"));
    assert_int_equal(commit_wait(&w.pump, w.store, batch, false), QUO_OK);
    w.store->ops->batch_free(w.store, batch);
    assert_false(read_page(lo, &lo_len, numbers, &count));
    assert_int_equal(count, 1);
    assert_int_equal(numbers[0], MARKS);
}

TEST(too_many_marks_in_a_row_stop_a_range_and_are_removed)
{
    delete_many(100 * PARTITIONS);
    w.options.range_steps_max = 10;
    w.options.reclaim_every_ms = 10;
    open_anew();
    assert_int_equal(list_once(), QUO_BUSY);
    WAIT_UNTIL(list_once() == QUO_OK);
}

/* Space */

/* Of tables and write-ahead logs. */
static uint64_t bytes_on_disk(void)
{
    DIR *directory = opendir(w.scratch.store);
    uint64_t sum = 0;
    struct stat file;

    assert_non_null(directory);
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        if ((strstr(entry->d_name, ".sst") != NULL || strstr(entry->d_name, ".log") != NULL) &&
            fstatat(dirfd(directory), entry->d_name, &file, 0) == 0)
            sum += (uint64_t)file.st_size;
    closedir(directory);
    return sum;
}

enum { FILLED = 10000 }; /* records, which make several spans */

static void fill_store(uint32_t reclaim_every_ms)
{
    w.options.reclaim_every_ms = reclaim_every_ms;
    open_anew();
    change_records(PUT, 0, FILLED);
    assert_true(bytes_on_disk() >= FILLED * VALUE_MAX);
}

static void expect_space_back(enum change change, uint32_t count)
{
    change_records(change, 0, count);
    WAIT_UNTIL(bytes_on_disk() < (FILLED - count + count / 10) * (VALUE_MAX + 40));
    for (uint32_t number = count; number < FILLED; number += 97)
        expect_record(number);
}

TEST(deleted_records_give_their_space_back)
{
    fill_store(10);
    expect_space_back(DELETE, FILLED);
}

TEST(so_do_a_sixth_of_them_under_tombstones)
{
    fill_store(10);
    expect_space_back(SHRINK, FILLED / 6);
}

TEST(so_do_the_notes_of_a_bank_that_has_gone_quiet)
{
    w.collection = QUO_COLLECTION_NOTES;
    fill_store(10);
    expect_space_back(DELETE, FILLED);
}

TEST(so_do_delivered_hints)
{
    w.family = QUO_FAMILY_HINTS;
    fill_store(10);
    expect_space_back(DELETE, FILLED);
}

TEST(what_is_compacted_shrinks_if_space_is_to_be_saved)
{
    w.unused_bits = 2;
    w.options.saves_space = true;
    w.options.reclaim_every_ms = 10;
    open_anew();
    change_records(PUT, 0, FILLED);
    change_records(DELETE, 0, FILLED / 2);
    WAIT_UNTIL(bytes_on_disk() < FILLED / 2 * VALUE_MAX * 9 / 10);
    expect_record(FILLED - 1);
}

TEST(the_rest_of_a_wave_of_deletions_comes_back_too)
{
    enum { FIRST = FILLED / 6, REST = 100 };
    uint8_t key[KEY];

    fill_store(3600000);
    change_records(DELETE, 0, FIRST);
    w.options.reclaim_every_ms = 10;
    open_anew();
    WAIT_UNTIL(read_figures().outdated_bytes == 0);
    WAIT_UNTIL(bytes_on_disk() < (FILLED - FIRST) * (VALUE_MAX + 40));
    const uint64_t before = bytes_on_disk();
    /* The rest is in one partition, and is noted in one call, so that no pass can split it. */
    w.value_len = 0;
    for (uint32_t i = 0; i < REST; i++) {
        const uint32_t number = (FIRST / PARTITIONS + 1 + i) * PARTITIONS;
        change_records(DELETE, number, number + 1);
    }
    quo_store_outdate(w.store, key_of(0, key), REST * VALUE_MAX);
    WAIT_UNTIL(read_figures().outdated_bytes == 0);
    WAIT_UNTIL(bytes_on_disk() < before - REST * VALUE_MAX * 9 / 10);
}

TEST(what_is_deleted_is_remembered_over_a_restart)
{
    fill_store(3600000);
    change_records(SHRINK, 0, FILLED);
    assert_int_equal(read_figures().outdated_bytes, FILLED * VALUE_MAX);
    w.options.reclaim_every_ms = 10;
    open_anew();
    WAIT_UNTIL(read_figures().outdated_bytes == 0);
    assert_in_range(bytes_on_disk(), 1, FILLED * VALUE_MAX / 10);
}
