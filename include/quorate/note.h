/* Notes: operations with an Idempotency-Key that have left the ring of their key's record (ring.h).
 *
 * Each is a record of its own, in the partition of the key, under the namespace id of
 * QUO_COLLECTION_NOTES. What it says was decided once and for all, so it never changes, and whoever
 * notes it makes the same bytes:
 *
 *   key      be64 hash that places the key | 16 XXH3_128 of the key | 16 operation id
 *   version  at which the operation was decided
 *   value    u8 code | be64 digest of the request | be64 result
 *
 * Of a slot (slot.h), the key is the counter's name, under the namespace id of counters.
 *
 * A note expires at once. So it is kept for as long as a delete, which is longer than any
 * Idempotency-Key, and dropped as one; whoever finds it before that believes it.
 *
 * Pure.
 */
#ifndef QUORATE_NOTE_H
#define QUORATE_NOTE_H

#include "quorate/record.h"
#include "quorate/ring.h"

#define QUO_NOTE_KEY_SIZE 40u
#define QUO_NOTE_VALUE_SIZE 17u
#define QUO_NOTE_RECORD_SIZE 44u

/* `namespace_id` is that of the key itself. */
void quo_note_key(uint32_t namespace_id, struct quo_slice key, const struct quo_opid *opid,
                  uint8_t out[QUO_NOTE_KEY_SIZE]);
/* Writes the record of a note. */
void quo_note_encode(const struct quo_ring_entry *entry, uint8_t out[QUO_NOTE_RECORD_SIZE]);
/* What the note of the operation `opid` says. Returns QUO_OK, or QUO_MALFORMED with *ret untouched:
 * that is no note. */
enum quo_status quo_note_decode(const struct quo_record *record, const struct quo_opid *opid,
                                struct quo_ring_entry *ret);

#endif
