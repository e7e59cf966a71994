#include "proxy/program/newest_map.h"

#include <stdio.h>

#include "api/shared/map/io/program_map.h"
#include "proxy/program/settings.h"
#include "proxy/program/workers.h"
#include "quorate/kept_map.h"
#include "quorate/log.h"
#include "quorate/program.h"

static const struct quo_proxy_settings *const settings = &quo_proxy_settings;
static uint32_t kept_epoch; /* Set even if writing failed, so that the failure is logged once. */

struct quo_map_snapshot *quo_proxy_read_map(const struct quo_program *program)
{
    struct quo_map_snapshot *file = quo_program_read_map(settings->map), *kept = NULL;
    char why[512] = "";

    if (settings->state[0] != '\0')
        kept = quo_kept_map_read_if_preferred(settings->state, &file->map, why, sizeof why);
    if (kept == NULL)
        return file;
    if (program->check && why[0] != '\0')
        quo_fail("%s: %s", settings->map, why);
    quo_program_log_map_file_unused(settings->map, &file->map, &kept->map, why);
    quo_map_snapshot_release(file);
    kept_epoch = kept->map.epoch;
    return kept;
}

const char *quo_proxy_check_own_name_in_map(void *context, const struct quo_map *map, char *out,
                                            size_t size)
{
    (void)context;
    if (settings->name[0] == '\0')
        return NULL;
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        if (strcmp(map->proxies[i].name, settings->name) == 0)
            return NULL;
    }
    snprintf(out, size,
             "the cluster map has no proxy named \"%s\"; add it to proxies, or change the setting "
             "name",
             settings->name);
    return out;
}

void quo_proxy_save_map(void)
{
    struct quo_map_snapshot *newest;
    char why[512], quoted[512];

    if (settings->state[0] == '\0' || (newest = quo_workers_acquire_map_in_force()) == NULL)
        return;
    if (newest->map.epoch != kept_epoch) {
        kept_epoch = newest->map.epoch;
        if (quo_kept_map_write(settings->state, newest->text, why, sizeof why) != QUO_OK)
            quo_log(QUO_LOG_WARN, "map.not_kept",
                    "why=%s do=\"free disk space, and check the permissions\"",
                    quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
    }
    quo_map_snapshot_release(newest);
}
