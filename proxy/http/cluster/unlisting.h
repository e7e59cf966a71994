/* Keeps a proxy that a plan takes out of the map from outlasting a revocation. It accepts tokens as
 * long as it believes that the map lists it, and a revocation waits only for the proxies that the
 * map does list (api/protocol/access.md). So it has to be heard before and after the change.
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_HTTP_CLUSTER_UNLISTING_H
#define QUORATE_HTTP_CLUSTER_UNLISTING_H

#include "proxy/cluster/rules/plan.h"
#include "proxy/http/server/exchange.h"
#include "quorate/loop.h"

/* `unheard` is NULL if all is well. Otherwise it is the name of a proxy, and points into the plan.
 */
typedef void quo_unlisting_fn(void *context, const char *unheard);

/* Zero-initialise it. It owns nothing once it has called back. */
struct quo_unlisting {
    struct quo_http *http;
    const struct quo_plan_spec *spec;
    quo_unlisting_fn *done;
    void *context;
    bool is_needed; /* The plan removes a proxy that may accept tokens and may still run. */
    uint32_t epoch; /* The map that the proxies have to confirm; 0 before the change. */
    struct quo_traffic_sum *first; /* These were the reports when the check began. */
    struct quo_timed timer;
    uint64_t next_us, end_us;
};

/* Finds out whether the proxies that `spec` removes are in touch with the nodes, unless that does
 * not matter. Calls `done` once, perhaps at once. `spec` must outlive the unlisting. */
void quo_unlisting_check(struct quo_unlisting *unlisting, struct quo_http *http,
                         const struct quo_plan_spec *spec, quo_unlisting_fn *done, void *context);

/* Waits until those proxies use the map of this epoch, and calls `done` in the same way. Requires
 * that the check has ended. */
void quo_unlisting_await_map(struct quo_unlisting *unlisting, uint32_t epoch,
                             quo_unlisting_fn *done);

#endif
