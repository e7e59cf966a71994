/* What a change does differently because it is part of a write of several keys (intent.h). Its
 * operation id is quo_opid_is_atomic, and the digest that of the whole request, whose low bits
 * (QUO_PART_LINES) are 0: in the ring they name the line that was refused.
 */
#ifndef QUORATE_PROXY_PART_H
#define QUORATE_PROXY_PART_H

#include "quorate/ring.h"
#include "quorate/testpoints.h"

#define QUO_PART_LINES 31u /* mask; QUO_ATOMIC_MAX fits */

enum quo_part_type {
    /* Of all keys but the last: if its conditions hold the change becomes an intent. If not,
     * nothing is remembered of that. */
    QUO_PART_HOLD = 1,
    /* Of the last key: the change is made or refused like any other, and decides for all. */
    QUO_PART_DECIDE,
    /* The following are changes of type RESOLVE.
     * Of the last key: decides that the operation fails with `code`, unless it was decided. After
     * that, of the key whose conditions do not hold: remembers it there too. With CUT_OFF nothing
     * is decided, and the ring gets a cutoff above `from`. */
    QUO_PART_REFUSE,
    QUO_PART_CARRY, /* the operation took effect: carries its intent out */
    QUO_PART_DROP,  /* it never will: removes it */
};

struct quo_part {
    enum quo_part_type type;
    struct quo_opid attempt; /* HOLD; DROP without `set` */
    /* DROP: the version of the intent; another one is left alone. None: that of this attempt.
     * HOLD, DECIDE: that of the first key's intent, from which the ttl of every line counts, so
     * that the values end together. None: this is the first key. */
    struct quo_version set;
    /* CARRY: when the operation took effect. DROP without `set`: a cutoff, and an intent that it
     * has made useless goes as well. */
    struct quo_version decided;
    /* DECIDE, REFUSE: hlc of the first intent. It was not decided before that. */
    uint64_t from;
    uint32_t ns; /* HOLD: of the key that decides */
    struct quo_slice key;
    enum quo_change_code code; /* REFUSE */
    uint8_t line;    /* DECIDE, REFUSE: whose conditions do not hold if it fails, from 1; 0: none */
    int64_t counter; /* REFUSE with BOUND: the value that refused */
};

/* Whether an intent is to be carried out that has this version, of an operation that took effect at
 * `decided`. One that was set later comes from a request that was sent again when all was over: it
 * is removed. */
static inline bool quo_part_counts(struct quo_version set, struct quo_version decided)
{
    return decided.hlc > set.hlc || QUO_MUTANT(HELD_ANEW);
}

#endif
