/* Keeps a process's newest map in a file, and reads it back at the start. */
#include "quorate/kept_map.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "api/shared/map/io/program_map.h"
#include "api/shared/map/keeping.h"
#include "quorate/config.h"
#include "quorate/log.h"
#include "quorate/own_namespace.h"

#define WHY_MAX 2048u

/* Writes and syncs the text. Returns false on failure, with errno set. */
static bool write_and_sync(int fd, struct quo_slice text)
{
    while (text.len > 0) {
        const ssize_t written = write(fd, text.data, text.len);
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            return false;
        text = quo_slice(text.data + written, text.len - (size_t)written);
    }
    return fsync(fd) == 0;
}

enum quo_status quo_kept_file_write(const char *directory, const char *name, struct quo_slice text,
                                    char *why, size_t why_size)
{
    char new_name[64];

    snprintf(new_name, sizeof new_name, "%s.new", name);
    const int at = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int fd =
        at < 0 ? -1 : openat(at, new_name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    const bool done = fd >= 0 && write_and_sync(fd, text) &&
                      renameat(at, new_name, at, name) == 0 && fsync(at) == 0;

    if (!done)
        snprintf(why, why_size, "cannot write %s/%s: %s", directory, name, strerror(errno));
    if (fd >= 0)
        close(fd);
    if (at >= 0)
        close(at);
    return done ? QUO_OK : QUO_IO_ERROR;
}

enum quo_status quo_kept_map_write(const char *directory, struct quo_slice text, char *why,
                                   size_t why_size)
{
    return quo_kept_file_write(directory, QUO_KEPT_MAP_NAME, text, why, why_size);
}

static void log_kept_map_ignored(const char *why)
{
    char quoted[WHY_MAX];

    quo_log(QUO_LOG_WARN, "map.not_kept",
            "why=%s do=\"nothing: the map file is used, and this file is rewritten\"",
            quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
}

/* Returns whether `newer` can be a successor of `map`. The epoch alone does not tell, because
 * people raise it in old copies; but once a map has entries, all later ones do. */
static bool may_be_successor_map(const struct quo_map *map, const struct quo_map *newer, char *why,
                                 size_t why_size)
{
    if (quo_map_has_entries(newer) && !quo_map_has_entries(map))
        return true;
    return quo_map_check_no_moves_lost(map, newer, why, why_size) == QUO_OK;
}

/* Commands and people both raise the epoch, so it does not show that the file is newer [C11]. */
static bool would_undo_command(const struct quo_map *kept, const struct quo_map *file, char *why,
                               size_t why_size)
{
    static const char remedy[] =
        "take the newest map, GET /v1/cluster/map, change that one, and raise its epoch";
    const struct quo_namespace *ns = quo_map_find_undone_namespace(kept, file);

    if (ns != NULL)
        snprintf(why, why_size, "namespaces: the file would undo what a command did to %s; %s",
                 ns->name, remedy);
    else if (!quo_closings_equal(&kept->closings, &file->closings) &&
             quo_closings_find_epoch(&file->closings) <= quo_closings_find_epoch(&kept->closings))
        snprintf(why, why_size, QUO_CLOSINGS_DIFFER_TEXT);
    else if (kept->epoch == file->epoch && quo_map_cluster_namespace(kept) != NULL &&
             !quo_program_are_maps_equal(kept, file))
        snprintf(why, why_size, "epoch: the cluster has another map of this epoch; %s", remedy);
    else
        return false;
    return true;
}

/* Keys cannot remember what they have forgotten, so they would refuse fresh writes for up to the
 * new retention [C3]. */
static bool would_raise_retention(const struct quo_map *kept, const struct quo_map *file, char *why,
                                  size_t why_size)
{
    for (uint32_t i = 0; i < kept->namespace_count; i++) {
        const struct quo_namespace *ns = &kept->namespaces[i];
        const struct quo_namespace *next = quo_map_namespace_by_id(file, ns->id);

        if (next == NULL || next->retention_s <= ns->retention_s)
            continue;
        snprintf(why, why_size,
                 "namespaces: idempotency_retention of %s cannot be raised above %u; put it back, "
                 "and add a namespace with the longer one",
                 ns->name, ns->retention_s);
        return true;
    }
    return false;
}

/* Returns whether the program starts with the kept map instead of the map file. If the file is
 * rejected although its epoch is not lower, `why` gives the reason. */
static bool prefers_kept_map(const struct quo_map *kept, const struct quo_map *file,
                             const char *path, char *why, size_t why_size)
{
    char reason[QUO_CONFIG_TEXT_MAX + WHY_MAX];

    if (kept->cluster != file->cluster)
        return false;
    if (kept->partition_count != file->partition_count)
        return kept->epoch > file->epoch;
    if (kept->epoch <= file->epoch)
        return !may_be_successor_map(kept, file, why, why_size) ||
               would_undo_command(kept, file, why, why_size) ||
               would_raise_retention(kept, file, why, why_size) ||
               quo_map_check_fixed_settings(kept, file, why, why_size) != QUO_OK;
    if (may_be_successor_map(file, kept, reason, sizeof reason))
        return true;
    snprintf(reason, sizeof reason,
             "%s is a copy of an older map, whatever its epoch says: the map file counts", path);
    log_kept_map_ignored(reason);
    return false;
}

struct quo_map_snapshot *quo_kept_map_read_if_preferred(const char *directory,
                                                        const struct quo_map *file, char *why,
                                                        size_t why_size)
{
    char path[QUO_CONFIG_TEXT_MAX + sizeof "/" QUO_KEPT_MAP_NAME], reason[WHY_MAX];
    struct quo_map_snapshot *kept;

    why[0] = '\0';
    snprintf(path, sizeof path, "%s/" QUO_KEPT_MAP_NAME, directory);
    const enum quo_status status = quo_map_snapshot_read_file(path, &kept, reason, sizeof reason);
    if (status == QUO_NOT_FOUND)
        return NULL;
    if (status != QUO_OK) {
        log_kept_map_ignored(reason);
        return NULL;
    }
    if (prefers_kept_map(&kept->map, file, path, why, why_size))
        return kept;
    quo_map_snapshot_release(kept);
    return NULL;
}
