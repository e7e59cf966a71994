#include "storage-node/engine/rocksdb/trim_rocksdb.h"

#include <stdlib.h>

#include "storage-node/engine/rocksdb/full_disk_rocksdb.h"

#define DISK_SHARE 16u   /* the family takes at most this fraction of the disk */
#define TABLES_MAX 4096u /* Small tables are merged, but not while the disk is full. */
#define DATA_SHARE 4u
#define GROWING_BYTES_MIN (UINT64_C(1) << 30)

struct trimmed_table {
    uint64_t last, bytes; /* `last` is its highest key */
};

static int compare_newest_first(const void *one, const void *other)
{
    const struct trimmed_table *a = one, *b = other;

    return (a->last < b->last) - (a->last > b->last);
}

/* Returns the highest key of the tables that are beyond the limits, or 0 if none is. The newest
 * table stays, because it may hold the end of the list. */
static uint64_t find_last_key_to_trim(const rocksdb_livefiles_t *files, uint64_t bytes_max)
{
    struct trimmed_table *tables =
        calloc((size_t)rocksdb_livefiles_count(files) + 1, sizeof *tables);
    size_t count = 0, kept = 0, len;

    if (tables == NULL)
        return 0;
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const uint8_t *key = (const uint8_t *)rocksdb_livefiles_largestkey(files, i, &len);
        const char *family = rocksdb_livefiles_column_family_name(files, i);
        if (quo_database_family_by_name(family) == QUO_FAMILY_CHANGES && len == 8)
            tables[count++] =
                (struct trimmed_table){quo_get_u64(key), rocksdb_livefiles_size(files, i)};
    }
    qsort(tables, count, sizeof *tables, compare_newest_first);
    for (uint64_t bytes = 0; kept < QUO_MIN(count, (size_t)TABLES_MAX); kept++) {
        bytes += tables[kept].bytes;
        if (bytes > bytes_max && kept > 0)
            break;
    }
    const uint64_t last = tables[kept].last;
    free(tables);
    return last;
}

/* The list has to outlast a full backup, which takes the longer the more data there is. */
static uint64_t find_growing_limit(const rocksdb_livefiles_t *files)
{
    uint64_t data = 0;

    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        if (quo_database_family_by_name(rocksdb_livefiles_column_family_name(files, i)) !=
            QUO_FAMILY_CHANGES)
            data += rocksdb_livefiles_size(files, i);
    return QUO_MAX(data / DATA_SHARE, GROWING_BYTES_MIN);
}

void quo_trim_change_list_if_due(struct quo_trim *trim, const struct quo_database *database,
                                 int directory, size_t bytes)
{
    uint64_t disk_free, disk_size = UINT64_MAX;
    uint8_t lo[8] = {0}, hi[8];
    char *message = NULL;

    if (bytes < trim->left_bytes) {
        trim->left_bytes -= bytes;
        return;
    }
    trim->left_bytes = trim->every_bytes;
    (void)quo_full_disk_measure_space(directory, &disk_free, &disk_size);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(database->db);
    const uint64_t limit =
        trim->bytes_max != UINT64_MAX ? trim->bytes_max : find_growing_limit(files);
    const uint64_t share = disk_size / DISK_SHARE / (1 + trim->neighbours);
    const uint64_t last = find_last_key_to_trim(files, QUO_MIN(limit, share));
    rocksdb_livefiles_destroy(files);
    if (last == 0)
        return;
    quo_put_u64(hi, last);
    rocksdb_delete_file_in_range_cf(database->db, database->families[QUO_FAMILY_CHANGES],
                                    (const char *)lo, sizeof lo, (const char *)hi, sizeof hi,
                                    &message);
    rocksdb_free(message); /* After a failure, the next look tries again. */
}
