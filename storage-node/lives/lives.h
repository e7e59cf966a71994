/* Lives of a node, and what they tell: whether its disk may have forgotten what the node has
 * acknowledged, and from when on it may vote again (api/protocol/catching-up.md, "Lives").
 *
 * Each start is a life, with a number and a random part. The store keeps all lives that it has
 * seen. A mark beside the store keeps the last one, and peers keep the newest that they have met.
 * Whoever of these names a life that the store does not know has seen a later state of it.
 *
 * Pure.
 */
#ifndef QUORATE_NODE_LIVES_H
#define QUORATE_NODE_LIVES_H

#include "quorate/base.h"
#include "quorate/cluster.h"
#include "quorate/limits.h"
#include "quorate/status.h"

struct quo_life {
    uint64_t number; /* above that of the life before it; goes up while the life lasts */
    uint64_t random; /* never 0; stays */
};
#define QUO_LIFE_NONE ((struct quo_life){0, 0})
/* Stands for all lives with numbers up to this one. */
#define QUO_LIFE_ALL_UP_TO(number) ((struct quo_life){(number), 1})
/* Those under releases that did not number them. */
#define QUO_LIFE_UNNUMBERED QUO_LIFE_ALL_UP_TO(0)

static inline bool quo_life_is_none(struct quo_life life)
{
    return life.random == 0;
}
static inline bool quo_life_equal(struct quo_life a, struct quo_life b)
{
    return a.number == b.number && a.random == b.random;
}

/* Whether `later` is the same life, further on. */
static inline bool quo_life_goes_on(struct quo_life life, struct quo_life later)
{
    return life.random == later.random && life.number < later.number;
}

/* The lives that a store has seen, oldest first, as far as they had come. */
struct quo_lives {
    uint32_t count;
    struct quo_life at[QUO_LIVES_MAX];
};
/* Returns the last one. */
struct quo_life quo_lives_last(const struct quo_lives *lives);
/* Whether the store has seen it as far as this; true for none. */
bool quo_lives_has(const struct quo_lives *lives, struct quo_life life);
/* The life that runs goes on: whoever hears of that will miss it in an older copy of the store.
 * Returns the life. */
struct quo_life quo_lives_renew(struct quo_lives *lives, struct quo_life life);
/* Adds the next one; the oldest goes if there is no room. */
void quo_lives_add(struct quo_lives *lives, struct quo_life life);
/* Of no life with a number up to this one is anything missing any more: from here on the store has
 * seen them all, whichever somebody remembers. */
void quo_lives_settle(struct quo_lives *lives, uint64_t number);

/* In storage: be64 number | be64 random, of each. Returns the length. */
#define QUO_LIFE_SIZE 16u
size_t quo_lives_encode(const struct quo_lives *lives, uint8_t out[QUO_LIVES_MAX * QUO_LIFE_SIZE]);
/* QUO_OK or QUO_MALFORMED. */
enum quo_status quo_lives_decode(struct quo_slice bytes, struct quo_lives *ret);

/* What stands beside the store. */
struct quo_mark {
    bool is_there;
    bool is_copy;         /* the file is not the one that was written here */
    struct quo_life life; /* the last that served; none: none did yet, or nobody can read it */
};

/* What may have been forgotten, and how that was found out. The order is that of the texts. */
enum quo_loss {
    QUO_LOSS_NONE = 0,
    QUO_LOSS_EMPTIED,    /* there was a store, and it is gone */
    QUO_LOSS_COPIED,     /* the store is a copy of what it was at some time */
    QUO_LOSS_REPLACED,   /* the store is older than the mark beside it */
    QUO_LOSS_REMEMBERED, /* a peer has met a life that the store does not know */
    QUO_LOSS_MAP,        /* the map gives partitions to other replicas than before */
    QUO_LOSS_CLOCK,      /* what was promised before a crash is far ahead of the clock */
    QUO_LOSS_COUNT
};
/* For people: a clause that says how a node came to be so. */
const char *quo_loss_text(enum quo_loss loss);

/* What the directory alone tells at a start. `has_epochs`: some life has served from this store,
 * which releases that did not number lives show by nothing else. */
enum quo_loss quo_lives_judge(const struct quo_mark *mark, const struct quo_lives *stored,
                              bool has_epochs);

/* How far a partition that does not vote has come: the replicas that it has caught up with, under
 * one epoch. All zero at first. */
struct quo_return {
    uint32_t epoch;
    uint8_t caught; /* bit i: with replica i of the entry */
};
/* Caught up with one of them under this entry. */
void quo_return_note(struct quo_return *at, const struct quo_entry *entry, uint64_t replica);
/* Whether this replica still is to be caught up with. */
bool quo_return_needs(const struct quo_return *at, const struct quo_entry *entry, uint64_t replica);
/* Whether `self` has caught up with all the others. Never during a move: who is a replica then is
 * not settled. Alone, there is nobody who knows more. */
bool quo_return_is_over(const struct quo_return *at, const struct quo_entry *entry, uint64_t self);

#endif
