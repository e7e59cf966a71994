/* Deleting a bounded piece of a timeline, a set, a counter of kind crdt, or the keys with a prefix
 * (api/protocol/collections.md, "Deleting many records"). */
#ifndef QUORATE_LISTING_DELETION_H
#define QUORATE_LISTING_DELETION_H

#include "proxy/service/jobs.h"

#define QUO_KEEP_MAX 10000u /* entries that a timeline can be trimmed to: each call reads them */

struct quo_deletion_request {
    const struct quo_namespace *ns;     /* of the service's map */
    enum quo_collection collection;     /* of a kind that has it; NONE: keys */
    struct quo_slice name;              /* of keys their prefix; not empty; copied */
    bool is_one_key;                    /* of keys: only the one with that very name */
    struct quo_version before;          /* of a timeline: older entries only; none: any */
    uint32_t keep;                      /* or all but so many of the newest, to QUO_KEEP_MAX */
    struct quo_consistency consistency; /* of a write; a weak one is raised to quorum */
    uint64_t above;                     /* hlc: as of struct quo_request */
};

struct quo_deletion_answer {
    /* As of one blind write: WRITTEN if all were. A counter is REFUSED with QUO_BAD_KIND while an
     * older release is connected. */
    const struct quo_response *response;
    uint32_t count; /* entries, elements, counters or keys that were there */
    bool more;      /* the same request may find more */
};
typedef void quo_deletion_fn(void *context, const struct quo_deletion_answer *answer);

/* As quo_service_submit, of a job. */
enum quo_status quo_service_delete(struct quo_service *service,
                                   const struct quo_deletion_request *request,
                                   quo_deletion_fn *answer, void *context,
                                   struct quo_job **ret_job);

#endif
