/* Finds the names of collections among the keys of one run, for a range of names (store.h). All
 * engines use this, each with its own cursor. Threads: any, one at a time. */
#ifndef QUORATE_NODE_ENGINE_NAMES_H
#define QUORATE_NODE_ENGINE_NAMES_H

#include "storage-node/engine/merge.h"

/* An iterator that is positioned at a key, or past the last one. */
struct quo_cursor {
    void *context;
    /* Moves to the first key that is not below this one. */
    void (*seek)(void *context, struct quo_slice key);
    void (*next)(void *context);
    /* Returns the current entry, borrowed until the cursor moves, or false past the last key. */
    bool (*read)(void *context, struct quo_slice *ret_key, struct quo_slice *ret_value);
};

/* Adds the run's names that the range asks for to the merge. Each name costs one seek plus the
 * records examined, however many it has. Each distinct length of names costs a seek too. */
void quo_names_merge_collection_names(struct quo_merge *merge, uint32_t run,
                                      const struct quo_cursor *cursor);

#endif
