/* Intents make an atomic batch take effect on all its keys or on none (api/protocol/atomic.md).
 *
 * Each key but the last gets an intent: its future value, stored in the record beside the current
 * one. The last key decides, by what its ring says about the operation. Then the intents are
 * carried out or removed. An intent is encoded as:
 *
 *   16 operation id | 16 attempt | u64 digest of the request | u32 namespace and u16 length of the
 *   deciding key | that key | i64 result | a BLIND record (record.h): what the key becomes, with
 *   the version at which the intent was set
 *
 * A check leaves its key unchanged, and has a tombstone without BLIND as that record. Releases
 * without checks cannot read it, so they wait for a newer proxy to settle it.
 *
 * Pure.
 */
#ifndef QUORATE_PROXY_INTENT_H
#define QUORATE_PROXY_INTENT_H

#include "quorate/record.h"
#include "quorate/ring.h"

struct quo_intent {
    struct quo_opid opid; /* The batch's id; satisfies quo_opid_is_atomic. */
    /* The attempt that set the intent, and may remove it before a decision. If all bits but the
     * first are zero, several attempts share it. For that bit, see quo_intent_heeds_cutoff. */
    struct quo_opid attempt;
    uint64_t digest;
    uint32_t ns;          /* The namespace of `key`. */
    struct quo_slice key; /* The deciding key. */
    int64_t result;       /* For a counter, its future value. */
    /* The key's future record: flags, version, ttl_ms, content_type and value. The version is the
     * one at which the intent was set, and does not change when the intent is shared. */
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

/* Returns whether the intent must be carried out, given its entry in the deciding key's ring. */
bool quo_intent_counts(const struct quo_intent *intent, const struct quo_ring_entry *decision);

/* Returns the number of bytes that quo_intent_encode writes. */
size_t quo_intent_size(const struct quo_intent *intent);
void quo_intent_encode(const struct quo_intent *intent, uint8_t *out);

/* Decodes a record's intent. Returns false, with *ret untouched, if it has none or a malformed one.
 * *ret borrows from the record. */
bool quo_intent_of(const struct quo_record *record, struct quo_intent *ret);
/* The same, but only an intent of this operation. */
bool quo_intent_find(const struct quo_record *record, const struct quo_opid *opid,
                     struct quo_intent *ret);

#endif
