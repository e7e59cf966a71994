/* From the outcome of an operation to status, headers and body. Pure.
 */
#ifndef QUORATE_HTTP_COMMON_ANSWER_H
#define QUORATE_HTTP_COMMON_ANSWER_H

#include "proxy/http/common/receipt.h"
#include "proxy/http/common/wish.h"
#include "proxy/session/token.h"
#include "quorate/metrics.h"
#include "quorate/slot.h"

#define QUO_HTTP_BATCH_TYPE "application/x-ndjson"

#define QUO_ANSWER_HEADERS_MAX 20u
/* A path, which only one header of an answer holds, and the rest. */
#define QUO_ANSWER_TEXT_MAX (QUO_OPERATION_PATH_MAX + QUO_RECEIPT_MAX + QUO_TOKEN_TEXT_MAX + 1024u)

/* One answer. Header values are static, in `text`, or in the record or the page. */
struct quo_answer {
    int status;
    enum quo_effectuality outcome; /* of a write */
    bool has_length;               /* Content-Length is sent */
    bool has_document;             /* the body is JSON of ours, and no stored value */
    bool lacks_memory;     /* it is not complete, and quo_http_reply sends a problem instead */
    struct quo_slice body; /* borrowed; `document`, the record's value, or a page */
    size_t header_count;
    uint32_t passing; /* a bit for each header whose value is neither static nor in `text` */
    struct quo_http_header headers[QUO_ANSWER_HEADERS_MAX]; /* names are static */
    size_t text_len;
    char text[QUO_ANSWER_TEXT_MAX];
    char document[QUO_PROBLEM_DOCUMENT_MAX];
};

/* What every answer says of its request. */
struct quo_answer_facts {
    const char *request_id;
    uint64_t total_us;
    uint32_t line; /* of an atomic batch, that the answer is about, from 1; 0: none */
};

/* What was asked for, of a data operation. */
struct quo_operation {
    enum quo_route route;
    enum quo_method method;
    struct quo_consistency consistency;
    /* Of GET and HEAD of what has an ETag; empty: none. */
    struct quo_slice if_match, if_none_match;

    const struct quo_namespace *ns;
    struct quo_slice key;              /* or name, or prefix */
    struct quo_version newer_than;     /* TIMELINE: `after` */
    bool is_restore;                   /* an append with an id */
    struct quo_slice element;          /* ELEMENT */
    enum quo_condition_type condition; /* of a write */
    bool has_weak_tag;                 /* in its If-Match */
    bool prefers_representation;
    bool numbers_are_text;                 /* of a counter */
    struct quo_operation_id id;            /* OPERATION, RESOLVE */
    uint32_t limit;                        /* listings, whose `key` is the prefix */
    enum quo_collection listed;            /* listings: whose names; NONE: keys */
    struct quo_ask ask;                    /* listings and CLUSTER, as it was said */
    bool wants_values;                     /* listings */
    bool wants_bytes;                      /* listings and TIMELINE */
    bool wants_lines;                      /* of LIST */
    struct quo_list_partitions partitions; /* of LIST */
};

/* Takes over what the answer will need; `if_match`, `if_none_match` and `key` stay empty. */
struct quo_operation quo_operation_of(const struct quo_wish *wish);

/* Whether what was read, FOUND or ABSENT, is another answer than the one that the client has: not
 * 304, and not 404 unless the client knows a value. */
bool quo_answer_is_news(const struct quo_operation *operation, const struct quo_response *response);

/* Adds the header with which the session goes on; without memory for that, the client keeps what it
 * has. */
void quo_answer_add_token(struct quo_answer *answer, const struct quo_token *token,
                          const struct quo_token_secret *secret);

/* Makes the answer to POST /v1/sessions:merge. */
void quo_answer_merged(const struct quo_token *token, const struct quo_token_secret *secret,
                       const struct quo_answer_facts *facts, struct quo_answer *ret);

/* Makes the answer for a failure. */
void quo_answer_problem(const struct quo_problem *problem, const struct quo_answer_facts *facts,
                        struct quo_answer *ret);

/* Makes an answer with a body that outlives it. `type` is static. */
void quo_answer_page(int status, const char *type, struct quo_slice body,
                     const struct quo_answer_facts *facts, struct quo_answer *ret);

/* Makes the answer to `/`, which depends on what the client accepts. `policy`: what a browser may
 * do with the page, copied; NULL: it is text. */
void quo_answer_index(struct quo_slice body, const char *policy,
                      const struct quo_answer_facts *facts, struct quo_answer *ret);

/* Makes the answer to OPTIONS. */
void quo_answer_options(uint32_t allowed, const struct quo_answer_facts *facts,
                        struct quo_answer *ret);

/* Lets a page of `origin`, which outlives the answer, read it, and if it is an answer to OPTIONS,
 * send further requests (Fetch standard, "CORS protocol"). An empty one: the request came from no
 * page that may. Only for proxies that let pages of others in. */
void quo_answer_share(struct quo_answer *answer, struct quo_slice origin);

/* What answers are put together from. */

/* The headers of a request on which it depends how new the answer to a read is. */
#define QUO_VARY_READS "consistency, session-token"
/* Of a request for the index: a page or a text. */
#define QUO_VARY_INDEX "accept"

/* One data operation that was answered. */
struct quo_answer_case {
    const struct quo_operation *operation;
    const struct quo_response *response;
    const struct quo_map *map;
    const struct quo_answer_facts *facts;
};

/* Begins an answer with its Request-Id. */
void quo_answer_begin(struct quo_answer *answer, int status, const struct quo_answer_facts *facts);
/* Begins the answer to a data operation: Server-Timing, the receipt, and of a consensus write its
 * name. */
void quo_answer_begin_data(struct quo_answer *answer, int status, const struct quo_answer_case *of);

/* `name` and `value` are static. Inline, so that lengths of literals are no work. */
static inline void quo_answer_add(struct quo_answer *answer, const char *name,
                                  struct quo_slice value)
{
    QUO_INVARIANT(answer->header_count < QUO_ANSWER_HEADERS_MAX);
    answer->headers[answer->header_count].name = quo_slice_of(name);
    answer->headers[answer->header_count++].value = value;
}

/* The same with a value that outlives the answer, but not its sending. */
static inline void quo_answer_add_passing(struct quo_answer *answer, const char *name,
                                          struct quo_slice value)
{
    answer->passing |= 1u << answer->header_count;
    quo_answer_add(answer, name, value);
}

void quo_answer_add_copy(struct quo_answer *answer, const char *name, const char *value);
/* Server-Timing (W3C), milliseconds. `quorum_us` is NULL when no replica was asked. */
void quo_answer_add_timing(struct quo_answer *answer, const struct quo_answer_facts *facts,
                           const uint64_t *quorum_us);
/* Cache-Control: a copy is shown only after asking here, since only replicas know whether it is
 * still true. Every answer has it, or caches would keep what they keep by default, such as a 404.
 */
void quo_answer_add_caching(struct quo_answer *answer);
/* Quorate-Ttl: how long the value shown will still be there, in seconds; nothing if it stays. */
void quo_answer_add_ttl(struct quo_answer *answer, const struct quo_response *response);
/* Returns it, NUL-terminated, borrowed from the answer. */
const char *quo_answer_add_etag(struct quo_answer *answer, struct quo_version version);
/* The same for an answer that may differ in what does not matter (RFC 9110 section 8.8.1). Returns
 * what stands behind the W/. */
const char *quo_answer_add_weak_etag(struct quo_answer *answer, struct quo_version version);
/* Idempotent-Replayed, if an earlier attempt did it. */
void quo_answer_add_replayed(struct quo_answer *answer, const struct quo_response *response);
/* Both of them, of what a write has made. */
void quo_answer_add_change(struct quo_answer *answer, const struct quo_response *response);
/* Content-Location: the path of the key's value. */
void quo_answer_add_location(struct quo_answer *answer, const struct quo_operation *operation);
/* Link to the operation of a write; returns its path, borrowed from the answer. */
struct quo_slice quo_answer_add_operation_link(struct quo_answer *answer,
                                               const struct quo_operation *operation,
                                               const struct quo_operation_id *id);
/* Keeps the conditions of a read (RFC 9110 section 13.2.2) of what is there; `etag` is "" if it has
 * none. Returns false if that has made the whole answer, 412 or 304. */
bool quo_answer_meets(const struct quo_answer_case *of, const char *etag, struct quo_answer *ret);
/* Whether what was read is another answer than the one that the client has, as quo_answer_is_news.
 * `tag`: its ETag, if it is there. */
bool quo_answer_tag_is_news(const struct quo_operation *operation, bool is_there,
                            struct quo_version tag);
/* The failure of an If-Match that does not list `etag`, of what is there. `has_weak_tag`: it lists
 * one that would match if it were strong, or may. */
void quo_answer_mismatch(const char *etag, bool has_weak_tag, struct quo_problem *ret);
/* The value of a record as body, with its type. */
void quo_answer_add_value(struct quo_answer *answer, const struct quo_record *record);
/* A JSON document as the body; an empty one means that there was no memory for it. */
void quo_answer_add_json(struct quo_answer *answer, struct quo_slice json);
/* A short one, of numbers and of strings that need no escapes. */
void quo_answer_print_json(struct quo_answer *answer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The document that says what failed, with its status and headers. */
void quo_answer_add_document(struct quo_answer *answer, const struct quo_problem *problem,
                             const struct quo_answer_facts *facts);

/* Adds the document of quo_failure_problem, with advice that leads where the answer does. */
void quo_answer_add_failure(struct quo_answer *answer, const struct quo_answer_case *of,
                            struct quo_problem *problem);

/* The kinds of answers. Each makes a whole one. */

/* To FOUND and ABSENT, of a key. */
void quo_answer_read(const struct quo_answer_case *of, struct quo_answer *ret);
/* To WRITTEN. */
void quo_answer_written(const struct quo_answer_case *of, struct quo_answer *ret);
/* To DECLINED. */
void quo_answer_declined(const struct quo_answer_case *of, struct quo_answer *ret);
/* The seconds after which a record, or a slot, that remembers too many operations has room. */
uint32_t quo_answer_room_s(const struct quo_answer_case *of);
/* What UNAVAILABLE, TIMEOUT and REFUSED are called; without the operation. */
void quo_failure_problem(const struct quo_answer_case *of, struct quo_problem *problem);
/* To them. */
void quo_answer_failure(const struct quo_answer_case *of, struct quo_answer *ret);

/* The failure that a declined write is answered with. Requires a code other than DONE. */
enum quo_problem_type quo_declined_problem(enum quo_change_code code);

/* The version that a write has given the key; none: it made none. */
struct quo_version quo_response_changed(const struct quo_response *response);
/* The record that a response shows; NULL: there is none. A tombstone is one. */
const struct quo_record *quo_response_record(const struct quo_response *response);
/* The same, but NULL for a tombstone. */
const struct quo_record *quo_response_value(const struct quo_response *response);

/* Of the result of a job that reads a page, which has no record of its own. */
#define QUO_RESPONSE_OF_PAGE(page)                                                                 \
    ((struct quo_response){.verdict = (page)->verdict,                                             \
                           .outcome = QUO_NOT_APPLIED,                                             \
                           .refusal = (page)->refusal,                                             \
                           .receipt = (page)->receipt,                                             \
                           .elapsed_us = (page)->elapsed_us})
/* Begins the answer with a page. Returns false if it has made the whole answer, to a failure. */
bool quo_answer_begin_page(const struct quo_answer_case *of, struct quo_answer *ret);

#endif
