/* The space that each namespace takes, estimated from what the nodes report (USAGE). One loop asks
 * them periodically for the whole proxy.
 *
 * Threads: any.
 */
#ifndef QUORATE_HTTP_HEALTH_USAGE_H
#define QUORATE_HTTP_HEALTH_USAGE_H

#include "proxy/service/nodes/survey.h"
#include "quorate/metrics.h"

/* Zero-initialise. */
struct quo_usages {
    _Atomic uint64_t asked_us; /* Monotonic time. */
    _Atomic uint32_t partition_count;
    /* By index in the map, which a namespace keeps while the proxy runs. */
    _Atomic uint32_t ids[QUO_NAMESPACES_MAX];
    _Atomic uint64_t more[QUO_NAMESPACES_MAX]; /* The bytes plus one; 0 means unknown. */
};

/* Asks the nodes of the service's map if it is time to. Call it at least once a second. `usages`
 * outlives the service. */
void quo_usages_poll_if_due(struct quo_usages *usages, struct quo_service *service,
                            const struct quo_map *map, uint64_t now_us);

/* Returns the bytes of one copy of the data of `ns`, which is in `map`; 0 if they are unknown. */
uint64_t quo_usages_get_namespace_size(const struct quo_usages *usages, const struct quo_map *map,
                                       const struct quo_namespace *ns);

/* Writes the metrics for the space and the quota of each namespace. */
void quo_usages_render_metrics(const struct quo_usages *usages, const struct quo_map *map,
                               struct quo_text *text);

#endif
