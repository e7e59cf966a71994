/* Reads by jobs that wait for a change: of listings, timelines, sets and counters.
 */
#ifndef QUORATE_SERVICE_WAIT_JOB_WAIT_H
#define QUORATE_SERVICE_WAIT_JOB_WAIT_H

#include "proxy/service/jobs.h"
#include "proxy/service/wait/waits.h"

/* First in its owner, which was made by malloc. */
struct quo_job_wait {
    struct quo_wait wait; /* but for `ops`, as its owner has to set it */
    /* Begins a read as functions of jobs do. */
    enum quo_status (*read)(struct quo_job_wait *self, struct quo_job **ret_job);
    struct quo_job *reading; /* NULL: none is under way that is its own */
    /* Gives up a read that is not; NULL: there are no such reads. */
    void (*give_up)(struct quo_job_wait *self);
};

/* As quo_wait_begin. Without success, and when the wait is abandoned, its owner is freed. */
enum quo_status quo_job_wait_begin(struct quo_job_wait *self, uint32_t wait_ms,
                                   quo_ticket *ret_ticket);

/* A read has ended. Returns whether its result is the answer: then the wait is over, and the owner
 * is its own to free. `has_seen`: it did not fail; then `is_news` says whether the client knows it,
 * and `expires_ms` when the first of what it shows is over; UINT64_MAX: never. */
bool quo_job_wait_answers(struct quo_job_wait *self, bool has_seen, bool is_news,
                          uint64_t expires_ms);

#endif
