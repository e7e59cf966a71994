/* The directory of a store, which one process at a time may change. */
#ifndef QUORATE_NODE_ENGINE_DIRECTORY_H
#define QUORATE_NODE_ENGINE_DIRECTORY_H

#include "quorate/base.h"
#include "quorate/status.h"

/* Makes the directory if need be, durably, and keeps other processes out of it until *ret_directory
 * is closed: the caller does that in any case unless it is -1. Waits up to a minute for processes
 * that only read it. QUO_OK; QUO_IO_ERROR, with a sentence in `why`. */
enum quo_status quo_directory_hold(const char *path, int *ret_directory, char *why,
                                   size_t why_size);

/* Keeps nodes out of a store that is only to be read, until *ret_directory is closed as above.
 * QUO_OK; QUO_IO_ERROR, with a sentence in `why`; and without one, QUO_NOT_FOUND: there is no
 * store; QUO_BUSY: a node holds it. */
enum quo_status quo_directory_share(const char *path, int *ret_directory, char *why,
                                    size_t why_size);

#endif
