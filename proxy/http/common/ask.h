/* These pure functions parse the consistency in a query string or a Consistency header:
 *
 *   ?level=strong&r=2&w=2&dw=1&timeout=250ms&ttl=30s
 *   ?expires=2026-12-18T19:00:09Z
 *   ?level=bounded&max-stale=2s
 *   ?level=eventual&w=2&sloppy=1
 *   ?level=strong&else=eventual&within=50ms
 *   Consistency: strong;r=2;w=2;dw=1;timeout=250
 *   Consistency: w=2
 *   Consistency: eventual;w=2;sloppy
 *   Consistency: strong;else=eventual;within=50
 */
#ifndef QUORATE_HTTP_COMMON_ASK_H
#define QUORATE_HTTP_COMMON_ASK_H

#include "proxy/http/common/query.h"

/* Reads the consistency parameters of a query. Returns true with *ret, or false with a BAD_QUERY or
 * BAD_CONSISTENCY problem. */
bool quo_ask_parse_consistency_query(const struct quo_query_string *query, struct quo_ask *ret,
                                     struct quo_problem *problem);

/* Reads `wait`, the time for which a request waits for a change. Requires that the parameter is
 * given. Returns false with a BAD_QUERY problem. */
bool quo_ask_parse_long_poll_wait(const struct quo_query_string *query, uint32_t *ret_ms,
                                  struct quo_problem *problem);

/* Adds what a Consistency header says to *ask, which holds the query's parameters; `in_query` has a
 * bit for each of those. The header is a level, parameters, or both. Returns false, *ask untouched,
 * with a BAD_HEADER or BAD_CONSISTENCY problem, also if the two contradict each other. */
bool quo_ask_add_consistency_header(struct quo_slice field, uint64_t in_query, struct quo_ask *ask,
                                    struct quo_problem *problem);

/* The value for a request that gives none of these parameters. */
#define QUO_ASK_NOTHING ((struct quo_ask){.r = -1, .w = -1, .dw = -1})
/* These two compare only the consistency, and ignore the time to live and the snapshot. */
bool quo_ask_is_consistency_unset(const struct quo_ask *ask);
bool quo_ask_is_same_consistency(const struct quo_ask *a, const struct quo_ask *b);

/* Writes the consistency of a request for a page as query parameters for the next page, such as
 * "level=quorum&r=2&timeout=250&", and a NUL. Returns the length, which is 0 if none was requested.
 */
#define QUO_ASK_TEXT_MAX 96u
size_t quo_ask_format_consistency_query(const struct quo_ask *ask, char out[QUO_ASK_TEXT_MAX]);

#endif
