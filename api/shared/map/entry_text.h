/* A partition's entry as written in a map file. "7:0,1,2" gives the epoch and the indices of the
 * replicas in the list of nodes. A joint entry continues with ">0,1,3", or with "!0,1,3" if its
 * leaving nodes are gone. A growth follows as "+ns,from,to,needs_map". Pure. */
#ifndef QUORATE_API_CLUSTER_ENTRY_TEXT_H
#define QUORATE_API_CLUSTER_ENTRY_TEXT_H

#include "quorate/cluster.h"

/* The sizes of the longest texts in bytes; an entry's includes the NUL. */
#define QUO_GROWTH_TEXT_MAX 26u
#define QUO_ENTRY_TEXT_MAX (11u + 2u * QUO_REPLICAS_MAX * 4u + QUO_GROWTH_TEXT_MAX + 1u)

/* Parses an entry, and returns false if it is malformed. The result has node indices plus 1 in
 * place of replica ids, until quo_entry_resolve_replica_ids is called. */
bool quo_entry_parse(struct quo_slice text, struct quo_entry *ret);
/* Replaces the node numbers by replica ids. Returns false, with the entry undefined, if a node does
 * not exist or is in a list twice, if a list is shorter than the map's number of replicas, or if
 * the epoch is above the map's. */
bool quo_entry_resolve_replica_ids(struct quo_entry *entry, const struct quo_map *map);
/* Writes the text. Requires that all replicas are nodes of the map. */
void quo_entry_format(const struct quo_entry *entry, const struct quo_map *map,
                      char out[QUO_ENTRY_TEXT_MAX]);

/* Writes a plan's target for a partition as in a map file: "17:0,1,3" gives the partition and the
 * indices of its nodes. Writes nothing and returns false if the partition is at its target and not
 * moving. Requires a map with a plan. */
bool quo_map_format_target_replicas(const struct quo_map *map, uint32_t partition,
                                    char out[QUO_ENTRY_TEXT_MAX]);
/* Parses such a text into `wanted`. Returns false if it is malformed or repeats a partition. */
bool quo_map_parse_target_replicas(struct quo_slice text, struct quo_map *map);
/* Returns whether the partition's target has the planned number of distinct nodes, none of them
 * leaving. Requires a map whose entries name its nodes. */
bool quo_map_are_target_replicas_valid(const struct quo_map *map, uint32_t partition);

#endif
