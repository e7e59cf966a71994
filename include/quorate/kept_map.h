/* A program saves the newest cluster map that it has adopted as the map file MAP, in its own
 * directory. If it is restarted with an older map file, it continues with the saved map, even when
 * none of the nodes in the older file is left.
 *
 * Threads: one at a time for each directory.
 */
#ifndef QUORATE_KEPT_MAP_H
#define QUORATE_KEPT_MAP_H

#include "quorate/map_snapshot.h"

#define QUO_KEPT_MAP_NAME "MAP"

/* Replaces the saved map with `text`, and returns once it is on disk. Returns QUO_OK, or
 * QUO_IO_ERROR with a sentence in `why`; the previous map is then still saved. */
enum quo_status quo_kept_map_write(const char *directory, struct quo_slice text, char *why,
                                   size_t why_size);
/* Does the same for another file beside it, whose name has at most 59 bytes. */
enum quo_status quo_kept_file_write(const char *directory, const char *name, struct quo_slice text,
                                    char *why, size_t why_size);

/* Returns the saved map if the program should start with it instead of `file`; the caller must
 * release it. That is the case if it is a newer map of the same cluster (`why` is then empty), or
 * if `file` cannot be its successor, whatever the epochs say (`why` then explains this). Otherwise
 * returns NULL. If the saved map is unusable, logs the reason. */
struct quo_map_snapshot *quo_kept_map_read_if_preferred(const char *directory,
                                                        const struct quo_map *file, char *why,
                                                        size_t why_size);

#endif
