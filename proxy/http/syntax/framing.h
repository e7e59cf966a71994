/* Where one HTTP/1 request ends and the next one begins (RFC 9112), judged here and nowhere else.
 * Two programs that disagree about it take one request for two: whatever can be read in two ways is
 * refused, and what follows it is never looked at. Pure.
 */
#ifndef QUORATE_HTTP_SYNTAX_FRAMING_H
#define QUORATE_HTTP_SYNTAX_FRAMING_H

#include "proxy/http/syntax/headers.h"

enum quo_framing {
    QUO_FRAMING_WHOLE = 0,
    QUO_FRAMING_MORE, /* bytes are missing */
    QUO_FRAMING_BAD,
};

/* A request line and its header fields. Slices point into the bytes that were read. */
struct quo_head {
    struct quo_slice method;
    struct quo_slice target;
    struct quo_slice host; /* of the target if it is a whole URL; empty: none was given */
    bool is_11;            /* HTTP/1.1; else HTTP/1.0 */
    bool persists;         /* the client wants to send further requests */
    bool is_chunked;
    bool has_length;
    uint64_t length;       /* of the body; a number that does not fit is above UINT64_MAX / 10 */
    bool expects_continue; /* and may send no body before that, or none at all */
    bool expects_other;    /* what nobody knows */
    /* Fields in `headers`, and those that had no room there. Host, Content-Length,
     * Transfer-Encoding, Expect and Upgrade are not among them. */
    size_t field_count;
    size_t size; /* in bytes, with the empty line */
};

/* The host and port of a target that is a whole URL, "http://host:80/path", as clients send it to
 * what they take for a proxy of theirs (RFC 9112 section 3.2.2). `data` is NULL for any other
 * target. */
struct quo_slice quo_target_authority(struct quo_slice target);

/* Reads a head from the first bytes of a request. Names of fields become lower case in place, and
 * the first `max` fields are written to `headers`.
 * Returns QUO_FRAMING_BAD with the reason in *ret_why, a sentence in static storage. */
enum quo_framing quo_head_parse(uint8_t *bytes, size_t len, struct quo_http_header *headers,
                                size_t max, struct quo_head *ret, const char **ret_why);

/* Whether a head that was not whole may be whole now: cheaper than to read it again. `known`: its
 * bytes at that time. */
bool quo_head_may_end(const uint8_t *bytes, size_t len, size_t known);

/* A chunked body under way; all zero at its beginning. */
struct quo_chunks {
    uint8_t state;
    uint8_t digits;     /* of the size of the chunk */
    uint32_t line_size; /* bytes of extensions and trailers, all together */
    uint64_t left;      /* of the chunk */
};

/* Takes the next bytes of a chunked body and moves what is content to their front, *ret_content
 * bytes. *ret_taken: how many belong to the body; with QUO_FRAMING_WHOLE others may follow, which
 * stay where they are. Returns QUO_FRAMING_BAD with the reason as above. */
enum quo_framing quo_chunks_decode(struct quo_chunks *chunks, uint8_t *bytes, size_t len,
                                   size_t *ret_content, size_t *ret_taken, const char **ret_why);

#endif
