/* A range that the cache answers must equal what the store below shows at that moment, whatever is
 * written, dropped or lost meanwhile. The same histories must fail when a rule is switched off. */
#include "quorate/collection.h"
#include "quorate/testpoints.h"
#include "storage-node/engine/cache/store_cached.h"
#include "storage-node/engine/ordered.h"
#include "storage-node/engine/range.h"
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/xorshift.h"

enum { HISTORIES = 300, STEPS = 400, NAMES = 2, RECORDS = 8, RANGES = 3 };
/* Name 0 is the timeline "t", and name 1 the counter "t\1". A record's key has one byte more. */
enum { PREFIX = QUO_STORAGE_KEY_PREFIX + 4 };

struct reading {
    struct quo_range range;
    uint8_t lo[PREFIX + 2], hi[PREFIX];
    enum { IDLE, STARTED, FILLED } state;
};

static struct {
    uint64_t seed;
    struct quo_store below, *store;
    struct quo_hole_watcher *watcher, ours;
    uint32_t lengths[NAMES][RECORDS]; /* A record of length 0 does not exist. */
    uint32_t *changed, length;        /* This is the one change of the commit under way. */
    struct quo_commit asked, *commit;
    struct reading readings[RANGES];
    bool is_wrong;
} h;

static const uint8_t zeros[QUO_CACHE_VALUE_MAX];

static uint32_t draw(uint32_t below)
{
    return (uint32_t)((xorshift(&h.seed) >> 11) % below);
}

static struct quo_slice make_key(uint32_t name, uint32_t record, uint8_t *out)
{
    const uint8_t collection = name == 0 ? QUO_COLLECTION_TIMELINE : QUO_COLLECTION_COUNTER;
    const uint8_t key[] = {0, 0, collection, 0, 0, 1, 0, 1 + name, 't', QUO_ENTRY_MARK, record};

    return quo_slice_copy(out, quo_slice(key, sizeof key));
}

/* The store below only remembers what was asked of it. The steps do the rest. */

static void fill_from_below(struct quo_range *range)
{
    const uint32_t name = range->lo.data[2] == QUO_COLLECTION_COUNTER;
    uint8_t bytes[PREFIX + 1];

    quo_range_begin(range);
    for (uint32_t i = 0; i < RECORDS; i++) {
        const struct quo_slice key = make_key(name, i, bytes);
        if (h.lengths[name][i] > 0 && quo_key_compare(key, range->lo) >= 0 &&
            !quo_range_add(range, key, quo_slice(zeros, h.lengths[name][i])))
            return;
    }
}

static void below_range(struct quo_store *s, struct quo_range *range)
{
    (void)s;
    QUO_CONTAINER_OF(range, struct reading, range)->state = STARTED;
}

static struct quo_batch *below_batch_new(struct quo_store *s)
{
    return (struct quo_batch *)s;
}

static void below_batch_clear(struct quo_store *s, struct quo_batch *batch)
{
    (void)s, (void)batch;
    h.changed = NULL;
}

static void below_put(struct quo_store *s, struct quo_batch *batch, enum quo_family family,
                      struct quo_slice key, struct quo_slice value)
{
    (void)s, (void)batch, (void)family;
    h.changed = &h.lengths[key.data[2] == QUO_COLLECTION_COUNTER][key.data[PREFIX]];
    h.length = (uint32_t)value.len;
}

static void below_delete(struct quo_store *s, struct quo_batch *batch, enum quo_family family,
                         struct quo_slice key)
{
    below_put(s, batch, family, key, quo_slice(NULL, 0));
}

static void below_commit(struct quo_store *s, struct quo_commit *commit)
{
    (void)s;
    h.commit = commit;
}

static void below_watch_holes(struct quo_store *s, struct quo_hole_watcher *watcher)
{
    (void)s;
    h.watcher = watcher;
}

static void below_close(struct quo_store *s)
{
    (void)s;
}

static const struct quo_store_ops below_ops = {
    .range = below_range,
    .batch_new = below_batch_new,
    .batch_free = below_batch_clear,
    .batch_clear = below_batch_clear,
    .batch_put = below_put,
    .batch_delete = below_delete,
    .commit = below_commit,
    .watch_holes = below_watch_holes,
    .close = below_close,
};

/* Steps */

static void on_committed(struct quo_commit *commit)
{
    h.commit = NULL;
    h.store->ops->batch_clear(h.store, commit->batch);
}

static void on_read(struct quo_load *load)
{
    struct reading *reading = load->context;

    reading->state = IDLE;
    quo_range_free(&reading->range);
}

static void on_hole(struct quo_hole_watcher *watcher, uint64_t id, const struct quo_hole *hole)
{
    (void)watcher, (void)id, (void)hole;
    h.lengths[draw(NAMES)][draw(RECORDS)] = 0;
}

/* A commit may show before it ends, and one that fails may have been applied. */
static void step_commit(void)
{
    uint8_t bytes[PREFIX + 1];
    const uint32_t name = draw(NAMES);
    const struct quo_slice key = make_key(name, draw(RECORDS), bytes);

    if (h.commit == NULL) {
        if (draw(4) == 0)
            h.store->ops->batch_delete(h.store, h.asked.batch, QUO_FAMILY_DATA, key);
        else
            h.store->ops->batch_put(h.store, h.asked.batch, QUO_FAMILY_DATA, key,
                                    quo_slice(zeros, 1 + draw(draw(4) == 0 ? sizeof zeros : 200)));
        h.store->ops->commit(h.store, &h.asked);
    } else if (*h.changed != h.length && draw(10) > 0) {
        *h.changed = h.length;
    } else {
        h.commit->status = *h.changed == h.length && draw(10) > 0 ? QUO_OK : QUO_IO_ERROR;
        h.commit->done(h.commit);
    }
}

/* Reads from the record `first` on. Returns whether the cache answered. */
static bool start_reading(struct reading *r, uint32_t name, uint32_t first, struct quo_range limits)
{
    make_key(name, first - 1, r->lo);
    memcpy(r->hi, r->lo, PREFIX);
    r->hi[PREFIX - 1]++;
    r->range = limits;
    r->range.load = (struct quo_load){.done = on_read, .context = r};
    r->range.is_short = true;
    r->range.lo = quo_slice(r->lo, first == 0 ? PREFIX : PREFIX + 2);
    r->range.hi = quo_slice(r->hi, PREFIX);
    struct quo_range stored = r->range;
    if (!h.store->ops->range_now(h.store, &r->range)) {
        h.store->ops->range(h.store, &r->range);
        return false;
    }
    fill_from_below(&stored);
    h.is_wrong |= stored.more != r->range.more || stored.count != r->range.count ||
                  !quo_slice_equal(quo_slice(stored.bytes, stored.len),
                                   quo_slice(r->range.bytes, r->range.len));
    quo_range_free(&stored);
    quo_range_free(&r->range);
    return true;
}

static void step_reading(struct reading *r)
{
    if (r->state == STARTED) {
        fill_from_below(&r->range);
        r->state = FILLED;
    } else if (r->state == FILLED) {
        r->range.load.done(&r->range.load);
    } else {
        struct quo_range limits = {.count_max = 1 + draw(RECORDS)};
        limits.bytes_max = draw(4) == 0 ? 500 : UINT32_MAX;
        limits.value_max = draw(4) == 0 ? 100 : UINT32_MAX;
        const uint32_t name = draw(NAMES);
        start_reading(r, name, draw(2) == 0 ? 0 : draw(RECORDS), limits);
    }
}

static void finish_all(void)
{
    while (h.commit != NULL)
        step_commit();
    for (uint32_t i = 0; i < RANGES; i++)
        while (h.readings[i].state != IDLE)
            step_reading(&h.readings[i]);
}

static void begin(uint64_t number)
{
    memset(&h, 0, sizeof h);
    h.seed = number * 0x9e3779b97f4a7c15u + 1;
    h.below.ops = &below_ops;
    h.ours.on_hole = on_hole;
    h.store = quo_store_cached_new(&h.below, 65536, 0);
    h.store->ops->watch_holes(h.store, &h.ours);
    h.asked = (struct quo_commit){.batch = h.store->ops->batch_new(h.store), .done = on_committed};
}

static bool end_history(void)
{
    finish_all();
    h.store->ops->batch_free(h.store, h.asked.batch);
    h.store->ops->close(h.store);
    return !h.is_wrong;
}

static bool is_history_right(uint64_t number)
{
    begin(number);
    for (int i = 0; i < STEPS; i++) {
        if (draw(100) == 0)
            h.watcher->on_hole(h.watcher, 1, NULL);
        else if (draw(5) == 0)
            step_commit();
        else
            step_reading(&h.readings[draw(RANGES)]);
    }
    return end_history();
}

TEST(a_head_shows_what_is_stored)
{
    uint64_t number;

    for (struct seeds seeds = seeds_draw(HISTORIES); seeds_next(&seeds, &number);)
        assert_true(is_history_right(number));
}

static bool is_cached(uint32_t name, uint32_t first, uint32_t count)
{
    const struct quo_range limits = {.count_max = count, .bytes_max = 4096, .value_max = 100};
    const bool was_answered = start_reading(h.readings, name, first, limits);

    finish_all();
    return was_answered;
}

TEST(a_head_grows_by_the_pages_that_follow_it)
{
    begin(1);
    for (uint32_t i = 0; i < RECORDS; i++)
        h.lengths[0][i] = 10;
    assert_false(is_cached(0, 0, 2));
    assert_true(is_cached(0, 0, 2));
    assert_false(is_cached(0, 2, 3));
    assert_true(is_cached(0, 2, 3) && is_cached(0, 0, 5));
    assert_false(is_cached(1, 0, 9));
    assert_true(is_cached(1, 0, 9));
    assert_true(end_history());
}

TEST(each_rule_is_needed)
{
    static const enum quo_mutant mutants[] = {
        QUO_MUTANT_HEAD_SURVIVES_PUT,   QUO_MUTANT_HEAD_SURVIVES_DELETE,
        QUO_MUTANT_HEAD_READ_IN_COMMIT, QUO_MUTANT_STALE_HEAD_CACHED,
        QUO_MUTANT_HEAD_WITH_GAP,       QUO_MUTANT_CACHE_SURVIVES_HOLE,
    };

    for (size_t i = 0; i < QUO_COUNT(mutants); i++) {
        uint64_t number = 1;
        quo_mutant_planted = mutants[i];
        while (number <= HISTORIES && is_history_right(number))
            number++;
        quo_mutant_planted = QUO_MUTANT_NONE;
        assert_true(number <= HISTORIES);
    }
}
