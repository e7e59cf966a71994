/* From the bytes of a request to what is wanted. Pure.
 */
#ifndef QUORATE_HTTP_REQUEST_H
#define QUORATE_HTTP_REQUEST_H

#include "proxy/collections/rules/set.h"
#include "proxy/collections/rules/timeline.h"
#include "proxy/http/request/body/counter_body.h"
#include "proxy/http/request/conditions.h"
#include "proxy/http/request/list_cursor.h"
#include "proxy/http/request/operation_id.h"
#include "proxy/http/request/paging.h"
#include "proxy/http/request/route.h"

/* What a request wants. Slices borrow from the request. */
struct quo_wish {
    enum quo_method method;
    enum quo_route route;
    uint32_t allowed; /* methods of the route, for Allow */

    /* Routes of data */
    const struct quo_namespace *ns;
    struct quo_slice ns_name;
    struct quo_ask ask;
    struct quo_consistency consistency;

    struct quo_write write; /* as struct quo_request has it, but without `value` */
    bool has_weak_tag;      /* in its If-Match */
    bool prefers_representation;

    bool numbers_are_text; /* of a counter, in the answer */
    uint32_t wait_ms;      /* of a read: how long the answer may wait for a change */

    struct quo_operation_id operation; /* OPERATION, RESOLVE */
    struct quo_slice slug;             /* PROBLEM, RELATION */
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
    struct quo_entry_id entry; /* ENTRY */
    struct quo_version before; /* a page of a timeline: older than this; none: the newest */
    size_t after_len;          /* a page of a set: `after`, if there is one */
    size_t element_len;        /* ELEMENT */

    /* Routes of data; of listings the prefix */
    size_t key_len;
    uint8_t key[QUO_KEY_MAX];
    struct quo_list_place place; /* listings: where to begin */
    uint8_t after[QUO_ELEMENT_TAIL_MAX];
    uint8_t element[QUO_ELEMENT_MAX];
    size_t prefix_len; /* of a counter that is made of slots */
    uint8_t prefix[2 + QUO_COLLECTION_NAME_MAX];
};

/* Reads a request.
 * Returns true with *ret. Returns false with the problem; then of *ret only method, route and
 * allowed are set. */
bool quo_request_parse(const struct quo_http_request *request, const struct quo_map *map,
                       struct quo_wish *ret, struct quo_problem *problem);

/* Passes on the moment at which a value is to end, if one was given, and how long it is there from
 * `now_ms` on; one that is over already ends at once. Returns false, with a BAD_QUERY problem, for
 * one too far ahead. Also notes whether an operation that is asked for is old. Requires a wish
 * that was read. */
bool quo_request_date(struct quo_wish *wish, uint64_t now_ms, struct quo_problem *problem);

/* What to submit for a wish of data. `body` and the wish are borrowed by the result. */
struct quo_request quo_wish_submission(const struct quo_wish *wish, struct quo_slice body);

/* Whether a client's Request-Id can be echoed: 1 to QUO_REQUEST_ID_MAX characters of a token. */
bool quo_request_id_usable(struct quo_slice id);

#endif
