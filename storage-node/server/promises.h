/* A table, by key, of the promises that are only in memory. That is safe because after a crash the
 * replica promises more than all of them (horizon.c).
 *
 * Most stay only for the milliseconds from PREP to ACC, after which the accepted record replaces
 * the promise. If no record follows, the promise itself is written. Either way it leaves the table
 * only when its replacement is on disk.
 *
 * Threads: none of its own.
 */
#ifndef QUORATE_NODE_SERVER_PROMISES_H
#define QUORATE_NODE_SERVER_PROMISES_H

#include "quorate/version.h"
#include "storage-node/server/overlay.h"

struct quo_promised {
    struct quo_overlay_entry entry;
    struct quo_promised *previous, *next; /* in its list, or among the spare ones */
    struct quo_version promised;
    uint64_t since_us;
    uint64_t sequence; /* the group that writes it, or 0 */
    size_t room;       /* the capacity of `key` */
    uint8_t key[];
};

struct quo_promised_list {
    struct quo_promised *first, *last;
};

struct quo_promises {
    struct quo_overlay table;
    struct quo_promised_list kept;    /* the oldest first */
    struct quo_promised_list leaving; /* being written, in the order of their groups */
    struct quo_promised *spare;
    uint32_t spare_count;
};

/* QUO_OK or QUO_NO_MEMORY. */
enum quo_status quo_promises_init(struct quo_promises *promises, uint64_t seed);
/* Also accepts a zeroed table that was never initialised. */
void quo_promises_free(struct quo_promises *promises);

/* Returns none if nothing is promised here. */
struct quo_version quo_promises_find(const struct quo_promises *promises, struct quo_slice key);
/* Adds a promise, or raises the key's existing one. Returns false, with nothing changed, if
 * QUO_PROMISES_MAX other keys have one, or when out of memory. */
bool quo_promises_put(struct quo_promises *promises, struct quo_slice key,
                      struct quo_version promised, uint64_t now_us);

/* Drops the key's promise if it is at or below `version`, a consensus record that is now on
 * disk. */
void quo_promises_drop_if_superseded(struct quo_promises *promises, struct quo_slice key,
                                     struct quo_version version);

/* Returns the oldest promise that is not being written, or NULL. It is borrowed until the table
 * next changes. */
struct quo_promised *quo_promises_oldest(const struct quo_promises *promises);
/* Records that the group with this sequence number writes the promise. */
void quo_promises_mark_being_written(struct quo_promises *promises, struct quo_promised *promised,
                                     uint64_t sequence);
/* Records that the group writes a promise that covers the key's promise in this table, if any. That
 * one must not be written afterwards, because it would overwrite the new one. */
void quo_promises_mark_being_replaced(struct quo_promises *promises, struct quo_slice key,
                                      struct quo_version promised, uint64_t sequence);
/* Keeps the promise in memory, as if it had just been made. */
void quo_promises_renew(struct quo_promises *promises, struct quo_promised *promised,
                        uint64_t now_us);
/* Called when all groups up to `sequence` are on disk. Drops the promises that they wrote, unless
 * these have been renewed since. */
void quo_promises_drop_stored(struct quo_promises *promises, uint64_t sequence);
/* Called when groups are lost. The promises that they were to write stay in memory. */
void quo_promises_on_commit_failed(struct quo_promises *promises);

/* Drops the promises of a partition that has been emptied. */
void quo_promises_forget_partition(struct quo_promises *promises, uint32_t partition);

#endif
