/* Classifies failed writes on a full disk, and decides when the database can be reopened.
 *
 * Threads: any.
 */
#ifndef QUORATE_NODE_ENGINE_FULL_DISK_ROCKSDB_H
#define QUORATE_NODE_ENGINE_FULL_DISK_ROCKSDB_H

#include "storage-node/engine/rocksdb/database_rocksdb.h"

#define QUO_NO_SPACE "No space left on device"

/* This says how one attempt to write ended. */
enum quo_attempt {
    QUO_ATTEMPT_OK,
    QUO_ATTEMPT_NO_ROOM,    /* nothing was applied */
    QUO_ATTEMPT_LOG_BROKEN, /* nothing was applied; writes fail until the store is reopened */
    QUO_ATTEMPT_DAMAGED,    /* nothing was applied: a compaction met a damaged table */
    QUO_ATTEMPT_UNKNOWN,    /* the write may or may not survive */
};

/* Classifies a write that failed with this message from RocksDB. */
enum quo_attempt quo_classify_write_error(const char *message);

/* Returns whether the message reports a full disk or an exceeded quota. */
bool quo_full_disk_is_in_message(const char *message);

/* Measures the directory's file system, in bytes. Returns false if that fails. */
bool quo_full_disk_measure_space(int directory, uint64_t *ret_free, uint64_t *ret_size);

/* Returns whether writing `bytes` to the directory's file system leaves `reserve` free; always true
 * if `reserve` is 0. *allowance, which the caller keeps and starts at 0, is how many bytes may be
 * written before measuring again. It is above 0 only while the disk is far from full. */
bool quo_full_disk_admit_write(int directory, uint64_t reserve, uint64_t bytes,
                               uint64_t *allowance);

/* Returns whether the disk has room for what reopening the database writes, plus `reserve`. */
bool quo_full_disk_may_reopen(const struct quo_database *database, int directory, uint64_t reserve);

#endif
