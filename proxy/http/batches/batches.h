/* Batches: body.c and line.c make a request of each line, batch.c serves them side by side or
 * atomic.c as one operation, and answer.c writes the lines of the answer. */
#ifndef QUORATE_HTTP_BATCHES_BATCHES_H
#define QUORATE_HTTP_BATCHES_BATCHES_H

#include "proxy/http/common/answer.h"
#include "quorate/metrics.h"

/* The body of a batch: lines of JSON (https://github.com/ndjson/ndjson-spec), as programs write
 * them. Ends of lines are those of Unix or Windows, the last one may be missing, and blank lines
 * stand for nothing. Pure.
 */

/* Whether a request is a batch whose lines can be looked at one by one. An atomic one may have an
 * Idempotency-Key. Returns true with the
 * lines, borrowed from the body; or false with a problem: BODY_TYPE_UNSUPPORTED, BAD_QUERY,
 * BAD_HEADER, VALUE_TOO_LARGE, BAD_BODY. */
bool quo_batch_body_check(const struct quo_http_request *request, bool is_atomic,
                          struct quo_slice *ret_lines, struct quo_problem *problem);

/* Takes the next line that is not blank off the rest. Returns false at the end. */
bool quo_batch_take_line(struct quo_slice *rest, struct quo_slice *ret);

/* One line of a batch: from JSON to the request that it stands for.
 *
 *   {"op": "put", "ns": "default", "key": "a", "value": "text", "level": "strong"}
 *
 * is PUT /v1/kv/default/a?level=strong with that body: whatever a member means, it means as part of
 * that request, and it is the reader of requests that judges it.
 *
 *   op                   one of those in line.c
 *   ns, key              text; key-base64 instead of key if it is none
 *   value, base64        the body of put, patch, append: as text or as any bytes
 *   by, min, max         numbers of add, as such or as text
 *   elements             of a set, for add-elements and remove-elements: a list of texts
 *   content-type, if-match, if-none-match, prefer, session-token    headers
 *   idempotency-key      a header too: the key itself without quotes
 *   anything else        a parameter of the query: text, a number, or true and false for 1 and 0
 *
 * Memory is allocated for the request only.
 */

#define QUO_BATCH_HEADERS_MAX 8u

struct quo_batch_line {
    struct quo_http_request request; /* borrows from what follows */
    struct quo_http_header headers[QUO_BATCH_HEADERS_MAX];
    bool is_check; /* `request` deletes the key, but only its condition is meant */
    uint8_t *members;
    char *text;
};

/* Returns true with *ret, to be freed, or false with a problem: BAD_BODY, VALUE_TOO_LARGE, or
 * OVERLOADED when out of memory. */
bool quo_batch_line_parse(struct quo_slice line, struct quo_batch_line *ret,
                          struct quo_problem *problem);
void quo_batch_line_free(struct quo_batch_line *line);

/* One line of the answer to a batch: what a request would have been answered, as JSON.
 *
 *   {"status":200,"etag":"\"...\"","consistency-receipt":"...","content-type":"text/plain",
 *    "value":"text"}
 *
 *   status     that of the answer
 *   outcome    of writes
 *   headers    by their names, as text: those that say something of the operation
 *   value      a value that is text: UTF-8 without control characters but those of lines and tabs
 *   base64     a value that is none
 *   document   a document of ours, as it is; `problem` for a failure
 *
 * The last line counts: {"summary":{"lines":3,"succeeded":2,"failed":1,"unknown":0}}.
 */

/* Lines answered; those that failed with an unknown outcome among `failed` as well. */
struct quo_batch_sum {
    uint32_t lines, succeeded, failed, unknown;
};

/* Appends the line and counts it. `out` is marked failed when out of memory. */
void quo_batch_answer_add(const struct quo_answer *answer, bool is_write, struct quo_text *out,
                          struct quo_batch_sum *sum);
void quo_batch_answer_sum(const struct quo_batch_sum *sum, struct quo_text *out);

/* What the lines of an atomic batch may be: writes of keys of kind cas, all or none of which take
 * effect, or reads of such keys as of one moment. Pure.
 */

/* Whether the request of a line, as it was read, can be one; `line` is that request. Returns false
 * with a problem. */
bool quo_atomic_check_line(const struct quo_http_request *line, const struct quo_wish *wish,
                           struct quo_problem *problem);

/* Whether the lines go together: 2 to QUO_ATOMIC_MAX of different keys, all reads or all writes.
 * *ret_line: the one that the problem is about, from 1; 0: all. */
bool quo_atomic_check(const struct quo_wish *const *wishes, size_t count, uint32_t *ret_line,
                      struct quo_problem *problem);

/* What the lines need of their namespaces: level strong, or more where it is asked for.
 * `timeout_ms` 0: that of the namespace. */
struct quo_consistency quo_atomic_request_consistency(const struct quo_wish *wish,
                                                      uint32_t timeout_ms);

/* Of writes whose lines were read with the Idempotency-Key of the batch: a digest of all of them,
 * without the bits of QUO_PART_LINES. */
uint64_t quo_atomic_digest(const struct quo_wish *const *wishes, size_t count);

struct quo_http_exchange;
/* Begins an atomic batch with these lines. */
void quo_atomic_begin(struct quo_http_exchange *exchange, struct quo_slice text);

#endif
