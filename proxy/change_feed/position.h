/* A follower's position: one cursor into the list of each node (api/protocol/changes.md). Pure.
 *
 * Its text is the base64url of
 *
 *   be64 hash | u8 format | be48 complete_ms | for each node: be64 replica | be48 line | be32 boot
 *
 * A cursor that runs ahead, the mark of a witness and `skipped` are written like further nodes,
 * with the top bit of the line set. Older releases take them for nodes that have left.
 * `filled_epoch` takes the place of the boot beside `skipped`.
 *
 * The hash covers the rest and the scope, so a damaged or foreign position is refused.
 */
#ifndef QUORATE_CHANGES_POSITION_H
#define QUORATE_CHANGES_POSITION_H

#include "api/shared/rpc/lines.h"

#define QUO_POSITION_BYTES_MAX (15u + 18u * (2 * QUO_NODES_MAX + 1))
#define QUO_POSITION_TEXT_MAX ((QUO_POSITION_BYTES_MAX + 2) / 3 * 4)

struct quo_position_node {
    uint64_t replica;
    struct quo_line_cursor cursor;
    struct quo_line_cursor
        ahead; /* If `is_ahead`, reading goes on from here, past skipped lines. */
    bool is_ahead;
    bool is_witness; /* Its list must be read to the end before the cursors ahead count [Y12]. */
};

struct quo_position {
    uint64_t complete_ms;  /* The time of the last complete page, by the nodes' clocks. */
    uint64_t skipped;      /* A digest of the partitions that the cursors ahead leave out, or 0. */
    uint32_t filled_epoch; /* Fills up to this epoch hold no news for the follower [Y13]. */
    uint32_t count;
    struct quo_position_node nodes[QUO_NODES_MAX];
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

/* Returns what the position has of the node. Without a cursor, it is before its first line [Y2]. */
struct quo_position_node quo_position_find_node(const struct quo_position *position,
                                                uint64_t replica);
/* Returns the cursor from which reading goes on. */
struct quo_line_cursor quo_position_get_cursor(const struct quo_position *position,
                                               uint64_t replica);
/* Sets that cursor, and returns whether that has changed it. If the position is full, the node gets
 * none. */
bool quo_position_set_cursor(struct quo_position *position, uint64_t replica,
                             struct quo_line_cursor cursor);
/* Leaves the node's cursor where it is, and goes on with a second one. This function and the next
 * return false if the position is full. */
bool quo_position_run_ahead(struct quo_position *position, uint64_t replica);
bool quo_position_add_witness(struct quo_position *position, uint64_t replica);
/* Drops the witnesses and the cursors ahead, which replace the others if `is_confirmed`. Returns
 * whether there were any such cursors. */
bool quo_position_end_ahead(struct quo_position *position, bool is_confirmed);
/* Drops the cursors of the nodes that are not in the map. If some node has replaced another, the
 * position keeps one seat, by which it recognises that node's successors [Y11]. */
void quo_position_drop_removed_nodes(struct quo_position *position, const struct quo_map *map);
/* [Y11] Returns whether the map's nodes descend from those that the position knows. `is_void` marks
 * the nodes, by index, that have a known id but not the list that the position has read. */
bool quo_position_is_of_history(const struct quo_position *position, const struct quo_map *map,
                                const bool *is_void);

#endif
