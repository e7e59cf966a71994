/* The check of write-ahead logs, on logs that are built by hand: what it finds, and where. */
#include "tests/conformance/faulty_disk.h"

#include "storage-node/engine/crc32c.h"
#include "storage-node/engine/rocksdb/wal_check.h"

enum { FULL = 1, FIRST, MIDDLE, LAST };
enum { HEADER = 7, SHORTEST = HEADER + 12, PAGE = 4096, BLOCK = 32768 };

static uint8_t bytes[3 * BLOCK];
static size_t len;
static uint64_t last;
static struct quo_wal_tail tail;

/* Appends a record of `size` bytes in all, which begins like a batch of one write. */
static void add_record(uint8_t type, uint8_t sequence, size_t size)
{
    const size_t payload = size - HEADER;
    const uint8_t head[SHORTEST] = {
        [4] = (uint8_t)payload, (uint8_t)(payload >> 8), type, sequence, [15] = 1};

    memset(bytes + len, 'v', size);
    memcpy(bytes + len, head, sizeof head);
    const uint32_t crc = quo_crc32c(quo_slice(bytes + len + 6, 1 + payload));
    quo_put_u32(bytes + len, __builtin_bswap32((crc >> 15 | crc << 17) + 0xa282ead8u));
    len += size;
}

/* Saves the records under this name, and checks all logs. */
static enum quo_status check_with(const char *name)
{
    put_file(name, bytes, len);
    len = 0;
    return quo_wal_check(disk.scratch.root, &last, &tail, why, sizeof why);
}

static void expect_sound(const char *name, uint64_t sequence, uint64_t cut_at)
{
    assert_int_equal(check_with(name), QUO_OK);
    assert_int_equal(last, sequence);
    assert_int_equal(tail.found ? tail.offset : 0, cut_at);
}

TEST(a_record_out_of_place_is_named_although_its_checksum_is_right)
{
    static const struct {
        uint8_t before, type, sequence, size;
        const char *words;
    } cases[] = {{FULL, 0, 2, SHORTEST, "1.log is damaged at byte 32768 (an unknown type)"},
                 {FULL, LAST + 1, 2, SHORTEST, "unknown type"},
                 {FULL, LAST, 2, SHORTEST, "in pieces"},
                 {FIRST, FULL, 2, SHORTEST, "in pieces"},
                 {FULL, FULL, 2, SHORTEST - 1, "without a header"},
                 {FULL, FULL, 2, HEADER, "without a header"},
                 {FULL, FULL, 3, SHORTEST, "a missing batch"}};

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        add_record(cases[i].before, 1, BLOCK);
        add_record(cases[i].type, cases[i].sequence, cases[i].size);
        expect_refusal(check_with("1.log"), QUO_CORRUPT, cases[i].words);
    }
}

TEST(only_a_whole_record_that_begins_a_batch_shows_that_a_length_is_wrong)
{
    for (int flaw = 0; flaw < 3; flaw++)
        for (uint8_t type = FULL; type <= (uint8_t)LAST; type++) {
            add_record(FULL, 1, 100);
            bytes[5] = 1;
            add_record(type, 2, SHORTEST - (flaw == 1));
            len += flaw == 1;
            bytes[100] ^= flaw == 2;
            assert_int_equal(check_with("1.log"),
                             flaw == 0 && type <= FIRST ? QUO_CORRUPT : QUO_OK);
        }
}

/* The second batch begins in the middle of a page, and its last page has only these zeros. */
static void add_batches_ending_in_zeros(size_t zeros)
{
    add_record(FULL, 1, 100);
    add_record(FIRST, 2, BLOCK - 100);
    add_record(LAST, 0, PAGE + zeros);
    memset(bytes + len - zeros, 0, zeros);
}

TEST(a_batch_is_cut_off_only_if_a_page_of_it_was_never_written)
{
    add_batches_ending_in_zeros(31);
    expect_refusal(check_with("1.log"), QUO_CORRUPT, "byte 32768 (a wrong checksum)");
    add_batches_ending_in_zeros(0);
    bytes[105] = 0xff;
    expect_refusal(check_with("1.log"), QUO_CORRUPT, "byte 100 (a wrong length)");
    add_batches_ending_in_zeros(32);
    expect_sound("1.log", 1, 100);
    expect_sound("2.log", 1, 100);
    add_record(FULL, 2, SHORTEST);
    expect_refusal(check_with("2.log"), QUO_CORRUPT, "the log before it was cut");
}

TEST(one_changed_byte_of_a_checksum_is_no_power_cut_even_before_zeros)
{
    for (size_t at = 0; at < 4; at++) {
        add_record(FULL, 1, PAGE);
        memset(bytes + PAGE, 0, PAGE);
        len += PAGE;
        bytes[at] ^= 0x55;
        expect_refusal(check_with("1.log"), QUO_CORRUPT, "byte 0 (a wrong checksum)");
    }
}

TEST(after_a_torn_log_the_next_one_must_go_on_without_a_gap)
{
    /* The log ends in a header, in a record, between two fragments, or in reserved space. */
    static const size_t ends[] = {103, 150, 200, 300};

    for (size_t i = 0; i < QUO_COUNT(ends); i++) {
        add_record(FULL, 1, 100);
        add_record(FIRST, 2, 100);
        memset(bytes + len, 0, 100);
        put_file("9.log", bytes, ends[i]);
        len = 0;
        add_record(FULL, 3, BLOCK);
        expect_refusal(check_with("10.log"), QUO_CORRUPT, "10.log is damaged at byte 0 (the log");
        add_record(FULL, 2, SHORTEST);
        expect_sound("10.log", 2, 0);
    }
    add_record(FULL, 9, SHORTEST);
    expect_sound("11.log", 9, 0);
    add_record(LAST, 0, SHORTEST);
    expect_sound(".log", 9, 0);
    add_record(FIRST, 1, SHORTEST);
    put_file("9.log", "", 0);
    expect_sound("8.log", 9, 0);
}

TEST(logs_that_cannot_be_read_are_not_taken_for_missing_ones)
{
    last = tail.found = true;
    assert_int_equal(quo_wal_check(disk.scratch.store, &last, &tail, why, sizeof why), QUO_OK);
    assert_true(last == 0 && !tail.found);
    assert_false(mkdirat(disk.directory, "2.log", 0700));
    expect_refusal(check_with("store"), QUO_IO_ERROR, "2.log: Is a directory");
    assert_false(symlinkat("gone", disk.directory, "1.log"));
    expect_refusal(check_with("store"), QUO_IO_ERROR, "1.log: No such file");
    expect_refusal(quo_wal_check(disk.scratch.store, &last, &tail, why, sizeof why), QUO_IO_ERROR,
                   "log directory: Not a directory");
    expect_refusal(quo_wal_cut(disk.scratch.store, &tail, why, sizeof why), QUO_IO_ERROR,
                   "Not a directory");
}

static enum quo_status cut_log(void)
{
    put_file("1.log", "ab", 2);
    return quo_wal_cut(disk.scratch.root, &(struct quo_wal_tail){true, "1.log", 1}, why,
                       sizeof why);
}

TEST(a_cut_is_durable)
{
    expect_durable(cut_log, "ts", true);
}
