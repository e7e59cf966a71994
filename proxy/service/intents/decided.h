/* What the answer of one key says of a write of several keys, of which it is one.
 */
#ifndef QUORATE_SERVICE_INTENTS_DECIDED_H
#define QUORATE_SERVICE_INTENTS_DECIDED_H

#include "proxy/coordinator/atomic.h"
#include "proxy/service/service.h"

/* Of the answer to a QUO_PART_DECIDE or QUO_PART_REFUSE. */
struct quo_atomic_event quo_atomic_decided(const struct quo_response *response);
/* Of the answer to a QUO_PART_HOLD. */
struct quo_atomic_event quo_atomic_held(const struct quo_response *response);

/* What such operations need of a namespace. */
struct quo_consistency quo_atomic_consistency(const struct quo_namespace *ns, uint32_t timeout_ms);

#endif
