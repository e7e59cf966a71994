/* Estimates when some work will be done, from how fast it has shrunk recently. Pure. */
#ifndef QUORATE_NODE_PROGRESS_H
#define QUORATE_NODE_PROGRESS_H

#include "quorate/base.h"

#define QUO_PROGRESS_SAMPLES 16u

/* All zeros at first. */
struct quo_progress {
    struct {
        uint64_t left, at_us;
    } samples[QUO_PROGRESS_SAMPLES]; /* the oldest first */
    uint32_t count;
};

/* Records how much work is left now. */
void quo_progress_record_work_left(struct quo_progress *progress, uint64_t left, uint64_t now_us);
/* Returns the milliseconds until nothing is left, or UINT64_MAX if the work is not shrinking. */
uint64_t quo_progress_estimate_ms_left(const struct quo_progress *progress, uint64_t left,
                                       uint64_t now_us);

#endif
