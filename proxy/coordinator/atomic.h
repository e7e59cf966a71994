/* A write of several keys, all or nothing (api/protocol/atomic.md): which step on which
 * key comes next. Each step is a consensus write of one key, and the last key decides.
 *
 *   HOLD each key ─▶ DECIDE at the last one ─▶ CARRY all others ─▶ answer
 *     │                  │           took effect ▲
 *     │ refused          │ failed                │
 *     └─▶ REFUSE there ──┴───────────────────────┴─▶ answer, DROP what is held
 *
 * A refusal is answered with the id of the line that caused it. So before the answer, a second
 * REFUSE has the key of that line remember what the last key has decided.
 *
 * If a step fails without any effect, nothing is decided: what this attempt holds is removed, and
 * the request can be sent again. If it is not known what became of DECIDE, nothing more is done
 * here: a proxy that meets an intent settles it. If DECIDE meets a cutoff, an intent may have been
 * removed: all are, and the driver begins another attempt.
 *
 * Pure. It goes on after its answer, until quo_atomic_is_over.
 */
#ifndef QUORATE_COORDINATOR_ATOMIC_H
#define QUORATE_COORDINATOR_ATOMIC_H

#include "quorate/limits.h"
#include "quorate/version.h"

enum quo_atomic_step {
    QUO_ATOMIC_HOLD = 1, /* with the first key's `set`, unless it is that key */
    QUO_ATOMIC_DECIDE,   /* above `above`; with `from` and the first key's `set` */
    QUO_ATOMIC_REFUSE,   /* with `code`, `line` and `from` */
    QUO_ATOMIC_CARRY,    /* with `decided` */
    QUO_ATOMIC_DROP,     /* with `set`; none: what this attempt has set, or `decided` cuts off */
    QUO_ATOMIC_ANSWER,   /* comes exactly once, with `ending`, unless there is a `cutoff` */
};

enum quo_atomic_ending {
    QUO_ATOMIC_WRITTEN = 1,
    QUO_ATOMIC_LATE,    /* it took effect, but not every key shows that yet */
    QUO_ATOMIC_REFUSED, /* with `code` and `line` */
    QUO_ATOMIC_UNDONE,  /* the step on `key` had no effect, and the whole neither */
    QUO_ATOMIC_UNKNOWN, /* of the step on `key` it is not known */
    QUO_ATOMIC_LOST,    /* `key` was changed by the operation so long ago that the others may have
                            forgotten it */
};

struct quo_atomic_effect {
    enum quo_atomic_step step;
    enum quo_atomic_ending ending;
    uint8_t key;
    uint8_t code, line;   /* enum quo_change_code; the line from 1, 0: none */
    uint64_t from, above; /* hlc */
    struct quo_version decided, set;
};

enum quo_atomic_result {
    QUO_ATOMIC_OPEN = 0, /* it failed: nothing came of it, and nothing will */
    QUO_ATOMIC_MAYBE,    /* it failed, but something may have come of it, or may yet */
    QUO_ATOMIC_HELD,     /* HOLD: the key is held since `at` */
    QUO_ATOMIC_DONE,     /* HOLD: the operation has changed the key before; DECIDE, REFUSE: it took
                             effect at `at`; others: that is over */
    QUO_ATOMIC_FAILED,   /* HOLD: the conditions do not hold, see `code`; DECIDE, REFUSE: that is
                             decided, see `code` and `line` */
    QUO_ATOMIC_CUT_OFF,  /* DECIDE, REFUSE: nothing is decided, and intents before `at` are useless
                          */
};

/* The answer to a step. */
struct quo_atomic_event {
    uint8_t key;
    enum quo_atomic_result result;
    struct quo_version at;
    uint8_t code, line;
};

enum quo_atomic_phase {
    QUO_ATOMIC_HOLDING = 1,
    QUO_ATOMIC_DECIDING,
    QUO_ATOMIC_REFUSING,
    QUO_ATOMIC_REMEMBERING, /* the refusal, at the key that caused it */
    QUO_ATOMIC_CARRYING,
    QUO_ATOMIC_TIDYING, /* after the answer */
};

struct quo_atomic {
    uint8_t count;
    enum quo_atomic_phase phase;
    uint8_t waiting; /* for answers to steps */
    uint8_t held;    /* keys, from the first on */
    bool is_lost;
    uint8_t code, line; /* with which the key after the held ones has refused; line 0: none has */
    uint16_t late;      /* a bit for each key that could not be carried in time */
    uint64_t from, above;
    struct quo_version decided;
    struct quo_version cutoff; /* not none: when it is over, another attempt has to begin */
    struct quo_version set[QUO_ATOMIC_MAX];
};

struct quo_atomic_effects {
    uint8_t count;
    struct quo_atomic_effect list[QUO_ATOMIC_MAX + 1];
};

/* Begins. `count`: keys, in their order, 2 to QUO_ATOMIC_MAX; `since`: hlc of now. */
void quo_atomic_start(struct quo_atomic *several, uint8_t count, uint64_t since,
                      struct quo_atomic_effects *effects);
/* Requires the answer to a step that is under way. */
void quo_atomic_step(struct quo_atomic *several, const struct quo_atomic_event *event,
                     struct quo_atomic_effects *effects);
static inline bool quo_atomic_is_over(const struct quo_atomic *several)
{
    return several->waiting == 0;
}

#endif
