/* Decides which maps a process keeps on disk, and when a map file must not displace one. Pure. */
#ifndef QUORATE_MAP_KEEPING_H
#define QUORATE_MAP_KEEPING_H

#include "quorate/cluster.h"

/* Commands give namespaces ids from here on, above those that people write into files. */
#define QUO_COMMAND_NAMESPACE_ID_MIN 0x10000u

/* Returns whether the node with this replica id has to store `newer`, which follows `map`. Both
 * were parsed into zeroed memory. */
bool quo_map_must_be_kept(const struct quo_map *map, const struct quo_map *newer, uint64_t replica);

/* Returns a namespace of `kept` whose addition, growth or removal by a command the file would undo,
 * or NULL [C11]. */
const struct quo_namespace *quo_map_find_undone_namespace(const struct quo_map *kept,
                                                          const struct quo_map *file);

#endif
