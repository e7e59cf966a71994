/* Loaded into the programs of `run --bank` with LD_PRELOAD, so that any release can be measured.
 * It lets a day pass, and counts what the nodes ask of RocksDB. Unlike libfaketime and counts.c,
 * it costs too little to show in the processor time.
 *
 * QUORATE_BANK_PAGE names a file that holds a `struct page`. All programs of a cluster map it.
 */
#include <dlfcn.h>
#include <err.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

/* Proxies have no RocksDB, so the functions that are only called here are weak. */
__attribute__((weak)) const char *rocksdb_writebatch_data(void *batch, size_t *ret_size);
__attribute__((weak)) int rocksdb_writebatch_count(void *batch);
void rocksdb_write(void *db, const void *options, void *batch, char **ret_error);
void *rocksdb_get_pinned_cf(void *db, const void *options, void *family, const char *key,
                            size_t len, char **ret_error);

static struct page {
    _Atomic int64_t seconds_ahead; /* The benchmark sets this, and it is added to the wall clock. */
    _Atomic int64_t rows, lookups, bytes;
} *page;

static typeof(clock_gettime) *real_clock_gettime;
static typeof(rocksdb_write) *real_write;
static typeof(rocksdb_get_pinned_cf) *real_get;

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("QUORATE_BANK_PAGE");
    const int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;

    page = mmap(NULL, sizeof *page, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (page == MAP_FAILED)
        err(1, "QUORATE_BANK_PAGE");
    close(fd);
    *(void **)&real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    *(void **)&real_write = dlsym(RTLD_NEXT, "rocksdb_write");
    *(void **)&real_get = dlsym(RTLD_NEXT, "rocksdb_get_pinned_cf");
}

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    /* Another library may ask before this one's constructor has run. */
    if (real_clock_gettime == NULL)
        begin();
    const int result = real_clock_gettime(clock, ret);
    if (result == 0 && clock == CLOCK_REALTIME)
        ret->tv_sec += page->seconds_ahead;
    return result;
}

void rocksdb_write(void *db, const void *options, void *batch, char **ret_error)
{
    size_t bytes;

    rocksdb_writebatch_data(batch, &bytes);
    page->bytes += (int64_t)bytes;
    page->rows += rocksdb_writebatch_count(batch);
    real_write(db, options, batch, ret_error);
}

void *rocksdb_get_pinned_cf(void *db, const void *options, void *family, const char *key,
                            size_t len, char **ret_error)
{
    page->lookups++;
    return real_get(db, options, family, key, len, ret_error);
}
