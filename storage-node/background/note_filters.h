/* Fills the partitions' filters of notes (note_filter.h) from the store, one at a time. */
#ifndef QUORATE_NODE_BACKGROUND_NOTE_FILTERS_H
#define QUORATE_NODE_BACKGROUND_NOTE_FILTERS_H

#include "quorate/limits.h"
#include "quorate/store.h"

struct quo_server;

struct quo_note_scan {
    bool is_active;    /* The filter of `partition` is being filled. */
    bool is_reading;   /* `range` is under way. */
    bool is_abandoned; /* The filter was discarded during the scan. */
    uint32_t partition;
    uint64_t sequence; /* The groups up to this one have notes that the filter was not told of. */
    uint64_t wake_us;
    struct quo_range range;
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1], hi[3];
    size_t lo_len;
};

/* Discards the filter of a partition in which the store has lost something. Dropped notes can
 * reappear there, so it gets no other while it has a hole. */
void quo_note_scan_on_hole(struct quo_server *server, uint32_t partition);

#endif
