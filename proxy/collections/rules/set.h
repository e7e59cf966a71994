/* The records of a set: an element has one record, a dot, for each clock that has added it.
 *
 *   be16 length | name | be16 length | element | dot: be64 0 | be64 node of the clock
 *
 * This is an observed-remove set (Shapiro et al., 2011), with one dot per writer (Bieniusa et al.,
 * 2012). An element exists as long as one of its dots does. Adding it again rewrites the same dot.
 * Removing it deletes the dots that were seen, in the versions that were seen, so a concurrent
 * addition survives: it has another dot or a newer version.
 *
 * All additions whose period has an end use the common dot, which is all zeros.
 *
 * Older releases made a new dot for each addition: the version of its record.
 *
 * Pure.
 */
#ifndef QUORATE_COLLECTIONS_RULES_SET_H
#define QUORATE_COLLECTIONS_RULES_SET_H

#include "quorate/collection.h"
#include "quorate/status.h"
#include "quorate/version.h"

#define QUO_ELEMENT_KEY_MAX                                                                        \
    (2u + QUO_COLLECTION_NAME_MAX + 2u + QUO_ELEMENT_MAX + QUO_VERSION_SIZE + 1u)

/* All of these require a name of 1 to QUO_COLLECTION_NAME_MAX bytes and an element of 1 to
 * QUO_ELEMENT_MAX, and return a length. */

/* Writes the prefix that the keys of all dots of an element share; the dot follows it. */
size_t quo_element_prefix(struct quo_slice name, struct quo_slice element,
                          uint8_t out[QUO_ELEMENT_KEY_MAX]);
/* Writes a bound that sorts after all dots of the element, and before any later element. */
size_t quo_element_bound(struct quo_slice name, struct quo_slice element,
                         uint8_t out[QUO_ELEMENT_KEY_MAX]);
size_t quo_dot_key(struct quo_slice name, struct quo_slice element, struct quo_version dot,
                   uint8_t out[QUO_ELEMENT_KEY_MAX]);

/* Replaces the dot in a key. Requires a key from quo_dot_key, and its length. */
void quo_dot_key_set(uint8_t *key, size_t len, struct quo_version dot);

/* Returns the version for a delete that removes the seen version of a dot, but nothing that its
 * clock made later. Replicas refuse very old versions, so the result is less than
 * QUO_REMOVAL_AGE_MS before `now_ms`. */
struct quo_version quo_dot_removal(struct quo_version seen, uint64_t now_ms);

/* Returns whether the bytes are the key of a dot; then *ret_element borrows from it. */
bool quo_dot_key_parse(struct quo_slice key, struct quo_slice *ret_element,
                       struct quo_version *ret_dot);

/* The maximum length of a key's tail, which is the part after the name. */
#define QUO_ELEMENT_TAIL_MAX (2u + QUO_ELEMENT_MAX + QUO_VERSION_SIZE + 1u)

/* A cursor continues a listing after the key with a given tail. Its text is hexadecimal digits. It
 * is made for one set, and refused for any other. */
#define QUO_SET_CURSOR_MAX (8u + 2u * QUO_ELEMENT_TAIL_MAX)
/* Requires 1 to QUO_ELEMENT_TAIL_MAX bytes. Writes the text and a NUL. Returns its length. */
size_t quo_set_cursor_format(uint32_t ns, struct quo_slice name, struct quo_slice tail,
                             char out[QUO_SET_CURSOR_MAX + 1]);
/* Returns false for anything but what quo_set_cursor_format writes for this set; otherwise the
 * tail's length in *ret_len. */
bool quo_set_cursor_parse(struct quo_slice text, uint32_t ns, struct quo_slice name,
                          uint8_t out[QUO_ELEMENT_TAIL_MAX], size_t *ret_len);

#endif
