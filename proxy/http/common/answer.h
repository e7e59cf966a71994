/* These pure functions turn the outcome of an operation into status, headers and body. */
#ifndef QUORATE_HTTP_COMMON_ANSWER_H
#define QUORATE_HTTP_COMMON_ANSWER_H

#include "proxy/http/common/parsed.h"
#include "proxy/http/common/receipt.h"
#include "proxy/session/token.h"
#include "quorate/metrics.h"
#include "quorate/slot.h"

#define QUO_HTTP_BATCH_TYPE "application/x-ndjson"

#define QUO_ANSWER_HEADERS_MAX 22u
/* This is room for one path, since only one header holds a path, and for the other values. */
#define QUO_ANSWER_TEXT_MAX (QUO_OPERATION_PATH_MAX + QUO_RECEIPT_MAX + QUO_TOKEN_TEXT_MAX + 1024u)

/* An HTTP response. Its header values are static, or point into `text`, a record or a page. */
struct quo_answer {
    int status;
    enum quo_effectuality outcome; /* Whether a write took effect. */
    enum quo_problem_type problem; /* Set only if the body is a problem document. */
    bool has_length;               /* Content-Length is sent. */
    bool has_document;             /* The body is JSON that the proxy made, not a stored value. */
    bool lacks_memory;     /* It is incomplete, so quo_http_reply sends a problem instead. */
    struct quo_slice body; /* Borrowed from `document`, the record's value, or a page. */
    size_t header_count;
    uint32_t passing; /* A bit for each header whose value is neither static nor in `text`. */
    struct quo_http_header headers[QUO_ANSWER_HEADERS_MAX]; /* The names are static. */
    size_t text_len;
    char text[QUO_ANSWER_TEXT_MAX];
    char document[QUO_PROBLEM_DOCUMENT_MAX];
};

/* The facts about its request that every response reports. */
struct quo_answer_facts {
    const char *request_id;
    uint64_t total_us;
    /* The name of the node that the request has waited for longest, or NULL. It is set only for
     * requests that get a receipt, because no others may learn names. */
    const char *node;
    uint64_t node_us;
    uint32_t line; /* The line of an atomic batch that is meant, from 1, or 0 for none. */
};

/* The parts of a data request that are needed to write its response. */
struct quo_operation {
    enum quo_route route;
    enum quo_method method;
    struct quo_consistency consistency;
    /* The conditions of a GET or HEAD of something with an ETag; empty if not given. */
    struct quo_slice if_match, if_none_match;

    const struct quo_namespace *ns;
    struct quo_slice key;              /* The key, a collection's name, or a prefix. */
    struct quo_version newer_than;     /* TIMELINE: the parameter `after`. */
    bool is_restore;                   /* The request is an append with an id. */
    struct quo_slice element;          /* Only for the route ELEMENT. */
    enum quo_condition_type condition; /* Only for writes. */
    uint64_t bytes_held;               /* The namespace's space if it exceeds its quota; else 0. */
    bool has_weak_tag;                 /* If-Match lists a weak tag. */
    bool prefers_representation;
    bool numbers_are_text;                 /* A counter's numbers are shown as strings. */
    struct quo_operation_id id;            /* Only for OPERATION and RESOLVE. */
    uint32_t limit;                        /* For listings, whose `key` is the prefix. */
    enum quo_collection listed;            /* The type of collection listed; NONE for keys. */
    struct quo_ask ask;                    /* Listings and CLUSTER: as the client gave it. */
    bool wants_values;                     /* Only for listings. */
    bool wants_bytes;                      /* Only for listings and TIMELINE. */
    bool wants_lines;                      /* Only for LIST. */
    struct quo_list_partitions partitions; /* Only for LIST. */
    struct quo_slice until;                /* LIST ends before this key, unless it is empty. */
};

/* Copies what the response will need. The slices stay empty. */
struct quo_operation quo_operation_from_parsed(const struct quo_parsed *parsed);

/* Returns whether the result of a read, FOUND or ABSENT, differs from what the client has. It does
 * not if the status would be 304, or 404 for a client that knows no value. */
bool quo_value_is_new_to_client(const struct quo_operation *operation,
                                const struct quo_response *response);

/* Adds the Session-Token header. If memory runs out, the header is left out and the client keeps
 * its old token. */
void quo_answer_add_session_token(struct quo_answer *answer, const struct quo_token *token,
                                  const struct quo_token_secret *secret);

/* Makes the answer to POST /v1/sessions:merge, and to GET /v1/sessions:begin. */
void quo_answer_for_session_merge(const struct quo_token *token,
                                  const struct quo_token_secret *secret,
                                  const struct quo_answer_facts *facts, struct quo_answer *ret);

/* Makes the answer for a failure. */
void quo_answer_for_problem(const struct quo_problem *problem, const struct quo_answer_facts *facts,
                            struct quo_answer *ret);

/* Makes an answer with a body that outlives it. `type` is static. */
void quo_answer_with_body(int status, const char *type, struct quo_slice body,
                          const struct quo_answer_facts *facts, struct quo_answer *ret);

/* Makes the response to `/`, which depends on what the client accepts. `policy` is the page's
 * Content-Security-Policy, and is copied; NULL means that the body is plain text. */
void quo_answer_for_index_page(struct quo_slice body, const char *policy,
                               const struct quo_answer_facts *facts, struct quo_answer *ret);

/* Makes the answer to OPTIONS. */
void quo_answer_for_http_options(uint32_t allowed, const struct quo_answer_facts *facts,
                                 struct quo_answer *ret);

/* Adds the CORS headers that let a web page from `origin` read the response or, after OPTIONS, send
 * further requests (Fetch standard, "CORS protocol"). `origin` must outlive the response, and is
 * empty if no allowed page sent the request. Call this only if the proxy allows other origins. */
void quo_answer_add_cors_headers(struct quo_answer *answer, struct quo_slice origin);

/* The building blocks of responses */

/* The request headers that determine how fresh the response to a read is. */
#define QUO_VARY_READS "consistency, session-token"
/* The request header that selects the index as HTML or as plain text. */
#define QUO_VARY_INDEX "accept"

/* A finished data operation, with everything that its response is made from. */
struct quo_answer_case {
    const struct quo_operation *operation;
    const struct quo_response *response;
    const struct quo_map *map;
    const struct quo_answer_facts *facts;
};

/* Begins an answer with its Request-Id. */
void quo_answer_begin(struct quo_answer *answer, int status, const struct quo_answer_facts *facts);
/* Begins the response to a data operation with Server-Timing, the receipt and, for a consensus
 * write, its Operation-Id. */
void quo_answer_begin_with_receipt(struct quo_answer *answer, int status,
                                   const struct quo_answer_case *of);

/* Adds a header whose `name` and `value` are static. It is inline so that the compiler computes the
 * lengths of literals. */
static inline void quo_answer_add_header(struct quo_answer *answer, const char *name,
                                         struct quo_slice value)
{
    QUO_INVARIANT(answer->header_count < QUO_ANSWER_HEADERS_MAX);
    answer->headers[answer->header_count].name = quo_slice_of(name);
    answer->headers[answer->header_count++].value = value;
}

/* Adds a header whose value outlives the answer but may be gone before it has been sent. */
static inline void quo_answer_add_borrowed_header(struct quo_answer *answer, const char *name,
                                                  struct quo_slice value)
{
    answer->passing |= 1u << answer->header_count;
    quo_answer_add_header(answer, name, value);
}

void quo_answer_add_header_copy(struct quo_answer *answer, const char *name, const char *value);
#define QUO_TIMING_MAX (128u + QUO_NAME_MAX)
/* Writes the value of Server-Timing (W3C), in milliseconds, and returns its length. `quorum_us` is
 * NULL if no replica was asked. */
size_t quo_server_timing_format(const struct quo_answer_facts *facts, const uint64_t *quorum_us,
                                char out[QUO_TIMING_MAX]);
void quo_answer_add_server_timing(struct quo_answer *answer, const struct quo_answer_facts *facts,
                                  const uint64_t *quorum_us);
/* Adds Cache-Control, which makes caches revalidate: only the replicas know whether a copy is still
 * current. Every response has it, or caches would keep what they keep by default, such as a 404. */
void quo_answer_add_cache_control(struct quo_answer *answer);
/* Adds Quorate-Ttl, the seconds until the value expires, unless it never expires. */
void quo_answer_add_ttl(struct quo_answer *answer, const struct quo_response *response);
/* Adds the ETag and returns it, NUL-terminated and borrowed from the answer. */
const char *quo_answer_add_etag(struct quo_answer *answer, struct quo_version version);
/* Adds a weak ETag, for a response that may vary in unimportant details (RFC 9110 section 8.8.1).
 * Returns the part after the W/. */
const char *quo_answer_add_weak_etag(struct quo_answer *answer, struct quo_version version);
/* Adds Idempotent-Replayed if the result is that of an earlier attempt. */
void quo_answer_mark_if_replayed(struct quo_answer *answer, const struct quo_response *response);
/* Adds the ETag and the Quorate-Ttl of the value that a write has made. */
void quo_answer_add_etag_and_ttl(struct quo_answer *answer, const struct quo_response *response);
/* Adds Content-Location with the path of the key's value. */
void quo_answer_add_location(struct quo_answer *answer, const struct quo_operation *operation);
/* Adds a Link to a write's operation, and returns its path, borrowed from the answer. */
struct quo_slice quo_answer_add_operation_link(struct quo_answer *answer,
                                               const struct quo_operation *operation,
                                               const struct quo_operation_id *id);
/* Evaluates the conditions of a read of an existing value (RFC 9110 section 13.2.2). `etag` is ""
 * if the value has none. Returns false if it has completed the response, as 412 or 304. */
bool quo_answer_check_preconditions(const struct quo_answer_case *of, const char *etag,
                                    struct quo_answer *ret);
/* Works like quo_value_is_new_to_client. `tag` is the ETag of what was read, if `is_there`. */
bool quo_etag_is_new_to_client(const struct quo_operation *operation, bool is_there,
                               struct quo_version tag);
/* Sets the problem for an If-Match that does not list `etag`, the tag of the existing value.
 * `has_weak_tag` says that it lists a weak tag that would, or might, match if it were strong. */
void quo_problem_set_etag_mismatch(const char *etag, bool has_weak_tag, struct quo_problem *ret);
/* Sets a record's value as the body, with its Content-Type. */
void quo_answer_set_value_body(struct quo_answer *answer, const struct quo_record *record);
/* Sets a JSON document as the body. An empty one means that there was no memory for it. */
void quo_answer_set_json_body(struct quo_answer *answer, struct quo_slice json);
/* Formats a short JSON body, which may contain numbers and strings that need no escaping. */
void quo_answer_printf_json_body(struct quo_answer *answer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Sets the problem document as the body, with its status and headers. */
void quo_answer_set_problem_body(struct quo_answer *answer, const struct quo_problem *problem,
                                 const struct quo_answer_facts *facts);

/* Adds the document for a problem from quo_problem_from_failure, with advice that fits the
 * response. */
void quo_answer_set_failure_body(struct quo_answer *answer, const struct quo_answer_case *of,
                                 struct quo_problem *problem);

/* The kinds of responses. Each function makes a complete one. */

/* Answers the verdicts FOUND and ABSENT for a key. */
void quo_answer_for_key_read(const struct quo_answer_case *of, struct quo_answer *ret);
/* Answers the verdict WRITTEN. */
void quo_answer_for_applied_write(const struct quo_answer_case *of, struct quo_answer *ret);
/* Answers the verdict DECLINED. */
void quo_answer_for_declined_write(const struct quo_answer_case *of, struct quo_answer *ret);
/* Returns the seconds until a record or counter slot whose ring is full has room again. */
uint32_t quo_seconds_until_ring_room(const struct quo_answer_case *of);
/* Sets the problem for UNAVAILABLE, TIMEOUT or REFUSED, without the link to the operation. */
void quo_problem_from_failure(const struct quo_answer_case *of, struct quo_problem *problem);
/* Answers the verdicts UNAVAILABLE, TIMEOUT and REFUSED. */
void quo_answer_for_failure(const struct quo_answer_case *of, struct quo_answer *ret);

/* Returns the problem type for a declined write. Requires a code other than DONE. */
enum quo_problem_type quo_declined_write_problem_type(enum quo_change_code code);

/* Returns the version that a write has given the key, or none if it made no version. */
struct quo_version quo_response_written_version(const struct quo_response *response);
/* Returns the response's record, which may be a tombstone, or NULL if there is none. */
const struct quo_record *quo_response_get_record(const struct quo_response *response);
/* Works like quo_response_get_record, but returns NULL for a tombstone. */
const struct quo_record *quo_response_get_live_record(const struct quo_response *response);

/* Converts the result of a job that reads a page into a response without a record. */
#define QUO_RESPONSE_OF_PAGE(page)                                                                 \
    ((struct quo_response){.verdict = (page)->verdict,                                             \
                           .outcome = QUO_NOT_APPLIED,                                             \
                           .refusal = (page)->refusal,                                             \
                           .receipt = (page)->receipt,                                             \
                           .elapsed_us = (page)->elapsed_us})
/* Begins the response for a page. If the read failed, completes it and returns false. */
bool quo_answer_begin_page_or_fail(const struct quo_answer_case *of, struct quo_answer *ret);

#endif
