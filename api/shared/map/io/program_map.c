#include "api/shared/map/io/program_map.h"

#include <stdatomic.h>
#include <stdio.h>

#include "api/shared/map/names.h"
#include "quorate/log.h"
#include "quorate/program.h"

#define WHY_MAX 2048u

/* Returns the first line, from 1, that has the host in quotes; 0 if it is spelled differently. */
static unsigned find_line_of_host(struct quo_slice text, const char *host)
{
    char quoted[QUO_HOST_MAX + 3];
    const size_t len = (size_t)snprintf(quoted, sizeof quoted, "\"%s\"", host);
    unsigned line = 1;

    for (size_t i = 0; i + len <= text.len; i++) {
        if (memcmp(text.data + i, quoted, len) == 0)
            return line;
        line += text.data[i] == '\n';
    }
    return 0;
}

enum quo_status quo_program_check_map_hosts(const struct quo_map_snapshot *snapshot,
                                            const char *path, char *why, size_t why_size)
{
    const struct quo_map *map = &snapshot->map;

    for (uint32_t i = 0; i < map->node_count + map->proxy_count; i++) {
        const bool is_node = i < map->node_count;
        const uint32_t at = is_node ? i : i - map->node_count;
        const char *host = is_node ? map->nodes[at].host : map->proxies[at].host;
        const char *fault = quo_host_fault(host);

        if (fault == NULL)
            continue;
        snprintf(why, why_size, "%s: line %u: %s[%u]: %s", path,
                 find_line_of_host(snapshot->text, host), is_node ? "nodes" : "proxies",
                 (unsigned)at, fault);
        return QUO_INVALID;
    }
    return QUO_OK;
}

struct quo_map_snapshot *quo_program_read_map(const char *path)
{
    struct quo_map_snapshot *snapshot;
    char why[WHY_MAX];
    if (quo_map_snapshot_read_file(path, &snapshot, why, sizeof why) != QUO_OK ||
        quo_program_check_map_hosts(snapshot, path, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    return snapshot;
}

void quo_program_log_map_refused(const char *from, const char *why)
{
    char quoted_from[QUO_CONFIG_TEXT_MAX], quoted_why[WHY_MAX];
    quo_log(QUO_LOG_ERROR, "map.not_taken", "from=%s why=%s stays=\"the map in force\"",
            quo_log_quote(quo_slice_of(from), quoted_from, sizeof quoted_from),
            quo_log_quote(quo_slice_of(why), quoted_why, sizeof quoted_why));
}

static atomic_bool ignores_map_file;

bool quo_program_ignores_map_file(void)
{
    return ignores_map_file;
}

void quo_program_note_map_file_mended(void)
{
    ignores_map_file = false;
}

void quo_program_log_map_file_unused(const char *path, const struct quo_map *file,
                                     const struct quo_map *own, const char *why)
{
    ignores_map_file = why[0] != '\0';
    if (why[0] != '\0')
        quo_program_log_map_refused(path, why);
    else
        quo_log(QUO_LOG_INFO, "map.outdated",
                "epoch=%u newest=%u why=\"the map file is older than the newest map that this "
                "process has adopted, which stays in force\"",
                (unsigned)file->epoch, (unsigned)own->epoch);
}

bool quo_program_are_maps_equal(const struct quo_map *a, const struct quo_map *b)
{
    return memcmp(a, b, offsetof(struct quo_map, entries)) == 0;
}

bool quo_program_may_adopt_map(const struct quo_map *own, const struct quo_map_snapshot *current,
                               const struct quo_map_offer *offer)
{
    const struct quo_map *newer = &offer->map->map;
    char why[WHY_MAX / 2], advice[WHY_MAX];
    if (quo_program_are_maps_equal(&current->map, newer))
        return false;
    if (quo_map_check_successor(own, newer, offer->in_force, why, sizeof why) != QUO_OK) {
        if (offer->in_force)
            snprintf(advice, sizeof advice,
                     "most nodes have this map, and this proxy cannot change to it while it runs; "
                     "restart the proxy with the newest map file (%s)",
                     why);
        quo_program_log_map_refused(offer->from, offer->in_force ? advice : why);
        return false;
    }
    /* A proxy follows most nodes despite any objection, or it could serve no requests. */
    if (offer->objection != NULL && !offer->in_force) {
        quo_program_log_map_refused(offer->from, offer->objection);
        return false;
    }
    return true;
}

void quo_program_log_map_adopted(const struct quo_map_offer *offer, uint32_t epoch, uint32_t plan)
{
    const struct quo_map *taken = &offer->map->map;
    char quoted[QUO_CONFIG_TEXT_MAX];
    /* A plan has many steps, so they are logged only at level debug. */
    const bool is_step = plan != 0 && taken->plan.id == plan;
    quo_log(is_step ? QUO_LOG_DEBUG : QUO_LOG_INFO, "map.taken", "from=%s epoch=%u before=%u",
            quo_log_quote(quo_slice_of(offer->from), quoted, sizeof quoted), (unsigned)taken->epoch,
            (unsigned)epoch);
}
