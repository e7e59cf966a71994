/* Decides when a line of a batch may begin, so that the lines for one record take effect in their
 * order. These functions are pure. */
#ifndef QUORATE_HTTP_BATCHES_ORDER_H
#define QUORATE_HTTP_BATCHES_ORDER_H

#include "quorate/base.h"

/* This is what a line's text says about its order. */
struct quo_batch_order {
    uint64_t record_hash;  /* It covers the namespace, the type of record and the key. */
    uint64_t session_hash; /* It covers the line's token too. */
    uint64_t peers;        /* Lines with the same number may overlap, unless it is 0. */
    bool needs_sequence;   /* They may do so only if the service keeps their order [Z7]. */
};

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
