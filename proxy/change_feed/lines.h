/* These pure functions say which record a line names, and when a cursor may pass the line. */
#ifndef QUORATE_CHANGES_LINES_H
#define QUORATE_CHANGES_LINES_H

#include "proxy/change_feed/changes.h"

/* Reads the sent line at *at and moves past it. Returns false at the end, or if it is malformed. */
bool quo_change_line_decode_next_sent(struct quo_slice lines, size_t *at, struct quo_line *ret,
                                      struct quo_line_cursor *ret_cursor);

/* Sets what the line names: the members of *ret up to `entry`. Returns false if it names nothing
 * that a client can read, like the line that ends a node's answer. */
bool quo_change_line_parse_item(const struct quo_line *line, struct quo_changed *ret);
bool quo_changed_is_same_item(const struct quo_changed *a, const struct quo_changed *b);

enum quo_line_verdict {
    QUO_LINE_PASSES = 1,
    QUO_LINE_IS_UNSEEN, /* The read has missed the line's record, so all replicas must be asked. */
    QUO_LINE_IS_HELD,   /* The record still has its intent. */
};

/* [Y4] Judges a line by a strong read that began after the line was received, and that has shown
 * this version. `is_node_covered` says that the line's node took part, or is no longer a replica.
 */
enum quo_line_verdict quo_change_line_check_against_read(const struct quo_line *line,
                                                         struct quo_version shown,
                                                         bool is_node_covered);

#endif
