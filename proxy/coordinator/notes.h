/* Holds what a proposer knows about its key's notes: operations with an Idempotency-Key that have
 * left the ring (note.h; api/protocol/ring.md, "Notes"). This is valid for one ballot only. */
#ifndef QUORATE_COORDINATOR_NOTES_H
#define QUORATE_COORDINATOR_NOTES_H

#include "quorate/ring.h"

/* This says whether this operation has a note. */
enum quo_recall {
    QUO_RECALL_NOT_ASKED = 0,
    QUO_RECALL_FOUND,   /* `entry` holds the decision. */
    QUO_RECALL_NOTHING, /* It was not decided before the record found was written. */
    QUO_RECALL_NOBODY,  /* The replicas have refused to look. */
};

/* This says whether notes have been stored for the entries that are to leave the ring. */
enum quo_noting {
    QUO_NOTING_NOT_TRIED = 0,
    QUO_NOTING_DONE,    /* They are on disk on a write quorum. */
    QUO_NOTING_REFUSED, /* Older replicas refused them, so the entries stay in the ring. */
};

struct quo_notes {
    bool is_chosen; /* The record found is on a write quorum, so its ring's entries are final. */
    enum quo_recall recall;
    enum quo_noting noting;
    struct quo_ring_entry entry;
    /* For a bundle, a bit for each keyed write that has a note; `recall` is then never FOUND. */
    uint32_t found;
};
static_assert(QUO_BUNDLE_MAX <= 32, "each write of a bundle has a bit");

#endif
