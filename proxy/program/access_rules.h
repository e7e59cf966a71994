/* Keeps the loops' access rules up to date: the access file, and the cluster's tokens, which a
 * thread follows and saves (api/protocol/access.md). Without an access file, nothing happens.
 *
 * Threads: the main one.
 */
#ifndef QUORATE_PROGRAM_ACCESS_RULES_H
#define QUORATE_PROGRAM_ACCESS_RULES_H

#include "proxy/program/common.h"

/* Takes over common->access, and adds the saved tokens. Call it before the loops start. */
void quo_access_rules_open(struct quo_proxy_common *common);
/* Starts the thread, once the loops run. Ends the program on failure. */
void quo_access_rules_follow_cluster(void);
/* Reads the access file again. If it is invalid, logs why and changes nothing. */
void quo_access_rules_reload_file(void);

#endif
