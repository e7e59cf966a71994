/* Deleting a bounded piece of a timeline, a set, a counter of kind crdt, or the keys with a prefix
 * (api/protocol/collections.md, "Deleting many records"). */
#ifndef QUORATE_DELETION_DELETION_H
#define QUORATE_DELETION_DELETION_H

#include "proxy/service/jobs.h"

#define QUO_KEEP_MAX 10000u /* the highest `keep`; each call reads all the kept entries */

struct quo_deletion_request {
    const struct quo_namespace *ns;     /* from the service's map */
    enum quo_collection collection;     /* one that the namespace's kind has; NONE for keys */
    struct quo_slice name;              /* the name, or the keys' prefix; not empty; copied */
    bool is_one_key;                    /* delete only the key that equals `name` */
    struct quo_version before;          /* delete only timeline entries older than this, if set */
    uint32_t keep;                      /* or keep this many newest entries, up to QUO_KEEP_MAX */
    struct quo_consistency consistency; /* as for a write; a weak level is raised to quorum */
    uint64_t above;                     /* an hlc, as in struct quo_request */
};

struct quo_deletion_answer {
    /* Like the response to one blind write: WRITTEN if all deletes were. */
    const struct quo_response *response;
    uint32_t count; /* entries, elements, counters or keys that were there */
    bool more;      /* the same request may find more */
};
typedef void quo_deletion_fn(void *context, const struct quo_deletion_answer *answer);

/* Starts a job, under the same contract as quo_service_submit. */
enum quo_status quo_service_delete_records(struct quo_service *service,
                                           const struct quo_deletion_request *request,
                                           quo_deletion_fn *answer, void *context,
                                           struct quo_job **ret_job);

#endif
