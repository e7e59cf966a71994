/* One suite for every engine behind the store port. */
#include "tests/conformance/engine_fixture.h"

#include "storage-node/engine/cache/store_cached.h"
#include "storage-node/engine/ordered.h"
#include "storage-node/engine/store_memory.h"

#define WRITE_BUFFER (8u << 20)
#define CACHED_BYTES (64u << 10) /* so few that what is kept must go now and then */
#define D QUO_FAMILY_DATA

struct engine {
    bool rocksdb;
    bool keeps_data; /* or META alone */
    bool cached;
};
static const struct engine rocksdb_engine = {true, true, false};
static const struct engine memory_engine = {false, true, false};
static const struct engine null_engine = {false, false, false};
static const struct engine cached_rocksdb_engine = {true, true, true};
static const struct engine cached_memory_engine = {false, true, true};

struct world {
    const struct engine *engine;
    struct scratch scratch;
    struct pump pump;
    struct quo_store *store;
    enum quo_family family; /* one that this engine keeps */
};

static struct quo_store *open_engine(struct world *w)
{
    if (w->engine->rocksdb)
        return must_open_rocksdb(&w->pump, w->scratch.store, WRITE_BUFFER);
    if (w->engine->keeps_data)
        return quo_store_memory_new(&w->pump.mailbox);
    return quo_store_null_new(&w->pump.mailbox);
}

static struct quo_store *open_store(struct world *w)
{
    struct quo_store *engine = open_engine(w);

    assert_non_null(engine);
    return w->engine->cached ? quo_store_cached_new(engine, CACHED_BYTES, 0) : engine;
}

static int setup(void **state)
{
    static struct world world;
    struct world *w = &world;
    const struct engine *engine = *state;

    *w = (struct world){.engine = engine};
    w->family = engine->keeps_data ? QUO_FAMILY_DATA : QUO_FAMILY_META;
    scratch_make(&w->scratch);
    pump_init(&w->pump);
    w->store = open_store(w);
    assert_non_null(w->store);
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    w->store->ops->close(w->store);
    scratch_remove(&w->scratch);
    return 0;
}

static void put(struct world *w, const char *key, const char *value)
{
    assert_int_equal(
        put_wait(&w->pump, w->store, w->family, quo_slice_of(key), quo_slice_of(value), true),
        QUO_OK);
}

static void expect(struct world *w, const char *key, const char *value)
{
    expect_read(&w->pump, w->store, w->family, quo_slice_of(key), quo_slice_of(value));
}

#define ON_ENGINE(test, engine)                                                                    \
    TEST_CASE(#test " (" #engine ")", test, setup, teardown, &engine##_engine)
#define TEST_ON(test, engine)                                                                      \
    TEST_BODY(test);                                                                               \
    ON_ENGINE(test, engine)                                                                        \
    TEST_BODY(test)
#define TEST_ON_EACH_ENGINE(test)                                                                  \
    TEST_BODY(test);                                                                               \
    ON_ENGINE(test, rocksdb)                                                                       \
    ON_ENGINE(test, memory)                                                                        \
    ON_ENGINE(test, null)                                                                          \
    ON_ENGINE(test, cached_rocksdb)                                                                \
    ON_ENGINE(test, cached_memory)                                                                 \
    TEST_BODY(test)

TEST_ON_EACH_ENGINE(finds_nothing_in_an_empty_store)
{
    struct world *w = *state;
    struct quo_pinned pinned = {0};

    for (int family = 0; family < QUO_FAMILY_COUNT; family++) {
        assert_int_equal(w->store->ops->get(w->store, family, quo_slice_of("k"), &pinned),
                         QUO_NOT_FOUND);
        assert_int_equal(load_wait(&w->pump, w->store, family, quo_slice_of("k"), &pinned),
                         QUO_NOT_FOUND);
    }
    w->store->ops->release(w->store, &pinned);
}

TEST_ON_EACH_ENGINE(shows_what_was_committed)
{
    struct world *w = *state;
    struct quo_pinned pinned = {0};

    put(w, "a", "1");
    put(w, "b", "2");
    put(w, "a", "3");
    expect(w, "a", "3");
    expect(w, "b", "2");
    assert_int_equal(load_wait(&w->pump, w->store, w->family, quo_slice_of("a"), &pinned), QUO_OK);
    assert_true(quo_slice_equal(pinned.bytes, quo_slice_of("3")));
    w->store->ops->release(w->store, &pinned);
}

TEST_ON_EACH_ENGINE(shows_unsynced_commits_too)
{
    struct world *w = *state;
    assert_int_equal(
        put_wait(&w->pump, w->store, w->family, quo_slice_of("a"), quo_slice_of("1"), false),
        QUO_OK);
    expect(w, "a", "1");
}

TEST_ON_EACH_ENGINE(deletes)
{
    struct world *w = *state;
    struct quo_batch *batch = w->store->ops->batch_new(w->store);

    put(w, "a", "1");
    put(w, "b", "2");
    w->store->ops->batch_delete(w->store, batch, w->family, quo_slice_of("a"));
    w->store->ops->batch_delete(w->store, batch, w->family, quo_slice_of("missing"));
    assert_int_equal(commit_wait(&w->pump, w->store, batch, true), QUO_OK);
    w->store->ops->batch_free(w->store, batch);
    expect_missing(&w->pump, w->store, w->family, quo_slice_of("a"));
    expect(w, "b", "2");
}

TEST_ON_EACH_ENGINE(keeps_keys_and_values_of_any_bytes)
{
    struct world *w = *state;
    static uint8_t big[1u << 20];
    struct quo_slice zeros = quo_slice("\0\0\0", 3);
    struct quo_slice longer = quo_slice("\0\0\0\0", 4);

    memset(big, 0xa5, sizeof(big));
    assert_int_equal(put_wait(&w->pump, w->store, w->family, zeros, quo_slice(NULL, 0), true),
                     QUO_OK);
    expect_missing(&w->pump, w->store, w->family, longer);
    assert_int_equal(
        put_wait(&w->pump, w->store, w->family, longer, quo_slice(big, sizeof(big)), true), QUO_OK);
    assert_int_equal(put_wait(&w->pump, w->store, w->family, quo_slice("\xff", 1), zeros, true),
                     QUO_OK);
    expect_read(&w->pump, w->store, w->family, zeros, quo_slice(NULL, 0));
    expect_read(&w->pump, w->store, w->family, longer, quo_slice(big, sizeof(big)));
    expect_read(&w->pump, w->store, w->family, quo_slice("\xff", 1), zeros);
}

TEST_ON_EACH_ENGINE(pins_outlive_overwrites)
{
    struct world *w = *state;
    struct quo_pinned pinned = {0}, loaded = {0};
    struct quo_batch *batch = w->store->ops->batch_new(w->store);

    put(w, "a", "old");
    assert_int_equal(read_wait(&w->pump, w->store, w->family, quo_slice_of("a"), &pinned), QUO_OK);
    assert_int_equal(load_wait(&w->pump, w->store, w->family, quo_slice_of("a"), &loaded), QUO_OK);
    put(w, "a", "new");
    w->store->ops->batch_delete(w->store, batch, w->family, quo_slice_of("a"));
    assert_int_equal(commit_wait(&w->pump, w->store, batch, true), QUO_OK);
    w->store->ops->batch_free(w->store, batch);

    assert_true(quo_slice_equal(pinned.bytes, quo_slice_of("old")));
    assert_true(quo_slice_equal(loaded.bytes, quo_slice_of("old")));
    w->store->ops->release(w->store, &pinned);
    w->store->ops->release(w->store, &loaded);
    w->store->ops->release(w->store, &loaded); /* nothing held: no-op */
    expect_missing(&w->pump, w->store, w->family, quo_slice_of("a"));
}

TEST_ON_EACH_ENGINE(applies_a_batch_in_its_order)
{
    struct world *w = *state;
    struct quo_batch *batch = w->store->ops->batch_new(w->store);

    w->store->ops->batch_put(w->store, batch, w->family, quo_slice_of("a"), quo_slice_of("1"));
    w->store->ops->batch_put(w->store, batch, w->family, quo_slice_of("a"), quo_slice_of("2"));
    w->store->ops->batch_put(w->store, batch, w->family, quo_slice_of("b"), quo_slice_of("1"));
    w->store->ops->batch_delete(w->store, batch, w->family, quo_slice_of("b"));
    w->store->ops->batch_delete(w->store, batch, w->family, quo_slice_of("c"));
    w->store->ops->batch_put(w->store, batch, w->family, quo_slice_of("c"), quo_slice_of("3"));
    assert_int_equal(commit_wait(&w->pump, w->store, batch, true), QUO_OK);
    expect(w, "a", "2");
    expect_missing(&w->pump, w->store, w->family, quo_slice_of("b"));
    expect(w, "c", "3");

    w->store->ops->batch_clear(w->store, batch);
    w->store->ops->batch_put(w->store, batch, w->family, quo_slice_of("d"), quo_slice_of("4"));
    w->store->ops->batch_clear(w->store, batch);
    assert_int_equal(commit_wait(&w->pump, w->store, batch, true), QUO_OK);
    expect_missing(&w->pump, w->store, w->family, quo_slice_of("d"));
    w->store->ops->batch_free(w->store, batch);
    w->store->ops->batch_free(w->store, NULL);
}

TEST_ON_EACH_ENGINE(keeps_families_apart)
{
    struct world *w = *state;
    struct quo_batch *batch = w->store->ops->batch_new(w->store);
    const char *values[] = {"data", "promise", "hints", "meta", "changes"};

    for (int family = 0; family < QUO_FAMILY_COUNT; family++)
        w->store->ops->batch_put(w->store, batch, family, quo_slice_of("k"),
                                 quo_slice_of(values[family]));
    assert_int_equal(commit_wait(&w->pump, w->store, batch, true), QUO_OK);
    w->store->ops->batch_free(w->store, batch);
    for (int family = 0; family < QUO_FAMILY_COUNT; family++) {
        if (w->engine->keeps_data || family == QUO_FAMILY_META)
            expect_read(&w->pump, w->store, family, quo_slice_of("k"),
                        quo_slice_of(values[family]));
        else
            expect_missing(&w->pump, w->store, family, quo_slice_of("k"));
    }
}

static bool note_oldest(void *context, struct quo_slice key, struct quo_slice value)
{
    (void)value;
    *(uint64_t *)context = quo_get_u64(key.data);
    return false;
}

/* RocksDB is opened without room for them, and the engine in memory keeps 64 MiB. */
TEST_ON_EACH_ENGINE(drops_the_oldest_changes_but_never_the_newest)
{
    static uint8_t value[256u * 1024];
    struct world *w = *state;
    uint64_t oldest = 1;
    uint8_t key[8];

    for (uint64_t number = 1; oldest == 1 && w->engine->keeps_data; number++) {
        assert_in_range(number, 1, 1000);
        quo_put_u64(key, number);
        assert_int_equal(put_wait(&w->pump, w->store, QUO_FAMILY_CHANGES,
                                  quo_slice(key, sizeof key), quo_slice(value, sizeof value),
                                  false),
                         QUO_OK);
        assert_int_equal(w->store->ops->scan(w->store, QUO_FAMILY_CHANGES, quo_slice("", 0),
                                             quo_slice_of("\xff"), note_oldest, &oldest),
                         QUO_OK);
        expect_read(&w->pump, w->store, QUO_FAMILY_CHANGES, quo_slice(key, sizeof key),
                    quo_slice(value, sizeof value));
    }
}

/* Commits from the completion of the commit before, and fills the next batch meanwhile. */
#define CHAIN 300
struct chain {
    struct world *w;
    struct quo_commit commit;
    struct quo_batch *batches[2];
    int committed, filled;
    bool over;
};

static void chain_fill(struct chain *c)
{
    struct quo_batch *batch = c->batches[c->filled % 2];
    uint8_t number[4];

    quo_put_u32(number, (uint32_t)c->filled++);
    c->w->store->ops->batch_clear(c->w->store, batch);
    c->w->store->ops->batch_put(c->w->store, batch, c->w->family, quo_slice_of("n"),
                                quo_slice(number, 4));
    c->w->store->ops->batch_put(c->w->store, batch, c->w->family, quo_slice(number, 4),
                                quo_slice(number, 4));
}

static void chain_next(struct chain *c)
{
    c->commit.batch = c->batches[c->committed % 2];
    c->w->store->ops->commit(c->w->store, &c->commit);
    chain_fill(c);
}

static void chain_done(struct quo_commit *commit)
{
    struct chain *c = commit->context;
    uint8_t number[4];

    assert_int_equal(commit->status, QUO_OK);
    quo_put_u32(number, (uint32_t)c->committed++);
    struct quo_pinned pinned = {0};
    assert_int_equal(c->w->store->ops->get(c->w->store, c->w->family, quo_slice_of("n"), &pinned),
                     QUO_OK);
    assert_true(quo_slice_equal(pinned.bytes, quo_slice(number, 4)));
    c->w->store->ops->release(c->w->store, &pinned);
    if (c->committed < CHAIN)
        chain_next(c);
    else
        c->over = true;
}

TEST_ON_EACH_ENGINE(commits_follow_each_other)
{
    struct world *w = *state;
    struct chain c = {.w = w, .commit = {.sync = true, .done = chain_done}};

    c.commit.context = &c;
    c.batches[0] = w->store->ops->batch_new(w->store);
    c.batches[1] = w->store->ops->batch_new(w->store);
    chain_fill(&c);
    chain_next(&c);
    while (!c.over)
        pump_one(&w->pump);
    for (uint32_t i = 0; i < CHAIN; i++) {
        uint8_t number[4];
        quo_put_u32(number, i);
        expect_read(&w->pump, w->store, w->family, quo_slice(number, 4), quo_slice(number, 4));
    }
    w->store->ops->batch_free(w->store, c.batches[0]);
    w->store->ops->batch_free(w->store, c.batches[1]);
}

/* Loads while commits go on: every load ends once, with a value that was current since it began. */
#define STORM 2000
struct storm_load {
    struct quo_load load;
    struct storm *storm;
    uint32_t least;
    bool ended;
};
struct storm {
    struct world *w;
    struct quo_commit commit;
    struct quo_batch *batch;
    uint32_t value; /* that the running commit writes */
    bool committing;
    size_t ended;
    struct storm_load loads[STORM];
};

static void storm_write(struct storm *s)
{
    uint8_t bytes[4];

    quo_put_u32(bytes, ++s->value);
    s->w->store->ops->batch_clear(s->w->store, s->batch);
    s->w->store->ops->batch_put(s->w->store, s->batch, s->w->family, quo_slice_of("k"),
                                quo_slice(bytes, 4));
    s->committing = true;
    s->w->store->ops->commit(s->w->store, &s->commit);
}

static void storm_written(struct quo_commit *commit)
{
    struct storm *s = commit->context;
    assert_int_equal(commit->status, QUO_OK);
    s->committing = false;
    if (s->ended < STORM)
        storm_write(s);
}

static void storm_loaded(struct quo_load *load)
{
    struct storm_load *l = load->context;

    assert_false(l->ended);
    l->ended = true;
    assert_int_equal(load->status, QUO_OK);
    assert_int_equal(load->value.bytes.len, 4);
    assert_true(quo_get_u32(load->value.bytes.data) >= l->least);
    assert_true(quo_get_u32(load->value.bytes.data) <= l->storm->value);
    l->storm->w->store->ops->release(l->storm->w->store, &load->value);
    l->storm->ended++;
}

TEST_ON_EACH_ENGINE(loads_while_committing)
{
    struct world *w = *state;
    struct storm *s = calloc(1, sizeof(*s));
    uint8_t zero[4] = {0};

    assert_non_null(s);
    assert_int_equal(
        put_wait(&w->pump, w->store, w->family, quo_slice_of("k"), quo_slice(zero, 4), true),
        QUO_OK);
    s->w = w;
    s->batch = w->store->ops->batch_new(w->store);
    s->commit =
        (struct quo_commit){.batch = s->batch, .sync = false, .done = storm_written, .context = s};
    storm_write(s);
    for (size_t i = 0; i < STORM; i++) {
        struct storm_load *l = &s->loads[i];
        l->storm = s;
        l->least = s->value - 1;
        l->load = (struct quo_load){
            .family = w->family, .key = quo_slice_of("k"), .done = storm_loaded, .context = l};
        w->store->ops->load(w->store, &l->load);
        if (i % 50 == 49)
            pump_one(&w->pump);
        /* However slow the engine is, some loads come while others than the first one commit. */
        while (i == STORM / 2 && s->value == 1)
            pump_one(&w->pump);
    }
    while (s->ended < STORM || s->committing)
        pump_one(&w->pump);
    assert_true(s->value > 1);
    w->store->ops->batch_free(w->store, s->batch);
    free(s);
}

struct walk {
    char seen[256];
    size_t len;
    int left;
};

static bool walk_visit(void *context, struct quo_slice key, struct quo_slice value)
{
    struct walk *walk = context;
    int len =
        snprintf(walk->seen + walk->len, sizeof(walk->seen) - walk->len, "%.*s=%.*s ", (int)key.len,
                 (const char *)key.data, (int)value.len, (const char *)value.data);

    assert_in_range(len, 1, sizeof(walk->seen) - walk->len - 1);
    walk->len += (size_t)len;
    return --walk->left != 0;
}

static void expect_scan(struct world *w, struct quo_slice lo, struct quo_slice hi, int left,
                        const char *seen)
{
    struct walk walk = {.left = left};
    assert_int_equal(w->store->ops->scan(w->store, w->family, lo, hi, walk_visit, &walk), QUO_OK);
    assert_string_equal(walk.seen, seen);
}

TEST_ON_EACH_ENGINE(scans_ranges_in_key_order)
{
    struct world *w = *state;
    struct quo_slice end = quo_slice("\xff\xff", 2);

    expect_scan(w, quo_slice(NULL, 0), end, -1, "");
    put(w, "b", "2");
    put(w, "ab", "1");
    put(w, "c", "3");
    put(w, "a", "0");
    put(w, "\x80", "4");
    expect_scan(w, quo_slice(NULL, 0), end, -1, "a=0 ab=1 b=2 c=3 \x80=4 ");
    expect_scan(w, quo_slice_of("a"), quo_slice_of("b"), -1, "a=0 ab=1 ");
    expect_scan(w, quo_slice_of("aa"), quo_slice_of("c"), -1, "ab=1 b=2 ");
    expect_scan(w, quo_slice_of("b"), quo_slice_of("b"), -1, "");
    expect_scan(w, quo_slice_of("d"), quo_slice_of("a"), -1, "");
    expect_scan(w, quo_slice(NULL, 0), end, 2, "a=0 ab=1 ");
}

/* Whatever they are found by otherwise. */
TEST_BODY(scans_promises_in_key_order)
{
    struct world *w = *state;

    w->family = QUO_FAMILY_PROMISE;
    scans_ranges_in_key_order(state);
}
ON_ENGINE(scans_promises_in_key_order, rocksdb)
ON_ENGINE(scans_promises_in_key_order, memory)

static void range_wait(struct world *w, struct quo_range *range)
{
    bool done = false;

    range->load.family = w->family;
    range->load.done = load_done;
    range->load.context = &done;
    w->store->ops->range(w->store, range);
    assert_false(done);
    while (!done)
        pump_one(&w->pump);
    assert_int_equal(range->load.status, QUO_OK);
}

/* The entries as "key=value/length ", with " ..." when there are more. */
static void expect_range(struct world *w, struct quo_range *range, const char *wanted)
{
    char said[256] = "";
    struct quo_range_entry entry;
    size_t at = 0, len = 0;
    uint32_t count = 0;

    range_wait(w, range);
    while (quo_range_next(range, &at, &entry)) {
        len += (size_t)snprintf(said + len, sizeof(said) - len, "%.*s=%.*s/%u ", (int)entry.key.len,
                                (const char *)entry.key.data, (int)entry.value.len,
                                (const char *)entry.value.data, entry.value_len);
        count++;
    }
    if (range->more)
        snprintf(said + len, sizeof(said) - len, "...");
    assert_string_equal(said, wanted);
    assert_int_equal(count, range->count);
    w->store->ops->range_release(w->store, range);
}

static struct quo_range range_of(const char *lo, const char *hi)
{
    return (struct quo_range){.lo = quo_slice_of(lo),
                              .hi = quo_slice_of(hi),
                              .count_max = 100,
                              .bytes_max = 1000,
                              .value_max = 100};
}

TEST_ON_EACH_ENGINE(reads_ranges_off_the_loop)
{
    struct world *w = *state;
    struct quo_range range = range_of("a", "z");

    expect_range(w, &range, "");
    put(w, "b", "second");
    put(w, "a", "first");
    put(w, "bb", "");
    put(w, "z", "not in it");
    expect_range(w, &range, "a=first/5 b=second/6 bb=/0 ");
    range = range_of("b", "bb");
    expect_range(w, &range, "b=second/6 ");
    range = range_of("a", "z");
    range.value_max = 2;
    expect_range(w, &range, "a=fi/5 b=se/6 bb=/0 ");
}

TEST_ON_EACH_ENGINE(reads_ranges_of_a_snapshot)
{
    struct world *w = *state;
    struct quo_range range = range_of("a", "z");

    w->family = QUO_FAMILY_DATA;
    put(w, "a", "old");
    range.snapshot = w->store->ops->snapshot_new(w->store);
    put(w, "a", "newer");
    put(w, "b", "new");
    expect_range(w, &range, w->engine->keeps_data ? "a=old/3 " : "");
    w->store->ops->snapshot_free(w->store, range.snapshot);
    range.snapshot = NULL;
    expect_range(w, &range, w->engine->keeps_data ? "a=newer/5 b=new/3 " : "");
}

/* A store remembers in which partitions, the first two bytes of a key, it may have promises. */
TEST_BODY(finds_promises_of_each_partition)
{
    struct world *w = *state;
    struct quo_range range = range_of("p1", "p2");

    w->family = QUO_FAMILY_PROMISE;
    put(w, "p1-old", "1");
    put(w, "p3-old", "3");
    if (w->engine->rocksdb) {
        w->store->ops->close(w->store);
        w->store = open_store(w);
    }
    expect_range(w, &range, "p1-old=1/1 ");
    range = range_of("p2", "p3");
    expect_range(w, &range, "");
    put(w, "p2-new", "2");
    expect_range(w, &range, "p2-new=2/1 ");
    range = range_of("p2-o", "p3-p");
    expect_range(w, &range, "p3-old=3/1 ");
    range = range_of("p4", "p\xff");
    expect_range(w, &range, "");
    range = range_of("a", "z");
    expect_range(w, &range, "p1-old=1/1 p2-new=2/1 p3-old=3/1 ");
}
ON_ENGINE(finds_promises_of_each_partition, rocksdb)
ON_ENGINE(finds_promises_of_each_partition, memory)
ON_ENGINE(finds_promises_of_each_partition, cached_rocksdb)

TEST_ON_EACH_ENGINE(ranges_stop_at_their_maxima)
{
    struct world *w = *state;
    struct quo_range range = range_of("a", "z");

    put(w, "a", "first");
    put(w, "b", "second");
    range.count_max = 1;
    expect_range(w, &range, "a=first/5 ...");
    range.count_max = 2;
    expect_range(w, &range, "a=first/5 b=second/6 ");
    range.bytes_max = 1;
    expect_range(w, &range, "a=first/5 ...");
}

static int compare_tails(struct quo_slice a, struct quo_slice b)
{
    const int order = memcmp(a.data + 2, b.data + 2, QUO_MIN(a.len, b.len) - 2);
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* Whether no key before it is the same. */
static bool is_new(uint8_t (*keys)[12], const size_t *lens, uint32_t number)
{
    for (uint32_t i = 0; i < number; i++) {
        if (quo_slice_equal(quo_slice(keys[i], lens[i]), quo_slice(keys[number], lens[number])))
            return false;
    }
    return true;
}

/* Of several runs, in the order of what follows their heads. */
TEST_ON_EACH_ENGINE(merges_runs)
{
    struct world *w = *state;
    struct quo_range range = {.lo = quo_slice_of("b"),
                              .hi = quo_slice_of("y"),
                              .heads = (const uint8_t *)"1-3-5-",
                              .head_count = 3,
                              .head_len = 2,
                              .count_max = 100,
                              .bytes_max = 1000,
                              .value_max = 1};
    const struct quo_range first = range;

    expect_range(w, &range, "");
    put(w, "1-m", "one");
    put(w, "1-a", "before");
    put(w, "2-c", "between");
    put(w, "3-b", "two");
    put(w, "3-y", "behind");
    put(w, "5-", "head");
    put(w, "5-n", "three");
    put(w, "5-x", "four");
    put(w, "6-c", "past");
    expect_range(w, &range, "3-b=t/3 1-m=o/3 5-n=t/5 5-x=f/4 ");
    for (uint32_t count = 1; count <= 4; count++) {
        static const char *const wanted[] = {"3-b=t/3 ...", "3-b=t/3 1-m=o/3 ...",
                                             "3-b=t/3 1-m=o/3 5-n=t/5 ...",
                                             "3-b=t/3 1-m=o/3 5-n=t/5 5-x=f/4 "};
        range = first;
        range.count_max = count;
        expect_range(w, &range, wanted[count - 1]);
    }
    range = first;
    range.bytes_max = 1;
    expect_range(w, &range, "3-b=t/3 ...");
    range = first;
    range.lo = range.hi = quo_slice(NULL, 0);
    range.count_max = 3;
    expect_range(w, &range, "5-=h/4 1-a=b/6 3-b=t/3 ...");
    range.is_descending = true;
    expect_range(w, &range, "3-y=b/6 5-x=f/4 5-n=t/5 ...");
    range = first;
    range.is_descending = true;
    expect_range(w, &range, "5-x=f/4 5-n=t/5 1-m=o/3 3-b=t/3 ");
    range.bytes_max = 1;
    expect_range(w, &range, "5-x=f/4 ...");
    range.hi = range.lo;
    expect_range(w, &range, "");
}

static bool is_kept(const struct quo_range_filter *filter, struct quo_slice value)
{
    assert_int_equal(filter->now_ms, 7);
    return value.data[0] != 'x';
}

/* What is not wanted costs no place, and ends the range where there is too much of it. */
TEST_ON_EACH_ENGINE(passes_over_what_is_not_wanted)
{
    struct world *w = *state;
    struct quo_range_filter filter = {.is_wanted = is_kept, .now_ms = 7, .passed_max = 1000};
    const struct quo_range first = {.filter = &filter,
                                    .heads = (const uint8_t *)"1-3-",
                                    .head_count = 2,
                                    .head_len = 2,
                                    .count_max = 2,
                                    .bytes_max = 1000,
                                    .value_max = 1};
    struct quo_range range = first;

    put(w, "1-a", "x");
    put(w, "1-b", "x");
    put(w, "1-d", "x");
    put(w, "1-f", "one");
    put(w, "1-h", "x");
    put(w, "3-c", "x");
    put(w, "3-e", "two");
    expect_range(w, &range, "3-e=t/3 1-f=o/3 ");
    range = first;
    range.count_max = 1;
    expect_range(w, &range, "3-e=t/3 ...");
    /* Two entries of four bytes, and the range ends with the second of them... */
    filter.passed_max = 8;
    range = first;
    expect_range(w, &range, "1-b=x/1 ...");
    /* ...unless others come first. */
    put(w, "3-a", "three");
    put(w, "3-aa", "four");
    range = first;
    expect_range(w, &range, "3-a=t/5 3-aa=f/4 ...");
    range = first;
    range.count_max = 3;
    expect_range(w, &range, "3-a=t/5 3-aa=f/4 1-b=x/1 ...");
}

static uint32_t looked_at;

static bool is_looked_at(const struct quo_range_filter *filter, struct quo_slice value)
{
    (void)filter;
    (void)value;
    looked_at++;
    return true;
}

TEST_ON_EACH_ENGINE(looks_up_only_the_keys_of_a_gap)
{
    struct world *w = *state;
    const struct quo_slice known[] = {quo_slice_of("3-c"), quo_slice_of("1-ca"),
                                      quo_slice_of("1-d")};
    struct quo_range_filter filter = {.is_wanted = is_looked_at,
                                      .passed_max = 1000,
                                      .gap_lo = quo_slice_of("b"),
                                      .gap_hi = quo_slice_of("fa"),
                                      .keys = known,
                                      .key_count = 3};
    const struct quo_range first = {.filter = &filter,
                                    .heads = (const uint8_t *)"1-3-",
                                    .head_count = 2,
                                    .head_len = 2,
                                    .count_max = 10,
                                    .bytes_max = 1000,
                                    .value_max = 1};
    const char *keys[] = {"1-a", "1-b", "1-c",  "1-cc", "1-d", "1-f",
                          "1-g", "3-c", "3-cc", "3-fa", "4-a"};
    struct quo_range range = first;

    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        put(w, keys[i], "v");
    looked_at = 0;
    expect_range(w, &range, "1-a=v/1 3-c=v/1 1-d=v/1 3-fa=v/1 1-g=v/1 ");
    assert_int_equal(looked_at, 5);
    /* The gap's keys fill the range, but a run has a smaller one. */
    range = first;
    range.count_max = 1;
    expect_range(w, &range, "1-a=v/1 ...");
    range = first;
    range.lo = range.hi = filter.gap_hi;
    expect_range(w, &range, "3-c=v/1 1-d=v/1 ");
    range = first;
    range.lo = filter.gap_hi;
    range.count_max = 1;
    expect_range(w, &range, "3-c=v/1 ...");
}

/* Keys of many lengths, whole or cut, from any run: the smallest come, in order. */
TEST_ON_EACH_ENGINE(merges_like_a_sort)
{
    struct world *w = *state;
    uint64_t random = 88172645463325252u;
    uint8_t heads[2 * 9], keys[60][12];
    size_t lens[60];

    for (uint32_t i = 0; i < 9; i++) {
        heads[2 * i] = 'h';
        heads[2 * i + 1] = (uint8_t)(10 * i);
    }
    for (uint32_t i = 0; i < 60; i++) {
        memcpy(keys[i], heads + 2 * (random % 9), 2);
        lens[i] = 2 + (random >> 8) % 10;
        for (size_t at = 2; at < lens[i]; at++)
            keys[i][at] = (uint8_t)((random >> at) % 3 * 127);
        random = random * UINT64_C(6364136223846793005) + 1442695040888963407u;
        assert_int_equal(put_wait(&w->pump, w->store, w->family, quo_slice(keys[i], lens[i]),
                                  quo_slice_of("v"), true),
                         QUO_OK);
    }
    for (uint32_t max = 1; max <= 61; max += 5) {
        struct quo_range range = {.heads = heads,
                                  .head_count = 9,
                                  .head_len = 2,
                                  .count_max = max,
                                  .bytes_max = 100000,
                                  .value_max = 1};
        struct quo_range_entry entry, last = {.key = {.len = 0}};
        uint32_t smaller = 0;
        size_t at = 0;

        range_wait(w, &range);
        while (quo_range_next(&range, &at, &entry)) {
            assert_true(last.key.len == 0 || compare_tails(last.key, entry.key) <= 0);
            last = entry;
        }
        for (uint32_t i = 0; i < 60; i++)
            smaller +=
                is_new(keys, lens, i) && compare_tails(quo_slice(keys[i], lens[i]), last.key) < 0;
        assert_true(smaller < range.count);
        assert_true(range.count == max || !range.more);
        w->store->ops->range_release(w->store, &range);
    }
}

/* Names of which a range shows one record each. */

#define NAME_SIZE 4u
#define NAME_COUNT 120u /* of all lengths up to that, of three different bytes */
#define LOOKS 3u

static struct quo_slice name_of(uint32_t number, uint8_t out[NAME_SIZE])
{
    static const uint8_t bytes[] = {0, 'a', 0xff};
    uint32_t len = 1, count = 3;

    for (; number >= count; count *= 3, len++)
        number -= count;
    for (uint32_t i = len; i-- > 0; number /= 3)
        out[i] = bytes[number % 3];
    return quo_slice(out, len);
}

/* A name has so many records that are gone, and behind them perhaps one that is there. */
static uint32_t gone_of(uint32_t number)
{
    return number * 7 % 5;
}
static bool is_left(uint32_t number)
{
    return number % 3 != 0;
}

static bool says_there(const struct quo_range_names *names, struct quo_slice value)
{
    assert_int_equal(names->now_ms, 7);
    return quo_slice_equal(value, quo_slice_of("there"));
}

static void put_record(struct world *w, uint32_t number, uint8_t mark, uint32_t at,
                       const char *value)
{
    uint8_t key[2 + 2 + NAME_SIZE + 2] = {'h', (uint8_t)(number % 4)}, bytes[NAME_SIZE];
    const struct quo_slice name = name_of(number, bytes);

    quo_put_u16(key + 2, (uint16_t)name.len);
    memcpy(key + 4, name.data, name.len);
    key[4 + name.len] = mark;
    key[5 + name.len] = (uint8_t)at;
    assert_int_equal(put_wait(&w->pump, w->store, w->family, quo_slice(key, 6 + name.len),
                              quo_slice_of(value), false),
                     QUO_OK);
}

/* The next name behind `last` that is to be shown, in the order of bytes; NAME_COUNT: none. */
static uint32_t find_name(struct quo_slice last, struct quo_slice hi)
{
    uint8_t bytes[NAME_SIZE], best_bytes[NAME_SIZE];
    struct quo_slice best = hi;
    uint32_t ret = NAME_COUNT;

    for (uint32_t i = 0; i < NAME_COUNT; i++) {
        const struct quo_slice name = name_of(i, bytes);
        if ((!is_left(i) && gone_of(i) < LOOKS) || quo_key_compare(name, last) <= 0 ||
            (best.len > 0 && quo_key_compare(name, best) >= 0))
            continue;
        ret = i;
        best = name_of(i, best_bytes);
    }
    return ret;
}

static void expect_names(struct world *w, struct quo_slice after, struct quo_slice hi, uint32_t max)
{
    static const uint8_t heads[] = {'h', 0, 'h', 1, 'h', 2, 'h', 3};
    const struct quo_range_names names = {2, LOOKS, says_there, 7};
    uint8_t lo[NAME_SIZE + 1] = {0}, bytes[NAME_SIZE];
    struct quo_range range = {.names = &names,
                              .heads = heads,
                              .head_count = 4,
                              .head_len = 2,
                              .lo = quo_slice(lo, after.len > 0 ? after.len + 1 : 0),
                              .hi = hi,
                              .count_max = max,
                              .bytes_max = 100000,
                              .value_max = 100};
    struct quo_range_entry entry = {.value_len = 0};
    size_t at = 0;
    uint32_t number;

    memcpy(lo, after.data, after.len);
    range_wait(w, &range);
    assert_int_equal(range.load.status, QUO_OK);
    for (uint32_t i = 0; i < range.count; i++) {
        assert_true(quo_range_next(&range, &at, &entry));
        number = find_name(after, hi);
        assert_in_range(number, 0, NAME_COUNT - 1);
        after = name_of(number, bytes);
        assert_int_equal(entry.key.data[1], number % 4);
        assert_true(quo_slice_equal(quo_slice(entry.key.data + 2, entry.key.len - 2), after));
        assert_int_equal(quo_get_u16(entry.value.data), 2);
        assert_true(quo_slice_equal(
            quo_slice(entry.value.data + 2, entry.value.len - 2),
            quo_slice_of(is_left(number) && gone_of(number) < LOOKS ? "there" : "gone")));
    }
    number = find_name(after, hi);
    assert_int_equal(range.more, number < NAME_COUNT);
    assert_true(!range.more || range.count == max);
    w->store->ops->range_release(w->store, &range);
}

TEST_ON_EACH_ENGINE(shows_each_name_once)
{
    struct world *w = *state;
    uint8_t first[NAME_SIZE], last[NAME_SIZE];

    for (uint32_t i = 0; i < NAME_COUNT; i++) {
        put_record(w, i, 1, 0, "there"); /* of another mark, as is the last one */
        for (uint32_t j = 0; j < gone_of(i); j++)
            put_record(w, i, 2, j, "gone");
        if (is_left(i))
            put_record(w, i, 2, 100, "there");
        put_record(w, i, 3, 0, "there");
    }
    for (uint32_t i = 0; i < NAME_COUNT; i += 5) {
        expect_names(w, name_of(i, first), quo_slice(NULL, 0), 1 + i);
        expect_names(w, name_of(i, first), name_of(i * 31 % NAME_COUNT, last), 10);
        expect_names(w, quo_slice(first, 0), name_of(i, last), 1000);
    }
}

/* Names lie in single runs, in neighbouring ones and in the last, with other keys between them. */
TEST_ON_EACH_ENGINE(finds_names_among_many_empty_runs)
{
    struct world *w = *state;
    static const uint8_t filled[] = {1, 9, 10, 12, 40, 99};
    const struct quo_range_names names = {0, LOOKS, says_there, 7};
    uint8_t heads[100][2];
    struct quo_range range = {.names = &names,
                              .heads = heads[0],
                              .head_count = 100,
                              .head_len = 2,
                              .may_use_index = true,
                              .count_max = 100,
                              .bytes_max = 100000,
                              .value_max = 100};
    struct quo_range_entry entry = {.value_len = 0};
    size_t at = 0;

    for (uint8_t i = 0; i < 100; i++)
        memcpy(heads[i], (uint8_t[]){(uint8_t)(i + 1), 'n'}, 2);
    for (size_t i = 0; i < 3 * QUO_COUNT(filled); i++) {
        const uint8_t run = filled[i / 3] + (i % 3 != 1), space = (uint8_t)('m' + i % 3);
        const uint8_t key[] = {(uint8_t)(run + 1), space, 0, 1, run, 2};
        assert_int_equal(put_wait(&w->pump, w->store, w->family, quo_slice(key, sizeof key),
                                  quo_slice_of("there"), false),
                         QUO_OK);
    }
    range_wait(w, &range);
    assert_int_equal(range.count, QUO_COUNT(filled));
    for (size_t i = 0; quo_range_next(&range, &at, &entry); i++)
        assert_int_equal(entry.key.data[2], filled[i]);
    w->store->ops->range_release(w->store, &range);
}

/* Reads of both kinds share the pool. */
TEST_ON_EACH_ENGINE(many_ranges_and_loads_at_once)
{
    struct world *w = *state;
    struct quo_range ranges[8];
    struct quo_load loads[8];
    bool done[16] = {false};

    put(w, "a", "first");
    for (int i = 0; i < 8; i++) {
        ranges[i] = range_of("a", "z");
        ranges[i].load =
            (struct quo_load){.family = w->family, .done = load_done, .context = &done[i]};
        w->store->ops->range(w->store, &ranges[i]);
        loads[i] = (struct quo_load){.family = w->family,
                                     .key = quo_slice_of("a"),
                                     .done = load_done,
                                     .context = &done[8 + i]};
        w->store->ops->load(w->store, &loads[i]);
    }
    for (int i = 0; i < 16; i++) {
        while (!done[i])
            pump_one(&w->pump);
    }
    for (int i = 0; i < 8; i++) {
        assert_int_equal(ranges[i].count, 1);
        w->store->ops->range_release(w->store, &ranges[i]);
        assert_int_equal(loads[i].status, QUO_OK);
        w->store->ops->release(w->store, &loads[i].value);
    }
}

/* Against a twin that cannot be wrong. */
#define TWIN_KEYS 64
TEST_ON_EACH_ENGINE(agrees_with_an_array)
{
    struct world *w = *state;
    uint32_t twin[TWIN_KEYS] = {0}; /* 0: absent */
    uint32_t random = 12345;
    struct quo_batch *batch = w->store->ops->batch_new(w->store);

    for (uint32_t round = 1; round <= 200; round++) {
        w->store->ops->batch_clear(w->store, batch);
        for (int i = 0; i < 20; i++) {
            uint8_t value[4];
            random = random * 1664525 + 1013904223;
            uint8_t key = random >> 16 & (TWIN_KEYS - 1);
            bool removes = (random >> 28) < 5;
            twin[key] = removes ? 0 : round * 100 + (uint32_t)i;
            quo_put_u32(value, twin[key]);
            if (removes)
                w->store->ops->batch_delete(w->store, batch, w->family, quo_slice(&key, 1));
            else
                w->store->ops->batch_put(w->store, batch, w->family, quo_slice(&key, 1),
                                         quo_slice(value, 4));
        }
        assert_int_equal(commit_wait(&w->pump, w->store, batch, round % 2), QUO_OK);
    }
    for (uint8_t key = 0; key < TWIN_KEYS; key++) {
        uint8_t value[4];
        quo_put_u32(value, twin[key]);
        if (twin[key] == 0)
            expect_missing(&w->pump, w->store, w->family, quo_slice(&key, 1));
        else
            expect_read(&w->pump, w->store, w->family, quo_slice(&key, 1), quo_slice(value, 4));
    }
    w->store->ops->batch_free(w->store, batch);
}

TEST_ON(swallows_all_but_meta, null)
{
    struct world *w = *state;
    struct walk walk = {.left = -1};

    assert_int_equal(
        put_wait(&w->pump, w->store, QUO_FAMILY_DATA, quo_slice_of("a"), quo_slice_of("1"), true),
        QUO_OK);
    expect_missing(&w->pump, w->store, QUO_FAMILY_DATA, quo_slice_of("a"));
    assert_int_equal(w->store->ops->scan(w->store, QUO_FAMILY_DATA, quo_slice(NULL, 0),
                                         quo_slice("\xff", 1), walk_visit, &walk),
                     QUO_OK);
    assert_string_equal(walk.seen, "");
}

TEST_BODY(keeps_everything_when_closed_and_opened)
{
    struct world *w = *state;
    struct quo_pinned pinned = {0};

    put(w, "a", "1");
    assert_int_equal(put_wait(&w->pump, w->store, QUO_FAMILY_PROMISE, quo_slice_of("a"),
                              quo_slice_of("unsynced"), false),
                     QUO_OK);
    for (int round = 0; round < 3; round++) {
        w->store->ops->close(w->store);
        w->store = open_store(w);
        expect(w, "a", "1");
        expect_read(&w->pump, w->store, QUO_FAMILY_PROMISE, quo_slice_of("a"),
                    quo_slice_of("unsynced"));
    }
    /* Now in a table on disk: the first look may not block, the second is served from the cache. */
    w->store->ops->close(w->store);
    w->store = open_store(w);
    assert_int_equal(w->store->ops->get(w->store, w->family, quo_slice_of("a"), &pinned),
                     QUO_WOULD_BLOCK);
    expect(w, "a", "1");
    assert_int_equal(w->store->ops->get(w->store, w->family, quo_slice_of("a"), &pinned), QUO_OK);
    w->store->ops->release(w->store, &pinned);
}
ON_ENGINE(keeps_everything_when_closed_and_opened, rocksdb)
ON_ENGINE(keeps_everything_when_closed_and_opened, cached_rocksdb)

/* RocksDB opens sixteen tables at a start and the others when they are read. Ascending keys keep
 * the table of each start apart. */
TEST_BODY(reads_tables_that_are_not_open)
{
    struct world *w = *state;
    char key[3] = "a0", absent[3] = "a1";

    for (char first = 'a'; first <= 'z'; first++) {
        key[0] = first;
        put(w, key, key);
        w->store->ops->close(w->store);
        w->store = open_store(w);
    }
    for (char first = 'a'; first <= 'z'; first++) {
        key[0] = absent[0] = first;
        expect(w, key, key);
        expect_missing(&w->pump, w->store, w->family, quo_slice_of(absent));
    }
}
ON_ENGINE(reads_tables_that_are_not_open, rocksdb)
ON_ENGINE(reads_tables_that_are_not_open, cached_rocksdb)

TEST_ON(refuses_a_second_opener, rocksdb)
{
    struct world *w = *state;
    struct quo_store *second = NULL;
    char why[256] = "";

    assert_int_equal(
        open_rocksdb(&w->pump, w->scratch.store, WRITE_BUFFER, &second, why, sizeof(why)),
        QUO_IO_ERROR);
    assert_null(second);
    assert_non_null(strstr(why, "another process"));
}

TEST_ON(refuses_a_place_that_is_none, rocksdb)
{
    struct world *w = *state;
    struct quo_store *second = NULL;
    char why[256] = "";

    assert_int_equal(
        open_rocksdb(&w->pump, "/proc/nowhere/store", WRITE_BUFFER, &second, why, sizeof(why)),
        QUO_IO_ERROR);
    assert_non_null(strstr(why, "No such file"));
}

TEST_ON(reports_figures, rocksdb)
{
    struct world *w = *state;
    struct quo_store_figures figures;

    put(w, "a", "1");
    quo_store_rocksdb_get_metrics(w->store, &figures);
    assert_int_equal(figures.commits, 1);
    assert_int_equal(figures.syncs, 1);
    assert_int_equal(figures.keys, 1);
    assert_true(figures.memtable_bytes > 0);
    assert_string_equal(quo_store_rocksdb_last_error(w->store), "");
}

TEST_ON(fails_on_demand, memory)
{
    struct world *w = *state;
    struct quo_store_faults *faults;
    struct quo_pinned pinned = {0};

    faults = quo_store_memory_faults(w->store);
    put(w, "a", "1");
    assert_int_equal(quo_store_memory_commits(w->store), 1);
    *faults = (struct quo_store_faults){.commit_in = 2, .commit_status = QUO_DISK_FULL};
    put(w, "a", "2");
    assert_int_equal(put_wait(&w->pump, w->store, D, quo_slice_of("a"), quo_slice_of("3"), true),
                     QUO_DISK_FULL);
    expect(w, "a", "2");
    put(w, "a", "4");

    *faults = (struct quo_store_faults){.get_in = 1, .get_status = QUO_WOULD_BLOCK};
    assert_int_equal(w->store->ops->get(w->store, D, quo_slice_of("a"), &pinned), QUO_WOULD_BLOCK);
    expect(w, "a", "4");
    *faults = (struct quo_store_faults){.load_in = 1, .load_status = QUO_CORRUPT};
    assert_int_equal(load_wait(&w->pump, w->store, D, quo_slice_of("a"), &pinned), QUO_CORRUPT);
    *faults = (struct quo_store_faults){.get_would_block = true};
    assert_int_equal(w->store->ops->get(w->store, D, quo_slice_of("a"), &pinned), QUO_WOULD_BLOCK);
    expect(w, "a", "4");

    *faults = (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_IO_ERROR};
    for (int i = 0; i < 2; i++)
        assert_int_equal(
            put_wait(&w->pump, w->store, D, quo_slice_of("a"), quo_slice_of("5"), true),
            QUO_IO_ERROR);
    expect(w, "a", "4");
}
