/* Some troubles show only over time: a map that does not arrive, a plan that stands still, a proxy
 * that has gone silent, an answer that was wrong a while ago. The monitor remembers what that
 * takes.
 *
 * Threads: the first loop writes, and any may read.
 */
#ifndef QUORATE_HTTP_HEALTH_MONITOR_H
#define QUORATE_HTTP_HEALTH_MONITOR_H

#include "proxy/http/health/slow.h"
#include "quorate/map_sharing.h"

/* A link may be down, and a map may be on its way, for this long before it is a trouble. */
#define QUO_MONITOR_SETTLE_S 5u

/* Zero-initialise it. All times are monotonic. */
struct quo_monitor {
    _Atomic uint32_t node_epochs[QUO_NODES_MAX]; /* Each node's map; 0 if it is unknown. */
    _Atomic uint32_t due_epoch;                  /* This map has had time to reach every process. */
    _Atomic uint64_t differing;                  /* A node with another map of our epoch, or 0. */
    uint32_t next_epoch;                         /* It becomes the due one at `next_us`. */
    uint64_t next_us;
    _Atomic uint64_t progress_us; /* When the map last changed, or nodes last copied something. */
    uint64_t progress;
    /* When each proxy of the map was last reached, or 0. */
    _Atomic uint64_t proxy_seen_us[QUO_PROXIES_MAX];
    _Atomic bool has_reported[QUO_PROXIES_MAX]; /* Since it was last out of reach. */
    _Atomic uint64_t violations, violated_us;
    /* The namespaces in which the proxy's last trial on its own has failed. */
    _Atomic uint32_t failed[QUO_TRIAL_KINDS];
    bool is_trying;
    uint64_t tried_us, failures; /* When it last considered a trial, and the failures until then. */
    struct quo_slow_members slow;
};

/* Notes the nodes' maps and the progress of a plan. Call it at least once a second. */
void quo_monitor_track_epochs_and_plan(struct quo_monitor *monitor,
                                       const struct quo_map_sharing *sharing,
                                       const struct quo_node_gauges *gauges, uint64_t now_us);

/* Notes which of the map's proxies are reached. Any loop may call it. `proxies` may be NULL. */
void quo_monitor_mark_reached_proxies(struct quo_monitor *monitor, const struct quo_peers *proxies,
                                      const struct quo_map *map, uint64_t now_us);

/* Notes which of them have left a report with the nodes. Earlier releases do not always. */
void quo_monitor_mark_reporting_proxies(struct quo_monitor *monitor,
                                        const struct quo_traffic_sum *sum,
                                        const struct quo_map *map);

/* Runs a trial every few seconds while clients' requests fail although all nodes are up, and until
 * one succeeds. The result goes into the proxy's report, since a trial at another proxy would not
 * show what only this one suffers from. `monitor` outlives the service. */
void quo_monitor_run_trial_reads_if_failing(struct quo_monitor *monitor,
                                            struct quo_service *service,
                                            const struct quo_http_sources *sources,
                                            const struct quo_map *map, uint64_t now_us);

/* Fills in the proxy's facts about itself. Any loop may call it. `began_us` is the proxy's start.
 */
void quo_monitor_get_own_health_facts(struct quo_monitor *monitor,
                                      const struct quo_http_sources *sources,
                                      const struct quo_sights *sights, const struct quo_map *map,
                                      uint64_t began_us, uint64_t now_us,
                                      struct quo_proxy_facts *ret);

#endif
