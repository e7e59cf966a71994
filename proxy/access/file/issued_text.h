/* Reads and writes the list of the cluster's tokens (issued.h).
 *
 * Threads: any, each with its own lists.
 */
#ifndef QUORATE_PROXY_ACCESS_ISSUED_TEXT_H
#define QUORATE_PROXY_ACCESS_ISSUED_TEXT_H

#include "proxy/access/issued.h"
#include "quorate/metrics.h"

/* Returns the union of two texts, as a list that the caller frees. Returns NULL if one is
 * malformed, or when out of memory. */
struct quo_issued *quo_issued_parse_union(struct quo_slice a, struct quo_slice b);

/* Appends the line of a valid token. */
void quo_issued_format_line(const struct quo_access_token *token, struct quo_text *out);

/* Hands the meter of each token in both lists from `before` to `next`. Both may be in use. */
void quo_issued_inherit_rate_meters(struct quo_issued *next, struct quo_issued *before);

/* Requires that the list is no longer in use. No-op for NULL. */
void quo_issued_free(struct quo_issued *issued);

#endif
