/* Whichever reader is the first to meet a damaged block, every key is right, refused or in a hole,
 * and right once the holes are healed. The mended table must also survive a compaction. */
#define PARTITIONS 2u /* Each has many blocks, so a reader can fail far from where it began. */

#include "storage-node/engine/rocksdb/state_rocksdb.h"
#include "tests/conformance/modelled_store.h"

#include "tests/support/seeds.h"

enum { TABLES = 3, HOT_KEYS = 6, HOT_VERSIONS = 40 };

static unsigned chance;
static uint32_t version;

/* Nothing here loses power. */
int fsync(int fd)
{
    return fd >= 0 ? 0 : -1;
}

int fdatasync(int fd)
{
    return fsync(fd);
}

static uint32_t draw_below(uint32_t bound)
{
    return (uint32_t)rand_r(&chance) % bound;
}

/* Unlike add_write(), this reads nothing, and so finds no damage. */
static void add_blind_write(struct quo_batch *batch, uint32_t number, uint32_t state)
{
    model[number] = state;
    if (state != 0)
        engine->ops->batch_put(engine, batch, QUO_FAMILY_DATA, key_of(number),
                               record_of(number, state));
    else
        engine->ops->batch_delete(engine, batch, QUO_FAMILY_DATA, key_of(number));
}

/* A start turns the log into tables. */
static void restart(void)
{
    close_store();
    open_store(0);
}

static void write_table(uint32_t written_percent, uint32_t deleted_percent)
{
    struct quo_batch *batch = engine->ops->batch_new(engine);

    version++;
    for (uint32_t i = 0; i < KEYS; i++) {
        const uint32_t lot = draw_below(100);
        if (lot < written_percent)
            add_blind_write(batch, i, STATE(version, draw_below(60) == 0 ? LARGE : PLAIN));
        else if (lot < written_percent + deleted_percent)
            add_blind_write(batch, i, 0);
    }
    commit_and_free(batch);
    restart();
}

/* Snapshots keep old versions in a table, so that those of one key fill several blocks. */
static void write_table_with_old_versions(void)
{
    const rocksdb_snapshot_t *snapshots[HOT_VERSIONS];
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flushing = rocksdb_flushoptions_create();
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    char *message = NULL;

    open_bare();
    for (uint32_t written = 0; written < HOT_KEYS;) {
        const uint32_t number = draw_below(2 * KEYS_PER_NS); /* These keys are indexed. */
        if (model[number] == 0 || (model[number] & LARGE) != 0)
            continue;
        quo_database_put(&bare, batch, QUO_FAMILY_DATA, key_of(number),
                         record_of(number, model[number]));
        const struct quo_slice key = key_of(number);
        quo_database_put(&bare, batch, QUO_FAMILY_ORDER, quo_slice(key.data + 2, key.len - 2),
                         quo_slice(key.data, 2));
        written++;
    }
    for (int i = 0; i < HOT_VERSIONS; i++) {
        rocksdb_write(bare.db, options, batch, &message);
        snapshots[i] = rocksdb_create_snapshot(bare.db);
    }
    rocksdb_flush_cf(bare.db, flushing, bare.families[QUO_FAMILY_DATA], &message);
    rocksdb_flush_cf(bare.db, flushing, bare.families[QUO_FAMILY_ORDER], &message);
    assert_null(message);
    for (int i = 0; i < HOT_VERSIONS; i++)
        rocksdb_release_snapshot(bare.db, snapshots[i]);
    rocksdb_writebatch_destroy(batch);
    rocksdb_flushoptions_destroy(flushing);
    rocksdb_writeoptions_destroy(options);
    quo_database_free(&bare);
}

static void make_store(void)
{
    memset(model, 0, sizeof model);
    scratch_make(&folder);
    open_store(0);
    write_table(90, 0);
    write_table(20, 50);
    close_store();
    write_table_with_old_versions();
}

static bool is_damage_found(void)
{
    struct quo_store_figures figures;

    quo_store_rocksdb_get_metrics(engine, &figures);
    return figures.damaged_blocks > 0;
}

/* The readers. Each stops at the first damage, and returns whether that has made it fail. */

static bool read_keys(void)
{
    struct quo_replaced found;

    for (uint32_t i = 0; i < KEYS; i++)
        if (!try_read(i, &found))
            return true;
    return false;
}

static bool list_keys(struct query kind, bool may_use_index)
{
    for (uint32_t first = 0; first < KEYS; first += KEYS_PER_NS) {
        struct query query = kind;
        query.from = first;
        query.to = first + KEYS_PER_NS;
        query.count_max = 50;
        query.value_max = ALL_BYTES;
        while (query.from < query.to && !is_damage_found())
            if (!try_list_page(&query, may_use_index))
                return true;
    }
    return false;
}

static bool list_by_index(void)
{
    return list_keys((struct query){0}, true);
}

static bool list_by_partitions(void)
{
    return list_keys((struct query){0}, false);
}

static bool descend_by_index(void)
{
    return list_keys((struct query){.is_descending = true}, true);
}

static bool descend_by_partitions(void)
{
    return list_keys((struct query){.is_descending = true}, false);
}

/* With turns, the loop first tries each page in memory, where only some of its blocks are. */
static bool list_key_groups(bool is_descending)
{
    bool has_failed = false;

    rocks_of(engine)->has_turns = true;
    for (uint32_t i = PARTITIONS; i-- > 0 && !has_failed;) {
        const struct query kind = {
            .other_partitions = ~(1u << i), .is_descending = is_descending, .is_short = true};
        has_failed = list_keys(kind, true);
    }
    rocks_of(engine)->has_turns = false;
    return has_failed;
}

static bool descend_in_key_groups(void)
{
    return list_key_groups(true);
}

static bool scan_records(struct quo_range range)
{
    range.hi = quo_slice_of("\xff");
    range.count_max = KEYS;
    range.bytes_max = range.value_max = ALL_BYTES;
    const bool is_read = try_read_range(&range);
    engine->ops->range_release(engine, &range);
    return !is_read;
}

static bool scan_for_repair(void)
{
    return scan_records((struct quo_range){.checks_index = true});
}

static bool scan_as_short_range(void)
{
    return scan_records((struct quo_range){.is_short = true});
}

/* The snapshot passes over deleted keys, at which a scan of the present now stops. */
static bool scan_snapshot(void)
{
    struct quo_store_snapshot *snapshot = engine->ops->snapshot_new(engine);
    struct quo_batch *batch = engine->ops->batch_new(engine);

    version++;
    for (uint32_t i = 0; i < KEYS; i++)
        if (model[i] == 0)
            add_blind_write(batch, i, STATE(version, PLAIN));
    commit_and_free(batch);
    const bool has_failed = scan_records((struct quo_range){.snapshot = snapshot});
    engine->ops->snapshot_free(engine, snapshot);
    return has_failed;
}

/* The fourth table starts a compaction. Only a later commit learns that it has failed. */
static bool compact(void)
{
    write_table(10, 0);
    TURN_UNTIL(is_damage_found() || put_wait(&mailbox, engine, QUO_FAMILY_META, quo_slice_of("k"),
                                             quo_slice_of("v"), true) == QUO_BUSY);
    return true;
}

static const struct {
    const char *name;
    bool (*run)(void);
} readers[] = {
    {"keys", read_keys},
    {"listing by the index", list_by_index},
    {"listing by partitions", list_by_partitions},
    {"descending listing by the index", descend_by_index},
    {"descending listing by partitions", descend_by_partitions},
    {"descending listing of key groups", descend_in_key_groups},
    {"repair", scan_for_repair},
    {"short range", scan_as_short_range},
    {"snapshot", scan_snapshot},
    {"compaction", compact},
};

/* What must hold afterwards */

/* Reads every key, which try_read() compares with the model unless it is in a hole. */
static void expect_no_wrong_key(void)
{
    struct quo_replaced found;

    for (uint32_t i = 0; i < KEYS; i++)
        TURN_UNTIL(try_read(i, &found));
}

static void expect_all_keys(void)
{
    /* The first round may come across damage, and begin to reindex again. */
    for (int i = 0; i < 2; i++) {
        TURN_UNTIL((heal_holes(), is_indexed()));
        assert_true(compare_all_records());
    }
    for (uint32_t first = 0; first < KEYS; first += KEYS_PER_NS)
        for (int is_descending = 0; is_descending < 2; is_descending++)
            expect_listing((struct query){.from = first,
                                          .to = first + KEYS_PER_NS,
                                          .count_max = 70,
                                          .value_max = QUO_RECORD_OVERHEAD_MAX,
                                          .is_descending = is_descending},
                           true);
    assert_false(engine->ops->is_unrepairable(engine));
}

/* A table whose entries are out of order fails a compaction, which then refuses all writes. */
static void expect_compaction_to_succeed(enum quo_family family)
{
    open_bare();
    rocksdb_compact_range_cf(bare.db, bare.families[family], NULL, 0, NULL, 0);
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    quo_database_put(&bare, batch, QUO_FAMILY_META, quo_slice_of("k"), quo_slice_of("v"));
    write_and_close_bare(batch);
}

/* Returns whether the reader has met the block. */
static bool try_reader(size_t reader, enum quo_family family)
{
    open_store(0);
    if (readers[reader].run())
        TURN_UNTIL(is_damage_found());
    const bool is_met = is_damage_found();
    expect_no_wrong_key();
    expect_all_keys();
    close_store();
    if (is_met) {
        expect_compaction_to_succeed(family);
        open_store(0);
        expect_all_keys();
        close_store();
    }
    scratch_remove(&folder);
    return is_met;
}

TEST(no_key_is_lost_whoever_finds_a_damaged_block_of_records)
{
    uint64_t seed;

    for (struct seeds seeds = seeds_draw(1); seeds_next(&seeds, &seed);) {
        chance = (unsigned)seed;
        for (size_t i = 0; i < QUO_COUNT(readers); i++) {
            uint32_t met = 0;
            for (uint32_t table = 0; table < TABLES; table++) {
                print_message("%s, table %u\n", readers[i].name, table);
                make_store();
                damage_table(QUO_FAMILY_DATA, table, draw_below(UINT32_MAX));
                met += try_reader(i, QUO_FAMILY_DATA);
            }
            assert_in_range(met, 1, TABLES);
        }
    }
}

TEST(pages_of_key_groups_are_whole_whichever_blocks_are_in_memory)
{
    struct quo_replaced found;

    chance = 1;
    make_store();
    for (int round = 0; round < 8; round++) {
        open_store(0);
        for (int i = 0; i < round * round; i++)
            assert_true(try_read(draw_below(KEYS), &found));
        assert_false(list_key_groups(round % 2 == 0));
        assert_false(list_key_groups(round % 2 == 1));
        close_store();
    }
    scratch_remove(&folder);
}

/* No ordinary read needs such a block, but it would stop every compaction, and so all writes. */
TEST(a_block_with_nothing_but_old_versions_is_taken_out)
{
    chance = 1;
    for (uint64_t offset = 0; offset < 3000; offset += 700) {
        make_store();
        damage_table(QUO_FAMILY_DATA, 0, offset);
        assert_true(try_reader(QUO_COUNT(readers) - 1, QUO_FAMILY_DATA));
    }
}

TEST(no_key_is_lost_whoever_finds_a_damaged_block_of_the_key_index)
{
    uint64_t seed;

    for (struct seeds seeds = seeds_draw(1); seeds_next(&seeds, &seed);) {
        uint32_t met = 0;
        chance = (unsigned)seed;
        for (size_t i = 0; i < QUO_COUNT(readers); i++) {
            print_message("%s\n", readers[i].name);
            make_store();
            damage_table(QUO_FAMILY_ORDER, 1 + draw_below(2), draw_below(UINT32_MAX));
            met += try_reader(i, QUO_FAMILY_ORDER);
        }
        /* Besides the compaction, only the repair and listings by the index can meet it. */
        assert_in_range(met, 2, QUO_COUNT(readers));
    }
}
