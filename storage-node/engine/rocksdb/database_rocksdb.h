/* A RocksDB database with the families of a node: how it is tuned, opened and closed.
 *
 * Threads: any may read it while it is open. Who opens, closes or frees it is alone with it.
 */
#ifndef QUORATE_NODE_ENGINE_DATABASE_ROCKSDB_H
#define QUORATE_NODE_ENGINE_DATABASE_ROCKSDB_H

#include <rocksdb/c.h>

#include "storage-node/engine/engine.h"

/* RocksDB wants its default family opened too; nothing is in it. */
#define QUO_DATABASE_FAMILIES (QUO_FAMILY_COUNT + 1)

/* Every key is shorter. The longest are of hints: QUO_STORAGE_KEY_MAX and some bytes. */
#define QUO_DATABASE_KEY_MAX 4200u

/* RocksDB's slices may not be NULL, not even empty ones. */
static inline const char *quo_database_chars(struct quo_slice slice)
{
    return slice.data == NULL ? "" : (const char *)slice.data;
}

/* That a key begins with. A key that is too short for it counts as if zeros followed. */
static inline uint32_t quo_database_partition(struct quo_slice key)
{
    const uint8_t bytes[2] = {key.len > 0 ? key.data[0] : 0, key.len > 1 ? key.data[1] : 0};
    return quo_get_u16(bytes);
}

/* Zero-initialise. */
struct quo_database {
    rocksdb_t *db; /* NULL while it is closed */
    rocksdb_column_family_handle_t *families[QUO_DATABASE_FAMILIES];
    rocksdb_cache_t *cache;
    uint64_t cache_bytes;
    rocksdb_options_t *options;
    rocksdb_options_t *family_options[QUO_DATABASE_FAMILIES];
};

/* By the number of the family. */
extern const char *const quo_database_family_names[QUO_DATABASE_FAMILIES];

/* Returns its number; QUO_DATABASE_FAMILIES: no family has this name. */
int quo_database_family_of(const char *name);

/* Makes the options, once, with which it is opened from then on. QUO_OK; QUO_IO_ERROR, with a
 * sentence in `why`. */
enum quo_status quo_database_tune(struct quo_database *database,
                                  const struct quo_engine_options *wanted, char *why,
                                  size_t why_size);

/* `compacts`: whether tables are merged in the background. QUO_OK; QUO_CORRUPT or QUO_IO_ERROR,
 * with RocksDB's message in `why`: then it stays closed. */
enum quo_status quo_database_open(struct quo_database *database, const char *path, bool compacts,
                                  char *why, size_t why_size);
/* The same, but for reading only. Requires that no process writes to `path` until it is closed. */
enum quo_status quo_database_open_read_only(struct quo_database *database, const char *path,
                                            char *why, size_t why_size);

/* Does nothing if it is closed. */
void quo_database_close(struct quo_database *database);
/* Drops the blocks of tables that are in memory. */
void quo_database_forget_blocks(struct quo_database *database);
/* Closes it, too. */
void quo_database_free(struct quo_database *database);

/* A property of RocksDB that is a number, as the sum over all families; 0 while it is closed. */
uint64_t quo_database_sum(const struct quo_database *database, const char *property);
/* Likewise, of the whole database. */
uint64_t quo_database_figure(const struct quo_database *database, const char *property);

#endif
