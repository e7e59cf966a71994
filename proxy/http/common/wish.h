/* From the bytes of a request to what is wanted. Pure.
 */
#ifndef QUORATE_HTTP_COMMON_WISH_H
#define QUORATE_HTTP_COMMON_WISH_H

#include "proxy/collections/rules/set.h"
#include "proxy/collections/rules/timeline.h"
#include "proxy/http/common/ask.h"
#include "proxy/http/common/operation_id.h"
#include "proxy/http/common/problem.h"
#include "proxy/http/common/query.h"
#include "proxy/http/common/route.h"
#include "proxy/http/syntax/headers.h"

/* Where a listing begins. */
struct quo_list_place {
    bool is_sorted; /* in the order of keys, whatever partition they are of */
    uint16_t partition;
    size_t after_len;
    uint8_t after[QUO_KEY_MAX];
};

/* Those that a listing is asked for. `end` is not among them; 0: none were named. */
struct quo_list_partitions {
    uint32_t first, end;
};

/* What a request wants. Slices borrow from the request. */
struct quo_wish {
    const struct quo_http_request *request;
    const struct quo_map *map; /* by which it was read */
    struct quo_target target;
    enum quo_method method;
    enum quo_route route;
    uint32_t allowed; /* methods of the route, for Allow */

    /* Routes of data */
    const struct quo_namespace *ns;
    struct quo_ask ask;
    struct quo_consistency consistency;

    struct quo_write write; /* as struct quo_request has it, but without `value` */
    bool has_weak_tag;      /* in its If-Match */
    bool prefers_representation;

    bool numbers_are_text; /* of a counter, in the answer */
    uint32_t wait_ms;      /* of a read: how long the answer may wait for a change */

    struct quo_operation_id operation; /* OPERATION, RESOLVE */
    bool needs_quorum;                 /* READY: only with one in every partition */
    bool wants_page;                   /* INDEX: a browser asks */
    uint16_t partition;                /* EQUALITY */
    bool is_atomic;                    /* BATCH: all lines or none; `ask` has the timeout */
    uint32_t limit;                    /* listings, TIMELINE, SET */
    enum quo_collection listed;        /* listings of names; NONE: of keys */
    bool wants_order;                  /* LIST: of the keys, and nothing else will do */
    bool wants_values;                 /* LIST */
    bool wants_bytes;                  /* LIST, TIMELINE: values as text or base64, not as JSON */
    bool wants_lines;                  /* LIST: keys and values as lines of a batch */
    struct quo_list_partitions partitions; /* LIST */

    /* Routes of timelines and sets, whose names are keys */
    struct quo_entry_id entry;     /* ENTRY; of an append its id, if that is given */
    struct quo_version newer_than; /* a page of a timeline: `after` */
    uint32_t keep;                 /* DELETE of a timeline */
    struct quo_version before;     /* a page of a timeline: older than this; none: the newest */
    size_t after_len;              /* a page of a set: `after`, if there is one */
    size_t element_len;            /* ELEMENT */

    /* Routes of data; of listings the prefix */
    size_t key_len;
    uint8_t key[QUO_KEY_MAX];
    struct quo_list_place place; /* listings: where to begin */
    uint8_t after[QUO_ELEMENT_TAIL_MAX];
    uint8_t element[QUO_ELEMENT_MAX];
    size_t prefix_len; /* of a counter that is made of slots */
    uint8_t prefix[2 + QUO_COLLECTION_NAME_MAX];
};

/* Passes on the moment at which a value is to end, if one was given, and how long it is there from
 * `now_ms` on; one that is over already ends at once. Returns false, with a BAD_QUERY problem, for
 * one too far ahead. Also notes whether an operation that is asked for is old. Requires a wish
 * that was read. */
bool quo_request_date(struct quo_wish *wish, uint64_t now_ms, struct quo_problem *problem);

/* What to submit for a wish of data. `body` and the wish are borrowed by the result. */
struct quo_request quo_wish_submission(const struct quo_wish *wish, struct quo_slice body);

/* What the parsers of the features share. */

/* Sets ret->ns. Returns false with NAMESPACE_NOT_FOUND. */
bool quo_request_find_namespace(struct quo_wish *ret, struct quo_problem *problem);

/* Sets `ask`: consistency, time to live and snapshot. The header and the query string may both
 * speak, if they say the same. Returns false with the problem. */
bool quo_request_parse_ask(const struct quo_query_string *query, struct quo_wish *wish,
                           struct quo_problem *problem);

/* Sets key and key_len. Returns false with the problem. */
bool quo_request_parse_key(struct quo_wish *ret, struct quo_problem *problem);

/* Checks the length of a key that names a collection. Returns false with KEY_TOO_LONG. */
bool quo_request_check_name(const struct quo_wish *wish, struct quo_problem *problem);

/* Reads a parameter, if it is given. Returns false with BAD_QUERY. */
bool quo_request_parse_entry_id(const struct quo_query_string *query, enum quo_parameter parameter,
                                struct quo_entry_id *ret, struct quo_problem *problem);

/* For routes without a level: sets ask.timeout_ms. Returns false with the problem. */
bool quo_request_parse_timeout(const struct quo_query_string *query, uint32_t default_ms,
                               struct quo_wish *wish, struct quo_problem *problem);

/* Sets the consistency of a read of many records. Returns false with BAD_CONSISTENCY. */
bool quo_request_resolve_scan(struct quo_wish *wish, struct quo_problem *problem);

/* If-Match and If-None-Match of a write (RFC 9110 section 13.1). Pure.
 */

/* Reads what the headers say into `condition` and `tags` of the write; tags that no value of ours
 * ever had are left out, weak ones among them, which match nothing. Returns true with both, or
 * false with a BAD_HEADER problem: what is ill-formed, contradicts itself, is too much, or cannot
 * be kept is refused, since ignoring it would lose updates. */
bool quo_conditions_parse(const struct quo_http_request *request, struct quo_write *ret,
                          bool *ret_has_weak_tag, struct quo_problem *problem);

/* Idempotency-Key (draft-ietf-httpapi-idempotency-key-header): how a client names a write, so that
 * trying it again is not doing it again. Pure.
 */

/* Reads the header, which must be there: a Structured Field String, or the same characters bare if
 * they are a token. Returns true with the operation's name, or false with a BAD_HEADER problem. */
bool quo_idempotency_parse(const struct quo_http_request *request, struct quo_opid *ret,
                           struct quo_problem *problem);

/* A digest of what the write asks for, consistency apart: two requests with one key and different
 * digests are a mistake of the client. It is kept in records, so it never changes its meaning.
 * Requires a write's wish that is complete. */
uint64_t quo_idempotency_digest(const struct quo_wish *wish, struct quo_slice body);

/* Which writes the kind of a namespace can keep. The replicas hold to it as well. Pure.
 */

/* Whether a write can only be decided by consensus, whatever the namespace: it has a condition or
 * an Idempotency-Key, or depends on the value that is there. */
bool quo_kinds_needs_consensus(const struct quo_wish *wish);

/* Checks a write's wish once its conditions and its key are read, before its consistency is known.
 * Returns true, or false with a KIND_MISMATCH or IDEMPOTENCY_KEY_REQUIRED problem. */
bool quo_kinds_check_write(const struct quo_wish *wish, struct quo_problem *problem);

/* Checks the consistency of a write as well. Returns true, or false with KIND_MISMATCH. */
bool quo_kinds_check_consistency(const struct quo_wish *wish, struct quo_problem *problem);

/* Checks whether the write may fall back to a weaker level, as it asks for: returns true, or false
 * with a BAD_CONSISTENCY problem. Where only the namespace has a default for that, a write that may
 * not gets none. */
bool quo_kinds_check_fallback(struct quo_wish *wish, struct quo_problem *problem);

/* Checks the name of an operation that is asked about or, with RESOLVE, to be decided. Returns
 * true, or false with KIND_MISMATCH. */
bool quo_kinds_check_operation(const struct quo_wish *wish, struct quo_problem *problem);

/* Whether the kind has counters. Returns true, or false with KIND_MISMATCH. */
bool quo_kinds_check_counter(const struct quo_wish *wish, struct quo_problem *problem);

/* Whether the request is for a counter that is made of slots, or for the names of such. */
bool quo_counter_has_slots(const struct quo_namespace *ns, enum quo_route route);

/* Returns false with KIND_MISMATCH if the namespace of the wish has no timelines and sets. */
bool quo_collection_check_kind(const struct quo_wish *wish, struct quo_problem *problem);
/* Which collection a route is of, of timelines and sets. */
enum quo_collection quo_route_collection(enum quo_route route);

/* Whether the body of a write, and what is said of it, can be used. Pure.
 */

#define QUO_PATCH_TYPE "application/merge-patch+json"

/* Checks Content-Encoding; of a value also its size and Content-Type, which it keeps in `write`.
 * Requires a wish whose namespace is known. Returns false with the problem. */
bool quo_body_check(struct quo_wish *ret, struct quo_problem *problem);
/* Whether the namespace takes a body of that size, which is called `what`. */
bool quo_body_check_size(const struct quo_http_request *request, const char *what,
                         const struct quo_namespace *ns, struct quo_problem *problem);

#endif
