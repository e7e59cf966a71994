/* How a proxy that was told to stop waits for its clients.
 *
 * Threads: the main one, in which the signals are blocked.
 */
#ifndef QUORATE_PROGRAM_STOPPING_H
#define QUORATE_PROGRAM_STOPPING_H

#include <signal.h>
#include <stdint.h>

#define QUO_STOPPING_CHECK_MS 20u

/* Returns the time of a monotonic clock, in microseconds. */
uint64_t quo_stopping_now_us(void);

/* Waits up to `ms`, and returns whether another signal to stop arrived. Neither SIGHUP nor
 * suspending and resuming the program extends the wait. */
bool quo_stopping_wait_for_signal(const sigset_t *signals, uint64_t ms);

/* Polls `is_over` every QUO_STOPPING_CHECK_MS, for at most `ms`. Time during which the machine was
 * suspended does not count, because no request could make progress. Returns false on timeout, or if
 * another signal to stop arrives. */
bool quo_stopping_poll_until(const sigset_t *signals, uint32_t ms, bool (*is_over)(void));

#endif
