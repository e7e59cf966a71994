/* The slot of a counter of kind crdt: what one replica has added to it (a PN counter; Shapiro et
 * al., "A comprehensive study of convergent and commutative replicated data types", 2011).
 *
 * A slot is a record of its own with one writer, the replica that it is named by, so that of two
 * copies the newer one holds all that the older one does. A counter is the sum of its slots.
 *
 * The value of its record, big-endian:
 *   u8 format (1) | u64 added | u64 taken | 16 keyed_from | entries as in ring.h, oldest first
 * Format 2 has a u64 generation, which is not 0, before the entries.
 *
 * The ring holds additions that came with an Idempotency-Key, so that those that come again find
 * themselves; their `at` is the replica's own clock and `result` what was added. The first may
 * be a placeholder, whose id has all bits set: it and those before it are notes (note.h).
 *
 * A mark says how much of a slot is deleted. Its value is a slot without a ring, and its key has
 * be64 0 before the replica's id, so that marks come before all slots. Its keyed_from is the last
 * moment of the slot that it covers.
 *
 * To erase a deleted counter, each slot is first replaced by a blank one of a later generation.
 * Its numbers begin again at 0, so a mark counts only for slots of its own generation.
 *
 * Pure.
 */
#ifndef QUORATE_SLOT_H
#define QUORATE_SLOT_H

#include "quorate/ring.h"

#define QUO_SLOT_FORMAT 1u
#define QUO_SLOT_FORMAT_WITH_GENERATION 2u
#define QUO_SLOT_HEADER 33u
#define QUO_SLOT_HEADER_MAX (QUO_SLOT_HEADER + 8u)
#define QUO_SLOT_VALUE_MAX (QUO_SLOT_HEADER_MAX + QUO_RING_BYTES_MAX)
#define QUO_SLOT_KEY_SUFFIX 8u /* be64 replica id, after the prefix of the counter's name */
#define QUO_MARK_KEY_SUFFIX 16u
#define QUO_SLOT_RECORD_MAX (QUO_SLOT_VALUE_MAX + 64u)

/* All zero: nothing was added yet. */
struct quo_slot {
    uint64_t added, taken;
    struct quo_version keyed_from; /* as of a record */
    struct quo_slice ring;         /* borrowed */
    uint64_t generation;           /* This is the hlc of the seal at which it was blanked, or 0. */
};

/* Returns whether the slot was blanked, and has taken neither a number nor a key since. */
static inline bool quo_slot_is_blank(const struct quo_slot *slot)
{
    return slot->generation != 0 && (slot->added | slot->taken) == 0 && slot->ring.len == 0;
}

size_t quo_slot_size(const struct quo_slot *slot);
/* Writes quo_slot_size bytes. */
void quo_slot_encode(const struct quo_slot *slot, uint8_t *out);
/* Requires nothing of `bytes`. Returns QUO_OK with *ret borrowing from them, or QUO_MALFORMED: an
 * unknown format, bytes missing, a ring that quo_ring_check refuses, or holds an operation without
 * a key, or none above keyed_from, a value that is no number of 64 bits. */
enum quo_status quo_slot_decode(struct quo_slice bytes, struct quo_slot *ret);

/* Likewise, from the bytes of its record. */
enum quo_status quo_slot_of_record(struct quo_slice record, struct quo_slot *ret);

/* Up to which moment additions have left the ring as notes; none: there are no such. */
struct quo_version quo_slot_noted(const struct quo_slot *slot);
/* Returns the moment of the last addition with a key, or none. */
struct quo_version quo_slot_last(const struct quo_slot *slot);
/* Puts the placeholder where the entry of that moment is, and leaves out those before it. `ring`
 * has room for the slot's, which borrows from it then. Returns false if there is no such entry. */
bool quo_slot_shorten(struct quo_slot *slot, struct quo_version noted, uint8_t *ring);

/* [Q11] If the slot is of a later generation than *mark, which is all zero if there is none,
 * replaces that by a mark of nothing, and returns true. */
bool quo_slot_renew_mark(const struct quo_slot *slot, struct quo_slot *mark);

/* Whether all that is in the slot is deleted. Within a generation both of its numbers only grow.
 * Requires a mark that quo_slot_renew_mark has seen. */
static inline bool quo_slot_is_deleted(const struct quo_slot *slot, const struct quo_slot *mark)
{
    return slot->generation < mark->generation ||
           (slot->added <= mark->added && slot->taken <= mark->taken);
}

/* Writes the key of a replica's mark, for the counter whose keys begin with `prefix`. `out` has
 * room for that and QUO_MARK_KEY_SUFFIX bytes. */
struct quo_slice quo_slot_mark_key(struct quo_slice prefix, uint64_t replica, uint8_t *out);

/* What the slot adds to its counter. */
int64_t quo_slot_value(const struct quo_slot *slot);

/* Adds a number to a slot; the ring stays as it is. Returns false, *ret untouched, if the numbers
 * or their difference would be none of 64 bits. */
bool quo_slot_add(const struct quo_slot *slot, int64_t by, struct quo_slot *ret);

/* Whose slot an addition with an Idempotency-Key belongs to: the same for everybody, and while that
 * replica stays one of them, whoever else comes or leaves (Thaler & Ravishankar 1998). Requires one
 * at least. */
uint64_t quo_slot_choose(uint64_t key_hash, const uint64_t *replicas, uint8_t count);

/* A sum of any numbers of 64 bits, whatever their order. All zero to begin with; at most 2^31 of
 * them. */
struct quo_slot_sum {
    int64_t high; /* in units of 2^32 */
    uint64_t low;
};

static inline void quo_slot_sum_add(struct quo_slot_sum *sum, int64_t value)
{
    const uint32_t low = (uint32_t)value;

    /* Exact: what is left ends in 32 zeros. */
    sum->high += (value - (int64_t)low) / (INT64_C(1) << 32);
    sum->low += low;
}

/* Returns false, *ret untouched, if the sum is no number of 64 bits. */
bool quo_slot_sum_value(const struct quo_slot_sum *sum, int64_t *ret);

#endif
