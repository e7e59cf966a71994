/* One page of a scan: as many replicas as the level needs show what they hold of a run of keys, and
 * their pages are merged, the newest version of each key (api/protocol/scans.md).
 *
 * Of a reply that stops before the end nothing is known past its last key. So the merge ends at the
 * smallest of those, whatever other replies show beyond.
 *
 * A page of many keys is no single moment, and a scan writes nothing back before it is shown.
 * Levels are eventual, session, quorum and all; only a listing of keys can also be strong.
 *
 * Pure.
 */
#ifndef QUORATE_COORDINATOR_SCAN_H
#define QUORATE_COORDINATOR_SCAN_H

#include "proxy/coordinator/consistency.h"
#include "proxy/coordinator/plan.h"
#include "quorate/collection.h"
#include "quorate/scan.h"

/* As quo_consistency_resolve, for a scan: r is 1, rs or n, or what the numbers say; w and dw are 0,
 * `strong` is false. Without a wish the namespace's read level counts, where session and strong
 * become quorum. What it may fall back to is level eventual. */
enum quo_status quo_scan_resolve(const struct quo_namespace *ns, const struct quo_ask *ask,
                                 struct quo_consistency *ret, char *why, size_t why_size);

/* The same for a listing of keys, which can be strong, and may have to prove its keys
 * (api/protocol/statements.md, "Listings that prove their keys"). */
enum quo_status quo_scan_resolve_listing(const struct quo_namespace *ns, const struct quo_ask *ask,
                                         struct quo_consistency *ret, char *why, size_t why_size);

/* Returns whether the nodes must include deletes, because the page has to prove absences too. */
bool quo_scan_proves_deletes(const struct quo_consistency *want);
/* [R3] Returns whether a page that proves its keys may go by the newest item of a key, which the
 * `holders` show. `is_disputed` says that another replica shows an older item. */
bool quo_scan_is_proven(const struct quo_plan *plan, const struct quo_consistency *want,
                        const struct quo_scan_item *item, quo_members holders, bool is_disputed);

/* [S10] Returns whether a listing reads a key separately if its newest record may hide a write. */
bool quo_scan_seeks_hidden(const struct quo_namespace *ns, const struct quo_consistency *want);
/* Returns whether another replica's item of the same key is a sign of that. Kind mixed has no
 * intents, so nodes use their flag to mark a hidden write. */
bool quo_scan_may_hide(const struct quo_scan_item *newest, const struct quo_scan_item *other);

/* Whom to ask */

/* Returns how many replies a page of this collection needs. If a session can do with fewer than
 * want->r because its home or its holders are among them, the plan is narrowed to those replicas.
 */
uint8_t quo_scan_narrow_for_session(struct quo_plan *plan, const struct quo_consistency *want,
                                    enum quo_collection collection);

struct quo_scan {
    struct quo_plan plan;
    uint8_t need; /* replies of each set */
    struct quo_tally replies;
    quo_members asked;
    uint64_t patience_at; /* then everybody is asked: somebody is stuck. UINT64_MAX: all were */
    uint8_t extra;        /* asked because of that */
};

/* Starts a page. Returns the members to be asked now, as does each function below. `patience_us`:
 * how long a reply may take before others are asked too. */
quo_members quo_scan_begin(struct quo_scan *scan, const struct quo_plan *plan, uint8_t need,
                           uint64_t now_us, uint64_t patience_us);
/* A page of this member is there. Returns whether it counts: false if it was not asked or had its
 * say. */
bool quo_scan_answered(struct quo_scan *scan, uint8_t member);
/* The member refuses; or, with QUO_UNAVAILABLE, will not answer. */
quo_members quo_scan_failed(struct quo_scan *scan, uint8_t member, enum quo_status why);
quo_members quo_scan_timer(struct quo_scan *scan, uint64_t now_us);
/* Asks all others that are up, although their replies are not needed. */
quo_members quo_scan_ask_rest(struct quo_scan *scan);
/* One reply is enough from now on. Returns whom to ask, if there is none yet. */
quo_members quo_scan_lower(struct quo_scan *scan);

/* Merging */

/* A reply. */
struct quo_scan_page {
    struct quo_slice items; /* passed quo_scan_items_check */
    bool more;              /* keys follow that it does not show */
    size_t at;              /* of the next item */
    bool has_item;
    struct quo_scan_item item;
};

struct quo_scan_merge {
    uint8_t count;
    struct quo_scan_page pages[QUO_MEMBERS_MAX];
    bool more;             /* it ends before the last key there is... */
    struct quo_slice upto; /* ...with this one; borrowed from a page */
    quo_members behind;    /* pages that show less than the item returned last */
    quo_members lacking;   /* of them, those that do not show its key at all */
    bool hides;            /* That item may hide an eventual write. */
};

/* Borrows the items. Requires 1 <= count <= QUO_MEMBERS_MAX. */
void quo_scan_merge_begin(struct quo_scan_merge *merge, uint8_t count,
                          const struct quo_slice items[], const bool more[]);
/* The newest version of the next key, tombstones too; shown if any page shows it. Returns false at
 * the end. */
bool quo_scan_merge_next(struct quo_scan_merge *merge, struct quo_scan_item *ret);

#endif
