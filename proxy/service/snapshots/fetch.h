/* Fetches one key's record from a snapshot: the newest one among its counted replicas [I4]. It is
 * returned as stored, including any intent, even if it has expired. Nothing is written back. */
#ifndef QUORATE_SERVICE_SNAPSHOTS_FETCH_H
#define QUORATE_SERVICE_SNAPSHOTS_FETCH_H

#include "proxy/service/snapshots/known.h"

/* This is embedded in its owner, which must stay alive until the answer. */
struct quo_snapshot_fetch {
    struct quo_service *service;
    struct quo_request request; /* a GET; its key is borrowed until the answer */
    quo_answer_fn *answer;
    void *context;
    /* The remaining members are private. */
    uint64_t deadline_us;
    struct quo_plan plan;
};

/* `answer` is called exactly once, perhaps before the return. */
void quo_snapshot_fetch_record(struct quo_snapshot_fetch *fetch);

#endif
