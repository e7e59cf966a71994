#include "storage-node/engine/mark.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage-node/engine/crc32c.h"

#define FILE_NAME "LIFE"
#define NEW_NAME "LIFE.new"
#define WORD_NAME "ACCEPT-LOSS"
#define TEXT_MAX 256

/* Identifies a file. The device number is left out, because it may change with each boot. */
struct file_id {
    uint64_t inode;
    uint64_t born_s; /* 0 if the file system does not record birth times */
    uint32_t born_ns;
};

static bool read_file_id(int fd, struct file_id *ret)
{
    struct statx found;

    if (statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &found) != 0)
        return false;
    *ret = (struct file_id){.inode = found.stx_ino};
    if ((found.stx_mask & STATX_BTIME) != 0) {
        ret->born_s = (uint64_t)found.stx_btime.tv_sec;
        ret->born_ns = found.stx_btime.tv_nsec;
    }
    return true;
}

static bool is_same_file(const struct file_id *a, const struct file_id *b)
{
    if (a->born_s != 0 && b->born_s != 0)
        return a->born_s == b->born_s && a->born_ns == b->born_ns;
    return a->inode == b->inode;
}

/* Returns the length, which is always the same. */
static size_t format_life_file(struct quo_boot boot, const struct file_id *id, char text[TEXT_MAX])
{
    int len = snprintf(text, TEXT_MAX,
                       "quorate-life 1\nnumber %016" PRIx64 "\nrandom %016" PRIx64
                       "\ninode %016" PRIx64 "\nborn %016" PRIx64 ".%08" PRIx32 "\n",
                       boot.number, boot.random, id->inode, id->born_s, id->born_ns);
    uint32_t checksum = quo_crc32c(quo_slice(text, (size_t)len));

    len += snprintf(text + len, TEXT_MAX - (size_t)len, "crc32c %08" PRIx32 "\n", checksum);
    QUO_INVARIANT(len < TEXT_MAX);
    return (size_t)len;
}

/* The text has only one valid form, so it is verified by formatting the parsed values again. */
static bool parse_life_file(const char *text, size_t len, struct quo_boot *ret_boot,
                            struct file_id *ret_id)
{
    char again[TEXT_MAX];

    return sscanf(text,
                  "quorate-life 1\nnumber %16" SCNx64 "\nrandom %16" SCNx64 "\ninode %16" SCNx64
                  "\nborn %16" SCNx64 ".%8" SCNx32 "\n",
                  &ret_boot->number, &ret_boot->random, &ret_id->inode, &ret_id->born_s,
                  &ret_id->born_ns) == 5 &&
           quo_slice_equal(quo_slice(text, len),
                           quo_slice(again, format_life_file(*ret_boot, ret_id, again)));
}

static enum quo_status describe_io_error(const char *what, const char *directory, const char *name,
                                         char *why, size_t why_size)
{
    snprintf(why, why_size, "cannot %s %s/%s: %s", what, directory, name, strerror(errno));
    return QUO_IO_ERROR;
}

static int open_directory(const char *directory)
{
    return open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

enum quo_status quo_mark_read_life_file(const char *directory, struct quo_mark *ret, char *why,
                                        size_t why_size)
{
    struct file_id written = {0}, found = {0};
    struct quo_mark mark = {.is_there = true, .boot = QUO_BOOT_NONE};
    char text[TEXT_MAX];
    int at = open_directory(directory);
    int fd = at < 0 ? -1 : openat(at, FILE_NAME, O_RDONLY | O_CLOEXEC);
    enum quo_status status = QUO_OK;
    ssize_t len = -1;

    if (at >= 0 && fd < 0 && errno == ENOENT) {
        mark.is_there = false;
        goto out;
    }
    if (fd < 0 || !read_file_id(fd, &found) || (len = pread(fd, text, sizeof text - 1, 0)) < 0) {
        status = describe_io_error("read", directory, FILE_NAME, why, why_size);
        goto out;
    }
    text[len] = '\0';
    if (parse_life_file(text, (size_t)len, &mark.boot, &written))
        mark.is_copy = !is_same_file(&written, &found);
    else
        mark = (struct quo_mark){.is_there = true, .is_copy = true};
out:
    if (fd >= 0)
        close(fd);
    if (at >= 0)
        close(at);
    if (status == QUO_OK)
        *ret = mark;
    return status;
}

/* Uses a single write, which stays within one sector. Returns false with errno. */
static bool write_life_file(int fd, struct quo_boot boot)
{
    struct file_id id;
    char text[TEXT_MAX];

    if (!read_file_id(fd, &id))
        return false;
    size_t len = format_life_file(boot, &id, text);
    ssize_t written = pwrite(fd, text, len, 0);
    if (written >= 0 && (size_t)written != len)
        errno = ENOSPC;
    return written == (ssize_t)len && ftruncate(fd, (off_t)len) == 0 && fsync(fd) == 0;
}

enum quo_status quo_mark_write_life_file(const char *directory, struct quo_boot boot, char *why,
                                         size_t why_size)
{
    int at = open_directory(directory);
    int fd = at < 0 ? -1 : openat(at, FILE_NAME, O_RDWR | O_CLOEXEC);
    bool is_new = at >= 0 && fd < 0 && errno == ENOENT, done;

    if (is_new)
        fd = openat(at, NEW_NAME, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    done = fd >= 0 && write_life_file(fd, boot);
    if (done && is_new)
        done = renameat(at, NEW_NAME, at, FILE_NAME) == 0 && fsync(at) == 0;
    if (!done)
        (void)describe_io_error("write", directory, FILE_NAME, why, why_size);
    if (fd >= 0)
        close(fd);
    if (at >= 0)
        close(at);
    return done ? QUO_OK : QUO_IO_ERROR;
}

enum quo_status quo_mark_create_accept_loss_file(const char *directory, char *why, size_t why_size)
{
    int at = open_directory(directory);
    int fd = at < 0 ? -1 : openat(at, WORD_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    bool done = fd >= 0 && fsync(fd) == 0 && fsync(at) == 0;

    if (!done)
        (void)describe_io_error("write", directory, WORD_NAME, why, why_size);
    if (fd >= 0)
        close(fd);
    if (at >= 0)
        close(at);
    return done ? QUO_OK : QUO_IO_ERROR;
}

bool quo_mark_has_accept_loss_file(const char *directory)
{
    int at = open_directory(directory);
    bool given = at >= 0 && faccessat(at, WORD_NAME, F_OK, 0) == 0;

    if (at >= 0)
        close(at);
    return given;
}

bool quo_mark_remove_accept_loss_file(const char *directory)
{
    int at = open_directory(directory);
    bool done = at >= 0 && (unlinkat(at, WORD_NAME, 0) == 0 || errno == ENOENT) && fsync(at) == 0;

    if (at >= 0)
        close(at);
    return done;
}
