/* Lets the engine write tables as earlier releases did: index and filter in one piece, and
 * LZ4 on every level. The functions here stand before RocksDB's own. */
#ifndef QUORATE_TESTS_OLD_TABLES_H
#define QUORATE_TESTS_OLD_TABLES_H

#include <dlfcn.h>
#include <stdint.h>

/* Of stores that are opened from now on. */
static bool writes_old_tables;

#define UNLESS_OLD(name, type)                                                                     \
    void name(void *options, type value);                                                          \
    void name(void *options, type value)                                                           \
    {                                                                                              \
        if (!writes_old_tables)                                                                    \
            ((void (*)(void *, type))(uintptr_t)dlsym(RTLD_NEXT, #name))(options, value);          \
    }

UNLESS_OLD(rocksdb_block_based_options_set_index_type, int)
UNLESS_OLD(rocksdb_block_based_options_set_partition_filters, unsigned char)
UNLESS_OLD(rocksdb_options_set_bottommost_compression, int)

#endif
