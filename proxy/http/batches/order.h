/* Decides when a line of a batch may begin, so that the lines for one record take effect in their
 * order. These functions are pure. */
#ifndef QUORATE_HTTP_BATCHES_ORDER_H
#define QUORATE_HTTP_BATCHES_ORDER_H

#include "quorate/collection.h"

/* This is what a line's text says about its order. It has texts rather than hashes, because a write
 * that is mistaken for an earlier one of the same key would be skipped. */
struct quo_batch_order {
    enum quo_collection type; /* The type of the line's record; NONE for a key. */
    struct quo_slice place;   /* The record's namespace and name. */
    struct quo_slice token;   /* The line's session token, if it has one. */
    struct quo_slice peers;   /* Lines with the same text may overlap, unless it is empty. */
    bool needs_sequence;      /* They may do so only if the service keeps their order [Z7]. */
};

static inline bool quo_batch_order_is_same_record(const struct quo_batch_order *a,
                                                  const struct quo_batch_order *b)
{
    return a->type == b->type && quo_slice_equal(a->place, b->place);
}

enum quo_line_state {
    QUO_LINE_WAITING = 1,
    QUO_LINE_RUNNING,
    QUO_LINE_BOUNCED, /* It has failed in a sequence without any effect, and might succeed alone. */
    QUO_LINE_DONE,
};

/* The lines for one record form a list, until their answers are sent. */
struct quo_line_turn {
    struct quo_batch_order order;
    enum quo_line_state state;
    struct quo_line_turn *previous, *next;
};

/* Returns whether a waiting line may begin. *ret_running is then the last earlier line that is
 * still running, or NULL. */
bool quo_line_may_begin(const struct quo_line_turn *line, struct quo_line_turn **ret_running);
/* Returns whether the next line could follow this one in a sequence. */
bool quo_line_has_follower(const struct quo_line_turn *line);
/* Returns the next state of a bounced line. It is DONE if a later line has overtaken it, stays
 * BOUNCED while one still may, and is otherwise WAITING to run again. */
enum quo_line_state quo_line_judge_bounced(const struct quo_line_turn *line);

#endif
