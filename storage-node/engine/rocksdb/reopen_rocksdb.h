/* Opening the database: at the start, after a full disk, and to take damage out of it. */
#ifndef QUORATE_ENGINE_REOPEN_ROCKSDB_H
#define QUORATE_ENGINE_REOPEN_ROCKSDB_H

#include "storage-node/engine/rocksdb/state_rocksdb.h"

/* Checks the logs first. `ret_message` has MESSAGE_MAX bytes. */
enum quo_status quo_rocks_open_database(struct rocks_store *s, char *ret_message);

/* A full disk broke the log. RocksDB starts a fresh one only when it has something to flush, and
 * before that an attempt to write may abort the process: so open everything anew. Runs on the loop,
 * which stands still for it, because batches and reads of the loop name families of the open
 * database. */
enum quo_status quo_rocks_open_anew(struct rocks_store *s);

/* Tells the watcher of new damage, which is then to be mended. */
void quo_rocks_announce_damage(struct rocks_store *s);

/* Takes damaged blocks out of the tables, for which the database must be closed. Waits until nobody
 * holds anything of it. */
void quo_rocks_mend_damage(struct rocks_store *s);

#endif
