/* The state of the RocksDB engine, and which thread may touch what. */
#ifndef QUORATE_ENGINE_STATE_ROCKSDB_H
#define QUORATE_ENGINE_STATE_ROCKSDB_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "storage-node/engine/engine.h"
#include "storage-node/engine/rocksdb/damage_rocksdb.h"
#include "storage-node/engine/rocksdb/database_rocksdb.h"
#include "storage-node/engine/rocksdb/erase_rocksdb.h"
#include "storage-node/engine/rocksdb/full_disk_rocksdb.h"
#include "storage-node/engine/rocksdb/promised_rocksdb.h"
#include "storage-node/engine/rocksdb/readers.h"
#include "storage-node/engine/rocksdb/reclaim_rocksdb.h"
#include "storage-node/engine/rocksdb/reindex_rocksdb.h"
#include "storage-node/engine/rocksdb/sizes_rocksdb.h"
#include "storage-node/engine/rocksdb/trim_rocksdb.h"

#define MESSAGE_MAX 512

struct quo_store_snapshot {
    struct quo_store_snapshot *next;
    /* NULL once its database was closed; changes under the gate */
    const rocksdb_snapshot_t *native;
    bool is_indexed; /* the key index was complete when it was taken */
};

/* How often the loop has lately looked in memory in vain; see should_try_cache_only_read(). */
struct quo_memory_misses {
    uint32_t count, untried;
};

struct rocks_store {
    struct quo_store store;
    struct quo_mailbox *mailbox;
    char *path;
    int directory; /* locked against other processes */
    /* New data leaves room for a compaction, and `reserve` bytes. Reads may use a third of those,
     * deletes another, and no commit may use the last third, which is `floor`. */
    uint64_t reserve, floor;
    uint32_t neighbours; /* These may compact at the same time, and `reserve` includes theirs. */
    void (*tell)(const char *event, const char *sentence); /* or NULL */

    rocksdb_readoptions_t *read_cached; /* reads only from memory, or fails as "incomplete" */
    rocksdb_readoptions_t *read_disk;
    rocksdb_writeoptions_t *write_synced;
    rocksdb_writeoptions_t *write_unsynced;

    /* Only the loop opens and closes the database. This lock keeps the readers and the keeper out
     * meanwhile; the writer is idle then. */
    pthread_rwlock_t gate;
    struct quo_database database; /* stays closed if reopening failed */
    _Atomic size_t pins;
    /* Only the loop changes this list; other threads only test it for NULL. */
    _Atomic(struct quo_store_snapshot *) snapshots;
    struct quo_promise_filter promised;

    /* A thread that writes to the database holds this mutex. It also guards the failure of one of
     * the engine's own writes, which commits report as theirs until the database is reopened. */
    pthread_mutex_t write_mutex;
    enum quo_attempt own_failure;
    char own_failure_message[MESSAGE_MAX];

    /* The writer. */
    pthread_t writer;
    bool writer_runs;
    sem_t commit_came;        /* a condition variable would cost two more system calls per commit */
    uint64_t unchecked_bytes; /* written since RocksDB was last asked for its backlog */
    bool is_behind;           /* the result of that check */
    uint64_t allowance;       /* bytes that it may write before it looks at the disk again */
    enum quo_attempt attempt; /* the writer's result, handed over with the task */
    char attempt_message[MESSAGE_MAX];
    struct quo_task commit_task;
    /* Only the loop uses the rest, except that the writer reads `commit` after commit_came. */
    struct quo_commit *commit; /* the commit in progress */
    bool log_broken;           /* an append failed, so this log accepts no more writes */
    int64_t reopen_due_ms;     /* The next try to reopen it between commits waits until then. */
    struct quo_damage damage;
    struct quo_hole_watcher *watcher; /* or NULL */
    bool wants_mending;               /* the database must be reopened to remove damage */
    int64_t mend_due_ms;            /* If the disk has no room for that, it is tried again then. */
    _Atomic bool damage_found;      /* there is new damage to announce */
    _Atomic bool lost_record_found; /* a read has met a stub without its record */
    bool has_lost_stubs;            /* such stubs were announced, and must be deleted */
    bool failed;                    /* a write's outcome is unknown, so no more are accepted */
    char failure[MESSAGE_MAX];

    /* The readers. Ranges have their own, so that no read of a key waits behind one. */
    struct quo_readers key_readers, range_readers;
    bool has_turns;
    uint32_t range_steps_max;
    size_t loads_under_way;                           /* used only by the loop */
    struct quo_memory_misses key_misses, page_misses; /* used only by the loop */

    /* The keeper thread does slow work that nobody waits for. */
    pthread_t keeper;
    bool keeper_runs;
    int keeper_bell; /* an eventfd */
    struct quo_trim trim;
    struct quo_reclaim reclaim;
    struct quo_erase erase;
    struct quo_reindex reindex;
    struct quo_sizes sizes;
    uint32_t partition_count;
    _Atomic bool takes_writes; /* no write has failed since the database was opened */
    /* Whether automatic compactions would not fit on the disk, and whether they are turned off. */
    _Atomic bool is_cramped, is_paused;
    _Atomic bool wants_preloading; /* The database was reopened, and most tables are closed. */
    _Atomic bool stopping;
    pthread_mutex_t mutex;            /* guards the next two */
    bool survey;                      /* the keeper must find damage whose keys are not known */
    char survey_message[MESSAGE_MAX]; /* RocksDB's message about it */

    _Atomic uint64_t commits, syncs, loads_served, reopened, erase_passes, ranges_stopped;
};

static inline struct rocks_store *rocks_of(const struct quo_store *store)
{
    return (struct rocks_store *)(uintptr_t)store;
}

static inline bool may_compact(struct rocks_store *s)
{
    return s->database.db != NULL && atomic_load(&s->takes_writes) &&
           !quo_damage_is_unrepairable(&s->damage);
}

/* Turns off RocksDB's per-thread counters, such as of key comparisons, which took a fifth of the
 * instructions of a put. Call it in each thread that uses RocksDB. */
static inline void disable_perf_counters(void)
{
    rocksdb_set_perf_level(rocksdb_disable);
}

/* If a block with keys of derived_keys.h was removed, deletes their mark. Requires an open database
 * without a commit under way. Returns false, with s->failure, if that cannot be written. */
bool quo_rocks_invalidate_derived_keys(struct rocks_store *s);

/* Asks the keeper to find the damage that RocksDB's message names, unless it has yet to begin
 * another such search. Any thread may call this. */
void quo_rocks_request_damage_search(struct rocks_store *s, const char *message);

int64_t quo_rocks_monotonic_ms(void);

#endif
