/* What the files of the read share.
 *
 *   get.c         until the answer
 *   get_proofs.c  what the replies prove
 *   get_repair.c  after the answer of a read that is not strong
 */
#ifndef QUORATE_COORDINATOR_GET_INTERNAL_H
#define QUORATE_COORDINATOR_GET_INTERNAL_H

#include "proxy/coordinator/get.h"

/* Whether a proof of that moment is good enough for the bound; 0: there is none. */
bool quo_get_is_time_within_stale_bound(const struct quo_get *get, uint64_t moment_us);
/* The latest moment before which no write was completed that the newest of the replies misses. */
uint64_t quo_get_proven_fresh_at_us(const struct quo_get *get);
/* Whether the bound can be kept with what the replies show. */
bool quo_get_meets_stale_bound(const struct quo_get *get);

/* Replicas that are known to have the newest version on disk; whether so many of each set are. */
quo_members quo_get_durable_holders_of_newest(const struct quo_get *get);
bool quo_get_has_durable_quorum(const struct quo_get *get, uint8_t need);
/* Whether the newest version need not be written back before it is shown. */
bool quo_get_may_skip_write_back(const struct quo_get *get);

/* Whether what the replies show is as new as what the session has seen. */
bool quo_get_is_fresh_for_session(const struct quo_get *get);

/* Returns whether the session could be shown the newest record once a write quorum has it. */
bool quo_get_would_write_back_satisfy_session(const struct quo_get *get);

/* Returns whether the replies show the very version that the session knows to be firm. */
bool quo_get_shows_firm_version(const struct quo_get *get);

/* Of a read that may fall back: the strongest level that the replies prove without a write-back, if
 * the caller takes it; else 0. */
enum quo_level quo_get_proven_consistency_level(const struct quo_get *get);

/* Sends the record kept to every member of `written_back`: by STORE what a blind write made, by ACC
 * what a read-modify-write made. */
void quo_get_pass_on(const struct quo_get *get, struct quo_effects *effects);

/* From the answer on. Requires that it was decided by the replies of the query phase. */
void quo_get_listen(struct quo_get *get, struct quo_effects *effects);
/* Requires that the event belongs to the current round. */
void quo_get_listen_step(struct quo_get *get, const struct quo_event *event,
                         struct quo_effects *effects);

/* [S10] Returns whether the replies name a hidden write that this read must not miss. */
bool quo_get_must_adopt(const struct quo_get *get);

/* Returns the members that will keep the newest change for as long as it can take effect. */
quo_members quo_get_lasting_holders(const struct quo_get *get);
/* [S8] Returns the version up to which this member need not keep a blind record when it accepts the
 * newest one, or none. */
struct quo_version quo_get_spare_limit(const struct quo_get *get, uint8_t member);

#endif
