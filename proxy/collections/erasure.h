/* Erasing the records of a deleted counter (api/protocol/erasure.md). */
#ifndef QUORATE_COLLECTIONS_ERASURE_H
#define QUORATE_COLLECTIONS_ERASURE_H

#include "proxy/service/jobs.h"

/* Takes the next step for the counter whose prefix is the key. It answers WRITTEN if it has taken
 * one, or if none is due. */
quo_upkeep_fn quo_service_erase_counter;

#endif
