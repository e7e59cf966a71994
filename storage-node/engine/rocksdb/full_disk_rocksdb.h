/* What a disk without room does to writes, and when the database can be opened anew.
 *
 * Threads: any.
 */
#ifndef QUORATE_NODE_ENGINE_FULL_DISK_ROCKSDB_H
#define QUORATE_NODE_ENGINE_FULL_DISK_ROCKSDB_H

#include "storage-node/engine/rocksdb/database_rocksdb.h"

#define QUO_NO_SPACE "No space left on device"

/* How one attempt to write ended. */
enum quo_attempt {
    QUO_ATTEMPT_OK,
    QUO_ATTEMPT_NO_ROOM,    /* nothing was applied */
    QUO_ATTEMPT_LOG_BROKEN, /* likewise; no more is taken until the store is opened anew */
    QUO_ATTEMPT_DAMAGED,    /* nothing was applied: a compaction met a damaged table */
    QUO_ATTEMPT_UNKNOWN,    /* it may or may not survive */
};

/* Of a write that ended with this message of RocksDB's. */
enum quo_attempt quo_attempt_judge(const char *message);

/* Whether the message is of a disk, or a quota, that is full. */
bool quo_full_disk_said(const char *message);

/* Bytes of the file system of the directory. Returns false if they cannot be told. */
bool quo_full_disk_measure(int directory, uint64_t *ret_free, uint64_t *ret_size);

/* Whether `bytes` can be written to the file system of the directory and leave `reserve` free; with
 * no reserve they always can. `allowance` is the caller's, 0 at first: bytes that may be written
 * without asking the file system again. There are any only while the disk is far from full. */
bool quo_full_disk_take_room(int directory, uint64_t reserve, uint64_t bytes, uint64_t *allowance);

/* Whether there is room for what opening the database anew writes, and for `reserve`. */
bool quo_full_disk_may_reopen(const struct quo_database *database, int directory, uint64_t reserve);

#endif
