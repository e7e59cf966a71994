/* Mending single blocks, in a small table that is built by hand in RocksDB's format. */
#include "tests/conformance/faulty_disk.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "storage-node/engine/rocksdb/table_block.h"

enum { TRAILER = 5, FILTER_AT = 33, PROPERTIES_AT = 48, LIST_AT = 127, FOOTER_AT = 200 };

/* An entry has three lengths: of what its key shares with the last one, of the rest, and of its
 * value. The lengths and values are octal. */
static const char properties[] =
    "\0\21\1rocksdb.data.size\41\10\14\1raw.key.size\3\14\12\2value.size\200\1";
static const char list[] = "\0\23\2partitionedfilter.x\60\0\0\22\2rocksdb.properties\60\64";
static const struct quo_table_block data = {"1.sst", 0, 28}, filter = {"1.sst", FILTER_AT, 10};
static uint8_t table[FOOTER_AT + 53];

static void put_block(size_t at, const char *bytes, size_t size)
{
    memcpy(table + at, bytes, size);
    table[at + size] = 0;
    quo_put_u32(table + at + size + 1, __builtin_bswap32((uint32_t)XXH3_64bits(bytes, size)));
}

/* The file gets these bits flipped in one byte, while `table` stays sound. */
static void save_table(size_t at, uint8_t bits)
{
    const uint8_t footer[] = {QUO_TABLE_CHECKSUM_XXH3, LIST_AT, sizeof list - 1,
                              [41] = QUO_TABLE_FORMAT_VERSION};

    put_block(0, "twenty-eight bytes of a data block", data.size);
    put_block(FILTER_AT, "the filter", filter.size);
    put_block(PROPERTIES_AT, properties, sizeof properties - 1);
    put_block(LIST_AT, list, sizeof list - 1);
    memcpy(table + FOOTER_AT, footer, sizeof footer);
    quo_put_u64(table + sizeof table - 8, __builtin_bswap64(UINT64_C(0x88e241b785f4cff7)));
    table[at] ^= bits;
    put_file(data.file, table, sizeof table);
    table[at] ^= bits;
}

static void expect_table_on_disk(void)
{
    uint8_t found[sizeof table + 1];
    const int fd = openat(disk.directory, data.file, O_RDONLY);

    assert_int_equal(read(fd, found, sizeof found), sizeof table);
    assert_memory_equal(found, table, sizeof table);
    close(fd);
}

static enum quo_status replace_block(const struct quo_table_block *block)
{
    return quo_table_block_empty(disk.directory, block, why, sizeof why);
}

TEST(nothing_is_believed_of_a_table_with_another_format_or_damaged_properties)
{
    static const size_t places[] = {PROPERTIES_AT + 20, LIST_AT + 22, FOOTER_AT, FOOTER_AT + 41,
                                    sizeof table - 1};
    struct quo_table_facts facts;

    for (size_t i = 0; i < QUO_COUNT(places); i++) {
        save_table(places[i], 2);
        assert_false(quo_table_read_metadata(disk.directory, data.file, &facts));
        expect_refusal(replace_block(&data), QUO_UNSUPPORTED, "not in a data block");
    }
    assert_int_equal(quo_table_block_try_repair(disk.directory, &data), QUO_UNSUPPORTED);
    save_table(0, 0);
    assert_true(quo_table_read_metadata(disk.directory, data.file, &facts));
    assert_true(facts.raw_bytes == 3 + 128 && facts.is_old);
    for (struct quo_table_block at = data; at.offset < 40; at.offset++)
        for (at.size = 0; at.size < 3; at.size++)
            assert_int_equal(quo_table_block_is_data(disk.directory, &at),
                             at.size > 0 && at.offset + at.size + TRAILER <= FILTER_AT);
}

static enum quo_status mend_bit(void)
{
    save_table(0, 1);
    return quo_table_block_try_repair(disk.directory, &data);
}

TEST(any_one_bit_of_a_block_or_its_trailer_is_set_right_but_no_two)
{
    expect_durable(mend_bit, "ws", false);
    for (size_t at = 0; at < FILTER_AT; at++) {
        save_table(at, 3);
        assert_int_equal(quo_table_block_try_repair(disk.directory, &data), QUO_UNSUPPORTED);
        save_table(at, (uint8_t)(1u << at % 8));
        for (int again = 0; again < 2; again++)
            assert_int_equal(quo_table_block_try_repair(disk.directory, &data), QUO_OK);
        expect_table_on_disk();
    }
    assert_int_equal(quo_table_block_try_repair(disk.directory,
                                                &(struct quo_table_block){"1.sst", FOOTER_AT, 99}),
                     QUO_UNSUPPORTED);
}

static enum quo_status replace_damaged_block(void)
{
    save_table(0, 3);
    expect_refusal(replace_block(&filter), QUO_UNSUPPORTED, "1.sst at byte 33");
    expect_refusal(replace_block(&(struct quo_table_block){"1.sst", 0, 25}), QUO_UNSUPPORTED,
                   "too small");
    return replace_block(&data);
}

TEST(a_damaged_block_becomes_an_empty_one)
{
    assert_int_equal(replace_block(&data), QUO_NOT_FOUND);
    assert_int_equal(quo_table_block_try_repair(disk.directory, &data), QUO_IO_ERROR);
    expect_refusal(replace_block(&(struct quo_table_block){".", 0, 28}), QUO_IO_ERROR,
                   strerror(EISDIR));
    expect_durable(replace_damaged_block, "ws", true);
    /* This expands to 24 bytes: five restart points and their count. */
    put_block(0, "\230\200\200\200\0\22\0\1\0\360\2\0\0\0\0\0\0\0\0\0\0\0\0\0\5\0\0\0", data.size);
    table[data.size] = 4;
    quo_put_u32(table + data.size + 1, __builtin_bswap32((uint32_t)XXH3_64bits(table, data.size) ^
                                                         4 * UINT32_C(0x6b9083d9)));
    expect_table_on_disk();
}
