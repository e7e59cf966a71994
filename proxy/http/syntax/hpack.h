/* Counts the fields of an HTTP/2 header block (RFC 7541 section 6) as its bytes arrive, without
 * decoding them. Pure.
 */
#ifndef QUORATE_HTTP_SYNTAX_HPACK_H
#define QUORATE_HTTP_SYNTAX_HPACK_H

#include "quorate/base.h"

/* Zero at the beginning of a block. */
struct quo_hpack_count {
    uint32_t fields;
    uint8_t strings; /* of this field that have not begun: its name, its value */
    bool in_number;  /* an index or a length goes on in the next byte */
    bool is_length;
    uint8_t shift;
    uint64_t length; /* of the string: as far as it is known, then what is still to come */
};

/* Takes the next bytes of the block. Of a malformed block, the count is at least that of the fields
 * before the fault. */
void quo_hpack_count(struct quo_hpack_count *count, struct quo_slice bytes);

#endif
