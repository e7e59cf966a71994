/* Damaged blocks of tables: finds out which keys each of them covered, remembers that durably, and
 * takes the block out of its table, so that scans and compactions get past it.
 *
 * Threads: quo_damage_found and quo_damage_survey in any thread that may read the database; the
 * others in the loop thread.
 */
#ifndef QUORATE_NODE_DAMAGE_ROCKSDB_H
#define QUORATE_NODE_DAMAGE_ROCKSDB_H

#include <pthread.h>
#include <stdatomic.h>

#include "storage-node/engine/holes.h"
#include "storage-node/engine/rocksdb/database_rocksdb.h"

#define QUO_DAMAGE_TEXT_MAX 1024

struct quo_damage {
    int directory; /* of the store; borrowed */
    const char *path;
    void (*tell)(const char *event, const char *sentence); /* or NULL */
    pthread_mutex_t mutex;                                 /* guards what follows */
    struct quo_hole_list holes;
    /* Tables that cannot be mended in place, and what to do about the last one, or "". */
    char lasting_files[QUO_HOLES_MAX][32];
    uint32_t lasting_count;
    char lasting[QUO_DAMAGE_TEXT_MAX];
    _Atomic uint64_t blocks; /* found so far */
};

/* Reads what the last life found. QUO_OK, QUO_CORRUPT, QUO_IO_ERROR or QUO_NO_MEMORY, with a
 * sentence in `why`. To be freed in any case. */
enum quo_status quo_damage_open(struct quo_damage *damage, int directory, const char *path,
                                void (*tell)(const char *event, const char *sentence), char *why,
                                size_t why_size);
void quo_damage_free(struct quo_damage *damage);

/* Whether RocksDB's message is of a damaged block of a table; which. One that the disk does not
 * read at all has the size 0. */
bool quo_damage_parse(const char *message, struct quo_table_block *ret);

/* A read of `key` ended with this message, or a scan that had come to it. Returns true when there
 * is news for the loop thread. */
bool quo_damage_found(struct quo_damage *damage, const struct quo_database *database,
                      enum quo_family family, struct quo_slice key, const char *message);
/* A compaction ended so, which says nothing of keys: goes through the table until it meets the
 * damage. As quo_damage_found. */
bool quo_damage_survey(struct quo_damage *damage, const struct quo_database *database,
                       const char *message);

/* The database did not open, with this message. Returns whether an index or a filter was to blame,
 * and is set right now. */
bool quo_damage_correct(struct quo_damage *damage, const char *message);

/* Tells the watcher of all holes that it has not been told of. */
void quo_damage_announce(struct quo_damage *damage, struct quo_hole_watcher *watcher);
/* Takes damaged blocks out of their tables: those whose holes were announced, or all. Requires that
 * the database is closed. */
void quo_damage_mend(struct quo_damage *damage, bool all);
/* What is missing was written anew. */
void quo_damage_close_hole(struct quo_damage *damage, uint64_t id);
/* Whether a table cannot be mended in place: compactions would stop at it for ever. */
bool quo_damage_is_lasting(struct quo_damage *damage);
/* What to do about it, "" when there is none. */
void quo_damage_advice(struct quo_damage *damage, char *out, size_t size);
/* How many holes there are. */
uint32_t quo_damage_holes(struct quo_damage *damage);

#endif
