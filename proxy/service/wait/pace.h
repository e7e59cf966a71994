/* [B18] Decides how many reads of a namespace's waits may be in progress, since one change can wake
 * thousands (api/protocol/overload.md). Each is expected to be as large as the latest results.
 *
 * Pure. `size` is that of the window, and `least` the cost of a read whose result is small.
 */
#ifndef QUORATE_SERVICE_WAIT_PACE_H
#define QUORATE_SERVICE_WAIT_PACE_H

#include "quorate/base.h"

/* Zero-initialise. */
struct quo_wait_pace {
    uint32_t reads;    /* The reads in progress. */
    uint32_t results;  /* The results since the present crowd began. */
    uint64_t least;    /* The sum of their least costs. */
    uint32_t expected; /* The size to expect of a result. */
    uint64_t until_us; /* If there is no result by then, more reads may begin. */
};

/* Returns the cost of the reads in progress, as far as it is known. */
uint64_t quo_wait_pace_cost(const struct quo_wait_pace *pace);
/* Returns whether a read may begin, and counts it if so. `has_queued` says that it had to wait. */
bool quo_wait_pace_begin_read(struct quo_wait_pace *pace, uint64_t size, uint32_t least,
                              bool has_queued, uint64_t now_us);
void quo_wait_pace_end_read(struct quo_wait_pace *pace, uint32_t least);
/* Call this for each read whose result shows what to expect of the next. */
void quo_wait_pace_note_result(struct quo_wait_pace *pace, uint32_t bytes, uint64_t now_us);

#endif
