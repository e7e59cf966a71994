/* Decides which members operators are told are slow. A node may be late only because it has a hot
 * key, and a sick one is not late while nobody uses it. So probes have the last word on nodes.
 *
 * Threads: any loop, unless a function says otherwise.
 */
#ifndef QUORATE_HTTP_HEALTH_SLOW_H
#define QUORATE_HTTP_HEALTH_SLOW_H

#include "proxy/http/health/health.h"
#include "proxy/service/nodes/probe.h"

/* Zero-initialise it. Members are listed by their index in the map, and times are monotonic. */
struct quo_slow_members {
    struct quo_slow_node {
        _Atomic uint64_t lags_since_us; /* All probing since then has found it lagging; or 0. */
        _Atomic bool stays_late;        /* Some loop says so. */
        _Atomic bool is_slow;
    } nodes[QUO_NODES_MAX];
    _Atomic bool proxies[QUO_PROXIES_MAX];
    /* The rest belongs to the first loop. */
    struct quo_job *probing;
    uint64_t next_probe_us;
};

/* Gathers what the loops have measured, and has the nodes probed while one is in doubt. The first
 * loop calls it every second. `slow` outlives the service. */
void quo_slow_members_watch(struct quo_slow_members *slow, struct quo_service *service,
                            const struct quo_http_sources *sources, const struct quo_map *map,
                            uint64_t now_us);

/* Returns what probes should presume of each node. */
struct quo_probe_verdicts quo_slow_members_presume(const struct quo_slow_members *slow);
/* Takes in what they have found. */
void quo_slow_members_record_probes(struct quo_slow_members *slow,
                                    const struct quo_probe_verdicts *found, uint64_t now_us);

/* Adds the first slow members to the facts of this proxy's report. */
void quo_slow_members_report(const struct quo_slow_members *slow, const struct quo_map *map,
                             uint64_t facts[QUO_FACTS]);
/* These return whether any proxy's report names the member as slow. */
bool quo_reports_name_slow_node(const struct quo_traffic_sum *sum, uint64_t replica);
bool quo_reports_name_slow_proxy(const struct quo_traffic_sum *sum, const char *name);

void quo_slow_members_render_metrics(const struct quo_slow_members *slow, const struct quo_map *map,
                                     struct quo_text *text);

#endif
