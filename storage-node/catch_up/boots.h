/* A node's boots, which show whether its disk may have forgotten acknowledged writes, and when it
 * may vote again (api/protocol/catching-up.md, "Boots").
 *
 * Each start begins a boot, with a number and a random part. The store keeps all boots that it has
 * seen. A mark beside the store keeps the last one, and peers keep the newest that they have met.
 * If the mark or a peer names a boot that the store does not know, the store has gone back in time.
 *
 * Pure.
 */
#ifndef QUORATE_NODE_BOOTS_H
#define QUORATE_NODE_BOOTS_H

#include "quorate/base.h"
#include "quorate/cluster.h"
#include "quorate/limits.h"
#include "quorate/status.h"

struct quo_boot {
    uint64_t number; /* above that of the boot before it; goes up while the boot lasts */
    uint64_t random; /* never 0; constant during the boot */
};
#define QUO_BOOT_NONE ((struct quo_boot){0, 0})
/* Stands for all boots with numbers up to this one. */
#define QUO_BOOT_ALL_UP_TO(number) ((struct quo_boot){(number), 1})
/* Stands for the boots under releases that did not number them. */
#define QUO_BOOT_UNNUMBERED QUO_BOOT_ALL_UP_TO(0)

static inline bool quo_boot_is_none(struct quo_boot boot)
{
    return boot.random == 0;
}
static inline bool quo_boot_equal(struct quo_boot a, struct quo_boot b)
{
    return a.number == b.number && a.random == b.random;
}

/* Returns whether `later` is the same boot, further on. */
static inline bool quo_boot_is_continued_by(struct quo_boot boot, struct quo_boot later)
{
    return boot.random == later.random && boot.number < later.number;
}

/* The boots that a store has seen, oldest first, each with its last number. */
struct quo_boots {
    uint32_t count;
    struct quo_boot at[QUO_BOOTS_MAX];
};
/* Returns the last boot, or none. */
struct quo_boot quo_boots_last(const struct quo_boots *boots);
/* Returns whether the store has seen this boot up to this number. Returns true for none. */
bool quo_boots_has_seen(const struct quo_boots *boots, struct quo_boot boot);
/* Raises the running boot's number and returns the boot. A peer that learns the new number can then
 * recognise an older copy of the store. */
struct quo_boot quo_boots_increment_number(struct quo_boots *boots, struct quo_boot boot);
/* Appends a boot, dropping the oldest if there is no room. */
void quo_boots_add(struct quo_boots *boots, struct quo_boot boot);
/* Records that nothing is missing from any boot up to this number. From now on all of them count as
 * seen, whichever one a peer remembers. */
void quo_boots_mark_seen_up_to(struct quo_boots *boots, uint64_t number);

/* Each boot is stored as be64 number | be64 random. `encode` returns the length. */
#define QUO_BOOT_SIZE 16u
size_t quo_boots_encode(const struct quo_boots *boots, uint8_t out[QUO_BOOTS_MAX * QUO_BOOT_SIZE]);
/* QUO_OK or QUO_MALFORMED. */
enum quo_status quo_boots_decode(struct quo_slice bytes, struct quo_boots *ret);

/* The contents of the file LIFE beside the store. */
struct quo_mark {
    bool is_there;
    bool is_copy;         /* the file is not the one that was written here */
    struct quo_boot boot; /* the last boot that served; none if none has, or it is unreadable */
};

/* This says why the store may have forgotten something. The order matches that of the texts. */
enum quo_loss {
    QUO_LOSS_NONE = 0,
    QUO_LOSS_EMPTIED,    /* there was a store, and it is gone */
    QUO_LOSS_COPIED,     /* the store is a copy of what it was at some time */
    QUO_LOSS_REPLACED,   /* the store is older than the mark beside it */
    QUO_LOSS_REMEMBERED, /* a peer has met a boot that the store does not know */
    QUO_LOSS_MAP,        /* the map gives partitions to other replicas than before */
    QUO_LOSS_CLOCK,      /* the horizon from a crash is far ahead of the clock */
    QUO_LOSS_COUNT
};
/* Returns a clause that explains the loss to an operator. */
const char *quo_data_loss_reason_text(enum quo_loss loss);

/* Detects a loss at start-up, from the data directory alone. `has_epochs` means that the store has
 * served before; it is the only sign of that from releases that did not number boots. */
enum quo_loss quo_boots_detect_data_loss(const struct quo_mark *mark,
                                         const struct quo_boots *stored, bool has_epochs);

/* How far a partition that does not vote has come: the replicas that it has caught up with, under
 * one epoch. All zero at first. */
struct quo_return {
    uint32_t epoch;
    uint8_t caught; /* bit i is set if it has caught up with replica i of the entry */
};
/* Records that the partition has caught up with `replica` under this entry. */
void quo_return_mark_caught_up_with(struct quo_return *at, const struct quo_entry *entry,
                                    uint64_t replica);
/* Returns whether the partition has yet to catch up with `replica`. */
bool quo_return_must_catch_up_with(const struct quo_return *at, const struct quo_entry *entry,
                                   uint64_t replica);
/* Returns whether `self` has caught up with all other replicas [L2], which a sole replica always
 * has. Returns false during a move, when the set of replicas is still changing. */
bool quo_return_has_caught_up_with_all(const struct quo_return *at, const struct quo_entry *entry,
                                       uint64_t self);

#endif
