/* The proxy's loops: a thread each, in which everything that belongs to a loop is made and used.
 * Threads: all calls come from the main thread. */
#ifndef QUORATE_PROGRAM_WORKERS_H
#define QUORATE_PROGRAM_WORKERS_H

#include "proxy/program/common.h"

/* Returns when all loops serve. `common` has to stay. Fails the program if a loop cannot be made.
 */
void quo_workers_start(struct quo_proxy_common *common);

/* The newest map that the loops follow; to be released. */
struct quo_map_snapshot *quo_workers_map(void);
/* The last of those maps that nodes are known to have as well, to be released; NULL: none yet. */
struct quo_map_snapshot *quo_workers_map_in_force(void);
/* Reads the map's file again. Returns when the map is judged: what is read after it may speak of
 * its namespaces. */
void quo_workers_read_map_file(void);
/* Returns when all loops judge by `access`, so that the table before it can be freed. */
void quo_workers_set_access(struct quo_access *access);

/* Takes no further connections and lets the requests under way end. */
void quo_workers_drain(void);
/* Whether all have. */
bool quo_workers_drained(void);

#endif
