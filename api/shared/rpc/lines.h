/* The lines of a node's list of changes, as nodes store them and send them to proxies
 * (api/protocol/changes.md). Pure.
 *
 *   stored:  be16 length of the key | u8 flags | be32 namespace | version | key
 *   sent:    be64 number | be32 boot | the stored line
 */
#ifndef QUORATE_RPC_LINES_H
#define QUORATE_RPC_LINES_H

#include "quorate/collection.h"
#include "quorate/version.h"

#define QUO_LINE_HEAD (7u + QUO_VERSION_SIZE)
#define QUO_CURSOR_SIZE 12u
/* CHANGES has this for the node: be64 replica | be64 digest of its entries | its cursor. */
#define QUO_CHANGES_NODE_SIZE (16u + QUO_CURSOR_SIZE)

enum quo_changes_mode {
    QUO_CHANGES_FOLLOW = 1,     /* the lines after the cursor */
    QUO_CHANGES_NOW = 2,        /* the end of the list */
    QUO_CHANGES_NOW_OF_ALL = 3, /* the end of the list, and whether it is settled [Y7] */
    QUO_CHANGES_SETTLE = 4,     /* whether the list is settled up to the cursor [Y7] */
};

/* A gap or a break has no key, and is never sent. But the last line of an answer has FORGOT if the
 * cursor is void, and the node knows of no loss that explains it [Y9]. */
enum quo_line_flag {
    QUO_LINE_INTENT = 1u << 0, /* the record has an intent */
    QUO_LINE_JOINED = 1u << 1, /* a gap: the node has become a replica of some partition */
    QUO_LINE_FORGOT = 1u << 2, /* a gap: its store may have forgotten something */
    QUO_LINE_BREAK = 1u << 3,  /* the list may lack anything before this line */
    /* Records of the namespace have come without lines. The key names their witnesses, be64 each
     * [Y12], and the version's hlc is the entry's epoch, or 0 from release 0.4.0. The line has
     * BREAK too, so that older releases do not pass it. */
    QUO_LINE_FILLED = 1u << 4,
    /* On the last line of an answer: the node has been without a vote since the position's last
     * complete page, so its list may lack what it had as a witness. */
    QUO_LINE_NO_WITNESS = 1u << 5,
};

/* Names a line of one list. Number 0 is the place before the first line. */
struct quo_line_cursor {
    uint64_t number;
    uint32_t boot; /* drawn at random when the process that wrote the line started */
};

struct quo_line {
    uint8_t flags;
    uint32_t ns; /* includes the collection */
    struct quo_version version;
    struct quo_slice key;
};

/* [Y8] In a gap with FORGOT, byte n of the version's hlc says how many of some partition's first n
 * replicas had lost data at the same time. */
static inline uint8_t quo_change_line_lost_replica_count(uint64_t losses, uint8_t n)
{
    return (uint8_t)(losses >> 8 * n);
}

static inline void quo_change_line_cursor_encode(uint8_t *out, struct quo_line_cursor cursor)
{
    quo_put_u64(out, cursor.number);
    quo_put_u32(out + 8, cursor.boot);
}

static inline struct quo_line_cursor quo_change_line_cursor_decode(const uint8_t *bytes)
{
    return (struct quo_line_cursor){quo_get_u64(bytes), quo_get_u32(bytes + 8)};
}

/* Writes the stored form, and returns its length. */
static inline size_t quo_change_line_encode(const struct quo_line *line, uint8_t *out)
{
    quo_put_u16(out, (uint16_t)line->key.len);
    out[2] = line->flags;
    quo_put_u32(out + 3, line->ns);
    quo_version_encode(line->version, out + 7);
    quo_slice_copy(out + QUO_LINE_HEAD, line->key);
    return QUO_LINE_HEAD + line->key.len;
}

/* Reads the stored line at *at and moves past it. Returns false at the end, or if the bytes are
 * malformed. *ret borrows from them. */
static inline bool quo_change_line_decode_next(struct quo_slice bytes, size_t *at,
                                               struct quo_line *ret)
{
    if (*at + QUO_LINE_HEAD > bytes.len)
        return false;
    const uint8_t *head = bytes.data + *at;
    const size_t len = quo_get_u16(head);
    if (len > QUO_KEY_MAX || *at + QUO_LINE_HEAD + len > bytes.len)
        return false;
    *ret = (struct quo_line){head[2], quo_get_u32(head + 3), quo_version_decode(head + 7),
                             quo_slice(head + QUO_LINE_HEAD, len)};
    *at += QUO_LINE_HEAD + len;
    return true;
}

/* Returns whether a follower of the namespace and prefix wants to hear of the record. For a record
 * of a collection, the prefix applies to the collection's name. */
static inline bool quo_changes_does_record_match_feed(uint32_t ns, struct quo_slice prefix,
                                                      uint32_t record_ns, struct quo_slice key)
{
    const struct quo_slice name = record_ns == ns ? key : quo_collection_name(key);

    return quo_collection_base(record_ns) == ns &&
           quo_collection_of(record_ns) < QUO_COLLECTION_NOTES && name.len > 0 &&
           name.len >= prefix.len && quo_slice_equal(quo_slice(name.data, prefix.len), prefix);
}

static inline bool quo_changes_is_line_of_feed(const struct quo_line *line, uint32_t ns,
                                               struct quo_slice prefix)
{
    return (line->flags & QUO_LINE_FILLED) != 0
               ? line->ns == ns
               : quo_changes_does_record_match_feed(ns, prefix, line->ns, line->key);
}

#endif
