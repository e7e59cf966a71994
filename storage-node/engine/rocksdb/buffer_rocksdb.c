#include "storage-node/engine/rocksdb/buffer_rocksdb.h"

#include <inttypes.h>
#include <stdio.h>

/* A start after a crash inserts every record of the log again, which takes about as long for a tiny
 * one as for a large one. So the buffer holds at most one for this many bytes of its base size. */
#define BASE_BYTES_PER_RECORD 256u

bool quo_write_buffer_check(struct quo_write_buffer *buffer, const struct quo_database *database,
                            uint64_t beyond_reserve, uint64_t beyond_floor)
{
    if (!atomic_load(&buffer->has_extra))
        return false;
    const bool must_shrink = beyond_reserve < QUO_ENGINE_EXTRA_BUFFER_DISK_BYTES;
    const uint64_t records = quo_database_family_property(database, QUO_FAMILY_DATA,
                                                          "rocksdb.num-entries-active-mem-table");
    /* A flush that does not fit would stop deletes too. */
    const bool is_due =
        (must_shrink || records >= buffer->base_bytes / BASE_BYTES_PER_RECORD) &&
        quo_database_sum_property(database, "rocksdb.cur-size-all-mem-tables") < beyond_floor;

    atomic_store(&buffer->must_shrink, must_shrink);
    atomic_store(&buffer->is_flush_due, is_due);
    return is_due;
}

/* The new size takes effect even if RocksDB cannot save it. The options keep it for a reopening. */
static void shrink_memtable(struct quo_database *database, uint64_t bytes)
{
    char number[24], *message = NULL;
    const char *const name = "write_buffer_size", *const value = number;

    snprintf(number, sizeof number, "%" PRIu64, bytes);
    rocksdb_set_options_cf(database->db, database->families[QUO_FAMILY_DATA], 1, &name, &value,
                           &message);
    rocksdb_free(message);
    rocksdb_options_set_write_buffer_size(database->family_options[QUO_FAMILY_DATA], bytes);
}

/* RocksDB allocates a log for a whole memtable in advance. So only the flush, which begins a new
 * log, gives the disk's space back. After a failure, the next check asks again. */
void quo_write_buffer_flush_if_due(struct quo_write_buffer *buffer, struct quo_database *database)
{
    if (!atomic_load(&buffer->is_flush_due))
        return;
    const bool shrinks = atomic_load(&buffer->must_shrink);

    if (shrinks)
        shrink_memtable(database, buffer->base_bytes / QUO_DATA_BUFFER_SHARE);
    if (quo_database_flush_all_families(database) && shrinks)
        atomic_store(&buffer->has_extra, false);
    atomic_store(&buffer->is_flush_due, false);
}
