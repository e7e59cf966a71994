/* The partitions whose keys may be missing from a store's key index. They are saved in a file
 * beside the tables. If that file is missing or damaged, all partitions are unindexed.
 *
 * Threads: the caller's. The functions block on I/O.
 */
#ifndef QUORATE_NODE_ENGINE_UNINDEXED_H
#define QUORATE_NODE_ENGINE_UNINDEXED_H

#include "quorate/base.h"
#include "quorate/limits.h"

struct quo_unindexed {
    uint32_t first, end; /* first <= partition < end; both are 0 if there is none */
};
#define QUO_UNINDEXED_ALL ((struct quo_unindexed){0, QUO_PARTITIONS_MAX})

/* Returns the shortest range that includes both. */
static inline struct quo_unindexed quo_unindexed_join(struct quo_unindexed a,
                                                      struct quo_unindexed b)
{
    if (a.end == 0 || b.end == 0)
        return a.end == 0 ? b : a;
    return (struct quo_unindexed){QUO_MIN(a.first, b.first), QUO_MAX(a.end, b.end)};
}

struct quo_unindexed quo_unindexed_read_file(int directory);
/* This is not synced: if it is lost or fails, some work is merely repeated. To add partitions,
 * remove the file first. */
void quo_unindexed_write_file(int directory, struct quo_unindexed unindexed);
/* Returns whether the file is durably gone. This needs no room on the disk. */
bool quo_unindexed_remove_file(int directory);

#endif
