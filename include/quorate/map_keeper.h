/* Keeps the cluster map of a running program up to date: looks at every map that comes, from the
 * map file at SIGHUP or from nodes, and has the program go on with those that may follow its own.
 *
 * Threads: the loop's, but for quo_map_keeper_read_file.
 */
#ifndef QUORATE_MAP_KEEPER_H
#define QUORATE_MAP_KEEPER_H

#include "quorate/map_sharing.h"

struct quo_map_keeper_options {
    struct quo_loop *loop;
    const char *path; /* of the map file */
    /* These four as quo_map_sharing_options has them. */
    struct quo_transport *nodes, *asked;
    const struct quo_map *map;
    struct quo_map_snapshot *const *newest;
    /* Has the loop go on with a newer map before it returns. Borrowed until then. */
    void (*follow)(void *context, struct quo_map_snapshot *newer);
    /* Returns what the program has against a map, and what to do, in `out`; NULL: nothing. May be
     * NULL itself. */
    const char *(*object)(void *context, const struct quo_map *newer, char *out, size_t size);
    /* The map file that was read last has been looked at. May be NULL. */
    void (*on_file_judged)(void *context);
    /* As quo_map_sharing_options has them. */
    void (*on_shared)(void *context);
    void (*on_current)(void *context, uint64_t asked_us);
    void *context;
};

struct quo_map_keeper {
    struct quo_map_keeper_options options;
    struct quo_map_sharing sharing;
    struct quo_map_inbox file; /* from the thread that reads it */
    uint64_t file_hash;        /* of its text, when it was read last */
};

/* Zero-initialise. The program has just read the map file. */
void quo_map_keeper_open(struct quo_map_keeper *keeper,
                         const struct quo_map_keeper_options *options);
/* Before the loop is freed. */
void quo_map_keeper_close(struct quo_map_keeper *keeper);

/* At SIGHUP: hands the map in the file to the loop. Returns false if the file cannot be used, which
 * is logged and changes nothing. Any one thread. */
bool quo_map_keeper_read_file(struct quo_map_keeper *keeper);

#endif
