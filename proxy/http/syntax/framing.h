/* These pure functions alone decide where one HTTP/1 request ends and the next begins (RFC 9112).
 * If two programs disagree about that, one of them takes one request for two. So anything ambiguous
 * is refused, and the bytes after it are never parsed. */
#ifndef QUORATE_HTTP_SYNTAX_FRAMING_H
#define QUORATE_HTTP_SYNTAX_FRAMING_H

#include "proxy/http/syntax/headers.h"

enum quo_framing {
    QUO_FRAMING_WHOLE = 0,
    QUO_FRAMING_MORE, /* More bytes are needed. */
    QUO_FRAMING_BAD,
};

/* A request line and its header fields. Slices point into the bytes that were read. */
struct quo_head {
    struct quo_slice method;
    struct quo_slice target;
    struct quo_slice host; /* The host of a full URL, or else the Host field; may be empty. */
    bool is_11;            /* The version is HTTP/1.1 rather than HTTP/1.0. */
    bool persists;         /* The client wants to send further requests. */
    bool is_chunked;
    bool has_length;
    uint64_t length;       /* The body's size; above UINT64_MAX / 10 if the number overflows. */
    bool expects_continue; /* The client may hold back the body until 100 Continue, or for ever. */
    bool expects_other;    /* Expect has a value other than 100-continue. */
    /* The number of fields, including those that did not fit into `headers`. Host, Content-Length,
     * Transfer-Encoding, Expect and Upgrade are neither counted nor stored. */
    size_t field_count;
    size_t size; /* In bytes, including the empty line. */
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

/* Returns whether an incomplete head may now be complete, which is cheaper than parsing it again.
 * `known` is the number of bytes at the previous attempt. */
bool quo_head_may_be_complete(const uint8_t *bytes, size_t len, size_t known);

/* The state of decoding a chunked body. It starts as all zero. */
struct quo_chunks {
    uint8_t state;
    uint8_t digits;     /* The digits read of the chunk's size. */
    uint32_t line_size; /* The total bytes of extensions and trailers. */
    uint64_t left;      /* The bytes left in the chunk. */
};

/* Decodes the next bytes of a chunked body in place, moving *ret_content bytes of content to the
 * front. *ret_taken is the number of input bytes that belong to the body; with QUO_FRAMING_WHOLE
 * more may follow, which stay where they are. Returns QUO_FRAMING_BAD with the reason as above. */
enum quo_framing quo_chunks_decode(struct quo_chunks *chunks, uint8_t *bytes, size_t len,
                                   size_t *ret_content, size_t *ret_taken, const char **ret_why);

#endif
