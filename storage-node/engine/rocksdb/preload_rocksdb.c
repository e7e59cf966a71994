#include "storage-node/engine/rocksdb/preload_rocksdb.h"

#include "storage-node/engine/rocksdb/state_rocksdb.h"

#define OPENED_BY_ROCKSDB 16
#define TABLE_BYTES_LEAST (4u << 20) /* Opening a smaller table costs only a few blocks. */

/* Estimating the size of a table's range opens it, but reads none of its records. */
static void open_table(const struct quo_database *database, const rocksdb_livefiles_t *files,
                       int number)
{
    const int family =
        quo_database_family_by_name(rocksdb_livefiles_column_family_name(files, number));
    size_t first_len, last_len;
    const char *first = rocksdb_livefiles_smallestkey(files, number, &first_len);
    const char *last = rocksdb_livefiles_largestkey(files, number, &last_len);
    char *message = NULL;
    uint64_t bytes;

    if (database->db == NULL || (family != QUO_FAMILY_DATA && family != QUO_FAMILY_ORDER) ||
        rocksdb_livefiles_size(files, number) < TABLE_BYTES_LEAST)
        return;
    rocksdb_approximate_sizes_cf(database->db, database->families[family], 1, &first, &first_len,
                                 &last, &last_len, &bytes, &message);
    rocksdb_free(message);
}

void quo_preload_tables(struct rocks_store *s)
{
    const struct quo_database *database = &s->database;

    pthread_rwlock_rdlock(&s->gate);
    const rocksdb_livefiles_t *files =
        database->db != NULL ? rocksdb_livefiles(database->db) : NULL;
    pthread_rwlock_unlock(&s->gate);
    if (files == NULL)
        return;
    const int count = QUO_MIN(rocksdb_livefiles_count(files),
                              rocksdb_options_get_max_open_files(database->options));
    for (int i = 0; count > OPENED_BY_ROCKSDB && i < count && !atomic_load(&s->stopping); i++) {
        pthread_rwlock_rdlock(&s->gate);
        open_table(database, files, i);
        pthread_rwlock_unlock(&s->gate);
    }
    rocksdb_livefiles_destroy(files);
}
