/* Counts the fields of an HTTP/2 header block (RFC 7541 section 6) as its bytes arrive, without
 * decoding them. Pure.
 */
#ifndef QUORATE_HTTP_SYNTAX_HPACK_H
#define QUORATE_HTTP_SYNTAX_HPACK_H

#include "quorate/base.h"

/* Zero this at the beginning of each block. */
struct quo_hpack_count {
    uint32_t fields;
    uint8_t strings; /* The strings of this field (name, value) that have not begun. */
    bool in_number;  /* An index or a length continues in the next byte. */
    bool is_length;
    uint8_t shift;
    uint64_t length; /* The string's length as decoded so far, then its remaining bytes. */
};

/* Takes the next bytes of the block. If the block is malformed, the count includes at least the
 * fields before the fault. */
void quo_hpack_count_fields(struct quo_hpack_count *count, struct quo_slice bytes);

#endif
