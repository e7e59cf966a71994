/* The extra parameters of a change that is part of an atomic batch (intent.h). Its operation id
 * satisfies quo_opid_is_atomic, and its digest covers the whole request. The digest's low bits
 * (QUO_PART_LINES) are 0; in the ring they name the line that was refused. */
#ifndef QUORATE_PROXY_PART_H
#define QUORATE_PROXY_PART_H

#include "quorate/ring.h"
#include "quorate/testpoints.h"

#define QUO_PART_LINES 31u /* mask; QUO_ATOMIC_MAX fits */

enum quo_part_type {
    /* For every key but the last. If its conditions hold, the change becomes an intent; if not,
     * nothing is recorded. With `code` HELD it is refused rather than wait for the key [X27]. */
    QUO_PART_HOLD = 1,
    /* For the last key. The change is made or refused as usual, and that decides the batch. */
    QUO_PART_DECIDE,
    /* The following are changes of type RESOLVE. On the last key, REFUSE decides that the batch
     * fails with `code`, unless it is already decided. It then records the same on the key whose
     * conditions failed. With CUT_OFF it decides nothing, and adds a cutoff above `from`. */
    QUO_PART_REFUSE,
    QUO_PART_CARRY, /* The batch took effect: carries out its intent. */
    QUO_PART_DROP,  /* The batch never will: removes its intent. */
    /* The steps of a convoy are of type RESOLVE too. They have the convoy's id, and stay on the
     * event loop that began them. */
    QUO_PART_CONVOY_HOLD,   /* Sets `intent`, unless the key has another [X2]. */
    QUO_PART_CONVOY_DECIDE, /* Records `verdicts`, unless there is a decision [X5]. */
    QUO_PART_CONVOY_CARRY,  /* Carries the intent out according to `verdicts` [X7]. */
};

/* The decision on a convoy, with a bit for each member. */
struct quo_verdicts {
    uint64_t judged, applied;
};

struct quo_intent;

struct quo_part {
    enum quo_part_type type;
    struct quo_opid attempt; /* For HOLD, and for DROP without `set`. */
    /* For DROP, the version of the intent to remove, or none for this attempt's intent. For HOLD
     * and DECIDE, the version of the first key's intent, or none if that is not set yet. The line's
     * ttl counts from that version. */
    struct quo_version set;
    /* For CARRY, the version at which the batch took effect. For DROP without `set`, a cutoff; an
     * intent that it has made useless is removed too. */
    struct quo_version decided;
    /* For DECIDE and REFUSE, the hlc of the oldest intent. No decision is older than that. */
    uint64_t from;
    uint32_t ns; /* In a batch's own steps, `ns` and `key` name the deciding key. */
    struct quo_slice key;
    enum quo_change_code code; /* For REFUSE and HOLD. */
    uint8_t line;    /* For DECIDE and REFUSE, the line at fault on failure, from 1; 0 if none. */
    int64_t counter; /* For REFUSE with BOUND, the counter's value. */
    /* The rest is for convoys, whose DECIDE has their beginning in `from`, and `code` FENCED if it
     * comes from a proxy that settles. */
    const struct quo_intent *intent; /* It is borrowed until the step is answered. */
    bool brings_data;                /* For HOLD: full disks are to refuse it. */
    struct quo_verdicts verdicts;
    struct quo_version noted; /* For CARRY: keyed entries up to this one have their notes. */
    bool is_stated; /* For CARRY: an operator has stated the verdict on one member [X13]. */
    bool is_last;   /* For a convoy, no write of the key is expected soon after this one [X14]. */
};

/* `part` may be NULL. */
static inline bool quo_part_is_of_convoy(const struct quo_part *part)
{
    return part != NULL && part->type >= QUO_PART_CONVOY_HOLD;
}

/* Returns whether this is an intent that must not wait for its key. `part` may be NULL. */
static inline bool quo_part_must_not_wait_for_key(const struct quo_part *part)
{
    return part != NULL && part->type == QUO_PART_HOLD && part->code == QUO_CHANGE_HELD;
}

/* Returns whether a step on this key is a batch's own decision, rather than that of a settler. */
static inline bool quo_part_is_batch_deciding_itself(const struct quo_part *part, uint32_t ns,
                                                     struct quo_slice key)
{
    return (part->type == QUO_PART_DECIDE || part->type == QUO_PART_REFUSE) && part->ns == ns &&
           quo_slice_equal(part->key, key);
}

/* Returns whether an intent of version `set` must be carried out, for a batch that took effect at
 * `decided`. A later intent comes from a request repeated after the batch ended, and is removed. */
static inline bool quo_part_is_intent_before_commit(struct quo_version set,
                                                    struct quo_version decided)
{
    return decided.hlc > set.hlc || QUO_MUTANT(HELD_ANEW);
}

#endif
