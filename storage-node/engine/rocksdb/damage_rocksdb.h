/* Handles damaged table blocks: finds which keys each one covered, records that durably, and
 * removes the block from its table so that scans and compactions can get past it.
 *
 * Threads: the `record` functions and quo_damage_locate_by_scan run in any thread that may
 * read the database, and the others in the loop thread.
 */
#ifndef QUORATE_NODE_DAMAGE_ROCKSDB_H
#define QUORATE_NODE_DAMAGE_ROCKSDB_H

#include <pthread.h>
#include <stdatomic.h>

#include "storage-node/engine/holes.h"
#include "storage-node/engine/rocksdb/database_rocksdb.h"
#include "storage-node/engine/unindexed.h"

#define QUO_DAMAGE_TEXT_MAX 1024

struct quo_damage {
    int directory; /* the store's directory; borrowed */
    const char *path;
    void (*tell)(const char *event, const char *sentence); /* or NULL */
    pthread_mutex_t mutex;                                 /* guards what follows */
    struct quo_hole_list holes;
    /* The tables that cannot be repaired in place, and the advice about the last one, or "". */
    char lasting_files[QUO_HOLES_MAX][32];
    uint32_t lasting_count;
    char lasting[QUO_DAMAGE_TEXT_MAX];
    _Atomic uint64_t blocks; /* damaged blocks found so far */
};

/* Reads the holes that earlier runs found. Returns QUO_OK, or QUO_CORRUPT, QUO_IO_ERROR or
 * QUO_NO_MEMORY with a sentence in `why`. Call quo_damage_free in any case. */
enum quo_status
quo_damage_init_and_load_holes(struct quo_damage *damage, int directory, const char *path,
                               void (*tell)(const char *event, const char *sentence), char *why,
                               size_t why_size);
void quo_damage_free(struct quo_damage *damage);

/* Returns whether RocksDB's message is about a damaged table block, and if so, which one. If the
 * disk cannot read the block at all, its size is given as 0. */
bool quo_damage_parse_error(const char *message, struct quo_table_block *ret);

enum quo_finding {
    QUO_FINDING_KNOWN,     /* There is nothing to do. */
    QUO_FINDING_NEW,       /* The loop thread has something new to handle. */
    QUO_FINDING_ELSEWHERE, /* The block is not at the key: use quo_damage_locate_by_scan. */
};

/* Records the damage that made a read or scan fail with this message, if it lies at `key`. That
 * takes some hundred seeks. */
enum quo_finding quo_damage_record_read_error(struct quo_damage *damage,
                                              const struct quo_database *database,
                                              enum quo_family family, struct quo_slice key,
                                              const char *message);
/* Scans the keys of the table that the message names, and records the first damage there. That can
 * take minutes, but ends early once *is_interrupted is set. Returns whether the loop thread has
 * something new to handle. */
bool quo_damage_locate_by_scan(struct quo_damage *damage, const struct quo_database *database,
                               const char *message, const _Atomic bool *is_interrupted);

/* Records that the stub of this key has no large record. Returns false if that is not possible now.
 */
bool quo_damage_record_lost_record(struct quo_damage *damage, struct quo_slice key);
/* Calls `delete_stub` for each such key that the watcher has been told of, unless an earlier call
 * for it has returned true. */
void quo_damage_remove_lost_records(struct quo_damage *damage,
                                    bool (*delete_stub)(void *context, struct quo_slice key),
                                    void *context);

/* Handles a failure to open the database. Returns whether the cause was a damaged index or filter
 * that has now been corrected. */
bool quo_damage_repair_index_or_filter(struct quo_damage *damage, const char *message);

/* Tells the watcher of all holes that it has not been told of. */
void quo_damage_notify_hole_watcher(struct quo_damage *damage, struct quo_hole_watcher *watcher);
/* Returns the partitions in which DATA, LARGE and ORDER may disagree once the damaged blocks are
 * taken out. */
struct quo_unindexed quo_damage_find_partitions_to_reindex(struct quo_damage *damage);
/* Takes damaged blocks out of their tables: those whose holes were announced, or all. Requires that
 * the database is closed. */
void quo_damage_remove_bad_blocks(struct quo_damage *damage, bool all);
/* Forgets a hole whose keys have been healed. */
void quo_damage_forget_healed_hole(struct quo_damage *damage, uint64_t id);
/* Returns whether some table cannot be repaired in place, so compactions would always fail on
 * it. */
bool quo_damage_is_unrepairable(struct quo_damage *damage);
/* Writes the advice for the operator about such a table, or "" if there is none. */
void quo_damage_get_advice(struct quo_damage *damage, char *out, size_t size);
/* Returns how many holes there are. */
uint32_t quo_damage_count_holes(struct quo_damage *damage);

/* Returns the id of a hole among the keys of derived_keys.h whose block has been removed, or has
 * not been yet. Returns 0 if there is none. */
uint64_t quo_damage_find_derived_hole(struct quo_damage *damage, bool is_emptied);
/* Returns that hole, until it is forgotten, if it is among the displaced writes; otherwise NULL. */
const struct quo_hole *quo_damage_displaced_range(struct quo_damage *damage, uint64_t id);

#endif
