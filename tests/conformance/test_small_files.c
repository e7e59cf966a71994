/* The small files beside a store are on disk when a call returns, or else the call says why not. */
#include "tests/conformance/faulty_disk.h"

#include "storage-node/engine/crc32c.h"
#include "storage-node/engine/directory.h"
#include "storage-node/engine/holes.h"
#include "storage-node/engine/identity.h"
#include "storage-node/engine/mark.h"

static const char *const root = disk.scratch.root, *const store = disk.scratch.store;
static const struct quo_boot boot = {7, 8};
static struct quo_identity identity;
static struct quo_hole_list holes;

static enum quo_status make_identity(void)
{
    return quo_identity_create(store, 1, &identity, why, sizeof why);
}
static enum quo_status make_mark(void)
{
    return quo_mark_write_life_file(root, boot, why, sizeof why);
}
static enum quo_status renew_mark(void)
{
    put_file("LIFE", "", 0);
    return make_mark();
}
static enum quo_status accept_loss(void)
{
    return quo_mark_create_accept_loss_file(root, why, sizeof why);
}
static enum quo_status end_accepting_loss(void)
{
    return quo_mark_remove_accept_loss_file(root) ? QUO_OK : QUO_IO_ERROR;
}
static enum quo_status save_holes(void)
{
    return quo_holes_write_file(&holes, disk.directory);
}
static enum quo_status lock_store(void)
{
    int fd;
    const enum quo_status status = quo_directory_create_and_lock(store, &fd, why, sizeof why);
    assert_true(fd == -1 || close(fd) == 0);
    return status;
}

TEST(every_step_is_synced_in_order_and_no_failure_is_missed)
{
    static const struct {
        enum quo_status (*step)(void);
        const char *calls;
        bool says_why;
    } steps[] = {{make_identity, "wsrSS", true},   {make_mark, "wtsrS", true},
                 {renew_mark, "wts", true},        {accept_loss, "sS", true},
                 {end_accepting_loss, "S", false}, {save_holes, "wsrS", false},
                 {lock_store, "S", true}};

    for (size_t i = 0; i < QUO_COUNT(steps); i++) {
        expect_durable(steps[i].step, steps[i].calls, steps[i].says_why);
        disk_teardown(NULL);
        disk_setup(NULL);
    }
}

static void expect_no_mark_in(const char *path, int error)
{
    struct quo_mark mark = {.boot = boot};

    expect_refusal(quo_mark_read_life_file(path, &mark, why, sizeof why), QUO_IO_ERROR,
                   strerror(error));
    assert_true(quo_boot_equal(mark.boot, boot));
    expect_refusal(quo_mark_write_life_file(path, boot, why, sizeof why), QUO_IO_ERROR,
                   strerror(error));
    expect_refusal(quo_mark_create_accept_loss_file(path, why, sizeof why), QUO_IO_ERROR,
                   strerror(error));
}

TEST(a_directory_that_cannot_be_used_is_not_taken_for_an_empty_one)
{
    char path[5000] = "";
    int fd = 0;

    expect_no_mark_in(store, ENOENT);
    assert_false(quo_mark_remove_accept_loss_file(store));
    assert_int_equal(errno, ENOENT);
    put_file("store", "", 0);
    expect_refusal(lock_store(), QUO_IO_ERROR, strerror(ENOTDIR));
    expect_refusal(make_identity(), QUO_IO_ERROR, strerror(ENOTDIR));
    expect_refusal(quo_directory_lock_shared(store, &fd, why, sizeof why), QUO_IO_ERROR,
                   strerror(ENOTDIR));
    expect_refusal(quo_identity_read(root, &identity, why, sizeof why), QUO_NOT_FOUND,
                   "has data and no identity");
    memset(path, 'x', sizeof path - 1);
    expect_refusal(quo_identity_read(path, &identity, why, sizeof why), QUO_IO_ERROR,
                   "directory is too long");
    fd = 0;
    assert_int_equal(quo_directory_create_and_lock(path, &fd, why, sizeof why), QUO_IO_ERROR);
    assert_int_equal(fd, -1);
}

TEST(a_file_that_cannot_be_opened_or_read_is_not_taken_for_a_missing_one)
{
    static const char *const names[] = {"LIFE", "ACCEPT-LOSS", "IDENTITY", "HOLES", "HOLES.new"};
    int fd;

    for (int is_link = 1; is_link >= 0; is_link--) {
        const int error = is_link ? ELOOP : EISDIR;
        for (size_t i = 0; i < QUO_COUNT(names); i++) {
            unlinkat(disk.directory, names[i], 0);
            assert_false(is_link ? symlinkat(names[i], disk.directory, names[i])
                                 : mkdirat(disk.directory, names[i], 0700));
        }
        expect_no_mark_in(root, error);
        expect_refusal(quo_identity_hold(root, &identity, &fd, why, sizeof why), QUO_IO_ERROR,
                       strerror(error));
        assert_int_equal(quo_holes_read_file(&holes, disk.directory), QUO_IO_ERROR);
        assert_int_equal(save_holes(), QUO_IO_ERROR);
    }
    assert_int_equal(end_accepting_loss(), QUO_IO_ERROR);
    assert_true(quo_mark_has_accept_loss_file(root));
    assert_string_equal(disk.calls, "");
}

static void put_with_checksum(const char *name, const char *title, const char *lines)
{
    char text[256];
    const size_t len = (size_t)snprintf(text, sizeof text, "%s\n%s", title, lines);

    snprintf(text + len, sizeof text - len, "crc32c %08x\n", quo_crc32c(quo_slice(text, len)));
    put_file(name, text, strlen(text));
}

TEST(a_failed_attempt_to_make_an_identity_can_be_repeated)
{
    for (disk.failing = 1; disk.failing <= strlen("wsrSS"); disk.failing++) {
        expect_refusal(make_identity(), QUO_IO_ERROR, strerror(EIO));
        disk.count = 0;
    }
    assert_int_equal(make_identity(), QUO_OK);
}

TEST(an_identity_has_no_zero_and_one_holder)
{
    char lines[64];
    int held, other;

    for (unsigned i = 1; i <= 3; i++) {
        snprintf(lines, sizeof lines, "cluster %016x\nreplica %016x\n", i & 1, i & 2);
        put_with_checksum("IDENTITY", "quorate-identity 1", lines);
        assert_int_equal(quo_identity_read(root, &identity, why, sizeof why),
                         i == 3 ? QUO_OK : QUO_CORRUPT);
    }
    assert_int_equal(quo_identity_hold(root, &identity, &held, why, sizeof why), QUO_OK);
    expect_refusal(quo_identity_hold(root, &identity, &other, why, sizeof why), QUO_BUSY,
                   "another process");
    close(held);
}

TEST(holes_come_back_as_they_were_saved_up_to_their_limit)
{
    const struct quo_hole hole = {QUO_FAMILY_PROMISE, quo_slice_of("a\n"), quo_slice_of("\xff b")};
    struct quo_table_block block = {"7.sst", 0, 99};

    for (; block.offset < QUO_HOLES_MAX; block.offset++)
        quo_holes_add(&holes, &hole, &block)->emptied = block.offset % 2;
    quo_holes_remove(&holes, 1000);
    assert_null(quo_holes_add(&holes, &hole, &block));
    quo_holes_remove(&holes, 1);
    assert_int_equal(save_holes(), QUO_OK);
    quo_holes_free(&holes);
    assert_int_equal(quo_holes_read_file(&holes, disk.directory), QUO_OK);
    while (--block.offset > 0) {
        const struct quo_hole_entry *entry = quo_holes_find_by_block(&holes, &block);
        assert_true(entry->block.size == 99 && entry->emptied == block.offset % 2);
        assert_true(quo_slice_equal(entry->hole.lo, hole.lo) &&
                    quo_slice_equal(entry->hole.hi, hole.hi));
    }
    assert_null(quo_holes_find_by_block(&holes, &block));
    assert_null(quo_holes_find_by_block(&holes, &(struct quo_table_block){"8.sst", 1, 99}));
    quo_holes_free(&holes);
}

TEST(a_list_of_holes_that_makes_no_sense_is_refused)
{
    static const char *const lines[] = {
        "0 a 1 2 0 x\n",      "0 a 1 2 0 x x\n",    "0 a 1 2 0 y x01\n", "0 a 1 2 0 x x01z\n",
        "-1 a 1 2 0 x x01\n", "99 a 1 2 0 x x01\n", "0 a 1 2 0 x x01",   "?\n0 a 1 2 0 x x01\n"};
    static const char wrong_checksum[] = "quorate-holes 1\ncrc32c 01234567\n";

    for (size_t i = 0; i < QUO_COUNT(lines); i++) {
        put_with_checksum("HOLES", "quorate-holes 1", lines[i]);
        assert_int_equal(quo_holes_read_file(&holes, disk.directory), QUO_CORRUPT);
    }
    for (size_t len = 0; len < sizeof wrong_checksum; len++) {
        put_file("HOLES", wrong_checksum, len);
        assert_int_equal(quo_holes_read_file(&holes, disk.directory), QUO_CORRUPT);
    }
    put_with_checksum("HOLES", "quorate-holes 2", "");
    assert_int_equal(quo_holes_read_file(&holes, disk.directory), QUO_CORRUPT);
    put_with_checksum("HOLES", "quorate-holes 1", "");
    assert_int_equal(quo_holes_read_file(&holes, disk.directory), QUO_OK);
}
