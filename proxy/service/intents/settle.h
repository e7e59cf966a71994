/* Settling intents that others have left: of a write of several keys whose proxy has died, or takes
 * too long (api/protocol/atomic.md).
 *
 * The deciding key is asked what was decided, and if nothing was, it gets a cutoff: no attempt that
 * relies on the intent can succeed. Then the intent is carried out or removed. A proxy that needs a
 * key which is held does so after some patience, and nodes ask for it as well. If it does not
 * succeed, one of them asks again. */
#ifndef QUORATE_SERVICE_INTENTS_SETTLE_H
#define QUORATE_SERVICE_INTENTS_SETTLE_H

#include "quorate/cluster.h"
#include "quorate/limits.h"
#include "quorate/record.h"

struct quo_op;
struct quo_service;
struct quo_settle;

struct quo_settles {
    uint32_t count;
    struct quo_settle *first;  /* all */
    struct quo_settle *wanted; /* of them, to begin when the step under way is over */
    /* By the hash of quo_name: keys that meet in a slot wait for each other. */
    uint64_t until_us[QUO_SETTLE_SLOTS];
};

/* The operation has found the record of its key held, and will look again. */
void quo_settle_met(struct quo_service *service, struct quo_op *op,
                    const struct quo_record *record);
/* A key was found with an intent that is old enough to be settled at once. No-op for a record
 * without one, and at a limit. Begins with the next call of quo_settle_begin. */
void quo_settle_want(struct quo_service *service, const struct quo_namespace *ns,
                     struct quo_slice key, const struct quo_record *record);
/* The same after a random pause. The nodes that have the key ask at the same time, each of them
 * another proxy, and all those would keep each other from it. */
void quo_settle_want_later(struct quo_service *service, const struct quo_namespace *ns,
                           struct quo_slice key, const struct quo_record *record);
void quo_settle_begin(struct quo_service *service);
/* How long an intent may be there before it is taken for abandoned, us. */
uint64_t quo_settle_patience_us(const struct quo_service *service);
void quo_settles_free(struct quo_settles *settles);

#endif
