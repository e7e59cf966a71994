#include "storage-node/first_map.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "api/shared/map/io/program_map.h"
#include "quorate/kept_map.h"
#include "quorate/program.h"

struct quo_map_snapshot *
quo_node_read_newest_cluster_map(const char *path, const char *data, uint64_t replica,
                                 const struct quo_node_arguments *arguments)
{
    char why[512];
    struct quo_map_snapshot *file = quo_program_read_map(path);
    struct quo_map_snapshot *kept =
        quo_kept_map_read_if_preferred(data, &file->map, why, sizeof why);

    if (kept == NULL || quo_map_node(&kept->map, replica) < 0) {
        quo_map_snapshot_release(kept);
        return file;
    }
    if (why[0] != '\0' && (arguments->common.check || arguments->new_replicas))
        quo_fail("%s: %s", path, why);
    if (arguments->new_replicas)
        quo_fail("%s: epoch %u is not above that of the newest map that this node has adopted, %u: "
                 "--new-replicas needs a newer one",
                 path, (unsigned)file->map.epoch, (unsigned)kept->map.epoch);
    quo_program_log_map_file_unused(path, &file->map, &kept->map, why);
    quo_map_snapshot_release(file);
    return kept;
}

static void format_removed_marker_path(const char *data, char out[QUO_CONFIG_TEXT_MAX + 16])
{
    snprintf(out, QUO_CONFIG_TEXT_MAX + 16, "%s/REMOVED", data);
}

bool quo_node_was_removed(const char *data)
{
    char path[QUO_CONFIG_TEXT_MAX + 16];

    format_removed_marker_path(data, path);
    return access(path, F_OK) == 0;
}

void quo_node_set_removed_marker(const char *data, bool is_removed)
{
    char path[QUO_CONFIG_TEXT_MAX + 16];

    format_removed_marker_path(data, path);
    if (!is_removed) {
        unlink(path);
        return;
    }
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0)
        close(fd);
}
