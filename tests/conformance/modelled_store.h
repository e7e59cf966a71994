/* A RocksDB store with records of all kinds and sizes, and a model of what it should hold. The
 * functions use it as a server does: they read before they write, and heal the holes. */
#ifndef QUORATE_TESTS_MODELLED_STORE_H
#define QUORATE_TESTS_MODELLED_STORE_H

#include "tests/conformance/engine_fixture.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>

#include "quorate/collection.h"
#include "quorate/record.h"
#include "storage-node/engine/holes.h"
#include "storage-node/engine/ordered.h"
#include "storage-node/engine/rocksdb/database_rocksdb.h"
#include "storage-node/engine/stub.h"

#ifndef PARTITIONS
#define PARTITIONS 32u
#endif

enum { KEYS_PER_NS = 400, KEYS = 3 * KEYS_PER_NS, NOW_MS = 1000000 };
enum { LARGE_VALUE = 40000, ALL_BYTES = 1 << 30 };

/* A state describes a key's record: it is 0 for none, or else a version times 16 plus these. */
enum { LARGE = 1, PLAIN = 0, DELETED = 2, EXPIRED = 4, EXPIRING = 6, FATE = 6, HELD = 8 };
#define STATE(version, traits) ((uint32_t)(version) * 16u + (uint32_t)(traits))

static struct scratch folder;
static struct pump mailbox;
static struct quo_store *engine;
static struct quo_hole_list holes; /* The block's offset is the store's id of the hole. */
static uint32_t model[KEYS];

/* The reindexer makes this call between reading a step and writing it. */
static void (*before_step_is_written)(void);

int rocksdb_writebatch_count(rocksdb_writebatch_t *batch)
{
    const int count =
        ((int (*)(rocksdb_writebatch_t *))(uintptr_t)dlsym(RTLD_NEXT, __func__))(batch);

    if (before_step_is_written != NULL && count > 0)
        before_step_is_written();
    return count;
}

#define TURN_UNTIL(condition)                                                                      \
    for (int turns = 0; quo_store_end_turn(engine), !(condition); pause_ms(1))                     \
    assert_true(++turns < PATIENCE_S * 1000)

/* Records. Each result is valid until the function is called again. */

static inline uint32_t ns_of(uint32_t number)
{
    const uint32_t ids[] = {1, 2, quo_collection_ns(1, QUO_COLLECTION_TIMELINE)};
    return ids[number / KEYS_PER_NS];
}

static inline uint16_t partition_of(uint32_t number)
{
    return (uint16_t)((number * 2654435761u >> 16) % PARTITIONS);
}

static inline struct quo_slice key_of(uint32_t number)
{
    static uint8_t key[QUO_STORAGE_KEY_PREFIX + 4];

    quo_put_u16(key, partition_of(number));
    quo_put_u32(key + 2, ns_of(number));
    quo_put_u32(key + QUO_STORAGE_KEY_PREFIX, number);
    return quo_slice(key, sizeof key);
}

static inline struct quo_slice record_of(uint32_t number, uint32_t state)
{
    static uint8_t noise[2 * LARGE_VALUE], bytes[2 * LARGE_VALUE];
    static unsigned seed;
    const struct quo_version version = {.hlc = state, .node = 1 + number};
    struct quo_record record = {.version = version, .changed = version};

    for (size_t i = seed == 0 ? 0 : sizeof noise; i < sizeof noise; i++)
        noise[i] = (uint8_t)rand_r(&seed);
    const struct quo_slice content = quo_slice(noise + (number * 499 + state * 31) % LARGE_VALUE,
                                               (state & LARGE) != 0 ? LARGE_VALUE : 400);
    record.flags = (state & HELD) != 0 ? QUO_RECORD_INTENT : QUO_RECORD_BLIND;
    if ((state & HELD) != 0)
        record.intent = quo_slice(content.data, (state & FATE) == DELETED ? content.len : 9);
    if ((state & FATE) == DELETED)
        record.flags |= QUO_RECORD_TOMBSTONE;
    else
        record.value = content;
    if ((state & FATE) >= EXPIRED) {
        record.flags |= QUO_RECORD_EXPIRES;
        record.ttl_ms = (state & FATE) == EXPIRED ? 1 : 2 * NOW_MS;
    }
    quo_record_encode(&record, bytes);
    return quo_slice(bytes, state != 0 ? quo_record_size(&record) : 0);
}

/* The database without the engine, and without compactions */

static struct quo_database bare;

/* A new database gets only the families that releases without a key index had. */
static inline void open_bare(void)
{
    const struct quo_engine_options options = {.block_cache_bytes = 1u << 20,
                                               .write_buffer_bytes = 64u << 20};
    char why[512], *message = NULL;

    bare = (struct quo_database){0};
    assert_int_equal(quo_database_build_options(&bare, &options, why, sizeof why), QUO_OK);
    for (int i = 0; i < QUO_DATABASE_FAMILIES; i++)
        rocksdb_options_set_disable_auto_compactions(bare.family_options[i], 1);
    const int count = quo_database_count_families(&bare, folder.store);
    bare.db = rocksdb_open_column_families(
        bare.options, folder.store, QUO_MAX(count, (int)QUO_FAMILY_COUNT),
        quo_database_family_names, (const rocksdb_options_t *const *)bare.family_options,
        bare.families, &message);
    assert_string_equal(message != NULL ? message : "", "");
}

static inline void write_and_close_bare(rocksdb_writebatch_t *batch)
{
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    char *message = NULL;

    rocksdb_write(bare.db, options, batch, &message);
    assert_null(message);
    rocksdb_writeoptions_destroy(options);
    rocksdb_writebatch_destroy(batch);
    quo_database_free(&bare);
}

static inline void write_model_as_earlier_release(void)
{
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();

    open_bare();
    for (uint32_t i = 0; i < KEYS; i++)
        if (model[i] != 0)
            quo_database_put(&bare, batch, QUO_FAMILY_DATA, key_of(i), record_of(i, model[i]));
    write_and_close_bare(batch);
}

/* Overwrites bytes of a data block in the family's `nth` newest table, or else in its oldest. */
static inline void damage_table(enum quo_family family, uint32_t nth, uint64_t offset)
{
    const int directory = open(folder.store, O_RDONLY | O_DIRECTORY);
    struct quo_table_facts facts;
    char name[32] = "";

    if (directory < 0) {
        fail_msg("the store's folder cannot be opened");
        return;
    }
    open_bare();
    const rocksdb_livefiles_t *files = rocksdb_livefiles(bare.db);
    for (int i = 0, met = 0; i < rocksdb_livefiles_count(files); i++)
        if (quo_database_family_by_name(rocksdb_livefiles_column_family_name(files, i)) ==
                (int)family &&
            met++ <= (int)nth)
            snprintf(name, sizeof name, "%s", rocksdb_livefiles_name(files, i) + 1);
    rocksdb_livefiles_destroy(files);
    quo_database_free(&bare);
    if (name[0] != '\0') {
        const int fd = openat(directory, name, O_WRONLY);
        assert_true(quo_table_read_metadata(directory, name, &facts));
        assert_int_equal(pwrite(fd, "rot", 3, (off_t)(offset % (facts.data_end - 3))), 3);
        close(fd);
    }
    close(directory);
}

static inline uint32_t count_bare_values(enum quo_family family, size_t longer_than)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_iterator_t *at = rocksdb_create_iterator_cf(bare.db, options, bare.families[family]);
    uint32_t count = 0;
    size_t len;

    for (rocksdb_iter_seek_to_first(at); rocksdb_iter_valid(at); rocksdb_iter_next(at)) {
        (void)rocksdb_iter_value(at, &len);
        count += len > longer_than;
    }
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(options);
    return count;
}

/* Each record is in its family, and nothing is left over. Requires that the store is closed. */
static inline void expect_tidy_families(void)
{
    uint32_t large = 0, indexed = 0;

    for (uint32_t i = 0; i < KEYS; i++) {
        large += record_of(i, model[i]).len > QUO_SMALL_RECORD_MAX;
        indexed += model[i] != 0 && quo_collection_of(ns_of(i)) == QUO_COLLECTION_NONE;
    }
    open_bare();
    assert_int_equal(count_bare_values(QUO_FAMILY_DATA, QUO_SMALL_RECORD_MAX), 0);
    assert_int_equal(count_bare_values(QUO_FAMILY_LARGE, 0), large);
    assert_int_equal(count_bare_values(QUO_FAMILY_ORDER, 0), indexed);
    quo_database_free(&bare);
}

/* The store */

static inline void note_hole(struct quo_hole_watcher *watcher, uint64_t id,
                             const struct quo_hole *hole)
{
    (void)watcher;
    assert_int_equal(hole->family, QUO_FAMILY_DATA);
    assert_non_null(quo_holes_add(&holes, hole, &(struct quo_table_block){.offset = id}));
}

static inline void open_store(uint32_t reclaim_every_ms)
{
    static struct quo_hole_watcher watcher = {note_hole};
    const struct quo_engine_options options = {.path = folder.store,
                                               .mailbox = &mailbox.mailbox,
                                               .block_cache_bytes = 1u << 20,
                                               .write_buffer_bytes = 16u << 20,
                                               .reader_threads = 1,
                                               .reclaim_every_ms = reclaim_every_ms,
                                               .partition_count = PARTITIONS};
    char why[1024] = "";

    pump_init(&mailbox);
    (void)quo_store_rocksdb_open(&options, &engine, why, sizeof why);
    assert_string_equal(why, "");
    engine->ops->watch_holes(engine, &watcher);
}

static inline void close_store(void)
{
    engine->ops->close(engine);
    engine = NULL;
    quo_holes_free(&holes);
}

static inline bool is_indexed(void)
{
    return quo_store_rocksdb_count_unindexed(engine) == 0;
}

static inline bool hole_has(const struct quo_hole *hole, uint32_t number)
{
    return quo_key_compare(hole->lo, key_of(number)) <= 0 &&
           quo_key_compare(key_of(number), hole->hi) < 0;
}

/* Returns false if damage is in the way. Outside of holes, the record must be the model's. */
static inline bool try_read(uint32_t number, struct quo_replaced *ret)
{
    struct quo_pinned found = {0};
    const enum quo_status status =
        read_wait(&mailbox, engine, QUO_FAMILY_DATA, key_of(number), &found);
    struct quo_version version = QUO_VERSION_NONE;
    bool is_in_hole = false;
    uint8_t flags;

    if (status == QUO_CORRUPT)
        return false;
    if (status != QUO_NOT_FOUND)
        assert_int_equal(quo_record_peek(found.bytes, &version, &flags), QUO_OK);
    const uint32_t state = (uint32_t)version.hlc;
    for (const struct quo_hole_entry *at = holes.first; at != NULL; at = at->next)
        is_in_hole |= hole_has(&at->hole, number);
    if (!is_in_hole)
        assert_int_equal(state, model[number]);
    assert_true(quo_slice_equal(found.bytes, record_of(number, state)));
    *ret = (struct quo_replaced){(uint32_t)found.bytes.len, state != 0 && (state & FATE) == PLAIN,
                                 (state & HELD) != 0};
    engine->ops->release(engine, &found);
    return true;
}

static inline void add_write(struct quo_batch *batch, uint32_t number, uint32_t state)
{
    struct quo_replaced replaced;

    TURN_UNTIL(try_read(number, &replaced));
    quo_store_note_replaced(engine, batch, replaced);
    if (state != 0)
        engine->ops->batch_put(engine, batch, QUO_FAMILY_DATA, key_of(number),
                               record_of(number, state));
    else
        engine->ops->batch_delete(engine, batch, QUO_FAMILY_DATA, key_of(number));
}

static inline void commit_and_free(struct quo_batch *batch)
{
    enum quo_status status;

    TURN_UNTIL((status = commit_wait(&mailbox, engine, batch, true)) != QUO_BUSY);
    assert_int_equal(status, QUO_OK);
    engine->ops->batch_free(engine, batch);
}

static inline void heal_holes(void)
{
    for (const struct quo_hole_entry *entry; (entry = holes.first) != NULL;) {
        struct quo_batch *batch = engine->ops->batch_new(engine);
        for (uint32_t i = 0; i < KEYS; i++)
            if (hole_has(&entry->hole, i))
                add_write(batch, i, model[i]);
        commit_and_free(batch);
        engine->ops->close_hole(engine, entry->block.offset);
        quo_holes_remove(&holes, entry->id);
    }
}

/* Ranges */

/* Returns false if damage is in the way. The caller releases the range in any case. */
static inline bool try_read_range(struct quo_range *range)
{
    bool done = false;

    range->load = (struct quo_load){.family = QUO_FAMILY_DATA, .done = load_done, .context = &done};
    engine->ops->range(engine, range);
    if (range->is_short && range->heads != NULL)
        quo_store_end_turn(engine);
    while (!done)
        pump_one(&mailbox);
    if (range->load.status != QUO_CORRUPT)
        assert_int_equal(range->load.status, QUO_OK);
    return range->load.status == QUO_OK && holes.count == 0;
}

/* Returns the entry's number. */
static inline uint32_t expect_entry_of_model(const struct quo_range_entry *entry,
                                             uint32_t value_max)
{
    const uint32_t number = quo_get_u32(entry->key.data + QUO_STORAGE_KEY_PREFIX);
    const struct quo_slice record = record_of(number, model[number]);
    struct quo_record decoded;
    uint32_t value_len;

    assert_true(quo_slice_equal(entry->key, key_of(number)));
    assert_int_equal(entry->value_len, record.len);
    assert_true(entry->value.len == record.len || record.len > value_max);
    assert_true(quo_slice_equal(entry->value, quo_slice(record.data, entry->value.len)));
    assert_int_equal(quo_record_decode_start(entry->value, record.len, &decoded, &value_len),
                     QUO_OK);
    return number;
}

static inline bool is_live_or_held(const struct quo_range_filter *filter, struct quo_slice record)
{
    uint64_t expires_ms;

    QUO_REQUIRE(quo_record_peek_expiry(record, &expires_ms) == QUO_OK);
    return (record.data[1] & QUO_RECORD_INTENT) != 0 ||
           ((record.data[1] & QUO_RECORD_TOMBSTONE) == 0 && expires_ms > filter->now_ms);
}

/* A listing of the keys from..to, which are in one namespace. */
struct query {
    uint32_t from, to;
    uint32_t gap_from, gap_to; /* These keys are looked up, as the live index would have it. */
    uint32_t other_partitions; /* a bit for each that is left out */
    uint32_t count_max, value_max;
    uint32_t passed_max; /* 0: there is no filter */
    struct quo_store_snapshot *snapshot;
    bool is_descending; /* This requires that nothing is passed over, and no gap. */
    bool is_short;      /* So does this, and that only one partition is listed. */
};

static inline bool must_be_listed(const struct query *query, uint32_t number)
{
    const uint32_t state = model[number], fate = state & FATE;

    return state != 0 && (query->other_partitions >> partition_of(number) & 1) == 0 &&
           (query->passed_max == 0 || (state & HELD) != 0 || fate == PLAIN || fate == EXPIRING);
}

/* Checks that the page has exactly the model's keys as far as it goes, and advances the query. */
static inline void expect_page_of_model(const struct quo_range *range, struct query *query)
{
    struct quo_range_entry entry;

    assert_true(range->count > 0 || !range->more);
    for (size_t at = 0; quo_range_next(range, &at, &entry);) {
        const uint32_t number = expect_entry_of_model(&entry, range->value_max);
        assert_in_range(number, query->from, query->to - 1);
        assert_true(must_be_listed(query, number) || (at == range->len && range->more));
        for (uint32_t next; (next = query->is_descending ? --query->to : query->from++) != number;)
            assert_false(must_be_listed(query, next));
    }
    while (!range->more && query->from < query->to)
        assert_false(must_be_listed(query, query->from++));
}

static inline bool try_list_page(struct query *query, bool may_use_index)
{
    uint8_t heads[PARTITIONS][QUO_STORAGE_KEY_PREFIX], bounds[4][4], key_bytes[KEYS_PER_NS][16];
    const uint32_t numbers[] = {query->from, query->to, query->gap_from, query->gap_to};
    struct quo_slice keys[KEYS_PER_NS];

    for (size_t i = 0; i < QUO_COUNT(numbers); i++)
        quo_put_u32(bounds[i], numbers[i]);
    struct quo_range_filter filter = {.is_wanted = is_live_or_held,
                                      .now_ms = NOW_MS,
                                      .passed_max = query->passed_max,
                                      .gap_lo = quo_slice(bounds[2], 4),
                                      .gap_hi = quo_slice(bounds[3], 4),
                                      .keys = keys};
    struct quo_range range = {
        .snapshot = query->snapshot,
        .lo = quo_slice(bounds[0], 4),
        .hi = quo_slice(bounds[1], query->to % KEYS_PER_NS == 0 && !query->is_short ? 0 : 4),
        .heads = (uint8_t *)heads,
        .head_len = sizeof *heads,
        .filter = query->passed_max > 0 ? &filter : NULL,
        .may_use_index = may_use_index,
        .is_descending = query->is_descending,
        .is_short = query->is_short,
        .count_max = query->count_max,
        .bytes_max = 4 * LARGE_VALUE,
        .value_max = query->value_max};
    for (uint32_t i = QUO_MAX(query->from, query->gap_from); i < query->gap_to; i++)
        if (must_be_listed(query, i))
            keys[filter.key_count++] = quo_slice_copy(key_bytes[i % KEYS_PER_NS], key_of(i));
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        quo_put_u16(heads[range.head_count], (uint16_t)i);
        quo_put_u32(heads[range.head_count] + 2, ns_of(query->from));
        range.head_count += (query->other_partitions >> i & 1) == 0;
    }
    const bool is_read = try_read_range(&range);
    if (is_read)
        expect_page_of_model(&range, query);
    engine->ops->range_release(engine, &range);
    return is_read;
}

static inline void expect_listing(struct query query, bool may_use_index)
{
    while (query.from < query.to)
        TURN_UNTIL((heal_holes(), try_list_page(&query, may_use_index)));
}

/* Reads all records, as `quorate compare` does. Returns whether the index had them all. */
static inline bool compare_all_records(void)
{
    struct quo_range range = {.hi = quo_slice_of("\xff"),
                              .checks_index = true,
                              .count_max = KEYS,
                              .bytes_max = ALL_BYTES,
                              .value_max = ALL_BYTES};
    struct quo_range_entry entry;
    uint32_t count = 0;

    TURN_UNTIL((engine->ops->range_release(engine, &range), heal_holes(), try_read_range(&range)));
    for (size_t at = 0; quo_range_next(&range, &at, &entry);)
        expect_entry_of_model(&entry, ALL_BYTES);
    for (uint32_t i = 0; i < KEYS; i++)
        count += model[i] != 0;
    assert_int_equal(range.count, count);
    engine->ops->range_release(engine, &range);
    return !range.is_index_wrong;
}

#endif
