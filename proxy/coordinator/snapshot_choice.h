/* Chooses which of a key's records a snapshot shows, and judges the proofs that this record's
 * writes have taken effect (api/protocol/snapshots.md). The choice depends only on the snapshot, so
 * all reads make the same one. Pure. */
#ifndef QUORATE_COORDINATOR_SNAPSHOT_CHOICE_H
#define QUORATE_COORDINATOR_SNAPSHOT_CHOICE_H

#include "proxy/coordinator/consistency.h"
#include "proxy/coordinator/plan.h"
#include "proxy/coordinator/read_set.h"
#include "quorate/collection.h"
#include "quorate/ring.h"
#include "quorate/scan.h"
#include "quorate/snapshot.h"

/* The replicas that decided a partition's writes at the snapshot's moment. In a move or a growth,
 * these are the old ones. */
struct quo_snapshot_quorum {
    quo_members counted; /* The snapshot is read from these members of its plan. */
    uint8_t n, ws;
    /* These members are replicas after a move or growth, and a record must be on `staying_need` of
     * them to be in every later read quorum. */
    quo_members staying;
    uint8_t staying_need;
};

/* Returns whether these are reads of a snapshot that may meet undecided records. */
bool quo_snapshot_needs_proofs(const struct quo_namespace *ns, enum quo_collection collection,
                               const struct quo_consistency *want);

/* `plan` was made from `row`, and `now` is the partition's present entry. */
struct quo_snapshot_quorum quo_snapshot_quorum_of(const struct quo_read_set_row *row,
                                                  const struct quo_plan *plan,
                                                  const struct quo_namespace *ns,
                                                  const struct quo_entry *now);

/* Returns whether a listing can rely on its newest item of a key, without a read of that key.
 * `is_disputed` says that some replica has shown another version. */
bool quo_snapshot_is_item_final(struct quo_snapshot_quorum quorum, const struct quo_scan_item *item,
                                quo_members holders, bool is_disputed);

/* Returns whether a key that all counted replicas leave out of their pages is absent for sure. */
static inline bool quo_snapshot_may_skip_deletes(struct quo_snapshot_quorum quorum)
{
    return quo_members_count(quorum.counted) == quorum.n;
}

struct quo_snapshot_choice {
    struct quo_snapshot_quorum quorum;
    bool is_final;
    struct quo_ring_entry last; /* The last operation in the record, unless `is_final`. */
    /* The first version is the choice. The others are newer ones that were built on it. */
    uint8_t count;
    struct quo_version versions[QUO_SNAPSHOT_VERSIONS_MAX];
    quo_members accepted[QUO_SNAPSHOT_VERSIONS_MAX];
};

/* [I10] `records` has one for each of the plan's `count` members, with no version if that member
 * has none. `floor` is the highest of theirs. Nothing is borrowed. */
void quo_snapshot_choose(struct quo_snapshot_choice *choice, struct quo_snapshot_quorum quorum,
                         const struct quo_record *records, uint8_t count, struct quo_version floor);

/* [I11] Each of these may make the choice final. */

/* The member has accepted this version, which is the choice or was built on it. */
void quo_snapshot_note_accepted(struct quo_snapshot_choice *choice, uint8_t member,
                                struct quo_version version);
/* A strong read of the key has found this record. */
void quo_snapshot_note_present(struct quo_snapshot_choice *choice, const struct quo_record *record);
/* The key has this note of the last operation. */
void quo_snapshot_note_entry(struct quo_snapshot_choice *choice,
                             const struct quo_ring_entry *entry);

#endif
