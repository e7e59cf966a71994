/* These tests check what is recorded about a damaged table, and who is told of it, step by step. */
#include "tests/conformance/bare_database.h"

#include <sys/stat.h>

#include "storage-node/engine/rocksdb/damage_rocksdb.h"

static struct quo_damage damage;
static char told[QUO_DAMAGE_TEXT_MAX], error[512];
static uint64_t announced, last_id;

static void note_report(const char *event, const char *sentence)
{
    assert_string_equal(event, "storage.damaged");
    snprintf(told, sizeof told, "%s", sentence);
}

static void on_hole(struct quo_hole_watcher *watcher, uint64_t id, const struct quo_hole *hole)
{
    (void)watcher;
    assert_int_equal(hole->family, QUO_FAMILY_DATA);
    announced++;
    last_id = id;
}

static enum quo_status load_holes(void)
{
    return quo_damage_init_and_load_holes(&damage, directory, "store", note_report, why,
                                          sizeof why);
}

static uint32_t count_holes_after_restart(void)
{
    quo_damage_free(&damage);
    assert_int_equal(load_holes(), QUO_OK);
    return quo_damage_count_holes(&damage);
}

static int setup(void **state)
{
    (void)state;
    database_setup();
    return load_holes() != QUO_OK;
}

static int teardown(void **state)
{
    (void)state;
    quo_damage_free(&damage);
    return database_teardown();
}

AROUND_EACH_TEST(setup, teardown);

/* Writes a table of partitions 1 to 3, damages the last record, and leaves RocksDB's complaint in
 * `error`. */
static void write_damaged_table(enum quo_family family)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    char *message = NULL;

    write_table(family, 1, 4);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(database.db);
    int at = 0;
    while (quo_database_family_by_name(rocksdb_livefiles_column_family_name(files, at)) !=
           (int)family)
        at++;
    const int fd = openat(directory, rocksdb_livefiles_name(files, at) + 1, O_WRONLY);
    rocksdb_livefiles_destroy(files);
    assert_int_equal(pwrite(fd, "damage", 6, RECORD_BYTES * 5 / 2), 6);
    close(fd);
    assert_null(rocksdb_get_pinned_cf(database.db, options, database.families[family],
                                      (const char *)key_of(3).data, 8, &message));
    snprintf(error, sizeof error, "%s", message);
    rocksdb_free(message);
    rocksdb_readoptions_destroy(options);
}

static bool is_news(enum quo_family family)
{
    return quo_damage_record_read_error(&damage, &database, family, key_of(3), error) ==
           QUO_FINDING_NEW;
}

static bool locate(const char *message, bool is_interrupted)
{
    const _Atomic bool flag = is_interrupted;

    return quo_damage_locate_by_scan(&damage, &database, message, &flag);
}

TEST(a_block_that_is_not_at_the_readers_key_is_left_to_a_scan_which_can_be_interrupted)
{
    write_damaged_table(QUO_FAMILY_DATA);
    assert_int_equal(
        quo_damage_record_read_error(&damage, &database, QUO_FAMILY_DATA, key_of(1), error),
        QUO_FINDING_ELSEWHERE);
    assert_false(locate(error, true));
    assert_int_equal(quo_damage_count_holes(&damage), 0);
    assert_true(locate(error, false));
    assert_non_null(strstr(told, "partitions 2 to 3,"));
    assert_int_equal(
        quo_damage_record_read_error(&damage, &database, QUO_FAMILY_DATA, key_of(1), error),
        QUO_FINDING_KNOWN);
}

TEST(only_holes_among_records_are_announced_and_kept_until_they_are_healed)
{
    const enum quo_family families[] = {QUO_FAMILY_HINTS, QUO_FAMILY_DATA, QUO_FAMILY_CHANGES};

    for (size_t i = 0; i < 3; i++) {
        write_damaged_table(families[i]);
        assert_true(locate(error, false));
        assert_non_null(strstr(told, i < 2 ? "partitions 2 to 3," : "list of changes"));
        assert_false(is_news(families[i]));
        assert_int_equal(damage.blocks, i + 1);
    }
    assert_false(locate("Corruption: 9999.sst offset 0 size 9", false));
    quo_database_close(&database);
    quo_damage_remove_bad_blocks(&damage, false);
    assert_int_equal(count_holes_after_restart(), 3);
    quo_damage_notify_hole_watcher(&damage, &(struct quo_hole_watcher){on_hole});
    assert_int_equal(announced, 1);
    quo_damage_remove_bad_blocks(&damage, false);
    assert_int_equal(count_holes_after_restart(), 1);
    quo_damage_notify_hole_watcher(&damage, &(struct quo_hole_watcher){on_hole});
    quo_damage_forget_healed_hole(&damage, last_id);
    assert_int_equal(count_holes_after_restart(), 0);
}

TEST(a_table_that_cannot_be_mended_is_reported_once_with_the_reason)
{
    write_damaged_table(QUO_FAMILY_META);
    assert_true(is_news(QUO_FAMILY_META));
    assert_non_null(strstr(told, "no other node has"));
    assert_int_equal(mkdirat(directory, "HOLES", 0700), 0);
    write_damaged_table(QUO_FAMILY_DATA);
    assert_true(is_news(QUO_FAMILY_DATA));
    assert_non_null(strstr(told, "cannot be written down"));
    assert_int_equal(quo_damage_count_holes(&damage), 0);
    for (uint32_t i = 2; i <= QUO_HOLES_MAX; i++) {
        snprintf(error, sizeof error, "IO error: While pread offset 0 len 9: db90%u.sst", i);
        assert_int_equal(is_news(QUO_FAMILY_DATA), i < QUO_HOLES_MAX);
        assert_false(is_news(QUO_FAMILY_DATA));
    }
    assert_non_null(strstr(told, "store/9063.sst is damaged"));
    assert_non_null(strstr(told, "the disk does not read it"));
    quo_damage_free(&damage);
    assert_int_not_equal(load_holes(), QUO_OK);
    assert_non_null(strstr(why, "store/HOLES"));
}
