/* What a proposer knows of the notes of its key: operations with an Idempotency-Key that have left
 * the record's ring (note.h; api/protocol/consensus.md, "Notes"). Of one ballot, and void with it.
 */
#ifndef QUORATE_COORDINATOR_NOTES_H
#define QUORATE_COORDINATOR_NOTES_H

#include "quorate/ring.h"

/* Whether this operation was noted. */
enum quo_recall {
    QUO_RECALL_NOT_ASKED = 0,
    QUO_RECALL_FOUND,   /* `entry` says what was decided */
    QUO_RECALL_NOTHING, /* it was not decided before the record found was made */
    QUO_RECALL_NOBODY,  /* replicas of an older release do not know */
};

/* Whether those that are to leave the ring are noted. */
enum quo_noting {
    QUO_NOTING_NOT_TRIED = 0,
    QUO_NOTING_DONE,    /* on the disks of a write quorum */
    QUO_NOTING_REFUSED, /* by replicas of an older release: they stay in the ring */
};

struct quo_notes {
    bool is_chosen; /* the record found is on a write quorum: what its ring holds is so for ever */
    enum quo_recall recall;
    enum quo_noting noting;
    struct quo_ring_entry entry;
    uint32_t found; /* of a bundle, whose `recall` is never FOUND: a bit for each keyed write */
};
_Static_assert(QUO_BUNDLE_MAX <= 32, "each write of a bundle has a bit");

#endif
