/* Cleans up the claim of a keyed append, and the entries of its failed attempts, once they
 * are no longer needed (api/protocol/collections.md, "Closing a claim"). */
#ifndef QUORATE_COLLECTIONS_CLAIM_H
#define QUORATE_COLLECTIONS_CLAIM_H

#include "proxy/collections/rules/timeline.h"
#include "proxy/service/jobs.h"

struct quo_claim {
    struct quo_version version; /* Its record's version; none if there is no claim. */
    struct quo_version entry;   /* the version in the id that the append was answered with */
    uint64_t digest;
    bool is_closed; /* the entry was deleted, and the claim expires */
};

/* Reads the answer to a GET of a claim, which is FOUND or ABSENT. Returns false if the record's
 * value is no digest; everything else in *ret is set even then. */
bool quo_claim_from_response(const struct quo_response *response, struct quo_claim *ret);

/* Returns the version of the entry that readers may show, or none if they must show no entry. */
static inline struct quo_version quo_claim_visible_entry_version(const struct quo_claim *claim)
{
    return claim->is_closed ? QUO_VERSION_NONE : claim->entry;
}

/* The state of closing a claim, within a job that deletes a claimed entry. The job owns this struct
 * and everything that it points to. */
struct quo_claim_closing {
    struct quo_job *job;
    const struct quo_namespace *ns;
    struct quo_slice name;
    const struct quo_consistency *want; /* the consistency of the writes */
    struct quo_opid opid;
    struct quo_claim claim; /* as it was read; it exists */
    /* If set, the new id comes from the clock, so the claim also overrules attempts newer than its
     * entry. That leaves a tombstone at the newest end of the timeline, where many would slow
     * readers. */
    bool is_by_clock;
    quo_answer_fn *answer;
    void *context;
    uint8_t
        earlier_trips; /* The round trips before the write that `answer` is told of; starts at 0. */
};

/* Returns whether the retention of a claim with this version is over by every proxy's clock. */
static inline bool quo_claim_is_past_retention(const struct quo_namespace *ns,
                                               struct quo_version version, uint64_t now_ms)
{
    return quo_ring_complete_keyed(version, now_ms, ns->retention_s);
}

/* Makes the claim go away, but not before the namespace's retention has passed. Calls `answer`
 * once, perhaps before it returns, as for one blind write. */
void quo_claim_close(struct quo_claim_closing *closing);

/* Deletes an entry that a failed attempt has left behind, in the background, if all replicas
 * confirm that no claim names it. `sealed` is that of the scan that found it, and not below the
 * entry's version. Does nothing while the loop has no room for repairs. */
void quo_delete_leftover_entry(struct quo_service *service, const struct quo_namespace *ns,
                               struct quo_slice name, const struct quo_entry_id *id,
                               struct quo_version sealed);

#endif
