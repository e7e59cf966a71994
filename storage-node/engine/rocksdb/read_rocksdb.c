#include "storage-node/engine/rocksdb/read_rocksdb.h"

#include <stdlib.h>

#include "storage-node/engine/range.h"
#include "storage-node/engine/rocksdb/merge_rocksdb.h"
#include "storage-node/engine/rocksdb/reopen_rocksdb.h"
#include "storage-node/engine/rocksdb/scan_rocksdb.h"

/* A scan stops after range_steps_max times this many deletion marks in a row, and has them
 * compacted. */
#define MARKS_PER_STEP 4u

/* See should_try_cache_only_read(). */
#define MISSES_MAX 64u
#define MISSES_TRUSTED 48u
#define HIT_WEIGHT 3u
#define TRY_EVERY 8u

/* Whether RocksDB's message is of this class ("Corruption: ..."). */
static bool has_error_class(const char *message, const char *class)
{
    return strncmp(message, class, strlen(class)) == 0;
}

/* Returns the status of a read that failed at the key, records any damage, and frees the
 * message. */
static enum quo_status handle_read_error(struct rocks_store *s, enum quo_family family,
                                         struct quo_slice key, char *message)
{
    enum quo_status status = has_error_class(message, "Result incomplete") ? QUO_WOULD_BLOCK
                             : has_error_class(message, "Corruption")      ? QUO_CORRUPT
                                                                           : QUO_IO_ERROR;
    if (status != QUO_WOULD_BLOCK &&
        quo_damage_record_read_error(&s->damage, &s->database, family, key, message))
        atomic_store(&s->damage_found, true);
    rocksdb_free(message);
    return status;
}

/* A thread other than the event loop must hold the lock `s->gate`, so that the database is not
 * reopened meanwhile. */
static enum quo_status get_pinned_value(struct rocks_store *s, const rocksdb_readoptions_t *options,
                                        enum quo_family family, struct quo_slice key,
                                        struct quo_pinned *ret)
{
    char *message = NULL;
    rocksdb_pinnableslice_t *pinned;
    size_t len;

    if (s->database.db == NULL)
        return QUO_IO_ERROR;
    pinned = rocksdb_get_pinned_cf(s->database.db, options, s->database.families[family],
                                   quo_database_slice_to_chars(key), key.len, &message);
    if (message != NULL)
        return handle_read_error(s, family, key, message);
    if (pinned == NULL)
        return QUO_NOT_FOUND;
    const char *data = rocksdb_pinnableslice_value(pinned, &len);
    /* If a table is not open, as all but sixteen are after a start, a non-blocking read reports an
     * empty value whether the key exists or not. */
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
static bool should_try_cache_only_read(struct rocks_store *s)
{
    return s->misses < MISSES_TRUSTED || ++s->untried % TRY_EVERY == 0;
}

enum quo_status quo_rocks_get(struct quo_store *store, enum quo_family family, struct quo_slice key,
                              struct quo_pinned *ret)
{
    struct rocks_store *s = rocks_of(store);

    if (family != QUO_FAMILY_DATA)
        return get_pinned_value(s, s->read_cached, family, key, ret);
    if (!should_try_cache_only_read(s))
        return QUO_WOULD_BLOCK;
    const enum quo_status status = get_pinned_value(s, s->read_cached, family, key, ret);
    if (status == QUO_WOULD_BLOCK)
        s->misses = QUO_MIN(s->misses + 1, MISSES_MAX);
    else
        s->misses -= QUO_MIN(s->misses, HIT_WEIGHT);
    return status;
}

void quo_rocks_release_pinned(struct quo_store *store, struct quo_pinned *pinned)
{
    if (pinned->handle == NULL)
        return;
    rocksdb_pinnableslice_destroy(pinned->handle);
    atomic_fetch_sub(&rocks_of(store)->pins, 1);
    *pinned = (struct quo_pinned){0};
}

bool quo_rocks_surely_lacks_key(struct quo_store *store, enum quo_family family,
                                struct quo_slice key)
{
    return family == QUO_FAMILY_PROMISE &&
           quo_promise_filter_lacks_key(&rocks_of(store)->promised, key);
}

void quo_rocks_end_turn(struct quo_store *store)
{
    quo_readers_submit_staged_loads(&rocks_of(store)->key_readers);
    quo_readers_submit_staged_loads(&rocks_of(store)->range_readers);
}

void quo_rocks_start_key_load(struct quo_store *store, struct quo_load *load)
{
    struct rocks_store *s = rocks_of(store);

    load->value = (struct quo_pinned){0};
    load->range = NULL;
    s->loads_under_way++;
    quo_readers_stage_load(&s->key_readers, load);
    if (!s->has_turns)
        quo_rocks_end_turn(store);
}

void quo_rocks_start_range_load(struct quo_store *store, struct quo_range *range)
{
    struct rocks_store *s = rocks_of(store);

    quo_range_begin(range);
    range->load.range = range;
    s->loads_under_way++;
    quo_readers_stage_load(&s->range_readers, &range->load);
    if (!range->is_short || !s->has_turns)
        quo_readers_submit_staged_loads(&s->range_readers);
}

void quo_rocks_range_release(struct quo_store *store, struct quo_range *range)
{
    (void)store;
    quo_range_free(range);
}

struct quo_store_snapshot *quo_rocks_snapshot_new(struct quo_store *store)
{
    struct rocks_store *s = rocks_of(store);
    struct quo_store_snapshot *snapshot = s->database.db != NULL ? malloc(sizeof *snapshot) : NULL;

    if (snapshot == NULL)
        return NULL;
    *snapshot = (struct quo_store_snapshot){s->snapshots, rocksdb_create_snapshot(s->database.db)};
    s->snapshots = snapshot;
    return snapshot;
}

void quo_rocks_snapshot_free(struct quo_store *store, struct quo_store_snapshot *snapshot)
{
    struct rocks_store *s = rocks_of(store);

    if (s->snapshots == snapshot)
        s->snapshots = snapshot->next;
    for (struct quo_store_snapshot *at = s->snapshots; at != NULL; at = at->next)
        if (at->next == snapshot)
            at->next = snapshot->next;
    if (snapshot->native != NULL)
        rocksdb_release_snapshot(s->database.db, snapshot->native);
    free(snapshot);
}

static const rocksdb_snapshot_t *native_snapshot_of(const struct quo_range *range)
{
    return range->snapshot != NULL ? range->snapshot->native : NULL;
}

/* Like handle_read_error(), for a scan. After too many deletion marks, requests a compaction. */
static enum quo_status handle_scan_error(struct rocks_store *s, enum quo_family family,
                                         struct quo_slice key, char *message)
{
    const enum quo_status status = handle_read_error(s, family, key, message);

    if (status != QUO_WOULD_BLOCK)
        return status;
    quo_reclaim_request_compaction(&s->reclaim, family, key);
    return QUO_BUSY;
}

/* A thread other than the event loop must hold the lock `s->gate`, so that the database is not
 * reopened meanwhile. */
static enum quo_status run_scan(struct rocks_store *s, enum quo_family family,
                                struct quo_rocksdb_scan *scan)
{
    if (s->database.db == NULL)
        return QUO_IO_ERROR;
    scan->db = s->database.db;
    scan->family = s->database.families[family];
    char *message = quo_scan_rocksdb(scan);
    return message == NULL ? QUO_OK : handle_scan_error(s, family, scan->at, message);
}

enum quo_status quo_rocks_scan(struct quo_store *store, enum quo_family family, struct quo_slice lo,
                               struct quo_slice hi,
                               bool (*visit)(void *, struct quo_slice, struct quo_slice),
                               void *context)
{
    struct quo_rocksdb_scan scan = {.lo = lo, .hi = hi, .visit = visit, .context = context};

    return run_scan(rocks_of(store), family, &scan);
}

/* Returns how many deletion marks in a row a scan may skip. There is no limit (0) if no compaction
 * will remove them, or if a snapshot keeps them. */
static uint64_t max_skipped_tombstones(struct rocks_store *s)
{
    const bool can_go = s->reclaim.every_ms > 0 && may_compact(s) && s->snapshots == NULL;

    return can_go ? (uint64_t)s->range_steps_max * MARKS_PER_STEP : 0;
}

static bool may_continue_range_read(const struct quo_rocksdb_merge *reading)
{
    struct rocks_store *s = reading->context;

    return !atomic_load_explicit(&reading->merge.range->is_abandoned, memory_order_relaxed) &&
           (reading->steps < s->range_steps_max || !quo_readers_have_backlog(&s->range_readers));
}

static void report_skipped_tombstones(const struct quo_rocksdb_merge *reading,
                                      struct quo_slice head, uint64_t count)
{
    quo_reclaim_count_skipped_deletes(&((struct rocks_store *)reading->context)->reclaim, head,
                                      count);
}

/* Returns whether the read must be repeated with `needs_all_marks` set. */
static bool read_merged_range(struct rocks_store *s, struct quo_range *range, bool needs_all_marks)
{
    struct quo_rocksdb_merge reading = {
        .db = s->database.db,
        .family = s->database.families[range->load.family],
        .snapshot = native_snapshot_of(range),
        .marks_max = max_skipped_tombstones(s),
        .may_go_on = may_continue_range_read,
        .note_marks = report_skipped_tombstones,
        .context = s,
        .needs_all_marks = needs_all_marks,
    };

    if (s->database.db == NULL)
        range->load.status = QUO_IO_ERROR;
    if (s->database.db == NULL || !quo_merge_begin(&reading.merge, range))
        return false;
    char *message = quo_merge_rocksdb_runs(&reading);
    if (message != NULL)
        range->load.status = handle_scan_error(s, range->load.family,
                                               quo_slice(reading.at, reading.at_len), message);
    quo_merge_end(&reading.merge);
    return reading.needs_all_marks;
}

static bool add_entry_to_range(void *range, struct quo_slice key, struct quo_slice value)
{
    return quo_range_add(range, key, value);
}

static bool is_single_key_range(const struct quo_range *range)
{
    return range->hi.len == range->lo.len + 1 && range->hi.data[range->lo.len] == 0 &&
           quo_slice_equal(range->lo, quo_slice(range->hi.data, range->lo.len));
}

/* A scan reads a block of every table that overlaps the key. A lookup asks their filters first. */
static void read_key_of_snapshot(struct rocks_store *s, struct quo_range *range)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    struct quo_pinned found = {0};

    rocksdb_readoptions_set_snapshot(options, native_snapshot_of(range));
    const enum quo_status status =
        get_pinned_value(s, options, range->load.family, range->lo, &found);
    if (status == QUO_OK)
        (void)quo_range_add(range, range->lo, found.bytes);
    else if (status != QUO_NOT_FOUND)
        range->load.status = status;
    quo_rocks_release_pinned(&s->store, &found);
    rocksdb_readoptions_destroy(options);
}

static void read_range(struct rocks_store *s, struct quo_range *range)
{
    if (range->heads != NULL) {
        if (read_merged_range(s, range, false)) {
            range->load.status = QUO_OK;
            range->more = false;
            (void)read_merged_range(s, range, true);
        }
        return;
    }
    if (range->snapshot != NULL && is_single_key_range(range)) {
        read_key_of_snapshot(s, range);
        return;
    }
    if (range->load.family == QUO_FAMILY_PROMISE && s->database.db != NULL &&
        !quo_promise_filter_may_have_in_range(&s->promised, s->database.db,
                                              s->database.families[QUO_FAMILY_PROMISE], range->lo,
                                              range->hi))
        return;
    struct quo_rocksdb_scan scan = {.lo = range->lo,
                                    .hi = range->hi,
                                    .snapshot = native_snapshot_of(range),
                                    .marks_max = max_skipped_tombstones(s),
                                    .visit = add_entry_to_range,
                                    .context = range};
    const enum quo_status status = run_scan(s, range->load.family, &scan);

    if (status != QUO_OK)
        range->load.status = status;
}

/* A range that the shared iterator cannot read gets QUO_WOULD_BLOCK, and is started again. */
static void read_short_ranges(struct rocks_store *s, struct quo_load *first)
{
    struct quo_short_scans scans = {.iterator = NULL};

    for (struct quo_load *load = first; load != NULL; load = load->engine) {
        if (s->database.db == NULL || !quo_short_scans_read(&scans, &s->database, load->range))
            load->status = QUO_WOULD_BLOCK;
    }
    quo_short_scans_close(&scans);
}

void quo_rocks_run_range_loads(struct quo_readers *readers, struct quo_load *load)
{
    struct rocks_store *s = QUO_CONTAINER_OF(readers, struct rocks_store, range_readers);

    pthread_rwlock_rdlock(&s->gate);
    if (load->range->is_short)
        read_short_ranges(s, load);
    else if (atomic_load(&load->range->is_abandoned))
        load->status = QUO_BUSY;
    else if (load->range->snapshot != NULL && native_snapshot_of(load->range) == NULL)
        load->status = QUO_GONE;
    else
        read_range(s, load->range);
    pthread_rwlock_unlock(&s->gate);
    atomic_fetch_add_explicit(&s->ranges_stopped, load->status == QUO_BUSY, memory_order_relaxed);
}

void quo_rocks_run_key_loads(struct quo_readers *readers, struct quo_load *first)
{
    struct rocks_store *s = QUO_CONTAINER_OF(readers, struct rocks_store, key_readers);

    pthread_rwlock_rdlock(&s->gate);
    for (struct quo_load *load = first; load != NULL; load = load->engine)
        load->status = get_pinned_value(s, s->read_disk, load->family, load->key, &load->value);
    pthread_rwlock_unlock(&s->gate);
}

static void run_finished_load_callbacks(struct rocks_store *s, struct quo_readers *readers)
{
    struct quo_load *load = quo_readers_take_finished_loads(readers), *next;

    quo_rocks_notify_damage_watcher(s);
    for (; load != NULL; load = next) {
        next = load->engine;
        s->loads_under_way--;
        if (load->range != NULL && load->range->is_short && load->status == QUO_WOULD_BLOCK) {
            load->range->is_short = false;
            quo_range_free(load->range);
            quo_rocks_start_range_load(&s->store, load->range);
            continue;
        }
        atomic_fetch_add_explicit(&s->loads_served, 1, memory_order_relaxed);
        load->done(load);
    }
    quo_rocks_remove_bad_blocks(s);
}

void quo_rocks_finish_key_loads(struct quo_task *task)
{
    struct rocks_store *s = QUO_CONTAINER_OF(task, struct rocks_store, key_readers.done_task);
    run_finished_load_callbacks(s, &s->key_readers);
}

void quo_rocks_finish_range_loads(struct quo_task *task)
{
    struct rocks_store *s = QUO_CONTAINER_OF(task, struct rocks_store, range_readers.done_task);
    run_finished_load_callbacks(s, &s->range_readers);
}
