/* The proxy's event loops. Each has a thread, which creates and uses all that belongs to the loop.
 * Threads: all calls come from the main thread, unless noted. */
#ifndef QUORATE_PROGRAM_WORKERS_H
#define QUORATE_PROGRAM_WORKERS_H

#include "proxy/program/common.h"

/* Returns once all loops serve. `common` must outlive them. Ends the program on failure. */
void quo_workers_start(struct quo_proxy_common *common);

/* Returns the newest map that the loops have adopted. The caller releases it. */
struct quo_map_snapshot *quo_workers_acquire_newest_map(void);
/* Returns the last of those that the nodes are known to have, or NULL. The caller releases it. */
struct quo_map_snapshot *quo_workers_acquire_map_in_force(void);
/* Reads the map file again. Returns once the map is accepted or refused, so that files read
 * afterwards can refer to its namespaces. */
void quo_workers_read_map_file(void);
/* Returns once all loops use `access`, so that the previous table can be freed. Any thread but a
 * loop may call it, one at a time. */
void quo_workers_set_access_rules(struct quo_access *access);
/* Returns the first loop's server. Any thread may call it, and read the server's options. */
struct quo_http *quo_workers_first_server(void);

/* Stops accepting connections, and lets running requests finish. */
void quo_workers_begin_draining(void);
/* Returns whether all requests have finished. */
bool quo_workers_are_drained(void);

#endif
