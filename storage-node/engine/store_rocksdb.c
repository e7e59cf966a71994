#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "storage-node/engine/damage_rocksdb.h"
#include "storage-node/engine/database_rocksdb.h"
#include "storage-node/engine/directory.h"
#include "storage-node/engine/engine.h"
#include "storage-node/engine/full_disk_rocksdb.h"
#include "storage-node/engine/merge_rocksdb.h"
#include "storage-node/engine/promised_rocksdb.h"
#include "storage-node/engine/range.h"
#include "storage-node/engine/readers.h"
#include "storage-node/engine/reclaim_rocksdb.h"
#include "storage-node/engine/scan_rocksdb.h"
#include "storage-node/engine/wal_check.h"

#define MESSAGE_MAX 512
#define READ_CACHED_ONLY 1 /* kBlockCacheTier: the C header has no name for it */

#define LOADS_AT_ONCE 32u   /* that one reader takes */
#define CORRECTIONS_MAX 16u /* of indexes and filters, while the database is opened */

/* Of a range, see range_steps_max. A reader takes some two million steps a second. */
#define RANGE_STEPS_DEFAULT 500000u
/* At so many times that of deletion marks in a row it stops in any case, and they are compacted. */
#define MARKS_PER_STEP 4u

/* See is_worth_trying(). */
#define MISSES_MAX 64u
#define MISSES_TRUSTED 48u
#define HIT_WEIGHT 3u
#define TRY_EVERY 8u

/* Follows what is wrong with the log. */
static const char corrupt_advice[] =
    "; writes that were acknowledged may be missing, so this replica must not serve: while all "
    "other nodes are up, remove store/ from its data directory, leave the rest there, and start it";

#if defined(__SANITIZE_THREAD__)
/* RocksDB is not instrumented: the sanitizer does not see its synchronisation. */
const char *__tsan_default_suppressions(void);
const char *__tsan_default_suppressions(void)
{
    /* RocksDB also passes zstd's contexts from thread to thread. */
    return "called_from_lib:librocksdb.so\ncalled_from_lib:libzstd.so\n";
}
#endif

struct quo_batch {
    rocksdb_writebatch_t *native;
    bool incomplete; /* filled while there was no database to name the families */
};

struct quo_store_snapshot {
    struct quo_store_snapshot *next;
    const rocksdb_snapshot_t *native; /* NULL: it went with its database; changes under the gate */
};

struct rocks_store {
    struct quo_store store;
    struct quo_mailbox *mailbox;
    char *path;
    int directory;    /* locked against other processes */
    uint64_t reserve; /* bytes of the disk that writes leave free */
    void (*tell)(const char *event, const char *sentence); /* or NULL */

    rocksdb_readoptions_t *read_cached; /* what memory holds, else "incomplete" */
    rocksdb_readoptions_t *read_disk;
    rocksdb_writeoptions_t *write_synced;
    rocksdb_writeoptions_t *write_unsynced;

    /* The loop opens and closes it: alone against the readers and the keeper by the gate, against
     * the writer because that one has nothing to do then. */
    pthread_rwlock_t gate;
    struct quo_database database; /* closed when it could not be opened anew */
    _Atomic size_t pins;
    _Atomic(struct quo_store_snapshot *) snapshots; /* the loop's; others only test for NULL */
    struct quo_promised promised;

    /* The writer. */
    pthread_t writer;
    bool writer_runs;
    sem_t commit_came;  /* a condition and its mutex would cost two more system calls a commit */
    uint64_t allowance; /* bytes that it may write before it looks at the disk again */
    enum quo_attempt attempt; /* the writer's result, handed over with the task */
    char attempt_message[MESSAGE_MAX];
    struct quo_task commit_task;
    /* The loop's own from here on; the writer only reads `commit`, after commit_came. */
    struct quo_commit *commit; /* under way */
    bool log_broken;           /* an append failed: this log takes no more */
    struct quo_damage damage;
    struct quo_hole_watcher *watcher; /* or NULL */
    bool wants_mending;               /* the database is to be opened anew for that */
    _Atomic bool damage_found;        /* there is something new of it */
    bool failed;                      /* a write may or may not survive: no more of them */
    char failure[MESSAGE_MAX];

    /* The readers. Ranges have their own, so that no read of a key waits behind one. */
    struct quo_readers key_readers, range_readers;
    bool has_turns;
    uint32_t range_steps_max;
    size_t loads_under_way;   /* the loop's own... */
    uint32_t misses, untried; /* ...and so are these, of reads that may not block */

    /* The keeper does what takes long and nobody waits for. */
    pthread_t keeper;
    bool keeper_runs;
    int keeper_bell; /* an eventfd */
    struct quo_reclaim reclaim;
    _Atomic bool takes_writes; /* the database: none has failed since it was opened */
    _Atomic bool stopping;
    pthread_mutex_t mutex;            /* guards the next two */
    bool survey;                      /* it is to look for what stopped a compaction... */
    char survey_message[MESSAGE_MAX]; /* ...which said this */

    _Atomic uint64_t commits, syncs, loads_served, reopened, ranges_stopped;
};

static struct rocks_store *self(const struct quo_store *store)
{
    return (struct rocks_store *)(uintptr_t)store;
}

/* Whether RocksDB's message is of this class ("Corruption: ..."). */
static bool is_of(const char *message, const char *class)
{
    return strncmp(message, class, strlen(class)) == 0;
}

/* RocksDB counts every comparison of keys and more for each thread, which nobody reads here: that
 * was a fifth of the instructions of a put. To be called in each thread that calls RocksDB. */
static void count_nothing(void)
{
    rocksdb_set_perf_level(rocksdb_disable);
}

/* Reads. */

/* Of a read that failed at the key. */
static enum quo_status read_status(struct rocks_store *s, enum quo_family family,
                                   struct quo_slice key, char *message)
{
    enum quo_status status = is_of(message, "Result incomplete") ? QUO_WOULD_BLOCK
                             : is_of(message, "Corruption")      ? QUO_CORRUPT
                                                                 : QUO_IO_ERROR;
    if (status != QUO_WOULD_BLOCK &&
        quo_damage_found(&s->damage, &s->database, family, key, message))
        atomic_store(&s->damage_found, true);
    rocksdb_free(message);
    return status;
}

/* Requires the gate, or to be the loop. */
static enum quo_status read_pinned(struct rocks_store *s, const rocksdb_readoptions_t *options,
                                   enum quo_family family, struct quo_slice key,
                                   struct quo_pinned *ret)
{
    char *message = NULL;
    rocksdb_pinnableslice_t *pinned;
    size_t len;

    if (s->database.db == NULL)
        return QUO_IO_ERROR;
    pinned = rocksdb_get_pinned_cf(s->database.db, options, s->database.families[family],
                                   quo_database_chars(key), key.len, &message);
    if (message != NULL)
        return read_status(s, family, key, message);
    if (pinned == NULL)
        return QUO_NOT_FOUND;
    const char *data = rocksdb_pinnableslice_value(pinned, &len);
    /* Of a table that is not open, which is so for all but sixteen after a start, a read that may
     * not block says that it found an empty value, whether the key is there or not. */
    if (len == 0 && options == s->read_cached) {
        rocksdb_pinnableslice_destroy(pinned);
        return QUO_WOULD_BLOCK;
    }
    *ret = (struct quo_pinned){quo_slice(data, len), pinned};
    atomic_fetch_add(&s->pins, 1);
    return QUO_OK;
}

/* If the loop finds that a record is not in memory, a reader looks it up a second time. While that
 * happens to more than three reads in four, the loop tries only now and then. */
static bool is_worth_trying(struct rocks_store *s)
{
    return s->misses < MISSES_TRUSTED || ++s->untried % TRY_EVERY == 0;
}

static enum quo_status rocks_get(struct quo_store *store, enum quo_family family,
                                 struct quo_slice key, struct quo_pinned *ret)
{
    struct rocks_store *s = self(store);

    if (family != QUO_FAMILY_DATA)
        return read_pinned(s, s->read_cached, family, key, ret);
    if (!is_worth_trying(s))
        return QUO_WOULD_BLOCK;
    const enum quo_status status = read_pinned(s, s->read_cached, family, key, ret);
    if (status == QUO_WOULD_BLOCK)
        s->misses = QUO_MIN(s->misses + 1, MISSES_MAX);
    else
        s->misses -= QUO_MIN(s->misses, HIT_WEIGHT);
    return status;
}

static void rocks_release(struct quo_store *store, struct quo_pinned *pinned)
{
    if (pinned->handle == NULL)
        return;
    rocksdb_pinnableslice_destroy(pinned->handle);
    atomic_fetch_sub(&self(store)->pins, 1);
    *pinned = (struct quo_pinned){0};
}

static bool rocks_lacks(struct quo_store *store, enum quo_family family, struct quo_slice key)
{
    return family == QUO_FAMILY_PROMISE && quo_promised_lacks(&self(store)->promised, key);
}

static void rocks_end_turn(struct quo_store *store)
{
    quo_readers_hand_over(&self(store)->key_readers);
}

static void rocks_load(struct quo_store *store, struct quo_load *load)
{
    struct rocks_store *s = self(store);

    load->value = (struct quo_pinned){0};
    load->range = NULL;
    s->loads_under_way++;
    quo_readers_gather(&s->key_readers, load);
    if (!s->has_turns)
        rocks_end_turn(store);
}

static void rocks_range(struct quo_store *store, struct quo_range *range)
{
    struct rocks_store *s = self(store);

    quo_range_begin(range);
    range->load.range = range;
    s->loads_under_way++;
    quo_readers_gather(&s->range_readers, &range->load);
    quo_readers_hand_over(&s->range_readers);
}

static void rocks_range_release(struct quo_store *store, struct quo_range *range)
{
    (void)store;
    quo_range_free(range);
}

static struct quo_store_snapshot *rocks_snapshot_new(struct quo_store *store)
{
    struct rocks_store *s = self(store);
    struct quo_store_snapshot *snapshot = s->database.db != NULL ? malloc(sizeof *snapshot) : NULL;

    if (snapshot == NULL)
        return NULL;
    *snapshot = (struct quo_store_snapshot){s->snapshots, rocksdb_create_snapshot(s->database.db)};
    s->snapshots = snapshot;
    return snapshot;
}

static void rocks_snapshot_free(struct quo_store *store, struct quo_store_snapshot *snapshot)
{
    struct rocks_store *s = self(store);

    if (s->snapshots == snapshot)
        s->snapshots = snapshot->next;
    for (struct quo_store_snapshot *at = s->snapshots; at != NULL; at = at->next)
        if (at->next == snapshot)
            at->next = snapshot->next;
    if (snapshot->native != NULL)
        rocksdb_release_snapshot(s->database.db, snapshot->native);
    free(snapshot);
}

/* Requires the closed gate. No snapshot outlasts it. */
static void close_database(struct rocks_store *s)
{
    for (struct quo_store_snapshot *at = s->snapshots; at != NULL; at = at->next) {
        if (at->native != NULL)
            rocksdb_release_snapshot(s->database.db, at->native);
        at->native = NULL;
    }
    quo_database_close(&s->database);
}

static const rocksdb_snapshot_t *snapshot_of(const struct quo_range *range)
{
    return range->snapshot != NULL ? range->snapshot->native : NULL;
}

/* Of a scan that failed at the key. One that met too many deletion marks has them removed. */
static enum quo_status scan_status(struct rocks_store *s, enum quo_family family,
                                   struct quo_slice key, char *message)
{
    const enum quo_status status = read_status(s, family, key, message);

    if (status != QUO_WOULD_BLOCK)
        return status;
    quo_reclaim_urge(&s->reclaim, family, key);
    return QUO_BUSY;
}

/* Requires the gate, or to be the loop. */
static enum quo_status run_scan(struct rocks_store *s, enum quo_family family,
                                struct quo_rocksdb_scan *scan)
{
    if (s->database.db == NULL)
        return QUO_IO_ERROR;
    scan->db = s->database.db;
    scan->family = s->database.families[family];
    char *message = quo_scan_rocksdb(scan);
    return message == NULL ? QUO_OK : scan_status(s, family, scan->at, message);
}

static enum quo_status rocks_scan(struct quo_store *store, enum quo_family family,
                                  struct quo_slice lo, struct quo_slice hi,
                                  bool (*visit)(void *, struct quo_slice, struct quo_slice),
                                  void *context)
{
    struct quo_rocksdb_scan scan = {.lo = lo, .hi = hi, .visit = visit, .context = context};

    return run_scan(self(store), family, &scan);
}

static bool may_compact(struct rocks_store *s)
{
    return s->database.db != NULL && atomic_load(&s->takes_writes) &&
           !quo_damage_is_lasting(&s->damage);
}

/* Marks that nothing will remove, or that a snapshot keeps, have to be passed, however many they
 * are. */
static uint64_t marks_allowed(struct rocks_store *s)
{
    const bool can_go = s->reclaim.every_ms > 0 && may_compact(s) && s->snapshots == NULL;

    return can_go ? (uint64_t)s->range_steps_max * MARKS_PER_STEP : 0;
}

static bool may_go_on(const struct quo_rocksdb_merge *reading)
{
    struct rocks_store *s = reading->context;

    return !atomic_load_explicit(&reading->merge.range->is_abandoned, memory_order_relaxed) &&
           (reading->steps < s->range_steps_max || !quo_readers_are_short(&s->range_readers));
}

static void note_marks(const struct quo_rocksdb_merge *reading, struct quo_slice head,
                       uint64_t count)
{
    quo_reclaim_note_passed(&((struct rocks_store *)reading->context)->reclaim, head, count);
}

/* Returns `needs_all_marks` of the merge, and takes it too. */
static bool read_merged(struct rocks_store *s, struct quo_range *range, bool needs_all_marks)
{
    struct quo_rocksdb_merge reading = {
        .db = s->database.db,
        .family = s->database.families[range->load.family],
        .snapshot = snapshot_of(range),
        .marks_max = marks_allowed(s),
        .may_go_on = may_go_on,
        .note_marks = note_marks,
        .context = s,
        .needs_all_marks = needs_all_marks,
    };

    if (s->database.db == NULL)
        range->load.status = QUO_IO_ERROR;
    if (s->database.db == NULL || !quo_merge_begin(&reading.merge, range))
        return false;
    char *message = quo_merge_rocksdb(&reading);
    if (message != NULL)
        range->load.status =
            scan_status(s, range->load.family, quo_slice(reading.at, reading.at_len), message);
    quo_merge_end(&reading.merge);
    return reading.needs_all_marks;
}

static bool take_entry(void *range, struct quo_slice key, struct quo_slice value)
{
    return quo_range_add(range, key, value);
}

static void read_range(struct rocks_store *s, struct quo_range *range)
{
    if (range->heads != NULL) {
        if (read_merged(s, range, false)) {
            range->load.status = QUO_OK;
            range->more = false;
            (void)read_merged(s, range, true);
        }
        return;
    }
    if (range->load.family == QUO_FAMILY_PROMISE && s->database.db != NULL &&
        !quo_promised_any(&s->promised, s->database.db, s->database.families[QUO_FAMILY_PROMISE],
                          range->lo, range->hi))
        return;
    struct quo_rocksdb_scan scan = {.lo = range->lo,
                                    .hi = range->hi,
                                    .snapshot = snapshot_of(range),
                                    .marks_max = marks_allowed(s),
                                    .visit = take_entry,
                                    .context = range};
    const enum quo_status status = run_scan(s, range->load.family, &scan);

    if (status != QUO_OK)
        range->load.status = status;
}

static void serve_range(struct quo_readers *readers, struct quo_load *load)
{
    struct rocks_store *s = QUO_CONTAINER_OF(readers, struct rocks_store, range_readers);

    pthread_rwlock_rdlock(&s->gate);
    if (atomic_load(&load->range->is_abandoned))
        load->status = QUO_BUSY;
    else if (load->range->snapshot != NULL && snapshot_of(load->range) == NULL)
        load->status = QUO_GONE;
    else
        read_range(s, load->range);
    pthread_rwlock_unlock(&s->gate);
    atomic_fetch_add_explicit(&s->ranges_stopped, load->status == QUO_BUSY, memory_order_relaxed);
}

static void serve_keys(struct quo_readers *readers, struct quo_load *first)
{
    struct rocks_store *s = QUO_CONTAINER_OF(readers, struct rocks_store, key_readers);

    pthread_rwlock_rdlock(&s->gate);
    for (struct quo_load *load = first; load != NULL; load = load->engine)
        load->status = read_pinned(s, s->read_disk, load->family, load->key, &load->value);
    pthread_rwlock_unlock(&s->gate);
}

static void announce_damage(struct rocks_store *s);
static void mend_damage(struct rocks_store *s);

static void finish_loads(struct rocks_store *s, struct quo_readers *readers)
{
    struct quo_load *load = quo_readers_take_done(readers), *next;

    announce_damage(s);
    for (; load != NULL; load = next) {
        next = load->engine;
        s->loads_under_way--;
        atomic_fetch_add_explicit(&s->loads_served, 1, memory_order_relaxed);
        load->done(load);
    }
    mend_damage(s);
}

static void finish_keys(struct quo_task *task)
{
    struct rocks_store *s = QUO_CONTAINER_OF(task, struct rocks_store, key_readers.done_task);
    finish_loads(s, &s->key_readers);
}

static void finish_ranges(struct quo_task *task)
{
    struct rocks_store *s = QUO_CONTAINER_OF(task, struct rocks_store, range_readers.done_task);
    finish_loads(s, &s->range_readers);
}

/* The keeper. */

/* Something may have stopped a compaction. When it is found, or is not there any more, the database
 * can be opened anew. */
static void survey(struct rocks_store *s)
{
    char message[MESSAGE_MAX];

    pthread_mutex_lock(&s->mutex);
    const bool is_wanted = s->survey;
    s->survey = false;
    memcpy(message, s->survey_message, sizeof(message));
    pthread_mutex_unlock(&s->mutex);
    if (!is_wanted)
        return;
    if (s->database.db != NULL)
        quo_damage_survey(&s->damage, &s->database, message);
    atomic_store(&s->damage_found, true);
}

static void *run_keeper(void *store)
{
    struct rocks_store *s = store;
    struct pollfd bell = {.fd = s->keeper_bell, .events = POLLIN};
    eventfd_t rings;
    int wait_ms = 0;

    count_nothing();
    pthread_rwlock_rdlock(&s->gate);
    if (s->database.db != NULL)
        quo_promised_find(&s->promised, s->database.db, s->database.families[QUO_FAMILY_PROMISE]);
    pthread_rwlock_unlock(&s->gate);
    for (;;) {
        if (poll(&bell, 1, wait_ms) > 0)
            (void)eventfd_read(bell.fd, &rings);
        if (atomic_load(&s->stopping))
            return NULL;
        pthread_rwlock_rdlock(&s->gate);
        survey(s);
        wait_ms = quo_reclaim_step(&s->reclaim, may_compact(s) ? &s->database : NULL);
        pthread_rwlock_unlock(&s->gate);
    }
}

/* Takes the gate, for which a compaction of the keeper must stop. */
static void close_gate(struct rocks_store *s)
{
    quo_reclaim_interrupt(&s->reclaim, &s->database);
    pthread_rwlock_wrlock(&s->gate);
    quo_reclaim_resume(&s->reclaim, &s->database);
}

static void rocks_outdate(struct quo_store *store, struct quo_slice key, uint64_t bytes)
{
    quo_reclaim_note_deleted(&self(store)->reclaim, QUO_FAMILY_DATA, key, bytes);
}

/* Batches. */

static struct quo_batch *rocks_batch_new(struct quo_store *store)
{
    struct quo_batch *batch = calloc(1, sizeof(*batch));
    (void)store;
    if (batch != NULL)
        batch->native = rocksdb_writebatch_create();
    return batch;
}

static void rocks_batch_free(struct quo_store *store, struct quo_batch *batch)
{
    (void)store;
    if (batch == NULL)
        return;
    rocksdb_writebatch_destroy(batch->native);
    free(batch);
}

static void rocks_batch_clear(struct quo_store *store, struct quo_batch *batch)
{
    (void)store;
    rocksdb_writebatch_clear(batch->native);
    batch->incomplete = false;
}

static void rocks_batch_put(struct quo_store *store, struct quo_batch *batch,
                            enum quo_family family, struct quo_slice key, struct quo_slice value)
{
    struct rocks_store *s = self(store);

    if (family == QUO_FAMILY_PROMISE)
        quo_promised_add(&s->promised, key);
    if (s->database.db == NULL)
        batch->incomplete = true;
    else
        rocksdb_writebatch_put_cf(batch->native, s->database.families[family],
                                  quo_database_chars(key), key.len, quo_database_chars(value),
                                  value.len);
}

static void rocks_batch_delete(struct quo_store *store, struct quo_batch *batch,
                               enum quo_family family, struct quo_slice key)
{
    struct rocks_store *s = self(store);

    quo_reclaim_note_deleted(&s->reclaim, family, key, key.len);
    if (s->database.db == NULL)
        batch->incomplete = true;
    else
        rocksdb_writebatch_delete_cf(batch->native, s->database.families[family],
                                     quo_database_chars(key), key.len);
}

/* Opening. */

static void tell(const struct rocks_store *s, const char *event, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void tell(const struct rocks_store *s, const char *event, const char *format, ...)
{
    char sentence[MESSAGE_MAX];
    va_list arguments;

    if (s->tell == NULL)
        return;
    va_start(arguments, format);
    vsnprintf(sentence, sizeof(sentence), format, arguments);
    va_end(arguments);
    s->tell(event, sentence);
}

/* Sees to it that RocksDB recovers all that was acknowledged, or nothing. */
static enum quo_status prepare_logs(const struct rocks_store *s, uint64_t *ret_last,
                                    char *ret_message)
{
    struct quo_wal_tail tail;
    enum quo_status status = quo_wal_check(s->path, ret_last, &tail, ret_message, MESSAGE_MAX);

    if (status != QUO_OK || !tail.found)
        return status;
    tell(s, "log.cut",
         "power failed while %s/%s was written: its last batch, from byte %" PRIu64
         " on, lacks pages, was never acknowledged and is cut off",
         s->path, tail.name, tail.offset);
    return quo_wal_cut(s->path, &tail, ret_message, MESSAGE_MAX);
}

static enum quo_status open_database(struct rocks_store *s, char *ret_message)
{
    uint64_t last = 0;
    enum quo_status status = prepare_logs(s, &last, ret_message);

    if (status != QUO_OK)
        return status;
    /* A compaction that meets damage stops all writes. */
    const bool compacts = !quo_damage_is_lasting(&s->damage);
    uint32_t corrections = 0;
    do
        status = quo_database_open(&s->database, s->path, compacts, ret_message, MESSAGE_MAX);
    while (status == QUO_CORRUPT && corrections++ < CORRECTIONS_MAX &&
           quo_damage_correct(&s->damage, ret_message));
    if (status == QUO_OK && corrections > 0)
        ret_message[0] = '\0';
    atomic_store(&s->takes_writes, status == QUO_OK);
    if (status != QUO_OK || rocksdb_get_latest_sequence_number(s->database.db) >= last)
        return status;
    quo_database_close(&s->database);
    snprintf(ret_message, MESSAGE_MAX,
             "the store came back without writes that its write-ahead log holds");
    return QUO_CORRUPT;
}

/* A full disk broke the log. RocksDB starts a fresh one only when it has something to flush, and
 * before that an attempt to write may abort the process: so open everything anew. Runs on the loop,
 * which stands still for it, because batches and reads of the loop name families of the open
 * database. */
static enum quo_status open_anew(struct rocks_store *s)
{
    enum quo_status status = QUO_DISK_FULL;

    if (atomic_load(&s->pins) != 0 ||
        !quo_full_disk_may_reopen(&s->database, s->directory, s->reserve))
        return QUO_DISK_FULL;
    close_gate(s);
    if (atomic_load(&s->pins) == 0) {
        close_database(s);
        status = open_database(s, s->attempt_message);
        if (status == QUO_OK) {
            s->log_broken = false;
            atomic_fetch_add_explicit(&s->reopened, 1, memory_order_relaxed);
        } else if (quo_full_disk_said(s->attempt_message)) {
            status = QUO_DISK_FULL;
        }
    }
    pthread_rwlock_unlock(&s->gate);
    return status;
}

/* Damage. */

static bool go_on(void *context, struct quo_slice key, struct quo_slice value)
{
    (void)context;
    (void)key;
    (void)value;
    return true;
}

/* A start needs all of META. A bit that is wrong there is set right when it is met. */
static void read_meta(struct rocks_store *s)
{
    rocks_scan(&s->store, QUO_FAMILY_META, quo_slice("", 0), quo_slice("\xff\xff", 2), go_on, NULL);
}

static void announce_damage(struct rocks_store *s)
{
    if (s->watcher == NULL || !atomic_exchange(&s->damage_found, false))
        return;
    quo_damage_announce(&s->damage, s->watcher);
    s->wants_mending = true;
}

/* Takes damaged blocks out of the tables, for which the database must be closed. Waits until nobody
 * holds anything of it. */
static void mend_damage(struct rocks_store *s)
{
    if (!s->wants_mending || s->commit != NULL || atomic_load(&s->pins) != 0)
        return;
    close_gate(s);
    if (atomic_load(&s->pins) == 0) {
        s->wants_mending = false;
        close_database(s);
        quo_damage_mend(&s->damage, false);
        /* Blocks that were read before must not outlive what they are copies of. */
        quo_database_forget_blocks(&s->database);
        s->log_broken = open_database(s, s->failure) != QUO_OK;
    }
    pthread_rwlock_unlock(&s->gate);
}

static void rocks_watch_holes(struct quo_store *store, struct quo_hole_watcher *watcher)
{
    struct rocks_store *s = self(store);

    s->watcher = watcher;
    quo_damage_announce(&s->damage, watcher);
}

static void rocks_close_hole(struct quo_store *store, uint64_t id)
{
    quo_damage_close_hole(&self(store)->damage, id);
}

static uint64_t measure_live(const struct rocks_store *s)
{
    return quo_database_sum(&s->database, "rocksdb.estimate-live-data-size");
}

static bool rocks_space(struct quo_store *store, struct quo_store_space *ret)
{
    const struct rocks_store *s = self(store);
    struct quo_store_space space = {.held = measure_live(s)};

    if (!quo_full_disk_measure(s->directory, &space.free, &space.size))
        return false;
    space.room = space.free - QUO_MIN(space.free, s->reserve);
    *ret = space;
    return true;
}

/* Commits. */

static enum quo_attempt write_batch(struct rocks_store *s, const struct quo_commit *commit)
{
    char *message = NULL;
    size_t bytes;

    rocksdb_writebatch_data(commit->batch->native, &bytes);
    if (commit->batch->incomplete ||
        !quo_full_disk_take_room(s->directory, s->reserve, bytes, &s->allowance)) {
        snprintf(s->attempt_message, MESSAGE_MAX,
                 QUO_NO_SPACE ": fewer than %" PRIu64 " bytes are free, which are kept in reserve",
                 s->reserve + bytes);
        return QUO_ATTEMPT_NO_ROOM;
    }
    rocksdb_write(s->database.db, commit->sync ? s->write_synced : s->write_unsynced,
                  commit->batch->native, &message);
    if (message == NULL)
        return QUO_ATTEMPT_OK;
    snprintf(s->attempt_message, MESSAGE_MAX, "%s", message);
    rocksdb_free(message);
    const enum quo_attempt attempt = quo_attempt_judge(s->attempt_message);
    if (attempt != QUO_ATTEMPT_NO_ROOM)
        atomic_store(&s->takes_writes, false);
    return attempt;
}

static void *run_writer(void *store)
{
    struct rocks_store *s = store;

    count_nothing();
    for (;;) {
        while (sem_wait(&s->commit_came) != 0)
            continue; /* a signal came */
        /* Only stop_threads() wakes it without a commit. */
        if (s->commit == NULL)
            return NULL;
        s->attempt = write_batch(s, s->commit);
        s->mailbox->ops->post(s->mailbox, &s->commit_task);
    }
}

static void rocks_commit(struct quo_store *store, struct quo_commit *commit)
{
    struct rocks_store *s = self(store);
    enum quo_status status;

    QUO_REQUIRE(s->commit == NULL);
    announce_damage(s);
    mend_damage(s);
    status = s->failed ? QUO_IO_ERROR : QUO_OK;
    s->commit = commit;
    if (status == QUO_OK && s->log_broken)
        status = open_anew(s);
    if (status != QUO_OK) {
        s->attempt = status == QUO_DISK_FULL ? QUO_ATTEMPT_LOG_BROKEN : QUO_ATTEMPT_UNKNOWN;
        s->mailbox->ops->post(s->mailbox, &s->commit_task);
        return;
    }
    sem_post(&s->commit_came);
}

static enum quo_status attempt_status(enum quo_attempt attempt)
{
    switch (attempt) {
    case QUO_ATTEMPT_OK:
        return QUO_OK;
    case QUO_ATTEMPT_NO_ROOM:
    case QUO_ATTEMPT_LOG_BROKEN:
        return QUO_DISK_FULL;
    case QUO_ATTEMPT_DAMAGED:
        return QUO_BUSY;
    case QUO_ATTEMPT_UNKNOWN:
        return QUO_IO_ERROR;
    }
    QUO_UNREACHABLE();
}

static void request_survey(struct rocks_store *s)
{
    pthread_mutex_lock(&s->mutex);
    s->survey = true;
    memcpy(s->survey_message, s->attempt_message, sizeof(s->survey_message));
    pthread_mutex_unlock(&s->mutex);
    (void)eventfd_write(s->keeper_bell, 1);
}

static void finish_commit(struct quo_task *task)
{
    struct rocks_store *s = QUO_CONTAINER_OF(task, struct rocks_store, commit_task);
    struct quo_commit *commit = s->commit;
    enum quo_status status = attempt_status(s->attempt);

    if (status != QUO_OK && !s->failed)
        memcpy(s->failure, s->attempt_message, MESSAGE_MAX);
    if (s->attempt == QUO_ATTEMPT_LOG_BROKEN)
        s->log_broken = true;
    if (s->attempt == QUO_ATTEMPT_DAMAGED)
        request_survey(s);
    if (s->attempt == QUO_ATTEMPT_UNKNOWN)
        s->failed = true;
    atomic_fetch_add_explicit(&s->commits, status == QUO_OK, memory_order_relaxed);
    atomic_fetch_add_explicit(&s->syncs, status == QUO_OK && commit->sync, memory_order_relaxed);
    s->commit = NULL;
    announce_damage(s);
    mend_damage(s);
    commit->status = status;
    commit->done(commit);
}

/* Life. */

static void stop_threads(struct rocks_store *s)
{
    sem_post(&s->commit_came);
    if (s->writer_runs)
        pthread_join(s->writer, NULL);
    quo_readers_stop(&s->key_readers);
    quo_readers_stop(&s->range_readers);
    if (!s->keeper_runs)
        return;
    atomic_store(&s->stopping, true);
    quo_reclaim_interrupt(&s->reclaim, &s->database);
    (void)eventfd_write(s->keeper_bell, 1);
    pthread_join(s->keeper, NULL);
}

static void free_options(struct rocks_store *s)
{
    if (s->read_cached == NULL)
        return;
    rocksdb_readoptions_destroy(s->read_cached);
    rocksdb_readoptions_destroy(s->read_disk);
    rocksdb_writeoptions_destroy(s->write_synced);
    rocksdb_writeoptions_destroy(s->write_unsynced);
}

static void free_store(struct rocks_store *s)
{
    stop_threads(s);
    quo_reclaim_free(&s->reclaim);
    quo_database_free(&s->database);
    free_options(s);
    quo_damage_free(&s->damage);
    if (s->directory >= 0)
        close(s->directory);
    if (s->keeper_bell >= 0)
        close(s->keeper_bell);
    free(s->path);
    pthread_rwlock_destroy(&s->gate);
    pthread_mutex_destroy(&s->mutex);
    sem_destroy(&s->commit_came);
    free(s);
}

static void rocks_close(struct quo_store *store)
{
    struct rocks_store *s = self(store);
    char *message = NULL;

    QUO_REQUIRE(s->commit == NULL && s->loads_under_way == 0 && atomic_load(&s->pins) == 0);
    /* For commits that did not ask for it. If it fails they are lost, as they may be. */
    if (s->database.db != NULL && !s->failed && !s->log_broken)
        rocksdb_flush_wal(s->database.db, 1, &message);
    if (message != NULL)
        rocksdb_free(message);
    free_store(s);
}

static const struct quo_store_ops rocks_ops = {
    .get = rocks_get,
    .release = rocks_release,
    .lacks = rocks_lacks,
    .load = rocks_load,
    .range = rocks_range,
    .range_release = rocks_range_release,
    .snapshot_new = rocks_snapshot_new,
    .snapshot_free = rocks_snapshot_free,
    .batch_new = rocks_batch_new,
    .batch_free = rocks_batch_free,
    .batch_clear = rocks_batch_clear,
    .batch_put = rocks_batch_put,
    .batch_delete = rocks_batch_delete,
    .commit = rocks_commit,
    .scan = rocks_scan,
    .watch_holes = rocks_watch_holes,
    .close_hole = rocks_close_hole,
    .space = rocks_space,
    .outdate = rocks_outdate,
    .end_turn = rocks_end_turn,
    .close = rocks_close,
};

static enum quo_status start_threads(struct rocks_store *s,
                                     const struct quo_engine_options *options, char *ret_message)
{
    s->keeper_bell = eventfd(0, EFD_CLOEXEC);
    s->keeper_runs =
        s->keeper_bell >= 0 &&
        quo_reclaim_open(&s->reclaim, options, &s->database, s->directory, s->keeper_bell) &&
        pthread_create(&s->keeper, NULL, run_keeper, s) == 0;
    s->writer_runs = s->keeper_runs && pthread_create(&s->writer, NULL, run_writer, s) == 0;
    if (s->writer_runs && quo_readers_start(&s->key_readers, options->reader_threads) &&
        quo_readers_start(&s->range_readers, options->reader_threads))
        return QUO_OK;
    snprintf(ret_message, MESSAGE_MAX, "cannot start threads");
    return QUO_IO_ERROR;
}

static void make_options(struct rocks_store *s)
{
    s->read_cached = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(s->read_cached, READ_CACHED_ONLY);
    s->read_disk = rocksdb_readoptions_create();
    s->write_synced = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(s->write_synced, 1);
    s->write_unsynced = rocksdb_writeoptions_create();
}

static struct rocks_store *make_store(const struct quo_engine_options *options)
{
    struct rocks_store *s = calloc(1, sizeof(*s));
    if (s == NULL)
        return NULL;
    s->path = strdup(options->path);
    if (s->path == NULL) {
        free(s);
        return NULL;
    }
    s->store.ops = &rocks_ops;
    s->mailbox = options->mailbox;
    s->reserve = options->disk_reserve_bytes;
    s->tell = options->tell;
    s->range_steps_max =
        options->range_steps_max > 0 ? options->range_steps_max : RANGE_STEPS_DEFAULT;
    s->has_turns = options->has_turns;
    s->directory = s->keeper_bell = -1;
    pthread_rwlock_init(&s->gate, NULL);
    pthread_mutex_init(&s->mutex, NULL);
    sem_init(&s->commit_came, 0, 0);
    s->commit_task.run = finish_commit;
    s->key_readers = (struct quo_readers){.begin = count_nothing,
                                          .serve = serve_keys,
                                          .mailbox = s->mailbox,
                                          .done_task.run = finish_keys,
                                          .group_max = LOADS_AT_ONCE};
    s->range_readers = (struct quo_readers){.begin = count_nothing,
                                            .serve = serve_range,
                                            .mailbox = s->mailbox,
                                            .done_task.run = finish_ranges,
                                            .group_max = 1};
    quo_readers_init(&s->key_readers);
    quo_readers_init(&s->range_readers);
    return s;
}

enum quo_status quo_store_rocksdb_open(const struct quo_engine_options *options,
                                       struct quo_store **ret, char *why, size_t why_size)
{
    struct rocks_store *s;
    enum quo_status status;

    count_nothing();
    s = make_store(options);
    if (s == NULL) {
        snprintf(why, why_size, "out of memory");
        return QUO_NO_MEMORY;
    }
    status = quo_directory_hold(s->path, &s->directory, s->failure, MESSAGE_MAX);
    if (status == QUO_OK)
        status =
            quo_damage_open(&s->damage, s->directory, s->path, s->tell, s->failure, MESSAGE_MAX);
    if (status == QUO_OK)
        status = quo_database_tune(&s->database, options, s->failure, MESSAGE_MAX);
    if (status == QUO_OK) {
        make_options(s);
        quo_damage_mend(&s->damage, true);
        status = open_database(s, s->failure);
    }
    if (status == QUO_OK)
        read_meta(s);
    if (status == QUO_OK)
        status = start_threads(s, options, s->failure);
    if (status != QUO_OK) {
        snprintf(why, why_size, "%s%s", s->failure, status == QUO_CORRUPT ? corrupt_advice : "");
        free_store(s);
        return status;
    }
    *ret = &s->store;
    return QUO_OK;
}

enum quo_status quo_store_rocksdb_open_beside(const char *path, struct quo_store **ret, char *why,
                                              size_t why_size)
{
    const struct quo_engine_options wanted = {.path = path};
    struct quo_wal_tail tail; /* what a start would cut off is not read */
    uint64_t last;
    bool at_rest;
    enum quo_status status = quo_directory_find(path, &at_rest, why, why_size);

    if (status == QUO_OK && at_rest)
        status = quo_wal_check(path, &last, &tail, why, why_size);
    if (status != QUO_OK)
        return status;
    struct rocks_store *s = make_store(&wanted);
    if (s == NULL) {
        snprintf(why, why_size, "out of memory");
        return QUO_NO_MEMORY;
    }
    status = quo_database_open_meta(&s->database, path, why, why_size);
    if (status != QUO_OK) {
        free_store(s);
        return status;
    }
    *ret = &s->store;
    return QUO_OK;
}

const char *quo_store_rocksdb_failure(const struct quo_store *store)
{
    QUO_REQUIRE(store->ops == &rocks_ops);
    return self(store)->failure;
}

void quo_store_rocksdb_advice(struct quo_store *store, char *out, size_t size)
{
    QUO_REQUIRE(store->ops == &rocks_ops);
    quo_damage_advice(&self(store)->damage, out, size);
}

void quo_store_rocksdb_figures(struct quo_store *store, struct quo_store_figures *ret)
{
    struct rocks_store *s = self(store);
    struct quo_store_space space = {0};

    QUO_REQUIRE(store->ops == &rocks_ops);
    (void)rocks_space(store, &space);
    *ret = (struct quo_store_figures){
        .disk_free_bytes = space.free,
        .disk_bytes = space.size,
        .memtable_bytes = quo_database_sum(&s->database, "rocksdb.cur-size-all-mem-tables"),
        .cache_bytes = rocksdb_cache_get_usage(s->database.cache),
        .cache_pinned_bytes = rocksdb_cache_get_pinned_usage(s->database.cache),
        .table_bytes = quo_database_sum(&s->database, "rocksdb.total-sst-files-size"),
        .live_bytes = measure_live(s),
        .keys = quo_database_sum(&s->database, "rocksdb.estimate-num-keys"),
        .compaction_pending_bytes =
            quo_database_sum(&s->database, "rocksdb.estimate-pending-compaction-bytes"),
        .compactions_running = quo_database_figure(&s->database, "rocksdb.num-running-compactions"),
        .flushes_running = quo_database_figure(&s->database, "rocksdb.num-running-flushes"),
        .background_errors = quo_database_figure(&s->database, "rocksdb.background-errors"),
        .write_stopped = quo_database_figure(&s->database, "rocksdb.is-write-stopped"),
        .commits = atomic_load_explicit(&s->commits, memory_order_relaxed),
        .syncs = atomic_load_explicit(&s->syncs, memory_order_relaxed),
        .loads = atomic_load_explicit(&s->loads_served, memory_order_relaxed),
        .damaged_blocks = atomic_load_explicit(&s->damage.blocks, memory_order_relaxed),
        .outdated_bytes = atomic_load(&s->reclaim.total),
        .old_tables = atomic_load(&s->reclaim.old_tables),
        .ranges_stopped = atomic_load_explicit(&s->ranges_stopped, memory_order_relaxed),
        .holes = quo_damage_holes(&s->damage),
        .damaged_tables = quo_damage_is_lasting(&s->damage),
        .reopened = atomic_load_explicit(&s->reopened, memory_order_relaxed),
    };
}
