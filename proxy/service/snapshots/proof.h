/* Proves that the record which a snapshot shows of a key has taken effect, if too few of the
 * snapshot's replicas had it [I11]. */
#ifndef QUORATE_SERVICE_SNAPSHOTS_PROOF_H
#define QUORATE_SERVICE_SNAPSHOTS_PROOF_H

#include "proxy/service/snapshots/fetch.h"

/* `failure` is NULL if the choice is final now. It is borrowed until the return. */
typedef void quo_snapshot_proof_fn(struct quo_snapshot_fetch *fetch,
                                   const struct quo_response *failure);

/* Requires a fetch whose choice is not final. `done` is called once, perhaps before the return. */
void quo_snapshot_prove_choice(struct quo_snapshot_fetch *fetch, quo_snapshot_proof_fn *done);

#endif
