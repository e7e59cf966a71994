/* Chooses the versions of a post's changes and copies (api/protocol/collections.md, "Posts"). Of
 * the changes that overlap, an edit is the lowest, a trimming is above it, and a delete is the
 * highest.
 *
 * Pure.
 */
#ifndef QUORATE_COLLECTIONS_RULES_POST_VERSIONS_H
#define QUORATE_COLLECTIONS_RULES_POST_VERSIONS_H

#include "quorate/version.h"

/* [O10] A delete is above its entry's id by more than this hlc, even if its clock is behind. */
#define QUO_DELETE_STEP 1024u

/* A change of an entry takes its version from these facts. */
struct quo_entry_change {
    struct quo_version record; /* It has read this version of the entry. */
    uint64_t above;            /* It has to be above this hlc too. */
    uint64_t gate_ms;          /* Replicas refuse older versions. */
    uint64_t now_ms;
};

/* [O10] Both return a version above the record. That of a trimming names no node [O8]. */
struct quo_version quo_edit_version(const struct quo_entry_change *change, uint64_t random);
struct quo_version quo_trim_version(const struct quo_entry_change *change);

/* [O12] Returns the version for a copy of `original` that has to be above this hlc. Copies that are
 * raised above the same hlc keep the order of their originals. */
struct quo_version quo_raised_version(struct quo_version original, uint64_t above);

/* Returns whether `found` is the version of an edit that was made after `original`. */
bool quo_is_later_edit(struct quo_version found, struct quo_version original);

#endif
