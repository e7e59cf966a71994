/* Chooses the cluster map that a node starts with, and remembers whether the node was removed. */
#ifndef QUORATE_NODE_FIRST_MAP_H
#define QUORATE_NODE_FIRST_MAP_H

#include "quorate/map_snapshot.h"
#include "storage-node/settings.h"

/* Returns the newer of the map file and the map saved in the data directory, and logs it if that is
 * not the file. The caller must release it. Ends the program if there is no map file, if
 * --new-replicas was given with a map that is not newer, or if --check finds a file that the node
 * would not accept. */
struct quo_map_snapshot *
quo_node_read_newest_cluster_map(const char *path, const char *data, uint64_t replica,
                                 const struct quo_node_arguments *arguments);

/* Returns whether a plan has removed this node from the cluster, as recorded by the file REMOVED in
 * its data directory. Otherwise a node that is not in the map is waiting to be added. */
bool quo_node_was_removed(const char *data);
/* Creates or deletes that file. Errors are ignored, because the file only affects messages. */
void quo_node_set_removed_marker(const char *data, bool is_removed);

#endif
