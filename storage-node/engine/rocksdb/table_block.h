/* Takes a damaged data block out of a table file of RocksDB, so that the rest of the file can be
 * read and compacted again: in its place comes a block of the same size that holds one deletion.
 *
 * What the block held is gone, deletions too, so older values of its keys may show again. Whoever
 * calls this must know these keys, and not believe what the store says of them.
 *
 * Source: RocksDB 7.8.3, table/format.cc (footer, checksums), table/meta_blocks.cc (properties) and
 * table/block_based/block_builder.cc (entries of varint32 shared, unshared and value length, key,
 * value; le32 restarts and their count).
 *
 * Threads: any; reads and writes the file, blocks. No store may have the file open.
 */
#ifndef QUORATE_NODE_TABLE_BLOCK_H
#define QUORATE_NODE_TABLE_BLOCK_H

#include "quorate/base.h"
#include "quorate/status.h"

/* The kind of tables that the store writes, in RocksDB's numbers. */
#define QUO_TABLE_FORMAT_VERSION 5u
#define QUO_TABLE_CHECKSUM_XXH3 4u

/* A block as RocksDB names it in its messages. */
struct quo_table_block {
    char file[32]; /* in the store's directory */
    uint64_t offset, size;
};

/* What a table says of itself. Its data come first, then its filter, then all else. */
struct quo_table_facts {
    uint64_t data_end;
    uint64_t filters_end; /* 0: the filter is in one piece */
    uint64_t raw_bytes;   /* of keys and values, before compression */
    bool is_old;          /* its index is in one piece, as earlier releases wrote it */
};

/* Returns false if they cannot be read. The store may have the file open. */
bool quo_table_read_facts(int directory, const char *file, struct quo_table_facts *ret);

/* Whether the block is one of a table's data, and not of its index, filter or properties. */
bool quo_table_block_is_data(int directory, const struct quo_table_block *block);

/* Looks for the one bit whose change explains the checksum, and sets it right, in a block of any
 * sort up to 64 KiB. Damage of another sort passes for that with a chance of 1 in 8,000 for the
 * longest block, so this is for what can be had from nobody else. A damaged part of a filter is
 * replaced by one that lets every key pass. The store may have the file open.
 * QUO_OK: the block is sound on disk; QUO_UNSUPPORTED: it cannot be corrected; QUO_IO_ERROR. */
enum quo_status quo_table_block_correct(int directory, const struct quo_table_block *block);

/* `key` is where the deletion is put: no key before the block may be above it, and none behind the
 * block at or below it. QUO_OK: the new block is on disk, or the old one is sound after all;
 * QUO_NOT_FOUND: the file is gone, and the damage with it; QUO_UNSUPPORTED: this is no data block,
 * or one that has no room; QUO_IO_ERROR. In the last two cases `why` says it. */
enum quo_status quo_table_block_replace(int directory, const struct quo_table_block *block,
                                        struct quo_slice key, char *why, size_t why_size);

#endif
