/* How a proxy has kept the promises of the levels, as it has checked on its own answers, in a
 * sentence for operators. Pure.
 */
#ifndef QUORATE_HTTP_PROMISES_H
#define QUORATE_HTTP_PROMISES_H

#include <stdint.h>

struct quo_promises {
    uint64_t checked;    /* answers that were compared with earlier ones */
    uint64_t violations; /* of them, those that showed too little */
    /* Eventual reads that were compared with all replicas. */
    uint64_t current;   /* that missed nothing */
    uint64_t behind;    /* that missed something */
    uint64_t behind_us; /* of these: how old that was, at the median */
};

/* "2,104,331 live answers were checked, with no consistency violation. 99.97 % of eventual reads
 * were up to date; the others were a median of 4 ms behind." Empty while nothing was checked.
 * Returns `out`. */
#define QUO_PROMISES_TEXT_MAX 320u
const char *quo_promises_text(const struct quo_promises *promises, char out[QUO_PROMISES_TEXT_MAX]);

#endif
