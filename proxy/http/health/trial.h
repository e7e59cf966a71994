/* A trial does what clients do, to see whether it works: a strong read, a sorted listing and a page
 * of changes in each namespace. It asks for a key that nobody has, and writes nothing.
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_HTTP_HEALTH_TRIAL_H
#define QUORATE_HTTP_HEALTH_TRIAL_H

#include "proxy/service/jobs.h"

/* Reports carry these numbers, so later releases only append. */
enum quo_trial_kind { QUO_TRIAL_READ, QUO_TRIAL_LISTING, QUO_TRIAL_CHANGES, QUO_TRIAL_KINDS };

struct quo_trial_result {
    /* For each kind, the id of a namespace in which it failed twice in a row, or 0. */
    uint32_t failed[QUO_TRIAL_KINDS];
};

/* `result` is borrowed until the callback returns. */
typedef void quo_trial_fn(void *context, const struct quo_trial_result *result);

/* Starts a job, under the same contract as quo_service_submit. It leaves out namespaces that are
 * known to lack a quorum, and what the nodes' releases or settings do not offer. If there are very
 * many namespaces, it tries those for which it has time, beginning with a random one. */
enum quo_status quo_trial_begin_read_probes(struct quo_service *service, uint32_t timeout_ms,
                                            quo_trial_fn *done, void *context,
                                            struct quo_job **ret_job);

#endif
