#include "storage-node/antientropy/progress.h"

void quo_progress_record_work_left(struct quo_progress *progress, uint64_t left, uint64_t now_us)
{
    /* Start again if the work has not shrunk: time spent idle or waiting says nothing about
     * speed. */
    if (left >= progress->samples[0].left)
        progress->count = 0;
    if (progress->count == QUO_PROGRESS_SAMPLES)
        memmove(progress->samples, progress->samples + 1,
                --progress->count * sizeof *progress->samples);
    progress->samples[progress->count].left = left;
    progress->samples[progress->count++].at_us = now_us;
}

uint64_t quo_progress_estimate_ms_left(const struct quo_progress *progress, uint64_t left,
                                       uint64_t now_us)
{
    if (left == 0)
        return 0;
    if (left >= progress->samples[0].left)
        return UINT64_MAX;
    const uint64_t took_ms = (now_us - progress->samples[0].at_us) / 1000;
    return left * took_ms / (progress->samples[0].left - left) + 1;
}
