/* How often the engine goes through promises in their order, which costs tens of milliseconds. */
#include <dlfcn.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/conformance/engine_fixture.h"

static atomic_int iterators;

/* RocksDB's own, counted in the threads of the store. */
void *rocksdb_create_iterator_cf(void *db, const void *options, void *family);
void *rocksdb_create_iterator_cf(void *db, const void *options, void *family)
{
    void *(*own)(void *, const void *, void *) =
        (void *(*)(void *, const void *, void *))(uintptr_t)dlsym(RTLD_NEXT, __func__);

    if (syscall(SYS_gettid) != getpid())
        atomic_fetch_add(&iterators, 1);
    return own(db, options, family);
}

/* While this is set, partition 1 seems to have promises without end. */
static atomic_bool is_endless;

const char *rocksdb_iter_key(const void *iterator, size_t *len);
void rocksdb_iter_next(void *iterator);
void rocksdb_iter_next(void *iterator)
{
    size_t len;

    if (!atomic_load(&is_endless) || rocksdb_iter_key(iterator, &len)[1] != 1)
        ((void (*)(void *))(uintptr_t)dlsym(RTLD_NEXT, __func__))(iterator);
}

/* Returns how many promises the partition has, and how many iterators it took to see that. */
static uint32_t read_promises(struct pump *pump, struct quo_store *store, uint8_t partition,
                              int *ret_iterators)
{
    const uint8_t lo[] = {0, partition}, hi[] = {0, partition + 1};
    const int before = atomic_load(&iterators);
    bool done = false;
    struct quo_range range = {
        .load = {.family = QUO_FAMILY_PROMISE, .done = load_done, .context = &done},
        .lo = quo_slice(lo, sizeof lo),
        .hi = quo_slice(hi, sizeof hi),
        .count_max = 10,
        .bytes_max = 1000,
        .value_max = 10,
    };

    store->ops->range(store, &range);
    while (!done)
        pump_one(pump);
    assert_int_equal(range.load.status, QUO_OK);
    *ret_iterators = atomic_load(&iterators) - before;
    const uint32_t found = range.count;
    store->ops->range_release(store, &range);
    return found;
}

static bool lacks(struct quo_store *store, const char *key)
{
    return quo_store_lacks(store, QUO_FAMILY_PROMISE, quo_slice(key, 5));
}

TEST(test_keys_without_promises_are_known)
{
    struct scratch scratch;
    struct pump pump;
    int count;

    scratch_make(&scratch);
    pump_init(&pump);
    for (int life = 0; life < 3; life++) {
        struct quo_store *store = must_open_rocksdb(&pump, scratch.store, 1u << 20);
        (void)read_promises(&pump, store, 1, &count);
        assert_int_equal(lacks(store, "\0\3key"), life == 0);
        assert_true(lacks(store, "\0\3yek"));
        assert_true(lacks(store, "\0\4key"));
        assert_false(quo_store_lacks(store, QUO_FAMILY_DATA, quo_slice("\0\3yek", 5)));
        if (life == 0) {
            assert_int_equal(put_wait(&pump, store, QUO_FAMILY_PROMISE, quo_slice("\0\3key", 5),
                                      quo_slice_of("promise"), true),
                             QUO_OK);
            assert_false(lacks(store, "\0\3key"));
        }
        store->ops->close(store);
    }
    scratch_remove(&scratch);
}

/* When it opens, a store reads only the first million promises. */
TEST(test_promises_beyond_those_that_are_read_are_found)
{
    static const char *const keys[] = {"\0\1key", "\0\3key", "\0\3yek"};
    struct scratch scratch;
    struct pump pump;
    int count;

    scratch_make(&scratch);
    pump_init(&pump);
    struct quo_store *store = must_open_rocksdb(&pump, scratch.store, 1u << 20);
    for (size_t i = 0; i < QUO_COUNT(keys); i++)
        assert_int_equal(put_wait(&pump, store, QUO_FAMILY_PROMISE, quo_slice(keys[i], 5),
                                  quo_slice_of("promise"), true),
                         QUO_OK);
    store->ops->close(store);

    atomic_store(&is_endless, true);
    store = must_open_rocksdb(&pump, scratch.store, 1u << 20);
    assert_int_equal(read_promises(&pump, store, 3, &count), 2);
    assert_false(lacks(store, keys[2]));
    store->ops->close(store);
    atomic_store(&is_endless, false);
    scratch_remove(&scratch);
}

TEST(test_promises_are_gone_through_only_where_there_are_some)
{
    enum { WITH = 3, WITHOUT = 4 };
    struct scratch scratch;
    struct pump pump;
    int count;

    scratch_make(&scratch);
    pump_init(&pump);
    atomic_store(&iterators, 0);
    struct quo_store *store = must_open_rocksdb(&pump, scratch.store, 1u << 20);
    /* A thread of the store seeks those of former lives, whenever its turn comes. That iterator is
     * the first, and must not be counted for a range. */
    while (atomic_load(&iterators) == 0)
        sched_yield();
    assert_int_equal(read_promises(&pump, store, WITHOUT, &count), 0);
    assert_int_equal(read_promises(&pump, store, WITHOUT, &count), 0);
    assert_int_equal(count, 0);
    assert_int_equal(put_wait(&pump, store, QUO_FAMILY_PROMISE, quo_slice("\0\3key", 5),
                              quo_slice_of("promise"), false),
                     QUO_OK);
    assert_int_equal(read_promises(&pump, store, WITH, &count), 1);
    assert_int_equal(count, 1);
    assert_int_equal(read_promises(&pump, store, WITHOUT, &count), 0);
    assert_int_equal(count, 0);
    store->ops->close(store);
    scratch_remove(&scratch);
}
