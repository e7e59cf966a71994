/* The table behind the store that remembers. */
#include "storage-node/engine/cache/cache.h"
#include "tests/support/test.h"

#define LIMIT (64u * 1024)
#define D 0
#define P 1

static struct quo_cache *cache;

static int setup(void **state)
{
    (void)state;
    cache = quo_cache_new(LIMIT, 0);
    return cache == NULL;
}

static int teardown(void **state)
{
    (void)state;
    quo_cache_free(cache);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static struct quo_cache_name numbered(uint8_t *key, uint32_t number)
{
    quo_put_u32(key, number);
    return quo_cache_name(cache, D, quo_slice(key, 4));
}

static void put(uint8_t space, const char *key, const char *value)
{
    struct quo_cache_name name = quo_cache_name(cache, space, quo_slice_of(key));
    struct quo_slice bytes = quo_slice_of(value == NULL ? "" : value);
    struct quo_cached *cached = quo_cache_make(cache, &name, value == NULL ? NULL : &bytes);

    assert_non_null(cached);
    quo_cache_link(cache, cached);
}

static struct quo_cached *find(uint8_t space, const char *key)
{
    struct quo_cache_name name = quo_cache_name(cache, space, quo_slice_of(key));
    return quo_cache_find(cache, &name);
}

static void expect(uint8_t space, const char *key, const char *value)
{
    struct quo_cached *cached = find(space, key);

    assert_non_null(cached);
    assert_int_equal(cached->absent, value == NULL);
    if (value != NULL)
        assert_true(quo_slice_equal(quo_cached_value(cached), quo_slice_of(value)));
}

TEST(finds_what_was_put_last)
{
    put(D, "a", "1");
    put(P, "a", NULL);
    put(D, "", "");
    put(D, "b", "2");
    put(D, "b", "longer than it was before, so that it needs another chunk");
    expect(D, "a", "1");
    expect(P, "a", NULL);
    expect(D, "", "");
    expect(D, "b", "longer than it was before, so that it needs another chunk");
    assert_null(find(P, "b"));
    assert_int_equal(quo_cache_figures(cache).entries, 4);
    quo_cache_forget(cache, find(D, "a")->hash);
    assert_null(find(D, "a"));
    quo_cache_clear(cache, 7);
    assert_null(find(D, "b"));
    assert_int_equal(*quo_cache_stamp(cache, 123), 7);
    assert_int_equal(quo_cache_figures(cache).entries, 0);
}

TEST(pinned_bytes_stay)
{
    struct quo_cached *pinned;

    put(D, "a", "old");
    pinned = find(D, "a");
    quo_cache_pin(cache, pinned);
    quo_cache_pin(cache, pinned);
    put(D, "a", "new");
    quo_cache_clear(cache, 1);
    for (uint32_t i = 0; i < 1000; i++) {
        uint8_t key[4];
        struct quo_cache_name name = numbered(key, i);
        struct quo_slice value = quo_slice_of("xxx");
        quo_cache_link(cache, quo_cache_make(cache, &name, &value));
    }
    assert_true(quo_slice_equal(quo_cached_value(pinned), quo_slice_of("old")));
    quo_cache_unpin(cache, pinned);
    assert_true(quo_slice_equal(quo_cached_value(pinned), quo_slice_of("old")));
    assert_int_equal(quo_cache_figures(cache).pins, 1);
    quo_cache_unpin(cache, pinned);
    assert_int_equal(quo_cache_figures(cache).pins, 0);
}

TEST(refuses_what_is_too_long)
{
    static uint8_t bytes[QUO_CACHE_VALUE_MAX + 1];
    struct quo_slice value = quo_slice(bytes, sizeof(bytes));
    struct quo_cache_name name = quo_cache_name(cache, D, quo_slice_of("k"));
    struct quo_cached *cached;

    assert_null(quo_cache_make(cache, &name, &value));
    value.len--;
    cached = quo_cache_make(cache, &name, &value);
    assert_non_null(cached);
    quo_cache_drop(cache, cached);
    name = quo_cache_name(cache, D, quo_slice(bytes, QUO_CACHE_KEY_MAX + 1));
    assert_null(quo_cache_make(cache, &name, NULL));
    quo_cache_drop(cache, NULL);
}

/* Values of many sizes, so that chunks of one size give way to those of another. */
TEST(stays_within_its_limit)
{
    static uint8_t bytes[QUO_CACHE_VALUE_MAX];
    uint32_t random = 1, made = 0;

    for (uint32_t i = 0; i < 20000; i++) {
        uint8_t key[4];
        struct quo_cache_name name = numbered(key, (random = random * 1664525 + 1013904223) >> 20);
        struct quo_slice value = quo_slice(bytes, (random >> 8) % (i / 2000 % 2 ? 8000 : 100));
        struct quo_cached *cached = quo_cache_make(cache, &name, &value);
        made += cached != NULL;
        if (cached != NULL)
            quo_cache_link(cache, cached);
        assert_true(quo_cache_figures(cache).bytes <= LIMIT);
    }
    assert_int_equal(made, 20000);
    assert_true(quo_cache_figures(cache).evicted > 10000);
}

/* What is used survives a scan of ten times the cache's size. */
TEST(keeps_what_is_used)
{
    uint32_t lost = 0;

    for (uint32_t i = 0; i < 10000; i++) {
        uint8_t key[4];
        struct quo_cache_name name = numbered(key, i % 2 ? i : i / 2 % 50);
        if (quo_cache_find(cache, &name) == NULL) {
            struct quo_slice value = quo_slice_of("a value of some length that is not short");
            lost += i % 2 == 0 && i >= 100;
            quo_cache_link(cache, quo_cache_make(cache, &name, &value));
        }
    }
    assert_true(lost < 50);
}

/* When all is pinned there is no room for more, and none is invented. */
TEST(gives_up_when_all_is_pinned)
{
    struct quo_cached *pinned[2000];
    uint32_t count = 0;
    uint8_t key[4];
    struct quo_slice value = quo_slice_of("v");
    struct quo_cache_name name;

    for (name = numbered(key, 0); (pinned[count] = quo_cache_make(cache, &name, &value)) != NULL;
         name = numbered(key, ++count)) {
        quo_cache_link(cache, pinned[count]);
        quo_cache_pin(cache, pinned[count]);
    }
    assert_true(count > 100);
    quo_cache_unpin(cache, pinned[0]);
    pinned[count] = quo_cache_make(cache, &name, &value);
    assert_non_null(pinned[count]);
    quo_cache_drop(cache, pinned[count]);
    for (uint32_t i = 1; i < count; i++)
        quo_cache_unpin(cache, pinned[i]);
}

/* Once it is full, what is replaced makes room for what comes. */
TEST(allocates_nothing_in_a_steady_state)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < 10000; i++) {
        uint8_t key[4];
        struct quo_cache_name name = numbered(key, i * 7 % 100);
        struct quo_slice value = quo_slice_of("of one length, for all of them");
        quo_cache_link(cache, quo_cache_make(cache, &name, &value));
        if (i == 200)
            bytes = quo_cache_figures(cache).bytes;
    }
    assert_int_equal(quo_cache_figures(cache).bytes, bytes);
    assert_int_equal(quo_cache_figures(cache).evicted, 0);
    assert_int_equal(quo_cache_figures(cache).entries, 100);
}

int main(void)
{
    quo_cache_free(NULL);
    return tests_run();
}

/* Whatever the limit, the table takes memory as entries come. Stamps outlast that. */
TEST(a_large_table_grows_with_its_entries)
{
    const uint32_t count = 400000, held = 7;
    struct quo_cache *large = quo_cache_new(UINT64_C(1) << 30, 0);
    uint8_t key[4];

    assert_in_range(quo_cache_figures(large).bytes, 1, 5u << 20);
    quo_cache_clear(large, 5);
    const uint64_t held_hash = numbered(key, held).hash;
    *quo_cache_stamp(large, held_hash) = QUO_CACHE_STAMP_HELD;
    for (uint32_t i = 0; i < count; i++) {
        const struct quo_cache_name name = numbered(key, i);
        if (i == count - 100000)
            *quo_cache_stamp(large, held_hash) = 5;
        quo_cache_link(large, quo_cache_make(large, &name, NULL));
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct quo_cache_name name = numbered(key, i);
        assert_non_null(quo_cache_find(large, &name));
        assert_int_equal(*quo_cache_stamp(large, name.hash), 5);
    }
    assert_true(quo_cache_figures(large).bytes > count * UINT64_C(48) + (6u << 20));
    quo_cache_free(large);
}

/* Reads each of these keys twice, and returns how many were missing at first. */
static uint32_t count_misses(uint8_t space, uint32_t count)
{
    uint32_t misses = 0;
    char key[16];

    for (uint32_t i = 0; i < count; i++) {
        snprintf(key, sizeof key, "%u", i);
        if (find(space, key) == NULL) {
            misses++;
            put(space, key, "a value that fills 64 bytes");
        }
        assert_non_null(find(space, key));
    }
    return misses;
}

TEST(rationed_entries_take_free_room_but_give_it_back)
{
    const uint32_t most = LIMIT * 6 / 10 / 80; /* These fill 60 % of the cache. */

    count_misses(QUO_CACHE_SPACE_RATIONED, most);
    assert_int_equal(count_misses(QUO_CACHE_SPACE_RATIONED, most), 0);
    count_misses(D, most);
    count_misses(QUO_CACHE_SPACE_RATIONED, 20 * most);
    assert_int_equal(count_misses(D, most), 0);
}

/* Without a seed, XXH3 multiplies the second word of these keys by zero. */
TEST(keys_that_are_computed_to_collide_do_not_under_a_secret_seed)
{
    uint8_t twins[2][32] = {{0xb8, 0xfe, 0x6c, 0x39, 0x23, 0xa4, 0x4b, 0xbe, 1},
                            {0xb8, 0xfe, 0x6c, 0x39, 0x23, 0xa4, 0x4b, 0xbe, 2}};
    const struct quo_slice one = quo_slice(twins[0], 32), other = quo_slice(twins[1], 32);
    struct quo_cache *seeded = quo_cache_new(LIMIT, 12345);

    assert_int_equal(quo_cache_name(cache, 0, one).hash, quo_cache_name(cache, 0, other).hash);
    assert_int_not_equal(quo_cache_name(seeded, 0, one).hash,
                         quo_cache_name(seeded, 0, other).hash);
    quo_cache_free(seeded);
}
