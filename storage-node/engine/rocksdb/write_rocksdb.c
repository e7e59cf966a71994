#include "storage-node/engine/rocksdb/write_rocksdb.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "storage-node/engine/rocksdb/reopen_rocksdb.h"

struct quo_batch {
    rocksdb_writebatch_t *native;
    bool incomplete; /* writes were dropped because the database was closed */
};

/* Batches. */

struct quo_batch *quo_rocks_batch_new(struct quo_store *store)
{
    struct quo_batch *batch = calloc(1, sizeof(*batch));
    (void)store;
    if (batch != NULL)
        batch->native = rocksdb_writebatch_create();
    return batch;
}

void quo_rocks_batch_free(struct quo_store *store, struct quo_batch *batch)
{
    (void)store;
    if (batch == NULL)
        return;
    rocksdb_writebatch_destroy(batch->native);
    free(batch);
}

void quo_rocks_batch_clear(struct quo_store *store, struct quo_batch *batch)
{
    (void)store;
    rocksdb_writebatch_clear(batch->native);
    batch->incomplete = false;
}

void quo_rocks_batch_put(struct quo_store *store, struct quo_batch *batch, enum quo_family family,
                         struct quo_slice key, struct quo_slice value)
{
    struct rocks_store *s = rocks_of(store);

    if (family == QUO_FAMILY_PROMISE)
        quo_promise_filter_add(&s->promised, key);
    if (s->database.db == NULL)
        batch->incomplete = true;
    else
        rocksdb_writebatch_put_cf(batch->native, s->database.families[family],
                                  quo_database_slice_to_chars(key), key.len,
                                  quo_database_slice_to_chars(value), value.len);
}

void quo_rocks_batch_delete(struct quo_store *store, struct quo_batch *batch,
                            enum quo_family family, struct quo_slice key)
{
    struct rocks_store *s = rocks_of(store);

    quo_reclaim_count_deleted_bytes(&s->reclaim, family, key, key.len);
    if (s->database.db == NULL)
        batch->incomplete = true;
    else
        rocksdb_writebatch_delete_cf(batch->native, s->database.families[family],
                                     quo_database_slice_to_chars(key), key.len);
}

/* Commits. */

static enum quo_attempt write_batch(struct rocks_store *s, const struct quo_commit *commit)
{
    char *message = NULL;
    size_t bytes;

    rocksdb_writebatch_data(commit->batch->native, &bytes);
    if (commit->batch->incomplete ||
        !quo_full_disk_admit_write(s->directory, s->floor, bytes, &s->allowance)) {
        snprintf(s->attempt_message, MESSAGE_MAX,
                 QUO_NO_SPACE ": fewer than %" PRIu64 " bytes are free, which are kept in reserve",
                 s->floor + bytes);
        return QUO_ATTEMPT_NO_ROOM;
    }
    quo_trim_change_list_if_due(&s->trim, &s->database, s->directory, bytes);
    rocksdb_write(s->database.db, commit->sync ? s->write_synced : s->write_unsynced,
                  commit->batch->native, &message);
    if (message == NULL)
        return QUO_ATTEMPT_OK;
    snprintf(s->attempt_message, MESSAGE_MAX, "%s", message);
    rocksdb_free(message);
    const enum quo_attempt attempt = quo_classify_write_error(s->attempt_message);
    if (attempt != QUO_ATTEMPT_NO_ROOM)
        atomic_store(&s->takes_writes, false);
    return attempt;
}

/* RocksDB delays all writes at three full memtables or twenty tables in level 0. The server is told
 * before that, so that it can delay only the namespace that writes most. Asking takes RocksDB's
 * mutex, so it is done only once per so many bytes. */
#define BEHIND_MEMTABLES 2u
#define BEHIND_TABLES 14u
#define BEHIND_CHECK_BYTES (1u << 20)

static void update_compaction_backlog_flag(struct rocks_store *s)
{
    rocksdb_column_family_handle_t *data = s->database.families[QUO_FAMILY_DATA];
    uint64_t memtables = 0;
    size_t bytes;

    rocksdb_writebatch_data(s->commit->batch->native, &bytes);
    s->unchecked_bytes += bytes;
    if (!s->is_behind && s->unchecked_bytes < BEHIND_CHECK_BYTES)
        return;
    s->unchecked_bytes = 0;
    char *tables = rocksdb_property_value_cf(s->database.db, data, "rocksdb.num-files-at-level0");
    (void)rocksdb_property_int_cf(s->database.db, data, "rocksdb.num-immutable-mem-table",
                                  &memtables);
    s->is_behind = memtables >= BEHIND_MEMTABLES ||
                   (tables != NULL && strtoul(tables, NULL, 10) >= BEHIND_TABLES);
    rocksdb_free(tables);
    s->commit->is_behind = s->is_behind;
}

void *quo_rocks_run_writer(void *store)
{
    struct rocks_store *s = store;

    disable_perf_counters();
    for (;;) {
        while (sem_wait(&s->commit_came) != 0)
            continue; /* a signal interrupted the wait */
        /* Only stop_threads() wakes it without a commit. */
        if (s->commit == NULL)
            return NULL;
        s->attempt = write_batch(s, s->commit);
        if (s->attempt == QUO_ATTEMPT_OK)
            update_compaction_backlog_flag(s);
        s->mailbox->ops->post(s->mailbox, &s->commit_task);
    }
}

void quo_rocks_commit(struct quo_store *store, struct quo_commit *commit)
{
    struct rocks_store *s = rocks_of(store);
    enum quo_status status;

    QUO_REQUIRE(s->commit == NULL);
    quo_rocks_notify_damage_watcher(s);
    quo_rocks_remove_bad_blocks(s);
    status = s->failed ? QUO_IO_ERROR : QUO_OK;
    s->commit = commit;
    if (status == QUO_OK && s->log_broken)
        status = quo_rocks_reopen_after_full_disk(s);
    if (status != QUO_OK) {
        s->attempt = status == QUO_DISK_FULL ? QUO_ATTEMPT_LOG_BROKEN : QUO_ATTEMPT_UNKNOWN;
        s->mailbox->ops->post(s->mailbox, &s->commit_task);
        return;
    }
    sem_post(&s->commit_came);
}

static enum quo_status write_attempt_to_status(enum quo_attempt attempt)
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

static void request_damage_search(struct rocks_store *s)
{
    pthread_mutex_lock(&s->mutex);
    s->survey = true;
    memcpy(s->survey_message, s->attempt_message, sizeof(s->survey_message));
    pthread_mutex_unlock(&s->mutex);
    (void)eventfd_write(s->keeper_bell, 1);
}

void quo_rocks_finish_commit(struct quo_task *task)
{
    struct rocks_store *s = QUO_CONTAINER_OF(task, struct rocks_store, commit_task);
    struct quo_commit *commit = s->commit;
    enum quo_status status = write_attempt_to_status(s->attempt);

    if (status != QUO_OK && !s->failed)
        memcpy(s->failure, s->attempt_message, MESSAGE_MAX);
    if (s->attempt == QUO_ATTEMPT_LOG_BROKEN)
        s->log_broken = true;
    if (s->attempt == QUO_ATTEMPT_DAMAGED)
        request_damage_search(s);
    if (s->attempt == QUO_ATTEMPT_UNKNOWN)
        s->failed = true;
    atomic_fetch_add_explicit(&s->commits, status == QUO_OK, memory_order_relaxed);
    atomic_fetch_add_explicit(&s->syncs, status == QUO_OK && commit->sync, memory_order_relaxed);
    s->commit = NULL;
    quo_rocks_notify_damage_watcher(s);
    quo_rocks_remove_bad_blocks(s);
    commit->status = status;
    commit->done(commit);
}
