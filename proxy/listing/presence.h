/* Checks whether a timeline, set or counter exists, that is, whether a read would show anything. */
#ifndef QUORATE_LISTING_PRESENCE_H
#define QUORATE_LISTING_PRESENCE_H

#include "proxy/service/jobs.h"

struct quo_presence_request {
    const struct quo_namespace *ns;
    enum quo_collection collection;     /* NONE: a key, whose value is a counter */
    struct quo_slice name;              /* copied */
    struct quo_consistency consistency; /* as quo_scan_resolve returns it */
};

struct quo_presence {
    enum quo_verdict verdict; /* FOUND, ABSENT; or UNAVAILABLE, TIMEOUT or REFUSED */
    enum quo_status refusal;
    struct quo_receipt receipt;
};
typedef void quo_presence_fn(void *context, const struct quo_presence *answer);

/* Starts a job, under the same contract as quo_service_submit. */
enum quo_status quo_service_check_collection_exists(struct quo_service *service,
                                                    const struct quo_presence_request *request,
                                                    quo_presence_fn *answer, void *context,
                                                    struct quo_job **ret_job);

#endif
