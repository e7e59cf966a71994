/* Fetches one key's record from a snapshot: one that has all completed writes, and none that
 * can still be refused [I10]. It is returned as stored, with any intent, even if it has expired. */
#ifndef QUORATE_SERVICE_SNAPSHOTS_FETCH_H
#define QUORATE_SERVICE_SNAPSHOTS_FETCH_H

#include "proxy/coordinator/snapshot_choice.h"
#include "proxy/service/snapshots/known.h"

/* This is embedded in its owner, which must stay alive until the answer. */
struct quo_snapshot_fetch {
    struct quo_service *service;
    struct quo_request request; /* a GET; its key is borrowed until the answer */
    quo_answer_fn *answer;
    void *context;
    /* The remaining members are private. */
    uint64_t deadline_us;
    uint16_t partition;
    struct quo_plan plan;
    struct quo_snapshot_choice choice;
    uint8_t step; /* The next step of the proof. */
    void (*on_proof)(struct quo_snapshot_fetch *fetch, const struct quo_response *failure);
};

/* `answer` is called exactly once, perhaps before the return. */
void quo_snapshot_fetch_record(struct quo_snapshot_fetch *fetch);

/* Returns the time until the deadline, and at least 1. */
uint32_t quo_snapshot_fetch_left_ms(const struct quo_snapshot_fetch *fetch);

#endif
