/* Keeps the cluster map of a running program up to date. It checks every map that arrives, from the
 * map file on SIGHUP or from nodes, and switches to it if it may follow the current one.
 *
 * Threads: the loop's, except for quo_map_keeper_read_file.
 */
#ifndef QUORATE_API_MAP_IO_MAP_KEEPER_H
#define QUORATE_API_MAP_IO_MAP_KEEPER_H

#include "quorate/map_sharing.h"

struct quo_map_keeper_options {
    struct quo_loop *loop;
    const char *path; /* the path of the map file */
    /* These four are as in quo_map_sharing_options. */
    struct quo_transport *nodes, *asked;
    const struct quo_map *map;
    struct quo_map_snapshot *const *newest;
    /* Must switch the loop to the newer map before it returns. The map is borrowed until then. */
    void (*follow)(void *context, struct quo_map_snapshot *newer);
    /* Returns NULL if the program accepts the map. Otherwise writes the objection and a remedy to
     * `out`, and returns it. May be NULL. */
    const char *(*object)(void *context, const struct quo_map *newer, char *out, size_t size);
    /* Returns the oldest protocol version among the program and its peers. */
    uint32_t (*oldest_peer)(void);
    /* Called when the most recently read map file has been accepted or refused. May be NULL. */
    void (*on_file_judged)(void *context);
    /* These two are as in quo_map_sharing_options. */
    void (*on_shared)(void *context);
    void (*on_current)(void *context, uint64_t asked_us);
    void *context;
};

struct quo_map_keeper {
    struct quo_map_keeper_options options;
    struct quo_map_sharing sharing;
    struct quo_map_inbox file; /* receives maps from the thread that reads the file */
    uint64_t file_hash;        /* the hash of the file's text when it was last read */
};

/* Requires a zeroed keeper, and that the program has just read the map file. */
void quo_map_keeper_open(struct quo_map_keeper *keeper,
                         const struct quo_map_keeper_options *options);
/* Must be called before the loop is freed. */
void quo_map_keeper_close(struct quo_map_keeper *keeper);

/* Reads the map file, on SIGHUP, and passes the map to the loop. If the file is unusable, logs
 * that, changes nothing and returns false. Threads: any one thread. */
bool quo_map_keeper_read_file(struct quo_map_keeper *keeper);

#endif
