/* The minimum and the default of the grace period, for which deletes are kept. */
#ifndef QUORATE_NODE_GC_GRACE_H
#define QUORATE_NODE_GC_GRACE_H

#include "quorate/cluster.h"

/* Returns the milliseconds that the grace period must exceed: the life of a hint, which could
 * otherwise bring back a deleted key; twice any retention, so that no Idempotency-Key is forgotten
 * early; and a minute, for operations in progress. */
uint64_t quo_grace_min_ms(const struct quo_map *map);

/* Returns the default grace period, which is the same on all nodes with this map: a day, or more if
 * the map's retentions require it. */
uint64_t quo_grace_default_ms(const struct quo_map *map);

/* Returns the grace period for kind cas, which also has to outlast an atomic batch [N4]. A period
 * so short that only allow_short_delete_grace permits it stays as it is, since that is for tests.
 */
uint64_t quo_grace_for_batches_ms(uint64_t grace_ms);

#endif
