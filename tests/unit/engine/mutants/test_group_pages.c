/* A key group's page from the cache must equal what the store below shows at that moment, whatever
 * is written, dropped or lost meanwhile. The same histories must fail without each rule. */
#include "quorate/limits.h"
#include "quorate/testpoints.h"
#include "storage-node/engine/cache/cache.h"
#include "storage-node/engine/cache/store_cached.h"
#include "storage-node/engine/range.h"
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/xorshift.h"

enum { HISTORIES = 300, STEPS = 400, GROUPS = 2, RECORDS = 8, RANGES = 3, CHANGES = 3 };
/* A key is "G/HN". Its first half has H = 0, so that "G/0" is a longer prefix in the same group. */
enum { KEY_SIZE = QUO_STORAGE_KEY_PREFIX + 4 };
static const uint8_t head[QUO_STORAGE_KEY_PREFIX] = {0, 0, 0, 0, 0, 1};

struct reading {
    struct quo_range range;
    uint8_t key[KEY_SIZE];
    enum { IDLE, STARTED, FILLED } state;
};

static struct {
    uint64_t seed;
    struct quo_store below, *store;
    struct quo_hole_watcher *watcher, ours;
    /* The lengths of the records: now, and after the batch. One of length 0 does not exist. */
    uint32_t lengths[GROUPS][RECORDS], next[GROUPS][RECORDS];
    uint32_t change_count, hits;
    struct quo_commit asked, *commit;
    struct reading readings[RANGES];
    bool is_wrong;
} h;

static const uint8_t zeros[QUO_CACHE_VALUE_MAX + 100];

static uint32_t draw(uint32_t below)
{
    return (uint32_t)((xorshift(&h.seed) >> 11) % below);
}

static struct quo_slice make_key(uint32_t group, uint32_t record, uint8_t out[KEY_SIZE])
{
    const uint8_t tail[] = {(uint8_t)group, '/', record >= RECORDS / 2, (uint8_t)record};

    memcpy(out, head, sizeof head);
    memcpy(out + sizeof head, tail, sizeof tail);
    return quo_slice(out, KEY_SIZE);
}

/* The store below only remembers what was asked of it. The steps do the rest. */

static void fill_from_below(struct quo_range *range)
{
    const uint32_t group = range->lo.data[0];
    uint8_t bytes[KEY_SIZE];

    quo_range_begin(range);
    for (uint32_t step = 0; step < RECORDS; step++) {
        const uint32_t i = range->is_descending ? RECORDS - 1 - step : step;
        const struct quo_slice key = make_key(group, i, bytes);
        if (h.lengths[group][i] > 0 &&
            memcmp(bytes + sizeof head, range->lo.data, range->lo.len) == 0 &&
            !quo_range_add(range, key, quo_slice(zeros, h.lengths[group][i])))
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
    h.change_count = 0;
}

static void below_put(struct quo_store *s, struct quo_batch *batch, enum quo_family family,
                      struct quo_slice key, struct quo_slice value)
{
    (void)s, (void)batch, (void)family;
    if (h.change_count++ == 0)
        memcpy(h.next, h.lengths, sizeof h.next);
    h.next[key.data[sizeof head]][key.data[KEY_SIZE - 1]] = (uint32_t)value.len;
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
    const uint32_t group = draw(GROUPS), record = draw(RECORDS);

    (void)watcher, (void)id, (void)hole;
    h.lengths[group][record] = 0;
}

static void add_change(void)
{
    uint8_t bytes[KEY_SIZE];
    const uint32_t group = draw(GROUPS);
    const struct quo_slice key = make_key(group, draw(RECORDS), bytes);

    if (draw(4) == 0)
        h.store->ops->batch_delete(h.store, h.asked.batch, QUO_FAMILY_DATA, key);
    else
        h.store->ops->batch_put(h.store, h.asked.batch, QUO_FAMILY_DATA, key,
                                quo_slice(zeros, 1 + draw(draw(8) == 0 ? sizeof zeros : 200)));
}

/* A batch fills while ranges are read. Its commit may show before it ends, and one that fails may
 * have been applied. */
static void step_commit(void)
{
    const bool is_applied = memcmp(h.lengths, h.next, sizeof h.next) == 0;

    if (h.commit == NULL && h.change_count <= draw(CHANGES)) {
        add_change();
    } else if (h.commit == NULL) {
        h.store->ops->commit(h.store, &h.asked);
    } else if (!is_applied && draw(10) > 0) {
        memcpy(h.lengths, h.next, sizeof h.next);
    } else {
        h.commit->status = is_applied && draw(10) > 0 ? QUO_OK : QUO_IO_ERROR;
        h.commit->done(h.commit);
    }
}

static void start_reading(struct reading *r, uint32_t group, size_t prefix_len, bool is_descending,
                          uint32_t count)
{
    make_key(group, 0, r->key);
    r->range = (struct quo_range){.load = {.done = on_read, .context = r},
                                  .is_short = true,
                                  .group_depth = 1,
                                  .lo = quo_slice(r->key + sizeof head, prefix_len),
                                  .heads = head,
                                  .head_count = 1,
                                  .head_len = sizeof head,
                                  .is_descending = is_descending,
                                  .count_max = count,
                                  .bytes_max = UINT32_MAX,
                                  .value_max = UINT32_MAX};
    struct quo_range stored = r->range;
    if (!h.store->ops->range_now(h.store, &r->range)) {
        h.store->ops->range(h.store, &r->range);
        return;
    }
    h.hits++;
    fill_from_below(&stored);
    h.is_wrong |= stored.more != r->range.more || stored.count != r->range.count ||
                  !quo_slice_equal(quo_slice(stored.bytes, stored.len),
                                   quo_slice(r->range.bytes, r->range.len));
    quo_range_free(&stored);
    quo_range_free(&r->range);
}

static void step_reading(struct reading *r)
{
    if (r->state == STARTED) {
        fill_from_below(&r->range);
        r->state = FILLED;
    } else if (r->state == FILLED) {
        r->range.load.done(&r->range.load);
    } else {
        const uint32_t group = draw(GROUPS), count = 1 + draw(RECORDS / 2);
        const size_t prefix_len = draw(8) == 0 ? 3 : 2;
        start_reading(r, group, prefix_len, (draw(8) == 0) != (group == 0), count);
    }
}

static void finish_all(void)
{
    while (h.commit != NULL || h.change_count > 0)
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
    h.store = quo_store_cached_new(&h.below, 1 << 20, 0);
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
        if (draw(100) == 0 && h.change_count == 0)
            h.watcher->on_hole(h.watcher, 1, NULL);
        else if (draw(3) == 0)
            step_commit();
        else
            step_reading(&h.readings[draw(RANGES)]);
    }
    return end_history();
}

TEST(a_cached_page_shows_what_is_stored)
{
    uint64_t number;

    for (struct seeds seeds = seeds_draw(HISTORIES); seeds_next(&seeds, &number);)
        assert_true(is_history_right(number));
}

TEST(a_page_stays_cached_while_its_group_is_written)
{
    uint8_t bytes[KEY_SIZE];

    begin(1);
    for (uint32_t i = 0; i < RECORDS; i++) {
        start_reading(h.readings, 0, 2, true, 3);
        finish_all();
        h.store->ops->batch_put(h.store, h.asked.batch, QUO_FAMILY_DATA, make_key(0, i, bytes),
                                quo_slice(zeros, 10));
        h.store->ops->commit(h.store, &h.asked);
        memcpy(h.lengths, h.next, sizeof h.next);
        h.commit->status = QUO_OK;
        h.commit->done(h.commit);
    }
    assert_int_equal(h.hits, RECORDS - 1);
    assert_true(end_history());
}

TEST(each_rule_is_needed)
{
    static const enum quo_mutant mutants[] = {
        QUO_MUTANT_HEAD_SURVIVES_PUT,      QUO_MUTANT_HEAD_SURVIVES_DELETE,
        QUO_MUTANT_HEAD_READ_IN_COMMIT,    QUO_MUTANT_STALE_HEAD_CACHED,
        QUO_MUTANT_GROUP_PAGE_WITH_GAP,    QUO_MUTANT_CACHE_SURVIVES_HOLE,
        QUO_MUTANT_GROUP_LEARNT_IN_COMMIT,
    };

    for (size_t i = 0; i < QUO_COUNT(mutants); i++) {
        uint64_t number = 1;
        quo_mutant_planted = mutants[i];
        while (number <= HISTORIES && is_history_right(number))
            number++;
        quo_mutant_planted = QUO_MUTANT_NONE;
        if (number > HISTORIES)
            fail_msg("mutant %zu of this list survives", i);
    }
}
