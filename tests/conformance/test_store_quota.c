/* A disk quota that is used up is a full disk: nothing is acknowledged that is not kept, reads go
 * on, and writes come back with the room. */
#include "tests/conformance/engine_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/syscall.h>

#define WRITE_BUFFER (1u << 20)
#define VALUE 20000u

/* The part of a file's name whose bytes the quota refuses; NULL: none. */
static _Atomic(const char *) refused;

static bool is_refused(int fd)
{
    const char *part = atomic_load(&refused);
    char link[32], path[512];

    if (part == NULL)
        return false;
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    ssize_t len = readlink(link, path, sizeof(path) - 1);
    path[len < 0 ? 0 : len] = '\0';
    return strstr(path, "/store/") != NULL && strstr(path, part) != NULL;
}

/* These stand before the C library's for RocksDB too. */
ssize_t write(int fd, const void *bytes, size_t len)
{
    if (is_refused(fd)) {
        errno = EDQUOT;
        return -1;
    }
    return syscall(SYS_write, fd, bytes, len);
}

int fallocate(int fd, int mode, off_t offset, off_t len)
{
    if (atomic_load(&refused) != NULL) {
        errno = EDQUOT;
        return -1;
    }
    return (int)syscall(SYS_fallocate, fd, mode, offset, len);
}

struct world {
    struct scratch scratch;
    struct pump pump;
    struct quo_store *store;
    uint32_t next; /* key */
};

static int setup(void **state)
{
    static struct world world;

    world = (struct world){0};
    scratch_make(&world.scratch);
    pump_init(&world.pump);
    world.store = must_open_rocksdb(&world.pump, world.scratch.store, WRITE_BUFFER);
    *state = &world;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;

    atomic_store(&refused, NULL);
    w->store->ops->close(w->store);
    scratch_remove(&w->scratch);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static enum quo_status write_next(struct world *w)
{
    static uint8_t value[VALUE];
    uint8_t key[4];
    enum quo_status status;

    quo_put_u32(key, w->next);
    memset(value, (int)w->next, sizeof(value));
    status = put_wait(&w->pump, w->store, QUO_FAMILY_DATA, quo_slice(key, 4),
                      quo_slice(value, VALUE), true);
    w->next += status == QUO_OK;
    return status;
}

static void expect_all(struct world *w)
{
    static uint8_t value[VALUE];
    uint8_t key[4];

    for (uint32_t number = 0; number < w->next; number++) {
        quo_put_u32(key, number);
        memset(value, (int)number, sizeof(value));
        expect_read(&w->pump, w->store, QUO_FAMILY_DATA, quo_slice(key, 4),
                    quo_slice(value, VALUE));
    }
}

static void fills_and_goes_on(struct world *w, const char *part)
{
    enum quo_status status = QUO_OK;

    for (int i = 0; i < 10; i++)
        assert_int_equal(write_next(w), QUO_OK);
    atomic_store(&refused, part);
    for (int i = 0; status == QUO_OK && i < 1000; i++)
        status = write_next(w);
    assert_int_equal(status, QUO_DISK_FULL);
    assert_non_null(strstr(quo_store_rocksdb_last_error(w->store), "quota"));
    for (int i = 0; i < 3; i++)
        assert_int_equal(write_next(w), QUO_DISK_FULL);
    expect_all(w);
    atomic_store(&refused, NULL);
    for (int i = 0; i < 200; i++)
        assert_int_equal(write_next(w), QUO_OK);
    expect_all(w);
}

TEST(a_log_without_quota_is_a_full_disk)
{
    fills_and_goes_on(*state, ".log");
}

TEST(a_table_without_quota_is_a_full_disk)
{
    fills_and_goes_on(*state, ".sst");
}
