/* The keys of a timeline's records, laid out so that one scan reads the newest entries first.
 *
 *   an entry:  be16 length | name | 1 | be64 ~hlc | be64 ~node [| opid]
 *   a claim:   be16 length | name | 2 | opid
 *
 * An entry is named by the version of its record, so each is unique and is written only once. If it
 * was appended with an Idempotency-Key, its key also contains the operation. Every attempt may then
 * leave an entry, but only the one with the same version as the operation's claim counts
 * (api/protocol/collections.md, "Timelines").
 *
 * Pure.
 */
#ifndef QUORATE_COLLECTIONS_RULES_TIMELINE_H
#define QUORATE_COLLECTIONS_RULES_TIMELINE_H

#include "quorate/collection.h"
#include "quorate/ring.h"

/* Names an entry in its timeline. */
struct quo_entry_id {
    struct quo_version version;
    bool is_keyed;        /* it was appended with an Idempotency-Key */
    struct quo_opid opid; /* set only if `is_keyed` */
};

/* An id's text is 32 hexadecimal digits of its version and, if it is keyed, 32 of its operation. */
#define QUO_ENTRY_ID_MAX (2 * QUO_VERSION_TEXT)
/* Writes the text and a NUL. Returns its length. */
size_t quo_entry_id_format(const struct quo_entry_id *id, char out[QUO_ENTRY_ID_MAX + 1]);
/* Returns false, *ret untouched, for anything but what quo_entry_id_format writes. */
bool quo_entry_id_parse(struct quo_slice text, struct quo_entry_id *ret);
bool quo_entry_id_equal(const struct quo_entry_id *a, const struct quo_entry_id *b);

/* [O7] Returns the version for the copies of an entry that has not changed since it was appended
 * with the version `id`. It is below any edit or delete of that entry. */
struct quo_version quo_entry_copy_version(struct quo_version id);

/* The length of an entry's key after the name, if it is not keyed. */
#define QUO_ENTRY_TAIL (1u + QUO_VERSION_SIZE)

/* The maximum length of any key below. */
#define QUO_TIMELINE_KEY_MAX (2u + QUO_COLLECTION_NAME_MAX + 1u + QUO_VERSION_SIZE + 17u)

/* All of these require a name of 1 to QUO_COLLECTION_NAME_MAX bytes and return a length. */

/* Writes the prefix that the keys of all entries share; their version follows it. */
size_t quo_entry_prefix(struct quo_slice name, uint8_t out[QUO_TIMELINE_KEY_MAX]);
size_t quo_entry_key(struct quo_slice name, const struct quo_entry_id *id,
                     uint8_t out[QUO_TIMELINE_KEY_MAX]);
/* Writes a bound that sorts after the keys of all entries that are not older than `version`. */
size_t quo_entry_bound(struct quo_slice name, struct quo_version version,
                       uint8_t out[QUO_TIMELINE_KEY_MAX]);
size_t quo_claim_key(struct quo_slice name, const struct quo_opid *opid,
                     uint8_t out[QUO_TIMELINE_KEY_MAX]);

/* Replaces the version in a key. Requires a key from quo_entry_key. */
void quo_entry_key_set_version(uint8_t *key, struct quo_version version);

/* Returns false, *ret untouched, unless the bytes are the key of an entry. */
bool quo_entry_key_parse(struct quo_slice key, struct quo_entry_id *ret);
/* Returns the id at which a scan of entries has ended. Among collected deletes, a node may end it
 * at a made-up key of any length; the id then has the nearest version. */
struct quo_entry_id quo_entry_id_at_key(struct quo_slice key);

/* The value of a claim: the digest of what was appended. */
#define QUO_CLAIM_SIZE 8u
void quo_claim_encode(uint64_t digest, uint8_t out[QUO_CLAIM_SIZE]);
/* Returns false, *ret untouched, unless quo_claim_encode wrote it. */
bool quo_claim_decode(struct quo_slice value, uint64_t *ret);

#endif
