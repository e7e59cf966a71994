#include "storage-node/engine/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define READERS_WAIT_MS 60000
#define LOCK_AGAIN_MS 50
#define ZFS_MAGIC 0x2fc12fc1

/* A start must not fail because `--check` happens to read the store. A shared lock is granted
 * exactly if no other node holds the store. Returns false with errno. */
static bool lock_exclusive_after_readers(int directory)
{
    for (int waited_ms = 0; flock(directory, LOCK_EX | LOCK_NB) != 0; waited_ms += LOCK_AGAIN_MS) {
        if (errno != EWOULDBLOCK || waited_ms >= READERS_WAIT_MS ||
            flock(directory, LOCK_SH | LOCK_NB) != 0 || flock(directory, LOCK_UN) != 0)
            return false;
        (void)poll(NULL, 0, LOCK_AGAIN_MS);
    }
    return true;
}

bool quo_directory_sync_parent(int directory)
{
    int parent = openat(directory, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced;

    if (parent < 0)
        return false;
    synced = fsync(parent) == 0;
    close(parent);
    return synced;
}

/* We lock the directory ourselves, because the logs are checked before RocksDB takes its lock. */
enum quo_status quo_directory_create_and_lock(const char *path, int *ret_directory, char *why,
                                              size_t why_size)
{
    bool made = mkdir(path, 0700) == 0;

    *ret_directory = -1;
    if (!made && errno != EEXIST)
        goto failed;
    *ret_directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*ret_directory < 0)
        goto failed;
    if (!lock_exclusive_after_readers(*ret_directory)) {
        if (errno != EWOULDBLOCK)
            goto failed;
        snprintf(why, why_size, "another process uses %s", path);
        return QUO_IO_ERROR;
    }
    if (made && !quo_directory_sync_parent(*ret_directory))
        goto failed;
    return QUO_OK;

failed:
    snprintf(why, why_size, "cannot use %s: %s", path, strerror(errno));
    return QUO_IO_ERROR;
}

enum quo_status quo_directory_lock_shared(const char *path, int *ret_directory, char *why,
                                          size_t why_size)
{
    const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    *ret_directory = directory;
    if (directory >= 0 && flock(directory, LOCK_SH | LOCK_NB) == 0 &&
        faccessat(directory, "CURRENT", F_OK, 0) == 0)
        return QUO_OK;
    if (errno == ENOENT)
        return QUO_NOT_FOUND;
    if (errno == EWOULDBLOCK)
        return QUO_BUSY;
    snprintf(why, why_size, "cannot use %s: %s", path, strerror(errno));
    return QUO_IO_ERROR;
}

/* ZFS accepts the call but ignores it. RocksDB makes the same two checks. */
bool quo_directory_can_sync_ranges(const char *path)
{
    const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct statfs disk;

    if (directory < 0)
        return false;
    const bool can = (fstatfs(directory, &disk) != 0 || disk.f_type != ZFS_MAGIC) &&
                     (sync_file_range(directory, 0, 0, 0) == 0 || errno != ENOSYS);
    close(directory);
    return can;
}
