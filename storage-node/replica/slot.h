/* SLOT (slot.c): adds to this replica's slot of a counter. The one rule by which a replica makes a
 * record itself: nobody else writes its slot, so that reading and writing it is one step here.
 *
 * Pure.
 */
#ifndef QUORATE_NODE_REPLICA_SLOT_H
#define QUORATE_NODE_REPLICA_SLOT_H

#include "api/shared/base/period.h"
#include "quorate/record.h"
#include "quorate/slot.h"
#include "storage-node/replica/replica.h"

/* What is to be added, and by whose clocks. */
struct quo_replica_addition {
    int64_t by;
    struct quo_opid opid; /* remembered if it is keyed; any other is not looked at */
    uint64_t digest;
    uint64_t since;  /* hlc of the submission: the record's version is at or above it */
    uint64_t now_ms; /* our wall clock, by which operations grow old */
    uint32_t retention_s;
    uint32_t kept_s;   /* Keys stay so much longer, because deferred additions may have them. */
    bool only_replays; /* It is refused as out of bounds unless its key is found. */
    bool has_moved;    /* another slot may have noted the key */
    /* What was looked up in the notes, while the slot's went up to `noted`. */
    enum { QUO_NOTE_UNSOUGHT, QUO_NOTE_ABSENT, QUO_NOTE_SAME, QUO_NOTE_OTHER } note;
    struct quo_version noted;
    uint64_t note_hlc;    /* The noted addition was made then. */
    uint64_t note_digest; /* It has this digest. */
    uint64_t restored_ms; /* [C15] A restore may have undone earlier additions. */
    /* Nothing is added: the slot is shown, without the keys up to `noted`, if that is not none. */
    bool is_upkeep;
    bool only_raises;         /* Nothing is added, and the slot gets a new version. */
    struct quo_period period; /* Only its end counts here. */
};

struct quo_replica_slot_verdict {
    enum quo_status status;
    bool write;               /* put `record` in place of the one held */
    bool replayed;            /* the addition is in the record that is held, or in another slot */
    struct quo_record record; /* with write; its value is to be made of `slot` */
    struct quo_slot slot;     /* likewise; its ring borrows from `ring` or from what is held */
};

/* Whether this replica's slots may be added to under this entry, in a namespace of `n` replicas. In
 * a move only by the replicas that the data is moved from: one that it is moved to may have had a
 * slot before, and not have it back yet. */
bool quo_replica_may_add(const struct quo_entry *entry, uint8_t n, uint64_t self);

/* `view` is what is held of the slot and `value` the value of that record, empty when absent;
 * `ring` has room for QUO_RING_BYTES_MAX and does not overlap it. Status:
 *   QUO_OK             to be written, or with `replayed` added before;
 *   QUO_MORE           the key is to be looked up in the notes first; `slot` is what is held;
 *   QUO_OUT_OF_BOUNDS  the slot would be no number of 64 bits;
 *   QUO_KEY_REUSED     the operation's name belongs to an addition with another digest;
 *   QUO_RING_FULL      too many names to remember;
 *   QUO_HISTORY_LOST   whether the name was used before cannot be told: the retention was shorter
 *                      when it would have been;
 *   QUO_TOO_LATE       the version, or our clock, is past the period;
 *   QUO_SKEW           above what is held there is no version, or no moment;
 *   QUO_CORRUPT        what is held is no slot.
 * With any other than QUO_OK nothing was added and nothing is to be written. */
struct quo_replica_slot_verdict quo_replica_slot(const struct quo_replica_view *view,
                                                 struct quo_slice value, uint64_t self,
                                                 const struct quo_replica_addition *addition,
                                                 uint8_t *ring);

#endif
