/* A world in which writes with an Idempotency-Key are repeated at every age that the manual allows.
 * No write protects itself by creating a key, so only the store's memory can recognise it.
 *
 *   repeats.c        the course of a seed: days with faults, plans and collections of deletes
 *   repeat_writes.c  the writes, and the comparison of their answers
 *
 * All times come from the manual (api/docs/retries.md and deploy/docs/reference/settings.md), and
 * none from the product's constants. */
#ifndef QUORATE_SIM_REPEATS_H
#define QUORATE_SIM_REPEATS_H

#include "tests/sim/sim.h"

#define REPEAT_HOUR_MS 3600000u
#define REPEAT_DAY_MS (24 * REPEAT_HOUR_MS)

/* These are the ids of the world's namespaces. */
enum { REPEAT_CAS = 1, REPEAT_MIXED = 3, REPEAT_CRDT = 4 };

/* repeats.c */
struct sim_swarm sim_repeats_draw(uint64_t seed);
void sim_repeats_play(struct sim *sim);

/* repeat_writes.c. Each function returns once all its requests have definite answers. */
void repeat_writes_reset(void);
/* Makes this many new writes, of a mix of types that it draws. */
void repeat_write_new(struct sim *sim, uint32_t count);
/* Repeats about this many of the writes that must still be remembered. */
void repeat_write_again(struct sim *sim, uint32_t count);
/* Draws such a write, which the next repetitions include. Returns for how many more ms it must be
 * remembered, or 0 if there is none. */
uint64_t repeat_aim_at_write(struct sim *sim);
/* Accuses a balance or sum that does not count each write exactly once. */
void repeat_audit(struct sim *sim);
/* Deletes a key of the namespace of kind mixed, and returns its name. */
struct quo_slice repeat_delete_key(struct sim *sim);

#endif
