/* What the lines of an atomic batch may be: writes of keys of kind cas, all or none of which take
 * effect, or reads of such keys as of one moment. Pure.
 */
#ifndef QUORATE_HTTP_ATOMIC_H
#define QUORATE_HTTP_ATOMIC_H

#include "proxy/http/request/request.h"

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

#endif
