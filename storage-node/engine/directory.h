/* The directory of a store, which one process at a time may change. */
#ifndef QUORATE_NODE_ENGINE_DIRECTORY_H
#define QUORATE_NODE_ENGINE_DIRECTORY_H

#include "quorate/base.h"
#include "quorate/status.h"

/* Creates the directory durably if necessary, and locks out other processes until *ret_directory is
 * closed. The caller must close it even after a failure, unless it is -1. Waits up to a minute for
 * processes that only read the store. Returns QUO_OK, or QUO_IO_ERROR with a sentence in `why`. */
enum quo_status quo_directory_create_and_lock(const char *path, int *ret_directory, char *why,
                                              size_t why_size);

/* Locks nodes out of a store that the caller only reads, until *ret_directory is closed as above.
 * Returns QUO_OK; QUO_NOT_FOUND if there is no store; QUO_BUSY if a node holds it; or QUO_IO_ERROR.
 * Only the last comes with a sentence in `why`. */
enum quo_status quo_directory_lock_shared(const char *path, int *ret_directory, char *why,
                                          size_t why_size);

/* Makes a newly created directory survive a crash. Returns false with errno. */
bool quo_directory_sync_parent(int directory);

/* Returns whether RocksDB can use sync_file_range() for the files in this directory. */
bool quo_directory_can_sync_ranges(const char *path);

#endif
