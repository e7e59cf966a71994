#include "storage-node/engine/rocksdb/table_block.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define OWN "rocksdb" /* the prefix of RocksDB's names for blocks and properties */
#define TRAILER 5u    /* u8 compression, le32 checksum */
#define FOOTER                                                                                     \
    53u /* u8 checksum type, handles of metaindex and index, le32 version, le64 magic              \
         */
#define FOOTER_HANDLES 40u
#define MAGIC UINT64_C(0x88e241b785f4cff7)
#define NOT_COMPRESSED 0u
#define LZ4_COMPRESSED 4u
#define CORRECTED_MAX (64u * 1024)
#define EMPTY_BLOCK_MIN 26u /* the smallest size that fill_with_empty_block() can reach */

static void put_le32(uint8_t *out, uint32_t value)
{
    quo_put_u32(out, __builtin_bswap32(value));
}

/* Returns false at the end of the bytes. */
static bool read_varint(struct quo_slice bytes, size_t *at, uint64_t *ret)
{
    uint64_t value = 0;

    for (unsigned shift = 0; *at < bytes.len && shift < 64; shift += 7) {
        uint8_t byte = bytes.data[(*at)++];
        value |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            *ret = value;
            return true;
        }
    }
    return false;
}

/* Always writes five bytes, whatever the value; RocksDB accepts that. */
static uint8_t *put_varint(uint8_t *out, uint32_t value)
{
    for (int i = 0; i < 4; i++, value >>= 7)
        *out++ = (uint8_t)(value | 0x80);
    *out++ = (uint8_t)value;
    return out;
}

/* Finds the metaindex block, which lists the blocks that are not data. Returns false if the table
 * is not in the format that this store writes. */
static bool read_footer(int fd, struct quo_table_block *ret)
{
    uint8_t footer[FOOTER];
    struct quo_slice handles = quo_slice(footer + 1, FOOTER_HANDLES);
    struct stat file;
    size_t at = 0;

    if (fstat(fd, &file) != 0 || file.st_size < (off_t)FOOTER ||
        pread(fd, footer, FOOTER, file.st_size - (off_t)FOOTER) != (ssize_t)FOOTER)
        return false;
    return footer[0] == QUO_TABLE_CHECKSUM_XXH3 &&
           quo_get_u32(footer + 1 + FOOTER_HANDLES) ==
               __builtin_bswap32(QUO_TABLE_FORMAT_VERSION) &&
           quo_get_u64(footer + FOOTER - 8) == __builtin_bswap64(MAGIC) &&
           read_varint(handles, &at, &ret->offset) && read_varint(handles, &at, &ret->size);
}

/* Turns `size` zeros into a block without entries. Any entry might be out of order, because
 * versions of one key can lie on both sides of the block.
 *
 * Such a block has only restart points, all 0, and their count, so its size is a multiple of 4.
 * (With a count of 0, RocksDB crashes.) To fill any size it is stored as LZ4: one or two zeros, a
 * match that repeats them up to such a multiple, and then the rest as it is. */
static void fill_with_empty_block(uint8_t *block, size_t size)
{
    /* Each 255 bytes of the rest cost one more for its length, which skips every 256th size. */
    const size_t first = (size - EMPTY_BLOCK_MIN) % 256 == 255 ? 2 : 1;
    const size_t beyond = size - EMPTY_BLOCK_MIN - (first - 1);
    const size_t rest = 15 + beyond - beyond / 256;
    const size_t match = 4 + (4 - (first + rest) % 4) % 4;
    const size_t raw = first + match + rest;
    uint8_t *out = put_varint(block, (uint32_t)raw);

    out[0] = (uint8_t)(first << 4 | (match - 4));
    out += 1 + first;
    out[0] = 1; /* The match begins one byte back. */
    out[2] = 15 << 4;
    memset(out + 3, 255, beyond / 256);
    out[3 + beyond / 256] = (uint8_t)(beyond % 256);
    put_le32(block + size - 4, (uint32_t)(raw / 4 - 1));
}

/* RocksDB mixes in the compression byte after the block separately. */
static uint32_t checksum_of(const uint8_t *block, size_t size)
{
    return (uint32_t)XXH3_64bits(block, size) ^ (block[size] * UINT32_C(0x6b9083d9));
}

static uint32_t stored_checksum(const uint8_t *block, size_t size)
{
    return __builtin_bswap32(quo_get_u32(block + size + 1));
}

/* Drops the block from the page cache, because only that copy may be damaged. */
static void evict_from_page_cache(int fd, const struct quo_table_block *block)
{
    posix_fadvise(fd, (off_t)block->offset, (off_t)(block->size + TRAILER), POSIX_FADV_DONTNEED);
}

/* Returns the block with its trailer, to be freed, or NULL if it cannot be read. */
static uint8_t *read_block(int fd, const struct quo_table_block *block)
{
    size_t len = block->size + TRAILER;
    uint8_t *bytes = malloc(len);

    if (bytes != NULL && pread(fd, bytes, len, (off_t)block->offset) == (ssize_t)len)
        return bytes;
    free(bytes);
    return NULL;
}

/* Works like read_block(), but also returns NULL if the block is damaged. */
static uint8_t *read_verified_block(int fd, const struct quo_table_block *block)
{
    uint8_t *bytes = read_block(fd, block);

    if (bytes == NULL || checksum_of(bytes, block->size) == stored_checksum(bytes, block->size))
        return bytes;
    free(bytes);
    return NULL;
}

static bool is_block_intact_on_disk(int fd, const struct quo_table_block *block)
{
    evict_from_page_cache(fd, block);
    uint8_t *bytes = read_verified_block(fd, block);
    const bool is_read = bytes != NULL;

    free(bytes);
    return is_read;
}

/* Adds the trailer, for which `bytes` has room. Returns false with errno. */
static bool write_block_with_trailer(int fd, const struct quo_table_block *block, uint8_t *bytes,
                                     uint8_t compression)
{
    bytes[block->size] = compression;
    put_le32(bytes + block->size + 1, checksum_of(bytes, block->size));
    return pwrite(fd, bytes, block->size + TRAILER, (off_t)block->offset) ==
               (ssize_t)(block->size + TRAILER) &&
           fsync(fd) == 0;
}

/* Table properties */

/* Finds the block's first entry whose key begins with `name`, and reads `count` varints from its
 * value. Returns false if there is none. */
static bool read_varints_by_key_prefix(struct quo_slice block, const char *name, size_t count,
                                       uint64_t *ret)
{
    const size_t name_len = strlen(name);
    size_t at = 0, matched = 0; /* bytes of the name that the last key begins with */
    uint64_t shared, own, value_len;

    if (block.data == NULL)
        return false;
    while (read_varint(block, &at, &shared) && read_varint(block, &at, &own) &&
           read_varint(block, &at, &value_len) && own <= block.len - at &&
           value_len <= block.len - at - own) {
        if (shared <= matched) {
            matched = shared;
            while (matched < name_len && matched - shared < own &&
                   block.data[at + matched - shared] == (uint8_t)name[matched])
                matched++;
        }
        at += own;
        if (matched == name_len) {
            for (size_t i = 0; i < count; i++)
                if (!read_varint(block, &at, &ret[i]))
                    return false;
            return true;
        }
        at += value_len;
    }
    return false;
}

static bool read_properties(int fd, const struct quo_table_block *block,
                            struct quo_table_facts *facts)
{
    uint8_t *bytes = block->size <= CORRECTED_MAX ? read_verified_block(fd, block) : NULL;
    const struct quo_slice entries = quo_slice(bytes, bytes != NULL ? block->size : 0);
    uint64_t keys, values, parts;
    const bool is_read =
        read_varints_by_key_prefix(entries, OWN ".data.size", 1, &facts->data_end) &&
        read_varints_by_key_prefix(entries, OWN ".raw.key.size", 1, &keys) &&
        read_varints_by_key_prefix(entries, OWN ".raw.value.size", 1, &values);

    if (is_read) {
        facts->raw_bytes = keys + values;
        facts->is_old = !read_varints_by_key_prefix(entries, OWN ".index.partitions", 1, &parts);
    }
    free(bytes);
    return is_read;
}

static bool read_table_metadata(int fd, struct quo_table_facts *ret)
{
    struct quo_table_facts facts = {0};
    struct quo_table_block block;
    uint64_t place[2];

    if (!read_footer(fd, &block) || block.size > CORRECTED_MAX)
        return false;
    uint8_t *bytes = read_verified_block(fd, &block);
    const struct quo_slice entries = quo_slice(bytes, bytes != NULL ? block.size : 0);
    /* The index of a filter's parts comes right after them, so its offset is their end. */
    (void)read_varints_by_key_prefix(entries, "partitionedfilter.", 1, &facts.filters_end);
    const bool has_properties = read_varints_by_key_prefix(entries, OWN ".properties", 2, place);
    free(bytes);
    if (!has_properties ||
        !read_properties(fd, &(struct quo_table_block){.offset = place[0], .size = place[1]},
                         &facts))
        return false;
    *ret = facts;
    return true;
}

bool quo_table_read_metadata(int directory, const char *file, struct quo_table_facts *ret)
{
    const int fd = openat(directory, file, O_RDONLY | O_CLOEXEC);
    const bool is_read = fd >= 0 && read_table_metadata(fd, ret);

    if (fd >= 0)
        close(fd);
    return is_read;
}

static bool is_block_within_offsets(const struct quo_table_block *block, uint64_t begin,
                                    uint64_t end)
{
    return block->size > 0 && block->size <= UINT32_MAX && block->offset >= begin &&
           block->offset < end && block->size + TRAILER <= end - block->offset;
}

/* Repair */

/* Returns the index of the one flipped bit that explains the checksum, or SIZE_MAX if none does. */
static size_t find_flipped_bit(uint8_t *bytes, size_t size)
{
    uint32_t stored = stored_checksum(bytes, size), difference = checksum_of(bytes, size) ^ stored;

    if (difference != 0 && (difference & (difference - 1)) == 0)
        return 8 * (size + 1) + (size_t)__builtin_ctz(difference);
    for (size_t bit = 0; bit < 8 * (size + 1); bit++) {
        uint8_t mask = (uint8_t)(1u << bit % 8);
        bytes[bit / 8] ^= mask;
        bool explains = checksum_of(bytes, size) == stored;
        bytes[bit / 8] ^= mask;
        if (explains)
            return bit;
    }
    return SIZE_MAX;
}

/* A damaged part of a filter is zeroed, which RocksDB reads as "any key may be there". */
static enum quo_status fix_bit_flip_or_zero_filter(int fd, const struct quo_table_block *block,
                                                   uint8_t *bytes)
{
    struct quo_table_facts facts;
    size_t bit;

    if (checksum_of(bytes, block->size) == stored_checksum(bytes, block->size))
        return QUO_OK;
    if (read_table_metadata(fd, &facts) &&
        is_block_within_offsets(block, facts.data_end, facts.filters_end)) {
        memset(bytes, 0, block->size);
        return write_block_with_trailer(fd, block, bytes, NOT_COMPRESSED) ? QUO_OK : QUO_IO_ERROR;
    }
    bit = find_flipped_bit(bytes, block->size);
    if (bit == SIZE_MAX)
        return QUO_UNSUPPORTED;
    bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    return pwrite(fd, bytes + bit / 8, 1, (off_t)(block->offset + bit / 8)) == 1 && fsync(fd) == 0
               ? QUO_OK
               : QUO_IO_ERROR;
}

enum quo_status quo_table_block_try_repair(int directory, const struct quo_table_block *block)
{
    int fd = openat(directory, block->file, O_RDWR | O_CLOEXEC);
    enum quo_status status = QUO_UNSUPPORTED;
    struct quo_table_block list;
    uint8_t *bytes = NULL;

    if (fd < 0)
        return QUO_IO_ERROR;
    evict_from_page_cache(fd, block);
    if (block->size > 0 && block->size <= CORRECTED_MAX && read_footer(fd, &list))
        bytes = read_block(fd, block);
    if (bytes != NULL)
        status = fix_bit_flip_or_zero_filter(fd, block, bytes);
    free(bytes);
    close(fd);
    return status;
}

bool quo_table_block_is_data(int directory, const struct quo_table_block *block)
{
    struct quo_table_facts facts;

    return quo_table_read_metadata(directory, block->file, &facts) &&
           is_block_within_offsets(block, 0, facts.data_end);
}

static enum quo_status overwrite_damaged_block(int fd, const struct quo_table_block *block,
                                               const char **ret_why)
{
    uint8_t *bytes;
    struct quo_table_facts facts;
    bool written;

    *ret_why = "it is not in a data block";
    if (!read_table_metadata(fd, &facts) || !is_block_within_offsets(block, 0, facts.data_end))
        return QUO_UNSUPPORTED;
    if (is_block_intact_on_disk(fd, block))
        return QUO_OK;
    *ret_why = "the block is too small";
    if (block->size < EMPTY_BLOCK_MIN)
        return QUO_UNSUPPORTED;
    *ret_why = "out of memory";
    bytes = calloc(1, block->size + TRAILER);
    if (bytes == NULL)
        return QUO_IO_ERROR;
    fill_with_empty_block(bytes, block->size);
    written = write_block_with_trailer(fd, block, bytes, LZ4_COMPRESSED);
    free(bytes);
    *ret_why = strerror(errno);
    return written ? QUO_OK : QUO_IO_ERROR;
}

enum quo_status quo_table_block_empty(int directory, const struct quo_table_block *block, char *why,
                                      size_t why_size)
{
    int fd = openat(directory, block->file, O_RDWR | O_CLOEXEC);
    enum quo_status status = QUO_IO_ERROR;
    const char *reason = strerror(errno);

    if (fd < 0 && errno == ENOENT)
        return QUO_NOT_FOUND;
    if (fd >= 0) {
        status = overwrite_damaged_block(fd, block, &reason);
        close(fd);
    }
    if (status != QUO_OK)
        snprintf(why, why_size, "the damage in %s at byte %" PRIu64 " cannot be taken out: %s",
                 block->file, block->offset, reason);
    return status;
}
