/* Values in JSON documents: JSON as it is, text as a string, and everything else as base64.
 */
#ifndef QUORATE_HTTP_VALUE_JSON_H
#define QUORATE_HTTP_VALUE_JSON_H

#include <yajl/yajl_gen.h>

#include "quorate/limits.h"
#include "quorate/record.h"

/* Whether a page shows a value of so many bytes, if its record has come with the page: a longer one
 * is read by itself. */
static inline bool quo_value_is_shown(uint32_t len, struct quo_slice record)
{
    return len <= QUO_PAGE_VALUE_MAX && record.len > 0;
}

/* Writes the members content-type, encoding and value; the latter never as JSON if `as_bytes`,
 * since of JSON the blanks around it are lost. Returns false when out of memory. */
bool quo_value_put(yajl_gen gen, const struct quo_record *record, bool as_bytes);
/* Writes the members of a line of a batch that puts the record, but for op and ns. Returns false
 * when out of memory. */
bool quo_value_put_write(yajl_gen gen, struct quo_slice key, const struct quo_record *record,
                         uint64_t expires_ms);
/* Writes the member expires, RFC 3339. UINT64_MAX, for never: writes nothing. */
void quo_value_put_end(yajl_gen gen, uint64_t expires_ms);
/* Writes a string of what a client sent as a header or as an element, which may be any bytes. */
void quo_value_put_any(yajl_gen gen, struct quo_slice bytes);

#endif
