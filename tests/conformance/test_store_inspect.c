/* How `quorate-node --check` reads a store: only while no node has it open. */
#include "tests/conformance/engine_fixture.h"

#include <errno.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MIB (1u << 20)

static struct scratch scratch;
static struct pump pump;

static int setup(void **state)
{
    (void)state;
    scratch_make(&scratch);
    pump_init(&pump);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    scratch_remove(&scratch);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static enum quo_status inspect_store(struct quo_store **ret)
{
    char why[512];

    return quo_store_rocksdb_open_read_only(scratch.store, ret, why, sizeof why);
}

static bool count_entry(void *count, struct quo_slice key, struct quo_slice value)
{
    (void)key;
    (void)value;
    ++*(unsigned *)count;
    return true;
}

/* After a flush the MANIFEST lists write-ahead logs, which a reader has to expect. */
TEST(a_used_store_is_read_once_its_node_has_stopped)
{
    static const uint8_t value[64u << 10];
    const struct quo_slice key = quo_slice_of("key");
    struct quo_store *reader = NULL;
    struct quo_store_figures figures = {0};
    unsigned count = 0;

    assert_int_equal(inspect_store(&reader), QUO_NOT_FOUND);
    struct quo_store *store = must_open_rocksdb(&pump, scratch.store, MIB);
    assert_int_equal(put_wait(&pump, store, QUO_FAMILY_META, key, key, true), QUO_OK);
    for (unsigned i = 0; i < 40 || figures.table_bytes == 0; i++) {
        assert_int_equal(
            put_wait(&pump, store, QUO_FAMILY_DATA, key, quo_slice(value, sizeof value), true),
            QUO_OK);
        quo_store_rocksdb_get_metrics(store, &figures);
    }
    assert_int_equal(inspect_store(&reader), QUO_BUSY);
    store->ops->close(store);

    assert_int_equal(inspect_store(&reader), QUO_OK);
    assert_int_equal(
        reader->ops->scan(reader, QUO_FAMILY_META, key, quo_slice_of("z"), count_entry, &count),
        QUO_OK);
    assert_int_equal(count, 1);
    reader->ops->close(reader);
    store = must_open_rocksdb(&pump, scratch.store, MIB);
    expect_read(&pump, store, QUO_FAMILY_DATA, key, quo_slice(value, sizeof value));
    store->ops->close(store);
}

static struct quo_store *shared_reader;
static unsigned refusals;

/* Replaces the C library's function, to close the reader after a start has run into its lock. */
int flock(int fd, int operation)
{
    const int result = (int)syscall(SYS_flock, fd, operation);
    const int error = errno;

    if (result != 0 && shared_reader != NULL && ++refusals == 2)
        shared_reader->ops->close(shared_reader);
    errno = error;
    return result;
}

TEST(a_start_waits_for_a_reader)
{
    struct quo_store *store = must_open_rocksdb(&pump, scratch.store, MIB);

    store->ops->close(store);
    assert_int_equal(inspect_store(&shared_reader), QUO_OK);
    store = must_open_rocksdb(&pump, scratch.store, MIB);
    shared_reader = NULL;
    assert_int_equal(refusals, 2);
    store->ops->close(store);
}
