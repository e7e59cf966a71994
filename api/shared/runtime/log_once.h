/*
 * Suppresses duplicate log lines. Every event loop has its own links to each peer, and they mostly
 * fail together, so one loop need not repeat what another has just logged.
 *
 * Threads: any.
 */
#ifndef QUORATE_RUNTIME_LOG_ONCE_H
#define QUORATE_RUNTIME_LOG_ONCE_H

#include "quorate/net.h"

/* For this many seconds, other loops do not repeat a line. */
#define QUO_LOG_ONCE_S 30u

/* Returns whether another loop has recently logged the same about this peer. If not, the caller
 * must log it. `loop` only tells the loops apart. Returns false if `told` is NULL. */
bool quo_log_once_is_repeated(struct quo_log_once *told, const void *loop, const char *event,
                              const char *peer, struct quo_slice why, uint64_t mono_us);

#endif
