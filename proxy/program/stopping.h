/* How a proxy that was told to stop waits for its clients.
 *
 * Threads: the main one, in which the signals are blocked.
 */
#ifndef QUORATE_PROGRAM_STOPPING_H
#define QUORATE_PROGRAM_STOPPING_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

#define QUO_STOPPING_CHECK_MS 20u

/* Microseconds of a clock that only goes forward. */
uint64_t quo_stopping_now_us(void);

/* Whether a further signal to end comes within this time, which others do not prolong: neither
 * those to read the settings again, nor those that halt the program and let it go on. */
bool quo_stopping_is_told_again(const sigset_t *signals, uint64_t ms);

/* Waits until `is_over` says so, which is asked every QUO_STOPPING_CHECK_MS, for at most `ms`. Time
 * in which the machine stood still does not count: nobody could get on. Returns false if the time
 * has passed, or a further signal to end has come. */
bool quo_stopping_await(const sigset_t *signals, uint32_t ms, bool (*is_over)(void));

#endif
