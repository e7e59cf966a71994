/* Whose turn it is among the writes of several keys of one loop. Two that have a key in common go
 * one after the other, so that none of them waits while it holds keys; those of other loops and
 * proxies find the keys held.
 *
 * One that finds its keys free need not wait for others that came before it and still wait: few
 * would run at once otherwise, where many use the same few keys. But nobody is overtaken for ever.
 *
 * Keys are known by a few bits of their hash: some wait for no reason, which does no harm.
 */
#ifndef QUORATE_SERVICE_INTENTS_TURNS_H
#define QUORATE_SERVICE_INTENTS_TURNS_H

#include "quorate/base.h"
#include "quorate/limits.h"

struct quo_atomic_turn {
    struct quo_atomic_turn *next, *previous; /* in the order in which they came */
    bool is_in, has;
    uint8_t overtaken;             /* so often by others that need one of its keys */
    uint8_t count;                 /* of the keys that it still needs, the first ones */
    uint64_t keys[QUO_ATOMIC_MAX]; /* hashes */
    void (*come)(struct quo_atomic_turn *turn);
};

struct quo_atomic_turns {
    struct quo_atomic_turn *first, *last;
    bool is_passing;
};

/* `come` is called when it is its turn, perhaps before the return. */
void quo_turns_join(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn);
/* It needs the last of its keys no more, and others may have that. Requires a turn that has come.
 */
void quo_turns_free_last_key(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn);
/* It is over, or does not wait any more. No-op if that is so already. */
void quo_turns_leave(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn);

#endif
