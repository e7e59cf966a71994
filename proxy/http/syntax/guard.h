/* Watches the frames of one HTTP/2 connection for floods that the HTTP library does not notice:
 * rapid reset (CVE-2023-44487), resets provoked from our side (CVE-2025-8671), CONTINUATION without
 * end (CVE-2024-27983 and others), PING, SETTINGS, PRIORITY and empty-DATA floods (CVE-2019-9511 to
 * 9518), request bodies that are begun and never finished, and header fields that take one byte to
 * send and a hundred to keep (CVE-2026-54340).
 *
 * It reads frame headers (RFC 9113 section 4.1) and counts header fields before the library sees
 * the bytes, and keeps counts that decay; over a limit it names the flood and the connection is to
 * be closed.
 *
 * Pure: time is an argument.
 */
#ifndef QUORATE_HTTP_SYNTAX_GUARD_H
#define QUORATE_HTTP_SYNTAX_GUARD_H

#include "proxy/http/syntax/hpack.h"
#include "quorate/limits.h"

/* QUO_FLOOD(NAME, name, text) */
#define QUO_FLOODS(QUO_FLOOD)                                                                      \
    QUO_FLOOD(RESETS, resets, "requests cancelled before they were answered")                      \
    QUO_FLOOD(CONTROL, control, "frames that ask for nothing")                                     \
    QUO_FLOOD(HEADERS, headers, "header blocks that are too large")                                \
    QUO_FLOOD(BODIES, bodies, "unfinished request bodies")                                         \
    QUO_FLOOD(DEAF, deaf, "frames sent while our answers are not read")

enum quo_flood {
    QUO_FLOOD_NONE = 0,
#define QUO_FLOOD(NAME, name, text) QUO_FLOOD_##NAME,
    QUO_FLOODS(QUO_FLOOD)
#undef QUO_FLOOD
        QUO_FLOOD_COUNT
};

/* Returns the lower-case name of a flood. Static storage. */
const char *quo_flood_name(enum quo_flood flood);

/* Cancelled requests and frames that cancel them, a second. A client may give up at once all that
 * it has under way. */
#define QUO_GUARD_RESETS_MAX (2u * QUO_HTTP_STREAMS_MAX)
/* Requests after which it matters how many of them are cancelled. */
#define QUO_GUARD_SHARE_AFTER (2u * QUO_HTTP_STREAMS_MAX)
#define QUO_GUARD_CONTROL_MAX 1000u      /* a second */
#define QUO_GUARD_BLOCK_MAX (64u * 1024) /* bytes of one header block, compressed */
#define QUO_GUARD_BLOCK_FRAMES_MAX 32u   /* frames of one header block */
/* Fields of one header block. Up to so many, a request with too many gets an answer. */
#define QUO_GUARD_FIELDS_MAX (4u * QUO_HTTP_HEADER_COUNT_MAX)
/* The library keeps this many bytes for each field of a block, and two for each of its bytes. */
#define QUO_GUARD_FIELD_COST 128u
#define QUO_GUARD_HEAD_SMALL (16u * 1024) /* so much of that is not counted */
/* The rest, of all requests of one connection: enough if each has the most that is allowed. */
#define QUO_GUARD_HEADS_MAX (48u * 1024 * 1024)
#define QUO_GUARD_BODIES_MAX                                                                       \
    (128ull * 1024 * 1024)        /* unfinished bodies of one connection, bytes                    \
                                   */
#define QUO_GUARD_DEAF_MAX 20000u /* frames while a write is stuck */
/* Frames of one refused body that may be on their way: the library's window, in frames of 16 KiB,
 * and as many smaller ones. */
#define QUO_GUARD_LATE 2048u
#define QUO_GUARD_LATE_MAX (16u * QUO_GUARD_LATE)
/* Streams with a body under way, and some that are about to be refused. */
#define QUO_GUARD_STREAMS (QUO_HTTP_STREAMS_MAX + 32u)

struct quo_guard {
    uint32_t preface; /* bytes of the connection preface still to come */
    uint32_t payload; /* bytes of the current frame's payload still to come */
    uint8_t head_len; /* bytes of the next frame header that came */
    uint8_t head[9];

    uint32_t block_bytes; /* of the header block under way */
    uint32_t block_frames;
    struct quo_hpack_count block;
    /* These describe the current frame's payload, if it belongs to a block. */
    bool in_block, is_padded;
    uint8_t priority; /* bytes before the fields that are still to come */
    uint8_t padding;  /* bytes after them */

    uint32_t head_bytes; /* that blocks may still take beyond QUO_GUARD_HEAD_SMALL each */
    uint32_t largest;    /* the same, of one block */

    uint64_t second;    /* the current one */
    uint32_t resets;    /* in it */
    uint32_t control;   /* in it */
    uint32_t requests;  /* less an eighth every second */
    uint32_t cancelled; /* the same */
    uint32_t deaf;      /* Counts frames received in a row while the client reads nothing. */

    uint32_t late;    /* frames of refused bodies that may still come */
    uint32_t highest; /* stream that was opened */
    uint64_t body_bytes;
    uint64_t unseen_bytes; /* of bodies that the library keeps for streams that are not listed */
    uint32_t stream_count;
    struct {
        uint32_t id;
        uint32_t bytes;
        bool is_refused;
    } streams[QUO_GUARD_STREAMS];
};

void quo_guard_init(struct quo_guard *guard);

/* Takes the next bytes of the connection. `deaf`: a write is under way and has made no progress
 * since the last call. */
enum quo_flood quo_guard_feed(struct quo_guard *guard, struct quo_slice bytes, bool deaf,
                              uint64_t mono_us);

/* Bytes of unfinished bodies and large header blocks that the connection makes us keep. */
static inline uint64_t quo_guard_buffered_size(const struct quo_guard *guard)
{
    return guard->body_bytes + guard->unseen_bytes + guard->head_bytes;
}
/* Only so many requests are left: the header blocks of all others are gone. */
void quo_guard_open(struct quo_guard *guard, uint32_t requests);

/* The library keeps so many bytes of unfinished bodies. That can be more than the guard has
 * counted, because streams that the library has reset may fill the guard's list. */
void quo_guard_bodies(struct quo_guard *guard, uint64_t bytes);

/* A request was answered before its body had come, which is dropped from now on and holds nothing.
 */
void quo_guard_refused(struct quo_guard *guard, uint32_t stream);
/* Notes that the client was told to stop sending this stream. Frames that come before it knows are
 * no flood. */
void quo_guard_stopped(struct quo_guard *guard, uint32_t stream);

/* A request went away unanswered while the connection stands, whichever side reset its stream. */
enum quo_flood quo_guard_cancelled(struct quo_guard *guard, uint64_t mono_us);

#endif
