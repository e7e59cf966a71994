/* The cluster map that a proxy starts with, and keeps for its next start: nodes are replaced while
 * it runs, and one day none is left that the map file names.
 *
 * Threads: the main one.
 */
#ifndef QUORATE_PROGRAM_NEWEST_MAP_H
#define QUORATE_PROGRAM_NEWEST_MAP_H

#include "quorate/map_snapshot.h"
#include "quorate/program.h"

/* That of the map file, or the one that was kept, if that is newer or the file is no good after it;
 * a log line says so. Ends the program if the file is not valid, and for --check also if it is no
 * good. The caller holds it. */
struct quo_map_snapshot *quo_proxy_read_map(const struct quo_program *program);

/* Of the program's setting `name`: what is wrong with it if that is the map, in `out`; NULL:
 * nothing. So a reload refuses a map file with which the proxy would not start. For map_keeper.h.
 */
const char *quo_proxy_object_to_map(void *context, const struct quo_map *map, char *out,
                                    size_t size);

/* Keeps the newest map that nodes have in force, unless it was kept before; returns when it is on
 * disk. A file that only this proxy has read may be wrong, and would outlive its correction. */
void quo_proxy_keep_map(void);

#endif
