#include "storage-node/engine/rocksdb/full_disk_rocksdb.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "quorate/limits.h"
#include "storage-node/engine/rocksdb/damage_rocksdb.h"

#define NO_QUOTA "Disk quota exceeded"
/* Room for a manifest, a log and a small table, on top of what recovery writes out. */
#define REOPEN_SLACK_BYTES (8u * 1024 * 1024)
/* Opening makes a table for each family, a manifest, two logs, and some temporary files. */
#define REOPEN_FILES (QUO_DATABASE_FAMILIES + 8)

static bool contains_substring(const char *text, const char *what)
{
    return strstr(text, what) != NULL;
}

bool quo_full_disk_is_in_message(const char *message)
{
    return contains_substring(message, QUO_NO_SPACE) || contains_substring(message, NO_QUOTA);
}

/* Parses the messages of RocksDB 7.8.3, because the C interface offers nothing else. DISK_FULL
 * promises that nothing was applied. That is true if the append to the log failed, because the log
 * then lacks the end of the batch, and if writes are refused after a failed flush or compaction (a
 * .sst file). After any other failure, such as in an fsync or in the MANIFEST after the log was
 * written, the batch may have been stored. */
enum quo_attempt quo_classify_write_error(const char *message)
{
    const char *file = strrchr(message, '/');
    struct quo_table_block block;
    bool append = contains_substring(message, "While appending to file") ||
                  contains_substring(message, "While open a file");

    if (quo_damage_parse_error(message, &block))
        return QUO_ATTEMPT_DAMAGED;
    if (!quo_full_disk_is_in_message(message) || file == NULL ||
        contains_substring(file, "MANIFEST"))
        return QUO_ATTEMPT_UNKNOWN;
    /* RocksDB recovers from a full disk by itself, but treats an exceeded quota as permanent. */
    if (contains_substring(file, ".sst"))
        return contains_substring(message, NO_QUOTA) ? QUO_ATTEMPT_LOG_BROKEN : QUO_ATTEMPT_NO_ROOM;
    return append && contains_substring(file, ".log") ? QUO_ATTEMPT_LOG_BROKEN
                                                      : QUO_ATTEMPT_UNKNOWN;
}

bool quo_full_disk_measure_space(int directory, uint64_t *ret_free, uint64_t *ret_size)
{
    struct statvfs disk;

    if (fstatvfs(directory, &disk) != 0)
        return false;
    *ret_free = (uint64_t)disk.f_bavail * disk.f_frsize;
    *ret_size = (uint64_t)disk.f_blocks * disk.f_frsize;
    return true;
}

/* Returns the free bytes, or 0 if they cannot be measured. */
static uint64_t free_disk_bytes(int directory)
{
    uint64_t disk_free, disk_size;

    return quo_full_disk_measure_space(directory, &disk_free, &disk_size) ? disk_free : 0;
}

bool quo_full_disk_admit_write(int directory, uint64_t reserve, uint64_t bytes, uint64_t *allowance)
{
    if (reserve == 0)
        return true;
    if (bytes < *allowance) {
        *allowance -= bytes;
        return true;
    }
    const uint64_t disk_free = free_disk_bytes(directory), needed = reserve + bytes;

    *allowance = disk_free >= needed + QUO_DISK_PLENTY_BYTES ? QUO_DISK_UNSEEN_BYTES : 0;
    return disk_free >= needed;
}

/* Returns whether the files that opening needs can be created, with so many bytes in all. Trying is
 * the only way to detect a quota. */
static bool can_allocate_files(int directory, uint64_t bytes)
{
    int fds[REOPEN_FILES], count = 0;

    while (count < REOPEN_FILES &&
           (fds[count] = openat(directory, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600)) >= 0)
        count++;
    const bool has_failed = count < REOPEN_FILES || fallocate(fds[0], 0, 0, (off_t)bytes) != 0;
    const bool is_full = has_failed && (errno == ENOSPC || errno == EDQUOT);
    while (count > 0)
        close(fds[--count]);
    return !is_full;
}

bool quo_full_disk_may_reopen(const struct quo_database *database, int directory, uint64_t reserve)
{
    /* Recovery writes out as tables what is only in memory and in the log. */
    const uint64_t bytes =
        REOPEN_SLACK_BYTES + quo_database_sum_property(database, "rocksdb.cur-size-all-mem-tables");

    return free_disk_bytes(directory) >= reserve + bytes && can_allocate_files(directory, bytes);
}
