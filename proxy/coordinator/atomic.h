/* Chooses the next step of an atomic batch (api/protocol/older-batches.md). Each step is a
 * consensus write of one key, and the last key decides.
 *
 *   HOLD the keys ─▶ DECIDE at the last one ─▶ CARRY all others ─▶ answer
 *     │                  │           took effect ▲
 *     │ refused          │ failed                │
 *     └─▶ REFUSE there ──┴───────────────────────┴─▶ answer, DROP what is held
 *
 * All HOLDs run at once. If one finds its key taken, the batch gives way: it DROPs the intents of
 * later keys, waits for that key, and then HOLDs the later ones again [X27].
 *
 * The answer to a refusal carries the operation id of the line that caused it. So before the
 * answer, a second REFUSE records the decision at that line's key.
 *
 * If a step fails without effect, nothing is decided: this attempt's intents are removed, and the
 * request can be sent again. If the outcome of DECIDE is unknown, nothing more is done here; any
 * proxy that finds an intent will settle it. If DECIDE meets a cutoff, an intent may have been
 * removed, so the rest are removed too, and the driver begins another attempt.
 *
 * Pure. Steps continue after the answer, until quo_atomic_is_over.
 */
#ifndef QUORATE_COORDINATOR_ATOMIC_H
#define QUORATE_COORDINATOR_ATOMIC_H

#include "quorate/limits.h"
#include "quorate/version.h"

enum quo_atomic_step {
    /* With the first key's `set`, if any, and `code` HELD if it must not wait. */
    QUO_ATOMIC_HOLD = 1,
    QUO_ATOMIC_DECIDE, /* With `from` and the first key's `set`; its ballot exceeds `above`. */
    QUO_ATOMIC_REFUSE, /* With `code`, `line`, `from` and `above`. */
    QUO_ATOMIC_CARRY,  /* With `decided`. */
    /* With `set`. If that is none, removes this attempt's intent, or one cut off by `decided`. */
    QUO_ATOMIC_DROP,
    QUO_ATOMIC_ANSWER, /* With `ending`. Comes exactly once, unless there is a `cutoff`. */
};

enum quo_atomic_ending {
    QUO_ATOMIC_WRITTEN = 1,
    QUO_ATOMIC_LATE,    /* It took effect, but not every key shows that yet. */
    QUO_ATOMIC_REFUSED, /* With `code` and `line`. */
    QUO_ATOMIC_UNDONE,  /* The step on `key` had no effect, so neither had the batch. */
    QUO_ATOMIC_UNKNOWN, /* The outcome of the step on `key` is unknown. */
    /* The batch changed `key` so long ago that the other keys may have forgotten it. */
    QUO_ATOMIC_LOST,
};

struct quo_atomic_effect {
    enum quo_atomic_step step;
    enum quo_atomic_ending ending;
    uint8_t key;
    uint8_t code, line;   /* The quo_change_code of a refusal, and its batch line from 1, or 0. */
    uint64_t from, above; /* These are times of the hybrid logical clock. */
    struct quo_version decided, set;
};

enum quo_atomic_result {
    QUO_ATOMIC_OPEN = 0, /* The step failed, and will never take effect. */
    QUO_ATOMIC_MAYBE,    /* The step failed, but may have taken effect, or still may. */
    QUO_ATOMIC_HELD,     /* HOLD: the key has had the intent since `at`. */
    QUO_ATOMIC_TAKEN,    /* HOLD: it has no effect, because it would have had to wait. */
    /* HOLD: the batch has already changed the key. DECIDE, REFUSE: the batch took effect at `at`.
     * Other steps: the step is complete. */
    QUO_ATOMIC_DONE,
    /* HOLD: the conditions are false; see `code`. DECIDE, REFUSE: the batch is refused for good;
     * see `code` and `line`. */
    QUO_ATOMIC_FAILED,
    /* DECIDE, REFUSE: nothing is decided, and intents older than `at` are useless. */
    QUO_ATOMIC_CUT_OFF,
};

/* The result of a step. */
struct quo_atomic_event {
    uint8_t key;
    enum quo_atomic_result result;
    struct quo_version at;
    uint8_t code, line;
    uint8_t line_key; /* DECIDE, REFUSE: the key of `line`, unless that is 0. */
};

enum quo_atomic_phase {
    QUO_ATOMIC_HOLDING = 1,
    QUO_ATOMIC_GIVING_WAY,
    QUO_ATOMIC_DECIDING,
    QUO_ATOMIC_REFUSING,
    QUO_ATOMIC_REMEMBERING, /* Recording the refusal at the key that caused it. */
    QUO_ATOMIC_CARRYING,
    QUO_ATOMIC_TIDYING, /* Cleaning up after the answer. */
};

struct quo_atomic {
    uint8_t count;
    enum quo_atomic_phase phase;
    uint8_t waiting;  /* The number of steps in progress. */
    uint8_t held;     /* How many keys, from the first, have their intent. */
    uint8_t gave_way; /* How often it has given way. */
    uint16_t touched; /* A bit for each key that may have an intent of the batch. */
    /* The result at the first key that has no intent. If all steps succeed, it is HELD, and names
     * the key after theirs. */
    struct quo_atomic_event obstacle;
    bool is_lost;
    uint8_t code, line; /* The refusal by the key after the held ones; line 0 if there is none. */
    uint8_t line_key;   /* This key records the refusal after the last key has done so. */
    uint16_t late;      /* A bit for each key whose intent was not carried out in time. */
    uint64_t from, above;
    struct quo_version decided;
    struct quo_version cutoff; /* If set, another attempt must begin when this one is over. */
    struct quo_version set[QUO_ATOMIC_MAX];
};

struct quo_atomic_effects {
    uint8_t count;
    struct quo_atomic_effect list[QUO_ATOMIC_MAX + 1];
};

/* Starts an attempt on `count` ordered keys, 2 to QUO_ATOMIC_MAX, of which `ttls` have a ttl.
 * `since` is the current hlc. */
void quo_atomic_start_attempt(struct quo_atomic *several, uint8_t count, uint8_t ttls,
                              uint64_t since, struct quo_atomic_effects *effects);
/* Returns whether a batch whose turn has come should fail at once. It would hardly end in time, and
 * would make those behind it late too. `phase_us` is a typical phase of consensus. */
bool quo_atomic_is_too_late_to_start(uint64_t waited_us, uint64_t left_us, uint64_t phase_us);
/* Requires that `event` is the result of a step in progress. */
void quo_atomic_handle_event(struct quo_atomic *several, const struct quo_atomic_event *event,
                             struct quo_atomic_effects *effects);
static inline bool quo_atomic_is_over(const struct quo_atomic *several)
{
    return several->waiting == 0;
}

#endif
