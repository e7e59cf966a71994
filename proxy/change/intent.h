/* Intents make an atomic batch take effect on all its keys or on none (api/protocol/atomic.md).
 *
 * A convoy gives each key an intent with its members' lines for that key. The deciding key's ring
 * then says which members took effect, and the intents are carried out. The encoding is:
 *
 *   16 the convoy's id | 16 version at which the intent was set | u64 from | u64 begun_ms |
 *   u32 proxy | u32 value_max | u32 ttl_s | u32 namespace and u16 length of the deciding key |
 *   that key | the lines
 *
 *   a line: 16 operation id | u64 digest | u8 member | u8 type | u8 condition | u8 bounds |
 *   u8 count of tags | u8 length of the content type | u32 length of the value | i64 by, min, max |
 *   u64 ttl_ms, ends_ms | tags | content type | value
 *
 * In a record without QUO_RECORD_CONVOY, it is a single batch's, as older releases set it:
 *
 *   16 operation id | 16 attempt | u64 digest of the request | u32 namespace and u16 length of the
 *   deciding key | that key | i64 result | a BLIND record (record.h): what the key becomes, with
 *   the version at which the intent was set
 *
 * A check leaves its key unchanged, and has a tombstone without BLIND as that record.
 *
 * Pure.
 */
#ifndef QUORATE_PROXY_INTENT_H
#define QUORATE_PROXY_INTENT_H

#include "proxy/change/change.h"

struct quo_intent {
    struct quo_opid opid; /* The convoy's or batch's id; satisfies quo_opid_is_atomic. */
    /* The attempt that set the intent, and may remove it before a decision. If all bits but the
     * first are zero, several attempts share it. For that bit, see
     * quo_intent_supports_attempt_cutoff. */
    struct quo_opid attempt;
    uint64_t digest;
    uint32_t ns;          /* The namespace of `key`. */
    struct quo_slice key; /* The deciding key. */
    int64_t result;       /* For a counter, its future value. */
    /* The key's future record: flags, version, ttl_ms, content_type and value. The version is the
     * one at which the intent was set, and does not change when the intent is shared. */
    struct quo_record next;
    /* A convoy's intent has no attempt, digest or result, and of `next` only the version. */
    bool is_convoy;
    uint64_t from;             /* The hlc at which the convoy began. Its decision is above that. */
    uint64_t begun_ms;         /* Its lines are judged as of this moment. */
    uint32_t proxy;            /* Its proposer, as in struct quo_seats. */
    uint32_t value_max, ttl_s; /* The namespace's settings then. */
    uint8_t count;
    struct quo_slice lines;
};

/* A line says what one member of a convoy does to one key. */
struct quo_intent_line {
    /* The write has the batch's id, and a digest whose QUO_PART_LINES are the line's number, from
     * 1. */
    struct quo_write write;
    uint8_t member;
};

/* Returns the number of bytes that quo_intent_line_encode writes. */
size_t quo_intent_line_size(const struct quo_write *write);
void quo_intent_line_encode(const struct quo_intent_line *line, uint8_t *out);
/* Decodes the line at offset `at` of an intent's lines, and returns the offset of the next one. */
size_t quo_intent_line_decode(const struct quo_intent *intent, size_t at,
                              struct quo_intent_line *ret);

#define QUO_ATTEMPT_HEEDS_CUTOFF 0x80u

/* Returns whether all attempts that rely on it know of cutoffs. Older releases clear the bit when
 * they share an intent. */
static inline bool quo_intent_supports_attempt_cutoff(const struct quo_intent *intent)
{
    return (intent->attempt.bytes[0] & QUO_ATTEMPT_HEEDS_CUTOFF) != 0;
}

static inline bool quo_intent_is_condition_only(const struct quo_intent *intent)
{
    return !intent->is_convoy && (intent->next.flags & QUO_RECORD_BLIND) == 0;
}

/* Returns whether the intent must be carried out, given its entry in the deciding key's ring. */
bool quo_intent_is_committed(const struct quo_intent *intent,
                             const struct quo_ring_entry *decision);

/* Returns whether every decision since the hlc `from` is in this record's ring, or became a note.
 */
bool quo_intent_are_decisions_kept(const struct quo_record *deciding, uint64_t from);

/* Returns the number of bytes that quo_intent_encode writes. */
size_t quo_intent_size(const struct quo_intent *intent);
void quo_intent_encode(const struct quo_intent *intent, uint8_t *out);

/* Decodes a record's intent. Returns false, with *ret untouched, if it has none or a malformed one.
 * *ret borrows from the record. */
bool quo_intent_decode(const struct quo_record *record, struct quo_intent *ret);
/* Works like quo_intent_decode, but accepts only an intent of this operation. */
bool quo_intent_decode_if_opid(const struct quo_record *record, const struct quo_opid *opid,
                               struct quo_intent *ret);

#endif
