/* Reads the runs in two passes. The first takes only a few entries of each, which is enough to tell
 * about where the range will end; the second goes on in the few runs that have more below that.
 * Reading each run as far as it seems needed would read most entries only to drop them again. */
#include "storage-node/engine/merge_rocksdb.h"

#include <stdlib.h>

#include "storage-node/engine/names.h"

#define SHARE_EXTRA 3u /* entries of a run in the first pass, beyond the average */
#define ASK_EVERY 256u /* moves of the iterator */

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
    rocksdb_perfcontext_t *counters; /* of this thread */
    uint64_t moves, marks;
    struct quo_slice head; /* of the run */
    char *message;
    struct stop *stops;
    uint8_t end[QUO_STORAGE_KEY_MAX + 2]; /* of the run */
};

static bool is_over(const struct walk *walk)
{
    return walk->message != NULL || walk->reading->merge.range->load.status != QUO_OK;
}

static void count_steps(struct walk *walk)
{
    struct quo_rocksdb_merge *reading = walk->reading;
    const uint64_t marks =
        rocksdb_perfcontext_metric(walk->counters, rocksdb_internal_delete_skipped_count);

    if (marks > walk->marks)
        reading->note_marks(reading, walk->head, marks - walk->marks);
    walk->marks = marks;
    reading->steps = walk->moves + marks;
}

static void check_budget(struct walk *walk)
{
    count_steps(walk);
    if (!is_over(walk) && !walk->reading->may_go_on(walk->reading))
        walk->reading->merge.range->load.status = QUO_BUSY;
}

/* The cursor */

static void note_move(struct walk *walk)
{
    if (!rocksdb_iter_valid(walk->iterator))
        rocksdb_iter_get_error(walk->iterator, &walk->message);
    if (++walk->moves % ASK_EVERY == 0)
        check_budget(walk);
}

static void seek_key(void *context, struct quo_slice key)
{
    struct walk *walk = context;

    if (is_over(walk))
        return;
    memcpy(walk->reading->at, key.data, key.len);
    walk->reading->at_len = key.len;
    rocksdb_iter_seek(walk->iterator, (const char *)key.data, key.len);
    note_move(walk);
}

static void next_key(void *context)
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
    note_move(walk);
}

static bool read_pair(void *context, struct quo_slice *ret_key, struct quo_slice *ret_value)
{
    const struct walk *walk = context;

    if (is_over(walk) || !rocksdb_iter_valid(walk->iterator))
        return false;
    ret_key->data = (const uint8_t *)rocksdb_iter_key(walk->iterator, &ret_key->len);
    ret_value->data = (const uint8_t *)rocksdb_iter_value(walk->iterator, &ret_value->len);
    return true;
}

/* Runs */

/* Without an end a seek passes deletion marks up to the next entry, through all later runs. The
 * iterator heeds a new end from its next seek on. */
static void set_end(struct walk *walk, uint32_t run)
{
    const struct quo_merge *merge = &walk->reading->merge;
    const struct quo_slice hi = merge->range->hi;
    size_t len = sizeof walk->end; /* the rest is 0xff, and longer than any key */

    walk->head = quo_merge_head(merge, run);
    memcpy(walk->end, walk->head.data, walk->head.len);
    if (hi.len > 0 && merge->range->names == NULL) {
        len = walk->head.len + hi.len;
        QUO_REQUIRE(len <= sizeof walk->end);
        memcpy(walk->end + walk->head.len, hi.data, hi.len);
    }
    rocksdb_readoptions_set_iterate_upper_bound(walk->options, (const char *)walk->end, len);
}

/* Returns false when out of memory. */
static bool leave_run(struct walk *walk, uint32_t run, struct quo_slice key)
{
    struct stop *stop = malloc(sizeof *stop + key.len);

    if (stop == NULL)
        return false;
    *stop = (struct stop){.next = walk->stops, .run = run, .len = key.len};
    memcpy(stop->key, key.data, key.len);
    walk->stops = stop;
    return true;
}

/* From its beginning and no more than its share, or else all from where it was left. */
static void read_run(struct walk *walk, uint32_t run, const struct stop *stop)
{
    struct quo_merge *merge = &walk->reading->merge;
    const uint32_t share = merge->range->count_max / merge->range->head_count + SHARE_EXTRA;
    uint8_t from[QUO_STORAGE_KEY_MAX + 1];
    struct quo_slice key, value;

    key = quo_slice(from, quo_merge_first(merge, run, from));
    seek_key(walk, stop != NULL ? quo_slice(stop->key, stop->len) : key);
    while (read_pair(walk, &key, &value) && quo_merge_is_within(merge, walk->head, key)) {
        const size_t len = quo_merge_jump(merge, key, from);
        if (len > 0) {
            seek_key(walk, quo_slice(from, len));
            continue;
        }
        if ((stop == NULL && merge->taken == share && leave_run(walk, run, key)) ||
            !quo_merge_add(merge, key, value))
            return;
        next_key(walk);
    }
}

static void read_runs(struct walk *walk)
{
    struct quo_merge *merge = &walk->reading->merge;
    const struct quo_cursor cursor = {walk, seek_key, next_key, read_pair};

    for (uint32_t run = 0; run < merge->range->head_count && !is_over(walk); run++) {
        set_end(walk, run);
        if (merge->range->names != NULL)
            quo_names_read(merge, run, &cursor);
        else
            read_run(walk, run, NULL);
        if (run + 1 < merge->range->head_count)
            check_budget(walk);
    }
    for (struct stop *stop = walk->stops, *next; stop != NULL; stop = next) {
        if (!is_over(walk) && !quo_merge_refuses(merge, quo_slice(stop->key, stop->len))) {
            set_end(walk, stop->run);
            read_run(walk, stop->run, stop);
        }
        next = stop->next;
        free(stop);
    }
}

char *quo_merge_rocksdb(struct quo_rocksdb_merge *reading)
{
    struct walk walk = {.reading = reading};

    if (reading->merge.range->head_count == 0)
        return NULL;
    memset(walk.end, UINT8_MAX, sizeof walk.end);
    walk.options = rocksdb_readoptions_create();
    /* An iterator that heeds range deletions hides some errors, see scan_rocksdb.c. */
    rocksdb_readoptions_set_ignore_range_deletions(walk.options, 1);
    rocksdb_readoptions_set_max_skippable_internal_keys(walk.options, reading->marks_max);
    if (reading->snapshot != NULL)
        rocksdb_readoptions_set_snapshot(walk.options, reading->snapshot);
    set_end(&walk, 0);
    rocksdb_set_perf_level(rocksdb_enable_count);
    walk.counters = rocksdb_perfcontext_create();
    rocksdb_perfcontext_reset(walk.counters);
    /* One for all runs: making an iterator costs more than a seek. */
    walk.iterator = rocksdb_create_iterator_cf(reading->db, walk.options, reading->family);
    read_runs(&walk);
    count_steps(&walk);
    rocksdb_iter_destroy(walk.iterator);
    rocksdb_perfcontext_destroy(walk.counters);
    rocksdb_set_perf_level(rocksdb_disable);
    rocksdb_readoptions_destroy(walk.options);
    return walk.message;
}
