/* Opening the database: at the start, after a full disk, for a new MANIFEST, and to take damage
 * out of it. */
#ifndef QUORATE_ENGINE_REOPEN_ROCKSDB_H
#define QUORATE_ENGINE_REOPEN_ROCKSDB_H

#include "storage-node/engine/rocksdb/state_rocksdb.h"

/* Checks the logs, then opens the database. `ret_message` must have MESSAGE_MAX bytes. */
enum quo_status quo_rocks_open_database(struct rocks_store *s, char *ret_message);

/* Reopens the database after a full disk has broken the log. RocksDB starts a new log only when it
 * has something to flush, and a write before that may abort the process. This runs on the loop and
 * blocks it, because the loop's batches and reads use the open database's families. */
enum quo_status quo_rocks_reopen_after_full_disk(struct rocks_store *s);
/* Tries that once a second while the log is broken. A commit tries too, but cannot succeed while
 * its own request pins a record. Call this at the end of a turn, when hardly anything is pinned. */
void quo_rocks_reopen_between_commits(struct rocks_store *s);

/* Reopens the database if a pass of erasing has ended, so that RocksDB begins a new MANIFEST. While
 * a commit is running, a value is pinned or a snapshot is open, it leaves that to a later call.
 * The option max_manifest_file_size is no substitute: with it, RocksDB 7.8 can report a missing
 * log and refuse to open (see 7.10.0 in its HISTORY.md). */
void quo_rocks_renew_manifest_if_wanted(struct rocks_store *s);

/* Tells the watcher of new damage, and schedules its removal. */
void quo_rocks_notify_damage_watcher(struct rocks_store *s);

/* Calls quo_damage_remove_bad_blocks, after saving which partitions then have to be reindexed. */
void quo_rocks_cut_blocks_from_tables(struct rocks_store *s, bool all);

/* Deletes the stubs of lost records, and removes damaged blocks from the tables, for which it
 * closes and reopens the database. While a commit is running or a value is pinned, it leaves the
 * work to a later call. */
void quo_rocks_remove_bad_blocks(struct rocks_store *s);

#endif
