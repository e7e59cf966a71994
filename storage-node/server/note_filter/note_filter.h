/* A Bloom filter of one partition's notes (quorate/note.h). Every transfer asks for notes and
 * stores some, and nearly none of them exists yet. The filter says so without a lookup.
 *
 * It lives only in memory. background/note_filters.c fills it from the store, and does so again
 * when it is full, or much too large. Until then it knows nothing, and every note is looked up.
 * api/protocol/store.md has the rules.
 */
#ifndef QUORATE_NODE_SERVER_NOTE_FILTER_NOTE_FILTER_H
#define QUORATE_NODE_SERVER_NOTE_FILTER_NOTE_FILTER_H

#include "quorate/base.h"

struct quo_server;

/* A filter starts zeroed. */
struct quo_note_filter {
    uint64_t *words; /* This is NULL if there is no filter, and then notes are only counted. */
    uint32_t word_count;
    bool is_complete; /* Every note in the store, or on its way there, has been added. */
    bool is_due;      /* It should be filled anew. */
    uint64_t notes;   /* This is about how many the partition has. */
    uint64_t room;    /* It is full after this many more. */
};

/* The filters of all partitions together. */
struct quo_note_filters {
    uint64_t bytes_left; /* They may take this much more memory. */
    bool is_any_due;
};

/* These three take any storage key, and ignore those that are not a note's. */
void quo_note_filter_add(struct quo_server *server, struct quo_slice key);
void quo_note_filter_count_drop(struct quo_server *server, struct quo_slice key);
/* Returns true only if the store certainly has no such note. */
bool quo_note_filter_lacks(const struct quo_server *server, struct quo_slice key);

/* Replaces the partition's filter by an empty and incomplete one, with room for twice as many notes
 * as it has. Returns false if that does not fit into the memory, and then there is none. */
bool quo_note_filter_reset(struct quo_server *server, uint32_t partition);
/* Frees the partition's filter. Another one is due when some more notes have been written. */
void quo_note_filter_discard(struct quo_server *server, uint32_t partition);

#endif
