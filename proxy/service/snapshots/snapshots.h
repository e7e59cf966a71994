/* Taking, listing and ending snapshots (api/protocol/snapshots.md). A read names one in its
 * struct quo_consistency.
 */
#ifndef QUORATE_SERVICE_SNAPSHOTS_H
#define QUORATE_SERVICE_SNAPSHOTS_H

#include "proxy/coordinator/roster.h"
#include "proxy/service/jobs.h"

struct quo_snapshot_request {
    enum quo_snapshot_step step; /* PAUSE, which takes one; LIST; END */
    struct quo_version id;       /* END */
    quo_quorums quorums;         /* PAUSE: of the namespaces that have to be readable in it */
    uint32_t timeout_ms;
};

struct quo_snapshot_item {
    struct quo_version id;
    uint32_t left_ms; /* until it ends, unless it is used */
};

struct quo_snapshot_answer {
    /* QUO_OK; QUO_UNAVAILABLE: too few nodes have answered, or not in time; QUO_UNSUPPORTED: too
     * many are of a release without snapshots; QUO_TOO_LARGE: they keep QUO_SNAPSHOTS_MAX;
     * QUO_BUSY; QUO_NO_MEMORY. */
    enum quo_status status;
    uint32_t count; /* of PAUSE 1; of LIST the oldest comes first */
    struct quo_snapshot_item items[4 * QUO_SNAPSHOTS_MAX];
};
typedef void quo_snapshot_fn(void *context, const struct quo_snapshot_answer *answer);

/* As quo_service_submit, of a job. */
enum quo_status quo_service_snapshot(struct quo_service *service,
                                     const struct quo_snapshot_request *request,
                                     quo_snapshot_fn *answer, void *context,
                                     struct quo_job **ret_job);

#endif
