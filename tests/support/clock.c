/* The clock of an integration test and of all programs that it starts. Time passes only while they
 * get to run: on a machine that stands still, or is busy with something else, no request times out,
 * no link falls silent and no deadline of the test ends.
 *
 * Loaded with LD_PRELOAD; TEST_CLOCK names a file that all these programs map. The
 * test "beats" some forty times a second (tests/integration/beat.py). For GRACE_NS after a beat
 * time passes as usual, and then it stands until the next one. It does not beat while an event loop
 * waits for a processor, or anybody for the disk. But a loop that is slow by itself, or waits for a
 * lock, is slow by this clock too, as it is for users.
 *
 * What waits for a moment waits by this clock too. The kernel has only its own, which runs ahead,
 * so it is given later moments, and is asked again if it comes back too early. Programs that bring
 * their own C library or none (etcd) keep the usual time.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define FILE_SIZE 16384
#define TURNS_MAX 500
#define SECOND_NS INT64_C(1000000000)
#define GRACE_NS INT64_C(100000000)
/* So much of a turn may be lost to the machine before time stands. */
#define LOST_NS INT64_C(100000000)
/* Whoever takes longer than this does not come back by himself. */
#define STUCK_NS INT64_C(30000000000)
/* Waits that are at most this long end by the kernel's clock. Threads of an interpreter take turns
 * so, and one of them has to get its turn to beat. */
#define BRIEF_NS INT64_C(10000000)
/* Who has waited in vain looks again so much later: time stands, and a beat may come soon. */
#define PAUSE_MS 10
/* A thread that needs longer than this to read two clocks has lost its processor in between. */
#define TOGETHER_NS INT64_C(2000000)

/* When the test beat last, and how far its clock was behind that of the machine. There are two, so
 * that one can be read while the other is written. */
struct beat {
    _Atomic int64_t at_ns;
    _Atomic int64_t lag_ns;
};

struct moment {
    int64_t machine_ns;
    int64_t lag_ns;
};

/* What a thread does between two waits for events, or a call that waits for the disk. */
struct turn {
    _Atomic int thread; /* 0: free */
    int process;
    _Atomic int64_t begin_ns; /* 0: it waits for events */
    int64_t used_ns;          /* of a processor, by this thread, when the turn began */
};

struct page {
    _Atomic uint64_t beats_count; /* the newest is beats[beats_count % 2] */
    struct beat beats[2];
    struct turn turns[TURNS_MAX];
};
static_assert(sizeof(struct page) <= FILE_SIZE, "with_clock makes a file of this size");

static struct page *page;
static thread_local struct turn *own_turn;

/* glibc 2.28 and 2.29 lack these two, so no program there calls them. */
#if !__GLIBC_PREREQ(2, 30)
int pthread_cond_clockwait(pthread_cond_t *, pthread_mutex_t *, clockid_t, const struct timespec *);
int sem_clockwait(sem_t *, clockid_t, const struct timespec *);
#endif
#if __GLIBC_PREREQ(2, 31)
typedef void time_zone;
#else
typedef struct timezone time_zone;
#endif

/* The C library's own functions, by their usual names. */
#define REAL(name) real_##name
#define DECLARE_REAL(name) static typeof(&name) REAL(name)
DECLARE_REAL(clock_gettime);
DECLARE_REAL(clock_nanosleep);
DECLARE_REAL(epoll_wait);
DECLARE_REAL(fdatasync);
DECLARE_REAL(fsync);
DECLARE_REAL(poll);
DECLARE_REAL(pthread_cond_timedwait);
DECLARE_REAL(pthread_cond_clockwait);
DECLARE_REAL(sem_timedwait);
DECLARE_REAL(sem_clockwait);

#define FIND_REAL(name) (REAL(name) = (typeof(&name))dlsym(RTLD_NEXT, #name))

/* Some programs ask for the time before constructors run. */
static void find_real(void)
{
    if (REAL(clock_gettime) != NULL)
        return;
    FIND_REAL(clock_nanosleep);
    FIND_REAL(epoll_wait);
    FIND_REAL(fdatasync);
    FIND_REAL(fsync);
    FIND_REAL(poll);
    /* The oldest version of this one, which dlsym would find first, takes other conditions. */
    REAL(pthread_cond_timedwait) =
        (typeof(&pthread_cond_timedwait))dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2");
    if (REAL(pthread_cond_timedwait) == NULL) /* On arm64 there is only one version. */
        FIND_REAL(pthread_cond_timedwait);
    FIND_REAL(pthread_cond_clockwait);
    FIND_REAL(sem_timedwait);
    FIND_REAL(sem_clockwait);
    FIND_REAL(clock_gettime);
}

__attribute__((constructor)) static void map_page(void)
{
    find_real();
    const char *path = getenv("TEST_CLOCK");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    void *mapped = mmap(NULL, FILE_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    if (mapped != MAP_FAILED)
        page = mapped;
}

static int64_t machine_ns(clockid_t clock)
{
    struct timespec time;
    find_real();
    REAL(clock_gettime)(clock, &time);
    return time.tv_sec * SECOND_NS + time.tv_nsec;
}

/* Reads the machine's CLOCK_MONOTONIC, and how far the test's clock is behind it. The beat must be
 * the newest one at that moment: the lag of a later beat would take the test's clock backwards. */
static struct moment read_moment(void)
{
    for (;;) {
        uint64_t count = atomic_load(&page->beats_count);
        int64_t now_ns = machine_ns(CLOCK_MONOTONIC);
        if (count == 0)
            return (struct moment){.machine_ns = now_ns}; /* nobody has beaten yet */
        struct beat *newest = &page->beats[count % 2];
        int64_t at_ns = atomic_load(&newest->at_ns), lag_ns = atomic_load(&newest->lag_ns);
        if (atomic_load(&page->beats_count) != count)
            continue;
        int64_t stood_ns = now_ns - at_ns - GRACE_NS;
        return (struct moment){now_ns, stood_ns > 0 ? lag_ns + stood_ns : lag_ns};
    }
}

static int64_t lag(void)
{
    return page != NULL ? read_moment().lag_ns : 0;
}

/* Reads a file of /proc/PROCESS/task/THREAD. Returns false if that thread has ended. */
static bool read_of_thread(const struct turn *turn, const char *name, char *ret_text, size_t size)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/task/%d/%s", turn->process, turn->thread, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t length = read(fd, ret_text, size - 1);
    close(fd);
    ret_text[length > 0 ? length : 0] = 0;
    return length > 0;
}

static bool is_kept_by_machine(struct turn *turn, int64_t now_ns)
{
    char text[512];
    int64_t begin_ns = atomic_load(&turn->begin_ns);

    if (begin_ns == 0 || now_ns - begin_ns < LOST_NS || now_ns - begin_ns > STUCK_NS)
        return false;
    if (!read_of_thread(turn, "stat", text, sizeof text))
        return false;
    /* The state follows the program's name, which is in brackets. Who waits for a processor runs,
     * as the kernel has it; whom the test has stopped does not. */
    const char *after_name = strrchr(text, ')');
    char state = '?';
    if (after_name != NULL && after_name[1] != 0)
        state = after_name[2];
    if (state == 'D')
        return true;
    if (state != 'R' || !read_of_thread(turn, "schedstat", text, sizeof text))
        return false;
    int64_t used_ns = strtoll(text, NULL, 10) - turn->used_ns;
    return now_ns - begin_ns - used_ns > LOST_NS;
}

static bool is_anybody_kept(int64_t now_ns)
{
    for (size_t i = 0; i < TURNS_MAX; i++)
        if (is_kept_by_machine(&page->turns[i], now_ns))
            return true;
    return false;
}

/* Returns NULL if this thread cannot be waited for: there are too many. */
static struct turn *claim_turn(void)
{
    for (size_t i = 0; i < TURNS_MAX; i++) {
        struct turn *turn = &page->turns[i];
        int owner = atomic_load(&turn->thread);
        char text[8];
        if (owner != 0 && read_of_thread(turn, "stat", text, sizeof text))
            continue;
        if (atomic_compare_exchange_strong(&turn->thread, &owner, (pid_t)syscall(SYS_gettid))) {
            turn->process = getpid();
            return turn;
        }
    }
    return NULL;
}

static void begin_turn(void)
{
    if (page == NULL)
        return;
    if (own_turn == NULL || own_turn->process != getpid())
        own_turn = claim_turn();
    if (own_turn == NULL)
        return;
    own_turn->used_ns = machine_ns(CLOCK_THREAD_CPUTIME_ID);
    atomic_store(&own_turn->begin_ns, machine_ns(CLOCK_MONOTONIC));
}

static void end_turn(void)
{
    if (own_turn != NULL)
        atomic_store(&own_turn->begin_ns, 0);
}

/* Called by one thread of the test. */
void quo_clock_beat(void);
void quo_clock_beat(void)
{
    if (page == NULL)
        return;
    struct moment moment = read_moment();
    if (is_anybody_kept(moment.machine_ns))
        return;
    uint64_t count = atomic_load(&page->beats_count) + 1;
    atomic_store(&page->beats[count % 2].at_ns, moment.machine_ns);
    atomic_store(&page->beats[count % 2].lag_ns, moment.lag_ns);
    atomic_store(&page->beats_count, count);
}

static bool is_clock_of_time(clockid_t clock)
{
    return clock == CLOCK_MONOTONIC || clock == CLOCK_REALTIME || clock == CLOCK_MONOTONIC_COARSE ||
           clock == CLOCK_REALTIME_COARSE || clock == CLOCK_MONOTONIC_RAW ||
           clock == CLOCK_BOOTTIME;
}

static int64_t now(clockid_t clock)
{
    if (page == NULL || !is_clock_of_time(clock))
        return machine_ns(clock);
    for (;;) {
        struct moment moment = read_moment();
        /* Timers go by these. Only one reading of one clock stands exactly still. */
        if (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE)
            return moment.machine_ns - moment.lag_ns;
        int64_t date_ns = machine_ns(CLOCK_REALTIME);
        if (machine_ns(CLOCK_MONOTONIC) - moment.machine_ns < TOGETHER_NS)
            return date_ns - moment.lag_ns;
    }
}

static struct timespec timespec_of(int64_t ns)
{
    return (struct timespec){.tv_sec = ns / SECOND_NS, .tv_nsec = ns % SECOND_NS};
}

int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    /* A sanitizer's allocator asks for the time before constructors run, and dlsym() would call it
     * again. */
    if (REAL(clock_gettime) == NULL)
        return (int)syscall(SYS_clock_gettime, clock, ret_time);
    if (page == NULL || !is_clock_of_time(clock))
        return REAL(clock_gettime)(clock, ret_time);
    *ret_time = timespec_of(now(clock));
    return 0;
}

int gettimeofday(struct timeval *restrict ret_time, time_zone *restrict zone)
{
    (void)zone;
    struct timespec time = timespec_of(now(CLOCK_REALTIME));
    *ret_time = (struct timeval){.tv_sec = time.tv_sec, .tv_usec = time.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *ret_seconds)
{
    time_t seconds = now(CLOCK_REALTIME) / SECOND_NS;
    if (ret_seconds != NULL)
        *ret_seconds = seconds;
    return seconds;
}

/* A moment of the test's clock, as the kernel's clock will probably show it. */
static struct timespec in_kernel(const struct timespec *moment)
{
    return timespec_of(moment->tv_sec * SECOND_NS + moment->tv_nsec + lag());
}

/* Whether a wait from `begin_ns` to `moment`, which the kernel has ended, has to go on. */
static bool is_too_early(clockid_t clock, int64_t begin_ns, const struct timespec *moment)
{
    int64_t end_ns = moment->tv_sec * SECOND_NS + moment->tv_nsec;
    return page != NULL && end_ns - begin_ns > BRIEF_NS && now(clock) < end_ns;
}

static int sleep_until(clockid_t clock, const struct timespec *moment)
{
    int64_t begin_ns = now(clock);
    int status;
    do {
        struct timespec later = in_kernel(moment);
        status = REAL(clock_nanosleep)(clock, TIMER_ABSTIME, &later, NULL);
    } while (status == 0 && is_too_early(clock, begin_ns, moment));
    return status;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *request,
                    struct timespec *ret_rest)
{
    find_real();
    if (page == NULL)
        return REAL(clock_nanosleep)(clock, flags, request, ret_rest);
    if (flags & TIMER_ABSTIME)
        return sleep_until(clock, request);
    int64_t end_ns = now(clock) + request->tv_sec * SECOND_NS + request->tv_nsec;
    struct timespec end = timespec_of(end_ns);
    int status = sleep_until(clock, &end);
    int64_t rest_ns = end_ns - now(clock);
    if (status == EINTR && ret_rest != NULL)
        *ret_rest = timespec_of(rest_ns > 0 ? rest_ns : 0);
    return status;
}

int nanosleep(const struct timespec *request, struct timespec *ret_rest)
{
    int status = clock_nanosleep(CLOCK_MONOTONIC, 0, request, ret_rest);
    if (status != 0)
        errno = status;
    return status == 0 ? 0 : -1;
}

int sem_clockwait(sem_t *restrict semaphore, clockid_t clock,
                  const struct timespec *restrict deadline)
{
    int64_t begin_ns = now(clock);
    int status;
    do {
        struct timespec later = in_kernel(deadline);
        status = clock == CLOCK_REALTIME ? REAL(sem_timedwait)(semaphore, &later)
                                         : REAL(sem_clockwait)(semaphore, clock, &later);
    } while (status != 0 && errno == ETIMEDOUT && is_too_early(clock, begin_ns, deadline));
    return status;
}

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict deadline)
{
    return sem_clockwait(semaphore, CLOCK_REALTIME, deadline);
}

/* Who waits for a condition has to look again before waiting on: its news may have come in the
 * moment between. So a wait that ended too early returns as if somebody had called, which every
 * caller has to expect. */
static int status_of_wait(int status, clockid_t clock, int64_t begin_ns,
                          const struct timespec *deadline)
{
    return status == ETIMEDOUT && is_too_early(clock, begin_ns, deadline) ? 0 : status;
}

int pthread_cond_clockwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex,
                           clockid_t clock, const struct timespec *restrict deadline)
{
    int64_t begin_ns = now(clock);
    struct timespec later = in_kernel(deadline);
    int status = REAL(pthread_cond_clockwait)(condition, mutex, clock, &later);
    return status_of_wait(status, clock, begin_ns, deadline);
}

int pthread_cond_timedwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex,
                           const struct timespec *restrict deadline)
{
    /* The condition knows its clock, and does not tell. The deadline does: one of CLOCK_MONOTONIC
     * is far in the past of CLOCK_REALTIME. */
    int64_t monotonic = now(CLOCK_MONOTONIC), realtime = now(CLOCK_REALTIME);
    bool is_realtime = deadline->tv_sec > (monotonic / 2 + realtime / 2) / SECOND_NS;
    clockid_t clock = is_realtime ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    struct timespec later = in_kernel(deadline);
    int status = REAL(pthread_cond_timedwait)(condition, mutex, &later);
    return status_of_wait(status, clock, is_realtime ? realtime : monotonic, deadline);
}

/* Calls WAIT(int timeout_ms) until something has happened or `timeout_ms` have passed by the test's
 * clock. */
#define WAIT_UNTIL_HAPPENED(timeout_ms, WAIT)                                                      \
    do {                                                                                           \
        if (page == NULL || (timeout_ms) <= 0)                                                     \
            return WAIT(timeout_ms);                                                               \
        int64_t end_ns = now(CLOCK_MONOTONIC) + (timeout_ms) * INT64_C(1000000);                   \
        int rest_ms = (timeout_ms);                                                                \
        for (;;) {                                                                                 \
            int happened = WAIT(rest_ms);                                                          \
            int64_t rest_ns = end_ns - now(CLOCK_MONOTONIC);                                       \
            if (happened != 0 || rest_ns <= 0)                                                     \
                return happened;                                                                   \
            rest_ms = (int)(rest_ns / 1000000) + PAUSE_MS;                                         \
        }                                                                                          \
    } while (0)

static int wait_for_events(int fd, struct epoll_event *events, int events_max, int timeout_ms)
{
#define WAIT_FOR_EVENTS(ms) REAL(epoll_wait)(fd, events, events_max, ms)
    WAIT_UNTIL_HAPPENED(timeout_ms, WAIT_FOR_EVENTS);
}

int epoll_wait(int fd, struct epoll_event *events, int events_max, int timeout_ms)
{
    find_real();
    end_turn();
    int happened = wait_for_events(fd, events, events_max, timeout_ms);
    /* A caller that was interrupted must see EINTR, not what begin_turn() has met in /proc. */
    const int error = errno;
    begin_turn();
    errno = error;
    return happened;
}

/* Event loops wait for the disk within a turn. */
#define SYNC(name, fd)                                                                             \
    do {                                                                                           \
        find_real();                                                                               \
        bool is_within = own_turn != NULL && atomic_load(&own_turn->begin_ns) != 0;                \
        if (!is_within)                                                                            \
            begin_turn();                                                                          \
        int status = REAL(name)(fd);                                                               \
        if (!is_within)                                                                            \
            end_turn();                                                                            \
        return status;                                                                             \
    } while (0)

int fsync(int fd)
{
    SYNC(fsync, fd);
}

/* TEST_SYNC_MS, under 1000, makes the disk slow, with or without TEST_CLOCK. */
int fdatasync(int fd)
{
    const char *delay_ms = getenv("TEST_SYNC_MS");

    if (delay_ms != NULL)
        nanosleep(&(struct timespec){.tv_nsec = strtol(delay_ms, NULL, 10) * 1000000}, NULL);
    SYNC(fdatasync, fd);
}

int poll(struct pollfd *files, nfds_t files_count, int timeout_ms)
{
    find_real();
#define WAIT_FOR_FILES(ms) REAL(poll)(files, files_count, ms)
    WAIT_UNTIL_HAPPENED(timeout_ms, WAIT_FOR_FILES);
}
