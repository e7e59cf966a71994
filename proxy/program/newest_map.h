/*
 * Chooses the cluster map that a proxy starts with, and saves it for the next start. Nodes are
 * replaced over time, so eventually none of those in the map file may be left.
 *
 * Threads: the main one.
 */
#ifndef QUORATE_PROGRAM_NEWEST_MAP_H
#define QUORATE_PROGRAM_NEWEST_MAP_H

#include "quorate/map_snapshot.h"
#include "quorate/program.h"

/* Returns a reference to the map in the map file. Returns the saved map instead, and logs that, if
 * it is newer or the file cannot succeed it. Ends the program if the file is invalid, and with
 * --check also if it cannot succeed the saved map. */
struct quo_map_snapshot *quo_proxy_read_map(const struct quo_program *program);

/* Returns NULL, or a message in `out` if the map lacks the proxy in the setting `name`. So a reload
 * refuses a map file with which the proxy would not start. A callback for map_keeper.h, which any
 * thread may call. */
const char *quo_proxy_check_own_name_in_map(void *context, const struct quo_map *map, char *out,
                                            size_t size);

/* Saves the newest map that the nodes use, unless it is saved already, and waits for the disk. A
 * file that only this proxy has read is not saved: if wrong, it would outlive its correction. */
void quo_proxy_save_map(void);

#endif
