#include "storage-node/engine/rocksdb/reindex_rocksdb.h"

#include <stdio.h>
#include <sys/eventfd.h>

#include "storage-node/engine/rocksdb/order_rocksdb.h"
#include "storage-node/engine/rocksdb/read_rocksdb.h"
#include "storage-node/engine/rocksdb/scan_rocksdb.h"
#include "storage-node/engine/rocksdb/write_rocksdb.h"

/* A commit may have to wait for one step, so steps are short. */
#define STEP_RECORDS_MAX 1024u
#define STEP_BYTES_MAX (1u << 20)
#define STEP_MARKS_MAX 4096u /* deletion marks in a row, while commits wait */
#define YIELD_MS 10          /* the pause between steps while the server writes too */
#define RETRY_MS 1000

/* Tracking the unindexed partitions */

static void rewind_to_first_partition(struct quo_reindex *reindex, enum quo_family family)
{
    reindex->family = family;
    quo_put_u16(reindex->next, (uint16_t)reindex->first);
    reindex->next_len = 2;
}

static void set_unindexed(struct rocks_store *s, struct quo_unindexed unindexed)
{
    quo_unindexed_write_file(s->directory, unindexed);
    s->reindex.first = unindexed.first;
    s->reindex.end = unindexed.end;
}

bool quo_reindex_add_partitions(struct rocks_store *s, struct quo_unindexed more)
{
    const struct quo_unindexed left = {s->reindex.first, s->reindex.end};

    if (more.end == 0)
        return true;
    if (!quo_unindexed_remove_file(s->directory))
        return false;
    set_unindexed(s, quo_unindexed_join(left, more));
    rewind_to_first_partition(&s->reindex, QUO_FAMILY_LARGE);
    return true;
}

bool quo_reindex_open(struct rocks_store *s)
{
    /* The file may be left over from a newer store, over which this one was copied. */
    if (quo_database_count_families(&s->database, s->path) < QUO_DATABASE_FAMILIES)
        return quo_reindex_add_partitions(s, QUO_UNINDEXED_ALL);
    const struct quo_unindexed saved = quo_unindexed_read_file(s->directory);
    s->reindex.first = saved.first;
    s->reindex.end = saved.end;
    rewind_to_first_partition(&s->reindex, QUO_FAMILY_LARGE);
    return true;
}

void quo_reindex_finish_if_empty(struct rocks_store *s)
{
    if (rocksdb_get_latest_sequence_number(s->database.db) == 0)
        set_unindexed(s, (struct quo_unindexed){0, 0});
}

void quo_reindex_report_wrong_entry(struct rocks_store *s, struct quo_slice key)
{
    char sentence[MESSAGE_MAX];

    if (atomic_exchange(&s->reindex.must_restart, true))
        return;
    snprintf(sentence, sizeof sentence,
             "the key index of %s disagrees with a record of partition %u, so sorted listings may "
             "have lacked keys: the node rebuilds the index, and lists without it until then",
             s->path, quo_database_partition_of_key(key));
    if (s->tell != NULL)
        s->tell("storage.damaged", sentence);
    (void)eventfd_write(s->keeper_bell, 1);
}

uint32_t quo_reindex_count_left(struct quo_reindex *reindex, uint32_t partition_count)
{
    const uint32_t first = reindex->first, end = reindex->end;
    const int64_t left = (int64_t)QUO_MIN(end, partition_count) - first;

    return quo_reindex_is_done(reindex) ? 0 : (uint32_t)QUO_MAX(left, 1);
}

/* Reading a step's records */

struct step {
    struct rocks_store *store;
    rocksdb_writebatch_t *batch;
    bool blocks_commits;
    enum quo_status status;
    bool has_more; /* it has stopped before its upper bound */
    size_t records, bytes;
    /* The records that the batch moves or deletes, whose old space has to be reclaimed. */
    struct {
        uint8_t partition[2];
        size_t bytes;
    } freed[STEP_BYTES_MAX / QUO_SMALL_RECORD_MAX];
    size_t freed_count;
    size_t first_len, next_len;
    uint8_t first[QUO_DATABASE_KEY_MAX], next[QUO_DATABASE_KEY_MAX + 1];
};

static void note_freed_record(struct step *step, struct quo_slice key, size_t bytes)
{
    quo_put_u16(step->freed[step->freed_count].partition,
                (uint16_t)quo_database_partition_of_key(key));
    step->freed[step->freed_count++].bytes = bytes;
}

/* An orphan never gets a new stub: it may be an old record that has reappeared because damage to
 * LARGE took its delete. */
static enum quo_status delete_record_if_orphaned(struct step *step, struct quo_slice key,
                                                 struct quo_slice record)
{
    struct rocks_store *s = step->store;
    struct quo_pinned stub = {0};
    const enum quo_status status =
        quo_rocks_get_value(s, s->read_disk, QUO_FAMILY_DATA, key, &stub);

    if (status != QUO_OK && status != QUO_NOT_FOUND)
        return status;
    if (!quo_stored_is_stub_of(quo_stored_parse(stub.bytes), record)) {
        quo_database_delete(&s->database, step->batch, QUO_FAMILY_LARGE, key);
        note_freed_record(step, key, record.len);
    }
    quo_rocks_release_pinned(&s->store, &stub);
    return QUO_OK;
}

static enum quo_status index_record(struct step *step, struct quo_slice key,
                                    struct quo_stored stored)
{
    struct rocks_store *s = step->store;
    struct quo_pinned record = {0};

    quo_order_put(s, step->batch, key, stored.bytes);
    if (quo_large_try_put(&s->database, step->batch, key, stored.bytes))
        note_freed_record(step, key, stored.size);
    if (!quo_stored_is_stub(stored) || step->blocks_commits)
        return QUO_OK;
    /* Reading a lost record reports it. The step is repeated when its stub has been deleted. */
    const enum quo_status status = quo_large_get_whole_record(s, s->read_disk, key, &record);
    quo_rocks_release_pinned(&s->store, &record);
    return status == QUO_NOT_FOUND ? QUO_OK : status;
}

static bool add_record_to_step(void *context, struct quo_slice key, struct quo_slice value)
{
    struct step *step = context;
    const struct quo_stored stored = quo_stored_parse(value);

    QUO_INVARIANT(key.len <= QUO_DATABASE_KEY_MAX);
    step->status = step->store->reindex.family == QUO_FAMILY_LARGE
                       ? delete_record_if_orphaned(step, key, value)
                       : index_record(step, key, stored);
    if (step->records++ == 0)
        step->first_len = quo_slice_copy(step->first, key).len;
    step->next_len = quo_slice_copy(step->next, key).len;
    step->next[step->next_len++] = 0;
    step->bytes += key.len + stored.size;
    step->has_more = step->records == STEP_RECORDS_MAX || step->bytes >= STEP_BYTES_MAX ||
                     step->freed_count == QUO_COUNT(step->freed);
    return step->status == QUO_OK && !step->has_more;
}

/* Fills the step's batch from the first records with lo <= key < hi, and sets where to go on. */
static void read_step(struct step *step, struct quo_slice lo, struct quo_slice hi)
{
    struct rocks_store *s = step->store;
    struct quo_rocksdb_scan scan = {.db = s->database.db,
                                    .family = s->database.families[s->reindex.family],
                                    .lo = lo,
                                    .hi = hi,
                                    .marks_max = step->blocks_commits ? STEP_MARKS_MAX : 0,
                                    .visit = add_record_to_step,
                                    .context = step};

    rocksdb_writebatch_clear(step->batch);
    step->next_len = quo_slice_copy(step->next, lo).len;
    char *message = quo_scan_rocksdb(&scan);
    if (message == NULL)
        return;
    const enum quo_status status =
        quo_rocks_handle_read_error(s, s->reindex.family, scan.at, message);
    step->has_more = true;
    if (status != QUO_WOULD_BLOCK)
        step->status = status;
}

/* Taking a step */

/* A commit may have changed the step's records, so they are read again while none can. They are in
 * memory by now. Keys outside of their bounds are new, and came with their own entries. */
static void reread_step(struct step *step)
{
    struct step again = {.store = step->store, .batch = step->batch, .blocks_commits = true};

    read_step(&again, quo_slice(step->first, step->first_len),
              quo_slice(step->next, step->next_len));
    again.has_more |= step->has_more;
    *step = again;
}

/* `sequence` is RocksDB's number of the last write before the step was read. */
static bool write_step(struct step *step, uint64_t sequence)
{
    struct rocks_store *s = step->store;

    if (rocksdb_writebatch_count(step->batch) == 0)
        return true;
    pthread_mutex_lock(&s->write_mutex);
    if (rocksdb_get_latest_sequence_number(s->database.db) != sequence)
        reread_step(step);
    const bool is_written = step->status == QUO_OK && quo_rocks_write_own_batch(s, step->batch);
    pthread_mutex_unlock(&s->write_mutex);
    return is_written;
}

static void advance_past_step(struct rocks_store *s, const struct step *step)
{
    struct quo_reindex *reindex = &s->reindex;
    const struct quo_slice next = quo_slice(step->next, step->next_len);
    const uint32_t partition = quo_database_partition_of_key(next);

    for (size_t i = 0; i < step->freed_count; i++)
        quo_reclaim_count_deleted_bytes(&s->reclaim, QUO_FAMILY_DATA,
                                        quo_slice(step->freed[i].partition, 2),
                                        step->freed[i].bytes);
    reindex->next_len = quo_slice_copy(reindex->next, next).len;
    if (!step->has_more && reindex->family == QUO_FAMILY_LARGE)
        rewind_to_first_partition(reindex, QUO_FAMILY_DATA);
    else if (!step->has_more)
        set_unindexed(s, (struct quo_unindexed){0, 0});
    else if (reindex->family == QUO_FAMILY_DATA && partition > reindex->first)
        set_unindexed(s, (struct quo_unindexed){partition, reindex->end});
}

/* A moved record takes its space twice until a compaction. Clients are refused when there is room
 * for only one compaction, so steps stop well before that. */
static bool has_disk_room(const struct rocks_store *s)
{
    uint64_t disk_free, disk_size;

    return !quo_full_disk_measure_space(s->directory, &disk_free, &disk_size) ||
           disk_free >=
               s->reserve + 2 * quo_database_max_compaction_bytes(&s->database) +
                   2 * quo_database_sum_property(&s->database, "rocksdb.cur-size-all-mem-tables");
}

int quo_reindex_step(struct rocks_store *s)
{
    struct quo_reindex *reindex = &s->reindex;

    if (reindex->must_restart && quo_reindex_add_partitions(s, QUO_UNINDEXED_ALL))
        reindex->must_restart = false;
    if (quo_reindex_is_done(reindex))
        return -1;
    if (reindex->must_restart || !may_compact(s) || !has_disk_room(s))
        return RETRY_MS;
    if (reindex->trusting_batches > 0 || quo_rocks_is_behind(s))
        return YIELD_MS;

    const uint64_t sequence = rocksdb_get_latest_sequence_number(s->database.db);
    const uint64_t commits = s->commits;
    struct step step = {.store = s, .batch = rocksdb_writebatch_create()};
    uint8_t hi[3] = {0, 0, UINT8_MAX}; /* No namespace id begins with this byte. */

    quo_put_u16(hi, (uint16_t)(reindex->end - 1));
    read_step(&step, quo_slice(reindex->next, reindex->next_len), quo_slice(hi, sizeof hi));
    const bool is_taken = step.status == QUO_OK && write_step(&step, sequence);
    rocksdb_writebatch_destroy(step.batch);
    if (!is_taken)
        return RETRY_MS;
    advance_past_step(s, &step);
    return step.blocks_commits || s->commits != commits ? YIELD_MS : 0;
}
