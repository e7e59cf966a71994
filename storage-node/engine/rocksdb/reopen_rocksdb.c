#include "storage-node/engine/rocksdb/reopen_rocksdb.h"
#include "api/shared/base/derived_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/eventfd.h>

#include "storage-node/engine/rocksdb/large_rocksdb.h"
#include "storage-node/engine/rocksdb/wal_check.h"

#define REOPEN_EVERY_MS 1000
#define CORRECTIONS_MAX 16u /* indexes and filters corrected during one open */

/* Locks the gate for writing, after interrupting any compaction by the keeper. */
static void lock_database_exclusively(struct rocks_store *s)
{
    quo_reclaim_interrupt(&s->reclaim, &s->database);
    pthread_rwlock_wrlock(&s->gate);
    quo_reclaim_resume(&s->reclaim, &s->database);
}

/* Requires the gate locked for writing. Releases all snapshots, which cannot outlive the
 * database. */
static void close_database(struct rocks_store *s)
{
    for (struct quo_store_snapshot *at = s->snapshots; at != NULL; at = at->next) {
        if (at->native != NULL)
            rocksdb_release_snapshot(s->database.db, at->native);
        at->native = NULL;
    }
    quo_database_close(&s->database);
}

/* Checks the logs, so that RocksDB either recovers all acknowledged writes or is not opened. */
static enum quo_status check_wal_and_cut_torn_tail(const struct rocks_store *s, uint64_t *ret_last,
                                                   char *ret_message)
{
    char sentence[MESSAGE_MAX];
    struct quo_wal_tail tail;
    enum quo_status status = quo_wal_check(s->path, ret_last, &tail, ret_message, MESSAGE_MAX);

    if (status != QUO_OK || !tail.found)
        return status;
    snprintf(sentence, sizeof(sentence),
             "power failed while %s/%s was written: its last batch, from byte %" PRIu64
             " on, lacks pages, was never acknowledged and is cut off",
             s->path, tail.name, tail.offset);
    if (s->tell != NULL)
        s->tell("log.cut", sentence);
    return quo_wal_cut(s->path, &tail, ret_message, MESSAGE_MAX);
}

enum quo_status quo_rocks_open_database(struct rocks_store *s, char *ret_message)
{
    uint64_t last = 0;
    enum quo_status status = check_wal_and_cut_torn_tail(s, &last, ret_message);

    if (status != QUO_OK)
        return status;
    /* A compaction that meets damage stops all writes. */
    const bool compacts = !quo_damage_is_unrepairable(&s->damage);
    uint32_t corrections = 0;
    do
        status = quo_database_open(&s->database, s->path, compacts, ret_message, MESSAGE_MAX);
    while (status == QUO_CORRUPT && corrections++ < CORRECTIONS_MAX &&
           quo_damage_repair_index_or_filter(&s->damage, ret_message));
    if (status == QUO_OK && corrections > 0)
        ret_message[0] = '\0';
    s->own_failure = QUO_ATTEMPT_OK;
    atomic_store(&s->is_paused, false);
    atomic_store(&s->takes_writes, status == QUO_OK);
    if (status != QUO_OK || rocksdb_get_latest_sequence_number(s->database.db) >= last)
        return status;
    quo_database_close(&s->database);
    snprintf(ret_message, MESSAGE_MAX,
             "the store came back without writes that its write-ahead log holds");
    return QUO_CORRUPT;
}

enum quo_status quo_rocks_reopen_after_full_disk(struct rocks_store *s)
{
    enum quo_status status = QUO_DISK_FULL;

    if (atomic_load(&s->pins) != 0 ||
        !quo_full_disk_may_reopen(&s->database, s->directory, s->floor))
        return QUO_DISK_FULL;
    lock_database_exclusively(s);
    if (atomic_load(&s->pins) == 0) {
        close_database(s);
        status = quo_rocks_open_database(s, s->attempt_message);
        if (status == QUO_OK) {
            s->log_broken = false;
            atomic_fetch_add_explicit(&s->reopened, 1, memory_order_relaxed);
        } else if (quo_full_disk_is_in_message(s->attempt_message)) {
            status = QUO_DISK_FULL;
        }
    }
    pthread_rwlock_unlock(&s->gate);
    return status;
}

void quo_rocks_reopen_between_commits(struct rocks_store *s)
{
    if (!s->log_broken || s->failed || s->commit != NULL || atomic_load(&s->pins) != 0 ||
        quo_rocks_monotonic_ms() < s->reopen_due_ms)
        return;
    (void)quo_rocks_reopen_after_full_disk(s);
    s->reopen_due_ms = quo_rocks_monotonic_ms() + REOPEN_EVERY_MS;
}

void quo_rocks_renew_manifest_if_wanted(struct rocks_store *s)
{
    if (!atomic_load(&s->erase.wants_reopening) || s->log_broken || s->failed ||
        s->commit != NULL || atomic_load(&s->pins) != 0 || s->snapshots != NULL ||
        quo_rocks_monotonic_ms() < s->reopen_due_ms)
        return;
    if (!quo_full_disk_may_reopen(&s->database, s->directory, s->reserve)) {
        s->reopen_due_ms = quo_rocks_monotonic_ms() + REOPEN_EVERY_MS;
        return;
    }
    lock_database_exclusively(s);
    if (atomic_load(&s->pins) == 0) {
        atomic_store(&s->erase.wants_reopening, false);
        close_database(s);
        s->log_broken = quo_rocks_open_database(s, s->failure) != QUO_OK;
        atomic_fetch_add_explicit(&s->erase_passes, 1, memory_order_relaxed);
        atomic_store(&s->wants_preloading, true);
        (void)eventfd_write(s->keeper_bell, 1);
    }
    pthread_rwlock_unlock(&s->gate);
}

/* A dropped block can uncover writes that were released long ago, and whose keys may have been
 * deleted and collected since. So the rest of its range goes too. */
static void delete_displaced_range(struct rocks_store *s, const struct quo_hole *hole,
                                   rocksdb_writebatch_t *batch, char **message)
{
    rocksdb_column_family_handle_t *meta = s->database.families[QUO_FAMILY_META];
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    size_t len;

    /* An iterator that heeds range deletions hides some errors, see scan_rocksdb.c. */
    rocksdb_readoptions_set_ignore_range_deletions(options, 1);
    rocksdb_readoptions_set_iterate_upper_bound(options, (const char *)hole->hi.data, hole->hi.len);
    rocksdb_iterator_t *rows = rocksdb_create_iterator_cf(s->database.db, options, meta);
    for (rocksdb_iter_seek(rows, (const char *)hole->lo.data, hole->lo.len);
         rocksdb_iter_valid(rows); rocksdb_iter_next(rows)) {
        const char *key = rocksdb_iter_key(rows, &len);
        rocksdb_writebatch_delete_cf(batch, meta, key, len);
    }
    rocksdb_iter_get_error(rows, message);
    rocksdb_iter_destroy(rows);
    rocksdb_readoptions_destroy(options);
}

static void invalidate_hole(struct rocks_store *s, uint64_t id, char **message)
{
    const struct quo_hole *displaced = quo_damage_displaced_range(&s->damage, id);
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();

    if (displaced != NULL)
        delete_displaced_range(s, displaced, batch, message);
    else
        rocksdb_writebatch_delete_cf(batch, s->database.families[QUO_FAMILY_META], QUO_TREES_MARK,
                                     strlen(QUO_TREES_MARK));
    rocksdb_writeoptions_set_sync(options, 1);
    if (*message == NULL)
        rocksdb_write(s->database.db, options, batch, message);
    rocksdb_writebatch_destroy(batch);
    rocksdb_writeoptions_destroy(options);
}

/* A hole stays listed until this is on disk, so that no start trusts what is left around it. */
bool quo_rocks_invalidate_derived_keys(struct rocks_store *s)
{
    char *message = NULL;

    for (uint64_t id; (id = quo_damage_find_derived_hole(&s->damage, true)) != 0;) {
        invalidate_hole(s, id, &message);
        if (message != NULL) {
            snprintf(s->failure, MESSAGE_MAX, "%s", message);
            rocksdb_free(message);
            return false;
        }
        quo_damage_forget_healed_hole(&s->damage, id);
    }
    return true;
}

void quo_rocks_notify_damage_watcher(struct rocks_store *s)
{
    if (s->watcher == NULL || !(s->damage_found || s->lost_record_found))
        return;
    s->wants_mending |= atomic_exchange(&s->damage_found, false);
    s->has_lost_stubs |= atomic_exchange(&s->lost_record_found, false);
    quo_damage_notify_hole_watcher(&s->damage, s->watcher);
}

void quo_rocks_cut_blocks_from_tables(struct rocks_store *s, bool all)
{
    if (quo_reindex_add_partitions(s, quo_damage_find_partitions_to_reindex(&s->damage)))
        quo_damage_remove_bad_blocks(&s->damage, all);
}

void quo_rocks_remove_bad_blocks(struct rocks_store *s)
{
    if (s->has_lost_stubs && s->commit == NULL) {
        s->has_lost_stubs = false;
        quo_large_delete_lost_stubs(s);
        (void)eventfd_write(s->keeper_bell, 1);
    }
    if (!s->wants_mending || s->commit != NULL || atomic_load(&s->pins) != 0 ||
        quo_rocks_monotonic_ms() < s->mend_due_ms)
        return;
    /* A database that cannot be opened again would fail all reads, and not only those of a hole. */
    if (!quo_full_disk_may_reopen(&s->database, s->directory, 0)) {
        s->mend_due_ms = quo_rocks_monotonic_ms() + REOPEN_EVERY_MS;
        return;
    }
    lock_database_exclusively(s);
    if (atomic_load(&s->pins) == 0) {
        s->wants_mending = false;
        close_database(s);
        quo_rocks_cut_blocks_from_tables(s, false);
        /* The cache may hold old copies of the blocks that were just replaced. */
        quo_database_clear_block_cache(&s->database);
        s->log_broken = quo_rocks_open_database(s, s->failure) != QUO_OK;
        if (!s->log_broken)
            quo_rocks_invalidate_derived_keys(s);
        (void)eventfd_write(s->keeper_bell, 1);
    }
    pthread_rwlock_unlock(&s->gate);
}
