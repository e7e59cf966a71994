/* A scratch directory on a disk that fails on demand. These functions take the place of the C
 * library's, and note each call as a letter: w for a write, t for a truncation, r for a rename, and
 * s or S for the sync of a file or a directory. */
#ifndef QUORATE_TESTS_FAULTY_DISK_H
#define QUORATE_TESTS_FAULTY_DISK_H

#include "tests/conformance/engine_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>

static struct {
    struct scratch scratch;
    int directory, descriptors;
    char calls[16];
    size_t count, failing; /* Calls are numbered from 1. */
} disk;
static char why[512];

static bool disk_refuses(char call)
{
    if (disk.count < sizeof disk.calls - 1)
        disk.calls[disk.count] = call;
    if (++disk.count != disk.failing)
        return false;
    errno = EIO;
    return true;
}

ssize_t write(int fd, const void *bytes, size_t len)
{
    return disk_refuses('w') ? -1 : writev(fd, &(struct iovec){(void *)(uintptr_t)bytes, len}, 1);
}
ssize_t pwrite(int fd, const void *bytes, size_t len, off_t at)
{
    return disk_refuses('w') ? -1 : syscall(SYS_pwrite64, fd, bytes, len, at);
}
int ftruncate(int fd, off_t len)
{
    return disk_refuses('t') ? -1 : (int)syscall(SYS_ftruncate, fd, len);
}
int renameat(int from, const char *old_name, int to, const char *new_name)
{
    return disk_refuses('r') ? -1 : renameat2(from, old_name, to, new_name, 0);
}
int fsync(int fd)
{
    struct stat file;
    return fstat(fd, &file) != 0 || disk_refuses(S_ISDIR(file.st_mode) ? 'S' : 's') ? -1 : 0;
}

static int count_descriptors(void)
{
    int count = 0;
    for (int fd = 0; fd < 64; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

static int disk_setup(void **state)
{
    (void)state;
    memset(&disk, 0, sizeof disk);
    why[0] = '\0';
    scratch_make(&disk.scratch);
    disk.directory = open(disk.scratch.root, O_RDONLY | O_DIRECTORY);
    disk.descriptors = count_descriptors();
    return 0;
}

static int disk_teardown(void **state)
{
    (void)state;
    disk.failing = 0;
    scratch_remove(&disk.scratch);
    assert_int_equal(count_descriptors(), disk.descriptors);
    return close(disk.directory);
}

AROUND_EACH_TEST(disk_setup, disk_teardown);

/* This is not noted, and never fails. */
static inline void put_file(const char *name, const void *bytes, size_t len)
{
    const int fd = openat(disk.directory, name, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(syscall(SYS_write, fd, bytes, len), len);
    close(fd);
}

static inline void expect_refusal(enum quo_status status, enum quo_status expected,
                                  const char *words)
{
    if (status != expected || strstr(why, words) == NULL)
        fail_msg("status %d, \"%s\" instead of %d, \"%s\"", status, why, expected, words);
    why[0] = '\0';
}

/* The step makes exactly these calls. If any one fails, it stops there and reports that. */
static inline void expect_durable(enum quo_status (*step)(void), const char *calls, bool says_why)
{
    for (size_t failing = 1; failing <= strlen(calls); failing++) {
        disk.failing = failing;
        expect_refusal(step(), QUO_IO_ERROR, says_why ? strerror(EIO) : "");
        assert_int_equal(disk.count, failing);
        disk_teardown(NULL);
        disk_setup(NULL);
    }
    assert_int_equal(step(), QUO_OK);
    assert_string_equal(disk.calls, calls);
    assert_string_equal(why, "");
}

#endif
