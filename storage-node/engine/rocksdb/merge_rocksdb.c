/* Reads the runs in two passes. The first takes only a few entries of each, which is enough to tell
 * about where the range will end; the second goes on in the few runs that have more below that.
 * Reading each run as far as it seems needed would read most entries only to drop them again. */
#include "storage-node/engine/rocksdb/merge_rocksdb.h"

#include <stdlib.h>

#include "storage-node/engine/names.h"
#include "storage-node/engine/ordered.h"

#define SHARE_EXTRA 3u /* entries of a run in the first pass, beyond the average */
#define ASK_EVERY 256u /* iterator moves between two checks of the budget */
/* A read with a stand-in may skip this many entries in a row: the first limit is for all runs
 * together, and the second is the least that one run gets. */
#define SKIPPED_MAX 131072u
#define SKIPPED_LEAST 128u
#define SCOUT_SKIPPED_MAX 16u /* Deletion marks beyond this many make the scout give up. */

/* Where the first pass has left a run. */
struct stop {
    struct stop *next;
    uint32_t run;
    size_t len;
    uint8_t key[];
};

struct walk {
    struct quo_rocksdb_merge *reading;
    rocksdb_readoptions_t *options;
    rocksdb_iterator_t *iterator;
    rocksdb_readoptions_t *scout_options;
    rocksdb_iterator_t *scout; /* It looks beyond the run's end. It is NULL until it is needed. */
    rocksdb_perfcontext_t *counters; /* this thread's RocksDB counters */
    uint64_t moves, marks;
    uint64_t skipped_max;  /* the run is cut after this many skips in a row; 0 for never */
    struct quo_slice head; /* the current run's head */
    char *message;
    struct stop *stops;
    uint8_t end[QUO_STORAGE_KEY_MAX + 2]; /* the iterator's upper bound */
};

static bool has_read_failed(const struct walk *walk)
{
    return walk->message != NULL || walk->reading->merge.range->load.status != QUO_OK;
}

static void update_iterator_step_count(struct walk *walk)
{
    struct quo_rocksdb_merge *reading = walk->reading;
    const uint64_t marks =
        rocksdb_perfcontext_metric(walk->counters, rocksdb_internal_delete_skipped_count);

    if (marks > walk->marks)
        reading->note_marks(reading, walk->head, marks - walk->marks);
    walk->marks = marks;
    reading->steps = walk->moves + marks;
}

static void stop_if_over_step_budget(struct walk *walk)
{
    update_iterator_step_count(walk);
    if (!has_read_failed(walk) && !walk->reading->may_go_on(walk->reading))
        walk->reading->merge.range->load.status = QUO_BUSY;
}

static rocksdb_readoptions_t *make_read_options(const struct quo_rocksdb_merge *reading,
                                                uint64_t skipped_max)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();

    /* An iterator that heeds range deletions hides some errors, see scan_rocksdb.c. */
    rocksdb_readoptions_set_ignore_range_deletions(options, 1);
    rocksdb_readoptions_set_max_skippable_internal_keys(options, skipped_max);
    if (reading->snapshot != NULL)
        rocksdb_readoptions_set_snapshot(options, reading->snapshot);
    return options;
}

/* The cursor */

static void check_iterator_after_move(struct walk *walk)
{
    if (!rocksdb_iter_valid(walk->iterator))
        rocksdb_iter_get_error(walk->iterator, &walk->message);
    if (++walk->moves % ASK_EVERY == 0)
        stop_if_over_step_budget(walk);
}

static void seek_key(void *context, struct quo_slice key)
{
    struct walk *walk = context;

    if (has_read_failed(walk))
        return;
    memcpy(walk->reading->at, key.data, key.len);
    walk->reading->at_len = key.len;
    rocksdb_iter_seek(walk->iterator, (const char *)key.data, key.len);
    check_iterator_after_move(walk);
}

static void advance_iterator(void *context)
{
    struct walk *walk = context;
    size_t len;
    const char *key = rocksdb_iter_key(walk->iterator, &len);

    if (len <= QUO_DATABASE_KEY_MAX) {
        memcpy(walk->reading->at, key, len);
        walk->reading->at[len] = 0;
        walk->reading->at_len = len + 1;
    }
    rocksdb_iter_next(walk->iterator);
    check_iterator_after_move(walk);
}

static bool read_key_value(void *context, struct quo_slice *ret_key, struct quo_slice *ret_value)
{
    const struct walk *walk = context;

    if (has_read_failed(walk) || !rocksdb_iter_valid(walk->iterator))
        return false;
    ret_key->data = (const uint8_t *)rocksdb_iter_key(walk->iterator, &ret_key->len);
    ret_value->data = (const uint8_t *)rocksdb_iter_value(walk->iterator, &ret_value->len);
    return true;
}

/* Runs */

/* Ends the run at the key with this tail, inclusive if `is_through`. The iterator uses the new
 * bound from its next seek on. */
static void set_upper_bound(struct walk *walk, struct quo_slice tail, bool is_through)
{
    const size_t len = walk->head.len + tail.len;

    QUO_REQUIRE(len + is_through <= sizeof walk->end);
    quo_slice_copy(walk->end + walk->head.len, tail);
    if (is_through)
        walk->end[len] = 0;
    rocksdb_readoptions_set_iterate_upper_bound(walk->options, (const char *)walk->end,
                                                len + is_through);
}

/* Without an upper bound, a seek would skip deletion marks through all later runs. */
static void set_run_upper_bound(struct walk *walk, uint32_t run)
{
    const struct quo_merge *merge = &walk->reading->merge;
    const struct quo_slice hi = merge->range->hi, cut = quo_merge_get_cutoff_key(merge);

    walk->head = quo_merge_run_prefix(merge, run);
    memcpy(walk->end, walk->head.data, walk->head.len);
    if (cut.len > 0) {
        set_upper_bound(walk, cut, true);
    } else if (hi.len > 0 && merge->range->names == NULL) {
        set_upper_bound(walk, hi, false);
    } else { /* longer than any key */
        memset(walk->end + walk->head.len, UINT8_MAX, sizeof walk->end - walk->head.len);
        rocksdb_readoptions_set_iterate_upper_bound(walk->options, (const char *)walk->end,
                                                    sizeof walk->end);
    }
}

/* The upper bound keeps the seek from skipping the deletion marks behind a key that is absent. */
static bool look_up_exact_key(void *context, struct quo_slice key, struct quo_slice *ret)
{
    struct walk *walk = context;
    const size_t head_len = walk->reading->merge.range->head_len;
    struct quo_slice found;

    walk->head = quo_slice(key.data, head_len);
    memcpy(walk->end, key.data, head_len);
    set_upper_bound(walk, quo_slice(key.data + head_len, key.len - head_len), true);
    seek_key(walk, key);
    return read_key_value(walk, &found, ret);
}

/* Reads that meet too many deletion marks. RocksDB does not say where it gave up, so a binary
 * search finds the place. */

static void copy_key_suffix(struct quo_key_tail *tail, struct quo_slice bytes)
{
    tail->len = quo_slice_copy(tail->bytes, bytes).len;
}

static uint64_t read_padded_u64(const struct quo_key_tail *tail, size_t at)
{
    uint8_t bytes[8] = {0};

    memcpy(bytes, tail->bytes + at, QUO_MIN(tail->len - at, sizeof bytes));
    return quo_get_u64(bytes);
}

bool quo_make_midpoint_key(const struct quo_key_tail *lo, const struct quo_key_tail *hi,
                           struct quo_key_tail *ret)
{
    size_t same = 0;

    while (same < lo->len && same < hi->len && lo->bytes[same] == hi->bytes[same])
        same++;
    const uint64_t from = read_padded_u64(lo, same), to = read_padded_u64(hi, same);
    if (to <= from || to - from < 2 || same + 16 > QUO_KEY_MAX)
        return false;
    memcpy(ret->bytes, lo->bytes, same);
    quo_put_u64(ret->bytes + same, from + (to - from) / 2);
    quo_put_u64(ret->bytes + same + 8, UINT64_C(0xfe6b1d83c95a07f4));
    ret->len = same + 16;
    return true;
}

/* Returns whether RocksDB gave up after too many skipped entries, and if so clears the error. */
static bool clear_skip_limit_error(struct walk *walk)
{
    static const char incomplete[] = "Result incomplete";

    if (walk->skipped_max == 0 || walk->message == NULL ||
        strncmp(walk->message, incomplete, strlen(incomplete)) != 0)
        return false;
    rocksdb_free(walk->message);
    walk->message = NULL;
    return true;
}

/* Ends the range at a key up to which the run has only deletion marks, preferably many of them. */
static void end_range_among_tombstones(struct walk *walk)
{
    struct quo_rocksdb_merge *reading = walk->reading;
    struct quo_slice end = quo_merge_get_cutoff_key(&reading->merge);
    const size_t head_len = walk->head.len;
    struct quo_key_tail from, lo, hi, middle;
    bool has_come = false, is_far = false;

    copy_key_suffix(&from, quo_slice(reading->at, reading->at_len));
    copy_key_suffix(&lo, quo_slice(from.bytes + head_len, from.len - head_len));
    if (end.len == 0)
        end = reading->merge.range->hi;
    copy_key_suffix(&hi, end.len > 0 ? end : quo_slice_of("\xff\xff\xff\xff\xff\xff\xff\xff"));
    for (uint32_t i = 0;
         i < QUO_HALVINGS_MAX && !is_far && quo_make_midpoint_key(&lo, &hi, &middle); i++) {
        update_iterator_step_count(walk);
        const uint64_t before = walk->marks;
        set_upper_bound(walk, quo_slice(middle.bytes, middle.len), true);
        seek_key(walk, quo_slice(from.bytes, from.len));
        update_iterator_step_count(walk);
        if (clear_skip_limit_error(walk) ||
            (!has_read_failed(walk) && rocksdb_iter_valid(walk->iterator))) {
            hi = middle;
            continue;
        }
        if (has_read_failed(walk))
            return;
        lo = middle;
        has_come = true;
        is_far = walk->marks - before >= walk->skipped_max / 8;
    }
    reading->needs_all_marks = !has_come;
    if (!has_come) {
        reading->merge.range->load.status = QUO_BUSY;
        return;
    }
    memcpy(from.bytes + head_len, lo.bytes, lo.len);
    quo_merge_end_run_with_placeholder(&reading->merge, quo_slice(from.bytes, head_len + lo.len));
}

/* Returns false when out of memory. */
static bool save_run_resume_key(struct walk *walk, uint32_t run, struct quo_slice key)
{
    struct stop *stop = malloc(sizeof *stop + key.len);

    if (stop == NULL)
        return false;
    *stop = (struct stop){.next = walk->stops, .run = run, .len = key.len};
    memcpy(stop->key, key.data, key.len);
    walk->stops = stop;
    return true;
}

/* Without `stop`, reads the run's share from its beginning. With it, reads on from that key. */
static void merge_run_entries(struct walk *walk, uint32_t run, const struct stop *stop)
{
    struct quo_merge *merge = &walk->reading->merge;
    const uint32_t share = merge->range->count_max / merge->range->head_count + SHARE_EXTRA;
    uint8_t from[QUO_STORAGE_KEY_MAX + 1];
    struct quo_slice key, value;

    key = quo_slice(from, quo_merge_begin_run(merge, run, from));
    seek_key(walk, stop != NULL ? quo_slice(stop->key, stop->len) : key);
    while (read_key_value(walk, &key, &value) && quo_merge_is_key_in_run(merge, walk->head, key)) {
        const size_t len = quo_merge_key_after_skip_range(merge, key, from);
        if (len > 0) {
            seek_key(walk, quo_slice(from, len));
            continue;
        }
        if ((stop == NULL && merge->taken == share && save_run_resume_key(walk, run, key)) ||
            !quo_merge_offer_entry(merge, key, value))
            return;
        advance_iterator(walk);
    }
    if (!clear_skip_limit_error(walk))
        return;
    /* If the range is already full, most of the marks may lie beyond its end. */
    if (!quo_merge_set_cutoff_if_full(merge) ||
        !save_run_resume_key(walk, run, quo_slice(walk->reading->at, walk->reading->at_len)))
        end_range_among_tombstones(walk);
}

/* Looked-up keys may have filled the range below where the runs begin. Then the runs only tell
 * whether there is more, and the first that has an entry settles that. */
static bool can_skip_remaining_runs(struct quo_merge *merge, uint32_t run)
{
    uint8_t first[QUO_STORAGE_KEY_MAX + 1];

    return merge->more && quo_merge_refuse_key_if_full(
                              merge, quo_slice(first, quo_merge_begin_run(merge, run, first)));
}

/* Names are in no index, so each run costs a seek. But in a store with few keys, one seek shows
 * that many runs are empty. Returns the first run from this one on that may have entries. */
static uint32_t skip_empty_runs(struct walk *walk, uint32_t run)
{
    const struct quo_rocksdb_merge *reading = walk->reading;
    const struct quo_slice head = quo_merge_run_prefix(&reading->merge, run);
    uint32_t end = reading->merge.range->head_count;
    struct quo_slice key;
    char *message = NULL;

    if (walk->scout == NULL) {
        walk->scout_options = make_read_options(reading, SCOUT_SKIPPED_MAX);
        walk->scout = rocksdb_create_iterator_cf(reading->db, walk->scout_options, reading->family);
    }
    rocksdb_iter_seek(walk->scout, (const char *)head.data, head.len);
    if (!rocksdb_iter_valid(walk->scout)) {
        rocksdb_iter_get_error(walk->scout, &message);
        end = message == NULL ? end : run; /* An error that matters shows again in the run. */
        rocksdb_free(message);
        return end;
    }
    key.data = (const uint8_t *)rocksdb_iter_key(walk->scout, &key.len);
    key.len = QUO_MIN(key.len, head.len);
    while (run < end) {
        const uint32_t middle = run + (end - run) / 2;
        if (quo_key_compare(quo_merge_run_prefix(&reading->merge, middle), key) < 0)
            run = middle + 1;
        else
            end = middle;
    }
    return run;
}

/* An empty run takes a single move. After one, the scout's seek takes the place of the next run's.
 * Only a snapshot makes both iterators see the same moment. */
static void merge_names(struct walk *walk)
{
    struct quo_merge *merge = &walk->reading->merge;
    const struct quo_cursor cursor = {walk, seek_key, advance_iterator, read_key_value};
    bool was_empty = false;

    for (uint32_t run = 0; run < merge->range->head_count && !has_read_failed(walk);) {
        const uint32_t next = was_empty ? skip_empty_runs(walk, run) : run;
        const uint64_t moves = walk->moves;

        if (next == run) {
            set_run_upper_bound(walk, run);
            quo_names_merge_collection_names(merge, run, &cursor);
            was_empty = walk->moves == moves + 1 && walk->reading->snapshot != NULL;
        }
        run = QUO_MAX(next, run + 1);
        if (run < merge->range->head_count)
            stop_if_over_step_budget(walk);
    }
}

static void merge_runs_in_two_passes(struct walk *walk)
{
    struct quo_merge *merge = &walk->reading->merge;

    for (uint32_t run = 0; run < merge->range->head_count && !has_read_failed(walk); run++) {
        if (can_skip_remaining_runs(merge, run))
            break;
        set_run_upper_bound(walk, run);
        merge_run_entries(walk, run, NULL);
        if (run + 1 < merge->range->head_count)
            stop_if_over_step_budget(walk);
    }
    for (struct stop *stop; (stop = walk->stops) != NULL; free(stop)) {
        walk->stops = stop->next;
        if (!has_read_failed(walk) &&
            !quo_merge_refuse_key_if_full(merge, quo_slice(stop->key, stop->len))) {
            set_run_upper_bound(walk, stop->run);
            merge_run_entries(walk, stop->run, stop);
        }
    }
}

char *quo_merge_rocksdb_runs(struct quo_rocksdb_merge *reading)
{
    const struct quo_range *range = reading->merge.range;
    struct walk walk = {.reading = reading};

    if (range->head_count == 0)
        return NULL;
    if (range->filter != NULL && range->filter->stand_in.len > 0 && !reading->needs_all_marks)
        walk.skipped_max = QUO_MAX(SKIPPED_MAX / range->head_count, SKIPPED_LEAST);
    walk.options =
        make_read_options(reading, walk.skipped_max > 0 ? walk.skipped_max : reading->marks_max);
    set_run_upper_bound(&walk, 0);
    rocksdb_set_perf_level(rocksdb_enable_count);
    walk.counters = rocksdb_perfcontext_create();
    rocksdb_perfcontext_reset(walk.counters);
    /* All runs share one iterator, because creating one costs more than a seek. */
    walk.iterator = rocksdb_create_iterator_cf(reading->db, walk.options, reading->family);
    if (range->names != NULL)
        merge_names(&walk);
    else if (quo_merge_look_up_listed_keys(&reading->merge, look_up_exact_key, &walk))
        merge_runs_in_two_passes(&walk);
    update_iterator_step_count(&walk);
    rocksdb_iter_destroy(walk.iterator);
    if (walk.scout != NULL) {
        rocksdb_iter_destroy(walk.scout);
        rocksdb_readoptions_destroy(walk.scout_options);
    }
    rocksdb_perfcontext_destroy(walk.counters);
    rocksdb_set_perf_level(rocksdb_disable);
    rocksdb_readoptions_destroy(walk.options);
    return walk.message;
}
