/* Parses the JSON of a cluster map, checking the names of members and the types of their values.
 * map_file.c checks that the members are consistent with each other. */
#ifndef QUORATE_MAP_JSON_H
#define QUORATE_MAP_JSON_H

#include "quorate/base.h"
#include "quorate/cluster.h"
#include "quorate/status.h"

/* The parser's results besides the fields of the map. Must start zeroed. */
struct quo_map_json {
    uint32_t entries; /* The number of entries; their replicas are still node numbers. */
    uint32_t wanted;  /* The number of partitions listed in "wanted". */
    bool has_wanted;
    /* The byte offset of each list element, for later error messages. */
    size_t nodes[QUO_NODES_MAX], proxies[QUO_PROXIES_MAX], namespaces[QUO_NAMESPACES_MAX];
};

/* Requires zeroed *map and *found. Returns QUO_OK, or QUO_INVALID with line and reason in `why`. */
enum quo_status quo_map_json_parse(struct quo_slice json, struct quo_map *map,
                                   struct quo_map_json *found, char *why, size_t why_size);
/* Returns the line that contains this byte, counting from 1. */
unsigned quo_map_json_line_at_offset(struct quo_slice json, size_t offset);

#endif
