#include "storage-node/engine/table_block.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define TRAILER 5u /* u8 compression, le32 checksum */
#define FOOTER                                                                                     \
    53u /* u8 checksum type, handles of metaindex and index, le32 version, le64 magic              \
         */
#define FOOTER_HANDLES 40u
#define MAGIC UINT64_C(0x88e241b785f4cff7)
#define NOT_COMPRESSED 0u
#define INTERNAL_KEY_TAIL 8u /* u8 type, le56 sequence number */
#define DELETION 0u
/* The oldest that a write can have. RocksDB gives 0 to what is on the last level, where the same
 * key may be: it aborts when it meets two with 0. */
#define OLDEST 1u
#define CORRECTED_MAX (64u * 1024)
#define RESTARTS 8u       /* one at 0, and their count */
#define ENTRY_LENGTHS 11u /* shared, key, value */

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

/* In five bytes, whatever the value: readers take that too. */
static uint8_t *put_varint(uint8_t *out, uint32_t value)
{
    for (int i = 0; i < 4; i++, value >>= 7)
        *out++ = (uint8_t)(value | 0x80);
    *out++ = (uint8_t)value;
    return out;
}

/* Where the index begins; returns 0 if this is not a table of the kind that this store writes. */
static uint64_t index_offset(int fd)
{
    uint8_t footer[FOOTER];
    struct quo_slice handles = quo_slice(footer + 1, FOOTER_HANDLES);
    struct stat file;
    uint64_t handle[3];
    size_t at = 0;

    if (fstat(fd, &file) != 0 || file.st_size < (off_t)FOOTER ||
        pread(fd, footer, FOOTER, file.st_size - (off_t)FOOTER) != (ssize_t)FOOTER)
        return 0;
    if (footer[0] != QUO_TABLE_CHECKSUM_XXH3 ||
        quo_get_u32(footer + 1 + FOOTER_HANDLES) != __builtin_bswap32(QUO_TABLE_FORMAT_VERSION) ||
        quo_get_u64(footer + FOOTER - 8) != __builtin_bswap64(MAGIC))
        return 0;
    for (size_t i = 0; i < QUO_COUNT(handle); i++)
        if (!read_varint(handles, &at, &handle[i]))
            return 0;
    return handle[2];
}

/* One entry, whose value of zeros fills the block. Returns false when there is no room for it. */
static bool fill(uint8_t *block, size_t size, struct quo_slice key)
{
    size_t used = ENTRY_LENGTHS + key.len + INTERNAL_KEY_TAIL + RESTARTS;
    uint8_t *out = block + 1; /* nothing is shared with a key before */

    if (size < used)
        return false;
    memset(block, 0, size);
    out = put_varint(out, (uint32_t)(key.len + INTERNAL_KEY_TAIL));
    out = put_varint(out, (uint32_t)(size - used));
    memcpy(out, key.data, key.len);
    out[key.len] = DELETION;
    out[key.len + 1] = OLDEST;
    put_le32(block + size - 4, 1);
    return true;
}

/* The byte behind the block counts in a way of its own. */
static uint32_t checksum_of(const uint8_t *block, size_t size)
{
    return (uint32_t)XXH3_64bits(block, size) ^ (block[size] * UINT32_C(0x6b9083d9));
}

static uint32_t stored_checksum(const uint8_t *block, size_t size)
{
    return __builtin_bswap32(quo_get_u32(block + size + 1));
}

/* Returns the block and its trailer as they are on disk, to be freed; NULL when they cannot be had.
 */
static uint8_t *read_block(int fd, const struct quo_table_block *block)
{
    size_t len = block->size + TRAILER;
    uint8_t *bytes = malloc(len);

    /* What is wrong may be the copy in memory. */
    posix_fadvise(fd, (off_t)block->offset, (off_t)len, POSIX_FADV_DONTNEED);
    if (bytes != NULL && pread(fd, bytes, len, (off_t)block->offset) == (ssize_t)len)
        return bytes;
    free(bytes);
    return NULL;
}

static bool is_sound(int fd, const struct quo_table_block *block)
{
    uint8_t *bytes = read_block(fd, block);
    bool ret =
        bytes != NULL && checksum_of(bytes, block->size) == stored_checksum(bytes, block->size);

    free(bytes);
    return ret;
}

/* Returns the number of the bit, counted from the block's beginning; SIZE_MAX: it is not one. */
static size_t find_changed_bit(uint8_t *bytes, size_t size)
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

static enum quo_status correct(int fd, const struct quo_table_block *block, uint8_t *bytes)
{
    size_t bit;

    if (checksum_of(bytes, block->size) == stored_checksum(bytes, block->size))
        return QUO_OK;
    bit = find_changed_bit(bytes, block->size);
    if (bit == SIZE_MAX)
        return QUO_UNSUPPORTED;
    bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    return pwrite(fd, bytes + bit / 8, 1, (off_t)(block->offset + bit / 8)) == 1 && fsync(fd) == 0
               ? QUO_OK
               : QUO_IO_ERROR;
}

enum quo_status quo_table_block_correct(int directory, const struct quo_table_block *block)
{
    int fd = openat(directory, block->file, O_RDWR | O_CLOEXEC);
    enum quo_status status = QUO_UNSUPPORTED;
    uint8_t *bytes = NULL;

    if (fd < 0)
        return QUO_IO_ERROR;
    if (block->size > 0 && block->size <= CORRECTED_MAX && index_offset(fd) != 0)
        bytes = read_block(fd, block);
    if (bytes != NULL)
        status = correct(fd, block, bytes);
    free(bytes);
    close(fd);
    return status;
}

/* The filter stands between the data and the index. */
static bool is_data(int fd, const struct quo_table_block *block)
{
    uint64_t index = index_offset(fd);
    return block->size > 0 && block->size <= UINT32_MAX && block->offset < index &&
           block->size + TRAILER < index - block->offset;
}

bool quo_table_block_is_data(int directory, const struct quo_table_block *block)
{
    int fd = openat(directory, block->file, O_RDONLY | O_CLOEXEC);
    bool ret = fd >= 0 && is_data(fd, block);

    if (fd >= 0)
        close(fd);
    return ret;
}

static enum quo_status replace(int fd, const struct quo_table_block *block, struct quo_slice key,
                               const char **ret_why)
{
    uint8_t *bytes;
    bool written;

    *ret_why = "it is not in a data block";
    if (!is_data(fd, block))
        return QUO_UNSUPPORTED;
    if (is_sound(fd, block))
        return QUO_OK;
    *ret_why = "out of memory";
    bytes = malloc(block->size + TRAILER);
    if (bytes == NULL)
        return QUO_IO_ERROR;
    if (!fill(bytes, block->size, key)) {
        free(bytes);
        *ret_why = "the block is too small";
        return QUO_UNSUPPORTED;
    }
    bytes[block->size] = NOT_COMPRESSED;
    put_le32(bytes + block->size + 1, checksum_of(bytes, block->size));
    written = pwrite(fd, bytes, block->size + TRAILER, (off_t)block->offset) ==
                  (ssize_t)(block->size + TRAILER) &&
              fsync(fd) == 0;
    free(bytes);
    *ret_why = strerror(errno);
    return written ? QUO_OK : QUO_IO_ERROR;
}

enum quo_status quo_table_block_replace(int directory, const struct quo_table_block *block,
                                        struct quo_slice key, char *why, size_t why_size)
{
    int fd = openat(directory, block->file, O_RDWR | O_CLOEXEC);
    enum quo_status status = QUO_IO_ERROR;
    const char *reason = strerror(errno);

    if (fd < 0 && errno == ENOENT)
        return QUO_NOT_FOUND;
    if (fd >= 0) {
        status = replace(fd, block, key, &reason);
        close(fd);
    }
    if (status != QUO_OK)
        snprintf(why, why_size, "the damage in %s at byte %" PRIu64 " cannot be taken out: %s",
                 block->file, block->offset, reason);
    return status;
}
