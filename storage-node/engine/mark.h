/* The mark beside a store: the file LIFE in the data directory.
 *
 *   quorate-life 1
 *   number 0000000000000007
 *   random 0123456789abcdef
 *   inode 000000000012d687
 *   born 00000000692f0c11.1a2b3c4d
 *   crc32c 89abcdef
 *
 * It names the last boot that served from this directory, and identifies the file itself: a copy
 * has another inode or birth time, and neither can be set by hand. Neither changes when a
 * directory is moved within its file system, or given to another owner.
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_NODE_MARK_H
#define QUORATE_NODE_MARK_H

#include "storage-node/catch_up/boots.h"

/* Reads the mark. A damaged one counts as a copy that names no boot. Returns QUO_OK, also if there
 * is none, or QUO_IO_ERROR with a sentence in `why`. */
enum quo_status quo_mark_read_life_file(const char *directory, struct quo_mark *ret, char *why,
                                        size_t why_size);

/* Creates the mark or overwrites it in place, and returns once it is on disk. Returns QUO_OK, or
 * QUO_IO_ERROR with a sentence in `why`. */
enum quo_status quo_mark_write_life_file(const char *directory, struct quo_boot boot, char *why,
                                         size_t why_size);

/* Creates the file ACCEPT-LOSS, by which the operator lets the next start vote without recovering
 * what was lost. Returns QUO_OK, or QUO_IO_ERROR with a sentence in `why`. */
enum quo_status quo_mark_create_accept_loss_file(const char *directory, char *why, size_t why_size);
/* Returns whether that file exists. */
bool quo_mark_has_accept_loss_file(const char *directory);
/* Removes that file, so that it applies to one start only. Returns false with errno. */
bool quo_mark_remove_accept_loss_file(const char *directory);

#endif
