/* The header fields of a request. Pure.
 */
#ifndef QUORATE_HTTP_SYNTAX_HEADERS_H
#define QUORATE_HTTP_SYNTAX_HEADERS_H

#include "api/shared/base/period.h"
#include "proxy/text/words.h"

struct quo_http_header {
    struct quo_slice name; /* lower case */
    struct quo_slice value;
};

struct quo_origins;

/* A request as it came. */
struct quo_http_request {
    struct quo_slice method;
    struct quo_slice target;    /* never normalised: keys may hold %2F and %00 */
    struct quo_slice authority; /* host and port as the client has them; empty: not known */
    const struct quo_http_header *headers;
    size_t header_count;
    struct quo_slice body;
    const struct quo_origins *origins; /* whose pages may use the API; NULL: its own alone */
    struct quo_period period;          /* of the batch, if the request is one of its lines */
    uint64_t pass;                     /* A line inherits the Quorate-Closing of its batch. */
    bool is_line_of_browser;           /* It is a line of a batch that came with an Origin. */
    bool may_name_ledger; /* It is a line that books or checks, and so writes no plain value. */
};

/* Finds a header by its lower-case name; of several the first. Returns NULL when there is none. */
static inline const struct quo_http_header *
quo_request_header(const struct quo_http_request *request, const char *name)
{
    const struct quo_slice wanted = quo_slice_of(name);

    for (size_t i = 0; i < request->header_count; i++) {
        if (quo_slice_equal(request->headers[i].name, wanted))
            return &request->headers[i];
    }
    return NULL;
}

/* Returns a copy of the request with all its bytes, in one block of *ret_size bytes that the caller
 * frees. Returns NULL when out of memory. */
struct quo_http_request *quo_request_copy(const struct quo_http_request *request, size_t *ret_size);

/* Returns how many lines of that name there are. */
size_t quo_request_header_count(const struct quo_http_request *request, const char *name);

/* Joins the lines of a list header with commas (RFC 9110 section 5.3). Returns the whole length, of
 * which at most `size` bytes were written; 0 when there is no such header. */
size_t quo_request_join_header_values(const struct quo_http_request *request, const char *name,
                                      char *out, size_t size);

/* Returns the first four fields of the traceparent header (W3C Trace Context), borrowed from the
 * request. The result is empty if the header is missing, repeated or invalid. */
struct quo_slice quo_request_traceparent(const struct quo_http_request *request);

/* Returns whether `text` is a token of 1 to `max` characters (RFC 9110 section 5.6.2). */
bool quo_is_token(struct quo_slice text, size_t max);

/* Returns whether `field` names the media type `type` (lower case), whatever its parameters. */
bool quo_is_media_type(struct quo_slice field, const char *type);

/* The Prefer header (RFC 7240). Pure.
 */

/* Returns whether the client prefers the value in the answer to a write: return=representation, and
 * no other `return` before it. What cannot be understood is ignored, as RFC 7240 has it. */
bool quo_prefers_representation(const struct quo_http_request *request);

/* Returns whether the client prefers session=passive, so that a write should not wait for the sake
 * of its session token. */
bool quo_prefers_passive_session(const struct quo_http_request *request);

/* Whether a check of an atomic batch is that of a fencing token: check=fence. */
bool quo_prefers_fence_check(const struct quo_http_request *request);

/* "Authorization: Bearer TOKEN" (RFC 6750 section 2.1). Pure.
 */

/* Finds the token in the value of the field. Returns false for another scheme, and for what is no
 * token: QUO_BEARER_MIN to QUO_BEARER_MAX letters, digits and - . _ ~ + / =. Nothing of such a
 * value may be shown to anybody: it may be a token in the wrong place. */
bool quo_parse_bearer_authorization(struct quo_slice value, struct quo_slice *ret);

/* Parses a token that comes in "Basic", as the password of any user (RFC 7617). *ret borrows from
 * `out`. */
#define QUO_BASIC_MAX 513u /* bytes of user, colon and password */
bool quo_parse_basic_auth_password(struct quo_slice value, uint8_t out[QUO_BASIC_MAX],
                                   struct quo_slice *ret);

#endif
