/* A closing keeps clients out of a namespace, or out of a prefix of it, while a command rewrites
 * that (api/protocol/closing.md). It stays in the map after it was opened.
 *
 * Pure.
 */
#ifndef QUORATE_CLOSING_H
#define QUORATE_CLOSING_H

#include "quorate/base.h"

#define QUO_CLOSINGS_MAX 320u       /* Each namespace has room for one, and 64 are spare. */
#define QUO_CLOSING_PREFIX_MAX 127u /* This is in bytes. */
#define QUO_CLOSING_MIRROR "mirror"
#define QUO_CLOSINGS_DIFFER_TEXT                                                                   \
    "closings: no map file opens or closes a namespace; take the newest map, GET "                 \
    "/v1/cluster/map, and change that one"

struct quo_closing {
    uint64_t id;          /* The command that closed it has drawn this. */
    uint64_t restored_ms; /* Earlier writes may have been undone. It is 0 if none were. */
    uint32_t ns;
    uint32_t epoch;   /* This map has last closed or opened it. */
    char command[32]; /* This is "mirror", or "restore" and an option. It is empty once open. */
    char prefix[2 * QUO_CLOSING_PREFIX_MAX + 2]; /* Each byte has two hexadecimal digits. */
};

struct quo_closings {
    uint32_t count;
    struct quo_closing list[QUO_CLOSINGS_MAX];
};

/* This is what all closings together say about one key. */
struct quo_closed {
    bool is_marked;         /* Its namespace has closings, so writes carry a mark. */
    bool is_being_restored; /* It is closed, and not by a mirror. */
    uint32_t epoch;         /* Nodes refuse a write whose mark is lower. */
    uint64_t id;            /* It is closed under this id, or open if that is 0. */
    uint64_t restored_ms;   /* This is 0 while it is closed. */
};

static inline bool quo_closing_is_closed(const struct quo_closing *closing)
{
    return closing->command[0] != '\0';
}

static inline bool quo_closing_is_mirror(const struct quo_closing *closing)
{
    return strcmp(closing->command, QUO_CLOSING_MIRROR) == 0;
}

/* Returns what is wrong with its command or prefix, or NULL. */
const char *quo_closing_find_fault(const struct quo_closing *closing);
/* Returns the bytes of a valid closing's prefix, which are written to `out`. */
struct quo_slice quo_closing_get_prefix(const struct quo_closing *closing,
                                        uint8_t out[QUO_CLOSING_PREFIX_MAX]);
/* Returns whether it covers this key of its namespace. With `is_prefix`, it is enough to cover any
 * key that begins so. */
bool quo_closing_covers(const struct quo_closing *closing, struct quo_slice key, bool is_prefix);

/* `ns` and `key` are those of a record, which may belong to a collection. */
struct quo_closed quo_closings_look_up(const struct quo_closings *closings, uint32_t ns,
                                       struct quo_slice key);
/* [C15] Returns whether a restore may have undone an operation that was decided at this hlc. */
bool quo_closed_may_have_undone(uint64_t restored_ms, uint64_t hlc);

/* [Q9] A slot remembers this in place of the digest of an addition that was deferred before a
 * restore, and folded after it. */
static inline uint64_t quo_closed_undone_digest(uint64_t digest)
{
    return ~digest;
}

/* [C15, Q9] Returns whether a restore may have undone the addition with this digest, which a slot
 * or a note remembers with `found_digest` and `found_hlc`. */
static inline bool quo_closed_may_have_undone_addition(uint64_t restored_ms, uint64_t digest,
                                                       uint64_t found_digest, uint64_t found_hlc)
{
    const bool was_deferred = found_digest == quo_closed_undone_digest(digest);

    return quo_closed_may_have_undone(restored_ms, was_deferred ? 0 : found_hlc);
}

/* [C13] Returns the epoch at which a range was last closed that is closed now, and has names with
 * this prefix. Returns 0 if there is none. `ns` may belong to a collection. */
uint32_t quo_closings_find_epoch_of_prefix(const struct quo_closings *closings, uint32_t ns,
                                           struct quo_slice prefix);
/* Returns the widest closing of the namespace that is closed now, or NULL. */
const struct quo_closing *quo_closings_find_closed(const struct quo_closings *closings,
                                                   uint32_t ns);
/* Returns the epoch of their last change, or 0. */
uint32_t quo_closings_find_epoch(const struct quo_closings *closings);
bool quo_closings_equal(const struct quo_closings *a, const struct quo_closings *b);
void quo_closings_copy(struct quo_closings *to, const struct quo_closings *from);

/* [C13] The mark of a write, or of a read of a collection, is the epoch of the map that let it in,
 * or 0. It follows the encoded entry of a request, and only if it is not 0. */
#define QUO_MARK_SIZE 4u
#define QUO_MARK_UPKEEP UINT32_MAX /* The request only repairs or finishes earlier writes. */
/* `entry` is at the start of `out`, which has room for the mark. Returns both. */
struct quo_slice quo_mark_append(struct quo_slice entry, uint32_t mark, uint8_t *out);
/* Returns the mark, and takes it off the bytes. */
uint32_t quo_mark_take(struct quo_slice *entry);

#endif
