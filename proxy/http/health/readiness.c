/* Writes the answer that says whether the proxy is ready, and why not. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proxy/http/health/health.h"
#include "quorate/own_namespace.h"

/* At most this many namespaces are named; the others are only counted. */
#define NAMED_MAX 2u

static const char *format_namespace_names(const char *const names[NAMED_MAX], uint32_t count,
                                          char *out)
{
    if (count == 1)
        snprintf(out, QUO_SHORTAGE_TEXT_MAX, " for namespace %s", names[0]);
    else if (count == 2)
        snprintf(out, QUO_SHORTAGE_TEXT_MAX, " for namespaces %s and %s", names[0], names[1]);
    else
        snprintf(out, QUO_SHORTAGE_TEXT_MAX, " for namespaces %s, %s and %u other%s", names[0],
                 names[1], (unsigned)(count - 2), count == 3 ? "" : "s");
    return out;
}

const char *quo_format_namespaces_without_quorum(const struct quo_map *map,
                                                 const struct quo_shortage *shortage,
                                                 bool shows_names, char out[QUO_SHORTAGE_TEXT_MAX])
{
    const char *names[NAMED_MAX] = {0};
    uint32_t lacking = 0, all = 0;

    out[0] = '\0';
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        if (quo_namespace_is_hidden(ns))
            continue;
        all++;
        if (quo_shortage_partitions_without_quorum(shortage, ns) == 0)
            continue;
        if (lacking < NAMED_MAX)
            names[lacking] = ns->name;
        lacking++;
    }
    if (lacking == 0 || lacking == all)
        return out;
    if (shows_names)
        return format_namespace_names(names, lacking, out);
    snprintf(out, QUO_SHORTAGE_TEXT_MAX, " for %u of %u namespaces", (unsigned)lacking,
             (unsigned)all);
    return out;
}

/* Returns whether some loop reaches no node at all, so that its connections get only 503. */
static bool is_cut_off_from_nodes(const struct quo_http_sources *sources, const struct quo_map *map)
{
    for (uint32_t i = 0; i < sources->loops; i++) {
        uint32_t reached = 0;

        for (uint32_t node = 0; node < map->node_count; node++)
            reached += quo_counted(&sources->at[i].service->node_up[node]) > 0;
        if (reached == 0)
            return true;
    }
    return false;
}

uint32_t quo_http_count_skewed_clocks(const struct quo_http_sources *sources,
                                      const struct quo_map *map, struct quo_env *env,
                                      const char **ret_node, int64_t *ret_ahead_ms)
{
    const uint64_t wall_ms = quo_wall_ms(env), mono_us = quo_mono_us(env);
    uint32_t apart = 0;
    int64_t most = 0;

    for (uint32_t i = 0; i < map->node_count; i++) {
        int64_t ahead_ms;

        if (map->nodes[i].port == 0 ||
            !quo_node_clocks_get_offset(sources->clocks, i, wall_ms, mono_us, &ahead_ms) ||
            llabs(ahead_ms) <= QUO_SKEW_MAX_MS)
            continue;
        apart++;
        if (llabs(ahead_ms) <= llabs(most))
            continue;
        most = ahead_ms;
        *ret_node = map->nodes[i].name;
        *ret_ahead_ms = ahead_ms;
    }
    return apart;
}

static void add_clock_skew_warning(const struct quo_http_sources *sources,
                                   const struct quo_map *map, struct quo_env *env,
                                   struct quo_text *text)
{
    const char *node = "";
    int64_t ahead_ms = 0;
    uint32_t count = 0;

    for (uint32_t i = 0; i < map->node_count; i++)
        count += map->nodes[i].port != 0;
    const uint32_t apart = quo_http_count_skewed_clocks(sources, map, env, &node, &ahead_ms);

    if (apart > 0)
        quo_text_add(text,
                     "but the clocks of %" PRIu32 " of %" PRIu32
                     " nodes differ from this proxy's: that of %s is %" PRIu64
                     " s %s; set those that are wrong\n",
                     apart, count, node, (uint64_t)llabs(ahead_ms) / 1000,
                     ahead_ms > 0 ? "ahead" : "behind");
}

bool quo_http_render_readiness(const struct quo_http_sources *sources, const struct quo_map *map,
                               bool needs_quorum, bool shows_names, struct quo_env *env,
                               struct quo_text *text)
{
    const unsigned partitions = map->partition_count;
    const uint64_t refused = quo_http_count_map_refused_partitions(sources);
    struct quo_shortage shortage;
    char whose[QUO_SHORTAGE_TEXT_MAX];
    bool ready = false;

    quo_http_get_quorum_shortage(sources, &shortage);
    quo_format_namespaces_without_quorum(map, &shortage, shows_names, whose);

    if (refused > 0)
        quo_text_add(text,
                     "not ready: nodes refuse this proxy's cluster map in %" PRIu64
                     " of %u partitions; give it the nodes' map and restart it\n",
                     refused, partitions);
    else if (is_cut_off_from_nodes(sources, map))
        quo_text_add(text, "not ready: no storage node can be reached\n");
    else if (needs_quorum && shortage.partitions > 0)
        quo_text_add(text, "not ready: %u of %u partitions lack a quorum%s\n", shortage.partitions,
                     partitions, whose);
    else
        ready = true;
    if (ready)
        quo_text_add(text, "ready\n");
    if (ready && shortage.partitions > 0)
        quo_text_add(text,
                     "but %u of %u partitions lack a quorum%s: only requests at levels that need "
                     "none are served %s\n",
                     shortage.partitions, partitions, whose,
                     whose[0] == '\0' ? "there" : "for these keys");
    add_clock_skew_warning(sources, map, env, text);
    return ready;
}
