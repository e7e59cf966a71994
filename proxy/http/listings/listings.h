/* Listings: request.c and cursor.c parse, listings.c begins a job of proxy/listing/, and answer.c
 * writes the page. */
#ifndef QUORATE_HTTP_LISTINGS_LISTINGS_H
#define QUORATE_HTTP_LISTINGS_LISTINGS_H

#include "proxy/http/common/answer.h"
#include "proxy/listing/list.h"
#include "quorate/cluster.h"
#include "quorate/metrics.h"

/* The answer to a listing. Pure, but for the JSON library's memory.
 *
 *   {"keys": [{"key": "user%2Fada", "etag": "\"01a2...\"", "size": 5}], "cursor": "AQAF..." }
 *   Link: </v1/kv/default?prefix=user%2F&limit=100&level=quorum&cursor=AQAF...>; rel="next"
 *
 * Names of timelines, sets and counters:
 *
 *   {"timelines": [{"name": "user%2Fada"}], "cursor": null}
 *
 * Keys and names stand as they do in paths: percent-encoded, so that any bytes are text.
 */

/* Makes the answer; its body and Link are in `text`, which outlives it. */
void quo_answer_list(const struct quo_operation *operation, const struct quo_list_answer *list,
                     const struct quo_map *map, const struct quo_answer_facts *facts,
                     struct quo_text *text, struct quo_answer *ret);

/* Whether the listing is another one than that whose ETag the client sends. */
bool quo_answer_list_is_news(const struct quo_operation *operation,
                             const struct quo_list_answer *list);

/* Where a listing goes on, as clients carry it about: opaque, checked, and good for the namespace
 * and prefix it was given for only. Pure.
 *
 * Base64url of  u8 1 | be16 partition | be64 hash of namespace, prefix and what stands around it |
 * the key after which to go on; none: the partition's first one. In the order of keys it begins
 * with 2, and the partition is 0.
 */

/* Characters of the longest one. */
#define QUO_LIST_CURSOR_MAX ((11u + QUO_KEY_MAX + 2) / 3 * 4)

/* What a cursor is good for. */
struct quo_list_scope {
    const struct quo_map *map;
    uint32_t ns;
    struct quo_slice prefix;
};

/* Returns its length. Requires after.len <= QUO_KEY_MAX. */
size_t quo_list_cursor_format(const struct quo_list_scope *scope, uint16_t partition,
                              struct quo_slice after, char out[QUO_LIST_CURSOR_MAX]);
/* The same for a place in the order of keys. */
size_t quo_list_cursor_format_sorted(const struct quo_list_scope *scope, struct quo_slice after,
                                     char out[QUO_LIST_CURSOR_MAX]);

/* Returns false, with *ret undefined, for anything but what quo_list_cursor_format writes of this
 * scope and a place of it. */
bool quo_list_cursor_parse(const struct quo_list_scope *scope, struct quo_slice text,
                           struct quo_list_place *ret);

/* As `parse` of a handler. */
bool quo_listing_parse(struct quo_wish *ret, struct quo_problem *problem);

#endif
