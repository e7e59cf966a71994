/* Timestamps in the format of RFC 3339: 2026-12-18T19:00:09.828Z. Pure. */
#ifndef QUORATE_TEXT_MOMENT_H
#define QUORATE_TEXT_MOMENT_H

#include "quorate/base.h"

#define QUO_MOMENT_SIZE 24u
/* The last moment that has a text of this size: the end of the year 9999. */
#define QUO_MOMENT_MAX_MS UINT64_C(253402300799999)

/* Writes QUO_MOMENT_SIZE bytes and a NUL. `ms` counts from 1970, capped at QUO_MOMENT_MAX_MS. */
void quo_moment_format_rfc3339(uint64_t ms, char out[QUO_MOMENT_SIZE + 1]);

/* Parses a timestamp with any fraction of a second or none, and in any zone, as most languages
 * write it: 2026-12-18T20:00:09.828123+01:00. A space counts as a plus, because a query string
 * turns one into the other. Returns false, with *ret_ms untouched, for invalid times such as the
 * 30th of February, and for times before 1970. */
bool quo_moment_parse_rfc3339(struct quo_slice text, uint64_t *ret_ms);

/* Writes a time with six decimals, and a NUL. */
#define QUO_EXACT_MOMENT_SIZE 27u
void quo_moment_format_exactly(uint64_t us, char out[QUO_EXACT_MOMENT_SIZE + 1]);

struct quo_moment {
    uint64_t us;
    bool is_exact; /* It has a zone and six decimals or more, so it is not the start of a period. */
};

/* Parses a timestamp as above, or the beginning of one in UTC, such as 2027 or 2027-01-08T09. */
bool quo_moment_parse_beginning(struct quo_slice text, struct quo_moment *ret);

#endif
