/* An engine may store a large record apart from the small ones. DATA then has a stub in its place:
 *
 *   "stub" | be32 size of the record | the record up to its value
 *
 * No record begins like that, because its first byte is its format. */
#ifndef QUORATE_NODE_ENGINE_STUB_H
#define QUORATE_NODE_ENGINE_STUB_H

#include "quorate/base.h"
#include "quorate/status.h"

#define QUO_SMALL_RECORD_MAX 32768u
#define QUO_STUB_MAGIC UINT32_C(0x73747562)
#define QUO_STUB_HEADER 8u

/* DATA holds either a whole record or only its beginning. */
struct quo_stored {
    struct quo_slice bytes;
    size_t size; /* of the whole record */
};

/* Replaces a stub by its record, which is borrowed until the next call. Returns QUO_OK, QUO_CORRUPT
 * or QUO_IO_ERROR. */
typedef enum quo_status quo_read_rest_fn(void *context, struct quo_slice key,
                                         struct quo_stored *stored);

static inline struct quo_stored quo_stored_parse(struct quo_slice value)
{
    if (value.len <= QUO_STUB_HEADER || quo_get_u32(value.data) != QUO_STUB_MAGIC)
        return (struct quo_stored){value, value.len};
    return (struct quo_stored){quo_slice(value.data + QUO_STUB_HEADER, value.len - QUO_STUB_HEADER),
                               quo_get_u32(value.data + 4)};
}

static inline bool quo_stored_is_stub(struct quo_stored stored)
{
    return stored.bytes.len < stored.size;
}

/* Returns whether a range with this `value_max` needs more than DATA holds. */
static inline bool quo_stored_needs_rest(struct quo_stored stored, uint32_t value_max)
{
    return quo_stored_is_stub(stored) && stored.size <= value_max;
}

/* A stub includes the version, so it matches only one record of its key. */
static inline bool quo_stored_is_stub_of(struct quo_stored stored, struct quo_slice record)
{
    return quo_stored_is_stub(stored) && stored.size == record.len &&
           memcmp(stored.bytes.data, record.data, stored.bytes.len) == 0;
}

#endif
