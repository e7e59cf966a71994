/* Supports maps that change while a process runs. A map snapshot holds the text of a map file and
 * the parsed map. It is immutable and reference-counted.
 *
 * Every event loop has a private copy of the map. It switches to the newest snapshot in a mailbox
 * task (quo_map_adopt_newer), so the map never changes in the middle of an event.
 */
#ifndef QUORATE_MAP_SNAPSHOT_H
#define QUORATE_MAP_SNAPSHOT_H

#include <stdatomic.h>

#include "quorate/cluster.h"
#include "quorate/mailbox.h"

struct quo_map_snapshot {
    _Atomic uint32_t holders;
    struct quo_slice text; /* the original text */
    struct quo_map map;
};

/* These read a map file, or parse and copy its text. They return the statuses of
 * quo_map_read_file_text and quo_map_parse, or QUO_NO_MEMORY, with a sentence in `why`. The caller
 * must release *ret. */
enum quo_status quo_map_snapshot_read_file(const char *path, struct quo_map_snapshot **ret,
                                           char *why, size_t why_size);
enum quo_status quo_map_snapshot_parse(struct quo_slice text, struct quo_map_snapshot **ret,
                                       char *why, size_t why_size);

/* Any thread. `hold` returns the snapshot; `release` accepts NULL. */
struct quo_map_snapshot *quo_map_snapshot_acquire(struct quo_map_snapshot *snapshot);
void quo_map_snapshot_release(struct quo_map_snapshot *snapshot);

/* Returns memory for quo_map_copy, possibly with old contents, or NULL when out of memory. It fits
 * the largest map, but only the part that is written costs memory and time. `free` accepts NULL. */
struct quo_map *quo_map_new(void);
void quo_map_free(struct quo_map *map);

/* Returns a loop's own copy of the map, for quo_map_free; NULL when out of memory. */
struct quo_map *quo_map_snapshot_copy_map(const struct quo_map_snapshot *snapshot);

/* Updates a loop's own map, made from *current, to `newer` (quo_map_adopt_newer). Then releases
 * *current and replaces it with a reference to `newer`. */
void quo_map_snapshot_adopt_newer(struct quo_map *map, struct quo_map_snapshot **current,
                                  struct quo_map_snapshot *newer);

/* Passes snapshots to a loop, which receives only the last one posted. Set `task.run` and
 * `mailbox`, and zero the rest. */
struct quo_map_inbox {
    struct quo_task task;
    struct quo_mailbox *mailbox;
    struct quo_map_snapshot *_Atomic next;
};
/* Takes over one reference and schedules the task, which calls quo_map_inbox_take. Any thread. */
void quo_map_inbox_post(struct quo_map_inbox *inbox, struct quo_map_snapshot *snapshot);
/* Returns the posted snapshot, and passes its reference to the caller. */
struct quo_map_snapshot *quo_map_inbox_take(struct quo_map_inbox *inbox);

#endif
