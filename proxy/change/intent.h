/* Intents: how a write of several keys takes effect on all of them or on none
 * (api/protocol/atomic.md).
 *
 * Each key but the last gets an intent, a part of its record beside the value: what the key is to
 * become if the operation is decided so. The last key decides: what its ring says of the operation
 * is so for all. Then the intents are carried out, or removed.
 *
 *   16 operation id | 16 attempt | u64 digest of the request | u32 namespace and u16 length of the
 *   deciding key | that key | i64 result | a BLIND record (record.h): what the key becomes, with
 *   the version at which the intent was set
 *
 * A check leaves its key as it is, and has a tombstone that is not BLIND there. Releases without
 * checks cannot read that, so they wait for others to settle it.
 *
 * Pure.
 */
#ifndef QUORATE_PROXY_INTENT_H
#define QUORATE_PROXY_INTENT_H

#include "quorate/record.h"
#include "quorate/ring.h"

struct quo_intent {
    struct quo_opid opid; /* of the operation; quo_opid_is_atomic */
    /* That has set it, and may remove it undecided; all zero but for the first bit: several
     * attempts rely on it. See quo_intent_heeds_cutoff for that bit. */
    struct quo_opid attempt;
    uint64_t digest;
    uint32_t ns;          /* of `key` */
    struct quo_slice key; /* that decides */
    int64_t result;       /* of a counter: its value then */
    /* What the key becomes: flags, version, ttl_ms, content_type and value. The version is that at
     * which the intent was set, and does not change when it is shared. */
    struct quo_record next;
};

#define QUO_ATTEMPT_HEEDS_CUTOFF 0x80u

/* Whether all attempts that rely on it know of cutoffs. Older releases clear the bit when they
 * share an intent. */
static inline bool quo_intent_heeds_cutoff(const struct quo_intent *intent)
{
    return (intent->attempt.bytes[0] & QUO_ATTEMPT_HEEDS_CUTOFF) != 0;
}

static inline bool quo_intent_is_check(const struct quo_intent *intent)
{
    return (intent->next.flags & QUO_RECORD_BLIND) == 0;
}

/* Whether the intent is to be carried out, by what its deciding key remembers of its operation. */
bool quo_intent_counts(const struct quo_intent *intent, const struct quo_ring_entry *decision);

/* Bytes that quo_intent_encode writes. */
size_t quo_intent_size(const struct quo_intent *intent);
void quo_intent_encode(const struct quo_intent *intent, uint8_t *out);

/* Reads the intent of a record. Returns false, *ret untouched, if it has none, or bytes that are
 * none. *ret borrows from the record. */
bool quo_intent_of(const struct quo_record *record, struct quo_intent *ret);
/* The same, but only an intent of this operation. */
bool quo_intent_find(const struct quo_record *record, const struct quo_opid *opid,
                     struct quo_intent *ret);

#endif
