/* Taking, listing and ending snapshots (api/protocol/snapshots.md). A read names one in its
 * struct quo_consistency.
 */
#ifndef QUORATE_SERVICE_SNAPSHOTS_H
#define QUORATE_SERVICE_SNAPSHOTS_H

#include "proxy/coordinator/read_set.h"
#include "proxy/service/jobs.h"

struct quo_snapshot_request {
    enum quo_snapshot_step step; /* PAUSE takes a snapshot; or LIST, or END. */
    struct quo_version id;       /* For END. */
    quo_quorums quorums; /* For PAUSE, the quorums of the namespaces that must be readable. */
    uint32_t timeout_ms;
    uint16_t owner; /* For PAUSE, a hash of the sender's identity; 0 if there is none. */
};

struct quo_snapshot_item {
    struct quo_version id;
    uint32_t left_ms; /* The time until it ends, unless it is used. */
};

struct quo_snapshot_answer {
    /* QUO_OK; QUO_UNAVAILABLE if too few nodes answered in time; QUO_TOO_LARGE if they already
     * have too many; QUO_BUSY; or QUO_NO_MEMORY. */
    enum quo_status status;
    uint32_t count; /* 1 for PAUSE. For LIST, the oldest item comes first. */
    struct quo_snapshot_item items[4 * QUO_SNAPSHOTS_MAX];
};
typedef void quo_snapshot_fn(void *context, const struct quo_snapshot_answer *answer);

/* Works like quo_service_submit, but starts a job. */
enum quo_status quo_service_submit_snapshot_request(struct quo_service *service,
                                                    const struct quo_snapshot_request *request,
                                                    quo_snapshot_fn *answer, void *context,
                                                    struct quo_job **ret_job);

#endif
