/* Reading a counter of kind crdt: the sum of its slots
 * (api/protocol/collections.md, "Counters that merge"). */
#ifndef QUORATE_COLLECTIONS_SUM_H
#define QUORATE_COLLECTIONS_SUM_H

#include "api/shared/rpc/deferred.h"
#include "proxy/service/jobs.h"

struct quo_sum_request {
    const struct quo_namespace *ns;     /* from the service's map; its kind is crdt */
    struct quo_slice name;              /* 1 to QUO_COLLECTION_NAME_MAX bytes; copied */
    struct quo_consistency consistency; /* as quo_scan_resolve returns it */
    /* If `owner` is not 0, there is no sum. Only operation `opid` is sought, whose key belongs to
     * that replica, at a cost that does not grow with the other deferred additions. */
    uint64_t owner;
    struct quo_opid opid;
};

/* This holds everything that a counter has stored about one operation. */
struct quo_sought {
    bool is_deferred; /* It has an addition or a void, with `digest`. */
    uint64_t digest;
    uint64_t deferred_hlc;       /* That record was written at this time. */
    uint32_t neighbours;         /* such records whose operation ids begin with the same byte */
    struct quo_ring_entry entry; /* from a slot or a note; `at` is none if neither has it */
    struct quo_slot slot;        /* the owner's, without its ring */
    struct quo_version noted;    /* as quo_slot_noted returns it for that slot */
    struct quo_version gate;     /* of the replicas that had no note */
};

struct quo_sum_answer {
    /* Like a GET's response, without a record. ABSENT if nothing was added, or all is deleted. */
    const struct quo_response *response;
    struct quo_slot_sum sum;
    uint64_t newest; /* the highest hlc among its records */
    const struct quo_sought *sought;
};
typedef void quo_sum_fn(void *context, const struct quo_sum_answer *answer);

/* Starts a job, under the same contract as quo_service_submit. */
enum quo_status quo_service_sum_counter(struct quo_service *service,
                                        const struct quo_sum_request *request, quo_sum_fn *answer,
                                        void *context, struct quo_job **ret_job);

/* Returns whether a sum, FOUND or ABSENT, differs from the one that the client knows. */
typedef bool quo_sum_news_fn(void *context, const struct quo_sum_answer *answer);

/* Like quo_service_sum_counter, but waits as quo_service_wait_for_key does: it answers when
 * `is_news` returns true, or after `wait_ms`. */
enum quo_status quo_service_long_poll_counter(struct quo_service *service,
                                              const struct quo_sum_request *request,
                                              uint32_t wait_ms, quo_sum_news_fn *is_news,
                                              quo_sum_fn *answer, void *context,
                                              quo_ticket *ret_ticket);

#endif
