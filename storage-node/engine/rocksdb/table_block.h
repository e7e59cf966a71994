/* Takes a damaged data block out of a table file of RocksDB, so that the rest of the file can be
 * read and compacted again: it is replaced by an empty block of the same size.
 *
 * The block's entries are lost, including deletions, so older values of its keys may reappear. The
 * caller must know these keys, and must not trust the store about them.
 *
 * Source: RocksDB 7.8.3, table/format.cc (footer, checksums), table/meta_blocks.cc (properties) and
 * table/block_based/block_builder.cc (entries of varint32 shared, unshared and value length, key,
 * value; le32 restarts and their count); LZ4's description of its block format.
 *
 * Threads: any; the functions block on file I/O. No store may have the file open.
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

/* A table's properties. Its data blocks come first, then its filter, then everything else. */
struct quo_table_facts {
    uint64_t data_end;
    uint64_t filters_end; /* 0: the filter is in one piece */
    uint64_t raw_bytes;   /* the size of keys and values before compression */
    bool is_old;          /* its index is in one piece, as earlier releases wrote it */
};

/* Returns false if they cannot be read. The store may have the file open. */
bool quo_table_read_metadata(int directory, const char *file, struct quo_table_facts *ret);

/* Returns whether the block is one of a table's data, and not of its index, filter or
 * properties. */
bool quo_table_block_is_data(int directory, const struct quo_table_block *block);

/* Corrects a single flipped bit, found by the checksum, in any kind of block up to 64 KiB. Other
 * damage is mistaken for one with a chance of 1 in 8,000 in the longest block, so use this only for
 * data that no other node has. A damaged part of a filter is replaced by one that lets every key
 * pass. The store may have the file open. Returns QUO_OK if the block is now sound on disk,
 * QUO_UNSUPPORTED if it cannot be corrected, or QUO_IO_ERROR. */
enum quo_status quo_table_block_try_repair(int directory, const struct quo_table_block *block);

/* Replaces the block by an empty one. Returns QUO_OK if the new block is on disk or the old one is
 * sound after all; QUO_NOT_FOUND if the file is gone; QUO_UNSUPPORTED if this is not a data block
 * or is too small; or QUO_IO_ERROR. The last two come with a sentence in `why`. */
enum quo_status quo_table_block_empty(int directory, const struct quo_table_block *block, char *why,
                                      size_t why_size);

#endif
