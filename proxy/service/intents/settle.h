/*
 * Settles the intents of an atomic batch whose proxy has died or takes too long
 * (api/protocol/atomic.md).
 *
 * The deciding key is asked for the decision. If there is none, it gets an empty one, or a cutoff,
 * so that nothing that relies on the intent can succeed. Then the intent is carried out or removed.
 * A proxy does this after waiting too long for a held key, or when a node asks it to. If settling
 * fails, the proxy or a node starts it again.
 */
#ifndef QUORATE_SERVICE_INTENTS_SETTLE_H
#define QUORATE_SERVICE_INTENTS_SETTLE_H

#include "quorate/cluster.h"
#include "quorate/limits.h"
#include "quorate/record.h"

struct quo_intent;
struct quo_op;
struct quo_service;
struct quo_settle;

struct quo_settles {
    uint32_t count;
    struct quo_settle *first;  /* All settlements. */
    struct quo_settle *wanted; /* The ones to begin after the current step. */
    /* By the hash of quo_name, the earliest time for the next attempt. Colliding keys share it. */
    uint64_t until_us[QUO_SETTLE_SLOTS];
};

/*
 * Called when an operation finds an intent on its key and will retry. Schedules settling once the
 * operation has waited too long for the same intent.
 */
void quo_settle_on_intent_found(struct quo_service *service, struct quo_op *op,
                                const struct quo_record *record);
/* Schedules the record's intent to be settled after the current event. No-op
 * if the record has no intent, or if a limit is reached. */
void quo_settle_schedule_intent(struct quo_service *service, const struct quo_namespace *ns,
                                struct quo_slice key, const struct quo_record *record);
/* Works like quo_settle_schedule_intent, after a random pause. The key's replicas all ask at once,
 * perhaps through different proxies, which would otherwise preempt each other. */
void quo_settle_schedule_intent_later(struct quo_service *service, const struct quo_namespace *ns,
                                      struct quo_slice key, const struct quo_record *record);
void quo_settle_start_scheduled(struct quo_service *service);
/* Returns how long an intent may stay before it counts as abandoned, in microseconds. */
uint64_t quo_settle_intent_grace_us(const struct quo_service *service);
/* Returns whether an intent that was first met at this monotonic time counts as abandoned [X8]. */
bool quo_settle_is_due(const struct quo_service *service, const struct quo_intent *intent,
                       uint64_t met_us);
void quo_settles_free(struct quo_settles *settles);

#endif
