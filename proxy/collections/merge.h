/* A merged page: the newest entries of several timelines (api/protocol/scans.md, "Merged pages").
 */
#ifndef QUORATE_COLLECTIONS_MERGE_H
#define QUORATE_COLLECTIONS_MERGE_H

#include "proxy/collections/timeline.h"

/* A place in the order of a merge: newest first, and by name where versions are equal. */
struct quo_merge_place {
    struct quo_slice name; /* Empty if there is no such place. */
    struct quo_entry_id id;
};

struct quo_merge_request {
    const struct quo_namespace *ns;
    /* 1 to QUO_NAMES_MAX names of 1 to QUO_COLLECTION_NAME_MAX bytes, which are copied.
     * Repeated ones are ignored. */
    const struct quo_slice *names;
    uint32_t name_count;
    struct quo_merge_place cursor;    /* The page begins after this place. */
    struct quo_version before, after; /* These and the rest are as in struct quo_page_request. */
    uint32_t limit;
    struct quo_consistency consistency;
};

struct quo_merged_entry {
    struct quo_slice name;
    struct quo_page_entry entry;
};

/* Everything in it is borrowed until the callback returns. */
struct quo_merge_answer {
    enum quo_verdict verdict; /* As in struct quo_page_answer. */
    enum quo_status refusal;
    struct quo_slice failed;    /* Unless it is FOUND, the timeline that could not be read. */
    struct quo_receipt receipt; /* It holds for all timelines, or is that of the failed one. */
    uint64_t elapsed_us;
    /* Fewer than `limit` may come although there are more. */
    const struct quo_merged_entry *const *entries;
    uint32_t count;
    struct quo_merge_place cursor; /* More entries may follow this place. */
    struct quo_version sealed;     /* The lowest of all timelines. */
};
typedef void quo_merge_fn(void *context, const struct quo_merge_answer *answer);

/* Works like quo_service_page. */
enum quo_status quo_service_merge_timelines(struct quo_service *service,
                                            const struct quo_merge_request *request,
                                            quo_merge_fn *answer, void *context,
                                            struct quo_job **ret_job);

#endif
