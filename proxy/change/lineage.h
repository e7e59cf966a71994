/* What a record's lineage can tell of an operation.
 *
 * Pure.
 */
#ifndef QUORATE_PROXY_LINEAGE_H
#define QUORATE_PROXY_LINEAGE_H

#include "quorate/record.h"
#include "quorate/ring.h"

/* What is looked at. */
enum quo_lineage {
    QUO_LINEAGE_RING,
    QUO_LINEAGE_RING_AND_NOTES, /* of operations with a key (note.h) */
};

/* The version from which on that is complete for such operations. At or below `floor` whole records
 * may have been dropped, and their rings and notes with them. */
struct quo_version quo_lineage_from(const struct quo_record *record, enum quo_lineage lineage,
                                    const struct quo_opid *opid, struct quo_version floor);

/* Whether an operation submitted at hlc `since` would be there, had it been decided: its ballots
 * are not below that. With a key: whether an earlier operation with the same one would, that was
 * tried within the retention. */
bool quo_lineage_shows(const struct quo_record *record, enum quo_lineage lineage,
                       const struct quo_opid *opid, struct quo_version floor, uint64_t since,
                       uint32_t retention_s);

/* Returns whether an operation that is not in the ring may have a note. A batch is remembered for
 * longer than the ring's keepsake, so any entry that has left the ring may have been its own [N5].
 */
bool quo_lineage_may_have_note(const struct quo_record *record, const struct quo_opid *opid);

/* Returns whether a keyed operation of the day before hlc `since` may have a note. Every note is at
 * or below the watermark, so a key whose ring reaches back that far costs no lookup [N5]. */
bool quo_lineage_may_have_note_of_last_day(const struct quo_record *record,
                                           const struct quo_opid *opid, uint64_t since);

#endif
