/* The record of one key in a snapshot: the newest that its counted replicas have, as it is, with
 * its intent and whether it has expired or not. Nothing is written back.
 */
#ifndef QUORATE_SERVICE_SNAPSHOTS_FETCH_H
#define QUORATE_SERVICE_SNAPSHOTS_FETCH_H

#include "proxy/service/snapshots/known.h"

/* Embedded in its owner, which stays until the answer. */
struct quo_snapshot_fetch {
    struct quo_service *service;
    struct quo_request request; /* a GET; its key is borrowed until the answer */
    quo_answer_fn *answer;
    void *context;
    /* Its own */
    uint64_t deadline_us;
    struct quo_plan plan;
};

/* `answer` is called exactly once, perhaps before the return. */
void quo_snapshot_fetch(struct quo_snapshot_fetch *fetch);

#endif
