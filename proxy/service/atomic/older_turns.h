/*
 * Schedules the batches of one event loop that take the older steps. Batches that share a key run
 * one after the other, so that none waits while it holds keys. Batches of other loops and proxies
 * are not scheduled here, and find the intents. A last key gets no intent, so any number of batches
 * may share it.
 *
 * A batch whose keys are free may overtake earlier ones that still wait; otherwise few would run at
 * once when many use the same few keys. But no batch is overtaken for ever.
 *
 * Keys are compared by a few bits of their hash, so some batches wait needlessly, which is safe.
 */
#ifndef QUORATE_SERVICE_ATOMIC_OLDER_TURNS_H
#define QUORATE_SERVICE_ATOMIC_OLDER_TURNS_H

#include "quorate/base.h"
#include "quorate/limits.h"

struct quo_atomic_turn {
    struct quo_atomic_turn *next, *previous; /* In order of arrival. */
    bool is_in, has;
    uint8_t overtaken; /* How often a batch that shares a key has overtaken it. */
    uint8_t count;
    bool is_decided;               /* It no longer needs its last key. */
    uint64_t keys[QUO_ATOMIC_MAX]; /* hashes */
    void (*come)(struct quo_atomic_turn *turn);
};

struct quo_atomic_turns {
    struct quo_atomic_turn *first, *last;
};

struct quo_service;
struct quo_atomic_turns *quo_service_get_atomic_queue(struct quo_service *service);

/* Queues the batch. `come` is called when its turn comes, perhaps before this returns, and must not
 * change the queue. */
void quo_turns_queue_batch(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn);
/* Releases the batch's last key to other batches. Requires that its turn has come. */
void quo_turns_release_last_key(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn);
/* Removes a batch that has ended or stopped waiting. No-op if it is not queued. */
void quo_turns_remove_batch(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn);

#endif
