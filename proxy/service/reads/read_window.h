/* Limits how many reads of one request run at once, so that large values cannot flood the links to
 * the nodes. Their size is only known afterwards, so the latest ones stand for the next.
 *
 * Pure.
 */
#ifndef QUORATE_SERVICE_READS_READ_WINDOW_H
#define QUORATE_SERVICE_READS_READ_WINDOW_H

#include "quorate/cluster.h"

#define QUO_READ_WINDOW_BYTES (1024u * 1024)

struct quo_read_window {
    size_t expected_bytes; /* The next value is taken to be this large. */
};

/* At first one job window of reads may run, or fewer if the namespace allows larger values. */
static inline struct quo_read_window quo_read_window_for(const struct quo_namespace *ns)
{
    return (struct quo_read_window){QUO_MAX(ns->value_max, QUO_READ_WINDOW_BYTES) / QUO_JOB_WINDOW};
}

static inline void quo_read_window_note_value(struct quo_read_window *window, size_t len)
{
    window->expected_bytes = QUO_MAX(window->expected_bytes - window->expected_bytes / 4, len);
}

static inline bool quo_read_window_has_room(struct quo_read_window window, uint32_t pending)
{
    return pending * window.expected_bytes < QUO_READ_WINDOW_BYTES;
}

#endif
