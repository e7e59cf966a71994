/* What the files of a change share.
 *
 *   change.c    whether the operation was decided before, and what the ring remembers of it
 *   value.c     its condition, and what the value becomes
 *   part.c      what is different if it is part of a write of several keys
 */
#ifndef QUORATE_PROXY_CHANGE_INTERNAL_H
#define QUORATE_PROXY_CHANGE_INTERNAL_H

#include "proxy/change/change.h"
#include "proxy/change/counter.h"

struct quo_changer {
    uint8_t ring[QUO_RING_BYTES_MAX]; /* of the record made last */
    char counter[QUO_COUNTER_TEXT];   /* its value, if that is a counter */
    char *document;                   /* its value, if it is a patched document */
    uint8_t *intent;                  /* its intent, if it has a new one */
};

/* One call of quo_change_apply. */
struct quo_changing {
    struct quo_changer *changer;
    const struct quo_write *change;
    const struct quo_change_context *context;
    const struct quo_record *identity; /* what was found, under the new ballot */
    bool is_expired;                   /* and what it holds is no longer there */
    struct quo_change_result *result;
};

/* value.c */

/* Makes the record that the change leads to. With any code but DONE its value is the one found. */
enum quo_change_code quo_changing_value(const struct quo_changing *a, struct quo_record *made);
/* The ttl of a value that has this version. Requires a change with a ttl. */
uint64_t quo_changing_life_ms(const struct quo_changing *a, struct quo_version changed);

/* change.c */

/* The record found is what it is; the result says why nothing came of the change. */
enum quo_decision quo_changing_decline(const struct quo_changing *a, enum quo_change_code code);
/* The ring knows the operation: what was decided then is the answer. */
enum quo_decision quo_changing_replay(const struct quo_changing *a,
                                      const struct quo_ring_entry *entry);
/* Puts the decision into the lineage of the record made. Returns false: the ring is full. */
bool quo_changing_remember(const struct quo_changing *a, enum quo_change_code code,
                           struct quo_record *made);
/* The same with an entry of its own, whose version is the ballot. */
bool quo_changing_append(const struct quo_changing *a, const struct quo_ring_entry *entry,
                         struct quo_record *made);
/* Entries with a key must leave the ring, or it would be full one day. Returns WRITE when there is
 * nothing to do for that first. */
enum quo_decision quo_changing_make_room(const struct quo_changing *a);

/* part.c */

static inline bool quo_changing_is(const struct quo_changing *a, enum quo_part_type type)
{
    return a->change->part != NULL && a->change->part->type == type;
}
/* Whether the key has an intent that must be settled before anything else is done. */
bool quo_part_waits(const struct quo_changing *a);
/* Of DECIDE, REFUSE, and a RESOLVE without a part: whether the operation would be seen, had it been
 * decided since the first intent was set. */
bool quo_part_sees_decision(const struct quo_changing *a);
/* Of DECIDE: whether one of its intents may have been removed. */
bool quo_part_is_cut_off(const struct quo_changing *a);
/* Of DECIDE and REFUSE: sees to it that the ring has a cutoff, which the result names. */
enum quo_decision quo_part_cut_off(const struct quo_changing *a, struct quo_record *made);
/* Of HOLD: turns what the change has made of the record into an intent. */
enum quo_decision quo_part_hold(const struct quo_changing *a, struct quo_record *made);
/* Of HOLD, too: whether the key has that intent, and then shares it with the attempt that has set
 * it. */
bool quo_part_is_held(const struct quo_changing *a);
enum quo_decision quo_part_share(const struct quo_changing *a, struct quo_record *made);
/* Of CARRY and DROP. */
enum quo_decision quo_part_settle(const struct quo_changing *a, struct quo_record *made);

#endif
