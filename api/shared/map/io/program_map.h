/*
 * Helpers that both programs use for a cluster map read at startup or offered later.
 *
 * Threads: any.
 */
#ifndef QUORATE_MAP_PROGRAM_MAP_H
#define QUORATE_MAP_PROGRAM_MAP_H

#include "quorate/cluster.h"
#include "quorate/map_snapshot.h"

/* Returns a reference to the map in the file. Ends the program if there is no valid map. */
struct quo_map_snapshot *quo_program_read_map(const char *path);
/* Logs that a map was refused, and that the current one stays. */
void quo_program_log_map_refused(const char *from, const char *why);
/* Logs that the program uses the map `own` instead of its map file. `why` is the reason; if it is
 * empty, the file is merely older, which is not an error. */
void quo_program_log_map_file_unused(const char *path, const struct quo_map *file,
                                     const struct quo_map *own, const char *why);
/* A map that is offered to a running process. */
struct quo_map_offer {
    const struct quo_map_snapshot *map;
    const char *from;      /* The source, for the log. */
    const char *objection; /* This program's reason to refuse it, or NULL. */
    bool in_force;         /* This is passed on to quo_map_check_successor. */
};
/* Returns whether an event loop with the map `own`, whose newest snapshot is `current`, adopts the
 * offered map. If not, the reason is logged, unless the two maps are equal. */
bool quo_program_may_adopt_map(const struct quo_map *own, const struct quo_map_snapshot *current,
                               const struct quo_map_offer *offer);
/* Logs that the offered map was adopted. `epoch` and `plan` belong to the previous map. */
void quo_program_log_map_adopted(const struct quo_map_offer *offer, uint32_t epoch, uint32_t plan);

/* Checks that the hosts in a map file have the form of a reachable host. Maps that a cluster
 * already uses are not checked again. Returns QUO_OK, or QUO_INVALID with a message in `why` that
 * names file and line. */
enum quo_status quo_program_check_map_hosts(const struct quo_map_snapshot *snapshot,
                                            const char *path, char *why, size_t why_size);

/* Returns whether the process has refused its map file at its start, and has not read a harmless
 * one since. Any thread may call these two. */
bool quo_program_ignores_map_file(void);
void quo_program_note_map_file_mended(void);

/* Requires that both were parsed into zeroed memory, so that equal maps have equal bytes. */
bool quo_program_are_maps_equal(const struct quo_map *a, const struct quo_map *b);

#endif
