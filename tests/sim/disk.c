#include <stdlib.h>
#include <xxhash.h>

#include "sim.h"
#include "storage-node/engine/names.h"
#include "storage-node/engine/range.h"
#include "storage-node/gc/floors.h"
#include "storage-node/server/horizon.h"

struct quo_batch {
    struct sim_writes writes;
    struct quo_replaced replaced; /* by the next write */
};

struct quo_store_snapshot {
    uint32_t count;
    struct sim_cell cells[];
};

enum { DISK_COMMIT = 0, DISK_LOAD = 1 };

static struct sim_disk *disk_of(struct quo_store *s)
{
    return (struct sim_disk *)(void *)s;
}
static_assert(offsetof(struct sim_disk, store) == 0, "the port leads back to its disk");

/* ---- shared bytes ---- */

static struct sim_blob *blob_new(struct quo_slice bytes)
{
    struct sim_blob *blob = malloc(sizeof *blob + bytes.len);
    QUO_REQUIRE(blob != NULL);
    blob->refs = 1;
    blob->len = (uint32_t)bytes.len;
    if (bytes.len > 0)
        memcpy(blob->bytes, bytes.data, bytes.len);
    sim_world->blobs++;
    return blob;
}

static struct sim_blob *blob_ref(struct sim_blob *blob)
{
    if (blob != NULL)
        blob->refs++;
    return blob;
}

static void blob_drop(struct sim_blob *blob)
{
    if (blob == NULL || --blob->refs > 0)
        return;
    free(blob);
    sim_world->blobs--;
}

static struct quo_slice blob_slice(const struct sim_blob *blob)
{
    return blob == NULL ? quo_slice(NULL, 0) : quo_slice(blob->bytes, blob->len);
}

/* ---- cells ---- */

static const struct sim_cell *find(const struct sim_disk *disk, enum quo_family family,
                                   struct quo_slice key)
{
    const uint64_t hash = XXH3_64bits(key.data, key.len);

    for (uint32_t i = 0; i < disk->cell_count; i++) {
        const struct sim_cell *cell = &disk->cells[i];
        if (cell->hash == hash && cell->family == family &&
            quo_slice_equal(blob_slice(cell->key), key))
            return cell;
    }
    return NULL;
}

/* Hints, the journal of trees and changes are many and soon gone, so their cells are used again. */
static struct sim_cell *fresh_cell(struct sim_disk *disk, enum quo_family family)
{
    const bool is_passing = family != QUO_FAMILY_DATA && family != QUO_FAMILY_PROMISE;
    for (uint32_t i = 0; is_passing && i < disk->cell_count; i++) {
        struct sim_cell *cell = &disk->cells[i];
        if (cell->family == family && cell->visible == NULL && cell->durable == NULL) {
            blob_drop(cell->key);
            return cell;
        }
    }
    QUO_REQUIRE(disk->cell_count < SIM_CELLS_MAX);
    return &disk->cells[disk->cell_count++];
}

static struct sim_cell *make(struct sim_disk *disk, const struct sim_write *write)
{
    const struct sim_cell *found = find(disk, write->family, blob_slice(write->key));
    if (found != NULL)
        return &disk->cells[found - disk->cells];
    struct sim_cell *cell = fresh_cell(disk, write->family);
    *cell = (struct sim_cell){.family = write->family,
                              .index = sim_key_of_data(blob_slice(write->key)),
                              .hash = XXH3_64bits(write->key->bytes, write->key->len),
                              .key = blob_ref(write->key)};
    return cell;
}

/* If the server were wrong about this, RocksDB would keep garbage, or leave keys out of its index.
 */
static void check_replaced(const struct sim_cell *cell, struct quo_replaced said)
{
    const struct quo_slice old =
        cell->visible != NULL ? blob_slice(cell->visible) : quo_slice("", 0);
    QUO_INVARIANT(said.size == old.len || (old.len == 0 && !said.is_permanent));
    QUO_INVARIANT(!said.is_permanent ||
                  (old.data[1] & (QUO_RECORD_TOMBSTONE | QUO_RECORD_EXPIRES)) == 0);
    QUO_INVARIANT(!said.has_intent || (old.len > 0 && (old.data[1] & QUO_RECORD_INTENT) != 0));
}

static void apply_visible(struct sim_disk *disk, const struct sim_writes *writes)
{
    for (uint32_t i = 0; i < writes->count; i++) {
        struct sim_cell *cell = make(disk, &writes->list[i]);
        if (cell->family == QUO_FAMILY_DATA && disk->hole_count == 0 &&
            quo_mutant_planted == QUO_MUTANT_NONE)
            check_replaced(cell, writes->list[i].replaced);
        blob_drop(cell->visible);
        cell->visible = blob_ref(writes->list[i].value);
    }
}

static void apply_durable(struct sim_disk *disk, const struct sim_writes *writes)
{
    for (uint32_t i = 0; i < writes->count; i++) {
        struct sim_cell *cell = make(disk, &writes->list[i]);
        struct sim_blob *before = cell->durable;
        cell->durable = blob_ref(writes->list[i].value);
        sim_oracle_applied(disk, cell, before, cell->durable);
        blob_drop(before);
    }
    sim_oracle_committed(disk);
}

static void writes_clear(struct sim_writes *writes)
{
    for (uint32_t i = 0; i < writes->count; i++) {
        blob_drop(writes->list[i].key);
        blob_drop(writes->list[i].value);
    }
    writes->count = 0;
}

static void writes_free(struct sim_writes *writes)
{
    writes_clear(writes);
    free(writes->list);
    *writes = (struct sim_writes){0};
}

static void writes_add(struct sim_writes *writes, enum quo_family family, struct quo_slice key,
                       struct sim_blob *value)
{
    if (writes->count == writes->room) {
        writes->room = 2 * writes->room + 8;
        writes->list = realloc(writes->list, writes->room * sizeof *writes->list);
        QUO_REQUIRE(writes->list != NULL);
    }
    writes->list[writes->count++] =
        (struct sim_write){.family = family, .key = blob_new(key), .value = value};
}

/* ---- reading ---- */

static enum quo_status read_fault(const struct sim_disk *disk, enum quo_family family)
{
    struct sim *sim = sim_world;
    if (disk->error_permille == 0 || family == QUO_FAMILY_META ||
        !sim_chance(&sim->rng, disk->error_permille))
        return QUO_OK;
    return sim_chance(&sim->rng, 500) ? QUO_IO_ERROR : QUO_CORRUPT;
}

static enum quo_status pin(struct sim_blob *blob, struct quo_pinned *ret)
{
    if (blob == NULL)
        return QUO_NOT_FOUND;
    ret->bytes = blob_slice(blob);
    ret->handle = blob_ref(blob);
    return QUO_OK;
}

static enum quo_status store_get(struct quo_store *s, enum quo_family family, struct quo_slice key,
                                 struct quo_pinned *ret)
{
    struct sim_disk *disk = disk_of(s);
    struct sim *sim = sim_world;
    enum quo_status status = read_fault(disk, family);
    if (status != QUO_OK)
        return status;
    if (family != QUO_FAMILY_META && sim->swarm.miss_permille > 0 &&
        sim_chance(&sim->rng, sim->swarm.miss_permille))
        return QUO_WOULD_BLOCK;
    const struct sim_cell *cell = find(disk, family, key);
    return pin(cell == NULL ? NULL : cell->visible, ret);
}

static void store_release(struct quo_store *s, struct quo_pinned *pinned)
{
    (void)s;
    blob_drop(pinned->handle);
    *pinned = (struct quo_pinned){0};
}

static int by_key(const void *a, const void *b)
{
    struct quo_slice x = blob_slice((*(struct sim_cell *const *)a)->key);
    struct quo_slice y = blob_slice((*(struct sim_cell *const *)b)->key);
    int order = memcmp(x.data, y.data, QUO_MIN(x.len, y.len));
    return order != 0 ? order : (x.len > y.len) - (x.len < y.len);
}

static bool key_below(struct quo_slice a, struct quo_slice b)
{
    size_t n = QUO_MIN(a.len, b.len);
    int order = n == 0 ? 0 : memcmp(a.data, b.data, n);
    return order != 0 ? order < 0 : a.len < b.len;
}

/* What is visible of lo <= key < hi, in order. */
static size_t collect(struct sim_cell *cells, uint32_t cell_count, enum quo_family family,
                      struct quo_slice lo, struct quo_slice hi,
                      struct sim_cell *hits[SIM_CELLS_MAX])
{
    size_t count = 0;
    for (struct sim_cell *cell = cells; cell < cells + cell_count; cell++) {
        if (cell->family == family && cell->visible != NULL &&
            !key_below(blob_slice(cell->key), lo) && key_below(blob_slice(cell->key), hi))
            hits[count++] = cell;
    }
    qsort(hits, count, sizeof hits[0], by_key);
    return count;
}

struct cells {
    const struct sim_cell *first, *end;
};

static bool find_visible(void *context, struct quo_slice key, struct quo_slice *ret)
{
    const struct cells *cells = context;
    for (const struct sim_cell *cell = cells->first; cell < cells->end; cell++) {
        if (cell->family == QUO_FAMILY_DATA && cell->visible != NULL &&
            quo_slice_equal(blob_slice(cell->key), key)) {
            *ret = blob_slice(cell->visible);
            return true;
        }
    }
    return false;
}

/* These are the visible cells of one run, in order. */
struct run {
    struct sim_cell **hits;
    size_t count, at;
};

static void seek_in_run(void *context, struct quo_slice key)
{
    struct run *run = context;
    for (run->at = 0; run->at < run->count && key_below(blob_slice(run->hits[run->at]->key), key);)
        run->at++;
}

static void step_in_run(void *context)
{
    ((struct run *)context)->at++;
}

static bool read_in_run(void *context, struct quo_slice *ret_key, struct quo_slice *ret_value)
{
    const struct run *run = context;
    if (run->at >= run->count)
        return false;
    *ret_key = blob_slice(run->hits[run->at]->key);
    *ret_value = blob_slice(run->hits[run->at]->visible);
    return true;
}

static void fill_names(struct sim_cell *cells, uint32_t cell_count, struct quo_range *range)
{
    struct sim_cell *hits[SIM_CELLS_MAX];
    struct quo_merge merge;
    if (!quo_merge_begin(&merge, range))
        return;
    for (uint32_t i = 0; i < range->head_count; i++) {
        const struct quo_slice head = quo_merge_run_prefix(&merge, i);
        struct run run = {
            hits, collect(cells, cell_count, QUO_FAMILY_DATA, head, quo_slice_of("\xff"), hits), 0};
        while (run.count > 0 && memcmp(hits[run.count - 1]->key->bytes, head.data, head.len) != 0)
            run.count--;
        quo_names_merge_collection_names(
            &merge, i, &(struct quo_cursor){&run, seek_in_run, step_in_run, read_in_run});
    }
    quo_merge_end(&merge);
}

/* Reads the runs of a sorted listing. */
static void fill_merged(struct sim_cell *cells, uint32_t cell_count, struct quo_range *range)
{
    struct sim_cell *hits[SIM_CELLS_MAX];
    uint8_t from[QUO_STORAGE_KEY_MAX + 1];
    struct quo_merge merge;
    if (!quo_merge_begin(&merge, range))
        return;
    const bool needs_runs = quo_merge_look_up_listed_keys(
        &merge, find_visible, &(struct cells){cells, cells + cell_count});
    for (uint32_t run = 0; needs_runs && run < range->head_count; run++) {
        const struct quo_slice lo = quo_slice(from, quo_merge_begin_run(&merge, run, from));
        const size_t count =
            collect(cells, cell_count, QUO_FAMILY_DATA, lo, quo_slice_of("\xff"), hits);
        for (size_t i = 0; i < count; i++) {
            const struct sim_cell *hit = hits[range->is_descending ? count - 1 - i : i];
            const struct quo_slice key = blob_slice(hit->key);
            if (quo_merge_is_key_in_run(&merge, quo_merge_run_prefix(&merge, run), key) &&
                quo_merge_key_after_skip_range(&merge, key, from) == 0 &&
                !quo_merge_offer_entry(&merge, key, blob_slice(hit->visible)))
                break;
        }
    }
    quo_merge_end(&merge);
}

static void fill(struct sim_disk *disk, struct quo_range *range)
{
    struct sim_cell *hits[SIM_CELLS_MAX];
    struct quo_store_snapshot *snapshot = range->snapshot;
    struct sim_cell *cells = snapshot != NULL ? snapshot->cells : disk->cells;
    const uint32_t cell_count = snapshot != NULL ? snapshot->count : disk->cell_count;
    const enum quo_family family = snapshot != NULL ? QUO_FAMILY_DATA : range->load.family;
    quo_range_begin(range);
    if (range->names != NULL) {
        fill_names(cells, cell_count, range);
    } else if (range->heads != NULL) {
        fill_merged(cells, cell_count, range);
    } else {
        const size_t count = collect(cells, cell_count, family, range->lo, range->hi, hits);
        for (size_t i = 0; i < count; i++)
            if (!quo_range_add(range, blob_slice(hits[i]->key), blob_slice(hits[i]->visible)))
                break;
    }
    sim_world->blobs += range->bytes != NULL;
}

static void store_range_release(struct quo_store *s, struct quo_range *range)
{
    (void)s;
    sim_world->blobs -= range->bytes != NULL;
    quo_range_free(range);
}

void sim_disk_judge_cached_range(struct sim_disk *disk, const struct quo_range *cached)
{
    struct quo_range stored = *cached;

    sim_world->blobs += cached->bytes != NULL;
    fill(disk, &stored);
    if (cached->load.status == QUO_OK && stored.load.status == QUO_OK &&
        (cached->more != stored.more || !quo_slice_equal(quo_slice(cached->bytes, cached->len),
                                                         quo_slice(stored.bytes, stored.len))))
        sim_accuse(sim_world, SIM_KEYS_MAX, "the cache of node%u differs from its disk",
                   disk->node);
    store_range_release(&disk->store, &stored);
}

static struct quo_store_snapshot *snapshot_new(struct quo_store *s)
{
    const struct sim_disk *disk = disk_of(s);
    const size_t size = disk->cell_count * sizeof disk->cells[0];
    struct quo_store_snapshot *snapshot = malloc(sizeof *snapshot + size);
    QUO_REQUIRE(snapshot != NULL && (disk->commit == NULL || QUO_MUTANT(SNAPSHOT_UNPAUSED) ||
                                     QUO_MUTANT(SNAPSHOT_OF_RESUMED)));
    snapshot->count = disk->cell_count;
    memcpy(snapshot->cells, disk->cells, size);
    for (uint32_t i = 0; i < snapshot->count; i++) {
        blob_ref(snapshot->cells[i].key);
        blob_ref(snapshot->cells[i].visible);
    }
    return snapshot;
}

static void snapshot_free(struct quo_store *s, struct quo_store_snapshot *snapshot)
{
    (void)s;
    for (uint32_t i = 0; i < snapshot->count; i++) {
        blob_drop(snapshot->cells[i].key);
        blob_drop(snapshot->cells[i].visible);
    }
    free(snapshot);
}

/* Reads off the loop look at some moment before the completion: at once, or at the last. */
static void look(struct sim_disk *disk, uint32_t i)
{
    struct quo_load *load = disk->loads[i];
    if (load->range != NULL) {
        fill(disk, load->range);
        return;
    }
    const struct sim_cell *cell = find(disk, load->family, load->key);
    disk->load_values[i] = blob_ref(cell == NULL ? NULL : cell->visible);
}

static void start_load(struct sim_disk *disk, struct quo_load *load)
{
    struct sim *sim = sim_world;
    QUO_REQUIRE(disk->load_count < SIM_LOADS_MAX);
    uint32_t i = disk->load_count++;
    disk->loads[i] = load;
    disk->load_early[i] = sim_chance(&sim->rng, 500);
    disk->load_values[i] = NULL;
    if (disk->load_early[i])
        look(disk, i);
    uint64_t us = sim_between(&sim->rng, 20, sim->swarm.load_max_us) * (disk->slow ? 50 : 1);
    sim_at(sim, sim->now + us, SIM_EVENT_DISK, sim_node(sim, disk->node), DISK_LOAD, load);
}

static void store_load(struct quo_store *s, struct quo_load *load)
{
    load->range = NULL;
    start_load(disk_of(s), load);
}

static void store_range(struct quo_store *s, struct quo_range *range)
{
    range->load.range = range;
    range->bytes = NULL;
    range->len = range->room = 0;
    if (range->filter != NULL && range->filter->gap_hi.len > 0)
        sim_listing_judge_gap(disk_of(s), range);
    start_load(disk_of(s), &range->load);
}

/* Takes a load off the list; *ret_value is what it saw, owned by the caller. */
static void take_load(struct sim_disk *disk, struct quo_load *load, struct sim_blob **ret_value)
{
    uint32_t i = 0;
    while (i < disk->load_count && disk->loads[i] != load)
        i++;
    QUO_REQUIRE(i < disk->load_count);
    if (!disk->load_early[i])
        look(disk, i);
    *ret_value = disk->load_values[i];
    uint32_t last = --disk->load_count;
    disk->loads[i] = disk->loads[last];
    disk->load_values[i] = disk->load_values[last];
    disk->load_early[i] = disk->load_early[last];
}

static void complete_load(struct sim_disk *disk, struct quo_load *load, bool abort)
{
    struct sim_blob *value;
    take_load(disk, load, &value);
    load->status = abort ? QUO_IO_ERROR : read_fault(disk, load->family);
    load->value = (struct quo_pinned){0};
    if (load->status == QUO_OK && load->range == NULL)
        load->status = pin(value, &load->value);
    if (load->status != QUO_OK && load->range != NULL)
        store_range_release(&disk->store, load->range);
    blob_drop(value);
    load->done(load);
}

/* ---- writing ---- */

static struct quo_batch *batch_new(struct quo_store *s)
{
    (void)s;
    struct quo_batch *batch = calloc(1, sizeof *batch);
    QUO_REQUIRE(batch != NULL);
    return batch;
}

static void batch_free(struct quo_store *s, struct quo_batch *batch)
{
    QUO_REQUIRE(disk_of(s)->commit == NULL || disk_of(s)->commit->batch != batch);
    if (batch == NULL)
        return;
    writes_free(&batch->writes);
    free(batch);
}

static void batch_clear(struct quo_store *s, struct quo_batch *batch)
{
    QUO_REQUIRE(disk_of(s)->commit == NULL || disk_of(s)->commit->batch != batch);
    writes_clear(&batch->writes);
}

static void batch_note_replaced(struct quo_store *s, struct quo_batch *batch,
                                struct quo_replaced replaced)
{
    (void)s;
    batch->replaced = replaced;
}

static void batch_add(struct quo_batch *batch, enum quo_family family, struct quo_slice key,
                      struct sim_blob *value)
{
    writes_add(&batch->writes, family, key, value);
    batch->writes.list[batch->writes.count - 1].replaced = batch->replaced;
    batch->replaced = (struct quo_replaced){0};
}

static void batch_put(struct quo_store *s, struct quo_batch *batch, enum quo_family family,
                      struct quo_slice key, struct quo_slice value)
{
    QUO_REQUIRE(disk_of(s)->commit == NULL || disk_of(s)->commit->batch != batch);
    batch_add(batch, family, key, blob_new(value));
}

static void batch_delete(struct quo_store *s, struct quo_batch *batch, enum quo_family family,
                         struct quo_slice key)
{
    QUO_REQUIRE(disk_of(s)->commit == NULL || disk_of(s)->commit->batch != batch);
    batch_add(batch, family, key, NULL);
}

static void store_commit(struct quo_store *s, struct quo_commit *commit)
{
    struct sim_disk *disk = disk_of(s);
    struct sim *sim = sim_world;
    QUO_REQUIRE(disk->commit == NULL);
    disk->commit = commit;
    uint64_t us = commit->sync
                      ? sim_between(&sim->rng, sim->swarm.sync_min_us, sim->swarm.sync_max_us)
                      : sim_between(&sim->rng, 5, 50);
    if (disk->slow)
        us *= 50;
    sim_at(sim, sim->now + us, SIM_EVENT_DISK, sim_node(sim, disk->node), DISK_COMMIT, commit);
}

static void sync_up_to(struct sim_disk *disk, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        apply_durable(disk, &disk->unsynced[i]);
        writes_free(&disk->unsynced[i]);
    }
    disk->unsynced_count -= count;
    memmove(disk->unsynced, disk->unsynced + count, disk->unsynced_count * sizeof *disk->unsynced);
}

static void keep_unsynced(struct sim_disk *disk, const struct sim_writes *writes)
{
    if (disk->unsynced_count == SIM_UNSYNCED_MAX)
        sync_up_to(disk, 1);
    struct sim_writes *kept = &disk->unsynced[disk->unsynced_count++];
    *kept = (struct sim_writes){0};
    for (uint32_t i = 0; i < writes->count; i++)
        writes_add(kept, writes->list[i].family, blob_slice(writes->list[i].key),
                   blob_ref(writes->list[i].value));
}

static enum quo_status commit_outcome(struct sim_disk *disk, const struct quo_commit *commit)
{
    struct sim *sim = sim_world;
    if (disk->broken)
        return QUO_IO_ERROR;
    if (disk->full && !disk->has_reserve)
        return QUO_DISK_FULL;
    if (disk->error_permille > 0 && sim_chance(&sim->rng, disk->error_permille)) {
        /* Unknown: sometimes it is found after the next start. */
        disk->broken = true;
        if (sim_chance(&sim->rng, 300)) {
            sync_up_to(disk, disk->unsynced_count);
            apply_durable(disk, &commit->batch->writes);
        }
        return QUO_IO_ERROR;
    }
    return QUO_OK;
}

/* Drops the oldest entry of the list of changes if there are too many. */
static void trim_changes(struct sim_disk *disk)
{
    struct sim_cell *oldest = NULL;
    uint32_t count = 0;
    for (struct sim_cell *cell = disk->cells; cell < disk->cells + disk->cell_count; cell++) {
        if (cell->family != QUO_FAMILY_CHANGES || cell->durable == NULL)
            continue;
        count++;
        if (oldest == NULL || key_below(blob_slice(cell->key), blob_slice(oldest->key)))
            oldest = cell;
    }
    if (oldest == NULL || count <= sim_world->swarm.changes_max)
        return;
    blob_drop(oldest->visible);
    blob_drop(oldest->durable);
    oldest->visible = oldest->durable = NULL;
    disk->is_trimmed = true;
}

static void note_followed(struct sim_disk *disk, const struct sim_writes *writes)
{
    trim_changes(disk);
    for (uint32_t i = 0; i < writes->count; i++)
        if (writes->list[i].family == QUO_FAMILY_DATA)
            sim_followed_stored(disk, blob_slice(writes->list[i].key));
}

static void complete_commit(struct sim_disk *disk, struct quo_commit *commit)
{
    QUO_REQUIRE(disk->commit == commit);
    commit->status = commit_outcome(disk, commit);
    if (commit->status == QUO_OK) {
        apply_visible(disk, &commit->batch->writes);
        if (commit->sync && !disk->lying) {
            sync_up_to(disk, disk->unsynced_count);
            apply_durable(disk, &commit->batch->writes);
        } else {
            keep_unsynced(disk, &commit->batch->writes);
        }
        if (sim_world->swarm.follow_us > 0)
            note_followed(disk, &commit->batch->writes);
    }
    disk->commit = NULL;
    commit->done(commit);
}

void sim_disk_complete(struct sim_disk *disk, const struct sim_event *event)
{
    if (event->arg == DISK_COMMIT)
        complete_commit(disk, event->pointer);
    else
        complete_load(disk, event->pointer, false);
}

static enum quo_status
store_scan(struct quo_store *s, enum quo_family family, struct quo_slice lo, struct quo_slice hi,
           bool (*visit)(void *context, struct quo_slice key, struct quo_slice value),
           void *context)
{
    struct sim_cell *hits[SIM_CELLS_MAX];
    size_t count = collect(disk_of(s)->cells, disk_of(s)->cell_count, family, lo, hi, hits);
    for (size_t i = 0; i < count; i++)
        if (!visit(context, blob_slice(hits[i]->key), blob_slice(hits[i]->visible)))
            break;
    return QUO_OK;
}

static bool hole_has(const struct sim_hole *hole, struct quo_slice key)
{
    return !key_below(key, quo_slice(hole->lo, hole->lo_len)) &&
           key_below(key, quo_slice(hole->hi, hole->hi_len));
}

/* No clock lets in what is further ahead, neither before the damage nor after a restart. */
static void tell_of_hole(struct sim_disk *disk, struct sim_hole *hole)
{
    const uint64_t ms = sim_process_wall_ms(sim_node(sim_world, disk->node)) + QUO_SKEW_MAX_MS;
    const struct quo_hole told = {
        .family = hole->family,
        .lo = quo_slice(hole->lo, hole->lo_len),
        .hi = quo_slice(hole->hi, hole->hi_len),
    };
    hole->below = (struct quo_version){.hlc = ms << 16 | UINT16_MAX, .node = UINT64_MAX};
    disk->watcher->on_hole(disk->watcher, hole->id, &told);
}

static void store_watch_holes(struct quo_store *s, struct quo_hole_watcher *watcher)
{
    struct sim_disk *disk = disk_of(s);
    disk->watcher = watcher;
    for (uint32_t i = 0; i < disk->hole_count; i++)
        tell_of_hole(disk, &disk->holes[i]);
}

/* What it holds of these keys counts again. */
static void store_close_hole(struct quo_store *s, uint64_t id)
{
    struct sim_disk *disk = disk_of(s);
    for (uint32_t i = 0; i < disk->hole_count; i++) {
        if (disk->holes[i].id != id)
            continue;
        for (uint32_t at = 0; at < disk->cell_count; at++)
            if (disk->cells[at].family == QUO_FAMILY_DATA && disk->cells[at].index < SIM_KEYS_MAX &&
                hole_has(&disk->holes[i], blob_slice(disk->cells[at].key)))
                disk->passed |= 1u << disk->cells[at].index;
        disk->holes[i] = disk->holes[--disk->hole_count];
        return;
    }
    QUO_UNREACHABLE();
}

static void store_close(struct quo_store *s)
{
    (void)s; /* the world owns its disks */
}

static bool store_space(struct quo_store *s, struct quo_store_space *ret)
{
    const struct sim_disk *disk = disk_of(s);
    if (disk->full && disk->has_reserve)
        *ret = (struct quo_store_space){.room = 0, .spare = UINT32_MAX};
    return disk->full && disk->has_reserve;
}

static const struct quo_store_ops store_ops = {
    .get = store_get,
    .release = store_release,
    .load = store_load,
    .range = store_range,
    .range_release = store_range_release,
    .snapshot_new = snapshot_new,
    .snapshot_free = snapshot_free,
    .batch_new = batch_new,
    .batch_free = batch_free,
    .batch_clear = batch_clear,
    .batch_note_replaced = batch_note_replaced,
    .batch_put = batch_put,
    .batch_delete = batch_delete,
    .commit = store_commit,
    .scan = store_scan,
    .watch_holes = store_watch_holes,
    .close_hole = store_close_hole,
    .space = store_space,
    .close = store_close,
};

/* ---- life and death ---- */

void sim_disk_init(struct sim_disk *disk, uint32_t node)
{
    disk->store.ops = &store_ops;
    disk->node = node;
    disk->cell_count = 0;
    disk->unsynced_count = 0;
    disk->commit = NULL;
    disk->load_count = 0;
    disk->touched = disk->replaced = 0;
    disk->broken = disk->full = disk->has_reserve = disk->slow = disk->wiped = false;
    disk->lying = sim_world->unsafe_disk;
    disk->error_permille = 0;
    memset(disk->dropped, 0, sizeof disk->dropped);
    memset(disk->released, 0, sizeof disk->released);
    disk->mark = (struct quo_mark){.is_there = false};
    disk->copy = NULL;
    disk->hole_count = 0;
    disk->watcher = NULL;
    disk->forgot = disk->is_behind = disk->is_marked = disk->is_trimmed = disk->was_full = false;
    disk->passed = disk->emptied = 0;
    disk->map = 1;
}

void sim_disk_crash(struct sim_disk *disk)
{
    struct sim *sim = sim_world;
    uint32_t kept = (uint32_t)sim_below(&sim->rng, disk->unsynced_count + 1);
    bool all = kept == disk->unsynced_count;
    sync_up_to(disk, kept);
    /* A crash inside a group commit: all of it is there, or nothing; nobody was told. */
    if (all && disk->commit != NULL && !disk->broken && !disk->full && sim_chance(&sim->rng, 500))
        apply_durable(disk, &disk->commit->batch->writes);
    for (uint32_t i = 0; i < disk->unsynced_count; i++)
        writes_free(&disk->unsynced[i]);
    disk->unsynced_count = 0;
    for (uint32_t i = 0; i < disk->cell_count; i++) {
        struct sim_cell *cell = &disk->cells[i];
        blob_drop(cell->visible);
        cell->visible = blob_ref(cell->durable);
    }
    /* Writes that were never reported as complete are visible from now on. */
    for (uint32_t i = 0; sim->swarm.follow_us > 0 && i < disk->cell_count; i++)
        if (disk->cells[i].family == QUO_FAMILY_DATA)
            sim_followed_stored(disk, blob_slice(disk->cells[i].key));
    disk->broken = false;
}

void sim_disk_lose_trees(struct sim_disk *disk)
{
    const struct sim_cell *found = find(disk, QUO_FAMILY_META, quo_slice_of("trees"));
    if (found == NULL)
        return;
    struct sim_cell *mark = &disk->cells[found - disk->cells];
    blob_drop(mark->visible);
    blob_drop(mark->durable);
    mark->visible = mark->durable = NULL;
}

bool sim_disk_abort(struct sim_disk *disk)
{
    bool any = disk->load_count > 0 || disk->commit != NULL;
    while (disk->load_count > 0)
        complete_load(disk, disk->loads[0], true);
    struct quo_commit *commit = disk->commit;
    if (commit != NULL) {
        commit->status = QUO_IO_ERROR;
        disk->commit = NULL;
        commit->done(commit);
    }
    return any;
}

/* With the store its holes are gone as well. */
static void drop_cells(struct sim_disk *disk)
{
    disk->hole_count = 0;
    for (uint32_t i = 0; i < disk->cell_count; i++) {
        blob_drop(disk->cells[i].key);
        blob_drop(disk->cells[i].visible);
        blob_drop(disk->cells[i].durable);
    }
    disk->cell_count = 0;
}

void sim_disk_wipe(struct sim_disk *disk)
{
    drop_cells(disk);
    memset(sim_world->promised[disk->node], 0, sizeof sim_world->promised[0]);
    memset(disk->dropped, 0, sizeof disk->dropped);
    memset(disk->released, 0, sizeof disk->released);
    disk->wiped = true;
}

static void free_copy(struct sim_disk *disk)
{
    for (uint32_t i = 0; disk->copy != NULL && i < disk->copy->count; i++) {
        blob_drop(disk->copy->cells[i].key);
        blob_drop(disk->copy->cells[i].value);
    }
    free(disk->copy);
    disk->copy = NULL;
}

bool sim_has_lost_disk(const struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->disks[n].wiped)
            return true;
    return false;
}

void sim_disk_copy(struct sim_disk *disk)
{
    free_copy(disk);
    disk->copy = malloc(sizeof *disk->copy + disk->cell_count * sizeof disk->copy->cells[0]);
    QUO_REQUIRE(disk->copy != NULL);
    disk->copy->mark = disk->mark;
    disk->copy->mark.is_copy = true;
    memcpy(disk->copy->holes, disk->holes, sizeof disk->holes);
    disk->copy->hole_count = disk->hole_count;
    disk->copy->count = 0;
    for (uint32_t i = 0; i < disk->cell_count; i++) {
        const struct sim_cell *cell = &disk->cells[i];
        if (cell->durable != NULL)
            disk->copy->cells[disk->copy->count++] =
                (struct sim_write){.family = cell->family,
                                   .key = blob_ref(cell->key),
                                   .value = blob_ref(cell->durable)};
    }
}

void sim_disk_forget(struct sim_disk *disk, bool to_copy)
{
    struct quo_version had[SIM_KEYS_MAX];
    for (uint32_t key = 0; key < SIM_KEYS_MAX; key++)
        had[key] = sim_disk_version(disk, key);
    drop_cells(disk);
    for (uint32_t i = 0; to_copy && i < disk->copy->count; i++) {
        const struct sim_write *write = &disk->copy->cells[i];
        struct sim_cell *cell = make(disk, write);
        cell->visible = blob_ref(write->value);
        cell->durable = blob_ref(write->value);
    }
    if (to_copy) {
        disk->mark = disk->copy->mark;
        memcpy(disk->holes, disk->copy->holes, sizeof disk->holes);
        disk->hole_count = disk->copy->hole_count;
        free_copy(disk);
    }
    memset(disk->dropped, 0, sizeof disk->dropped);
    memset(disk->released, 0, sizeof disk->released);
    disk->forgot = disk->is_behind = true;
    disk->passed = 0;
    sim_oracle_forgot(sim_world, disk->node);
    sim_session_forgot(sim_world, had, 1);
}

bool sim_disk_is_damaged(const struct sim_disk *disk, uint32_t key)
{
    uint8_t name[64];
    const struct quo_slice user_key = sim_key(key);
    if (disk->hole_count == 0)
        return false;
    quo_put_u16(name, (uint16_t)sim_key_partition(sim_world, key));
    quo_put_u32(name + 2, sim_key_namespace(key));
    memcpy(name + 6, user_key.data, user_key.len);
    for (uint32_t i = 0; i < disk->hole_count; i++)
        if (hole_has(&disk->holes[i], quo_slice(name, 6 + user_key.len)) &&
            quo_version_compare(sim_disk_version(disk, key), disk->holes[i].below) <= 0)
            return true;
    return false;
}

static struct sim_hole *make_hole(struct sim_disk *disk, enum quo_family family, uint32_t key,
                                  bool all)
{
    const struct quo_slice user_key = sim_key(key);
    struct sim_hole *hole = &disk->holes[disk->hole_count++];
    *hole = (struct sim_hole){.id = ++disk->last_hole, .family = family};
    quo_put_u16(hole->lo, (uint16_t)sim_key_partition(sim_world, key));
    quo_put_u32(hole->lo + 2, sim_key_namespace(key));
    memcpy(hole->lo + 6, user_key.data, user_key.len);
    hole->lo_len = 6 + (uint32_t)user_key.len;
    memcpy(hole->hi, hole->lo, hole->lo_len);
    hole->hi_len = all ? 2 : hole->lo_len + 1;
    if (all)
        quo_put_u16(hole->hi, (uint16_t)(quo_get_u16(hole->lo) + 1));
    return hole;
}

/* What is not yet in a table is still in the log. */
static bool is_in_table(const struct sim_disk *disk, const struct sim_cell *cell)
{
    if (cell->durable == NULL || cell->visible != cell->durable)
        return false;
    for (uint32_t i = 0; i < disk->unsynced_count; i++)
        for (uint32_t at = 0; at < disk->unsynced[i].count; at++)
            if (quo_slice_equal(blob_slice(disk->unsynced[i].list[at].key), blob_slice(cell->key)))
                return false;
    return true;
}

void sim_disk_damage(struct sim_disk *disk, enum quo_family family, uint32_t key, bool all)
{
    struct quo_version had[SIM_KEYS_MAX] = {{0}};
    uint32_t lost = 0;
    if (disk->hole_count == SIM_HOLES_MAX || disk->wiped)
        return;
    struct sim_hole *hole = make_hole(disk, family, key, all);
    disk->forgot = disk->is_behind = true;
    for (uint32_t i = 0; i < disk->cell_count; i++) {
        struct sim_cell *cell = &disk->cells[i];
        if (cell->family != family || !hole_has(hole, blob_slice(cell->key)) ||
            !is_in_table(disk, cell))
            continue;
        if (cell->index < SIM_KEYS_MAX) {
            had[cell->index] = sim_disk_version(disk, cell->index);
            lost |= 1u << cell->index;
        }
        blob_drop(cell->visible);
        blob_drop(cell->durable);
        cell->visible = cell->durable = NULL;
    }
    for (uint32_t i = 0; i < SIM_KEYS_MAX; i++)
        if ((lost & 1u << i) != 0)
            sim_oracle_lost(sim_world, disk, i);
    sim_session_forgot(sim_world, had, sim_world->swarm.ws - 1u);
    if (disk->watcher != NULL)
        tell_of_hole(disk, hole);
}

void sim_disk_free(struct sim_disk *disk)
{
    free_copy(disk);
    for (uint32_t i = 0; i < disk->unsynced_count; i++)
        writes_free(&disk->unsynced[i]);
    disk->unsynced_count = 0;
    drop_cells(disk);
}

static struct quo_version version_of(const struct sim_blob *blob)
{
    struct quo_version version = QUO_VERSION_NONE;
    uint8_t flags;
    if (blob != NULL)
        (void)quo_record_peek(blob_slice(blob), &version, &flags);
    return version;
}

static const struct sim_cell *find_key(const struct sim_disk *disk, enum quo_family family,
                                       uint32_t key)
{
    /* A world of repetitions has thousands of cells, and none of the oracle's keys. */
    if (sim_world->swarm.repeats)
        return NULL;
    for (uint32_t i = 0; i < disk->cell_count; i++)
        if (disk->cells[i].family == family && disk->cells[i].index == key)
            return &disk->cells[i];
    return NULL;
}

struct quo_slice sim_disk_durable(const struct sim_disk *disk, uint32_t key)
{
    const struct sim_cell *cell = find_key(disk, QUO_FAMILY_DATA, key);
    return blob_slice(cell == NULL ? NULL : cell->durable);
}

struct quo_slice sim_disk_record(const struct sim_disk *disk, uint32_t partition, uint32_t ns,
                                 struct quo_slice key)
{
    uint8_t name[QUO_STORAGE_KEY_MAX];
    quo_put_u16(name, (uint16_t)partition);
    quo_put_u32(name + 2, ns);
    memcpy(name + QUO_STORAGE_KEY_PREFIX, key.data, key.len);
    const struct sim_cell *cell =
        find(disk, QUO_FAMILY_DATA, quo_slice(name, QUO_STORAGE_KEY_PREFIX + key.len));
    return blob_slice(cell == NULL ? NULL : cell->durable);
}

struct quo_slice sim_disk_visible(const struct sim_disk *disk, struct quo_slice key)
{
    const struct sim_cell *cell = find(disk, QUO_FAMILY_DATA, key);
    return blob_slice(cell == NULL ? NULL : cell->visible);
}

struct quo_version sim_disk_version(const struct sim_disk *disk, uint32_t key)
{
    const struct sim_cell *cell = find_key(disk, QUO_FAMILY_DATA, key);
    return quo_version_max(version_of(cell == NULL ? NULL : cell->durable), disk->dropped[key]);
}

struct quo_version sim_disk_sealed(const struct sim_disk *disk, uint32_t partition)
{
    uint8_t key[] = {'k', 'i', 'n', 'd', 's', 0, 0};
    struct quo_floors floors[QUO_FLOOR_SETS];
    uint64_t namespaces;
    quo_put_u16(key + 5, (uint16_t)partition);
    const struct sim_cell *cell = find(disk, QUO_FAMILY_META, quo_slice(key, sizeof key));
    if (cell == NULL || cell->durable == NULL ||
        quo_floors_decode(blob_slice(cell->durable), floors, &namespaces) != QUO_OK)
        return QUO_VERSION_NONE;
    return floors[sim_world->swarm.kind == QUO_KIND_CAS ? QUO_FLOORS_CAS : QUO_FLOORS_PLAIN].sealed;
}

/* The entry that the node has stored. */
static bool read_entry(const struct sim_disk *disk, uint32_t partition, struct quo_entry *ret)
{
    uint8_t key[] = {'e', 'p', 'o', 'c', 'h', 0, 0};
    quo_put_u16(key + 5, (uint16_t)partition);
    const struct sim_cell *cell = find(disk, QUO_FAMILY_META, quo_slice(key, sizeof key));
    return cell != NULL && cell->durable != NULL &&
           quo_entry_decode(blob_slice(cell->durable), ret) == QUO_OK;
}

bool sim_disk_may_empty(const struct sim_disk *disk, uint32_t partition)
{
    struct quo_entry entry;
    if (!sim_world->swarm.move || !read_entry(disk, partition, &entry))
        return false;
    /* The new replicas of a growth may delete their strays until they are filled. */
    const struct quo_namespace *ns = sim_map_namespace_at(sim_world, entry.epoch);
    const uint8_t n = entry.n_next > 0 ? ns->n : quo_entry_count_holders(&entry, ns);
    entry.n_next = 0;
    return !quo_entry_has_replica_in_first_n(&entry, sim_world->all->nodes[disk->node].replica,
                                             sim_world->swarm.grows ? n : entry.n);
}

bool sim_disk_is_horizon(const struct sim_cell *cell)
{
    return cell->family == QUO_FAMILY_META &&
           quo_slice_equal(blob_slice(cell->key), quo_slice_of(QUO_HORIZON_KEY));
}

/* Where a replica comes to a partition it does not speak for its promises. */
struct quo_version sim_disk_horizon(const struct sim_disk *disk, uint32_t partition)
{
    const struct sim_cell *cell = find(disk, QUO_FAMILY_META, quo_slice_of(QUO_HORIZON_KEY));
    struct quo_entry entry;
    if (cell == NULL || cell->durable == NULL || !read_entry(disk, partition, &entry) ||
        quo_replica_is_joining(&entry, sim_world->all->nodes[disk->node].replica))
        return QUO_VERSION_NONE;
    return (struct quo_version){.hlc = quo_get_u64(cell->durable->bytes), .node = UINT64_MAX};
}

struct quo_version sim_disk_changed(const struct sim_disk *disk, uint32_t key)
{
    struct quo_slice bytes = sim_disk_durable(disk, key);
    struct quo_record record;
    if (bytes.len == 0 || quo_record_decode(bytes, &record) != QUO_OK)
        return QUO_VERSION_NONE;
    return record.changed;
}

struct quo_version sim_disk_promised(const struct sim_disk *disk, uint32_t key)
{
    const struct sim_cell *cell = find_key(disk, QUO_FAMILY_PROMISE, key);
    if (cell == NULL || cell->durable == NULL)
        return QUO_VERSION_NONE;
    QUO_REQUIRE(cell->durable->len == QUO_VERSION_SIZE);
    return quo_version_decode(cell->durable->bytes);
}

struct quo_slice sim_disk_settled(const struct sim_disk *disk, uint32_t key)
{
    const struct sim_cell *cell = find_key(disk, QUO_FAMILY_DATA, key);
    if (cell == NULL)
        return quo_slice(NULL, 0);
    bool ahead = cell->visible != cell->durable &&
                 quo_version_compare(version_of(cell->durable), version_of(cell->visible)) > 0;
    return blob_slice(ahead ? cell->visible : cell->durable);
}

/* Whether what `a` shows of the partition is on `b`, too. */
static bool is_within(const struct sim_disk *a, const struct sim_disk *b, uint32_t partition,
                      uint32_t *ret_key)
{
    for (uint32_t i = 0; i < a->cell_count; i++) {
        const struct sim_cell *cell = &a->cells[i];
        if (cell->family != QUO_FAMILY_DATA || cell->visible == NULL ||
            quo_get_u16(cell->key->bytes) != partition)
            continue;
        const struct sim_cell *other = find(b, QUO_FAMILY_DATA, blob_slice(cell->key));
        if (other == NULL || other->visible == NULL ||
            !quo_slice_equal(blob_slice(cell->visible), blob_slice(other->visible))) {
            *ret_key = cell->index;
            return false;
        }
    }
    return true;
}

bool sim_disk_same(const struct sim_disk *a, const struct sim_disk *b, uint32_t partition,
                   uint32_t *ret_key)
{
    return is_within(a, b, partition, ret_key) && is_within(b, a, partition, ret_key);
}
