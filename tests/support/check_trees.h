#ifndef QUORATE_TESTS_CHECK_TREES_H
#define QUORATE_TESTS_CHECK_TREES_H

#include "storage-node/server/server.h"

/* Whether the hash trees of all partitions that have them are what a scan of the store
 * makes; *ret_ready is how many that are. Requires a mesh and quo_server_idle. Blocks. */
bool quo_server_check_trees(struct quo_server *server, uint32_t *ret_ready);

#endif
