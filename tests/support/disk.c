/* A simulated disk, for programs whose files are in memory. Loaded with LD_PRELOAD, before clock.c.
 *
 * The disk writes bytes in the order in which it is given them, by sync_file_range, fsync and
 * fdatasync. Reads cost nothing, and there is no file system whose journal could hold up a sync.
 *
 *   TEST_DISK           a file with the disk's state; programs that name the same one share a disk
 *   TEST_DISK_MB_PER_S  its speed
 *   TEST_DISK_SYNC_US   what a sync takes besides its bytes
 *
 * The file begins with two numbers of 64 bits for tests: the most bytes that a sync of RocksDB's
 * log has waited for, including its own; and how often sync_file_range has waited for its own.
 * While a test sets the third number, syncs hang.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define FILES_MAX 16384
#define SECOND_NS INT64_C(1000000000)

struct file {
    _Atomic uint64_t inode;
    _Atomic int64_t dirty, given; /* Bytes that the disk has not been given yet, and that it has. */
    _Atomic int64_t done_ns;      /* When it has written those. */
};

static struct {
    _Atomic int64_t longest_log_wait, awaited_ranges, hangs;
    _Atomic int64_t busy_until_ns;
    struct file files[FILES_MAX];
} *disk;
static int64_t mb_per_s, sync_ns;

static int64_t read_setting(const char *name)
{
    const char *text = getenv(name);

    if (text == NULL)
        abort();
    return strtoll(text, NULL, 10);
}

__attribute__((constructor)) static void open_disk(void)
{
    const char *path = getenv("TEST_DISK");
    const int fd = path != NULL ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;

    if (fd < 0 || ftruncate(fd, sizeof *disk) != 0)
        abort();
    mb_per_s = read_setting("TEST_DISK_MB_PER_S");
    sync_ns = read_setting("TEST_DISK_SYNC_US") * 1000;
    disk = mmap(NULL, sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (disk == MAP_FAILED)
        abort();
    close(fd);
}

static int64_t now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * SECOND_NS + now.tv_nsec;
}

/* With libfaketime, a sleep until an absolute time fails at once, and this loop would spin. */
static void sleep_until(int64_t end_ns)
{
    for (int64_t left_ns; (left_ns = end_ns - now_ns()) > 0;) {
        const struct timespec left = {left_ns / SECOND_NS, left_ns % SECOND_NS};
        clock_nanosleep(CLOCK_MONOTONIC, 0, &left, NULL);
    }
}

/* Returns NULL for what is not on a disk, such as a socket. */
static struct file *find_file(int fd)
{
    struct stat status;

    if (disk == NULL || fstat(fd, &status) != 0 ||
        !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode)))
        return NULL;
    struct file *file = &disk->files[status.st_ino % FILES_MAX];
    if (atomic_exchange(&file->inode, status.st_ino) != status.st_ino)
        file->dirty = file->given = file->done_ns = 0;
    return file;
}

/* Writing */

static ssize_t count_written(int fd, ssize_t len)
{
    struct file *file = len > 0 ? find_file(fd) : NULL;

    if (file != NULL)
        file->dirty += len;
    return len;
}

#define CALL_REAL(name, ...)                                                                       \
    static typeof(&name) real;                                                                     \
    if (real == NULL)                                                                              \
        real = (typeof(&name))dlsym(RTLD_NEXT, #name);                                             \
    return count_written(fd, real(fd, __VA_ARGS__))

ssize_t write(int fd, const void *bytes, size_t len)
{
    CALL_REAL(write, bytes, len);
}

ssize_t pwrite(int fd, const void *bytes, size_t len, off_t at)
{
    CALL_REAL(pwrite, bytes, len, at);
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t at)
{
    CALL_REAL(pwritev, parts, count, at);
}

/* A file system preallocates without touching the blocks. In memory, each page would have to be
 * found, which stops the caller for up to 100 ms. */
int fallocate(int fd, int mode, off_t at, off_t len)
{
    return mode == FALLOC_FL_KEEP_SIZE ? 0 : (int)syscall(SYS_fallocate, fd, mode, at, len);
}

/* Syncing */

/* Returns the bytes that the disk has to write until these are done. */
static int64_t give_to_disk(struct file *file, int64_t bytes)
{
    const int64_t now = now_ns();
    int64_t before_ns = disk->busy_until_ns, done_ns;

    do
        done_ns = (before_ns > now ? before_ns : now) + bytes * 1000 / mb_per_s;
    while (!atomic_compare_exchange_weak(&disk->busy_until_ns, &before_ns, done_ns));
    file->dirty -= bytes;
    file->given += bytes;
    file->done_ns = done_ns;
    return (done_ns - now_ns()) * mb_per_s / 1000;
}

/* Files are taken to be written from their beginning to their end, as tables are. */
int sync_file_range(int fd, off64_t at, off64_t len, unsigned flags)
{
    struct file *file = find_file(fd);

    if (file == NULL)
        return 0;
    if (flags & SYNC_FILE_RANGE_WAIT_BEFORE)
        sleep_until(file->done_ns);
    const int64_t wanted = len == 0 ? file->dirty : at == 0 ? len - file->given : len;
    if ((flags & SYNC_FILE_RANGE_WRITE) && wanted > 0)
        give_to_disk(file, wanted < file->dirty ? wanted : file->dirty);
    if (flags & SYNC_FILE_RANGE_WAIT_AFTER) {
        disk->awaited_ranges++;
        sleep_until(file->done_ns);
    }
    return 0;
}

static bool is_log(int fd)
{
    char link[32], path[4096];

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t len = readlink(link, path, sizeof path);
    return len > 4 && memcmp(path + len - 4, ".log", 4) == 0;
}

int fdatasync(int fd)
{
    struct file *file = find_file(fd);

    if (file == NULL) {
        errno = EINVAL;
        return -1;
    }
    const int64_t bytes = give_to_disk(file, file->dirty);
    if (bytes > disk->longest_log_wait && is_log(fd))
        disk->longest_log_wait = bytes;
    sleep_until(file->done_ns + sync_ns);
    while (disk->hangs)
        sleep_until(now_ns() + SECOND_NS / 20);
    return 0;
}

int fsync(int fd)
{
    return fdatasync(fd);
}
