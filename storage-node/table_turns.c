#include "storage-node/table_turns.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#include "quorate/base.h"
#include "quorate/testpoints.h"

/* A rest takes this share of the time that the piece took, so tables keep over two thirds. */
#define REST_PERCENT 30
#define REST_MAX_NS INT64_C(100000000)
/* A disk whose quickest sync takes this long answers late. */
#define LATE_NS INT64_C(2000000)

static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
static atomic_bool are_turns_needed;
static _Atomic int64_t sync_ns;
static thread_local int64_t piece_ns; /* The time that this thread's last piece took. */

void quo_table_turns_set_needed(bool is_needed)
{
    atomic_store_explicit(&are_turns_needed, is_needed, memory_order_relaxed);
}

void quo_table_turns_set_sync_time(uint64_t us)
{
    atomic_store_explicit(&sync_ns, (int64_t)us * 1000, memory_order_relaxed);
}

static int64_t monotonic_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

static int write_piece(quo_sync_range_fn *sync_range, int fd, off64_t at, off64_t len,
                       unsigned flags)
{
    const int64_t began_ns = monotonic_ns();
    const int result = sync_range(
        fd, at, len, QUO_MUTANT(TABLES_PILE_UP) ? flags : flags | SYNC_FILE_RANGE_WAIT_AFTER);

    piece_ns = monotonic_ns() - began_ns;
    return result;
}

/* The next turn begins when the disk has written this piece, and has then rested. */
static int write_in_turn(quo_sync_range_fn *sync_range, int fd, off64_t at, off64_t len,
                         unsigned flags)
{
    pthread_mutex_lock(&turn);
    const int result = write_piece(sync_range, fd, at, len, flags);
    const int error = errno;
    const struct timespec rest = {.tv_nsec = QUO_MIN(piece_ns * REST_PERCENT / 100, REST_MAX_NS)};

    (void)clock_nanosleep(CLOCK_MONOTONIC, 0, &rest, NULL);
    pthread_mutex_unlock(&turn);
    errno = error;
    return result;
}

int quo_table_turns_hand_over(quo_sync_range_fn *sync_range, int fd, off64_t at, off64_t len,
                              unsigned flags)
{
    /* RocksDB also tries the function out, without flags, on each new log. That must not wait. */
    if ((flags & SYNC_FILE_RANGE_WRITE) == 0 ||
        !atomic_load_explicit(&are_turns_needed, memory_order_relaxed))
        return sync_range(fd, at, len, flags);
    /* If a piece takes little longer than any sync, most of that is latency. Writes can spend it
     * together, so turns would only leave the disk idle. */
    if (sync_ns >= LATE_NS && piece_ns < 2 * sync_ns)
        return write_piece(sync_range, fd, 0, 0, flags);
    /* The kernel reports a failed write only once, so RocksDB has to hear of it here. */
    if (write_in_turn(sync_range, fd, at, len, flags) != 0)
        return -1;
    /* RocksDB leaves the last MiB for the table's final sync, which takes no turn. */
    return write_in_turn(sync_range, fd, 0, 0, flags);
}

__attribute__((used)) int sync_file_range(int fd, off64_t at, off64_t len, unsigned flags)
{
    quo_sync_range_fn *next;

    *(void **)&next = dlsym(RTLD_NEXT, "sync_file_range");
    QUO_INVARIANT(next != NULL);
    return quo_table_turns_hand_over(next, fd, at, len, flags);
}
