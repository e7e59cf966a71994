#include "storage-node/engine/rocksdb/erase_rocksdb.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

/* The file is empty, so that it fits on a full disk. Its time of modification is `last_ms`. */
#define FILE_NAME "ERASED"
/* During a pass, this file has be64 `begun_ms` | be64 `last_old_table`. */
#define PASS_FILE_NAME "ERASING"
/* The clock may be set, or the machine suspended, while the thread sleeps. */
#define SLEEP_MAX_MS 3600000u
/* A pass that cannot begin waits for this many of the reclaimer's looks. */
#define FAILED_LOOKS 12u

/* If this fails, the next start only begins a pass sooner, or counts from then on. */
static void save_last_pass(struct quo_erase *erase, int directory, uint64_t ms)
{
    const struct timespec at = {(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
    const int fd = openat(directory, FILE_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    erase->last_ms = ms;
    if (fd < 0)
        return;
    (void)futimens(fd, (const struct timespec[]){at, at});
    close(fd);
}

/* If this fails, a restart only begins the pass again. */
static void save_current_pass(const struct quo_erase *erase, int directory)
{
    const int fd =
        openat(directory, PASS_FILE_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    uint8_t bytes[16];

    if (fd < 0)
        return;
    quo_put_u64(bytes, erase->begun_ms);
    quo_put_u64(bytes + 8, erase->last_old_table);
    if (write(fd, bytes, sizeof bytes) == (ssize_t)sizeof bytes)
        (void)fsync(fd);
    close(fd);
}

/* The file is out of date if a later pass has ended. */
static void load_current_pass(struct quo_erase *erase, int directory)
{
    const int fd = openat(directory, PASS_FILE_NAME, O_RDONLY | O_CLOEXEC);
    uint8_t bytes[16];

    if (fd < 0)
        return;
    if (read(fd, bytes, sizeof bytes) == (ssize_t)sizeof bytes &&
        quo_get_u64(bytes) > erase->last_ms) {
        erase->begun_ms = quo_get_u64(bytes);
        erase->last_old_table = quo_get_u64(bytes + 8);
    }
    close(fd);
}

/* Nodes are installed or upgraded together, and would otherwise all rewrite their files at once in
 * every interval. Half an interval is left, so that an upgrade does not begin with a pass. */
static uint64_t draw_head_start_ms(const struct quo_erase *erase)
{
    uint64_t drawn;

    if (getrandom(&drawn, sizeof drawn, 0) != (ssize_t)sizeof drawn)
        return 0;
    return drawn % (erase->every_ms / 2 + 1);
}

static void load_last_pass(struct quo_erase *erase, int directory, uint64_t now_ms)
{
    struct stat file;

    if (fstatat(directory, FILE_NAME, &file, 0) == 0 && file.st_mtim.tv_sec > 0)
        erase->last_ms =
            (uint64_t)file.st_mtim.tv_sec * 1000 + (uint64_t)file.st_mtim.tv_nsec / 1000000;
    else
        save_last_pass(erase, directory, now_ms - draw_head_start_ms(erase));
}

/* Returns the key up to which the list can be dropped, or 0. The newest of the old entries stays,
 * because the list may have ended with it until just now, and followers' cursors then name it. */
static uint64_t find_last_change_to_drop(const struct quo_reclaim *reclaim,
                                         const struct quo_database *database, uint64_t before_ms,
                                         uint64_t now_ms)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    uint64_t last = 0, newest = 0;
    size_t key_len, value_len;

    rocksdb_readoptions_set_fill_cache(options, 0);
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(database->db, options, database->families[QUO_FAMILY_CHANGES]);
    for (rocksdb_iter_seek_to_first(at);
         rocksdb_iter_valid(at) && !atomic_load(&reclaim->is_interrupted); rocksdb_iter_next(at)) {
        const uint8_t *key = (const uint8_t *)rocksdb_iter_key(at, &key_len);
        const uint8_t *value = (const uint8_t *)rocksdb_iter_value(at, &value_len);

        if (key_len != 8 || value_len < QUO_CHANGES_SECONDS_AT + 4)
            break;
        const uint64_t seconds = quo_get_u32(value + QUO_CHANGES_SECONDS_AT);
        /* If the clock was far ahead, only a later entry can show that this one is old. */
        if (seconds * 1000 > now_ms + SLEEP_MAX_MS)
            continue;
        if (seconds >= before_ms / 1000)
            break;
        last = newest;
        newest = quo_get_u64(key);
    }
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(options);
    return last;
}

/* Only the old end is rewritten, so that the other tables stay small enough to be trimmed. */
static void drop_old_changes(const struct quo_erase *erase, const struct quo_reclaim *reclaim,
                             struct quo_database *database, uint64_t now_ms)
{
    /* Ages count up to when the pass was due. Otherwise a clock that jumps ahead would empty the
     * list, and so end the position of every follower and backup. */
    const uint64_t due_ms = QUO_MIN(erase->last_ms + erase->every_ms, now_ms);
    const uint64_t kept_ms = QUO_MIN(erase->every_ms * QUO_ERASE_CHANGES_INTERVALS, due_ms);
    const uint64_t last = find_last_change_to_drop(reclaim, database, due_ms - kept_ms, now_ms);
    uint8_t hi[8];

    if (last == 0)
        return;
    quo_put_u64(hi, last);
    atomic_store(&database->drops_changes_upto, last);
    quo_database_compact_range(database, QUO_FAMILY_CHANGES, quo_slice(NULL, 0),
                               quo_slice(hi, sizeof hi));
    atomic_store(&database->drops_changes_upto, 0);
}

/* Returns false if it has to be tried again. */
static bool begin_pass(struct quo_erase *erase, struct quo_reclaim *reclaim,
                       struct quo_database *database, uint64_t now_ms)
{
    if (!quo_reclaim_has_room(reclaim, database) || !quo_database_flush_all_families(database))
        return false;
    drop_old_changes(erase, reclaim, database, now_ms);
    if (atomic_load(&reclaim->is_interrupted))
        return false;
    erase->begun_ms = now_ms;
    erase->last_old_table = quo_reclaim_find_newest_table(database);
    save_current_pass(erase, reclaim->directory);
    return true;
}

int quo_erase_step(struct quo_erase *erase, struct quo_reclaim *reclaim,
                   struct quo_database *database, uint64_t now_ms)
{
    if (erase->every_ms == 0 || reclaim->every_ms == 0)
        return -1;
    if (database == NULL || atomic_load(&reclaim->is_interrupted))
        return (int)reclaim->every_ms;
    if (erase->last_ms == 0) {
        load_last_pass(erase, reclaim->directory, now_ms);
        load_current_pass(erase, reclaim->directory);
    }
    /* A time from a clock that was far ahead must not put the next pass off. */
    const bool is_due =
        now_ms >= erase->last_ms + erase->every_ms || erase->last_ms > now_ms + SLEEP_MAX_MS;
    if (erase->begun_ms == 0 && !is_due)
        return (int)QUO_MIN(erase->last_ms + erase->every_ms - now_ms, SLEEP_MAX_MS);
    if (erase->begun_ms == 0 && !begin_pass(erase, reclaim, database, now_ms))
        return (int)(reclaim->every_ms * FAILED_LOOKS);
    /* A compaction may move a table without rewriting it, so some need a second one. */
    if (!quo_reclaim_request_tables(reclaim, database, erase->last_old_table)) {
        save_last_pass(erase, reclaim->directory, erase->begun_ms);
        (void)unlinkat(reclaim->directory, PASS_FILE_NAME, 0);
        erase->begun_ms = 0;
        /* Reopening then has little of the log to replay. */
        if (quo_reclaim_has_room(reclaim, database))
            (void)quo_database_flush_all_families(database);
        atomic_store(&erase->wants_reopening, true);
    }
    return (int)reclaim->every_ms;
}
