/* Trims a ledger, or deletes it whole, in bounded pieces (api/protocol/ledgers.md). */
#ifndef QUORATE_LEDGERS_REMOVAL_H
#define QUORATE_LEDGERS_REMOVAL_H

#include "proxy/service/jobs.h"

struct quo_ledger_removal {
    const struct quo_namespace *ns;
    struct quo_slice key; /* This is the key of the head. It is copied. */
    bool is_whole;
    uint64_t before_us; /* Otherwise the entries before this time are trimmed. */
    bool needs_all;     /* Every replica has to confirm every step. */
    uint32_t timeout_ms;
};

/* The response is like that to one blind write, and WRITTEN if all steps were. `count` is the
 * number of keys that were deleted. With `more`, the request has to be repeated. */
typedef void quo_ledger_removed_fn(void *context, const struct quo_response *response,
                                   uint32_t count, bool more);

/* Starts a job, under the same contract as quo_service_submit. */
enum quo_status quo_service_remove_from_ledger(struct quo_service *service,
                                               const struct quo_ledger_removal *request,
                                               quo_ledger_removed_fn *answer, void *context,
                                               struct quo_job **ret_job);

#endif
