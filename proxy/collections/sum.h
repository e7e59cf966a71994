/* Reading a counter of kind crdt: the sum of its slots
 * (api/protocol/collections.md, "Counters that merge"). */
#ifndef QUORATE_COLLECTIONS_SUM_H
#define QUORATE_COLLECTIONS_SUM_H

#include "proxy/service/jobs.h"
#include "quorate/slot.h"

struct quo_sum_request {
    const struct quo_namespace *ns;     /* of kind crdt, of the service's map */
    struct quo_slice name;              /* 1 to QUO_COLLECTION_NAME_MAX bytes; copied */
    struct quo_consistency consistency; /* of quo_scan_resolve */
};

struct quo_sum_answer {
    /* As of a GET, but without a record: ABSENT if nobody has added anything, or all is deleted. */
    const struct quo_response *response;
    struct quo_slot_sum sum;
    uint64_t newest; /* hlc of the slots */
};
typedef void quo_sum_fn(void *context, const struct quo_sum_answer *answer);

/* As quo_service_submit, of a job. */
enum quo_status quo_service_sum(struct quo_service *service, const struct quo_sum_request *request,
                                quo_sum_fn *answer, void *context, struct quo_job **ret_job);

/* Whether a sum, FOUND or ABSENT, is another one than the requester knows. */
typedef bool quo_sum_news_fn(void *context, const struct quo_sum_answer *answer);

/* Likewise, but answers as quo_service_wait does: when that is news, or when the time is over. */
enum quo_status quo_service_sum_wait(struct quo_service *service,
                                     const struct quo_sum_request *request, uint32_t wait_ms,
                                     quo_sum_news_fn *is_news, quo_sum_fn *answer, void *context,
                                     quo_ticket *ret_ticket);

#endif
