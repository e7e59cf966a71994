/* A database without the engine's threads and without compactions of its own, so that a test
 * decides which tables there are. The test also decides how large and how full the disk is. */
#ifndef QUORATE_TESTS_BARE_DATABASE_H
#define QUORATE_TESTS_BARE_DATABASE_H

#include "tests/conformance/engine_fixture.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <sys/statvfs.h>

#include "storage-node/engine/rocksdb/database_rocksdb.h"

#define MIB (UINT64_C(1) << 20)
#define RECORD_BYTES UINT64_C(4096) /* Each record fills a block. */

static struct scratch folder;
static struct quo_engine_options wanted;
static struct quo_database database;
static int directory;
static char why[1024];
static _Atomic uint64_t disk_free, disk_size; /* A disk of size 0 cannot be measured. */

int fstatvfs(int fd, struct statvfs *ret)
{
    *ret = (struct statvfs){.f_frsize = 1, .f_bavail = disk_free, .f_blocks = disk_size};
    return fd >= 0 && disk_size > 0 ? 0 : -1;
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

static inline void open_database(void)
{
    assert_int_equal(quo_database_open(&database, folder.root, false, why, sizeof why), QUO_OK);
}

static inline void database_setup(void)
{
    scratch_make(&folder);
    directory = open(folder.root, O_RDONLY | O_DIRECTORY);
    disk_free = disk_size = MIB * MIB;
    database = (struct quo_database){0};
    wanted = (struct quo_engine_options){
        .path = folder.root, .block_cache_bytes = 8 * MIB, .write_buffer_bytes = 16 * MIB};
    assert_int_equal(quo_database_build_options(&database, &wanted, why, sizeof why), QUO_OK);
    open_database();
}

static inline int database_teardown(void)
{
    quo_database_free(&database);
    scratch_remove(&folder);
    return close(directory);
}

/* The key is valid until the next call. */
static inline struct quo_slice key_of(uint32_t partition)
{
    static uint8_t key[8];

    quo_put_u16(key, (uint16_t)partition);
    return quo_slice(key, sizeof key);
}

/* The table has one record, which cannot be compressed, in each of these partitions. */
static inline void write_table(enum quo_family family, uint32_t first, uint32_t end)
{
    rocksdb_writeoptions_t *writing = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flushing = rocksdb_flushoptions_create();
    char value[RECORD_BYTES], *message = NULL;
    unsigned seed = 1;

    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (char)rand_r(&seed);
    for (uint32_t i = first; i < end; i++)
        rocksdb_put_cf(database.db, writing, database.families[family],
                       (const char *)key_of(i).data, 8, value, sizeof value, &message);
    rocksdb_flush_cf(database.db, flushing, database.families[family], &message);
    rocksdb_writeoptions_destroy(writing);
    rocksdb_flushoptions_destroy(flushing);
    assert_null(message);
}

#endif
