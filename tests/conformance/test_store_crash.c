/* What the RocksDB engine brings back after kill -9, and what it refuses to bring back: a store
 * whose write-ahead log is damaged anywhere but at its very end.
 *
 * The stores are written by a child that kills itself. It is this program again, since a process
 * must not fork once RocksDB has started its threads. */
#include "tests/conformance/engine_fixture.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define SMALL_BUFFER (1u << 20)
#define BLOCK 32768u

/* Child. */

static void child_commit(struct pump *pump, struct quo_store *store, struct quo_batch *batch,
                         uint32_t number, size_t value_len, bool sync)
{
    static uint8_t value[1u << 20];
    uint8_t key[4];

    for (size_t i = 0; i < value_len; i++)
        value[i] = (uint8_t)(number * 31 + i * 7 + (i >> 8));
    quo_put_u32(key, number);
    store->ops->batch_clear(store, batch);
    store->ops->batch_put(store, batch, QUO_FAMILY_DATA, quo_slice(key, 4),
                          quo_slice(value, value_len));
    store->ops->batch_put(store, batch, QUO_FAMILY_META, quo_slice_of("last"), quo_slice(key, 4));
    if (commit_wait(pump, store, batch, sync) != QUO_OK)
        _exit(2);
}

/* Commits numbers for ever, telling each on stdout once it is acknowledged. */
static void child_for_ever(struct pump *pump, struct quo_store *store, struct quo_batch *batch)
{
    struct quo_pinned pinned = {0};
    uint32_t number = 0;

    if (read_wait(pump, store, QUO_FAMILY_META, quo_slice_of("last"), &pinned) == QUO_OK)
        number = quo_get_u32(pinned.bytes.data);
    store->ops->release(store, &pinned);
    for (;;) {
        number++;
        child_commit(pump, store, batch, number, 100 + number % 5000, true);
        if (write(STDOUT_FILENO, &number, sizeof(number)) != sizeof(number))
            _exit(3);
    }
}

/* A commit that begins a second log also starts a flush in the background. Only once that has
 * written its table is the MANIFEST sure to know the first log (see wal_check.h). */
static void child_await_flush(struct quo_store *store, const char *directory)
{
    const time_t until = time(NULL) + PATIENCE_S;
    struct quo_store_figures figures = {0};
    char pattern[512];
    glob_t logs;

    snprintf(pattern, sizeof(pattern), "%s/*.log", directory);
    assert_int_equal(glob(pattern, 0, NULL, &logs), 0);
    while (logs.gl_pathc > 1 && (figures.table_bytes == 0 || figures.flushes_running > 0)) {
        assert_true(time(NULL) < until);
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
        quo_store_rocksdb_get_metrics(store, &figures);
    }
    globfree(&logs);
}

/* child DIRECTORY COUNT VALUE_LEN: commits 1 to COUNT and dies. COUNT 0: for ever. */
static int child(char **arguments)
{
    struct pump pump;
    struct quo_store *store;
    struct quo_batch *batch;
    uint32_t count = (uint32_t)strtoul(arguments[1], NULL, 10);
    size_t value_len = strtoul(arguments[2], NULL, 10);
    char why[512];

    pump_init(&pump);
    if (open_rocksdb(&pump, arguments[0], SMALL_BUFFER, &store, why, sizeof(why)) != QUO_OK)
        return 4;
    batch = store->ops->batch_new(store);
    if (count == 0)
        child_for_ever(&pump, store, batch);
    for (uint32_t number = 1; number <= count; number++) {
        child_commit(&pump, store, batch, number, value_len, true);
        child_await_flush(store, arguments[0]);
    }
    kill(getpid(), SIGKILL);
    return 5;
}

static pid_t start_child(const char *directory, uint32_t count, size_t value_len, int *ret_out)
{
    char count_text[16], len_text[16];
    int out[2];
    pid_t pid;

    snprintf(count_text, sizeof(count_text), "%u", count);
    snprintf(len_text, sizeof(len_text), "%zu", value_len);
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    pid = vfork();
    if (pid == 0) {
        dup2(out[1], STDOUT_FILENO);
        execl("/proc/self/exe", "child", directory, count_text, len_text, (char *)NULL);
        _exit(6);
    }
    assert_true(pid > 0);
    close(out[1]);
    *ret_out = out[0];
    return pid;
}

static void expect_killed(pid_t pid)
{
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGKILL);
}

/* Parent. */

struct world {
    struct scratch scratch;
    struct pump pump;
};

static int setup(void **state)
{
    static struct world world;
    scratch_make(&world.scratch);
    pump_init(&world.pump);
    *state = &world;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    scratch_remove(&w->scratch);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void make_killed_store(struct world *w, uint32_t count, size_t value_len)
{
    int out;
    pid_t pid = start_child(w->scratch.store, count, value_len, &out);
    expect_killed(pid);
    close(out);
}

/* The number of the last batch the store holds; checks that none before it is missing. */
static uint32_t open_and_count(struct world *w)
{
    struct quo_store *store = must_open_rocksdb(&w->pump, w->scratch.store, SMALL_BUFFER);
    struct quo_pinned pinned = {0};
    uint32_t last = 0;

    if (read_wait(&w->pump, store, QUO_FAMILY_META, quo_slice_of("last"), &pinned) == QUO_OK)
        last = quo_get_u32(pinned.bytes.data);
    store->ops->release(store, &pinned);
    for (uint32_t number = 1; number <= last + 1; number++) {
        uint8_t key[4];
        quo_put_u32(key, number);
        enum quo_status status =
            read_wait(&w->pump, store, QUO_FAMILY_DATA, quo_slice(key, 4), &pinned);
        assert_int_equal(status, number <= last ? QUO_OK : QUO_NOT_FOUND);
        store->ops->release(store, &pinned);
    }
    store->ops->close(store);
    return last;
}

static void expect_refused(struct world *w, const char *words)
{
    struct quo_store *store = NULL;
    char why[512] = "";

    assert_int_equal(
        open_rocksdb(&w->pump, w->scratch.store, SMALL_BUFFER, &store, why, sizeof(why)),
        QUO_CORRUPT);
    assert_null(store);
    if (strstr(why, words) == NULL || strstr(why, "must not serve") == NULL)
        fail_msg("\"%s\" does not say \"%s\"", why, words);
}

/* A log file of the store in memory. */
struct log {
    char path[512];
    uint8_t *bytes;
    size_t len;
};

static bool ends_with(const char *name, const char *end)
{
    size_t len = strlen(name);
    return len > strlen(end) && strcmp(name + len - strlen(end), end) == 0;
}

static int is_log(const struct dirent *entry)
{
    return ends_with(entry->d_name, ".log");
}

static int is_table(const struct dirent *entry)
{
    return ends_with(entry->d_name, ".sst");
}

/* Reads the `index`-th log from the oldest, or from the newest (-1). Returns how many there are. */
static int read_log(struct world *w, int index, struct log *ret)
{
    struct dirent **logs;
    struct stat file;
    int fd, count = scandir(w->scratch.store, &logs, is_log, alphasort);

    assert_true(count > 0 && index < count);
    index = index < 0 ? count + index : index;
    snprintf(ret->path, sizeof(ret->path), "%s/%s", w->scratch.store, logs[index]->d_name);
    fd = open(ret->path, O_RDONLY);
    assert_true(fd >= 0 && fstat(fd, &file) == 0);
    ret->len = (size_t)file.st_size;
    ret->bytes = malloc(ret->len + BLOCK);
    assert_non_null(ret->bytes);
    assert_int_equal(read(fd, ret->bytes, ret->len), ret->len);
    close(fd);
    for (int i = 0; i < count; i++)
        free(logs[i]);
    free(logs);
    return count;
}

/* Writes `len` bytes back as the whole file. */
static void write_log(struct log *log, size_t len)
{
    int fd = open(log->path, O_WRONLY | O_TRUNC);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, log->bytes, len), len);
    close(fd);
    free(log->bytes);
}

/* The offset of the n-th record of a log whose records all lie within its first block. */
static size_t record_at(const struct log *log, int n)
{
    size_t at = 0;
    for (int i = 0; i < n; i++)
        at += 7 + log->bytes[at + 4] + 256u * log->bytes[at + 5];
    assert_true(at < log->len && at < BLOCK);
    return at;
}

TEST(keeps_what_it_acknowledged)
{
    struct world *w = *state;
    uint32_t before = 0;

    for (int round = 0; round < 4; round++) {
        uint32_t acknowledged = before, told, last;
        int out;
        pid_t pid = start_child(w->scratch.store, 0, 0, &out);

        while (acknowledged < before + 150 + 37u * (uint32_t)round &&
               read(out, &told, sizeof(told)) == sizeof(told))
            acknowledged = told;
        kill(pid, SIGKILL);
        while (read(out, &told, sizeof(told)) == sizeof(told))
            acknowledged = told;
        expect_killed(pid);
        close(out);
        assert_true(acknowledged > before);
        last = open_and_count(w);
        assert_in_range(last, acknowledged, acknowledged + 1);
        before = last;
    }
}

TEST(opens_a_sound_log)
{
    make_killed_store(*state, 20, 100);
    assert_int_equal(open_and_count(*state), 20);
    assert_int_equal(open_and_count(*state), 20);
}

TEST(opens_a_sound_log_of_many_blocks)
{
    make_killed_store(*state, 9, 70001);
    assert_int_equal(open_and_count(*state), 9);
}

/* Batches end at, around and across the ends of blocks: fragments of every size, 0 too. */
TEST(opens_logs_of_awkward_lengths)
{
    struct world *w = *state;

    for (size_t value_len = 10800; value_len <= 10920; value_len += 3) {
        make_killed_store(w, 4, value_len);
        assert_int_equal(open_and_count(w), 4);
        scratch_remove(&w->scratch);
        scratch_make(&w->scratch);
    }
}

TEST(drops_an_incomplete_end)
{
    struct world *w = *state;
    struct log log;
    size_t cuts[] = {1, 50, 120, 0};

    for (int i = 0; i < 4; i++) {
        make_killed_store(w, 20, 100);
        read_log(w, -1, &log);
        size_t last = record_at(&log, 19);
        write_log(&log, cuts[i] == 0 ? last : QUO_MAX(last + 1, log.len - cuts[i]));
        assert_int_equal(open_and_count(w), 19);
        scratch_remove(&w->scratch);
        scratch_make(&w->scratch);
    }
}

TEST(drops_an_incomplete_batch_of_many_fragments)
{
    struct world *w = *state;
    struct log log;

    make_killed_store(w, 5, 100000);
    read_log(w, -1, &log);
    write_log(&log, log.len / BLOCK * BLOCK);
    assert_int_equal(open_and_count(w), 4);
}

/* As if the value of the batch that was being written were part of somebody's log. */
TEST(drops_an_incomplete_batch_that_holds_records)
{
    struct world *w = *state;
    struct log log;
    size_t last, copied, copied_len;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    last = record_at(&log, 19);
    copied = record_at(&log, 3);
    copied_len = record_at(&log, 4) - copied;
    log.bytes[last + 5] = 0x40; /* 16 KiB and more, of which little arrived */
    memcpy(log.bytes + log.len, log.bytes + copied, copied_len);
    write_log(&log, log.len + copied_len);
    assert_int_equal(open_and_count(w), 19);
}

TEST(ignores_reserved_space_behind_the_end)
{
    struct world *w = *state;
    struct log log;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    memset(log.bytes + log.len, 0, BLOCK);
    write_log(&log, log.len + BLOCK);
    assert_int_equal(open_and_count(w), 20);
}

TEST(refuses_a_changed_byte)
{
    struct world *w = *state;
    struct log log;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    log.bytes[record_at(&log, 10) + 40] ^= 0x10;
    write_log(&log, log.len);
    expect_refused(w, "a wrong checksum");
    expect_refused(w, "a wrong checksum"); /* looking changed nothing */
}

TEST(refuses_a_changed_byte_among_many_blocks)
{
    struct world *w = *state;
    struct log log;

    make_killed_store(w, 9, 70001);
    read_log(w, -1, &log);
    log.bytes[log.len / 2] ^= 0x10;
    write_log(&log, log.len);
    expect_refused(w, "is damaged");
}

/* RocksDB alone takes this for the end of the log. */
TEST(refuses_a_changed_length)
{
    struct world *w = *state;
    struct log log;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    log.bytes[record_at(&log, 10) + 5] ^= 0x40;
    write_log(&log, log.len);
    expect_refused(w, "a wrong length");
}

TEST(refuses_a_changed_length_in_the_last_batch)
{
    struct world *w = *state;
    struct log log;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    log.bytes[record_at(&log, 19) + 5] ^= 0x40;
    write_log(&log, log.len);
    expect_refused(w, "a wrong length");
}

TEST(refuses_a_changed_byte_in_the_last_batch)
{
    struct world *w = *state;
    struct log log;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    log.bytes[log.len - 3] ^= 1;
    write_log(&log, log.len);
    expect_refused(w, "a wrong checksum");
}

static void remake_scratch(struct world *w)
{
    scratch_remove(&w->scratch);
    scratch_make(&w->scratch);
}

/* As after a power cut that let some pages of the last batch reach the disk and others not: of its
 * pages from the `first` on, each `step`-th. */
static void lose_pages(struct world *w, uint32_t count, size_t value_len, size_t first, size_t step)
{
    struct log log;
    size_t last;

    make_killed_store(w, count - 1, value_len);
    read_log(w, -1, &log);
    last = log.len;
    free(log.bytes);
    remake_scratch(w);
    make_killed_store(w, count, value_len);
    read_log(w, -1, &log);
    size_t page = (last / 4096 + first) * 4096;
    assert_true(page < log.len);
    for (; page < log.len; page += step * 4096) {
        size_t at = QUO_MAX(page, last);
        memset(log.bytes + at, 0, QUO_MIN(page + 4096, log.len) - at);
    }
    write_log(&log, log.len);
}

/* RocksDB alone skips to the next block. */
TEST(refuses_zeros_in_the_middle)
{
    struct world *w = *state;
    struct log log;
    size_t at;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    at = record_at(&log, 10);
    memset(log.bytes + at, 0, record_at(&log, 12) - at);
    write_log(&log, log.len);
    expect_refused(w, "zeros before other records");
}

TEST(cuts_off_a_last_batch_that_lacks_pages)
{
    struct world *w = *state;
    const struct {
        size_t value_len, first, step;
    } cuts[] = {{9000, 1, 9},   {9000, 0, 9},  {9000, 2, 9},   {9000, 0, 2},
                {90000, 3, 99}, {90000, 0, 2}, {90000, 8, 99}, {90000, 1, 8}};

    for (size_t i = 0; i < QUO_COUNT(cuts); i++) {
        lose_pages(w, 6, cuts[i].value_len, cuts[i].first, cuts[i].step);
        assert_int_equal(open_and_count(w), 5);
        assert_int_equal(open_and_count(w), 5);
        remake_scratch(w);
    }
}

/* The same pages are damage where a batch follows: that one was begun when they were on disk. */
TEST(refuses_lost_pages_before_another_batch)
{
    struct world *w = *state;
    struct log log;

    for (int i = 0; i < 2; i++) {
        make_killed_store(w, 6, i == 0 ? 9000 : 90000);
        read_log(w, -1, &log);
        memset(log.bytes + log.len * 2 / 3 / 4096 * 4096, 0, 4096);
        write_log(&log, log.len);
        expect_refused(w, "is damaged");
        remake_scratch(w);
    }
}

/* A value of zeros does not make a changed byte a power cut. */
TEST(refuses_a_changed_byte_beside_zeros)
{
    struct world *w = *state;
    struct quo_store *store = must_open_rocksdb(&w->pump, w->scratch.store, SMALL_BUFFER);
    static const uint8_t zeros[20000];
    struct log log;

    assert_int_equal(put_wait(&w->pump, store, QUO_FAMILY_DATA, quo_slice_of("key"),
                              quo_slice(zeros, sizeof(zeros)), true),
                     QUO_OK);
    store->ops->close(store);
    read_log(w, -1, &log);
    log.bytes[25] ^= 0x04;
    write_log(&log, log.len);
    expect_refused(w, "a wrong checksum");
}

/* RocksDB alone does not mind: each record is sound. */
TEST(refuses_a_missing_batch)
{
    struct world *w = *state;
    struct log log;
    size_t at, next;

    make_killed_store(w, 20, 100);
    read_log(w, -1, &log);
    at = record_at(&log, 10);
    next = record_at(&log, 11);
    memmove(log.bytes + at, log.bytes + next, log.len - next);
    write_log(&log, log.len - (next - at));
    expect_refused(w, "a missing batch");
}

/* These batches fill the data family's half of the buffer once, but never the whole buffer. So the
 * meta family is never flushed, and the older log stays for its sake. */
#define BATCHES_OF_TWO_LOGS 12

static void make_two_logs(struct world *w, struct log *ret_older)
{
    make_killed_store(w, BATCHES_OF_TWO_LOGS, 60000);
    assert_int_equal(read_log(w, 0, ret_older), 2);
}

TEST(opens_several_logs)
{
    struct log log;

    make_two_logs(*state, &log);
    free(log.bytes);
    assert_int_equal(open_and_count(*state), BATCHES_OF_TWO_LOGS);
}

/* RocksDB's recovery mode alone accepts it: an incomplete end of any log. */
TEST(refuses_an_older_log_cut_within_a_batch)
{
    struct log log;

    make_two_logs(*state, &log);
    write_log(&log, log.len - 1000);
    expect_refused(*state, "the log before it was cut");
}

TEST(refuses_an_older_log_cut_between_batches)
{
    struct log log;

    make_two_logs(*state, &log);
    write_log(&log, 0);
    expect_refused(*state, "Size mismatch: WAL");
}

TEST(refuses_a_missing_older_log)
{
    struct log log;

    make_two_logs(*state, &log);
    free(log.bytes);
    assert_int_equal(unlink(log.path), 0);
    expect_refused(*state, "Missing WAL");
}

TEST(refuses_a_changed_byte_in_an_older_log)
{
    struct log log;

    make_two_logs(*state, &log);
    log.bytes[log.len - 100] ^= 1;
    write_log(&log, log.len);
    expect_refused(*state, "a wrong checksum");
}

static void damage_largest_table(struct world *w)
{
    struct dirent **tables;
    char path[512], largest[512] = "";
    struct stat file;
    off_t size = 0;
    int fd, count = scandir(w->scratch.store, &tables, is_table, alphasort);

    assert_true(count > 0);
    for (int i = 0; i < count; i++) {
        snprintf(path, sizeof(path), "%s/%s", w->scratch.store, tables[i]->d_name);
        assert_int_equal(stat(path, &file), 0);
        if (file.st_size > size) {
            size = file.st_size;
            memcpy(largest, path, sizeof(path));
        }
        free(tables[i]);
    }
    free(tables);
    fd = open(largest, O_WRONLY);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, "XXXX", 4, 300), 4);
    close(fd);
}

/* Reads say so, whichever way they come. */
TEST(reports_a_damaged_table)
{
    struct world *w = *state;
    struct quo_pinned pinned = {0};
    struct quo_store *store;
    uint8_t key[4];

    make_killed_store(w, 20, 3000);
    assert_int_equal(open_and_count(w), 20);
    damage_largest_table(w);
    store = must_open_rocksdb(&w->pump, w->scratch.store, SMALL_BUFFER);
    quo_put_u32(key, 1);
    assert_int_equal(read_wait(&w->pump, store, QUO_FAMILY_DATA, quo_slice(key, 4), &pinned),
                     QUO_CORRUPT);
    store->ops->close(store);
}

int main(int count, char **arguments)
{
    if (strcmp(arguments[0], "child") == 0)
        return count == 4 ? child(arguments + 1) : 7;
    return tests_run();
}
