/* A node's lives, which show whether its disk may have forgotten acknowledged writes, and when it
 * may vote again (api/protocol/catching-up.md, "Lives").
 *
 * Each start begins a life, with a number and a random part. The store keeps all lives that it has
 * seen. A mark beside the store keeps the last one, and peers keep the newest that they have met.
 * If the mark or a peer names a life that the store does not know, the store has gone back in time.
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
    uint64_t random; /* never 0; constant during the life */
};
#define QUO_LIFE_NONE ((struct quo_life){0, 0})
/* Stands for all lives with numbers up to this one. */
#define QUO_LIFE_ALL_UP_TO(number) ((struct quo_life){(number), 1})
/* Stands for the lives under releases that did not number them. */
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

/* The lives that a store has seen, oldest first, each with its last number. */
struct quo_lives {
    uint32_t count;
    struct quo_life at[QUO_LIVES_MAX];
};
/* Returns the last life, or none. */
struct quo_life quo_lives_last(const struct quo_lives *lives);
/* Returns whether the store has seen this life up to this number. Returns true for none. */
bool quo_lives_has(const struct quo_lives *lives, struct quo_life life);
/* Raises the running life's number and returns the life. A peer that learns the new number can then
 * recognise an older copy of the store. */
struct quo_life quo_lives_renew(struct quo_lives *lives, struct quo_life life);
/* Appends a life, dropping the oldest if there is no room. */
void quo_lives_add(struct quo_lives *lives, struct quo_life life);
/* Records that nothing is missing from any life up to this number. From now on all of them count as
 * seen, whichever one a peer remembers. */
void quo_lives_settle(struct quo_lives *lives, uint64_t number);

/* Each life is stored as be64 number | be64 random. `encode` returns the length. */
#define QUO_LIFE_SIZE 16u
size_t quo_lives_encode(const struct quo_lives *lives, uint8_t out[QUO_LIVES_MAX * QUO_LIFE_SIZE]);
/* QUO_OK or QUO_MALFORMED. */
enum quo_status quo_lives_decode(struct quo_slice bytes, struct quo_lives *ret);

/* The contents of the file LIFE beside the store. */
struct quo_mark {
    bool is_there;
    bool is_copy;         /* the file is not the one that was written here */
    struct quo_life life; /* the last life that served; none if none has, or it is unreadable */
};

/* Why the store may have forgotten something. The order matches that of the texts. */
enum quo_loss {
    QUO_LOSS_NONE = 0,
    QUO_LOSS_EMPTIED,    /* there was a store, and it is gone */
    QUO_LOSS_COPIED,     /* the store is a copy of what it was at some time */
    QUO_LOSS_REPLACED,   /* the store is older than the mark beside it */
    QUO_LOSS_REMEMBERED, /* a peer has met a life that the store does not know */
    QUO_LOSS_MAP,        /* the map gives partitions to other replicas than before */
    QUO_LOSS_CLOCK,      /* the horizon from a crash is far ahead of the clock */
    QUO_LOSS_COUNT
};
/* Returns a clause that explains the loss to an operator. */
const char *quo_loss_text(enum quo_loss loss);

/* Detects a loss at start-up, from the data directory alone. `has_epochs` means that the store has
 * served before; it is the only sign of that from releases that did not number lives. */
enum quo_loss quo_lives_judge(const struct quo_mark *mark, const struct quo_lives *stored,
                              bool has_epochs);

/* How far a partition that does not vote has come: the replicas that it has caught up with, under
 * one epoch. All zero at first. */
struct quo_return {
    uint32_t epoch;
    uint8_t caught; /* bit i is set if it has caught up with replica i of the entry */
};
/* Records that the partition has caught up with `replica` under this entry. */
void quo_return_note(struct quo_return *at, const struct quo_entry *entry, uint64_t replica);
/* Returns whether the partition has yet to catch up with `replica`. */
bool quo_return_needs(const struct quo_return *at, const struct quo_entry *entry, uint64_t replica);
/* Returns whether `self` has caught up with all other replicas [L2], which a sole replica always
 * has. Returns false during a move, when the set of replicas is still changing. */
bool quo_return_is_over(const struct quo_return *at, const struct quo_entry *entry, uint64_t self);

#endif
