/* Pages of what has changed since a position (api/protocol/changes.md). page.c asks the nodes for
 * their lines, reads.c reads the records that these name, ahead.c skips lines that cannot be passed
 * yet, and wait.c waits for the next change. */
#ifndef QUORATE_CHANGES_CHANGES_H
#define QUORATE_CHANGES_CHANGES_H

#include "proxy/change_feed/position.h"
#include "proxy/collections/rules/timeline.h"
#include "proxy/service/jobs.h"

struct quo_changes_request {
    const struct quo_namespace *ns; /* from the service's map */
    struct quo_slice prefix;        /* copied */
    enum quo_changes_mode mode;
    const struct quo_position *since; /* Copied; ignored in the modes that begin now. */
    struct quo_version snapshot;      /* If set, the page is of its tail, and nothing is read. */
    uint32_t limit;                   /* 1 to QUO_SCAN_COUNT_MAX */
    uint32_t timeout_ms;
    bool wants_values;
    bool is_paced; /* It may start a little later if `since` has only just been complete. */
};

/* A key that has changed, or a part of a collection that may have. */
struct quo_changed {
    enum quo_collection collection;
    struct quo_slice name;     /* The key, or the name of the collection. */
    struct quo_slice element;  /* For a set. */
    struct quo_entry_id entry; /* For a timeline. */
    /* A read sets the following members. A snapshot's tail is not read, so it leaves them zero. */
    bool is_deleted;
    struct quo_version version, changed;
    uint32_t value_len;
    uint64_t expires_ms;
    struct quo_slice record; /* Empty unless values are wanted, and this one is short enough. */
};

struct quo_changes_answer {
    /* FOUND; or else UNAVAILABLE, TIMEOUT or REFUSED, and nothing below `node` is set. Besides the
     * usual refusals there are QUO_TOO_OLD, QUO_CHANGES_OFF, and QUO_UNAVAILABLE if all nodes
     * are needed: `node` says which one is the cause. A
     * tail gets QUO_NOT_REPLICA if the snapshot has no witness of that node's fill. A
     * TIMEOUT with QUO_NACK means that the cursors could not pass an unfinished write. */
    enum quo_verdict verdict;
    enum quo_status refusal;
    struct quo_receipt receipt;
    uint64_t elapsed_us;
    uint32_t node;
    /* These are borrowed until the callback returns. */
    const struct quo_changed *items;
    uint32_t count;
    const struct quo_position *position;
    bool is_complete;
    uint32_t lacking; /* The partitions whose changes are left out, because they have no quorum. */
};
typedef void quo_changes_fn(void *context, const struct quo_changes_answer *answer);

/* Starts a job, under the same contract as quo_service_submit. */
enum quo_status quo_service_list_changes(struct quo_service *service,
                                         const struct quo_changes_request *request,
                                         quo_changes_fn *answer, void *context,
                                         struct quo_job **ret_job);

/* Like quo_service_list_changes, but waits up to `wait_ms` as quo_service_wait_for_key does: for a
 * page that has items or is not complete or, in the modes that settle, for one that is complete. */
enum quo_status quo_service_wait_for_changes(struct quo_service *service,
                                             const struct quo_changes_request *request,
                                             uint32_t wait_ms, quo_changes_fn *answer,
                                             void *context, quo_ticket *ret_ticket);

#endif
