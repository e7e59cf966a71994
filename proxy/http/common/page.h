/* Values appear in JSON documents in three forms: JSON as it is, text as a string, and everything
 * else as base64. */
#ifndef QUORATE_HTTP_COMMON_PAGE_H
#define QUORATE_HTTP_COMMON_PAGE_H

/* Inlined so that this object needs no symbol of a library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "proxy/http/common/write_json.h"
#include "quorate/limits.h"
#include "quorate/record.h"
#include "quorate/version.h"

/* Returns whether a page shows a value of `len` bytes. It does if the record came with the page and
 * the value is short enough; a client reads longer values separately. */
static inline bool quo_value_is_shown_in_page(uint32_t len, struct quo_slice record)
{
    return len <= QUO_PAGE_VALUE_MAX && record.len > 0;
}

/* Writes the members size and expires and, if the value is shown, content-type, encoding and value.
 * `bytes` is the encoded record. With `as_bytes` the value is never embedded as JSON, which would
 * lose the whitespace around it. */
void quo_value_put_json_members(struct quo_json_writer *w, uint32_t len, uint64_t expires_ms,
                                struct quo_slice bytes, bool as_bytes);
/* Writes only the last three of those members. */
void quo_value_put_json_content(struct quo_json_writer *w, struct quo_slice type,
                                struct quo_slice value, bool as_bytes);
/* Writes the members of a batch line that would put this record, except for op and ns. */
void quo_value_put_as_batch_line(struct quo_json_writer *w, struct quo_slice key,
                                 const struct quo_record *record, uint64_t expires_ms);

/* The ETag of an answer that is made of many records: a hash of what it shows, so that it is the
 * same from every proxy. Nobody can aim at a collision, as long as every record adds a version that
 * its writer cannot foresee. Pure.
 */

struct quo_page_tag {
    XXH3_state_t state;
};

static inline void quo_page_etag_begin(struct quo_page_tag *tag)
{
    XXH3_128bits_reset(&tag->state);
}

/* Requires that the boundaries between the pieces can be told from their content. */
static inline void quo_page_etag_hash_bytes(struct quo_page_tag *tag, const void *bytes, size_t len)
{
    XXH3_128bits_update(&tag->state, bytes, len);
}

static inline struct quo_version quo_page_etag_end(const struct quo_page_tag *tag)
{
    const XXH128_hash_t hash = XXH3_128bits_digest(&tag->state);

    return (struct quo_version){hash.high64, hash.low64};
}

#endif
