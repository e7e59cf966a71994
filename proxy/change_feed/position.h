/* A follower's position: one cursor into the list of each node (api/protocol/changes.md). Pure.
 *
 * Its text is the base64url of
 *
 *   be64 hash | u8 format | be48 complete_ms | for each node: be64 replica | be48 line | be32 boot
 *
 * The hash covers the rest and the scope, so a damaged or foreign position is refused.
 */
#ifndef QUORATE_CHANGES_POSITION_H
#define QUORATE_CHANGES_POSITION_H

#include "api/rpc/lines.h"

#define QUO_POSITION_BYTES_MAX (15u + 18u * QUO_NODES_MAX)
#define QUO_POSITION_TEXT_MAX ((QUO_POSITION_BYTES_MAX + 2) / 3 * 4)

struct quo_position {
    uint64_t complete_ms; /* The time of the last complete page, by the nodes' clocks. */
    uint32_t count;
    struct {
        uint64_t replica;
        struct quo_line_cursor cursor;
    } nodes[QUO_NODES_MAX];
};

/* A position is accepted only with the same values as when it was made. */
struct quo_position_scope {
    uint64_t cluster;
    uint32_t ns;
    struct quo_slice prefix;
    struct quo_version snapshot; /* The snapshot whose tail is being read, or none. */
};

/* Writes the text, and returns its length. */
size_t quo_position_format(const struct quo_position *position,
                           const struct quo_position_scope *scope, char out[QUO_POSITION_TEXT_MAX]);
/* Returns false, with *ret undefined, unless the text was written for this scope. A tail begins at
 * an ordinary position, so one that was written without the snapshot is accepted too. */
bool quo_position_parse(struct quo_slice text, const struct quo_position_scope *scope,
                        struct quo_position *ret);

/* Returns the node's cursor. If there is none, that is the place before its first line [Y2]. */
struct quo_line_cursor quo_position_get_cursor(const struct quo_position *position,
                                               uint64_t replica);
/* Sets the node's cursor, and returns whether that has changed it. If the position is full, the
 * node gets none. */
bool quo_position_set_cursor(struct quo_position *position, uint64_t replica,
                             struct quo_line_cursor cursor);
/* Drops the cursors of the nodes that are not in the map. If some node has replaced another, the
 * position keeps one seat, by which it recognises that node's successors [Y11]. */
void quo_position_drop_removed_nodes(struct quo_position *position, const struct quo_map *map);
/* [Y11] Returns whether the map's nodes descend from those that the position knows. `is_void` marks
 * the nodes, by index, that have a known id but not the list that the position has read. */
bool quo_position_is_of_history(const struct quo_position *position, const struct quo_map *map,
                                const bool *is_void);

#endif
