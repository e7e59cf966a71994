/* Decides whether a command may close or open ranges of keys (api/protocol/closing.md).
 *
 * Pure.
 */
#ifndef QUORATE_CLUSTER_RULES_CLOSING_H
#define QUORATE_CLUSTER_RULES_CLOSING_H

#include "quorate/cluster.h"

struct quo_closing_change {
    /* Each has the id, the namespace and the prefix. With a command it closes, and else it opens.
     */
    struct quo_closings ranges;
    uint32_t after;    /* The sender knows of all closings up to this epoch. */
    bool is_unchanged; /* Nothing was written while the ranges were closed. */
};

/* Changes the closings of a copy of the newest map, and raises its epoch unless that was done
 * before. Returns NULL, or the reason why the change is refused; the copy is then useless. */
const char *quo_closing_apply_change(const struct quo_closing_change *change, uint64_t now_ms,
                                     struct quo_map *map);

/* [C18] Makes the prefixes anonymous that were opened by the map with this epoch or an earlier one,
 * and were not restored in the last week. Returns whether there is any. If so, `next` is
 * a copy of the map with this change and the next epoch. */
bool quo_closings_forget_prefixes(const struct quo_map *map, uint32_t epoch, uint64_t now_ms,
                                  struct quo_map *next);

/* [C12] Returns whether nodes that do not know of the change are too few for any quorum of writes,
 * and after a closing also of reads. `informed` has a value for each node of the map. */
bool quo_closing_is_in_force(const struct quo_closing_change *change, const struct quo_map *map,
                             const bool *informed);

#endif
